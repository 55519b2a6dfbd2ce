/** The rows of `kms status` that say who may delay a reshare, and how strong the evidence is. @module */
import type { KeyReport } from '../telemetry/report.ts'

type Row = readonly [
  evidence: 'proved' | 'observed' | 'claimed' | 'timed out' | 'cause',
  text: string,
]

export function describeFindings(protocol: NonNullable<KeyReport['protocol']>): readonly Row[] {
  const { barredDealers = [], newSigningKeys = [], waitingLeaves = [] } = protocol
  const { failedProposers = [], disputes = [] } = protocol
  const proved = (operators: readonly string[], what: string): Row[] =>
    operators.map((operator) => ['proved', `${operator} ${what}`])
  const rows: Row[] = [
    ...proved(barredDealers, 'dealt an invalid share, and is BARRED from dealing'),
    ...proved(newSigningKeys, 'has registered another signing key'),
    ...proved(
      waitingLeaves,
      'signed a leave that WAITS: the member list or the set’s size forbids it',
    ),
    ...disputes.map(
      ({ member, claimants, isEstablished }): Row =>
        isEstablished
          ? [
              'observed',
              `${member}: members got different encryption keys from its URL. A new key can cause that too`,
            ]
          : [
              'claimed',
              `${member}: its key is disputed by ${claimants.join(' ')}. Either side may be at fault`,
            ],
    ),
  ]
  const isAttempted = protocol.phase === 'dealing' || protocol.phase === 'certifying'
  if (failedProposers.length > 0)
    rows.push(['timed out', `proposals of ${failedProposers.join(' ')}. Any member can cause that`])
  if (protocol.stalled && isAttempted && rows.every(([evidence]) => evidence !== 'proved'))
    rows.push([
      'cause',
      'NOT PROVED. Honest members can be late: see docs/how-to/alert-runbook.md#a-stalled-epoch',
    ])
  return rows
}
