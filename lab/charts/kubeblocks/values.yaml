# The keys of the public chart that the collection and the programs use.
replicaCount: 1
fullnameOverride: ""
image:
  registry: ""
  repository: apecloud/kubeblocks
  tag: ""
  pullPolicy: IfNotPresent
  imagePullSecrets: []
  tools:
    repository: apecloud/kubeblocks-tools
tolerations: []
dataProtection:
  tolerations: []
  image:
    registry: ""
    repository: apecloud/kubeblocks-dataprotection
    imagePullSecrets: []
  podAnnotations: {}
  encryptionKey: ""
podAnnotations: {}
multiCluster:
  kubeConfig: ""
  mountPath: ""
  contexts: ""
  contextsDisabled: ""
cache:
  syncTimeout: ""
client:
  qps: ""
  burst: ""
autoInstalledAddons: []
upgradeAddons: false
crd:
  enabled: true
