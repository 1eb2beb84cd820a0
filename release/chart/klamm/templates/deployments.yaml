{{- /* The services. They are clients of the nodes, and restart without them. */}}
{{- $ports := include "klamm.services" . | fromYaml }}
{{- $tls := ne .Values.tls.secret "" }}
{{- $logins := ne .Values.sasl.secret "" }}
{{- $scheme := ternary "https" "http" $tls }}
{{- if and $ports $tls }}
{{- if or (not .Values.tls.servicesSecret) (eq (toString .Values.tls.servicesSecret) .Values.tls.secret) }}
{{- fail "the services need a certificate of their own, because the one in tls.secret would make them nodes; set tls.servicesSecret" }}
{{- end }}
{{- if and (not $logins) (not (include "klamm.open" .)) }}
{{- fail "the services cannot check client certificates, so they would open the cluster to anybody; set sasl.secret" }}
{{- end }}
{{- end }}
{{- /* Without logins, a service answers only to names without a dot. */}}
{{- $urls := dict }}
{{- range $name, $port := $ports }}
{{- $_ := set $urls $name (printf "%s://%s-%s:%d" $scheme $.Release.Name $name (int $port)) }}
{{- end }}
{{- $links := dict
  "connect" (dict "registry" "schema.registry.url")
  "sql" (dict "registry" "ksql.schema.registry.url" "connect" "ksql.connect.url")
  "mirror" (dict "registry" "schema.registry.url")
  "rest" (dict "registry" "schema.registry.url")
  "console" (dict "registry" "schema.registry.url" "connect" "connect.url" "sql" "sql.url") }}
{{- $keystore := printf "/etc/klamm/tls/%s" .Values.tls.keystore }}
{{- $protocol := printf "%s%s" (ternary "SASL_" "" $logins) (ternary "SSL" "PLAINTEXT" $tls) }}
{{- $client := dict "security.protocol" $protocol }}
{{- if $tls }}
{{- $_ := set $client "ssl.keystore.location" $keystore }}
{{- $_ := set $client "ssl.truststore.location" (printf "/etc/klamm/tls/%s" .Values.tls.truststore) }}
{{- end }}
{{- if $logins }}{{ $_ := set $client "sasl.mechanism" "SCRAM-SHA-512" }}{{ end }}
{{- $brokers := printf "%s.%s.svc:9092" .Release.Name .Release.Namespace }}

{{- range $name, $port := $ports }}
{{- $values := index $.Values $name }}
{{- $image := merge (dict) ($values.image | default dict) $.Values.image }}
{{- $fullName := printf "%s-%s" $.Release.Name $name }}
{{- $selector := printf "app.kubernetes.io/name: klamm-%s\n%s" $name (include "klamm.anyService" $) }}
{{- $labels := mergeOverwrite (include "klamm.labels" $ | fromYaml) (fromYaml $selector) | toYaml }}
{{- /* The console and the REST proxy only ever act as the user who has logged in. */}}
{{- $ownUser := and $logins (not (has $name (list "console" "rest"))) }}
{{- $sasl := $values.sasl | default $.Values.sasl }}
{{- $sources := $values.secrets | default list }}
{{- if and $sources (ne $name "mirror") }}{{ fail (printf "only mirror has secrets; remove %s.secrets" $name) }}{{ end }}
{{- $c := dict "listeners" (printf "%s://0.0.0.0:%d" $scheme (int $port)) }}
{{- if $tls }}
{{- $_ := set $c (ternary "ssl.keystore.location" "listeners.https.ssl.keystore.location" (eq $name "registry")) $keystore }}
{{- end }}
{{- range $other, $key := index $links $name }}
{{- with index $urls $other }}{{ $_ := set $c $key . }}{{ end }}
{{- end }}
{{- if eq $name "sql" }}
{{- $_ := set $c "klamm.postgres.listener" "0.0.0.0:5433" }}
{{- $_ := set $c "ksql.streams.state.dir" "/var/lib/klamm/sql" }}
{{- else if eq $name "mirror" }}
{{- $_ := set $c "allowed.paths" "/etc/klamm/sources" }}
{{- $_ := set $c "config.providers" "file,dir" }}
{{- $_ := set $c "config.providers.file.class" "org.apache.kafka.common.config.provider.FileConfigProvider" }}
{{- $_ := set $c "config.providers.dir.class" "org.apache.kafka.common.config.provider.DirectoryConfigProvider" }}
{{- else if eq $name "console" }}
{{- $_ := set $c "cluster.name" (printf "%s/%s" $.Release.Namespace $.Release.Name) }}
{{- $c = merge $c $client (dict "bootstrap.servers" $brokers) }}
{{- end }}
{{- if and $values.ingest (ne $name "connect") }}{{ fail (printf "only connect has ingest; remove %s.ingest" $name) }}{{ end }}
{{- $c = mergeOverwrite $c ($values.config | default dict) }}
{{- range ($values.ingest | default dict).ports }}
{{- $allowed := splitList "," (get $c "klamm.connect.allowed.listeners") }}
{{- $allowed = append $allowed (printf "0.0.0.0:%d" (.targetPort | default .port | int)) }}
{{- $_ := set $c "klamm.connect.allowed.listeners" ($allowed | compact | uniq | join ",") }}
{{- end }}
{{- $properties := include "klamm.keys" (dict "root" $ "configMap" $fullName "keys" $c) | trim }}
{{- $account := include "klamm.account" (dict "root" $ "kind" "Deployment" "name" $fullName "values" $values) | fromYaml }}
{{- include "klamm.accountObject" (dict "root" $ "account" $account) }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $fullName }}
  labels: {{- $labels | nindent 4 }}
