{{- $config := required "give your operator.toml: --set-file config=operator.toml" .Values.config }}
{{- if not (regexMatch "\"(/var/lib/eigenx-tee/|postgres)" $config) }}
{{- fail "config: [store] path must be \"/var/lib/eigenx-tee/operator.db\", the only place that outlives the pod; or name a database with url" }}
{{- end }}
{{- if not (regexMatch "(?s)\\n\\[listen\\][^\\[]*\"0\\.0\\.0\\.0\"" $config) }}
{{- fail "config: [listen] host must be \"0.0.0.0\", or the pod is unreachable" }}
{{- end }}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ .Release.Name }}
  labels: {{- include "labels" . | nindent 4 }}
data:
  operator.toml: |
    {{- $config | nindent 4 }}
