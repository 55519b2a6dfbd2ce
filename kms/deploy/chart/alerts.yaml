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
