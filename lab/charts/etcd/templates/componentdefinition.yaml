{{- $definition := include "etcd.definition" . }}
apiVersion: apps.kubeblocks.io/v1
kind: ComponentDefinition
metadata:
  name: {{ $definition }}
  labels: {{- include "etcd.labels" . | nindent 4 }}
  annotations: {{- include "etcd.annotations" . | nindent 4 }}
spec:
  provider: kubeblocks.multicluster
  description: A distributed key-value store
  serviceKind: etcd
  serviceVersion: {{ (first .Values.etcdVersions).version }}
  updateStrategy: Serial
  services:
    - name: client
      serviceName: client
      disableAutoProvision: true
      spec:
        ports:
          - {name: client, port: 2379, targetPort: client}
    - name: peer
      podService: true
      disableAutoProvision: true
      spec:
        publishNotReadyAddresses: true
        ports:
          - {name: peer, port: 2380, targetPort: peer}
  volumes:
    - name: data
      needSnapshot: true
  tls: {volumeName: tls, mountPath: /etc/pki/tls, caFile: ca.pem, certFile: cert.pem, keyFile: key.pem}
  roles:
    - {name: leader, updatePriority: 2, participatesInQuorum: true}
    - {name: follower, updatePriority: 1, participatesInQuorum: true}
  vars:
    - {name: DATA_DIR, value: {{ .Values.dataMountDir }}/default.etcd}
    - name: CLUSTER_NAME
      valueFrom: {clusterVarRef: {clusterName: Required}}
    - name: CLUSTER_NAMESPACE
      valueFrom: {clusterVarRef: {namespace: Required}}
    - name: COMPONENT_NAME
      valueFrom: {componentVarRef: {optional: false, componentName: Required}}
    - name: COMPONENT_REPLICAS
      valueFrom: {componentVarRef: {optional: false, replicas: Required}}
    - name: PEER_FQDNS
      valueFrom: {componentVarRef: {optional: false, podFQDNs: Required}}
    - name: LEADER_POD_FQDN
      valueFrom: {componentVarRef: {optional: true, podFQDNsForRole: {role: leader, option: Optional}}}
    - name: TLS_ENABLED
      valueFrom: {tlsVarRef: {enabled: Optional}}
    - {name: TLS_CLIENT, value: {{ .Values.tls.client | quote }}}
    - {name: TLS_PEER, value: {{ .Values.tls.peer | quote }}}
    # Without a name this selects all Services whose names start with the component's name.
    - name: PEER_ENDPOINT
      valueFrom: {serviceVarRef: {optional: true, host: Required, loadBalancer: Required}}
  configs:
    - {name: config, template: etcd-config-template, namespace: {{ .Release.Namespace }}, volumeName: config}
  scripts:
    - {name: scripts, template: etcd-scripts, namespace: {{ .Release.Namespace }}, volumeName: scripts, defaultMode: 0555}
  lifecycleActions:
    roleProbe:
      exec: {container: etcd, command: [/bin/bash, /scripts/role-probe.sh]}
      initialDelaySeconds: 5
      periodSeconds: 5
      timeoutSeconds: 3
    switchover:
      exec: {container: etcd, command: [/bin/bash, /scripts/switchover.sh]}
    memberJoin:
      exec: {container: etcd, command: [/bin/bash, /scripts/member-join.sh]}
    memberLeave:
      exec: {container: etcd, command: [/bin/bash, /scripts/member-leave.sh]}
  runtime:
    initContainers:
      # The image of etcd has no shell.
      - name: inject-shell
        imagePullPolicy: {{ .Values.images.pullPolicy }}
        command: [/bin/sh, -c, "cp -af /bin/. /shell/"] # must also work after a restart of the node
        volumeMounts:
          - {name: shell, mountPath: /shell}
      {{- with .Values.programsMiB }}
      - name: fill-volume
        imagePullPolicy: {{ $.Values.images.pullPolicy }}
        command: [/bin/sh, -c, "mkdir -p $0 && dd if=/dev/zero of=$0/programs bs=1M count={{ . }}", {{ $.Values.dataMountDir }}/bin]
        volumeMounts:
          - {name: data, mountPath: {{ $.Values.dataMountDir }}}
      {{- end }}
    containers:
      - name: etcd
        imagePullPolicy: {{ .Values.image.pullPolicy }}
        command: [/bin/bash, /scripts/start.sh]
        env:
          - name: CURRENT_POD_NAME
            valueFrom: {fieldRef: {fieldPath: metadata.name}}
        ports:
          - {name: client, containerPort: 2379}
          - {name: peer, containerPort: 2380}
        volumeMounts:
          - {name: data, mountPath: {{ .Values.dataMountDir }}}
          - {name: config, mountPath: /etc/etcd}
          - {name: scripts, mountPath: /scripts}
          - {name: shell, mountPath: /bin}
    volumes:
      - name: shell
        emptyDir: {}
