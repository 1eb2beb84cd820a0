{{- $template := include "klamm.nodeTemplate" . }}
{{- include "klamm.checkUpgrade" (dict "root" . "checksum" (sha256sum $template)) }}
{{- include "klamm.checkClaims" . }}
{{- include "klamm.checkAdmission" . }}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ .Release.Name }}
  labels: {{- include "klamm.labels" . | nindent 4 }}
  annotations:
    checksum/pods: {{ sha256sum $template }}
spec:
  replicas: {{ .Values.replicas }}
  serviceName: {{ .Release.Name }}-nodes
  ordinals: {start: 1} # so that the pod of node 1 is called {{ .Release.Name }}-1
  podManagementPolicy: Parallel # a new cluster needs all its nodes; updates still restart one after the other
  selector:
    matchLabels: {{- include "klamm.selector" . | nindent 6 }}
  template: {{- $template | nindent 4 }}
  volumeClaimTemplates:
    {{- range $name, $claim := include "klamm.claims" . | fromYaml }}
    - metadata:
        name: {{ $name }}
      spec:
        accessModes: [ReadWriteOnce]
        {{- with $claim.className }}
        storageClassName: {{ . }}
        {{- end }}
        resources:
          requests: {storage: {{ $claim.size }}}
    {{- end }}

{{- define "klamm.nodeTemplate" -}}
{{- $external := include "klamm.external.enabled" . -}}
metadata:
  labels: {{- include "klamm.podLabels" (list (include "klamm.selector" .) .Values.podLabels) | nindent 4 }}
  annotations:
    # Restarts the nodes when their configuration changes. Running ones need no new list of the others.
    checksum/config: {{ regexReplaceAll "controller.quorum.bootstrap.servers=.*" (include "klamm.properties" .) "" | sha256sum }}
    {{- if $external }}
    checksum/external: {{ include "klamm.external.checksum" . }}
    {{- end }}
    {{- with .Values.podAnnotations }}{{ toYaml . | nindent 4 }}{{ end }}
{{- $pods := list .Values.pod (dict "volumes" .Values.volumes) }}
spec: {{- include "klamm.pod" (dict "spec" (include "klamm.nodePod" .) "pods" $pods) | nindent 2 }}
{{- end }}

