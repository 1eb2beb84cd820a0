{{- /* For the Prometheus Operator. The alerts and the dashboards expect the jobs of klamm generate prometheus. */}}
{{- $monitoring := .Values.monitoring | default dict }}
{{- if $monitoring.enabled }}
{{- $services := include "klamm.services" . | fromYaml }}
{{- $labels := merge (include "klamm.labels" . | fromYaml) ($monitoring.labels | default dict) }}
{{- if and .Values.networkPolicy.enabled (not .Values.networkPolicy.metrics) }}
{{- fail "monitoring.enabled: the network policy keeps Prometheus from the nodes; list it in networkPolicy.metrics" }}
{{- end }}
{{- if and $services .Values.sasl.secret (not $monitoring.secret) }}
{{- fail (print "monitoring.enabled: the services' metrics need a login; set monitoring.secret to a secret with the keys "
  "username and password of a user who may describe the cluster") }}
{{- end }}
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ .Release.Name }}
  labels: {{- toYaml $labels | nindent 4 }}
spec:
  selector:
    matchLabels: {{- include "klamm.selector" . | nindent 6 }}
  endpoints:
    {{- range list (list "klamm" "/metrics" "15s" "10s") (list "klamm-detail" "/metrics/detail" "60s" "30s") }}
    - port: admin
      path: {{ index . 1 }}
      interval: {{ index . 2 }}
      scrapeTimeout: {{ index . 3 }}
      {{- include "klamm.monitoring.labels" (first .) | nindent 6 }}
      {{- if not (include "klamm.open" $) }}
      {{- $host := printf "%s.%s.svc" $.Release.Name $.Release.Namespace }}
      {{- include "klamm.monitoring.tls" (dict "root" $ "secret" $.Values.tls.secret "host" $host) | nindent 6 }}
      {{- end }}
    {{- end }}
{{- range $name, $_ := $services }}
{{- $fullName := printf "%s-%s" $.Release.Name $name }}
---
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ $fullName }}
  labels: {{- toYaml $labels | nindent 4 }}
spec:
  selector:
    matchLabels:
      app.kubernetes.io/name: klamm-{{ $name }}
      {{- include "klamm.anyService" $ | nindent 6 }}
  endpoints:
    - port: {{ ternary "https" "http" (ne $.Values.tls.secret "") }}
      path: /metrics
      interval: 15s
      scrapeTimeout: 10s
      {{- include "klamm.monitoring.labels" "klamm-services" | nindent 6 }}
      {{- if $.Values.tls.secret }}
      {{- include "klamm.monitoring.tls" (dict "root" $ "secret" $.Values.tls.servicesSecret "host" $fullName) | nindent 6 }}
      {{- end }}
      {{- if $.Values.sasl.secret }}
      basicAuth:
        username: {name: {{ quote $monitoring.secret }}, key: username}
        password: {name: {{ quote $monitoring.secret }}, key: password}
      {{- end }}
{{- end }}
{{- if ne (toString $monitoring.alerts) "false" }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: {{ .Release.Name }}
  labels: {{- toYaml $labels | nindent 4 }}
spec: {{- .Files.Get "alerts.yml" | trim | nindent 2 }}
    # Prometheus finds only the pods that have an address, so one that is pending or gone has no series up at all.
    - name: klamm-pods
      rules:
        {{- $nodes := dict "what" "node" "job" "klamm" "pods" (print .Release.Name "-[0-9]+") "least" .Values.replicas }}
        {{- include "klamm.monitoring.missing" (set $nodes "root" $) | nindent 8 }}
        {{- range $name, $_ := $services }}
        {{- $service := dict "what" $name "job" "klamm-services" "pods" (printf "%s-%s-.+" $.Release.Name $name) "least" 1 }}
        {{- include "klamm.monitoring.missing" (set $service "root" $) | nindent 8 }}
        {{- end }}
{{- end }}
{{- end }}

{{- /* Takes the job. A pod's name is its instance, because its address changes at each restart. */}}
{{- define "klamm.monitoring.labels" -}}
honorLabels: true # the operator's label service would rename that of Klamm's metrics
relabelings:
  - {action: replace, targetLabel: job, replacement: {{ . }}}
  - {action: replace, targetLabel: instance, sourceLabels: [__meta_kubernetes_pod_name]}
{{- end }}

{{- define "klamm.monitoring.tls" -}}
scheme: https
tlsConfig:
  serverName: {{ .host }}
  ca:
    secret: {name: {{ quote .secret }}, key: {{ quote .root.Values.tls.truststore }}}
{{- end }}

{{- /* Takes what the pods run, their job, a pattern for their names, and how many there must be. */}}
{{- define "klamm.monitoring.missing" -}}
{{- $namespace := .root.Release.Namespace -}}
- alert: KlammPodsMissing
  expr: >-
    (count(up{job="{{ .job }}", namespace="{{ $namespace }}", instance=~"{{ .pods }}"}) or vector(0)) < {{ int .least }}
  for: 5m
  labels:
    severity: critical
    namespace: {{ quote $namespace }}
    component: {{ .what }}
  annotations:
    summary: "{{ .root.Release.Name }} has {{ "{{ $value }}" }} {{ .what }} pods with an address, and needs {{ int .least }}."
    description: "The others are pending, evicted or scaled away."
    runbook: "`kubectl get pods,events -n {{ $namespace }}` says why. After a planned change, upgrade the release with the new number."
{{- end }}
