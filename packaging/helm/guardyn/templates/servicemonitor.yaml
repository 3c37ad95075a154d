{{- if .Values.serviceMonitor.enabled }}
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  {{- include "guardyn.metadata" (list . "metrics") | nindent 2 }}
    {{- with .Values.serviceMonitor.labels }}{{ toYaml . | nindent 4 }}{{ end }}
spec:
  selector:
    matchLabels:
      app.kubernetes.io/name: guardyn
      app.kubernetes.io/instance: {{ .Release.Name | quote }}
    matchExpressions:
      - {key: app.kubernetes.io/component, operator: In, values: [control, node-admin]}
  endpoints:
    - port: metrics
      # The alerts and the dashboard select these jobs. By default, a job has its Service's name.
      relabelings:
        {{- range $component, $job := dict "control" "guardyn-control" "node-admin" "guardyn-edge" }}
        - sourceLabels: [__meta_kubernetes_service_label_app_kubernetes_io_component]
          regex: {{ $component }}
          action: replace
          targetLabel: job
          replacement: {{ $job }}
        {{- end }}
{{- end }}