{{- define "klamm.nodePod" -}}
{{- $image := printf "%s:%s" .Values.image.repository (.Values.image.tag | default .Chart.AppVersion) }}
{{- $external := include "klamm.external.enabled" . }}
{{- $asksForRack := eq (include "klamm.rack" .) "machine" }}
{{- with (include "klamm.account" (dict "root" . "kind" "StatefulSet" "name" .Release.Name "values" .Values) | fromYaml).name }}
serviceAccountName: {{ quote . }}
{{- end }}
{{ include "klamm.spread" (dict "root" . "selector" (include "klamm.selector" .)) }}
# A node that stops hands over to the others first, and needs no hook for that. Klamm's systemd unit allows the same time.
terminationGracePeriodSeconds: 60
automountServiceAccountToken: false
enableServiceLinks: false # a service called kafka would set KAFKA_PORT and others, which Klamm takes for its configuration
securityContext:
  runAsNonRoot: true
  runAsUser: 1000
  runAsGroup: 1000
  fsGroup: 1000
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: {type: RuntimeDefault}
{{- /* With the chart of 0.5, pod.affinity replaced this. Such nodes may share machines, and would stay pending with it. */}}
{{- $running := lookup "apps/v1" "StatefulSet" .Release.Namespace .Release.Name }}
{{- $mayShare := and $running (not (dig "spec" "template" "spec" "affinity" "podAntiAffinity" "" $running)) }}
{{- if not (and $mayShare (.Values.pod | default dict).affinity (eq .Values.antiAffinity "required")) }}
affinity:
  podAntiAffinity:
    {{- if eq .Values.antiAffinity "required" }}
    requiredDuringSchedulingIgnoredDuringExecution:
      - topologyKey: kubernetes.io/hostname
        labelSelector:
          matchLabels: {{- include "klamm.selector" . | nindent 12 }}
    {{- else }}
    preferredDuringSchedulingIgnoredDuringExecution:
      - weight: 100
        podAffinityTerm:
          topologyKey: kubernetes.io/hostname
          labelSelector:
            matchLabels: {{- include "klamm.selector" . | nindent 14 }}
    {{- end }}
{{- end }}
{{- if or $asksForRack .Values.sasl.secret }}
initContainers:
{{- end }}
{{- if $asksForRack }}
  - name: rack
    image: {{ $image | quote }}
    command: [sh, -c, 'klamm image rack "$MACHINE" "$LABEL" >/etc/klamm/rack/name']
    env:
      - {name: MACHINE, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}
      - {name: LABEL, value: {{ quote .Values.rack.nodeLabel }}}
    securityContext: {{- include "klamm.securityContext" . | nindent 6 }}
    resources: {{- toYaml .Values.resources | nindent 6 }}
    volumeMounts:
      - {name: rack, mountPath: /etc/klamm/rack}
      - {name: kubernetes, mountPath: /etc/klamm/kubernetes, readOnly: true}
{{- end }}
{{- if .Values.sasl.secret }}
  - name: first-user # the users of a new cluster; nothing happens if the node has data
    image: {{ $image | quote }}
    command:
      - sh
      - -c
      - test -e /var/lib/klamm/data/meta.properties || exec klamm format --config /etc/klamm/config/server.properties --add-scram "SCRAM-SHA-512=[name=$FIRST_USER,password=file:/etc/klamm/sasl/password]"
        {{- range $name, $sasl := include "klamm.serviceUsers" . | fromYaml }}
        --add-scram 'SCRAM-SHA-512=[name={{ $sasl.user }},password=file:/etc/klamm/sasl-{{ $name }}/password]'
        {{- end }}
    env:
      - {name: FIRST_USER, value: {{ .Values.sasl.user | quote }}}
      {{- include "klamm.env" . | nindent 6 }}
    securityContext: {{- include "klamm.securityContext" . | nindent 6 }}
    resources: {{- toYaml .Values.resources | nindent 6 }}
    volumeMounts:
      {{- include "klamm.mounts" . | nindent 6 }}
      - {name: sasl, mountPath: /etc/klamm/sasl, readOnly: true}
      {{- range $name, $sasl := include "klamm.serviceUsers" . | fromYaml }}
      - {name: sasl-{{ $name }}, mountPath: /etc/klamm/sasl-{{ $name }}, readOnly: true}
      {{- end }}
{{- end }}
{{- $scheme := ternary "HTTP" "HTTPS" (ne (include "klamm.open" .) "") }}
{{- $start := ternary "sh, /etc/klamm/config/advertise, klamm" "klamm" (ne $external "") }}
{{- if $asksForRack }}
{{- $start = print `sh, -ec, 'read -r KAFKA_BROKER_RACK </etc/klamm/rack/name; export KAFKA_BROKER_RACK; exec "$@"', sh, ` $start }}
{{- end }}
{{- $insecure := or (include "klamm.open" .) (and $external (include "klamm.external.risk" .)) }}
containers:
  - name: klamm
    image: {{ $image | quote }}
    command: [{{ $start }}, server, --config, /etc/klamm/config/server.properties{{ if $insecure }}, --insecure-listen{{ end }}]
    env: {{- include "klamm.env" . | nindent 6 }}
    ports:
      - {name: clients, containerPort: 9092}
      - {name: controller, containerPort: 9093}
      - {name: replication, containerPort: 9094}
      - {name: admin, containerPort: 9644}
      {{- if $external }}
      - {name: external, containerPort: 9095}
      {{- end }}
    # Ready means that all replicas are in sync again, so that the next node may stop.
    readinessProbe:
      httpGet: {path: /readyz, port: admin, scheme: {{ $scheme }}}
      periodSeconds: 5
      timeoutSeconds: 5
    livenessProbe:
      httpGet: {path: /livez, port: admin, scheme: {{ $scheme }}}
      initialDelaySeconds: 10
      timeoutSeconds: 10
      failureThreshold: 6
    securityContext: {{- include "klamm.securityContext" . | nindent 6 }}
    resources: {{- toYaml .Values.resources | nindent 6 }}
    volumeMounts: {{- include "klamm.mounts" . | nindent 6 }}
