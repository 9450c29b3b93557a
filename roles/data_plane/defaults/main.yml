---
# Made by make generate from plugins/module_utils/_spec. Change that.
data_plane_manage_access: true
