import { readFileSync } from 'node:fs'
import { describe, expect, it } from 'vitest'
import {
  firingCase,
  hasPromtool,
  promtool,
  RULES,
  RULES_FILE,
  testRules,
} from '../../kit/promtool.ts'

const read = (path: string) => readFileSync(new URL(`../../../${path}`, import.meta.url), 'utf8')
const { panels } = JSON.parse(read('kms/deploy/chart/dashboard.json')) as {
  panels: { title: string; targets?: { expr: string }[] }[]
}
const metricsOf = (expr: string): string[] => expr.match(/eigenx_tee_\w+|^up\b/g) ?? []

it.each(RULES)('$alert has a runbook entry, and a panel that shows its metric', (rule) => {
  const [page = '', anchor] = rule.annotations.runbook.split('#')
  expect(anchor).toBe(rule.alert.toLowerCase())
  expect(read(page)).toContain(`\n## ${rule.alert}\n`)
  const panel = panels.find(({ title }) => title === rule.annotations.panel)
  const shown = panel?.targets?.flatMap(({ expr }) => metricsOf(expr)) ?? []
  expect(shown.filter((name) => metricsOf(rule.expr).includes(name))).not.toEqual([])
})

const DAY = 86_400
const state = (labels: string) => `dependency_state{dependency=${labels}}`
const expiry = (kind: string) => `trust_expiry_timestamp_seconds{kind="${kind}",name="n"}`
const latency = (le: string) => `secrets_duration_seconds_bucket{le="${le}"}`

/** The alert, and series with a healthy and a faulty value. A text is a counter's growth per minute. */
const CASES: [string, ...[string, number | string, number | string][]][] = [
  ['SetBelowThreshold', ['failure_tolerance{}', 1, -1]],
  ['SetBelowThreshold', ['failure_tolerance{platform="1/0x01"}', 1, -2]],
  ['NoFailureTolerance', ['failure_tolerance{}', 1, 0]],
  ['PeerNotServing', ['peer_serving{operator="0x02"}', 1, 0]],
  ['OperatorNotReady', ['ready{}', 1, 0]],
  ['OperatorAway', ['up{job="eigenx-tee-operator"}', 1, 0]],
  ['KeyShareMissing', ['key_share_held{}', 1, 0], ['key_epoch{}', 3, 3]],
  ['RegisteredUrlChanged', [state('"url"'), 0, 1]],
  ['RegisteredUrlChanged', [state('"url"'), 0, 2]],
  ['EncryptionKeyNotReplaced', [state('"encryption"'), 0, 1]],
  ['AuditLogFailing', [state('"audit"'), 0, 2]],
  ['RpcProviderFailing', [state('"rpc",position="3"'), 0, 1]],
  ['ProviderContradicts', ['chain_alarms_total{kind="disagrees"}', '0', '1']],
  ['ChainUnread', [state('"chain"'), 0, 2]],
  ['ChainUnread', ['chain_last_read_age_seconds{}', 6, 121]],
  ['ChainNotFinal', [state('"chain"'), 0, 1]],
  ['ChainNotFinal', ['chain_finality_lag_seconds{}', 1100, 1801]],
  ['ClockSkewed', [state('"clock"'), 0, 2]],
  ['StoreUnwritable', [state('"store"'), 0, 2]],
  ['StoreAlmostFull', [state('"store"'), 0, 1]],
  ['DatabaseUnavailable', ['database_up{}', 1, 0], [state('"store"'), 0, 2]],
  ['BackupStale', [state('"backup"'), 0, 1]],
  ['BackupStale', ['backup_current{}', 1, 0], ['key_share_held{}', 1, 1]],
  ['OffsiteBackupStale', [state('"offsite"'), 0, 1]],
  ['LogHistoryPruned', [state('"history"'), 0, 1]],
  ['MemberListDiffers', [state('"members"'), 0, 1]],
  ['AccountLow', [state('"gas"'), 0, 1]],
  ['AccountLow', ['account_ether{}', 1.1, 0.9], ['account_year_ether{}', 12, 12]],
  ['CollateralUnusable', [state('"collateral"'), 0, 2]],
  ['CollateralRunsOut', [state('"collateral"'), 0, 1]],
  ['CollateralRunsOut', [expiry('amd-crl'), 8 * DAY, 6 * DAY]],
  ['TrustRunsOut', [expiry('amd'), 31 * DAY, 29 * DAY]],
  ['ConfigurationNotApplied', [state('"configuration"'), 0, 1]],
  ['GuestBelowThreshold', ['guest_failure_tolerance{guest="snp-01"}', 0, -1]],
  ['GuestOrGraceEnds', [expiry('guest'), 8 * DAY, 6 * DAY]],
  ['GuestOrGraceEnds', [expiry('tcb-floor'), 8 * DAY, 6 * DAY]],
  ['GrantsInTcbGrace', ['grant_marks_total{mark="tcb-grace"}', '0', '1']],
  ['GrantsInTcbGrace', ['grant_marks_total{mark="tcb-grace"}', 0, 1]],
  ['EpochStalled', ['protocol_stalled{}', 0, 1]],
  ['ReshareBlocked', ['protocol_removals_waiting{}', 0, 1]],
  ['EpochOverdue', ['protocol_epoch_due_timestamp_seconds{}', 3600, -3601]],
  ['PeerLate', ['protocol_late{operator="0x02"}', 0, 1]],
  ['RefusedForOwnFault', ['decisions_total{verdict="refused",code="STORE_CORRUPT"}', '0', '1']],
  ['TurningCallersAway', ['requests_refused_total{code="OVERLOADED"}', '5', '60']],
  [
    'SlowDecisions',
    [latency('1'), '100', '90'],
    [latency('5'), '100', '100'],
    [latency('+Inf'), '100', '100'],
  ],
]

