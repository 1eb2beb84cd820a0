{{- /* The nodes' service account, and its right to read the labels of machines. */}}
{{- $account := include "klamm.account" (dict "root" . "kind" "StatefulSet" "name" .Release.Name "values" .Values) | fromYaml }}
{{- include "klamm.accountObject" (dict "root" . "account" $account) }}
{{- if eq (include "klamm.rack" .) "machine" }}
{{- $role := printf "klamm-rack.%s.%s" .Release.Namespace .Release.Name }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ $role }}
  labels: {{- include "klamm.labels" . | nindent 4 }}
rules:
  - {apiGroups: [""], resources: [nodes], verbs: [get]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: {{ $role }}
  labels: {{- include "klamm.labels" . | nindent 4 }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: {{ $role }}}
subjects:
  - {kind: ServiceAccount, name: {{ $account.name | default "default" | quote }}, namespace: {{ quote .Release.Namespace }}}
{{- end }}
