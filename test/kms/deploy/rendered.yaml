---
# Source: eigenx-tee-operator/templates/statefulset.yaml
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: operator
  labels:
    app.kubernetes.io/name: eigenx-tee-operator
    app.kubernetes.io/instance: operator
    app.kubernetes.io/version: "0.2.0"
spec:
  # Nodes can be drained: the other operators serve meanwhile. An operator that serves nobody does
  # not hold a node up either.
  maxUnavailable: 1
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels:
      app.kubernetes.io/name: eigenx-tee-operator
      app.kubernetes.io/instance: operator
---
# Source: eigenx-tee-operator/templates/config.yaml
apiVersion: v1
kind: ConfigMap
metadata:
  name: operator
  labels:
    app.kubernetes.io/name: eigenx-tee-operator
    app.kubernetes.io/instance: operator
    app.kubernetes.io/version: "0.2.0"
data:
  operator.toml: |
    [operator]
    address = "0x9738163bb7ec375386db65917e85f0cb5d22c118"
    signing_key_file = "signing.key"
    
    [listen]
    host = "0.0.0.0"
    public_url = "https://operator.example"
    trusted_proxies = ["10.0.0.5"]
    
    [chain]
    chain_id = 1
    rpc_urls = ["https://one.example", "https://two.example", "https://three.example"]
    
    [contracts]
    allocation_manager = "0x0000000000000000000000000000000000000001"
    key_registrar = "0x0000000000000000000000000000000000000002"
    app_controller = "0x0000000000000000000000000000000000000003"
    epoch_log = "0x0000000000000000000000000000000000000004"
    avs = "0x0000000000000000000000000000000000000005"
    operator_set_id = 0
    
    [store]
    path = "/var/lib/eigenx-tee/operator.db"
    key_file = "store.key"
    
    [metrics]
    host = "0.0.0.0"
---
# Source: eigenx-tee-operator/templates/monitoring.yaml
apiVersion: v1
kind: ConfigMap
metadata:
  name: operator-dashboard
  labels:
    app.kubernetes.io/name: eigenx-tee-operator
    app.kubernetes.io/instance: operator
    app.kubernetes.io/version: "0.2.0"
    grafana_dashboard: "1"
