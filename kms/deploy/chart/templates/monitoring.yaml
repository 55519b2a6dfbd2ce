{{- if include "isMonitored" . }}
{{- if not (include "servesMetrics" .) }}
{{- fail "config: monitoring needs host = \"0.0.0.0\" in the section [metrics]" }}
{{- end }}
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ .Release.Name }}
  labels: {{- include "labels" (list $ $.Release.Name) | nindent 4 }}
    {{- with .Values.monitoringLabels }}{{ toYaml . | nindent 4 }}{{ end }}
spec:
  # The job is called eigenx-tee-operator, as in alerts.yaml.
  jobLabel: app.kubernetes.io/name
  selector:
    matchLabels: {{- include "releaseSelector" . | nindent 6 }}
  endpoints:
    - { port: metrics, interval: 30s }
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: {{ .Release.Name }}
  labels: {{- include "labels" (list $ $.Release.Name) | nindent 4 }}
    {{- with .Values.monitoringLabels }}{{ toYaml . | nindent 4 }}{{ end }}
spec:
  {{- .Files.Get "alerts.yaml" | nindent 2 }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ .Release.Name }}-dashboard
  labels:
    {{- include "labels" (list $ $.Release.Name) | nindent 4 }}
    grafana_dashboard: "1"
data:
  eigenx-tee-operator.json: |
    {{- .Files.Get "dashboard.json" | nindent 4 }}
{{- end }}
