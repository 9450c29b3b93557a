{{- $name := include "kubeblocks.name" . }}
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ $name }}
  labels:
    {{- include "kubeblocks.labels" . | nindent 4 }}
    app.kubernetes.io/component: apps
spec:
  replicas: {{ .Values.replicaCount }}
  selector:
    matchLabels: {{- include "kubeblocks.selector" (dict "root" . "component" "apps") | nindent 6 }}
  strategy: {{- include "kubeblocks.strategy" . | nindent 4 }}
  template:
    metadata:
      {{- with .Values.podAnnotations }}
      annotations: {{- toYaml . | nindent 8 }}
      {{- end }}
      labels: {{- include "kubeblocks.selector" (dict "root" . "component" "apps") | nindent 8 }}
    spec:
      {{- include "kubeblocks.podSpec" . | nindent 6 }}
      {{- include "kubeblocks.podSettings" .Values | nindent 6 }}
      containers:
        - name: manager
          image: {{ include "kubeblocks.image" (dict "root" . "registry" "" "repository" .Values.image.repository) }}
          command: [/manager]
          args:
            {{- include "kubeblocks.commonArgs" . | nindent 12 }}
            - --leader-elect-id=001c317f
            - --apps=true
            - --workloads=true
            - --extensions=false
            - --experimental=false
            {{- if not (include "kubeblocks.isOlder" .) }}
            - --operations=true
            - --trace=false
            {{- end }}
            {{- include "kubeblocks.multiClusterArgs" . | nindent 12 }}
          env:
            {{- include "kubeblocks.commonEnv" . | nindent 12 }}
            - {name: KUBEBLOCKS_SERVICEACCOUNT_NAME, value: {{ $name }}}
            - {name: ENABLE_RBAC_MANAGER, value: "true"}
            - {name: HOST_PORT_INCLUDE_RANGES, value: 1025-65536}
            - {name: HOST_PORT_EXCLUDE_RANGES, value: "6443,10250,10257,10259,2379-2380,30000-32767"}
            - {name: HOST_PORT_CM_NAME, value: {{ $name }}-host-ports}
            - {name: COMPONENT_REPLICAS_ANNOTATION, value: "true"}
            - {name: IN_PLACE_POD_VERTICAL_SCALING, value: "false"}
            {{- with .Values.cache.syncTimeout }}
            - {name: CACHE_SYNC_TIMEOUT, value: {{ . | quote }}}
            {{- end }}
            {{- with .Values.client.qps }}
            - {name: CLIENT_QPS, value: {{ . | quote }}}
            {{- end }}
            {{- with .Values.client.burst }}
            - {name: CLIENT_BURST, value: {{ . | quote }}}
            {{- end }}
          {{- include "kubeblocks.container" . | nindent 10 }}