data:
  eigenx-tee-operator.json: |
    {"title": "eigenx-tee operators", "uid": "eigenx-tee-operators", "tags": ["eigenx-tee"], "timezone": "browser", "schemaVersion": 39, "refresh": "30s", "time": {"from": "now-6h", "to": "now"}, "templating": {"list": [{"name": "source", "type": "datasource", "query": "prometheus", "label": "Prometheus"}]}, "panels": [
      {"id": 1, "title": "Serves keys", "type": "stat", "gridPos": {"x": 0, "y": 0, "w": 6, "h": 4}, "datasource": {"type": "prometheus", "uid": "${source}"}, "targets": [{"refId": "A", "expr": "eigenx_tee_ready", "legendFormat": "{{instance}}", "instant": true}], "fieldConfig": {"defaults": {"thresholds": {"mode": "absolute", "steps": [{"color": "red", "value": null}, {"color": "green", "value": 1}]}, "mappings": [{"type": "value", "options": {"0": {"text": "no"}, "1": {"text": "yes"}}}]}}, "options": {"colorMode": "background", "graphMode": "none", "textMode": "value_and_name"}},
      {"id": 2, "title": "Holds its share", "type": "stat", "gridPos": {"x": 6, "y": 0, "w": 6, "h": 4}, "datasource": {"type": "prometheus", "uid": "${source}"}, "targets": [{"refId": "A", "expr": "eigenx_tee_key_share_held", "legendFormat": "{{instance}}", "instant": true}], "fieldConfig": {"defaults": {"thresholds": {"mode": "absolute", "steps": [{"color": "red", "value": null}, {"color": "green", "value": 1}]}, "mappings": [{"type": "value", "options": {"0": {"text": "no"}, "1": {"text": "yes"}}}]}}, "options": {"colorMode": "background", "graphMode": "none", "textMode": "value_and_name"}},
      {"id": 3, "title": "Epoch", "type": "stat", "gridPos": {"x": 12, "y": 0, "w": 6, "h": 4}, "datasource": {"type": "prometheus", "uid": "${source}"}, "targets": [{"refId": "A", "expr": "eigenx_tee_key_epoch", "legendFormat": "{{instance}}", "instant": true}], "fieldConfig": {"defaults": {}}, "description": "Operators of one set show the same number.", "options": {"colorMode": "background", "graphMode": "none", "textMode": "value_and_name"}},
      {"id": 4, "title": "Next epoch is due in", "type": "stat", "gridPos": {"x": 18, "y": 0, "w": 6, "h": 4}, "datasource": {"type": "prometheus", "uid": "${source}"}, "targets": [{"refId": "A", "expr": "eigenx_tee_protocol_epoch_due_timestamp_seconds - time()", "legendFormat": "{{instance}}", "instant": true}], "fieldConfig": {"defaults": {"unit": "s", "thresholds": {"mode": "absolute", "steps": [{"color": "red", "value": null}, {"color": "green", "value": -3600}]}}}, "options": {"colorMode": "background", "graphMode": "none", "textMode": "value_and_name"}},
      {"id": 5, "title": "Grants and refusals", "type": "timeseries", "gridPos": {"x": 0, "y": 4, "w": 12, "h": 8}, "datasource": {"type": "prometheus", "uid": "${source}"}, "targets": [{"refId": "A", "expr": "sum by (verdict, code) (rate(eigenx_tee_decisions_total[5m]))", "legendFormat": "{{verdict}} {{code}}"}], "fieldConfig": {"defaults": {"unit": "reqps", "custom": {"fillOpacity": 10, "showPoints": "never", "stacking": {"mode": "normal"}}}}},
      {"id": 6, "title": "Turned away before a decision", "type": "timeseries", "gridPos": {"x": 12, "y": 4, "w": 12, "h": 8}, "datasource": {"type": "prometheus", "uid": "${source}"}, "targets": [{"refId": "A", "expr": "sum by (route, code) (rate(eigenx_tee_requests_refused_total[5m]))", "legendFormat": "{{route}} {{code}}"}], "fieldConfig": {"defaults": {"unit": "reqps", "custom": {"fillOpacity": 10, "showPoints": "never", "stacking": {"mode": "normal"}}}}},
      {"id": 7, "title": "Time of a decision", "type": "timeseries", "gridPos": {"x": 0, "y": 12, "w": 12, "h": 8}, "datasource": {"type": "prometheus", "uid": "${source}"}, "targets": [{"refId": "A", "expr": "histogram_quantile(0.5, sum by (le) (rate(eigenx_tee_secrets_duration_seconds_bucket[5m])))", "legendFormat": "half"}, {"refId": "B", "expr": "histogram_quantile(0.99, sum by (le) (rate(eigenx_tee_secrets_duration_seconds_bucket[5m])))", "legendFormat": "99 of 100"}], "fieldConfig": {"defaults": {"unit": "s", "custom": {"fillOpacity": 10, "showPoints": "never"}}}},
      {"id": 8, "title": "Time in each step", "type": "timeseries", "gridPos": {"x": 12, "y": 12, "w": 12, "h": 8}, "datasource": {"type": "prometheus", "uid": "${source}"}, "targets": [{"refId": "A", "expr": "sum by (stage) (rate(eigenx_tee_secrets_stage_duration_seconds_sum[5m])) / ignoring(stage) group_left sum(rate(eigenx_tee_secrets_duration_seconds_count[5m]))", "legendFormat": "{{stage}}"}], "fieldConfig": {"defaults": {"unit": "s", "custom": {"fillOpacity": 10, "showPoints": "never", "stacking": {"mode": "normal"}}}}, "description": "Mean seconds of a decision, by step; chain is the time of your providers."},
      {"id": 9, "title": "Operators whose part is missing", "type": "timeseries", "gridPos": {"x": 0, "y": 20, "w": 12, "h": 8}, "datasource": {"type": "prometheus", "uid": "${source}"}, "targets": [{"refId": "A", "expr": "eigenx_tee_protocol_late", "legendFormat": "{{operator}}"}], "fieldConfig": {"defaults": {"custom": {"fillOpacity": 10, "showPoints": "never"}}}, "description": "Seen from each operator: the same name everywhere is away, different names are a network that is split."},
      {"id": 10, "title": "Calls between operators that fail", "type": "timeseries", "gridPos": {"x": 12, "y": 20, "w": 12, "h": 8}, "datasource": {"type": "prometheus", "uid": "${source}"}, "targets": [{"refId": "A", "expr": "sum by (operator) (rate(eigenx_tee_peer_calls_total{result=\"failed\"}[5m]))", "legendFormat": "{{operator}}"}], "fieldConfig": {"defaults": {"unit": "reqps", "custom": {"fillOpacity": 10, "showPoints": "never"}}}},
      {"id": 11, "title": "Age of the newest final block", "type": "timeseries", "gridPos": {"x": 0, "y": 28, "w": 12, "h": 8}, "datasource": {"type": "prometheus", "uid": "${source}"}, "targets": [{"refId": "A", "expr": "eigenx_tee_chain_finality_lag_seconds", "legendFormat": "{{instance}}"}], "fieldConfig": {"defaults": {"unit": "s", "custom": {"fillOpacity": 10, "showPoints": "never"}}}},
      {"id": 12, "title": "What runs out next", "type": "table", "gridPos": {"x": 12, "y": 28, "w": 12, "h": 8}, "datasource": {"type": "prometheus", "uid": "${source}"}, "targets": [{"refId": "A", "expr": "sort(min by (kind, name) (eigenx_tee_trust_expiry_timestamp_seconds) - time())", "legendFormat": "", "instant": true, "format": "table"}], "fieldConfig": {"defaults": {"unit": "s"}}, "transformations": [{"id": "organize", "options": {"excludeByName": {"Time": true}, "renameByName": {"Value": "runs out in"}}}]}
    ]}
