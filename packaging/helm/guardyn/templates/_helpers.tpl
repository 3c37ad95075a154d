{{/* These take a list of the root context and a component. */}}

{{- define "guardyn.name" -}}
{{ (first .).Release.Name | trunc 40 | trimSuffix "-" }}-{{ last . }}
{{- end }}

{{- define "guardyn.selector" -}}
app.kubernetes.io/name: guardyn
app.kubernetes.io/instance: {{ (first .).Release.Name | quote }}
app.kubernetes.io/component: {{ last . }}
{{- end }}

{{- define "guardyn.metadata" -}}
name: {{ include "guardyn.name" . }}
namespace: {{ (first .).Release.Namespace | quote }}
labels:
  {{- include "guardyn.selector" . | nindent 2 }}
  app.kubernetes.io/managed-by: {{ (first .).Release.Service }}
{{- end }}

{{/* The migration runs with the pod settings of the control planes. */}}
{{- define "guardyn.section" -}}
{{ eq (last .) "node" | ternary "node" "control" }}
{{- end }}

{{- define "guardyn.podMetadata" -}}
{{- $values := get (first .).Values (include "guardyn.section" .) }}
{{- $selector := include "guardyn.selector" . | fromYaml -}}
labels: {{ merge $selector (default dict $values.podLabels) | toJson }}
{{- with $values.podAnnotations }}
annotations: {{ toJson . }}
{{- end }}
{{- end }}

{{- define "guardyn.podSecurity" -}}
runAsNonRoot: true
runAsUser: 65532
runAsGroup: 65532
fsGroup: 65532
fsGroupChangePolicy: OnRootMismatch
seccompProfile: {type: RuntimeDefault}
{{- if eq (last .) "node" }}
sysctls:
  - {name: net.ipv4.ip_unprivileged_port_start, value: "0"}
{{- end }}
{{- end }}

{{- define "guardyn.pod" -}}
{{- $root := first . }}
{{- $values := get $root.Values (include "guardyn.section" .) }}
{{- $affinity := default dict $values.affinity }}
{{- if eq (last .) "migrate" }}
{{- /* A rule that keeps control planes apart could leave no machine for the migration. */}}
{{- $affinity = pick $affinity "nodeAffinity" }}
{{- end -}}
automountServiceAccountToken: false
enableServiceLinks: false
{{- $security := include "guardyn.podSecurity" . | fromYaml }}
{{- range $field, $value := $values.podSecurityContext }}
{{- $_ := set $security $field $value }}
{{- if eq (toString $value) "" }}
{{- $_ = unset $security $field }}
{{- end }}
{{- end }}
securityContext: {{ toJson $security }}
imagePullSecrets:
  {{- range $root.Values.image.pullSecrets }}
  - name: {{ quote . }}
  {{- end }}
nodeSelector: {{ toJson $values.nodeSelector }}
tolerations: {{ toJson $values.tolerations }}
{{- with $affinity }}
affinity: {{ toJson . }}
{{- end }}
{{- with $values.priorityClassName }}
priorityClassName: {{ quote . }}
{{- end }}
{{- with $values.serviceAccountName }}
serviceAccountName: {{ quote . }}
{{- end }}
{{- if $values.topologySpreadConstraints }}
topologySpreadConstraints: {{ toJson $values.topologySpreadConstraints }}
{{- else }}
topologySpreadConstraints:
  - maxSkew: 1
    topologyKey: kubernetes.io/hostname
    whenUnsatisfiable: ScheduleAnyway
    labelSelector:
      matchLabels: {{- include "guardyn.selector" . | nindent 8 }}
{{- end }}
{{- end }}

{{- define "guardyn.budget" -}}
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {{- include "guardyn.metadata" . | nindent 2 }}
spec:
  maxUnavailable: {{ (get (first .).Values (last .)).maxUnavailable }}
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels: {{- include "guardyn.selector" . | nindent 6 }}
{{- end }}

{{/* This takes the root context. */}}
{{- define "guardyn.container" -}}
image: "{{ required "set image.repository to the registry that has the Guardyn image" .Values.image.repository }}:{{ .Values.image.tag | default .Chart.AppVersion }}"
imagePullPolicy: {{ .Values.image.pullPolicy }}
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: {drop: [ALL]}
{{- end }}

{{/* This takes a list of the root context, a variable and a key of the Secret. */}}
{{- define "guardyn.fromSecret" -}}
- name: {{ index . 1 }}
  valueFrom:
    secretKeyRef: {name: {{ (first .).Values.secret | quote }}, key: {{ last . }}}
{{- end }}
