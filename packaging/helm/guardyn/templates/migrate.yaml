{{- define "guardyn.migration" -}}
{{- $this := list . "migrate" -}}
backoffLimit: 10
template:
  metadata: {{- include "guardyn.podMetadata" $this | nindent 4 }}
  spec:
    {{- include "guardyn.pod" $this | nindent 4 }}
    restartPolicy: OnFailure
    containers:
      - name: migrate
        {{- include "guardyn.container" . | nindent 8 }}
        args: [migrate]
        env:
          {{- include "guardyn.fromSecret" (list . "GUARDYN_DATABASE_URL" "database-url") | nindent 10 }}
          {{- with .Values.control.env }}{{ toYaml . | nindent 10 }}{{ end }}
        resources: {{ toJson .Values.control.resources }}
        volumeMounts: {{ default list .Values.control.extraVolumeMounts | toJson }}
    volumes: {{ default list .Values.control.extraVolumes | toJson }}
{{- end }}

{{- /* A Job is immutable, so each specification needs its own name. Under helm template, the revision is always 1. */}}
{{- $spec := include "guardyn.migration" . }}
{{- $name := printf "migrate-%d-%.8s" (int .Release.Revision) (sha256sum $spec) }}
# This is not a hook, because it cannot succeed until the Deployment has stopped the older control planes.
apiVersion: batch/v1
kind: Job
metadata: {{- include "guardyn.metadata" (list . $name) | nindent 2 }}
spec: {{- $spec | nindent 2 }}
