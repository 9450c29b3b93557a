---
# Made by make generate from plugins/module_utils/_spec. Change that.
switchover_member: ""
switchover_avoid: []
