/** The plan of an app's first release for a person: all that becomes public, without the defaults. Pure. @module */
import { finding } from '../../../policy/findings.ts'
import type { Approvals, Change } from '../../chain/changes.ts'
import { DISCLOSURE } from '../../chain/release-info.ts'
import { DERIVED_WALLET } from '../plan/plan-secrets.ts'
import { describePlan } from './outcome-text.ts'

/** Every pod of `init` has these. */
const DEFAULT_ACCESS = ['hostname', 'kubernetes_links'].map(
  (kind) => finding('ENV_PATTERN', '', kind).message,
)

/** Only a first release adds a wallet. */
const isFirstPlan = (changes: readonly Change[]): boolean =>
  changes.some(({ subject, action }) => subject === 'wallet' && action === 'add')

export function describeBriefPlan(changes: readonly Change[], approvals: Approvals): string {
  if (!isFirstPlan(changes)) return describePlan(changes, approvals)
  const recipients = changes.filter(({ subject }) => subject === 'recipient')
  const own = recipients.length === 1 ? recipients[0]?.name : undefined
  const isDefault = ({ subject, action, name, detail = '', requires }: Change): boolean => {
    if (requires !== undefined || action !== 'add') return false
    if (subject === 'host')
      return DEFAULT_ACCESS.includes(detail) || (!!own && detail.includes(own))
    if (subject === 'recipient') return name === own
    if (subject === 'wallet') return detail === DERIVED_WALLET
    return subject === 'inspect' || name === DISCLOSURE
  }
  const shown = joinNames(
    joinNames(
      changes.filter((one) => !isDefault(one)),
      'pin',
    ),
    'secret',
  )
  const heading = changes.some(({ name }) => name === DISCLOSURE)
    ? 'Plan. Public for ever: these lines, the pod’s settings and eigenx.toml, but no secret’s value.'
    : 'Plan. Public for ever: image, pins, public variables and the names of secrets, but no secret’s value.'
  return describePlan(shown, approvals, `${heading} --verbose shows more.`)
}

/** One line in place of the subject's lines that need no flag. */
function joinNames(changes: readonly Change[], subject: Change['subject']): Change[] {
  const alike = changes.filter(
    (one) => one.subject === subject && one.action === 'add' && !one.requires,
  )
  const name = alike.map((one) => one.name).join(', ')
  return changes.flatMap((one): Change[] =>
    one === alike[0] ? [{ subject, action: 'add', name }] : alike.includes(one) ? [] : [one],
  )
}
