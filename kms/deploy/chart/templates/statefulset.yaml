{{- /* `helm upgrade --reuse-values` takes no defaults from values.yaml. */}}
{{- $accessMode := .Values.storage.accessMode | default "ReadWriteOncePod" }}
{{- if not (has $accessMode (list "ReadWriteOncePod" "ReadWriteOnce")) }}
{{- fail "storage.accessMode must be ReadWriteOncePod or ReadWriteOnce: the store is a file for one process" }}
{{- end }}
{{- $hasOffsite := (.Values.offsite | default dict).to }}
{{- range (include "operators" . | fromYaml).list }}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ .name }}
  labels: {{- include "labels" (list $ .name) | nindent 4 }}
spec:
  replicas: {{ if .maintenance }}1{{ else }}{{ $.Values.replicas }}{{ end }}
  serviceName: {{ .name }}
  # Otherwise a pod that does not start would stay as it is when its configuration is mended.
  podManagementPolicy: Parallel
  {{- if $.Values.operators }}
  updateStrategy:
    type: RollingUpdate
    rollingUpdate:
      partition: {{ if and (has .name (splitList " " ($.Values.held | default ""))) (not .maintenance) }}1{{ else }}0{{ end }}
  {{- end }}
  selector:
    matchLabels: {{- include "selector" .name | nindent 6 }}
  template:
    metadata:
      labels: {{- include "labels" (list $ .name) | nindent 8 }}
      annotations:
        # A changed configuration restarts the pod.
        checksum/config: {{ ternary (include "fixedSettings" .config) .config (eq (toString $.Values.reloadGuests) "true") | sha256sum }}
        {{- if $hasOffsite }}
        kubectl.kubernetes.io/default-container: operator
        {{- end }}
    spec:
      automountServiceAccountToken: false
      {{- range $name := list "imagePullSecrets" "nodeSelector" "tolerations" "affinity" }}
      {{- with get $.Values $name }}
      {{ $name }}: {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- end }}
      {{- if $.Values.operators }}
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {{- include "releaseSelector" $ | nindent 14 }}
      {{- end }}
      # Longer than limits.shutdown_ms and the wait before it.
      terminationGracePeriodSeconds: 30
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        seccompProfile: { type: RuntimeDefault }
      containers:
        - name: operator
          image: {{ required "give the operator's image by digest: --set image=…@sha256:…" $.Values.image }}
          {{- with $.Values.extraEnv }}
          env: {{- toYaml . | nindent 12 }}
          {{- end }}
          ports:
            - { name: http, containerPort: 8000 }
            - { name: metrics, containerPort: 9464 }
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
          {{- if .maintenance }}
          command: [sh, -c, "trap exit TERM; sleep infinity & wait"]
          {{- else }}
          startupProbe:
            httpGet: { path: /health/live, port: http }
            periodSeconds: 2
            failureThreshold: 60
          livenessProbe:
            httpGet: { path: /health/live, port: http }
            periodSeconds: 20
            timeoutSeconds: 5
            failureThreshold: 6
          # Not /health/ready: the other operators must reach one that holds no share yet, or it never
          # gets one.
          readinessProbe:
            httpGet: { path: /health/live, port: http }
            periodSeconds: 10
            timeoutSeconds: 5
          lifecycle:
            # The ingress learns that the pod goes before the pod stops taking requests.
            preStop:
              exec: { command: [sleep, "5"] }
          {{- end }}
          resources: {{- toYaml $.Values.resources | nindent 12 }}
          volumeMounts:
            - { name: config, mountPath: /etc/eigenx-tee, readOnly: true }
            - { name: store, mountPath: /var/lib/eigenx-tee }
      {{- if and $hasOffsite .maintenance }}
      # It ends before the backups' private key enters /dev/shm, which all containers of a pod share.
      initContainers:
        - command: [sh, -c, {{ include "offsiteDownload" . | quote }}]
          {{- include "offsiteContainer" (list $ .name) | nindent 10 }}
      {{- else if $hasOffsite }}
        - command: [sh, -c, {{ include "offsiteUpload" . | quote }}]
          {{- include "offsiteContainer" (list $ .name) | nindent 10 }}
      {{- end }}
      volumes:
        - name: config
          projected:
            defaultMode: 0440
            sources:
              - configMap: { name: {{ .name }} }
              {{- if .keys }}
              - secret: { name: {{ $.Values.keysSecret }}, optional: true }
              {{- end }}
              - secret: { name: {{ .keysSecret }} }
        {{- if $hasOffsite }}
        - name: offsite
          secret: { secretName: {{ $.Release.Name }}-offsite, defaultMode: 0440 }
        {{- end }}
  volumeClaimTemplates:
    - metadata:
        name: store
      spec:
        accessModes: [{{ $accessMode }}]
        {{- with $.Values.storage.className }}
        storageClassName: {{ . }}
        {{- end }}
        resources:
          requests: { storage: {{ $.Values.storage.size }} }
{{- end }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ .Release.Name }}
  labels: {{- include "labels" (list $ $.Release.Name) | nindent 4 }}
spec:
  # Nodes can be drained: the other operators serve meanwhile. An operator that serves nobody does
  # not hold a node up either.
  maxUnavailable: 1
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels: {{- include "releaseSelector" . | nindent 6 }}
