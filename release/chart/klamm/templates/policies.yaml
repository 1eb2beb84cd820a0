apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ .Release.Name }}
  labels: {{- include "klamm.labels" . | nindent 4 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {{- include "klamm.selector" . | nindent 6 }}
{{- with .Values.networkPolicy }}
{{- if .enabled }}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ $.Release.Name }}
  labels: {{- include "klamm.labels" $ | nindent 4 }}
spec:
  podSelector:
    matchLabels: {{- include "klamm.selector" $ | nindent 6 }}
  policyTypes: [Ingress]
  ingress:
    - ports: [{port: clients}]
      {{- with .clients }}
      from: {{- toYaml . | nindent 8 }}
        - podSelector:
            matchLabels: {{- include "klamm.selector" $ | nindent 14 }}
        - podSelector:
            matchLabels: {{- include "klamm.anyService" $ | nindent 14 }}
      {{- end }}
    - ports: [{port: controller}, {port: replication}]
      from:
        - podSelector:
            matchLabels: {{- include "klamm.selector" $ | nindent 14 }}
    {{- if include "klamm.external.enabled" $ }}
    - ports: [{port: external}]
      {{- with .external }}
      from: {{- toYaml . | nindent 8 }}
      {{- end }}
    {{- end }}
    {{- with .metrics }}
    - ports: [{port: admin}]
      from: {{- toYaml . | nindent 8 }}
    {{- end }}
{{- if and .clients (include "klamm.services" $) }}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ $.Release.Name }}-services
  labels: {{- include "klamm.labels" $ | nindent 4 }}
spec:
  podSelector:
    matchLabels: {{- include "klamm.anyService" $ | nindent 6 }}
  policyTypes: [Ingress]
  ingress:
    - from: {{- toYaml .clients | nindent 8 }}
        - podSelector:
            matchLabels: {{- include "klamm.selector" $ | nindent 14 }}
        - podSelector:
            matchLabels: {{- include "klamm.anyService" $ | nindent 14 }}
    {{- if and ($.Values.monitoring | default dict).enabled .metrics }}
    - ports: [{port: api}]
      from: {{- toYaml .metrics | nindent 8 }}
    {{- end }}
{{- end }}
{{- end }}
{{- end }}
