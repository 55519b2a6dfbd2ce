/** What each release of an app runs, and whether it left another way to the key. Pure. @module */
import { parseInitdata } from '../../policy/initdata/parse.ts'
import { listLogRecipients } from '../../policy/judge/container-guard.ts'
import { pinnedGenerations } from '../../policy/judge/generations.ts'
import { analyseFiles } from '../../policy/judge/judge.ts'
import { PIN_KEYS, releaseDemand } from '../../policy/judge/release.ts'
import type { Finding, Initdata, PolicyContainer } from '../../policy/types.ts'
import { bytesToHex, utf8ToBytes } from '../../sdk/bytes.ts'
import type { PublishedRelease } from '../../sdk/chain/app-history.ts'
import type { Release } from '../../sdk/chain/types.ts'
import { isEigenxError, unlessRefused } from '../../sdk/errors.ts'
import { findBypasses } from '../release/delay.ts'
import { generationsOf } from '../release/generations.ts'
import { pinItems } from '../release/pins.ts'
import { DISCLOSURE } from '../release/release-info.ts'
import type { Result } from './report.ts'

/** An initdata document without its inflated text, of which a long history would hold too much. */
export type Workload = {
  sha384: string
  /** `algorithm:hex`, as an attestation names it. */
  digest: string
  received: Uint8Array
  hasKnownRules: boolean
  containers: readonly PolicyContainer[]
  logRecipients: readonly string[]
  findings: readonly Finding[]
}

export type Verdict = { result: Result; reason: string }

export type Assessed = Omit<PublishedRelease, 'release'> & {
  release: Release | undefined
  pins: readonly string[]
  /** Those of `pins` whose document is known. */
  workloads: readonly Workload[]
  images: readonly string[]
  generations: readonly number[] | undefined
  /** Whether it is known what its pods run. */
  content: Verdict
  /** Whether only those pods could get the key. */
  custody: Verdict
}

export function toWorkload({ sha384, algorithm, digest, received, data }: Initdata): Workload {
  const { analysis, findings } = analyseFiles(data)
  return {
    sha384: bytesToHex(sha384),
    digest: `${algorithm}:${bytesToHex(digest)}`,
    received,
    hasKnownRules:
      analysis?.rules !== undefined && !findings.some(({ code }) => code === 'RULES_UNREVIEWED'),
    containers: analysis?.containers.filter(({ isSandbox }) => !isSandbox) ?? [],
    logRecipients: listLogRecipients(data),
    findings,
  }
}

/**
 * A document counts for every release that pins its hash, whichever release disclosed it.
 * @param given - From `--initdata`.
 */
export function assessReleases(
  published: readonly PublishedRelease[],
  given: readonly Workload[] = [],
): Assessed[] {
  const texts = published.flatMap(({ release }) =>
    typeof release === 'string' ? [] : (release.publicEnv[DISCLOSURE] ?? []),
  )
  const disclosed = new Map([...new Set(texts)].map((text) => [text, openDisclosure(text)]))
  const opened = [...disclosed.values()].filter((one) => typeof one !== 'string')
  const known = new Map([...given, ...opened].map((one) => [one.sha384, one]))
  return published.map(({ release, ...place }): Assessed => {
    if (typeof release === 'string') {
      const verdict = unknown(
        release === 'missing'
          ? 'cannot be read: neither the RPC providers nor the operators have it'
          : 'is malformed',
      )
      const nothing = { pins: [], workloads: [], images: [], generations: undefined }
      return { ...place, ...nothing, release: undefined, content: verdict, custody: verdict }
    }
    const pins = [...new Set(pinItems(release.publicEnv[PIN_KEYS.initdata]))]
    const workloads = pins.flatMap((pin) => known.get(pin) ?? [])
    const text = release.publicEnv[DISCLOSURE]
    const own = text === undefined ? undefined : disclosed.get(text)
    const isValid = unlessRefused(() => releaseDemand(release)) !== undefined
    const content = isValid
      ? assessContent(pins, workloads, own)
      : unknown('has a pin that is malformed or unknown to this version')
    const references = workloads.flatMap(({ containers }) =>
      containers.map(({ image }) => image?.reference ?? 'an image that the policy does not name'),
    )
    const declared = [release.registry, release.imageDigest].filter(Boolean).join('@')
    return {
      ...place,
      release,
      pins,
      workloads,
      images: workloads.length === 0 ? [declared] : [...new Set(references)],
      generations: isValid ? generationsOf(release) : undefined,
      content,
      custody: isValid ? assessCustody(release, pins, content) : content,
    }
  })
}

/** @returns The reason instead, if the text is no initdata. */
function openDisclosure(text: string): Workload | string {
  try {
    return toWorkload(parseInitdata(utf8ToBytes(text)))
  } catch (error) {
    if (!isEigenxError(error)) throw error
    return error.shortMessage
  }
}

function assessContent(
  pins: readonly string[],
  workloads: readonly Workload[],
  own: Workload | string | undefined,
): Verdict {
  if (typeof own === 'string') return failed(`discloses something that is no initdata: ${own}`)
  if (own !== undefined && !pins.includes(own.sha384))
    return failed('discloses another initdata than the one that it pins')
  if (pins.length === 0) return unknown('pins no initdata')
  // Under unknown rules, the findings about the policy's data prove nothing either way.
  const refusals = workloads
    .flatMap(({ hasKnownRules, findings }) => (hasKnownRules ? findings : []))
    // Readable logs expose only what the code prints.
    .filter(({ severity, code }) => severity === 'refuse' && code !== 'LOGS_READABLE')
  const refusal = refusals.find(({ code }) => code !== 'EXEC_ALLOWED')
  if (refusal !== undefined)
    return failed(`has an agent policy that leaves the host a way in: ${refusal.message}`)
  if (workloads.length < pins.length)
    return unknown(`does not disclose ${workloads.length === 0 ? 'its' : 'all its'} initdata`)
  if (workloads.some(({ hasKnownRules }) => !hasKnownRules))
    return unknown('has an agent policy whose rules this version does not know')
  if (refusals.length > 0) return unknown('lets the host run further commands, which need a review')
  return { result: 'passed', reason: 'pins its initdata, whose content is known' }
}

function assessCustody(release: Release, pins: readonly string[], content: Verdict): Verdict {
  const { ecdsa, weakBinding } = findBypasses(release)
  // Operators serve a release with key generations only to pods whose launch anchors the initdata.
  const isAnchored = pinnedGenerations(release.publicEnv) !== undefined
  const ways = [
    ecdsa && !isAnchored && 'allows the method ecdsa, which gives the key to the owner',
    weakBinding && !isAnchored && 'does not require min_binding = "launch"',
    pins.length === 0 && 'pins no initdata',
  ].filter(Boolean)
  if (ways.length > 0) return failed(ways.join('; '))
  return content.result === 'passed'
    ? { result: 'passed', reason: 'admits only its pinned code' }
    : content
}

const failed = (reason: string): Verdict => ({ result: 'failed', reason })
const unknown = (reason: string): Verdict => ({ result: 'unknown', reason })
