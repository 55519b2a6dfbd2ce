{{- define "servesMetrics" -}}
{{- if regexMatch "(?s)\\n\\[metrics\\][^\\[]*\"0\\.0\\.0\\.0\"" .Values.config }}true{{ end }}
{{- end }}

{{- /*
Some clusters have only one of the two kinds. A renderer that lists no kinds at all, such as
`helm template --api-versions monitoring.coreos.com/v1`, names only their group.
*/}}
{{- define "isMonitored" -}}
{{- if eq (toString .Values.monitoring) "auto" }}
{{- $apis := .Capabilities.APIVersions }}
{{- $hasKinds := and ($apis.Has "monitoring.coreos.com/v1/ServiceMonitor") ($apis.Has "monitoring.coreos.com/v1/PrometheusRule") }}
{{- $hasGroup := and ($apis.Has "monitoring.coreos.com/v1") (not ($apis.Has "apps/v1/StatefulSet")) }}
{{- if or $hasKinds $hasGroup }}{{ include "servesMetrics" . }}{{ end }}
{{- else if .Values.monitoring }}true{{ end }}
{{- end }}
