---
data_plane_manage_access: true
