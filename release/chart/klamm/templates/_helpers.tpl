{{- /* What selects the pods. It must not change while the release exists. */}}
{{- define "klamm.selector" -}}
app.kubernetes.io/name: klamm
app.kubernetes.io/instance: {{ .Release.Name }}
{{- end }}

{{- define "klamm.labels" -}}
{{ include "klamm.selector" . }}
app.kubernetes.io/version: {{ .Chart.AppVersion | quote }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
helm.sh/chart: {{ printf "%s-%s" .Chart.Name .Chart.Version | replace "+" "_" }}
{{- end }}

{{- /* What the pods of all services have in common, and the nodes lack. */}}
{{- define "klamm.anyService" -}}
app.kubernetes.io/component: service
app.kubernetes.io/instance: {{ .Release.Name }}
{{- end }}

{{- /* The ports of the enabled services by name, as YAML. helm upgrade --reuse-values may bring values that lack the services. */}}
{{- define "klamm.services" -}}
{{- range $name, $port := dict "registry" 8081 "connect" 8083 "sql" 8088 "rest" 8082 "scheduler" 9030 "mirror" 9031 "console" 9021 }}
{{- if (index $.Values $name | default dict).enabled }}
{{ $name }}: {{ $port }}
{{- end }}
{{- end }}
{{- end }}

{{- /* The domain of the pods. Without the cluster's own domain at the end, it is the same in every Kubernetes. */}}
{{- define "klamm.domain" -}}
{{ .Release.Name }}-nodes.{{ .Release.Namespace }}.svc
{{- end }}

{{- /* Whether clients need a certificate. */}}
{{- define "klamm.clientAuth" -}}
{{ .Values.tls.clientAuth | default (ternary "none" "required" (ne .Values.sasl.secret "")) }}
{{- end }}

{{- /* Not empty if anybody who reaches a node can use it, or can read what is sent. Klamm asks to be told that this is meant. */}}
{{- define "klamm.open" -}}
{{- if or (not .Values.tls.secret) (and (not .Values.sasl.secret) (ne (include "klamm.clientAuth" .) "required")) }}open{{ end }}
{{- end }}

{{- /* Refuses a new cluster that every pod could use, unless that is meant. A running one keeps its clients. */}}
{{- define "klamm.checkAdmission" -}}
{{- $certificates := and .Values.tls.secret (eq (include "klamm.clientAuth" .) "required") }}
{{- $policy := and .Values.networkPolicy.enabled .Values.networkPolicy.clients }}
{{- if and .Release.IsInstall (not (or .Values.sasl.secret $certificates $policy .Values.insecure)) }}
{{- fail "every pod could read, change and delete all data; set sasl.secret, tls.secret or networkPolicy.clients, or insecure=true" }}
{{- end }}
{{- end }}

{{- /* The sasl values of the enabled services that have their own user, by service, as YAML. */}}
{{- define "klamm.serviceUsers" -}}
{{- range $name, $port := include "klamm.services" . | fromYaml }}
{{- $sasl := (index $.Values $name).sasl | default dict }}
{{- if and $.Values.sasl.secret $sasl.secret (ne $sasl.user $.Values.sasl.user) (not (has $name (list "console" "rest"))) }}
{{ $name }}: {{ toJson $sasl }}
{{- end }}
{{- end }}
{{- end }}

{{- /* Not empty if an authorizer would refuse the nodes, which are anonymous without TLS, and the user has not seen to that. */}}
{{- define "klamm.nodesLackRights" -}}
{{- $config := .Values.config | default dict }}
{{- $handled := or .Values.tls.secret (hasKey $config "super.users") (hasKey $config "listener.security.protocol.map")
  (eq (get $config "allow.everyone.if.no.acl.found" | toString | lower) "true") }}
{{- range .Values.env }}
{{- if regexMatch "SUPER_USERS|SECURITY_PROTOCOL_MAP|ALLOW_EVERYONE" .name }}{{ $handled = true }}{{ end }}
{{- end }}
{{- if and (get $config "authorizer.class.name") (not $handled) }}anonymous{{ end }}
{{- end }}

{{- /* server.properties without node.id and advertised.listeners, which differ from pod to pod. */}}
{{- define "klamm.properties" -}}
{{- $nodes := ternary "SSL" "PLAINTEXT" (ne .Values.tls.secret "") }}
{{- $clients := ternary (printf "SASL_%s" $nodes) $nodes (ne .Values.sasl.secret "") }}
{{- /* New nodes need only one of these addresses, and no more than five nodes vote. */}}
{{- $controllers := list }}
{{- range $i := until (int (min 5 .Values.replicas)) }}
{{- $controllers = append $controllers (printf "%s-%d.%s:9093" $.Release.Name (add1 $i) (include "klamm.domain" $)) }}
{{- end }}
{{- $c := dict
  "process.roles" "broker,controller"
  "listeners" "CLIENTS://0.0.0.0:9092,CONTROLLER://0.0.0.0:9093,REPLICATION://0.0.0.0:9094"
  "listener.security.protocol.map" (printf "CLIENTS:%s,CONTROLLER:%s,REPLICATION:%s" $clients $nodes $nodes)
  "controller.listener.names" "CONTROLLER"
  "inter.broker.listener.name" "REPLICATION"
  "controller.quorum.bootstrap.servers" (join "," $controllers)
  "admin.listener" "0.0.0.0:9644"
  "log.dirs" "/var/lib/klamm/data" }}
{{- if include "klamm.walSize" . }}
{{- $_ := set $c "klamm.wal.dirs" "/var/lib/klamm-wal" }}
{{- end }}
{{- $super := .Values.superUsers }}
{{- if .Values.sasl.secret }}
{{- $super = prepend $super (printf "User:%s" .Values.sasl.user) }}
{{- $_ := set $c "sasl.enabled.mechanisms" "SCRAM-SHA-512" }}
{{- end }}
{{- $roles := list }}
{{- range $name, $sasl := include "klamm.serviceUsers" . | fromYaml }}
{{- $roles = append $roles (printf "%s=%s" $sasl.user $name) }}
{{- end }}
{{- if and $roles (get (.Values.config | default dict) "authorizer.class.name") }}
{{- $_ := set $c "klamm.first.roles" (join ";" $roles) }}
{{- end }}
{{- if .Values.tls.secret }}
{{- $super = prepend $super (printf "User:%s" .Values.tls.principal) }}
{{- $_ := set $c "ssl.keystore.location" (printf "/etc/klamm/tls/%s" .Values.tls.keystore) }}
{{- $_ := set $c "ssl.truststore.location" (printf "/etc/klamm/tls/%s" .Values.tls.truststore) }}
{{- $_ := set $c "ssl.client.auth" "required" }}
{{- $_ := set $c "listener.name.clients.ssl.client.auth" (include "klamm.clientAuth" .) }}
{{- end }}
{{- if include "klamm.external.enabled" . }}
{{- $protocol := include "klamm.external.protocol" . }}
{{- $_ := set $c "listeners" (printf "%s,EXTERNAL://0.0.0.0:9095" $c.listeners) }}
{{- $_ := set $c "listener.security.protocol.map" (printf "%s,EXTERNAL:%s" (get $c "listener.security.protocol.map") $protocol) }}
{{- if hasSuffix "SSL" $protocol }}
{{- $_ := set $c "listener.name.external.ssl.client.auth" (include "klamm.external.clientAuth" .) }}
{{- end }}
{{- if include "klamm.external.secret" . }}
{{- $keystore := (include "klamm.external" . | fromYaml).tls.keystore }}
{{- $_ := set $c "listener.name.external.ssl.keystore.location" (printf "/etc/klamm/external-tls/%s" $keystore) }}
{{- end }}
{{- end }}
{{- if not (include "klamm.open" .) }}
{{- /* The network policy says who reads the metrics. The other pages need a certificate. */}}
{{- $_ := set $c "admin.listener" "SSL://0.0.0.0:9644" }}
{{- $_ := set $c "klamm.admin.open.pages" "/livez,/readyz,/metrics,/metrics/detail" }}
{{- end }}
{{- if and (include "klamm.nodesLackRights" .) (not (has "User:ANONYMOUS" $super)) }}
{{- if not .Values.sasl.secret }}
{{- fail "config has an authorizer, but all clients and nodes would be the same anonymous user; set tls.secret or sasl.secret" }}
{{- end }}
{{- /* Clients must log in, so only what reaches the ports for nodes is anonymous. */}}
{{- $super = append $super "User:ANONYMOUS" }}
{{- end }}
{{- if $super }}{{ $_ := set $c "super.users" (join ";" $super) }}{{ end }}
{{- include "klamm.keys" (dict "root" . "configMap" .Release.Name "keys" (mergeOverwrite $c .Values.config)) }}
{{- end }}

{{- /* The lines of a properties file, from the dictionary keys. configMap names the object that has the file. */}}
{{- define "klamm.keys" -}}
{{- $files := (lookup "v1" "ConfigMap" .root.Release.Namespace .configMap).data | default dict }}
{{- $installed := printf "\n%s\n" (values $files | join "\n") }}
{{- range $key, $value := .keys }}
{{- /* Helm reads whole numbers as floating-point ones, and would print large ones with an exponent. */}}
{{- if and (kindIs "float64" $value) (eq $value (floor $value)) }}
{{- /* Kafka's largest number, which means "never", is rounded up and would overflow. */}}
{{- $value = ternary "9223372036854775807" (printf "%.0f" $value) (eq $value 9223372036854775808.0) }}
{{- end }}
{{- $value = regexReplaceAll `\n+$` (toString $value) "" }}
{{- /* The chart of 0.5 escaped nothing. An installed value that its author has escaped keeps its meaning. */}}
{{- $looksEscaped := regexMatch `^([^\\\n]|\\[\\\nnrt:=#! ]|\\u[0-9a-fA-F]{4})*$` $value }}
{{- if not (or $.root.Values.configEscaped (and $looksEscaped (contains (printf "\n%s=%s\n" $key $value) $installed))) }}
{{- $value = $value | replace `\` `\\` | replace "\n" `\n` | replace "\r" `\r` }}
{{- end }}
{{ $key }}={{ $value }}
{{- end }}
{{- end }}

{{- /* The size of the volume for the write-ahead log, or nothing. The values of older releases have no storage.wal. */}}
{{- define "klamm.walSize" -}}
{{ (.Values.storage.wal | default dict).size | default "" }}
{{- end }}

{{- /* The volumes of each node by name, as YAML: their size, their class, and the value that sets them. */}}
{{- define "klamm.claims" -}}
{{- with .Values.storage }}
data: {value: storage, size: {{ quote .size }}, className: {{ .className | default "" | quote }}}
{{- if include "klamm.walSize" $ }}
wal: {value: storage.wal, size: {{ quote .wal.size }}, className: {{ .wal.className | default .className | default "" | quote }}}
{{- end }}
{{- end }}
{{- end }}

{{- /* The bytes of a quantity. Kubernetes stores 1024Gi as 1Ti. */}}
{{- define "klamm.bytes" -}}
{{- $units := dict "" 1 "m" 0.001 "k" 1e3 "M" 1e6 "G" 1e9 "T" 1e12 "P" 1e15
  "Ki" 1024 "Mi" 1048576 "Gi" 1073741824 "Ti" 1099511627776 "Pi" 1125899906842624 }}
{{- $unit := regexFind "[a-zA-Z]*$" (toString .) }}
{{- printf "%.0f" (mulf (trimSuffix $unit (toString .)) (get $units $unit | default 1)) }}
{{- end }}

{{- /* Kubernetes would refuse other claims only after Helm has changed the nodes' configuration. */}}
{{- define "klamm.checkClaims" -}}
{{- with lookup "apps/v1" "StatefulSet" .Release.Namespace .Release.Name }}
{{- $wanted := include "klamm.claims" $ | fromYaml }}
{{- $orphan := printf "`kubectl delete statefulset %s --namespace %s --cascade=orphan`, which keeps the nodes running"
  $.Release.Name $.Release.Namespace }}
{{- if ne (len .spec.volumeClaimTemplates) (len $wanted) }}
{{- fail (printf "storage.wal changes the volumes of a StatefulSet; first run %s" $orphan) }}
{{- end }}
{{- $replicas := int .spec.replicas }}
{{- range .spec.volumeClaimTemplates }}
  {{- $name := .metadata.name }}
  {{- $want := get $wanted $name }}
  {{- $size := .spec.resources.requests.storage }}
  {{- $class := .spec.storageClassName | default "" }}
  {{- $growth := subf (include "klamm.bytes" $want.size) (include "klamm.bytes" $size) }}
  {{- if ne $class $want.className }}
    {{- fail (printf "%s.className is %q, and a volume cannot change its class; keep it, or for new volumes only, first run %s"
      $want.value $class $orphan) }}
  {{- else if lt $growth 0.0 }}
    {{- fail (printf "%s.size is %v, and a volume cannot shrink; keep it, or for new volumes only, first run %s"
      $want.value $size $orphan) }}
  {{- else if gt $growth 0.0 }}
    {{- $claims := list }}
    {{- range until $replicas }}{{ $claims = append $claims (printf "%s-%s-%d" $name $.Release.Name (add1 .)) }}{{ end }}
    {{- $patch := dict "spec" (dict "resources" (dict "requests" (dict "storage" $want.size))) | toJson }}
    {{- fail (printf "%s.size changes the volumes of a StatefulSet; first run `kubectl patch pvc %s --namespace %s -p '%s'`, then %s"
      $want.value (join " " $claims) $.Release.Namespace $patch $orphan) }}
  {{- end }}
{{- end }}
{{- end }}
{{- end }}
