{{- /* Asks cert-manager for the secrets that tls and external.tls name. */}}
{{- $issuer := .Values.tls.issuer | default dict }}
{{- if $issuer.name }}
{{- if not .Values.tls.secret }}{{ fail "tls.issuer writes the certificate into a secret; name it in tls.secret" }}{{ end }}
{{- if or (ne .Values.tls.keystore "tls-combined.pem") (ne .Values.tls.truststore "ca.crt") }}
{{- fail "tls.issuer writes the files tls-combined.pem and ca.crt; remove tls.keystore and tls.truststore" }}
{{- end }}
{{- if not (regexMatch "^CN=[^,=+]+$" .Values.tls.principal) }}
{{- fail "tls.issuer gives the nodes' certificate only a common name; set tls.principal to CN=NAME" }}
{{- end }}
{{- $release := .Release }}
{{- $names := list $release.Name (printf "%s.%s" $release.Name $release.Namespace)
  (printf "%s.%s.svc" $release.Name $release.Namespace) (printf "*.%s" (include "klamm.domain" .)) }}
{{- $addresses := list }}
{{- /* Without a secret of its own, the external listener has the nodes' certificate. */}}
{{- if and (include "klamm.external.enabled" .) (not (include "klamm.external.secret" .)) }}
{{- range include "klamm.external.services" . | fromYamlArray }}
  {{- $host := .host | default "" | trimAll "[]" }}
  {{- if not $host }}
    {{- fail "tls.issuer needs the hosts that external clients connect to; set external.host, or external.tls.secret" }}
  {{- else if regexMatch "^[0-9.]+$|:" $host }}
    {{- $addresses = append $addresses $host }}
  {{- else }}
    {{- $names = append $names $host }}
  {{- end }}
{{- end }}
{{- end }}
{{- $commonName := trimPrefix "CN=" .Values.tls.principal }}
{{- include "klamm.certificate" (dict "root" . "name" $release.Name "secret" .Values.tls.secret
  "commonName" $commonName "names" $names "addresses" $addresses) }}

{{- $names = list }}
{{- range $service, $_ := include "klamm.services" . | fromYaml }}
  {{- $host := printf "%s-%s" $release.Name $service }}
  {{- $names = concat $names (list $host (printf "%s.%s" $host $release.Namespace) (printf "%s.%s.svc" $host $release.Namespace)) }}
{{- end }}
{{- if $names }}
{{- include "klamm.certificate" (dict "root" . "name" (printf "%s-services" $release.Name) "secret" .Values.tls.servicesSecret
  "commonName" (printf "%s-services" $commonName) "names" $names) }}
{{- end }}
{{- end }}

{{- define "klamm.certificate" }}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: {{ .name }}
  labels: {{- include "klamm.labels" .root | nindent 4 }}
spec:
  secretName: {{ quote .secret }}
  issuerRef: {{ toJson .root.Values.tls.issuer }}
  commonName: {{ quote .commonName }}
  dnsNames: {{ uniq .names | toJson }}
  {{- with .addresses }}
  ipAddresses: {{ uniq . | toJson }}
  {{- end }}
  usages: [digital signature, key encipherment, server auth, client auth]
  additionalOutputFormats: [{type: CombinedPEM}]
{{- end }}
