{{- /* klamm.checkUpgrade for what cannot look at the cluster while it renders, such as Argo CD and helm rollback. */}}
{{- if and .Values.upgradeHook (ne (toString .Values.upgradeCheck) "false") }}
{{- $name := printf "%s-upgrade-check" .Release.Name }}
{{- $hook := dict "root" . "name" $name }}
apiVersion: v1
kind: ServiceAccount
metadata: {{- include "klamm.hook.metadata" $hook | nindent 2 }}
automountServiceAccountToken: false
{{- with (lookup "v1" "ServiceAccount" .Release.Namespace "default").imagePullSecrets }}
imagePullSecrets: {{ toJson . }}
{{- end }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {{- include "klamm.hook.metadata" $hook | nindent 2 }}
rules:
  - {apiGroups: [apps], resources: [statefulsets], resourceNames: [{{ quote .Release.Name }}], verbs: [get]}
  - {apiGroups: [""], resources: [pods], verbs: [get]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {{- include "klamm.hook.metadata" $hook | nindent 2 }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $name }}}
subjects: [{kind: ServiceAccount, name: {{ $name }}, namespace: {{ quote .Release.Namespace }}}]
---
apiVersion: batch/v1
kind: Job
metadata: {{- include "klamm.hook.metadata" (merge (dict "weight" 1) $hook) | nindent 2 }}
spec:
  backoffLimit: 0
  template:
    metadata:
      {{- $selector := printf "app.kubernetes.io/name: klamm-upgrade-check\napp.kubernetes.io/instance: %s" .Release.Name }}
      labels: {{- include "klamm.podLabels" (list $selector .Values.podLabels) | nindent 8 }}
    {{- /* A sidecar would keep the Job from ending, and the nodes' account and placement are not the Job's. */}}
    {{- $pod := pick (.Values.pod | default dict) "imagePullSecrets" "nodeSelector" "tolerations" "securityContext" }}
    spec: {{- include "klamm.pod" (dict "spec" (include "klamm.hook.pod" $hook) "pods" (list $pod)) | nindent 6 }}
{{- end }}

{{- define "klamm.hook.metadata" -}}
name: {{ .name }}
labels: {{- include "klamm.labels" .root | nindent 2 }}
annotations:
  helm.sh/hook: pre-upgrade,pre-rollback
  helm.sh/hook-weight: {{ .weight | default 0 | quote }}
  helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
{{- end }}

{{- define "klamm.hook.pod" -}}
{{- $root := .root }}
serviceAccountName: {{ .name }}
restartPolicy: Never
automountServiceAccountToken: false
enableServiceLinks: false
securityContext:
  runAsNonRoot: true
  runAsUser: 1000
  runAsGroup: 1000
  fsGroup: 1000
  seccompProfile: {type: RuntimeDefault}
containers:
  - name: check
    image: {{ printf "%s:%s" $root.Values.image.repository ($root.Values.image.tag | default $root.Chart.AppVersion) | quote }}
    command: {{ list "klamm" "image" "check-restart" $root.Release.Namespace $root.Release.Name
      (include "klamm.nodeTemplate" $root | sha256sum) | toJson }}
    terminationMessagePolicy: FallbackToLogsOnError
    securityContext: {{- include "klamm.securityContext" . | nindent 6 }}
    resources:
      requests: {cpu: 100m, memory: 64Mi}
      limits: {memory: 256Mi}
    volumeMounts: [{name: kubernetes, mountPath: /etc/klamm/kubernetes, readOnly: true}]
volumes:
  - name: kubernetes
    projected:
      sources:
        - serviceAccountToken: {path: token}
        - configMap: {name: kube-root-ca.crt}
{{- end }}
