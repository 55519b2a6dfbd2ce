{{- /*
The rclone container of one operator, without its command. It sees only the encrypted backups.
Takes a list of the root context and the operator's name.
*/}}
{{- define "offsiteContainer" -}}
{{- $offsite := (first .).Values.offsite -}}
name: offsite
{{- /* `helm upgrade --reuse-values` takes no defaults from values.yaml. */}}
image: {{ $offsite.image | default "docker.io/rclone/rclone:1.73.3" }}
env:
  - { name: RCLONE_CONFIG, value: /etc/rclone/rclone.conf }
  - { name: REMOTE, value: {{ printf "%s/%s" (trimSuffix "/" $offsite.to) (last .) | quote }} }
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: { drop: [ALL] }
resources:
  requests: { cpu: 10m, memory: 64Mi }
  limits: { memory: 256Mi }
volumeMounts:
  - { name: offsite, mountPath: /etc/rclone, readOnly: true }
  - { name: store, mountPath: /backups, subPath: backups }
{{- end }}

{{- /*
`copy` never deletes, so an empty volume cannot displace the remote files. The loop survives every
failure, because a stopped container would take the operator out of its Service. The operator reads
the stamp's modification time: until the first copy succeeds, that lies in 1970.
*/}}
{{- define "offsiteUpload" -}}
trap exit TERM
[ -e /backups/offsite.stamp ] || touch -t 197001020000 /backups/offsite.stamp
while true; do
  (rclone copy --size-only --include '*.age' /backups "$REMOTE" && touch /backups/offsite.stamp; sleep 30) &
  wait
done
{{- end }}

{{- /* Maintenance must also be possible while the bucket is unreachable. */}}
{{- define "offsiteDownload" -}}
rclone copy --ignore-existing --include '*.age' --contimeout 10s --low-level-retries 2 "$REMOTE" /backups ||
  echo "the off-site backups were not downloaded"
{{- end }}
