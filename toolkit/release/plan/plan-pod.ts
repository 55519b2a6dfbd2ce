/** Says in a plan what the hashes stand for: image names, changed values, and what becomes public. Pure. @module */

import { quoteList } from '../../../policy/findings.ts'
import { readGuardTable } from '../../../policy/guard-table.ts'
import { repositoryOf } from '../../../policy/image.ts'
import { parseInitdata } from '../../../policy/initdata/parse.ts'
import { PIN_KEYS } from '../../../policy/judge/release.ts'
import { readPodPolicy } from '../../../policy/read/policy-data.ts'
import type { Initdata } from '../../../policy/types.ts'
import { bytesToHex, utf8ToBytes } from '../../../sdk/bytes.ts'
import type { ReleaseContent } from '../../../sdk/chain/app-releases.ts'
import { unlessRefused } from '../../../sdk/errors.ts'
import { toWorkload } from '../../assessment/workload.ts'
import type { Change } from '../../chain/changes.ts'
import { needs } from '../../chain/confirmations.ts'
import { type FileContents, parseDisclosedFiles } from '../../chain/disclosed-files.ts'
import { pinItems } from '../../chain/pins.ts'
import { DISCLOSED_FILES, DISCLOSURE, declaredEnv } from '../../chain/release-info.ts'
import { findCredential } from '../../secrets/detector.ts'
import type { Settings } from '../folder/base.ts'
import {
  HIDDEN,
  listAccounts,
  listPlainValues,
  type PlainValue,
  type ShownValue,
} from '../folder/plain-values.ts'
import { describeDifferences } from './other-settings.ts'
import type { Plan } from './plan.ts'
import { compareSidecars, warnOfPlainPorts } from './plan-https.ts'
import { listShownImages } from './plan-images.ts'
import { listDifferences } from './pod-settings.ts'

export const PUBLIC_MARK = '  (public)'

/** A release folder on this machine, which may describe a release that is not disclosed. */
export type KnownPod = {
  initdata?: Initdata | undefined
  tags?: Readonly<Record<string, string>> | undefined
  podYaml?: string | undefined
}

/** @param current - The release that the plan replaces, whose record has the settings `recorded`. */
export function explainPod(
  { content, changes }: Plan,
  current: ReleaseContent | undefined,
  known: readonly KnownPod[],
  recorded?: Settings,
): Plan {
  if (changes.length === 0) return { content, changes }
  const [found, after] = [current, content].map((one) => one && findInitdata(one, known))
  const before =
    found && isOwnInitdata(current, found) ? found : current && findInitdata(current, [])
  const images = [
    ...known.flatMap(({ tags = {} }) => Object.entries(tags)),
    ...[after, before]
      .flatMap((one) => (one ? toWorkload(one).images : []))
      .map((image) => [repositoryOf(image), image.split('@')[1]]),
    ...[content, current].map((one) => [one?.registry, one?.imageDigest]),
  ]
  const [oldFiles, files] = [filesOf(current), filesOf(content)]
  const accounts = listAccounts([
    ...[current, content].flatMap((one) => (one ? Object.values(declaredEnv(one)) : [])),
    ...[before, after].flatMap((one) => Object.values(one?.data ?? {})),
    ...[...oldFiles.values(), ...files.values()].map(String),
    // The pinned files of an undisclosed release are only in its manifest.
    ...known.flatMap(({ podYaml }) => podYaml ?? []),
  ])
  const isGuarded = after !== undefined && readGuardTable(after.data) !== undefined
  const named = changes.map((change): Change => {
    const { detail, ...rest } = change
    const credential = findPublicCredential(change, content, accounts)
    if (credential) return { ...rest, detail: `${HIDDEN}${PUBLIC_MARK}`, ...needs(credential) }
    if (current && findPublicCredential(change, current, accounts)) {
      const value = content.publicEnv[change.name ?? '']
      return { ...rest, detail: value === undefined ? HIDDEN : `${HIDDEN} -> ${value}` }
    }
    // With guarded start, containers get these secrets too.
    if (isGuarded && change.subject === 'secret' && detail === 'app-only') return rest
    const name =
      change.subject === 'image' && images.find(([, digest]) => digest === change.name)?.[0]
    return name ? { ...rest, detail: name } : change
  })
  if (after === undefined) return { content, changes: named }
  const [wasPublic, isPublic] = [current, content].map(
    (one) => one?.publicEnv[DISCLOSURE] !== undefined,
  )
  const old = before ? listPlainValues(before, oldFiles, accounts) : []
  const next = listPlainValues(after, files, accounts)
  const values =
    before !== undefined || isPublic
      ? compareValues(old, next, {
          isPublic,
          becomesPublic: isPublic && !wasPublic,
        })
      : current === undefined
        ? []
        : describeIncomparable(next)
  const sidecar = before || recorded || !current ? compareSidecars(before, after, recorded) : []
  const lines = [
    ...hideHostCommands(named, after, next),
    ...sidecar,
    ...warnOfPlainPorts(after),
    ...values,
  ]
  if (!before || !isOwnInitdata(content, after)) return { content, changes: lines }
  return { content, changes: withOtherSettings(lines, before, after) }
}

