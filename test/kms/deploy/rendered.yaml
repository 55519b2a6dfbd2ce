---
# Source: eigenx-tee-operator/templates/statefulset.yaml
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: operator
  labels:
    app.kubernetes.io/name: eigenx-tee-operator
    app.kubernetes.io/instance: operator
    app.kubernetes.io/version: "0.12.0"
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
    app.kubernetes.io/version: "0.12.0"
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
    app.kubernetes.io/version: "0.12.0"
    grafana_dashboard: "1"
data:
  eigenx-tee-operator.json: |
    {"title": "eigenx-tee operators", "uid": "eigenx-tee-operators", "tags": ["eigenx-tee"], "timezone": "browser", "schemaVersion": 39, "refresh": "30s", "time": {"from": "now-6h", "to": "now"}, "templating": {"list": [{"name": "source", "type": "datasource", "query": "prometheus", "label": "Prometheus"}]}, "panels": [
      {"id": 100, "title": "Operator set", "type": "row", "gridPos": {"x": 0, "y": 0, "w": 24, "h": 1}, "collapsed": false, "panels": []},
      {"id": 13, "title": "Failure tolerance", "type": "stat", "gridPos": {"x": 0, "y": 1, "w": 6, "h": 8}, "datasource": {"type": "prometheus", "uid": "${source}"}, "targets": [{"refId": "A", "expr": "min by (instance) (eigenx_tee_failure_tolerance)", "legendFormat": "{{instance}}", "instant": true}], "fieldConfig": {"defaults": {"thresholds": {"mode": "absolute", "steps": [{"color": "red", "value": null}, {"color": "orange", "value": 0}, {"color": "green", "value": 1}]}, "noValue": "unknown"}}, "options": {"colorMode": "background", "graphMode": "none", "textMode": "value_and_name"}, "description": "How many more share holders may fail, for the key with the lowest tolerance. Below zero, pods get no key."},
      {"id": 14, "title": "Share holders and threshold", "type": "timeseries", "gridPos": {"x": 6, "y": 1, "w": 9, "h": 8}, "datasource": {"type": "prometheus", "uid": "${source}"}, "targets": [{"refId": "A", "expr": "eigenx_tee_key_holders_serving", "legendFormat": "serving {{instance}} {{platform}}"}, {"refId": "B", "expr": "max by (platform) (eigenx_tee_key_threshold)", "legendFormat": "threshold {{platform}}"}], "fieldConfig": {"defaults": {"min": 0, "decimals": 0, "custom": {"fillOpacity": 0, "showPoints": "never", "lineInterpolation": "stepAfter"}}}},
      {"id": 15, "title": "Members that serve", "type": "state-timeline", "gridPos": {"x": 15, "y": 1, "w": 9, "h": 8}, "datasource": {"type": "prometheus", "uid": "${source}"}, "targets": [{"refId": "A", "expr": "min by (operator, platform) (eigenx_tee_peer_serving)", "legendFormat": "{{operator}} {{platform}}"}], "fieldConfig": {"defaults": {"color": {"mode": "fixed", "fixedColor": "text"}, "mappings": [{"type": "value", "options": {"0": {"text": "no", "color": "red"}, "1": {"text": "yes", "color": "green"}}}], "custom": {"fillOpacity": 80, "lineWidth": 0}}}, "options": {"showValue": "never", "mergeValues": true, "rowHeight": 0.8}, "description": "The console and `kms status` say why a member does not serve."},
      {"id": 101, "title": "This operator", "type": "row", "gridPos": {"x": 0, "y": 9, "w": 24, "h": 1}, "collapsed": false, "panels": []},
      {"id": 16, "title": "Scrape", "type": "stat", "gridPos": {"x": 0, "y": 10, "w": 5, "h": 4}, "datasource": {"type": "prometheus", "uid": "${source}"}, "targets": [{"refId": "A", "expr": "up{job=\"eigenx-tee-operator\"}", "legendFormat": "{{instance}}", "instant": true}], "fieldConfig": {"defaults": {"mappings": [{"type": "value", "options": {"0": {"text": "down", "color": "red"}, "1": {"text": "up", "color": "green"}}}]}}, "options": {"colorMode": "background", "graphMode": "none", "textMode": "value_and_name"}},
      {"id": 1, "title": "Ready", "type": "stat", "gridPos": {"x": 5, "y": 10, "w": 5, "h": 4}, "datasource": {"type": "prometheus", "uid": "${source}"}, "targets": [{"refId": "A", "expr": "eigenx_tee_ready", "legendFormat": "{{instance}}", "instant": true}], "fieldConfig": {"defaults": {"thresholds": {"mode": "absolute", "steps": [{"color": "red", "value": null}, {"color": "green", "value": 1}]}, "mappings": [{"type": "value", "options": {"0": {"text": "no"}, "1": {"text": "yes"}}}]}}, "options": {"colorMode": "background", "graphMode": "none", "textMode": "value_and_name"}},
      {"id": 2, "title": "Holds its share", "type": "stat", "gridPos": {"x": 10, "y": 10, "w": 5, "h": 4}, "datasource": {"type": "prometheus", "uid": "${source}"}, "targets": [{"refId": "A", "expr": "eigenx_tee_key_share_held", "legendFormat": "{{instance}} {{platform}}", "instant": true}], "fieldConfig": {"defaults": {"thresholds": {"mode": "absolute", "steps": [{"color": "red", "value": null}, {"color": "green", "value": 1}]}, "mappings": [{"type": "value", "options": {"0": {"text": "no"}, "1": {"text": "yes"}}}]}}, "options": {"colorMode": "background", "graphMode": "none", "textMode": "value_and_name"}},
      {"id": 3, "title": "Epoch", "type": "stat", "gridPos": {"x": 15, "y": 10, "w": 4, "h": 4}, "datasource": {"type": "prometheus", "uid": "${source}"}, "targets": [{"refId": "A", "expr": "eigenx_tee_key_epoch", "legendFormat": "{{instance}} {{platform}}", "instant": true}], "fieldConfig": {"defaults": {}}, "description": "Operators of one set show the same number.", "options": {"colorMode": "background", "graphMode": "none", "textMode": "value_and_name"}},
      {"id": 17, "title": "Version", "type": "stat", "gridPos": {"x": 19, "y": 10, "w": 5, "h": 4}, "datasource": {"type": "prometheus", "uid": "${source}"}, "targets": [{"refId": "A", "expr": "count by (version) (eigenx_tee_build_info)", "legendFormat": "{{version}}", "instant": true}], "fieldConfig": {"defaults": {}}, "options": {"colorMode": "none", "graphMode": "none", "textMode": "name"}},
      {"id": 18, "title": "Dependencies", "type": "state-timeline", "gridPos": {"x": 0, "y": 14, "w": 12, "h": 9}, "datasource": {"type": "prometheus", "uid": "${source}"}, "targets": [{"refId": "A", "expr": "eigenx_tee_dependency_state", "legendFormat": "{{dependency}} {{position}} {{platform}} ({{instance}})"}], "fieldConfig": {"defaults": {"color": {"mode": "fixed", "fixedColor": "text"}, "mappings": [{"type": "value", "options": {"0": {"text": "ok", "color": "green"}, "1": {"text": "warning", "color": "orange"}, "2": {"text": "critical", "color": "red"}}}], "custom": {"fillOpacity": 80, "lineWidth": 0}}}, "options": {"showValue": "never", "mergeValues": true, "rowHeight": 0.8}, "description": "RPC providers are numbered by their position in rpc_urls."},
      {"id": 11, "title": "Age of the newest final block", "type": "timeseries", "gridPos": {"x": 12, "y": 14, "w": 12, "h": 9}, "datasource": {"type": "prometheus", "uid": "${source}"}, "targets": [{"refId": "A", "expr": "eigenx_tee_chain_finality_lag_seconds", "legendFormat": "{{instance}}"}], "fieldConfig": {"defaults": {"unit": "s", "custom": {"fillOpacity": 10, "showPoints": "never"}}}},
      {"id": 19, "title": "Months of gas left", "type": "timeseries", "gridPos": {"x": 0, "y": 23, "w": 6, "h": 7}, "datasource": {"type": "prometheus", "uid": "${source}"}, "targets": [{"refId": "A", "expr": "12 * eigenx_tee_account_ether / eigenx_tee_account_year_ether", "legendFormat": "{{instance}}"}], "fieldConfig": {"defaults": {"min": 0, "thresholds": {"mode": "absolute", "steps": [{"color": "red", "value": null}, {"color": "green", "value": 1}]}, "custom": {"fillOpacity": 10, "showPoints": "never", "thresholdsStyle": {"mode": "line"}}}}, "description": "At the current gas price."},
      {"id": 20, "title": "RPC providers that contradict the others", "type": "timeseries", "gridPos": {"x": 6, "y": 23, "w": 6, "h": 7}, "datasource": {"type": "prometheus", "uid": "${source}"}, "targets": [{"refId": "A", "expr": "sum by (instance, kind) (increase(eigenx_tee_chain_alarms_total[15m]))", "legendFormat": "{{kind}} {{instance}}"}], "fieldConfig": {"defaults": {"min": 0, "noValue": "none", "custom": {"fillOpacity": 10, "showPoints": "never"}}}},
      {"id": 21, "title": "PostgreSQL", "type": "stat", "gridPos": {"x": 12, "y": 23, "w": 4, "h": 7}, "datasource": {"type": "prometheus", "uid": "${source}"}, "targets": [{"refId": "A", "expr": "eigenx_tee_database_up", "legendFormat": "{{instance}}", "instant": true}], "fieldConfig": {"defaults": {"mappings": [{"type": "value", "options": {"0": {"text": "down", "color": "red"}, "1": {"text": "up", "color": "green"}}}], "noValue": "not used", "thresholds": {"mode": "absolute", "steps": [{"color": "transparent", "value": null}]}}}, "options": {"colorMode": "background", "graphMode": "none", "textMode": "value_and_name"}},
      {"id": 12, "title": "Expiry dates", "type": "table", "gridPos": {"x": 16, "y": 23, "w": 8, "h": 7}, "datasource": {"type": "prometheus", "uid": "${source}"}, "targets": [{"refId": "A", "expr": "sort(min by (kind, name) (eigenx_tee_trust_expiry_timestamp_seconds) - time())", "legendFormat": "", "instant": true, "format": "table"}], "fieldConfig": {"defaults": {"unit": "s"}}, "transformations": [{"id": "organize", "options": {"excludeByName": {"Time": true}, "renameByName": {"Value": "expires in"}}}]},
      {"id": 102, "title": "Requests", "type": "row", "gridPos": {"x": 0, "y": 30, "w": 24, "h": 1}, "collapsed": false, "panels": []},
      {"id": 5, "title": "Grants and refusals", "type": "timeseries", "gridPos": {"x": 0, "y": 31, "w": 12, "h": 8}, "datasource": {"type": "prometheus", "uid": "${source}"}, "targets": [{"refId": "A", "expr": "sum by (verdict, code) (rate(eigenx_tee_decisions_total[5m]))", "legendFormat": "{{verdict}} {{code}}"}], "fieldConfig": {"defaults": {"unit": "reqps", "custom": {"fillOpacity": 10, "showPoints": "never", "stacking": {"mode": "normal"}}}}},
      {"id": 6, "title": "Rejected before a decision", "type": "timeseries", "gridPos": {"x": 12, "y": 31, "w": 12, "h": 8}, "datasource": {"type": "prometheus", "uid": "${source}"}, "targets": [{"refId": "A", "expr": "sum by (route, code) (rate(eigenx_tee_requests_refused_total[5m]))", "legendFormat": "{{route}} {{code}}"}], "fieldConfig": {"defaults": {"unit": "reqps", "custom": {"fillOpacity": 10, "showPoints": "never", "stacking": {"mode": "normal"}}}}},
      {"id": 7, "title": "Decision latency", "type": "timeseries", "gridPos": {"x": 0, "y": 39, "w": 12, "h": 8}, "datasource": {"type": "prometheus", "uid": "${source}"}, "targets": [{"refId": "A", "expr": "histogram_quantile(0.5, sum by (le) (rate(eigenx_tee_secrets_duration_seconds_bucket[5m])))", "legendFormat": "p50"}, {"refId": "B", "expr": "histogram_quantile(0.99, sum by (le) (rate(eigenx_tee_secrets_duration_seconds_bucket[5m])))", "legendFormat": "p99"}], "fieldConfig": {"defaults": {"unit": "s", "custom": {"fillOpacity": 10, "showPoints": "never"}}}},
      {"id": 8, "title": "Latency by stage", "type": "timeseries", "gridPos": {"x": 12, "y": 39, "w": 12, "h": 8}, "datasource": {"type": "prometheus", "uid": "${source}"}, "targets": [{"refId": "A", "expr": "sum by (stage) (rate(eigenx_tee_secrets_stage_duration_seconds_sum[5m])) / ignoring(stage) group_left sum(rate(eigenx_tee_secrets_duration_seconds_count[5m]))", "legendFormat": "{{stage}}"}], "fieldConfig": {"defaults": {"unit": "s", "custom": {"fillOpacity": 10, "showPoints": "never", "stacking": {"mode": "normal"}}}}, "description": "Mean seconds per decision; chain is the time spent on RPC providers."},
      {"id": 103, "title": "Reshare", "type": "row", "gridPos": {"x": 0, "y": 47, "w": 24, "h": 1}, "collapsed": false, "panels": []},
      {"id": 4, "title": "Next epoch is due in", "type": "stat", "gridPos": {"x": 0, "y": 48, "w": 5, "h": 5}, "datasource": {"type": "prometheus", "uid": "${source}"}, "targets": [{"refId": "A", "expr": "eigenx_tee_protocol_epoch_due_timestamp_seconds - time()", "legendFormat": "{{instance}}", "instant": true}], "fieldConfig": {"defaults": {"unit": "s", "thresholds": {"mode": "absolute", "steps": [{"color": "red", "value": null}, {"color": "green", "value": -3600}]}}}, "options": {"colorMode": "background", "graphMode": "none", "textMode": "value_and_name"}},
      {"id": 22, "title": "Reshare problems", "type": "state-timeline", "gridPos": {"x": 5, "y": 48, "w": 19, "h": 5}, "datasource": {"type": "prometheus", "uid": "${source}"}, "targets": [{"refId": "A", "expr": "eigenx_tee_protocol_stalled", "legendFormat": "stalled {{instance}} {{platform}}"}, {"refId": "B", "expr": "eigenx_tee_protocol_removals_waiting", "legendFormat": "removal limit {{instance}} {{platform}}"}], "fieldConfig": {"defaults": {"color": {"mode": "fixed", "fixedColor": "text"}, "mappings": [{"type": "value", "options": {"0": {"text": "no", "color": "green"}, "1": {"text": "yes", "color": "orange"}}}], "custom": {"fillOpacity": 80, "lineWidth": 0}}}, "options": {"showValue": "never", "mergeValues": true, "rowHeight": 0.8}},
      {"id": 9, "title": "Late operators", "type": "timeseries", "gridPos": {"x": 0, "y": 53, "w": 12, "h": 8}, "datasource": {"type": "prometheus", "uid": "${source}"}, "targets": [{"refId": "A", "expr": "eigenx_tee_protocol_late", "legendFormat": "{{operator}}"}], "fieldConfig": {"defaults": {"custom": {"fillOpacity": 10, "showPoints": "never"}}}, "description": "If every operator names the same peer, that peer is down. Different names suggest a network partition."},
      {"id": 10, "title": "Failed calls to peers", "type": "timeseries", "gridPos": {"x": 12, "y": 53, "w": 12, "h": 8}, "datasource": {"type": "prometheus", "uid": "${source}"}, "targets": [{"refId": "A", "expr": "sum by (operator) (rate(eigenx_tee_peer_calls_total{result=\"failed\"}[5m]))", "legendFormat": "{{operator}}"}], "fieldConfig": {"defaults": {"unit": "reqps", "custom": {"fillOpacity": 10, "showPoints": "never"}}}},
      {"id": 104, "title": "Guests", "type": "row", "gridPos": {"x": 0, "y": 61, "w": 24, "h": 1}, "collapsed": false, "panels": []},
      {"id": 23, "title": "Failure tolerance by guest", "type": "timeseries", "gridPos": {"x": 0, "y": 62, "w": 12, "h": 8}, "datasource": {"type": "prometheus", "uid": "${source}"}, "targets": [{"refId": "A", "expr": "min by (guest) (eigenx_tee_guest_failure_tolerance)", "legendFormat": "{{guest}}"}], "fieldConfig": {"defaults": {}}, "description": "Below zero, pods of that guest get no key."},
      {"id": 24, "title": "Grants by guest and mark", "type": "timeseries", "gridPos": {"x": 12, "y": 62, "w": 12, "h": 8}, "datasource": {"type": "prometheus", "uid": "${source}"}, "targets": [{"refId": "A", "expr": "sum by (guest) (increase(eigenx_tee_guest_grants_total[1h]))", "legendFormat": "{{guest}}"}, {"refId": "B", "expr": "sum by (mark) (increase(eigenx_tee_grant_marks_total[1h]))", "legendFormat": "{{mark}}"}], "fieldConfig": {"defaults": {}}, "description": "Grants in the last hour. A guest that still gets some is in use."}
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
    app.kubernetes.io/version: "0.12.0"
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
    app.kubernetes.io/version: "0.12.0"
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
        app.kubernetes.io/version: "0.12.0"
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
    app.kubernetes.io/version: "0.12.0"
spec:
  tls:
    - secretName: eigenx-tee-tls
      hosts:
        - "operator.example"
  rules:
    - host: "operator.example"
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
    app.kubernetes.io/version: "0.12.0"
spec:
  # Prometheus alert rules, used directly or through the chart. The operators' scrape job must be called
  # eigenx-tee-operator. `panel` names a panel of dashboard.json. Where a rule reads dependency_state and
  # another metric, the second serves operators of earlier releases.
  groups:
    - name: eigenx-tee-operator
      rules:
        - alert: SetBelowThreshold
          expr: eigenx_tee_failure_tolerance < 0
          for: 1m
          labels: { severity: critical }
          annotations:
            summary: "Too few share holders serve {{ if $labels.platform }}delegation key {{ $labels.platform }}{{ else }}the master key{{ end }}, as seen from {{ $labels.instance }}."
            action: "`eigenx-tee kms status` lists who does not serve. Contact those operators now."
            panel: Failure tolerance
            runbook: docs/how-to/alert-runbook.md#setbelowthreshold
        - alert: NoFailureTolerance
          expr: eigenx_tee_failure_tolerance == 0
          for: 5m
          labels: { severity: warning }
          annotations:
            summary: "No more share holders of {{ if $labels.platform }}delegation key {{ $labels.platform }}{{ else }}the master key{{ end }} may fail, as seen from {{ $labels.instance }}."
            action: "Postpone restarts and upgrades, and contact the operators that do not serve."
            panel: Failure tolerance
            runbook: docs/how-to/alert-runbook.md#nofailuretolerance
        - alert: PeerNotServing
          expr: eigenx_tee_peer_serving == 0
          for: 15m
          labels: { severity: warning }
          annotations:
            summary: "Operator {{ $labels.operator }} does not serve {{ if $labels.platform }}delegation key {{ $labels.platform }}{{ else }}the master key{{ end }}."
            action: "`eigenx-tee kms status` says why. Contact that operator."
            panel: Members that serve
            runbook: docs/how-to/alert-runbook.md#peernotserving
        - alert: OperatorNotReady
          expr: eigenx_tee_ready == 0
          for: 5m
          labels: { severity: critical }
          annotations:
            summary: "{{ $labels.instance }} cannot serve keys."
            action: "`eigenx-tee kms status` names the reason."
            panel: Ready
            runbook: docs/how-to/alert-runbook.md#operatornotready
        - alert: OperatorAway
          expr: up{job="eigenx-tee-operator"} == 0
          for: 5m
          labels: { severity: critical }
          annotations:
            summary: "{{ $labels.instance }} is unreachable."
            action: "Restart it. Its share is in its store."
            panel: Scrape
            runbook: docs/how-to/alert-runbook.md#operatoraway
        - alert: KeyShareMissing
          expr: eigenx_tee_key_share_held == 0 and eigenx_tee_key_epoch >= 0
          for: 15m
          labels: { severity: critical }
          annotations:
            summary: "{{ $labels.instance }} holds no share of the active key."
            action: "`eigenx-tee kms doctor` tells whether a reshare provides one or the set needs recovery."
            panel: Holds its share
            runbook: docs/how-to/alert-runbook.md#keysharemissing
        - alert: RegisteredUrlChanged
          expr: eigenx_tee_dependency_state{dependency="url"} > 0
          labels: { severity: critical }
          annotations:
            summary: "The registry has another URL for {{ $labels.instance }}, and its next share can go there."
            action: "`eigenx-tee kms doctor` names the URL. Unless you changed it, have this operator replaced now."
            panel: Dependencies
            runbook: docs/how-to/alert-runbook.md#registeredurlchanged
        - alert: EncryptionKeyNotReplaced
          expr: eigenx_tee_dependency_state{dependency="encryption"} > 0
          for: 10m
          labels: { severity: critical }
          annotations:
            summary: "The new encryption key of {{ $labels.instance }} has waited two hours for a reshare, so the old key is still in use."
            action: "Check that peers reach this operator and that reshares succeed. If no outage explains the wait, have this operator replaced now."
            panel: Dependencies
            runbook: docs/how-to/alert-runbook.md#encryptionkeynotreplaced
        - alert: AuditLogFailing
          expr: eigenx_tee_dependency_state{dependency="audit"} > 0
          for: 2m
          labels: { severity: critical }
          annotations:
            summary: "{{ $labels.instance }} cannot write its audit log, or has lost records."
            action: "`eigenx-tee kms status` says why. Repair the reader of the output, the store or the signer."
            panel: Dependencies
            runbook: docs/how-to/alert-runbook.md#auditlogfailing
        - alert: RpcProviderFailing
          expr: eigenx_tee_dependency_state{dependency="rpc"} > 0
          for: 5m
          labels: { severity: warning }
          annotations:
            summary: "RPC provider {{ $labels.position }} of {{ $labels.instance }}{{ with $labels.platform }} for {{ . }}{{ end }} fails or lags."
            action: "`eigenx-tee kms status` names the fault. Repair or replace that entry of rpc_urls."
            panel: Dependencies
            runbook: docs/how-to/alert-runbook.md#rpcproviderfailing
        - alert: ProviderContradicts
          expr: increase(eigenx_tee_chain_alarms_total[15m]) > 0
          labels: { severity: warning }
          annotations:
            summary: "An RPC provider contradicts the others or serves another chain."
            action: "`eigenx-tee kms status` and the log name it. Replace it."
            panel: RPC providers that contradict the others
            runbook: docs/how-to/alert-runbook.md#providercontradicts
        - alert: ChainUnread
          expr: >-
            max without (dependency) (eigenx_tee_dependency_state{dependency="chain"}) == 2
            or eigenx_tee_chain_last_read_age_seconds > 120
          for: 5m
          labels: { severity: critical }
          annotations:
            summary: "{{ $labels.instance }} has no current view of the chain{{ with $labels.platform }} for {{ . }}{{ end }}."
            action: "`eigenx-tee kms status` names the RPC providers that fail."
            panel: Dependencies
            runbook: docs/how-to/alert-runbook.md#chainunread
        - alert: ChainNotFinal
          expr: >-
            max without (dependency) (eigenx_tee_dependency_state{dependency="chain"}) == 1
            or eigenx_tee_chain_finality_lag_seconds > 1800
          for: 5m
          labels: { severity: warning }
          annotations:
            summary: "The newest final block is older than half an hour."
            action: "Compare your RPC providers with a block explorer, and replace those that lag."
            panel: Age of the newest final block
            runbook: docs/how-to/alert-runbook.md#chainnotfinal
        - alert: ClockSkewed
          expr: eigenx_tee_dependency_state{dependency="clock"} > 0
          for: 5m
          labels: { severity: warning }
          annotations:
            summary: "The clock of {{ $labels.instance }} is wrong by 30 seconds or more."
            action: "`eigenx-tee kms status` says by how much. Repair time synchronization."
            panel: Dependencies
            runbook: docs/how-to/alert-runbook.md#clockskewed
        - alert: StoreUnwritable
          expr: >-
            eigenx_tee_dependency_state{dependency="store"} == 2
            unless on (instance) eigenx_tee_database_up == 0
          for: 2m
          labels: { severity: critical }
          annotations:
            summary: "{{ $labels.instance }} cannot write its store{{ with $labels.platform }} for {{ . }}{{ end }}."
            action: "Repair the volume before the next reshare. Do not restart if the store file was deleted."
            panel: Dependencies
            runbook: docs/how-to/alert-runbook.md#storeunwritable
        - alert: StoreAlmostFull
          expr: eigenx_tee_dependency_state{dependency="store"} == 1
          for: 5m
          labels: { severity: warning }
          annotations:
            summary: "The store volume of {{ $labels.instance }} is almost full."
            action: "Free or add space."
            panel: Dependencies
            runbook: docs/how-to/alert-runbook.md#storealmostfull
        - alert: DatabaseUnavailable
          expr: eigenx_tee_database_up == 0
          for: 2m
          labels: { severity: critical }
          annotations:
            summary: "{{ $labels.instance }} cannot use PostgreSQL."
            action: "Bring the database back before the next epoch activates. The log quotes its error."
            panel: PostgreSQL
            runbook: docs/how-to/alert-runbook.md#databaseunavailable
        - alert: BackupStale
          expr: >-
            max without (dependency) (eigenx_tee_dependency_state{dependency="backup"}) > 0
            or (eigenx_tee_backup_current == 0 and eigenx_tee_key_share_held == 1)
          for: 15m
          labels: { severity: warning }
          annotations:
            summary: "{{ $labels.instance }} has no backup of its active key share, or its backups fail."
            action: "`eigenx-tee kms status` says why. Configure [backup], or repair backup.path."
            panel: Dependencies
            runbook: docs/how-to/alert-runbook.md#backupstale
        - alert: OffsiteBackupStale
          expr: eigenx_tee_dependency_state{dependency="offsite"} > 0
          for: 5m
          labels: { severity: warning }
          annotations:
            summary: "The backups of {{ $labels.instance }} are not being copied off-site."
            action: "Read the log of the copy job. With the chart, that is the container `offsite`."
            panel: Dependencies
            runbook: docs/how-to/alert-runbook.md#offsitebackupstale
        - alert: LogHistoryPruned
          expr: eigenx_tee_dependency_state{dependency="history"} > 0
          for: 1h
          labels: { severity: warning }
          annotations:
            summary: "The RPC providers of {{ $labels.instance }} could not support a restore of the set."
            action: "Put archive providers into chain.rpc_urls."
            panel: Dependencies
            runbook: docs/how-to/alert-runbook.md#loghistorypruned
        - alert: AccountLow
          expr: >-
            max without (dependency) (eigenx_tee_dependency_state{dependency="gas"}) > 0
            or eigenx_tee_account_ether < eigenx_tee_account_year_ether / 12
          for: 1h
          labels: { severity: warning }
          annotations:
            summary: "The account of {{ $labels.instance }} pays for less than a month of epochs."
            action: "`eigenx-tee kms doctor` names the account: send it ETH for gas."
            panel: Months of gas left
            runbook: docs/how-to/alert-runbook.md#accountlow
        - alert: CollateralUnusable
          expr: eigenx_tee_dependency_state{dependency="collateral"} == 2
          for: 5m
          labels: { severity: critical }
          annotations:
            summary: "Collateral of {{ $labels.instance }} is missing or has expired."
            action: "Run `eigenx-tee kms collateral fetch`."
            panel: Dependencies
            runbook: docs/how-to/alert-runbook.md#collateralunusable
        - alert: CollateralRunsOut
          expr: >-
            eigenx_tee_trust_expiry_timestamp_seconds{kind=~"tdx-collateral|amd-crl"} - time() < 7 * 86400
            or on (instance) eigenx_tee_dependency_state{dependency="collateral"} == 1
          labels: { severity: warning }
          annotations:
            summary: "{{ if $labels.name }}{{ $labels.name }} expires in {{ $value | humanizeDuration }}{{ else }}Collateral of {{ $labels.instance }} is incomplete or expires soon{{ end }}."
            action: "Run `eigenx-tee kms collateral fetch`, or set collateral.refresh_hours."
            panel: Expiry dates
            runbook: docs/how-to/alert-runbook.md#collateralrunsout
        - alert: TrustRunsOut
          expr: eigenx_tee_trust_expiry_timestamp_seconds{kind!~"tdx-collateral|amd-crl|guest|tcb-floor"} - time() < 30 * 86400
          labels: { severity: warning }
          annotations:
            summary: "{{ $labels.name }} expires in {{ $value | humanizeDuration }}."
            action: "Update eigenx-tee, or the settings that name it."
            panel: Expiry dates
            runbook: docs/how-to/alert-runbook.md#trustrunsout
        - alert: ConfigurationNotApplied
          expr: eigenx_tee_dependency_state{dependency="configuration"} > 0
          for: 5m
          labels: { severity: warning }
          annotations:
            summary: "{{ $labels.instance }} does not run what its operator.toml says."
            action: "`eigenx-tee kms status` says whether to correct the file, send SIGHUP or restart."
            panel: Dependencies
            runbook: docs/how-to/alert-runbook.md#configurationnotapplied
        - alert: GuestBelowThreshold
          expr: eigenx_tee_guest_failure_tolerance < 0 unless on (instance) eigenx_tee_failure_tolerance{platform=""} < 0
          for: 1h
          labels: { severity: warning }
          annotations:
            summary: "Too few operators serve guest {{ $labels.guest }}, as seen from {{ $labels.instance }}."
            action: "`eigenx-tee network status` shows whose policy differs from the network file."
            panel: Failure tolerance by guest
            runbook: docs/how-to/alert-runbook.md#guestbelowthreshold
        - alert: GuestOrGraceEnds
          expr: eigenx_tee_trust_expiry_timestamp_seconds{kind=~"guest|tcb-floor"} - time() < 7 * 86400
          labels: { severity: warning }
          annotations:
            summary: "{{ $labels.kind }} {{ $labels.name }} ends in {{ $value | humanizeDuration }}."
            action: "Check that no grants go to that guest or carry the mark tcb-grace."
            panel: Expiry dates
            runbook: docs/how-to/alert-runbook.md#guestorgraceends
        - alert: GrantsInTcbGrace
          expr: >-
            increase(eigenx_tee_grant_marks_total{mark="tcb-grace"}[1h]) > 0
            or (eigenx_tee_grant_marks_total{mark="tcb-grace"} > 0 unless eigenx_tee_grant_marks_total offset 1h)
          labels: { severity: warning }
          annotations:
            summary: "{{ $labels.instance }} serves hosts that it will refuse when their TCB grace period ends."
            action: "The audit records with that mark name the app and the machine. Tell the app's owner."
            panel: Grants by guest and mark
            runbook: docs/how-to/alert-runbook.md#grantsintcbgrace
        - alert: EpochStalled
          expr: eigenx_tee_protocol_stalled == 1
          for: 10m
          labels: { severity: warning }
          annotations:
            summary: "A reshare is overdue."
            action: "`eigenx-tee kms status` shows what is proved. Remove nobody for being late. The active key keeps serving."
            panel: Reshare problems
            runbook: docs/how-to/alert-runbook.md#epochstalled
        - alert: ReshareBlocked
          expr: eigenx_tee_protocol_removals_waiting == 1
          for: 15m
          labels: { severity: warning }
          annotations:
            summary: "The removal limit holds up reshares of {{ if $labels.platform }}delegation key {{ $labels.platform }}{{ else }}the master key{{ end }}."
            action: "`eigenx-tee kms status` names the removed members. Verify that their removal was intended."
            panel: Reshare problems
            runbook: docs/how-to/alert-runbook.md#reshareblocked
        - alert: MemberListDiffers
          expr: eigenx_tee_dependency_state{dependency="members"} > 0
          for: 30m
          labels: { severity: warning }
          annotations:
            summary: "The registry differs from the member list of {{ $labels.instance }}, so it joins no reshare."
            action: "`eigenx-tee kms status` names the difference. Verify it before you change the list."
            panel: Dependencies
            runbook: docs/how-to/alert-runbook.md#memberlistdiffers
        - alert: EpochOverdue
          expr: time() - eigenx_tee_protocol_epoch_due_timestamp_seconds > 3600
          for: 5m
          labels: { severity: warning }
          annotations:
            summary: "The next epoch is more than an hour late."
            action: "`eigenx-tee kms status` shows the phase, and what is proved. Remove nobody for being late."
            panel: Next epoch is due in
            runbook: docs/how-to/alert-runbook.md#epochoverdue
        - alert: PeerLate
          expr: eigenx_tee_protocol_late == 1
          for: 1h
          labels: { severity: warning }
          annotations:
            summary: "The dealing or signature of operator {{ $labels.operator }} has been missing for an hour."
            action: "Contact that operator, and compare with the status of the others."
            panel: Late operators
            runbook: docs/how-to/alert-runbook.md#peerlate
        - alert: RefusedForOwnFault
          expr: sum by (instance, code) (increase(eigenx_tee_decisions_total{verdict="refused",code=~"INTERNAL|STORE_.*|CHAIN_.*"}[15m])) > 0
          labels: { severity: warning }
          annotations:
            summary: "{{ $labels.instance }} refuses pods with {{ $labels.code }}: the fault is not theirs."
            action: "Check the dependencies, and the audit records of these requests."
            panel: Grants and refusals
            runbook: docs/how-to/alert-runbook.md#refusedforownfault
        - alert: TurningCallersAway
          expr: sum by (instance, code) (rate(eigenx_tee_requests_refused_total{code=~"RATE_LIMITED|OVERLOADED"}[5m])) > 0.1
          for: 10m
          labels: { severity: warning }
          annotations:
            summary: "{{ $labels.instance }} rejects requests with {{ $labels.code }}."
            action: "Check listen.trusted_proxies first, then the limits."
            panel: Rejected before a decision
            runbook: docs/how-to/alert-runbook.md#turningcallersaway
        - alert: SlowDecisions
          expr: histogram_quantile(0.99, sum by (instance, le) (rate(eigenx_tee_secrets_duration_seconds_bucket[5m]))) > 2
          for: 10m
          labels: { severity: warning }
          annotations:
            summary: "The 99th percentile of decision latency at {{ $labels.instance }} is above 2 s."
            action: "The dashboard shows which stage is slow; `chain` is RPC time."
            panel: Decision latency
            runbook: docs/how-to/alert-runbook.md#slowdecisions
---
# Source: eigenx-tee-operator/templates/monitoring.yaml
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: operator
  labels:
    app.kubernetes.io/name: eigenx-tee-operator
    app.kubernetes.io/instance: operator
    app.kubernetes.io/version: "0.12.0"
spec:
  # The job is called eigenx-tee-operator, as in alerts.yaml.
  jobLabel: app.kubernetes.io/name
  selector:
    matchLabels:
      app.kubernetes.io/name: eigenx-tee-operator
      app.kubernetes.io/instance: operator
  endpoints:
    - { port: metrics, interval: 30s }
