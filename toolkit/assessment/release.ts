/**
 * What a release runs, and whether it leaves another way to the key. `inspect`, `release prepare` and
 * the plan all use this assessment. Pure.
 * @module
 */
import { parseInitdata } from '../../policy/initdata/parse.ts'
import { pinnedGenerations } from '../../policy/judge/generations.ts'
import { PIN_KEYS, releaseDemand } from '../../policy/judge/release.ts'
import type { Initdata } from '../../policy/types.ts'
import { utf8ToBytes } from '../../sdk/bytes.ts'
import type { PublishedRelease } from '../../sdk/chain/app-history.ts'
import type { ReleaseContent } from '../../sdk/chain/app-releases.ts'
import type { Release } from '../../sdk/chain/types.ts'
import { unlessRefused } from '../../sdk/errors.ts'
import { findBypasses } from '../chain/delay.ts'
import {
  type FileContents,
  listPinnedHashes,
  parseDisclosedFiles,
} from '../chain/disclosed-files.ts'
import { generationsOf } from '../chain/generations.ts'
import { isPin, pinItems } from '../chain/pins.ts'
import { DISCLOSED_FILES, DISCLOSURE, declaredEnv } from '../chain/release-info.ts'
import { type ExpectedIdentity, findOtherIdentity, reviewIdentity } from './identity.ts'
import { type Line, PHRASES } from './labels.ts'
import { listSidecarHashes, UNKNOWN_SIDECAR } from './sidecar.ts'
import {
  type Detail,
  failed,
  passed,
  type Review,
  toReview,
  unknown,
  type Verdict,
  worstVerdict,
} from './verdict.ts'
import { toWorkload, type Workload } from './workload.ts'

export const SECRETS_LINE: Line = ['secrets', PHRASES.secrets]
const OTHER_FILES = failed('discloses other files than those that it pins')
const PASSED = {
  code: passed('runs only its images, with known settings'),
  custody: passed('admits only its pinned code'),
  identity: passed('uses this app’s key'),
}

export type Assessment = {
  pins: readonly string[]
  /** Those of `pins` whose document is known. */
  workloads: readonly Workload[]
  images: readonly string[]
  generations: readonly number[] | undefined
  runs: readonly Detail[]
  /** Whether its pods run only its images, with the commands and variables that are shown. */
  code: Verdict
  /** Whether only those pods could get the key. */
  custody: Verdict
  /** Whether its pods use this app's key. Another identity does not expose that key. */
  identity: Verdict
  /** Those of `code` and of `identity`, accepted or not. */
  reviews: Readonly<Record<'code' | 'identity', readonly Review[]>>
}

export type Assessed = Assessment &
  Omit<PublishedRelease, 'release'> & { release: Release | undefined }

export type Trust = {
  /** Hashes of the reviews that the user has accepted. */
  accepted?: readonly string[] | undefined
  expected?: ExpectedIdentity | undefined
}

/** The documents that are known, by their SHA-384 and by the text that discloses them. */
type Documents = {
  known: ReadonlyMap<string, Workload>
  disclosed: ReadonlyMap<string, Workload | undefined>
  /** The failure of each release that does not disclose exactly the files that its initdata pins. */
  mismatched: ReadonlyMap<ReleaseContent, Verdict>
}

/**
 * A document counts for every release that pins its hash, whichever release disclosed it.
 * @param given - From `--initdata`.
 */
export function assessReleases(
  published: readonly PublishedRelease[],
  given: readonly Workload[] = [],
  trust: Trust = {},
): Assessed[] {
  const readable = published.flatMap(({ release }) => (typeof release === 'string' ? [] : release))
  const documents = openDocuments(readable, given)
  return published.map(({ release, ...place }): Assessed => {
    if (typeof release !== 'string')
      return { ...place, release, ...assess(release, documents, trust) }
    const verdict = unknown(
      release === 'missing'
        ? 'cannot be read: neither the RPC providers nor the operators have it'
        : 'is malformed',
    )
    return {
      ...place,
      release: undefined,
      pins: [],
      workloads: [],
      images: [],
      generations: undefined,
      runs: [],
      code: verdict,
      custody: verdict,
      identity: verdict,
      reviews: { code: [], identity: [] },
    }
  })
}

/** For a release that is not on chain yet. */
export function assessRelease(content: ReleaseContent, given: readonly Workload[]): Assessment {
  return assess(content, openDocuments([content], given), {})
}

/** For `--strict`, whose one review takes the place of the release's own. */
export function withoutReviews(release: Assessed): Assessed {
  const settle = (part: keyof typeof PASSED): Verdict =>
    release[part].needsReview ? PASSED[part] : release[part]
  return {
    ...release,
    code: settle('code'),
    custody: settle('custody'),
    identity: settle('identity'),
  }
}

function openDocuments(releases: readonly ReleaseContent[], given: readonly Workload[]): Documents {
  const texts = new Set(releases.flatMap(({ publicEnv }) => publicEnv[DISCLOSURE] ?? []))
  const mismatched = new Map<ReleaseContent, Verdict>()
  const withFiles = releases.filter(({ publicEnv }) => DISCLOSED_FILES in publicEnv)
  const open = (text: string): Workload | undefined =>
    unlessRefused(() => {
      const initdata = parseInitdata(utf8ToBytes(text))
      const files = new Map<string, Buffer>()
      for (const release of withFiles) {
        const { [DISCLOSURE]: own, [DISCLOSED_FILES]: entry = '' } = release.publicEnv
        if (own !== text) continue
        const contents = parseDisclosedFiles(entry)
        const failure = contents ? checkFiles(contents, initdata.data) : OTHER_FILES
        if (failure) mismatched.set(release, failure)
        if (failure !== OTHER_FILES)
          for (const [hash, bytes] of contents ?? []) files.set(hash, bytes)
      }
      return toWorkload(initdata, files)
    })
  const disclosed = new Map([...texts].map((text) => [text, open(text)]))
  const opened = [...disclosed.values()].filter((one) => one !== undefined)
  return {
    disclosed,
    mismatched,
    known: new Map([...given, ...opened].map((one) => [one.sha384, one])),
  }
}

