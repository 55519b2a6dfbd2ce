/**
 * The plan for a person at a terminal. It omits a first release's pins, and what is the same in every
 * app. A line that needs a flag, or that no rule here knows, stays as it is. Pure.
 * @module
 */
import { finding, quote } from '../../../policy/findings.ts'
import { DEFAULT_PATH } from '../../../policy/prepare/environment.ts'
import type { Approvals } from '../../chain/changes.ts'
import { pinItems } from '../../chain/pins.ts'
import { DISCLOSURE } from '../../chain/release-info.ts'
import { shorten } from '../../terminal.ts'
import { HELPER_ACCESS } from '../plan/plan-helper-access.ts'
import { isVolumeMarker, PUBLIC_MARK, withoutMark } from '../plan/plan-pod.ts'
import { OPEN_PORTS } from '../plan/plan-ports.ts'
import { DERIVED_WALLET } from '../plan/plan-secrets.ts'
import { describePlan, isFirstRelease, listPodLines, type PlanLine } from './outcome-text.ts'

/** Every pod of `init` has these. */
const DEFAULT_ACCESS = ['hostname', 'kubernetes_links'].map(
  (kind) => finding('ENV_PATTERN', '', kind).message,
)
const FIRST_DISCLOSED =
  'Plan. Public for ever: these lines, and all of release/initdata.toml (the pod’s settings).'
const FIRST_UNDISCLOSED =
  'Plan. Public for ever: images, pins, [public_env] and the names of secrets (--verbose shows more).'
/** Other subjects come first. What the host may do comes last, beside the warnings. */
const ORDER = ['image', 'command', 'variable', 'file', 'secret', 'volume', 'access', 'host']
const TAG = /:([^:/]+)$/

const isAdded = (line: PlanLine, subject: PlanLine['subject']): boolean =>
  line.subject === subject && line.action === 'add' && line.requires === undefined

export function describeBriefPlan(
  changes: readonly PlanLine[],
  approvals: Approvals,
  { isDisclosed, columns }: { isDisclosed: boolean; columns?: number | undefined },
): string {
  const isFirst = isFirstRelease(changes)
  const news = changes.filter((one) => !isAdded(one, 'inspect'))
  const mark = isDisclosed && !isFirst ? PUBLIC_MARK : ''
  const shortened = isFirst ? shortenFirst(news) : replaceInitdataPin(news.flatMap(nameMount), mark)
  const lines = nameImages(shortened, mark).map(nameAccess)
  const sorted = lines.toSorted((a, b) => ORDER.indexOf(a.subject) - ORDER.indexOf(b.subject))
  const heading = isDisclosed ? FIRST_DISCLOSED : FIRST_UNDISCLOSED
  return describePlan(sorted, approvals, { columns, ...(isFirst && { heading }) })
}

const listContainers = (variables: readonly PlanLine[]): string =>
  variables.map(({ name = '' }) => name.split('.', 1)[0]).join(', ')