data:
  {{ $name }}.properties: |
    {{- $properties | nindent 4 }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $fullName }}
  labels: {{- $labels | nindent 4 }}
spec:
  selector: {{- $selector | nindent 4 }}
  {{- if eq $name "rest" }}
  sessionAffinity: ClientIP
  {{- end }}
  ports:
    - {name: {{ $scheme }}, port: {{ $port }}, targetPort: api}
    {{- if eq $name "sql" }}
    - {name: postgres, port: 5433, targetPort: postgres}
    {{- end }}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ $fullName }}
  labels: {{- $labels | nindent 4 }}
spec:
  replicas: {{ $values.replicas | default 1 }}
  selector:
    matchLabels: {{- $selector | nindent 6 }}
  template:
    metadata:
      labels: {{- include "klamm.podLabels" (list $selector $.Values.podLabels $values.podLabels) | nindent 8 }}
      annotations:
        checksum/config: {{ sha256sum $properties }}
    {{- $spec := include "klamm.servicePod" (dict "root" $ "account" $account "selector" $selector
      "name" $name "image" $image "logins" $logins "brokers" $brokers "client" $client "ownUser" $ownUser
      "sasl" $sasl "values" $values "port" $port "tls" $tls "sources" $sources "fullName" $fullName) }}
    {{- $pods := list $.Values.pod $values.pod (dict "volumes" $values.volumes) }}
    spec: {{- include "klamm.pod" (dict "spec" $spec "pods" $pods) | nindent 6 }}
{{- end }}

{{- define "klamm.servicePod" -}}
{{- with .account.name }}
serviceAccountName: {{ quote . }}
{{- end }}
{{ include "klamm.spread" . }}
terminationGracePeriodSeconds: 60
automountServiceAccountToken: false
enableServiceLinks: false
securityContext:
  runAsNonRoot: true
  runAsUser: 1000
  runAsGroup: 1000
  fsGroup: 1000
  seccompProfile: {type: RuntimeDefault}
containers:
  - name: {{ .name }}
    image: {{ printf "%s:%s" .image.repository (.image.tag | default $.root.Chart.AppVersion) | quote }}
    command:
      - klamm
      - {{ .name }}
      - serve
      - --config=/etc/klamm/config/{{ .name }}.properties
      {{- if not .logins }}
      - --insecure-listen
      {{- end }}
      {{- /* Only flags may refer to the file with a password. The console needs none. */}}
      {{- if ne .name "console" }}
      - --brokers={{ .brokers }}
      {{- range $key, $value := .client }}
      - -X{{ $key }}={{ $value }}
      {{- end }}
      {{- end }}
      {{- if .ownUser }}
      - {{ printf "-Xsasl.username=%s" .sasl.user | quote }}
      - -Xsasl.password=file:/etc/klamm/sasl/password
      {{- end }}
    env:
      - {name: TMPDIR, value: /var/lib/klamm}
      {{- with .values.env }}{{ toYaml . | nindent 6 }}{{ end }}
    ports:
      - {name: api, containerPort: {{ .port }}}
      {{- if eq .name "sql" }}
      - {name: postgres, containerPort: 5433}
      {{- end }}
    # A service stays reachable while the nodes are down, and tells its users so.
    readinessProbe:
      tcpSocket: {port: api}
      periodSeconds: 5
    securityContext: {{- include "klamm.securityContext" $ | nindent 6 }}
    resources: {{- toYaml (.values.resources | default dict) | nindent 6 }}
    volumeMounts:
      - {name: scratch, mountPath: /var/lib/klamm}
      - {name: config, mountPath: /etc/klamm/config, readOnly: true}
      {{- if .tls }}
      - {name: tls, mountPath: /etc/klamm/tls, readOnly: true}
      {{- end }}
      {{- if .ownUser }}
      - {name: sasl, mountPath: /etc/klamm/sasl, readOnly: true}
      {{- end }}
      {{- range $i, $secret := .sources }}
      - {name: source-{{ $i }}, mountPath: /etc/klamm/sources/{{ $secret }}, readOnly: true}
      {{- end }}
      {{- with .values.volumeMounts }}{{ toYaml . | nindent 6 }}{{ end }}
volumes:
  - {name: scratch, emptyDir: {}}
  - {name: config, configMap: {name: {{ .fullName }}}}
  {{- if .tls }}
  - name: tls
    secret: {secretName: {{ $.root.Values.tls.servicesSecret }}, defaultMode: 0440}
  {{- end }}
  {{- if .ownUser }}
  - name: sasl
    secret: {secretName: {{ .sasl.secret }}, defaultMode: 0440}
  {{- end }}
  {{- range $i, $secret := .sources }}
  - name: source-{{ $i }}
    secret: {secretName: {{ $secret | quote }}, defaultMode: 0440}
  {{- end }}
{{- end }}
