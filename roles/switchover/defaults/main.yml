---
switchover_member: ""
switchover_avoid: []
