{{/*
These refuse an upgrade that would harm the installed release. They take the root context. Under
helm template, lookup finds nothing, so they pass.
*/}}

{{/* This takes a range, and spells a single address as gdn's advice does. */}}
{{- define "guardyn.range" -}}
{{ lower . | trimSuffix (contains ":" . | ternary "/128" "/32") }}
{{- end }}

{{/*
--set replaces a whole list, so 'allowedOrigins={B}' drops the installed range A. Each pod would still
become ready, and return 502 for the sites in A.
*/}}
{{- define "guardyn.checkOrigins" -}}
{{- $named := list }}
{{- range .Values.allowedOrigins }}
  {{- $named = include "guardyn.range" . | append $named }}
{{- end }}
{{- $allowed := $named }}
{{- range .Values.dropOrigins }}
  {{- /* --reuse-values keeps a confirmation, which must not cover a second removal. */}}
  {{- if has (include "guardyn.range" .) $allowed }}
    {{- fail (printf "%s is in both allowedOrigins and dropOrigins. To allow it, add --set-json 'dropOrigins=[]'. To drop it, remove it from allowedOrigins." .) }}
  {{- end }}
  {{- $named = include "guardyn.range" . | append $named }}
{{- end }}
{{- $control := lookup "apps/v1" "Deployment" .Release.Namespace (include "guardyn.name" (list . "control")) }}
{{- $installed := list }}
{{- range dig "spec" "template" "spec" "containers" list $control }}
  {{- range .env }}
    {{- if eq .name "GUARDYN_ALLOWED_ORIGINS" }}
      {{- /* control.env may repeat the variable, after the chart's own entry. */}}
      {{- $installed = default "" .value | splitList "," | compact }}
      {{- break }}
    {{- end }}
  {{- end }}
{{- end }}
{{- $dropped := list }}
{{- range $installed }}
  {{- if not (has (include "guardyn.range" .) $named) }}
    {{- $dropped = append $dropped . }}
  {{- end }}
{{- end }}
{{- if $dropped }}
  {{- $kept := concat $dropped (default list .Values.allowedOrigins) | join "," }}
  {{- $confirmed := concat $dropped (default list .Values.dropOrigins) | join "," }}
  {{- fail (printf "This upgrade drops %s from allowedOrigins, so sites with origins there would return 502. To keep them, use --set 'allowedOrigins={%s}'. If no site needs it, or another range covers it, add --set 'dropOrigins={%s}'." (join ", " $dropped) $kept $confirmed) }}
{{- end }}
{{- end }}

{{/*
A removed pod leaves its claim. A later pod of that name would serve the stored configuration until it
reaches a control plane, without the passwords that were published since. From zero, the volumes are the
fleet's only copies, and a recovery may need them.
*/}}
{{- define "guardyn.checkClaims" -}}
{{- $name := include "guardyn.name" (list . "node") }}
{{- $installed := lookup "apps/v1" "StatefulSet" .Release.Namespace $name | dig "spec" "replicas" 0 | int }}
{{- $leftover := list }}
{{- if gt $installed 0 }}
  {{- range untilStep $installed (int .Values.node.replicas) 1 }}
    {{- $claim := printf "state-%s-%d" $name . }}
    {{- if lookup "v1" "PersistentVolumeClaim" $.Release.Namespace $claim }}
      {{- $leftover = append $leftover $claim }}
    {{- end }}
  {{- end }}
{{- end }}
{{- if $leftover }}
  {{- fail (printf "Raising node.replicas would reuse the volume of an earlier pod, whose outdated configuration may lack a password. Run \"kubectl -n %s delete pvc %s\", and upgrade again. If a recovery may need that copy, keep it, and use kubectl scale instead." .Release.Namespace (join " " $leftover)) }}
{{- end }}
{{- end }}
