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
