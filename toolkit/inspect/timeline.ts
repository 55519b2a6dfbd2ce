/** The report's list of releases, with what each one changed. Pure. @module */
import type { AppFacts, Assessed, Verdict } from './releases.ts'
import type { Detail, ReleaseEntry } from './report.ts'

const MAX_DIFF_LINES = 200

export function listReleases(
  { releases, current, pending }: AppFacts,
  custodyOf: (release: Assessed) => Verdict,
): ReleaseEntry[] {
  let before: Assessed | undefined
  return releases.map((release): ReleaseEntry => {
    const { id, block, wasCurrent, images, generations = null, runs } = release
    const past = wasCurrent ? 'past' : 'never current'
    const state = release === current ? 'current' : release === pending ? 'pending' : past
    const changes = before === undefined ? [] : diffReleases(before, release)
    if (wasCurrent) before = release
    const entry = {
      id: String(id),
      publishedAt: block.timestamp,
      state,
      images,
      generations,
    } as const
    return { ...entry, ...custodyOf(release), runs, changes }
  })
}

/** Labels are `-`, `+`, `~` and, after the limit, `…`. */
export function diffReleases(before: Assessed | undefined, after: Assessed): Detail[] {
  const [old, next] = [linesOf(before), linesOf(after)]
  const only = (sign: string, own: Map<string, string>, other: Map<string, string>): Detail[] =>
    [...own].flatMap(([key, line]) => (other.has(key) ? [] : [[sign, line]]))
  const lines: Detail[] = [
    ...only('-', old, next),
    ...only('+', next, old),
    ...(before?.release?.encryptedEnv === after.release?.encryptedEnv
      ? []
      : [['~', 'the secrets were encrypted anew; the owner chooses these values'] as const]),
  ]
  const more = lines.length - MAX_DIFF_LINES
  return more > 0 ? [...lines.slice(0, MAX_DIFF_LINES), ['…', `${more} more changes`]] : lines
}

/** A line counts as changed if it moves to another container. */
function linesOf(release: Assessed | undefined): Map<string, string> {
  const runs = release?.runs ?? []
  const hasSeveral = runs.filter(([label]) => label === 'container').length > 1
  const lines = new Map<string, string>()
  let container = ''
  for (const [label, value] of runs) {
    if (label === 'container') container = value
    else if (label === 'agent policy') container = ''
    const place = hasSeveral && container !== '' && label !== 'container' ? `${container}: ` : ''
    lines.set(JSON.stringify([container, label, value]), `${place}${label} ${value}`)
  }
  return lines
}
