{{- $name := include "kubeblocks.name" . }}
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ $name }}
  labels: {{- include "kubeblocks.labels" . | nindent 4 }}
---
# One role with all permissions instead of the 25 roles of the public chart: only the operator uses this cluster.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: {{ $name }}-rolebinding
  labels: {{- include "kubeblocks.labels" . | nindent 4 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: cluster-admin
subjects:
  - kind: ServiceAccount
    name: {{ $name }}
    namespace: {{ .Release.Namespace }}
---
# Permissions of database Pods, aggregated from the roles with this label.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: kubeblocks-cluster-pod-role
  labels: {{- include "kubeblocks.labels" . | nindent 4 }}
aggregationRule:
  clusterRoleSelectors:
    - matchLabels:
        app.kubernetes.io/name: kubeblocks
        app.kubernetes.io/instance: {{ .Release.Name }}
        app.kubernetes.io/required-by: pod
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ $name }}-kbagent-pod-role
  labels:
    {{- include "kubeblocks.labels" . | nindent 4 }}
    app.kubernetes.io/required-by: pod
rules:
  - apiGroups: [""]
    resources: [events]
    verbs: [create, get, update]
{{- if include "kubeblocks.isOlder" . }}
  - {apiGroups: [""], resources: [configmaps], verbs: [get]}
  - {apiGroups: [""], resources: [pods], verbs: [list]}
  - {apiGroups: [apps.kubeblocks.io], resources: [clusters], verbs: [get]}
{{- end }}