function checkFiles(disclosed: FileContents, data: Initdata['data']): Verdict | undefined {
  const pinned = listPinnedHashes(data)
  if ([...disclosed.keys()].some((hash) => !pinned.includes(hash))) return OTHER_FILES
  const missing = pinned.filter((hash) => !disclosed.has(hash))
  if (missing.length === 0) return undefined
  const sidecars = listSidecarHashes(data)
  return missing.every((hash) => sidecars.includes(hash)) ? UNKNOWN_SIDECAR : OTHER_FILES
}

function assess(release: ReleaseContent, documents: Documents, trust: Trust): Assessment {
  const { accepted = [], expected } = trust
  const pins = [...new Set(pinItems(release.publicEnv[PIN_KEYS.initdata]))]
  const workloads = pins.flatMap((pin) => documents.known.get(pin) ?? [])
  const configs = workloads.flatMap(({ config }) => config ?? [])
  const reviews = {
    code: workloads.flatMap((workload) => workload.reviews),
    identity: configs.flatMap((config) => reviewIdentity(config, release.encryptedEnv !== '')),
  }
  const ifOpen = (list: readonly Review[], reason: string): Verdict | undefined =>
    list.every(({ hash }) => accepted.includes(hash)) ? undefined : toReview(reason)
  const isValid = unlessRefused(() => releaseDemand({ app: '', ...release })) !== undefined
  const code = isValid
    ? worstVerdict(
        PASSED.code,
        checkDisclosure(release, pins, documents),
        documents.mismatched.get(release),
        workloads.length < pins.length
          ? unknown(`does not disclose ${workloads.length === 0 ? 'its' : 'all its'} configuration`)
          : undefined,
        ...workloads.map(({ problem }) => problem),
        ifOpen(reviews.code, 'allows further commands, files or settings, which need a review'),
      )
    : unknown('has a pin that is malformed or unknown to this version')
  const declared = [release.registry, release.imageDigest].filter(Boolean).join('@')
  const images =
    workloads.length === 0 ? [declared] : [...new Set(workloads.flatMap((one) => one.images))]
  return {
    pins,
    workloads,
    images,
    generations: isValid ? generationsOf(release) : undefined,
    runs: [
      ...(workloads.length === 0 ? [['image', declared] as const] : []),
      ...workloads.flatMap(({ runs }) => runs),
      ...describeEnvironment(release),
    ],
    code,
    custody: isValid ? assessCustody(release, pins, code) : code,
    identity: worstVerdict(
      PASSED.identity,
      ...configs.map((config) => expected && findOtherIdentity(config, expected)),
      ifOpen(reviews.identity, 'may use a wallet that somebody else knows, which needs a review'),
    ),
    reviews,
  }
}

function checkDisclosure(
  { publicEnv }: ReleaseContent,
  pins: readonly string[],
  { disclosed }: Documents,
): Verdict | undefined {
  const text = publicEnv[DISCLOSURE]
  const own = text === undefined ? undefined : disclosed.get(text)
  if (text !== undefined && own === undefined)
    return failed('discloses something that is no pod configuration')
  if (own !== undefined && !pins.includes(own.sha384))
    return failed('discloses another configuration than the one that it pins')
  return pins.length === 0 ? unknown('pins no pod configuration') : undefined
}

function describeEnvironment(release: ReleaseContent): Detail[] {
  return [
    ...Object.entries(declaredEnv(release)).map(
      ([name, value]): Detail => [isPin(name) ? 'pin' : 'public value', `${name}=${value}`],
    ),
    ...(release.encryptedEnv === '' ? [] : [SECRETS_LINE]),
  ]
}

function assessCustody(release: ReleaseContent, pins: readonly string[], code: Verdict): Verdict {
  const { ecdsa, weakBinding } = findBypasses(release)
  // Operators serve a release with key generations only to pods whose launch anchors the initdata.
  const isAnchored = pinnedGenerations(release.publicEnv) !== undefined
  const ways = [
    ecdsa && !isAnchored && 'allows the method ecdsa, which gives the key to the owner',
    weakBinding && !isAnchored && 'does not require min_binding = "launch"',
    pins.length === 0 && 'pins no pod configuration',
  ].filter(Boolean)
  if (ways.length > 0) return failed(ways.join('; '))
  return code.result === 'passed' ? PASSED.custody : code
}

/**
 * The key generations whose holders can affect these releases: the active one, and all others of a
 * release with a persistent volume, whose disk any of them may have written.
 */
export const keysOf = (releases: readonly Assessment[]): number[] =>
  releases.flatMap(({ generations = [], workloads }) =>
    workloads.some(({ config }) => config?.volume) ? generations : generations.slice(0, 1),
  )

/** The releases that ever had one of these key generations, or could write a volume of such a release. */
export function findHolders(
  releases: readonly Assessed[],
  generations: readonly number[],
): Assessed[] {
  const holders = releases.filter(
    (one) =>
      one.wasCurrent && (one.generations?.some((held) => generations.includes(held)) ?? true),
  )
  const withVolume = holders.filter(({ workloads }) =>
    workloads.some(({ config }) => config?.volume),
  )
  const further = keysOf(withVolume).filter((generation) => !generations.includes(generation))
  return further.length === 0 ? holders : findHolders(releases, [...generations, ...further])
}
