{{- $this := list . "node" }}
{{- $admin := list . "node-admin" }}
{{- include "guardyn.checkOrigins" . }}
{{- include "guardyn.checkClaims" . }}
{{- /* Kubernetes normalises a size, so an annotation records the values as they were written. */}}
{{- $name := include "guardyn.name" $this }}
{{- $storage := printf "%v %s" .Values.node.storage.size .Values.node.storage.className | trim }}
{{- $installed := lookup "apps/v1" "StatefulSet" .Release.Namespace $name | dig "metadata" "annotations" "guardyn/storage" $storage }}
{{- if ne $installed $storage }}
{{- fail (printf "Kubernetes cannot change node.storage from %s to %s. Resize each PersistentVolumeClaim, run \"kubectl -n %s delete statefulset %s --cascade=orphan\", which leaves the pods running, and upgrade again. A new class applies only to new volumes." $installed $storage .Release.Namespace $name) }}
{{- end }}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  {{- include "guardyn.metadata" $this | nindent 2 }}
  annotations: {guardyn/storage: {{ quote $storage }}}
spec:
  replicas: {{ .Values.node.replicas }}
  serviceName: {{ include "guardyn.name" $admin }}
  # Nodes are unready until the first apply, so they must not wait for each other. Updates still
  # replace one pod at a time.
  podManagementPolicy: Parallel
  minReadySeconds: 10
  selector:
    matchLabels: {{- include "guardyn.selector" $this | nindent 6 }}
  template:
    metadata: {{- include "guardyn.podMetadata" $this | nindent 6 }}
    spec:
      {{- include "guardyn.pod" $this | nindent 6 }}
      terminationGracePeriodSeconds: 45
      containers:
        - name: node
          {{- include "guardyn.container" . | nindent 10 }}
          args: [edge, --token-file, /run/guardyn/token]
          env:
            - name: POD_NAME
              valueFrom:
                fieldRef: {fieldPath: metadata.name}
            {{- include "guardyn.fromSecret" (list . "GUARDYN_CONFIG_PUBLIC_KEYS" "public-keys") | nindent 12 }}
            - {name: GUARDYN_SECRET_IDENTITIES, value: /run/guardyn/keys/secret-identity}
            - name: GUARDYN_API_URL
              value: {{ empty .Values.control.tlsSecret | ternary "http" "https" }}://{{ include "guardyn.name" (list . "control") }}.{{ .Release.Namespace }}.svc:8080
            - {name: GUARDYN_STATE_DIR, value: /var/lib/guardyn/node}
            - {name: GUARDYN_DNS_LISTEN, value: {{ .Values.node.dns | ternary ":53" "off" | quote }}}
            - {name: GUARDYN_HTTP_LISTEN, value: ":80"}
            - {name: GUARDYN_HTTPS_LISTEN, value: ":443"}
            {{- if not .Values.node.http3 }}
            - {name: GUARDYN_HTTP3_PORT, value: "off"}
            {{- end }}
            - {name: GUARDYN_ADMIN_LISTEN, value: ":9090"}
            - {name: GUARDYN_EDGE_ADDRESSES, value: {{ join "," .Values.node.addresses | quote }}}
            - {name: GUARDYN_ALLOWED_ORIGINS, value: {{ join "," .Values.allowedOrigins | quote }}}
            - {name: GUARDYN_BUFFER_DISK, value: {{ .Values.node.storage.buffers | quote }}}
            # The node keeps serving until the load balancer has dropped it.
            - {name: GUARDYN_SHUTDOWN_DELAY, value: 15s}
            - {name: GUARDYN_DRAIN_TIMEOUT, value: 25s}
            {{- if .Values.control.tlsSecret }}
            - {name: SSL_CERT_DIR, value: /run/guardyn/ca}
            {{- end }}
            {{- with .Values.node.env }}{{ toYaml . | nindent 12 }}{{ end }}
          ports:
            - {name: http, containerPort: 80}
            - {name: https, containerPort: 443}
            {{- if .Values.node.http3 }}
            - {name: http3, containerPort: 443, protocol: UDP}
            {{- end }}
            - {name: metrics, containerPort: 9090}
            {{- if .Values.node.dns }}
            - {name: dns, containerPort: 53, protocol: UDP}
            - {name: dns-tcp, containerPort: 53}
            {{- end }}
          startupProbe:
            httpGet: {path: /healthz, port: metrics}
            periodSeconds: 2
            failureThreshold: 150
          livenessProbe:
            httpGet: {path: /healthz, port: metrics}
            timeoutSeconds: 5
          readinessProbe:
            httpGet: {path: /readyz, port: metrics}
            periodSeconds: 2
            timeoutSeconds: 2
          resources: {{ toJson .Values.node.resources }}
          volumeMounts:
            - {name: state, mountPath: /var/lib/guardyn}
            - {name: tmp, mountPath: /tmp}
            - {name: keys, mountPath: /run/guardyn/keys, readOnly: true}
            - {name: tokens, mountPath: /run/guardyn/token, subPathExpr: $(POD_NAME), readOnly: true}
            {{- if .Values.control.tlsSecret }}
            - {name: ca, mountPath: /run/guardyn/ca, readOnly: true}
            {{- end }}
            {{- with .Values.node.extraVolumeMounts }}{{ toYaml . | nindent 12 }}{{ end }}
      volumes:
        - {name: tmp, emptyDir: {}}
        - name: keys
          secret:
            secretName: {{ .Values.secret | quote }}
            items: [{key: secret-identity, path: secret-identity}]
        - name: tokens
          secret: {secretName: {{ .Values.node.tokenSecret | quote }}}
        {{- with .Values.control.tlsSecret }}
        - name: ca
          secret:
            secretName: {{ quote . }}
            items: [{key: ca.crt, path: ca.crt}]
        {{- end }}
        {{- with .Values.node.extraVolumes }}{{ toYaml . | nindent 8 }}{{ end }}
  volumeClaimTemplates:
    - metadata: {name: state}
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.node.storage.className }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests: {storage: {{ .Values.node.storage.size | quote }}}
---
apiVersion: v1
kind: Service
metadata:
  {{- include "guardyn.metadata" $this | nindent 2 }}
  annotations: {{ toJson .Values.node.service.annotations }}
spec:
  type: {{ .Values.node.service.type }}
  {{- if ne .Values.node.service.type "ClusterIP" }}
  externalTrafficPolicy: {{ .Values.node.service.externalTrafficPolicy }}
  {{- end }}
  {{- if and .Values.node.service.loadBalancerClass (eq .Values.node.service.type "LoadBalancer") }}
  loadBalancerClass: {{ quote .Values.node.service.loadBalancerClass }}
  {{- end }}
  {{- with .Values.node.service.ipFamilyPolicy }}
  ipFamilyPolicy: {{ . }}
  {{- end }}
  selector: {{- include "guardyn.selector" $this | nindent 4 }}
  ports:
    - {name: http, port: 80, targetPort: http}
    - {name: https, port: 443, targetPort: https}
    {{- if .Values.node.http3 }}
    - {name: http3, port: 443, targetPort: http3, protocol: UDP}
    {{- end }}
    {{- if .Values.node.dns }}
    - {name: dns, port: 53, targetPort: dns, protocol: UDP}
    - {name: dns-tcp, port: 53, targetPort: dns-tcp}
    {{- end }}
---
apiVersion: v1
kind: Service
metadata: {{- include "guardyn.metadata" $admin | nindent 2 }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {{- include "guardyn.selector" $this | nindent 4 }}
  ports:
    - {name: metrics, port: 9090, targetPort: metrics}
---
{{ include "guardyn.budget" $this }}
