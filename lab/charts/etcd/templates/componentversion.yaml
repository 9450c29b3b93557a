apiVersion: apps.kubeblocks.io/v1
kind: ComponentVersion
metadata:
  name: etcd
  labels: {{- include "etcd.labels" . | nindent 4 }}
  annotations: {{- include "etcd.annotations" . | nindent 4 }}
spec:
  compatibilityRules:
    - compDefs: [{{ include "etcd.definition" . }}]
      releases:
        {{- range .Values.etcdVersions }}
        - {{ .version | quote }}
        {{- end }}
  releases:
    {{- range .Values.etcdVersions }}
    {{- $image := printf "%s:%s" (include "etcd.repository" $) .imageTag }}
    - name: {{ .version | quote }}
      serviceVersion: {{ .version | quote }}
      images:
        etcd: {{ $image }}
        inject-shell: {{ include "etcd.shell" $ }}
        fill-volume: {{ include "etcd.shell" $ }}
        roleProbe: {{ $image }}
        switchover: {{ $image }}
        memberJoin: {{ $image }}
        memberLeave: {{ $image }}
    {{- end }}