volumes:
  - name: config
    configMap:
      name: {{ .Release.Name }}
      {{- $script := ternary ", {key: advertise, path: advertise}" "" (ne $external "") }}
      items: [{key: server.properties, path: server.properties}, {key: profiles, path: klamm/config.yaml}{{ $script }}]
  {{- with include "klamm.external.secret" . }}
  - name: external-tls
    secret: {secretName: {{ . }}, defaultMode: 0440}
  {{- end }}
  {{- with .Values.tls.secret }}
  - name: tls
    secret: {secretName: {{ . }}, defaultMode: 0440}
  {{- end }}
  {{- with .Values.sasl.secret }}
  - name: sasl
    secret: {secretName: {{ . }}, defaultMode: 0440}
  {{- end }}
  {{- range $name, $sasl := include "klamm.serviceUsers" . | fromYaml }}
  - name: sasl-{{ $name }}
    secret: {secretName: {{ $sasl.secret }}, defaultMode: 0440}
  {{- end }}
  {{- if $asksForRack }}
  - {name: rack, emptyDir: {}}
  - name: kubernetes # only the init container gets the token
    projected:
      sources:
        - serviceAccountToken: {path: token}
        - configMap: {name: kube-root-ca.crt}
  {{- end }}
{{- end }}

{{- define "klamm.env" -}}
- name: POD_NAME
  valueFrom: {fieldRef: {fieldPath: metadata.name}}
- name: KAFKA_NODE_ID
  valueFrom: {fieldRef: {fieldPath: "metadata.labels['apps.kubernetes.io/pod-index']"}}
- name: KAFKA_ADVERTISED_LISTENERS
  value: {{ $at := printf "://$(POD_NAME).%s" (include "klamm.domain" .) }}CLIENTS{{ $at }}:9092,CONTROLLER{{ $at }}:9093,REPLICATION{{ $at }}:9094
- {name: XDG_CONFIG_HOME, value: /etc/klamm/config}
{{- if include "klamm.external.enabled" . }}
- name: MACHINE_IP
  valueFrom: {fieldRef: {fieldPath: status.hostIP}}
{{- end }}
{{- if eq (include "klamm.rack" .) "pod" }}
- name: KAFKA_BROKER_RACK
  valueFrom: {fieldRef: {fieldPath: "metadata.labels['topology.kubernetes.io/zone']"}}
{{- end }}
{{- with .Values.env }}
{{ toYaml . }}
{{- end }}
{{- end }}

{{- define "klamm.securityContext" -}}
allowPrivilegeEscalation: false
readOnlyRootFilesystem: true
capabilities: {drop: [ALL]}
{{- end }}

{{- define "klamm.mounts" -}}
- {name: data, mountPath: /var/lib/klamm}
{{- if include "klamm.walSize" . }}
- {name: wal, mountPath: /var/lib/klamm-wal}
{{- end }}
- {name: config, mountPath: /etc/klamm/config, readOnly: true}
{{- if .Values.tls.secret }}
- {name: tls, mountPath: /etc/klamm/tls, readOnly: true}
{{- end }}
{{- if include "klamm.external.secret" . }}
- {name: external-tls, mountPath: /etc/klamm/external-tls, readOnly: true}
{{- end }}
{{- if eq (include "klamm.rack" .) "machine" }}
- {name: rack, mountPath: /etc/klamm/rack, readOnly: true}
{{- end }}
{{- with .Values.volumeMounts }}
{{ toYaml . }}
{{- end }}
{{- end }}
