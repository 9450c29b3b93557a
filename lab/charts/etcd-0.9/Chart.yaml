apiVersion: v2
name: etcd
description: The etcd definition of the lab for KubeBlocks 0.9.0, which behaves like that of the public addon
type: application
version: 0.9.0
appVersion: v3.5.6