---
# Source: eigenx-tee-operator/templates/service.yaml
apiVersion: v1
kind: Service
metadata:
  name: operator
  labels:
    app.kubernetes.io/name: eigenx-tee-operator
    app.kubernetes.io/instance: operator
    app.kubernetes.io/version: "0.2.0"
spec:
  selector:
    app.kubernetes.io/name: eigenx-tee-operator
    app.kubernetes.io/instance: operator
  ports:
    - { name: http, port: 80, targetPort: http }
    - { name: metrics, port: 9464, targetPort: metrics }
---
# Source: eigenx-tee-operator/templates/statefulset.yaml
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: operator
  labels:
    app.kubernetes.io/name: eigenx-tee-operator
    app.kubernetes.io/instance: operator
    app.kubernetes.io/version: "0.2.0"
spec:
  replicas: 1
  serviceName: operator
  # Otherwise a pod that does not start would stay as it is when its configuration is mended.
  podManagementPolicy: Parallel
  selector:
    matchLabels:
      app.kubernetes.io/name: eigenx-tee-operator
      app.kubernetes.io/instance: operator
  template:
    metadata:
      labels:
        app.kubernetes.io/name: eigenx-tee-operator
        app.kubernetes.io/instance: operator
        app.kubernetes.io/version: "0.2.0"
      annotations:
        # A changed configuration restarts the pod.
        checksum/config: 6d4db60f5a17d7f1a994741d91d80afec71a734aa6765436dc62f899cd1330f2
    spec:
      automountServiceAccountToken: false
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
          image: registry.example.com/eigenx-tee@sha256:0000000000000000000000000000000000000000000000000000000000000000
          ports:
            - { name: http, containerPort: 8000 }
            - { name: metrics, containerPort: 9464 }
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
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
          resources:
            limits:
              memory: 1Gi
            requests:
              cpu: 250m
              memory: 256Mi
          volumeMounts:
            - { name: config, mountPath: /etc/eigenx-tee, readOnly: true }
            - { name: store, mountPath: /var/lib/eigenx-tee }
      volumes:
        - name: config
          projected:
            defaultMode: 0440
            sources:
              - configMap: { name: operator }
              - secret: { name: eigenx-tee-keys }
  volumeClaimTemplates:
    - metadata:
        name: store
      spec:
        accessModes: [ReadWriteOncePod]
        resources:
          requests: { storage: 1Gi }
