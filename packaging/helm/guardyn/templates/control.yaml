{{- $this := list . "control" }}
{{- $scheme := empty .Values.control.tlsSecret | ternary "HTTP" "HTTPS" }}
apiVersion: apps/v1
kind: Deployment
metadata: {{- include "guardyn.metadata" $this | nindent 2 }}
spec:
  replicas: {{ .Values.control.replicas }}
  strategy:
    type: {{ .Values.control.strategy }}
    {{- if eq .Values.control.strategy "RollingUpdate" }}
    # These are the defaults. Recreate forbids them, and an apply removes only the fields that it has set.
    rollingUpdate: {maxSurge: 25%, maxUnavailable: 25%}
    {{- end }}
  selector:
    matchLabels: {{- include "guardyn.selector" $this | nindent 6 }}
  template:
    metadata: {{- include "guardyn.podMetadata" $this | nindent 6 }}
    spec:
      {{- include "guardyn.pod" $this | nindent 6 }}
      containers:
        - name: control
          {{- include "guardyn.container" . | nindent 10 }}
          args: [serve]
          env:
            {{- include "guardyn.fromSecret" (list . "GUARDYN_DATABASE_URL" "database-url") | nindent 12 }}
            {{- include "guardyn.fromSecret" (list . "GUARDYN_CONFIG_SIGNING_KEY" "signing-key") | nindent 12 }}
            {{- include "guardyn.fromSecret" (list . "GUARDYN_CONFIG_PUBLIC_KEYS" "public-keys") | nindent 12 }}
            {{- include "guardyn.fromSecret" (list . "GUARDYN_SECRET_RECIPIENT" "secret-recipient") | nindent 12 }}
            - {name: GUARDYN_LISTEN, value: ":8080"}
            - {name: GUARDYN_METRICS_LISTEN, value: ":9090"}
            - {name: GUARDYN_ALLOWED_ORIGINS, value: {{ join "," .Values.allowedOrigins | quote }}}
            - {name: GUARDYN_ACME_EMAIL, value: {{ .Values.control.acmeEmail | quote }}}
            {{- if .Values.control.tlsSecret }}
            - {name: GUARDYN_TLS_CERT, value: /run/guardyn/tls/tls.crt}
            - {name: GUARDYN_TLS_KEY, value: /run/guardyn/tls/tls.key}
            {{- end }}
            {{- with .Values.control.env }}{{ toYaml . | nindent 12 }}{{ end }}
          ports:
            - {name: api, containerPort: 8080}
            - {name: metrics, containerPort: 9090}
          startupProbe:
            httpGet: {path: /healthz, port: api, scheme: {{ $scheme }}}
            periodSeconds: 2
            failureThreshold: 150
          livenessProbe:
            httpGet: {path: /healthz, port: api, scheme: {{ $scheme }}}
            timeoutSeconds: 5
          readinessProbe:
            httpGet: {path: /readyz, port: api, scheme: {{ $scheme }}}
            periodSeconds: 5
            timeoutSeconds: 5
          resources: {{ toJson .Values.control.resources }}
          volumeMounts:
            - {name: tmp, mountPath: /tmp}
            {{- if .Values.control.tlsSecret }}
            - {name: tls, mountPath: /run/guardyn/tls, readOnly: true}
            {{- end }}
            {{- with .Values.control.extraVolumeMounts }}{{ toYaml . | nindent 12 }}{{ end }}
      volumes:
        - {name: tmp, emptyDir: {}}
        {{- with .Values.control.tlsSecret }}
        - name: tls
          secret: {secretName: {{ quote . }}}
        {{- end }}
        {{- with .Values.control.extraVolumes }}{{ toYaml . | nindent 8 }}{{ end }}
---
apiVersion: v1
kind: Service
metadata: {{- include "guardyn.metadata" $this | nindent 2 }}
spec:
  selector: {{- include "guardyn.selector" $this | nindent 4 }}
  ports:
    - {name: api, port: 8080, targetPort: api}
    - {name: metrics, port: 9090, targetPort: metrics}
---
{{ include "guardyn.budget" $this }}
