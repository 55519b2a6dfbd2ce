/**
 * The operator's metrics by name, without their prefix. The label `platform` names a delegation
 * tenant.
 * @module
 */

export type MetricRow = readonly [help: string, ...labelNames: string[]]

export const METRICS = {
  counters: {
    decisions_total: ['Decisions about partial keys.', 'route', 'method', 'verdict', 'code'],
    grant_marks_total: ['Grants that carry this mark.', 'mark'],
    guest_grants_total: ['Grants to pods of this listed guest.', 'guest'],
    requests_refused_total: ['Requests refused before a decision.', 'route', 'code'],
    peer_calls_total: ['Calls to other operators.', 'operator', 'call', 'result'],
    chain_alarms_total: ['Chain providers that contradict the others.', 'kind'],
    collateral_updates_total: [
      'Files of collateral fetched in the background.',
      'vendor',
      'result',
    ],
    jwks_looks_total: ['Polls of token issuers’ JWKS.', 'method', 'result'],
  },
  histograms: {
    secrets_duration_seconds: ['Time from the body of POST /secrets to its response.', 'verdict'],
    secrets_stage_duration_seconds: ['Time in each step of a decision.', 'stage'],
  },
  gauges: {
    ready: ['1 when this operator can serve keys.'],
    build_info: ['1, with the version of this operator.', 'version'],
    failure_tolerance: [
      'Share holders that may still fail; negative below the threshold.',
      'platform',
    ],
    guest_failure_tolerance: ['The same among the members that serve this guest.', 'guest'],
    key_holders_serving: ['Reachable members that serve with the active share.', 'platform'],
    peer_serving: ['1 for a member that serves with the active share.', 'operator', 'platform'],
    peer_last_contact_age_seconds: ['Since an operator last responded to a probe.', 'operator'],
    dependency_state: [
      'State of a dependency: 0 ok, 1 warning, 2 critical.',
      'dependency',
      'position',
      'platform',
    ],
    uptime_seconds: ['Since the process started to serve.'],
    key_version_timestamp_seconds: ['Activation time of the active key version.', 'platform'],
    key_epoch: ['The active epoch.', 'platform'],
    key_newest_activation_timestamp_seconds: [
      'Activation time of the newest settled output; ahead of now while one is pending.',
    ],
    key_share_held: ['1 when this operator holds a share of the active epoch.', 'platform'],
    key_threshold: ['Partial keys needed for an app key.', 'platform'],
    key_participants: ['Members of the active epoch.', 'platform'],
    backup_current: [
      '1 when the newest backup has the active key share and backups do not fail.',
      'platform',
    ],
    database_up: ['1 when PostgreSQL is available.'],
    leads: ['1 for the process that leads the epochs, where an operator has replicas.'],
    protocol_next_epoch: ['The epoch that the protocol works on next.', 'platform'],
    protocol_phase: ['1 for the phase of the pending epoch.', 'phase'],
    protocol_epoch_open_seconds: ['Since the pending epoch was opened.'],
    protocol_stalled: [
      '1 when a reshare is overdue: its attempts fail, none can start, or its entry was vetoed.',
      'platform',
    ],
    protocol_removals_waiting: ['1 while the removal limit holds up reshares.', 'platform'],
    protocol_epoch_due_timestamp_seconds: ['From when the next epoch is due by the interval.'],
    protocol_dealings: ['Dealings received for the newest attempt.'],
    protocol_dealings_needed: ['Dealings that an output needs.'],
    protocol_signatures: ['Signatures received for the newest attempt.'],
    protocol_signatures_needed: ['Signatures that a certificate needs.'],
    account_ether: ['Balance of the transaction account.'],
    account_year_ether: ['Cost of a year of epochs at the current gas price.'],
    protocol_late: ['1 for an operator whose dealing or signature is missing.', 'operator'],
    chain_finalized_block: ['Newest final block seen.'],
    chain_finality_lag_seconds: ['Age of the newest final block seen.'],
    chain_last_read_age_seconds: ['Since the epoch log was last read.'],
    used_tokens: ['Deprecated. Used attestation tokens on record.'],
    jwks_age_seconds: ['Since the keys of a token issuer were last loaded.', 'method'],
    remembered_entries: ['Verified chains and collateral in the cache.', 'kind'],
    trust_expiry_timestamp_seconds: [
      'Expiry of a root certificate, collateral, a guest or a TCB grace period.',
      'kind',
      'name',
    ],
  },
} as const satisfies Record<string, Record<string, MetricRow>>
