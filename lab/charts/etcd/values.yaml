image:
  registry: ""
  repository: coreos/etcd
  pullPolicy: IfNotPresent
images:
  registry: docker.io
  pullPolicy: IfNotPresent
  bashBusybox:
    repository: apecloud/bash-busybox
    tag: 1.37.0-musl-curl
etcdVersions:
  - version: 3.6.5
    imageTag: v3.6.5
  - version: 3.5.15
    imageTag: v3.5.15
cmpdVersionPrefix:
  major3: etcd-3
clusterDomain: cluster.local
dataMountDir: /var/run/etcd
# The public addon copies its programs onto each data volume. This chart can take as much room there.
programsMiB: 0
# Which connections of a Cluster with TLS use it.
tls:
  client: true
  peer: true
