{{- $offsite := .Values.offsite | default dict }}
{{- if or $offsite.to $offsite.config }}
{{- if not (regexMatch "^\\w[\\w.+@ -]*:." ($offsite.to | default "")) }}
{{- fail "offsite.to must name an rclone remote and a path, such as backups:my-bucket/kms" }}
{{- end }}
{{- $section := printf "[%s]" (first (splitList ":" $offsite.to)) }}
{{- if not (contains $section ($offsite.config | default "")) }}
{{- fail (printf "offsite.config needs the section %s, in UTF-8 and not encrypted: --set-file offsite.config=rclone.conf" $section) }}
{{- end }}
{{- if not (regexMatch "(?m)^[^#\\n]*\\bpath\\s*=\\s*[\"']/var/lib/eigenx-tee/backups/?[\"']" .Values.config) }}
{{- fail "config: offsite needs [backup] with path = \"/var/lib/eigenx-tee/backups\", or there is nothing to copy" }}
{{- end }}
apiVersion: v1
kind: Secret
metadata:
  name: {{ .Release.Name }}-offsite
  labels: {{- include "labels" (list $ .Release.Name) | nindent 4 }}
data:
  rclone.conf: {{ b64enc $offsite.config }}
{{- end }}
