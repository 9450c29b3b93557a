{{- $name := include "kubeblocks.name" . }}
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ $name }}-dataprotection
  labels:
    {{- include "kubeblocks.labels" . | nindent 4 }}
    app.kubernetes.io/component: dataprotection
spec:
  replicas: {{ .Values.replicaCount }}
  selector:
    matchLabels: {{- include "kubeblocks.selector" (dict "root" . "component" "dataprotection") | nindent 6 }}
  strategy: {{- include "kubeblocks.strategy" . | nindent 4 }}
  template:
    metadata:
      {{- with .Values.dataProtection.podAnnotations }}
      annotations: {{- toYaml . | nindent 8 }}
      {{- end }}
      labels: {{- include "kubeblocks.selector" (dict "root" . "component" "dataprotection") | nindent 8 }}
    spec:
      {{- include "kubeblocks.podSpec" . | nindent 6 }}
      {{- include "kubeblocks.podSettings" .Values.dataProtection | nindent 6 }}
      containers:
        - name: dataprotection
          image: {{ include "kubeblocks.image" (dict "root" . "registry" .Values.dataProtection.image.registry "repository" .Values.dataProtection.image.repository) }}
          command: [/dataprotection]
          args:
            {{- include "kubeblocks.commonArgs" . | nindent 12 }}
            - --leader-elect-id=abd03fda
            {{- include "kubeblocks.multiClusterArgs" . | nindent 12 }}
          env:
            {{- include "kubeblocks.commonEnv" . | nindent 12 }}
            - {name: DATASAFED_IMAGE, value: {{ include "kubeblocks.tools" . | quote }}}
            - {name: GC_FREQUENCY_SECONDS, value: "3600"}
            - {name: WORKER_SERVICE_ACCOUNT_NAME, value: {{ $name }}-dataprotection-worker}
            - {name: EXEC_WORKER_SERVICE_ACCOUNT_NAME, value: {{ $name }}-dataprotection-exec-worker}
            - {name: WORKER_CLUSTER_ROLE_NAME, value: {{ $name }}-dataprotection-worker-role}
          {{- include "kubeblocks.container" . | nindent 10 }}
