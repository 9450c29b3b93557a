apiVersion: apps.kubeblocks.io/v1alpha1
kind: ComponentDefinition
metadata:
  name: etcd-{{ .Chart.Version }}
spec:
  serviceKind: etcd
  serviceVersion: {{ .Chart.AppVersion }}
  updateStrategy: BestEffortParallel
  roles:
    - {name: leader, serviceable: true, writable: true, votable: true}
    - {name: follower, serviceable: true, writable: false, votable: true}
  services:
    - name: peer
      serviceName: peer
      podService: true
      disableAutoProvision: true
      spec:
        ports:
          - {name: peer, port: 2380, targetPort: peer}
  vars:
    - name: PEER_ENDPOINT
      valueFrom: {serviceVarRef: {name: peer, optional: true, host: Required, loadBalancer: Required}}
  lifecycleActions:
    roleProbe:
      customHandler:
        image: quay.io/coreos/etcd:{{ .Chart.AppVersion }}
        exec:
          command: [{{ .Files.Get "files/role-probe.sh" | toJson }}]
  runtime:
    containers:
      - name: etcd
        image: {{ .Values.image.repository }}:{{ .Values.image.tag }}
        imagePullPolicy: IfNotPresent
        command: [/bin/sh, -c, {{ .Files.Get "files/start.sh" | toJson }}]
        ports:
          - {name: client, containerPort: 2379}
          - {name: peer, containerPort: 2380}
        volumeMounts:
          - {name: data, mountPath: /var/run/etcd}
