# As in the public chart, each upgrade starts with a Job in the control plane, and fails if its image cannot be pulled.
# That of 0.9.0 can be turned off, and is there for the CRDs. It stops the operator.
{{- if or .Values.crd.enabled (not (include "kubeblocks.isOlder" .)) }}
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ .Release.Name }}-upgrade-hook-job
  labels: {{- include "kubeblocks.labels" . | nindent 4 }}
  annotations:
    helm.sh/hook: pre-upgrade
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
spec:
  backoffLimit: 2
  template:
    metadata:
      name: {{ .Release.Name }}-upgrade-hook-job
    spec:
      restartPolicy: Never
      {{- include "kubeblocks.podSettings" .Values | nindent 6 }}
      serviceAccountName: {{ include "kubeblocks.name" . }}
      securityContext:
        runAsNonRoot: true
      containers:
        - name: check
          image: {{ include "kubeblocks.tools" . }}
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          command: [/bin/sh, -c]
          args:
            {{- if include "kubeblocks.isOlder" . }}
            - kubectl scale deployment -n {{ .Release.Namespace }} -l app.kubernetes.io/instance={{ .Release.Name }} --replicas=0
            {{- else }}
            - |
              image=$(kubectl get deployment {{ include "kubeblocks.name" . }} -n {{ .Release.Namespace }} \
                -o jsonpath='{.spec.template.spec.containers[0].image}') || exit 1
              case "${image##*:}" in
                0.*) echo "an upgrade from ${image##*:} is not supported"; exit 1 ;;
              esac
            {{- end }}
{{- end }}