const filesOf = (release: ReleaseContent | undefined): FileContents =>
  parseDisclosedFiles(release?.publicEnv[DISCLOSED_FILES] ?? '') ?? new Map()

/** A `host` line quotes the command of a probe or hook, which may hold a credential. */
function hideHostCommands(
  lines: readonly Change[],
  { data }: Initdata,
  values: readonly ShownValue[],
): Change[] {
  const hidden = new Map(
    values.filter((one) => one.shown !== one.value).map((one) => [one.name, one.shown]),
  )
  const commands = (readPodPolicy(data)?.containers ?? []).flatMap(({ name, exec }) =>
    exec.flatMap((words, index) => {
      const shown = hidden.get(`${name}.exec[${index}]`)
      return shown === undefined ? [] : { quoted: quoteList(words), shown }
    }),
  )
  const hide = (text: string): string =>
    commands.reduce((rest, { quoted, shown }) => rest.replaceAll(quoted, () => shown), text)
  return lines.map((one) =>
    one.subject === 'host' && one.detail ? { ...one, detail: hide(one.detail) } : one,
  )
}

/** A release's own hash comes first in its pin. A further hash may be that of the release to compare with. */
const isOwnInitdata = (release: ReleaseContent | undefined, { sha384 }: Initdata): boolean =>
  pinItems(release?.publicEnv[PIN_KEYS.initdata])[0] === bytesToHex(sha384)

/** Completes the plan: the line of the initdata's hash gets every difference that no line shows. */
function withOtherSettings(lines: readonly Change[], before: Initdata, after: Initdata): Change[] {
  const shown = [
    ...lines.flatMap(({ shows = [] }) => shows),
    ...listShownImages(before, after, lines),
  ]
  const otherSettings = describeDifferences(listDifferences(before, after, shown))
  const pin = lines.find(({ subject, name }) => subject === 'pin' && name === PIN_KEYS.initdata)
  return lines.map((one) => (one === pin ? { ...one, otherSettings } : one))
}

/** A line about an entry of `[public_env]`, which every release publishes. */
function findPublicCredential(
  { subject, name = '' }: Change,
  content: ReleaseContent,
  accounts: readonly string[],
): PlainValue['credential'] {
  // What publishing adds is compressed, so parts of it look like keys by chance.
  const publicEnv = declaredEnv(content)
  const isOwn =
    subject === 'variable' && Object.hasOwn(publicEnv, name) && !name.startsWith('EIGENX_TEE_')
  return isOwn ? findCredential(name, publicEnv[name] ?? '', accounts) : undefined
}

function findInitdata(
  { publicEnv }: ReleaseContent,
  known: readonly KnownPod[],
): Initdata | undefined {
  const text = publicEnv[DISCLOSURE]
  const disclosed = text ? unlessRefused(() => parseInitdata(utf8ToBytes(text))) : undefined
  const pins = pinItems(publicEnv[PIN_KEYS.initdata])
  if (disclosed && pins.includes(bytesToHex(disclosed.sha384))) return disclosed
  const documents = known.flatMap(({ initdata }) => initdata ?? [])
  return pins.flatMap((pin) => documents.filter(({ sha384 }) => bytesToHex(sha384) === pin))[0]
}

function compareValues(
  before: readonly ShownValue[],
  after: readonly ShownValue[],
  { isPublic, becomesPublic }: Record<'isPublic' | 'becomesPublic', boolean | undefined>,
): Change[] {
  const earlier = new Map(before.map((one) => [one.name, one]))
  const kept = new Set(after.map(({ name }) => name))
  const changes = after.flatMap((next): Change[] => {
    const { subject, name, value, isSealed } = next
    const old = earlier.get(name)
    const isSame = old?.value === value
    // Secrets have their own lines, so a first release need not repeat them.
    if (isSealed ? isSame || before.length === 0 : isSame && !becomesPublic) return []
    const values = (old === undefined || isSame ? [next] : [old, next]).map(show).join(' -> ')
    const detail = isPublic && !isSealed ? `${values}${PUBLIC_MARK}` : values
    const shows = [...(old?.settings ?? []), ...next.settings]
    const change: Change = { subject, action: old ? 'change' : 'add', name, detail, shows }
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
const show = ({ shown }: ShownValue): string => shown || '""'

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