const seriesOf = (name: string, value: number | string) => ({
  series: `${name.startsWith('up{') ? '' : 'eigenx_tee_'}${name.replace('{', '{instance="a",')}`,
  values: typeof value === 'string' ? `0+${value}x190` : `${value}+0x190`,
})

describe.skipIf(!hasPromtool)('promtool', () => {
  it('accepts the rules and every query of the dashboard', async () => {
    const queries = panels.flatMap(({ targets = [] }) => targets)
    const rules = queries.map(({ expr }, index) => ({ record: `query_${index}`, expr }))
    const groups = [{ name: 'dashboard', rules }]
    expect(await promtool(['check', 'rules', RULES_FILE], { groups })).toBe('')
  })

  it('fires each alert alone for its fault, after its delay, and none while healthy', async () => {
    expect(new Set(CASES.map(([alert]) => alert))).toEqual(new Set(RULES.map(({ alert }) => alert)))
    const tests = CASES.flatMap(([alert, ...series]) => {
      const delay = RULES.find((rule) => rule.alert === alert)?.for ?? '0m'
      const minutes = Number.parseInt(delay, 10) * (delay.endsWith('h') ? 60 : 1)
      const healthy = series.map(([name, value]) => seriesOf(name, value))
      const faulty = series.map(([name, , value]) => seriesOf(name, value))
      const before = minutes > 0 && { [minutes - 1]: [] }
      return [
        firingCase(`${alert}, healthy`, healthy, { [Math.max(65, minutes + 2)]: [] }),
        firingCase(alert, faulty, { ...before, [minutes + 2]: [alert] }),
      ]
    })
    expect(await testRules(tests)).toBe('')
  })

  it('names the key and the provider in a summary', async () => {
    const summaries = [
      [
        'SetBelowThreshold',
        'critical',
        {},
        'Too few share holders serve the master key, as seen from a.',
      ],
      [
        'NoFailureTolerance',
        'warning',
        { platform: '1/0x01' },
        'No more share holders of delegation key 1/0x01 may fail, as seen from a.',
      ],
      [
        'RpcProviderFailing',
        'warning',
        { dependency: 'rpc', position: '3' },
        'RPC provider 3 of a fails or lags.',
      ],
    ] as const
    const input_series = [
      seriesOf('failure_tolerance{}', -1),
      seriesOf('failure_tolerance{platform="1/0x01"}', 0),
      seriesOf(state('"rpc",position="3"'), 1),
    ]
    const alert_rule_test = summaries.map(([alertname, severity, labels, summary]) => {
      const { annotations } = RULES.find(({ alert }) => alert === alertname) ?? {}
      const exp_labels = { instance: 'a', severity, ...labels }
      const exp_alerts = [{ exp_labels, exp_annotations: { ...annotations, summary } }]
      return { eval_time: '10m', alertname, exp_alerts }
    })
    expect(await testRules([{ interval: '1m', input_series, alert_rule_test }])).toBe('')
  })
})
