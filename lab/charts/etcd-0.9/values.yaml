# As in the public chart, the registry is part of the repository, and the role probe does not follow these values.
image:
  repository: quay.io/coreos/etcd
  tag: v3.5.6
