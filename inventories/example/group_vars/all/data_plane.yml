---
# data_plane_manage_access: false                       # default: true. If false, create the ServiceAccount yourself
