/** Says in a plan what the hashes stand for: image names, changed values, and what becomes public. Pure. @module */

import { quoteList } from '../../../policy/findings.ts'
import { readGuardTable } from '../../../policy/guard-table.ts'
import { repositoryOf } from '../../../policy/image.ts'
import { PIN_KEYS } from '../../../policy/judge/release.ts'
import { readPodPolicy } from '../../../policy/read/policy-data.ts'
import type { Initdata } from '../../../policy/types.ts'
import { CDI_VARIABLE, VOLUME_CDI_KIND } from '../../../policy/volume-device.ts'
import type { ReleaseContent } from '../../../sdk/chain/app-releases.ts'
import { toWorkload } from '../../assessment/workload.ts'
import type { Change } from '../../chain/changes.ts'
import { needs } from '../../chain/confirmations.ts'
import { type FileContents, parseDisclosedFiles } from '../../chain/disclosed-files.ts'
import { DISCLOSED_FILES, declaredEnv } from '../../chain/release-info.ts'
import { findCredential } from '../../secrets/detector.ts'
import type { Settings } from '../folder/base.ts'
import { isDisclosed } from '../folder/disclosure.ts'
import { COMMAND_LINE } from '../folder/host-access.ts'
import { listAccounts, listPlainValues, type PlainValue } from '../folder/plain-values.ts'
import { findInitdata, findOwnInitdata, isOwnInitdata, type KnownPod } from './known-pod.ts'
import { describeDifferences } from './other-settings.ts'
import type { Plan } from './plan.ts'
import { compareSidecars, warnOfPlainPorts } from './plan-https.ts'
import { listShownImages } from './plan-images.ts'
import { listDifferences } from './pod-settings.ts'
import { type Render, withValues } from './shown-values.ts'

export const PUBLIC_MARK = '  (public)'

/** The replaced release and the planned one, each with its initdata if that is known. */
type Upgrade = {
  current: ReleaseContent | undefined
  content: ReleaseContent
  before: Initdata | undefined
  after: Initdata | undefined
}

/** @param current - The release that the plan replaces, whose record has the settings `recorded`. */
export function explainPod(
  { content, changes }: Plan,
  current: ReleaseContent | undefined,
  known: readonly KnownPod[],
  recorded?: Settings,
): Plan {
  if (changes.length === 0) return { content, changes }

  // A release may pin the next pod's hash too, so a folder counts only if it has the release's own
  // hash. Failing that, only what the release itself discloses counts.
  const before = current && (findOwnInitdata(current, known) ?? findInitdata(current, []))
  const after = findInitdata(content, known)
  const upgrade = { current, content, before, after }
  const accounts = listNamedAccounts(upgrade, known)

  const explained = explainLines(changes, upgrade, known, accounts)
  if (after === undefined) return { content, changes: explained }

  const oldValues = before ? listPlainValues(before, filesOf(current), accounts) : []
  const values = listPlainValues(after, filesOf(content), accounts)
  const isFirstRelease = current === undefined
  const isOldSidecarKnown = isFirstRelease || before !== undefined || recorded !== undefined
  const lines = [
    ...explained.map((line) => explainProbe(line, after, values)),
    ...(isOldSidecarKnown ? compareSidecars(before, after, recorded) : []),
    ...warnOfPlainPorts(after),
    ...describeValues(upgrade, oldValues, values),
  ]

  const areBothKnown = before !== undefined && isOwnInitdata(content, after)
  return { content, changes: areBothKnown ? withOtherSettings(lines, before, after) : lines }
}

/** The detector knows a bare private key only by its address, which either release may name. */
function listNamedAccounts(
  { current, content, before, after }: Upgrade,
  known: readonly KnownPod[],
): string[] {
  const releases = current ? [current, content] : [content]
  return listAccounts([
    ...releases.flatMap((release) => Object.values(declaredEnv(release))),
    ...[before, after].flatMap((initdata) => Object.values(initdata?.data ?? {})),
    ...releases.flatMap((release) => [...filesOf(release).values()].map(String)),
    // The pinned files of an undisclosed release are only in its manifest.
    ...known.flatMap(({ podYaml }) => podYaml ?? []),
  ])
}

/** Rewords the lines that the releases' records alone have given. */
function explainLines(
  lines: readonly Change[],
  { current, content, before, after }: Upgrade,
  known: readonly KnownPod[],
  accounts: readonly string[],
): Change[] {
  const releases = current ? [current, content] : [content]
  const isGuarded = after !== undefined && readGuardTable(after.data) !== undefined
  // Pairs of name and digest. The first name of a digest counts, so tags come first.
  const imageNames = [
    ...known.flatMap(({ tags = {} }) => Object.entries(tags)),
    ...[after, before]
      .flatMap((initdata) => (initdata ? toWorkload(initdata).images : []))
      .map((image) => [repositoryOf(image), image.split('@')[1]]),
    ...[content, current].map((release) => [release?.registry, release?.imageDigest]),
  ]

  return lines.map((line) => {
    const { detail, ...withoutDetail } = line
    if (line.subject === 'variable') return explainPublicEnv(line, releases, accounts)
    // With guarded start, containers get these secrets too.
    if (line.subject === 'secret' && detail === 'app-only' && isGuarded) return withoutDetail
    if (line.subject !== 'image') return line

    const [name] = imageNames.find(([, digest]) => digest === line.name) ?? []
    return name ? { ...withoutDetail, detail: name } : line
  })
}