---
# Source: eigenx-tee-operator/templates/service.yaml
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: operator
  labels:
    app.kubernetes.io/name: eigenx-tee-operator
    app.kubernetes.io/instance: operator
    app.kubernetes.io/version: "0.2.0"
spec:
  tls:
    - { hosts: [operator.example], secretName: eigenx-tee-tls }
  rules:
    - host: operator.example
      http:
        paths:
          - path: /
            pathType: Prefix
            backend: { service: { name: operator, port: { name: http } } }
---
# Source: eigenx-tee-operator/templates/monitoring.yaml
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: operator
  labels:
    app.kubernetes.io/name: eigenx-tee-operator
    app.kubernetes.io/instance: operator
    app.kubernetes.io/version: "0.2.0"
spec:
  # Rules for Prometheus, by themselves or through the chart. docs/how-to/solve-operator-problems.md
  # tells what to do about each. The job of the operators must be called eigenx-tee-operator.
  groups:
    - name: eigenx-tee-operator
      rules:
        - alert: OperatorNotReady
          expr: eigenx_tee_ready == 0
          for: 5m
          labels: { severity: critical }
          annotations:
            summary: "{{ $labels.instance }} cannot serve keys."
            action: "`eigenx-tee kms status` names the reason and the next step."
        - alert: OperatorAway
          expr: up{job="eigenx-tee-operator"} == 0
          for: 5m
          labels: { severity: critical }
          annotations:
            summary: "{{ $labels.instance }} does not answer."
            action: "Restart it. Its share is in its store; a lost store comes back with the next epoch."
        - alert: KeyShareMissing
          expr: eigenx_tee_key_share_held == 0 and eigenx_tee_key_epoch >= 0
          for: 15m
          labels: { severity: critical }
          annotations:
            summary: "{{ $labels.instance }} holds no share of the active key."
            action: "`eigenx-tee kms doctor` tells whether a reshare provides one or the set needs recovery."
        - alert: BackupStale
          expr: eigenx_tee_backup_current == 0 and eigenx_tee_key_share_held == 1
          for: 15m
          labels: { severity: warning }
          annotations:
            summary: "{{ $labels.instance }} has no backup of its active key share, or its backups fail."
            action: "`eigenx-tee kms status` says why. Configure [backup], or repair backup.path."
        - alert: DatabaseUnavailable
          expr: eigenx_tee_database_up == 0
          for: 2m
          labels: { severity: critical }
          annotations:
            summary: "{{ $labels.instance }} cannot use PostgreSQL."
            action: "Bring the database back before the next epoch activates. The log quotes its error."
        - alert: EpochStalled
          expr: eigenx_tee_protocol_stalled == 1
          for: 10m
          labels: { severity: warning }
          annotations:
            summary: "Several attempts at an epoch came to nothing."
            action: "Follow \"A stalled epoch\". The active key keeps serving."
        - alert: EpochOverdue
          expr: time() - eigenx_tee_protocol_epoch_due_timestamp_seconds > 3600
          for: 5m
          labels: { severity: warning }
          annotations:
            summary: "The next epoch is more than an hour late."
            action: "Look at the phase and at who is late in `eigenx-tee kms status`."
        - alert: PeerLate
          expr: eigenx_tee_protocol_late == 1
          for: 1h
          labels: { severity: warning }
          annotations:
            summary: "The part of operator {{ $labels.operator }} has been missing for an hour."
            action: "Ask its people; compare with the other operators who misses whom."
        - alert: AccountLow
          expr: eigenx_tee_account_ether < eigenx_tee_account_year_ether / 12
          for: 1h
          labels: { severity: warning }
          annotations:
            summary: "The account of {{ $labels.instance }} pays for less than a month of epochs."
            action: "`eigenx-tee kms doctor` names the account: send it ETH for gas."
        - alert: ChainNotFinal
          expr: eigenx_tee_chain_finality_lag_seconds > 1800
          for: 5m
          labels: { severity: warning }
          annotations:
            summary: "The newest final block is older than half an hour."
            action: "Compare your providers with a public explorer, and replace those that lag."
        - alert: ChainUnread
          expr: eigenx_tee_chain_last_read_age_seconds > 120
          for: 5m
          labels: { severity: critical }
          annotations:
            summary: "The chain has not been read for {{ $value | humanizeDuration }}."
            action: "The log names the provider that fails."
        - alert: ProviderContradicts
          expr: increase(eigenx_tee_chain_alarms_total[15m]) > 0
          labels: { severity: warning }
          annotations:
            summary: "A chain provider contradicts the others or serves another chain."
            action: "Find the faulty one, and replace it."
        - alert: RefusedForOwnFault
          expr: sum by (instance, code) (increase(eigenx_tee_decisions_total{verdict="refused",code=~"INTERNAL|STORE_.*|CHAIN_.*"}[15m])) > 0
          labels: { severity: warning }
          annotations:
            summary: "{{ $labels.instance }} refuses pods with {{ $labels.code }}: the fault is not theirs."
            action: "The audit lines of these requests say more."
        - alert: TurningCallersAway
          expr: sum by (instance, code) (rate(eigenx_tee_requests_refused_total{code=~"RATE_LIMITED|OVERLOADED"}[5m])) > 0.1
          for: 10m
          labels: { severity: warning }
          annotations:
            summary: "{{ $labels.instance }} turns callers away with {{ $labels.code }}."
            action: "Somebody probes, or the limits are too low. Check listen.trusted_proxies first."
        - alert: SlowDecisions
          expr: histogram_quantile(0.99, sum by (instance, le) (rate(eigenx_tee_secrets_duration_seconds_bucket[5m]))) > 2
          for: 10m
          labels: { severity: warning }
          annotations:
            summary: "One pod in a hundred waits longer than 2 s for {{ $labels.instance }}."
            action: "The dashboard shows which step is slow; `chain` are your providers."
        - alert: CollateralRunsOut
          expr: eigenx_tee_trust_expiry_timestamp_seconds{kind=~"tdx-collateral|amd-crl"} - time() < 7 * 86400
          labels: { severity: warning }
          annotations:
            summary: "{{ $labels.name }} expires in {{ $value | humanizeDuration }}."
            action: "`eigenx-tee kms collateral fetch`, or set collateral.refresh_hours."
        - alert: TrustRunsOut
          expr: eigenx_tee_trust_expiry_timestamp_seconds{kind!~"tdx-collateral|amd-crl"} - time() < 30 * 86400
          labels: { severity: warning }
          annotations:
            summary: "{{ $labels.name }} expires in {{ $value | humanizeDuration }}."
            action: "Update eigenx-tee, or the settings that name it."
---
# Source: eigenx-tee-operator/templates/monitoring.yaml
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: operator
  labels:
    app.kubernetes.io/name: eigenx-tee-operator
    app.kubernetes.io/instance: operator
    app.kubernetes.io/version: "0.2.0"
spec:
  # The job is called eigenx-tee-operator, as in alerts.yaml.
  jobLabel: app.kubernetes.io/name
  selector:
    matchLabels:
      app.kubernetes.io/name: eigenx-tee-operator
      app.kubernetes.io/instance: operator
  endpoints:
    - { port: metrics, interval: 30s }
