{{- /* A Service for the connectors that listen, such as the OTLP and syslog sources. */}}
{{- $connect := .Values.connect | default dict }}
{{- $ingest := $connect.ingest | default dict }}
{{- if and $connect.enabled $ingest.ports }}
{{- if gt (int $connect.replicas) 1 }}
{{- fail "a connector listens on one worker only, so connect.ingest would lose what it sends to the others; set connect.replicas=1" }}
{{- end }}
apiVersion: v1
kind: Service
metadata:
  name: {{ .Release.Name }}-ingest
  labels: {{- include "klamm.labels" . | nindent 4 }}
  annotations: {{ $ingest.annotations | default dict | toJson }}
spec:
  type: {{ $ingest.type | default "ClusterIP" }}
  {{- with $ingest.loadBalancerSourceRanges }}
  loadBalancerSourceRanges: {{ toJson . }}
  {{- end }}
  selector:
    app.kubernetes.io/name: klamm-connect
    {{- include "klamm.anyService" . | nindent 4 }}
  ports: {{- toYaml $ingest.ports | nindent 4 }}
{{- if and .Values.networkPolicy.enabled .Values.networkPolicy.clients $ingest.from }}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ .Release.Name }}-ingest
  labels: {{- include "klamm.labels" . | nindent 4 }}
spec:
  podSelector:
    matchLabels:
      app.kubernetes.io/name: klamm-connect
      {{- include "klamm.anyService" . | nindent 6 }}
  policyTypes: [Ingress]
  ingress:
    - from: {{- toYaml $ingest.from | nindent 8 }}
      ports:
        {{- range $ingest.ports }}
        - {port: {{ .targetPort | default .port | int }}, protocol: {{ .protocol | default "TCP" }}}
        {{- end }}
{{- else if $ingest.from }}
{{- fail "connect.ingest.from adds senders to networkPolicy.clients, without which everybody may connect; set that too" }}
{{- end }}
{{- end }}