function describeValues(
  { current, content, before }: Upgrade,
  oldValues: readonly PlainValue[],
  values: readonly PlainValue[],
): Change[] {
  const isPublic = isDisclosed(content)
  const becomesPublic = isPublic && !isDisclosed(current)
  if (before !== undefined || isPublic)
    return compareValues(oldValues, values, { isPublic, becomesPublic })
  return current === undefined ? [] : describeIncomparable(values)
}

export const withoutMark = (detail = ''): string =>
  detail.endsWith(PUBLIC_MARK) ? detail.slice(0, -PUBLIC_MARK.length) : detail

/** Our variable that gives a container its mounts of the volume, by the container's number. */
export const isVolumeMarker = ({ name = '', detail, requires }: Omit<Change, 'subject'>): boolean =>
  name.endsWith(`.env.${CDI_VARIABLE}`) &&
  !requires &&
  withoutMark(detail)
    .split(' -> ')
    .every((value) => value.replace(/=\d+$/, '') === VOLUME_CDI_KIND)

const filesOf = (release: ReleaseContent | undefined): FileContents =>
  parseDisclosedFiles(release?.publicEnv[DISCLOSED_FILES] ?? '') ?? new Map()

/** A `host` line quotes only the start of a probe or hook. The reader and the detector need the whole command. */
function explainProbe(line: Change, { data }: Initdata, values: readonly PlainValue[]): Change {
  const [, position, quoted] = COMMAND_LINE.exec(line.detail ?? '') ?? []
  if (line.subject !== 'host' || quoted === undefined) return line

  // The line counts containers from 1.
  const { name, exec = [] } = readPodPolicy(data)?.containers[Number(position) - 1] ?? {}
  const index = exec.findIndex((words) => quoteList(words) === quoted)
  const probe = values.find((value) => value.name === `${name}.exec[${index}]`)
  const command = probe ? JSON.stringify(exec[index]) : quoted
  const isFlagged = Boolean(probe ? probe.credential : findCredential('', quoted))
  return withValues(line, (show) => ({
    detail: `Container ${position}: The host may run ${show(command, isFlagged)} at any time.`,
  }))
}

/** Completes the plan: the line of the initdata's hash gets every difference that no line shows. */
function withOtherSettings(lines: readonly Change[], before: Initdata, after: Initdata): Change[] {
  const shown = [
    ...lines.flatMap(({ shows = [] }) => shows),
    ...listShownImages(before, after, lines),
  ]
  const differences = listDifferences(before, after, shown)
  const render: Render = (show) => ({ otherSettings: describeDifferences(differences, show) })
  const pin = lines.find(({ subject, name }) => subject === 'pin' && name === PIN_KEYS.initdata)
  // The differences have each container's mounts by its name, so its number on the volume is no news.
  return lines
    .filter((line) => !(line.action === 'change' && isVolumeMarker(line)))
    .map((line) => (line === pin ? withValues(line, render) : line))
}

/** A line about an entry of `[public_env]`, which every release publishes. */
function explainPublicEnv(
  line: Change,
  releases: readonly ReleaseContent[],
  accounts: readonly string[],
): Change {
  // What publishing adds is compressed, so parts of it look like keys by chance.
  const values = releases
    .flatMap((release) => Object.entries(declaredEnv(release)))
    .filter(([name]) => name === line.name && !name.startsWith('EIGENX_TEE_'))
    .map(([name, value]) => ({ value, credential: findCredential(name, value, accounts) }))
  if (values.length === 0) return line
  const newCredential = line.action === 'remove' ? undefined : values.at(-1)?.credential
  return withValues(
    { ...line, ...(newCredential && needs(newCredential)) },
    renderValues(values, Boolean(newCredential)),
  )
}

function compareValues(
  before: readonly PlainValue[],
  after: readonly PlainValue[],
  { isPublic, becomesPublic }: Record<'isPublic' | 'becomesPublic', boolean>,
): Change[] {
  const earlier = new Map(before.map((value) => [value.name, value]))
  const kept = new Set(after.map(({ name }) => name))

  const changes = after.flatMap((next): Change[] => {
    const { subject, name, value, isSealed } = next
    const old = earlier.get(name)
    const isSame = old?.value === value
    if (isSealed) {
      // Secrets have their own lines, so a first release need not repeat them.
      if (isSame || before.length === 0) return []
    } else if (isSame && !becomesPublic) return []

    const values = old === undefined || isSame ? [next] : [old, next]
    const shows = [...(old?.settings ?? []), ...next.settings]
    const line: Change = { subject, action: old ? 'change' : 'add', name, shows }
    const change = withValues(line, renderValues(values, isPublic && !isSealed))
    return [isPublic && next.credential ? { ...change, ...needs(next.credential) } : change]
  })

  const removed = before.filter(({ name }) => !kept.has(name))
  return [
    ...changes,
    ...removed.map(
      ({ subject, name, settings }): Change => ({
        subject,
        action: 'remove',
        name,
        shows: settings,
      }),
    ),
  ]
}

/** A long value stays whole, because its end may be what has changed. */
const renderValues =
  (values: readonly Pick<PlainValue, 'value' | 'credential'>[], isPublic = false): Render =>
  (show) => {
    const texts = values.map(({ value, credential }) => show(value || '""', Boolean(credential)))
    return { detail: texts.join(' -> ') + (isPublic ? PUBLIC_MARK : '') }
  }

function describeIncomparable(values: readonly PlainValue[]): Change[] {
  const names = values
    .filter(
      ({ subject, name, isSealed }) =>
        subject === 'variable' && !isSealed && !name.endsWith('.env.PATH'),
    )
    .map(({ name }) => name)
  const detail = `the current release is not disclosed, so only "release diff" with its folder can compare ${names.join(', ')}`
  return names.length === 0 ? [] : [{ subject: 'variable', action: 'unknown', detail }]
}