function shortenFirst(changes: readonly PlanLine[]): PlanLine[] {
  const recipients = changes.filter(({ subject }) => subject === 'recipient')
  const reader = recipients.length === 1 ? recipients[0]?.name : undefined
  const readsLogs = reader && finding('LOG_RECIPIENT', '', quote(reader)).message
  const logs = changes.find(({ subject, detail }) => subject === 'host' && detail === readsLogs)
  const markers = changes.filter(isVolumeMarker)
  const isDefault = (change: PlanLine): boolean => {
    const { subject, name, detail = '' } = change
    if (subject === 'host') return DEFAULT_ACCESS.includes(detail) || change === logs
    if (subject === 'wallet') return detail === DERIVED_WALLET
    return subject === 'pin' || name === DISCLOSURE || markers.includes(change)
  }
  const secrets = changes.filter((one) => isAdded(one, 'secret'))
  const paths = changes.filter(
    (one) => one.name?.endsWith('.env.PATH') && withoutMark(one.detail) === DEFAULT_PATH,
  )
  const mounting = listContainers(markers)
  return changes.flatMap((one): PlanLine[] => {
    if (!isAdded(one, one.subject)) return [one]
    if (reader && one === recipients[0]) {
      const detail = `The secrets key ${shorten(reader)} can read the app’s secrets${logs ? ' and logs' : ''}.`
      return [{ subject: 'access', action: 'add', detail }]
    }
    if (one === secrets[0]) {
      const name = secrets.map((secret) => secret.name).join(', ')
      return [{ ...one, name, detail: '(names are public, values stay encrypted)' }]
    }
    if (one === paths[0])
      return [{ ...one, name: `PATH of ${listContainers(paths)}`, detail: DEFAULT_PATH }]
    if (secrets.includes(one) || paths.includes(one) || isDefault(one)) return []
    if (one.subject === 'volume' && mounting)
      return [{ ...one, detail: `the pod’s one encrypted disk, mounted in ${mounting}` }]
    if (one.subject === 'command' && !one.name?.includes('.'))
      return [{ ...one, detail: `starts with ${withoutMark(one.detail)}` }]
    return [{ ...one, detail: withoutMark(one.detail) }]
  })
}

/** A container's number changes with the order of the containers, which is no news. */
function nameMount(line: PlanLine): PlanLine[] {
  if (!isVolumeMarker(line)) return [line]
  const detail = `mounted in ${listContainers([line])}`
  return line.action === 'add' ? [{ subject: 'volume', action: 'add', detail }] : []
}

/** The hash stays if it is the only sign of a change, or if the plan cannot say what is behind it. */
function replaceInitdataPin(changes: readonly PlanLine[], mark: string): PlanLine[] {
  return changes.flatMap((one): PlanLine[] => {
    const { otherSettings } = one
    if (otherSettings === undefined) return [one]
    const pin: PlanLine = { ...one, otherSettings: [] }
    // Of a pin with several hashes, the plan has compared only one document.
    const isNeeded =
      pin.requires || pinItems(pin.detail).length > 1 || changes.length + otherSettings.length === 1
    return [...(isNeeded ? [pin] : []), ...listPodLines(one, mark)]
  })
}

/** An image's line has its digest as `name`, and its repository and tag as `detail`. */
function nameImages(lines: readonly PlanLine[], mark: string): PlanLine[] {
  const images = lines.filter(
    (one) => one.subject === 'image' && one.name && one.detail && !one.requires,
  )
  const repository = ({ detail = '' }: PlanLine): string => detail.replace(TAG, '')
  const version = ({ name = '', detail = '' }: PlanLine): string =>
    `${TAG.exec(detail)?.[1] ?? ''} (sha256:…${name.slice(-8)})`.trimStart()
  return lines.flatMap((line): PlanLine[] => {
    if (!images.includes(line)) return [line]
    const [old, next, third] = images.filter((one) => repository(one) === repository(line))
    if (old?.action !== 'remove' || next?.action !== 'add' || third) {
      const detail = version(line) + (line.action === 'add' ? mark : '')
      return [{ ...line, name: repository(line), detail }]
    }
    const detail = `${version(old)} -> ${version(next)}${mark}`
    return line === old ? [] : [{ ...line, action: 'change', name: repository(line), detail }]
  })
}

/** `--json` lists ports and helper access under the subject `host`, although neither is about the host alone. */
function nameAccess(line: PlanLine): PlanLine {
  const { subject, detail = '' } = line
  if (subject !== 'host') return line
  if (detail.startsWith(OPEN_PORTS)) return { ...line, subject: 'access' }
  if (!detail.startsWith(HELPER_ACCESS)) return line
  const text = detail.replace(
    HELPER_ACCESS,
    'Containers that may request the app’s keys and secrets:',
  )
  return { ...line, subject: 'access', detail: text }
}
