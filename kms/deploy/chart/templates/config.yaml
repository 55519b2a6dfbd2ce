{{- $config := required "give your operator.toml: --set-file config=operator.toml" .Values.config }}
{{- /* store.url is the only setting that takes such a URL. fromToml would need Helm 3.17. */}}
{{- $hasDatabase := regexMatch "(?m)^[^#\\n]*\\burl[\"']?\\s*=\\s*[\"']+postgres" $config }}
{{- if and .Values.operators $hasDatabase }}
{{- fail "config: with operators, each needs its own store, so [store] must have a path and no url" }}
{{- end }}
{{- if and (gt (int .Values.replicas) 1) (not $hasDatabase) }}
{{- fail "replicas: more than one needs a PostgreSQL database as url in [store]. With a file each, only one replica has the key share, and an empty one may start in its place" }}
{{- end }}
{{- if not (or $hasDatabase (regexMatch "\"(/var/lib/eigenx-tee/|postgres)" $config)) }}
{{- fail "config: [store] path must be \"/var/lib/eigenx-tee/operator.db\", the only place that outlives the pod; or name a database with url" }}
{{- end }}
{{- if not (regexMatch "(?s)\\n\\[listen\\][^\\[]*\"0\\.0\\.0\\.0\"" $config) }}
{{- fail "config: [listen] host must be \"0.0.0.0\", or the pod is unreachable" }}
{{- end }}
{{- range (include "operators" . | fromYaml).list }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ .name }}
  labels: {{- include "labels" (list $ .name) | nindent 4 }}
data:
  operator.toml: |
    {{- .config | nindent 4 }}
{{- if .keys }}
---
apiVersion: v1
kind: Secret
metadata:
  name: {{ .name }}
  labels: {{- include "labels" (list $ .name) | nindent 4 }}
  # Volumes outlive the release, and only these keys open them.
  annotations: { helm.sh/resource-policy: keep }
stringData: {{- toYaml .keys | nindent 2 }}
{{- end }}
{{- end }}
