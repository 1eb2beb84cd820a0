{{- /* Adds users' fields to the chart's spec of a pod. Takes spec as YAML, and pods, a list in which later ones win. */}}
{{- define "klamm.pod" -}}
{{- $spec := fromYaml .spec }}
{{- with $spec.Error }}{{ fail . }}{{ end }}
{{- range $pod := .pods }}
{{- range $field, $value := $pod }}
{{- if has $field (list "volumes" "initContainers" "containers") }}
  {{- range $added := $value }}
    {{- $all := index $spec $field | default list }}
    {{- range $all }}
      {{- if eq .name $added.name }}{{ fail (printf "the pod's %s already have the name %s; choose another one" $field .name) }}{{ end }}
    {{- end }}
    {{- $_ := set $spec $field (append $all $added) }}
  {{- end }}
{{- else if and (has $field (list "affinity" "securityContext")) $value }}
  {{- $merged := index $spec $field | default dict }}
  {{- if and $value.runAsNonRoot (not (hasKey $value "runAsUser")) }}
    {{- /* The platform chooses the ids, as OpenShift does. */}}
    {{- $merged = omit $merged "runAsUser" "runAsGroup" "fsGroup" }}
  {{- else if eq (toString $value.runAsUser) "0" }}
    {{- $merged = omit $merged "runAsNonRoot" }}
  {{- end }}
  {{- range $key, $own := $value }}{{ $_ := set $merged $key $own }}{{ end }}
  {{- $_ := set $spec $field $merged }}
{{- else }}
  {{- $_ := set $spec $field $value }}
{{- end }}
{{- end }}
{{- end }}
{{- toYaml $spec }}
{{- end }}

{{- /* The labels of a pod. Takes a list: its selector as YAML, and then users' labels, of which later ones win. */}}
{{- define "klamm.podLabels" -}}
{{- $own := dict }}
{{- range rest . }}{{ $own = mergeOverwrite $own (. | default dict) }}{{ end }}
{{- range list "app.kubernetes.io/name" "app.kubernetes.io/instance" "app.kubernetes.io/component" }}
{{- if hasKey $own . }}{{ fail (printf "the chart selects its pods by the label %s; remove it from podLabels" .) }}{{ end }}
{{- end }}
{{- first . }}
{{- with $own }}
{{ toYaml . }}
{{- end }}
{{- end }}

{{- /* Prefers other zones for the pods with these labels. It cannot insist, because volumes tie pods to their zones. */}}
{{- define "klamm.spread" -}}
topologySpreadConstraints:
  - maxSkew: 1
    topologyKey: {{ (.root.Values.rack | default dict).nodeLabel | default "topology.kubernetes.io/zone" | quote }}
    whenUnsatisfiable: ScheduleAnyway
    labelSelector:
      matchLabels: {{- .selector | nindent 8 }}
{{- end }}

{{- /* Where a node finds its rack: in the labels of its "pod" or its "machine". Empty if the user sets the rack, or wants none. */}}
{{- define "klamm.rack" -}}
{{- $rack := .Values.rack | default dict }}
{{- $off := or (eq (toString $rack.enabled) "false") (hasKey (.Values.config | default dict) "broker.rack") }}
{{- range .Values.env }}
{{- if has .name (list "KAFKA_BROKER_RACK" "KAFKA_CFG_BROKER_RACK") }}{{ $off = true }}{{ end }}
{{- end }}
{{- if not $off }}{{ ternary "pod" "machine" (empty $rack.nodeLabel) }}{{ end }}
{{- end }}

{{- /* The name of a workload's service account and whether to create it, as YAML. Takes root, kind, name and values. */}}
{{- define "klamm.account" -}}
{{- $account := .values.serviceAccount | default dict }}
{{- $pod := merge (dict) (deepCopy (.values.pod | default dict)) (deepCopy (.root.Values.pod | default dict)) }}
{{- $running := lookup "apps/v1" .kind .root.Release.Namespace .name }}
{{- $asked := or $account.create $account.name $account.annotations (and .values.rack .values.rack.nodeLabel) }}
{{- if or $pod.serviceAccountName $pod.serviceAccount }}
{{- if or $account.create $account.name $account.annotations }}
{{- fail (printf "pod.serviceAccountName overrides the serviceAccount of %s; remove one of the two" .name) }}
{{- end }}
name: {{ $pod.serviceAccountName | default $pod.serviceAccount | quote }}
{{- else if eq (toString $account.create) "false" }}
name: {{ $account.name | default "" | quote }}
{{- else if and $running (not $asked) (not (dig "spec" "template" "spec" "serviceAccountName" "" $running)) }}
{{- /* The pods run as the namespace's default account, and may depend on its rights in a cloud. */}}
name: ""
{{- else }}
name: {{ $account.name | default .name | quote }}
create: true
annotations: {{ $account.annotations | default dict | toJson }}
{{- end }}
{{- end }}

{{- /* The ServiceAccount for a result of klamm.account. Takes root and account. */}}
{{- define "klamm.accountObject" -}}
{{- if .account.create }}
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ .account.name }}
  labels: {{- include "klamm.labels" .root | nindent 4 }}
  annotations: {{ toJson .account.annotations }}
automountServiceAccountToken: false
{{- with (lookup "v1" "ServiceAccount" .root.Release.Namespace "default").imagePullSecrets }}
imagePullSecrets: {{ toJson . }}
{{- end }}
{{- end }}
{{- end }}

{{- /*
Refuses to restart a ready node while another one is down. Kubernetes replaces the pods from the highest number on, and
waits only for those that it has replaced. Takes root, and the checksum of the new pods.
*/}}
{{- define "klamm.checkUpgrade" -}}
{{- $release := .root.Release }}
{{- $running := lookup "apps/v1" "StatefulSet" $release.Namespace $release.Name }}
{{- $restarts := and $running (ne (dig "metadata" "annotations" "checksum/pods" "" $running) .checksum) }}
{{- if and $restarts (ne (toString .root.Values.upgradeCheck) "false") }}
{{- $down := "" }}
{{- range $i := until (int $running.spec.replicas) }}
  {{- $name := printf "%s-%d" $release.Name (add1 $i) }}
  {{- $pod := lookup "v1" "Pod" $release.Namespace $name }}
  {{- $ready := false }}
  {{- range dig "status" "conditions" list $pod }}
    {{- if and (eq .type "Ready") (eq .status "True") }}{{ $ready = not $pod.metadata.deletionTimestamp }}{{ end }}
  {{- end }}
  {{- if not $ready }}
    {{- $down = $name }}
  {{- else if $down }}
    {{- $why := printf "pod %s is not ready, and this upgrade would stop %s too" $down $name }}
    {{- fail (printf "%s; wait until all nodes are ready, or accept an outage with --set upgradeCheck=false" $why) }}
  {{- end }}
{{- end }}
{{- end }}
{{- end }}
