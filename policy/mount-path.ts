/**
 * Compares the paths at which a container mounts volumes, by walking each path through the image's
 * symbolic links. Operators run this on hostile initdata, so no function compares all pairs of paths.
 * @module
 */
import type { PinnedMount } from './guard-table.ts'

/** Longer paths cannot be mounted (PATH_MAX). */
export const MAX_PATH = 4096

/** Credentials of the pod in its cluster, not code. */
export const SERVICE_ACCOUNT = '/var/run/secrets/kubernetes.io/serviceaccount'

/** Ends the walk in a loop of links. No path can pass /var/run as often. */
const MAX_LINKS = 1024

/** @returns The target, if the image has a symbolic link at the path with these components. */
export type Links = (steps: readonly string[]) => string | undefined

/** For an image whose layers are not known: nearly every image links /var/run to /run. */
export const USUAL_LINKS: Links = (steps) =>
  steps.length === 2 && steps[0] === 'var' && steps[1] === 'run' ? '/run' : undefined

/** kata-agent refuses `..` anywhere in a destination (`init_rootfs`), even inside a name. */
export const isUnmountable = (path: string): boolean =>
  path.length > MAX_PATH || path.includes('..')

/** With a slash at both ends, so that a folder's path is a prefix of the paths inside it. */
const toPrefix = (steps: readonly string[]): string =>
  steps.length === 0 ? '/' : `/${steps.join('/')}/`

/**
 * @returns `steps`: where the path ends. `turns`: each link on the way, and each folder that a link
 * leaves with `..`. The walk visits these places, and the folders above them.
 */
function walk(path: string, links: Links): { steps: string[]; turns: string[] } {
  const steps: string[] = []
  const turns = new Set<string>()
  let followed = 0
  const follow = (text: string, isLink: boolean): void => {
    if (text.startsWith('/')) steps.length = 0
    for (const step of text.slice(0, MAX_PATH).split('/')) {
      if (step === '' || step === '.') continue
      if (step === '..') {
        if (isLink) turns.add(toPrefix(steps))
        steps.pop()
        continue
      }
      steps.push(step)
      const target = links(steps)
      if (target === undefined) continue
      if (++followed > MAX_LINKS) return
      turns.add(toPrefix(steps))
      steps.pop()
      follow(target, true)
    }
  }
  follow(path, false)
  return { steps, turns: [...turns] }
}

/**
 * `walk`, with the end as text. The usual links concern only a path's first two components, so
 * operators need not walk the two million components that a policy can hold.
 */
function locate(path: string, links: Links): { end: string; turns: string[] } {
  if (links !== USUAL_LINKS || isUnmountable(path)) {
    const { steps, turns } = walk(path, links)
    return { end: toPrefix(steps), turns }
  }
  const plain = `/${path}/`.replace(/\/(?:\.?\/)+/g, '/')
  const [, first = '', second = ''] = plain.split('/', 3)
  const target = links([first, second])
  if (target === undefined) return { end: plain, turns: [] }
  const link = toPrefix([first, second])
  return { end: `${target}/${plain.slice(link.length)}`, turns: [link] }
}

/** The components of a path, with `.`, `..` and the usual links resolved. */
export const resolveSteps = (path: string): string[] => walk(path, USUAL_LINKS).steps

/** Like `resolveSteps`, as text with a slash at both ends. */
export const resolvePath = (path: string): string => toPrefix(resolveSteps(path))

/** Much faster than `startsWith` for long prefixes. */
const begins = (text: string, prefix: string): boolean => text.slice(0, prefix.length) === prefix

/** Finds the outermost of `places` that contains a resolved path, by binary search. */
function indexPlaces(
  places: readonly string[],
  links: Links,
): (path: string) => string | undefined {
  const roots: string[] = []
  for (const prefix of places.map((place) => locate(place, links).end).sort()) {
    const last = roots.at(-1)
    if (last === undefined || !begins(prefix, last)) roots.push(prefix)
  }
  return (path) => {
    let [low, high] = [0, roots.length]
    while (low < high) {
      const middle = (low + high) >> 1
      if ((roots[middle] ?? '') <= path) low = middle + 1
      else high = middle
    }
    const root = roots[low - 1]
    return root !== undefined && begins(path, root) ? root : undefined
  }
}

/** Whether the walk of a path visits one of `places`. */
export function isWithin(
  places: readonly string[],
  links = USUAL_LINKS,
): (path: string) => boolean {
  const findPlace = indexPlaces(places, links)
  return (path) => {
    const { end, turns } = locate(path, links)
    return [end, ...turns].some(findPlace)
  }
}

/** @returns A test of whether the walk of a path enters one of the folders. */
export function createInsideTest(
  folders: readonly string[],
  links = USUAL_LINKS,
): (path: string) => boolean {
  const findFolder = indexPlaces(folders, links)
  return (path) => {
    const { end, turns } = locate(path, links)
    return [end, ...turns].some((place) => (findFolder(place) ?? place) !== place)
  }
}

function without(paths: readonly string[], others: readonly string[]): string[] {
  const excluded = new Set(others)
  return paths.filter((path) => !excluded.has(path))
}

/**
 * The pinned mounts that lie in a mount of the host's files. The host can replace any entry there,
 * and Linux then detaches what was mounted on the entry.
 * @param copied - The destinations of all of a container's file mounts, pinned or not.
 */
export const findReplaceable = (
  pinned: readonly string[],
  copied: readonly string[],
  links = USUAL_LINKS,
): string[] => pinned.filter(isWithin(without(copied, pinned), links))

/**
 * The rules let the host mount these files in every container. Such a file can also be a folder, if
 * the pod has a folder of the same name.
 */
export const POD_FILES: readonly string[] = [
  '/etc/hosts',
  '/etc/hostname',
  '/etc/resolv.conf',
  '/dev/termination-log',
  '/run/.containerenv',
]

/**
 * The pinned files that one of `POD_FILES` or of the host's `copied` mounts would cover. The guard
 * replaces only mounts at a pin's own destination.
 */
export function findCovered(
  pins: readonly PinnedMount[],
  copied: readonly string[],
  links = USUAL_LINKS,
): string[] {
  const ofHost = without(
    [...POD_FILES, ...copied],
    pins.map(({ destination }) => destination),
  )
  return pins
    .flatMap(({ destination, files }) => files.map(({ path }) => `${destination}/${path}`))
    .filter(isWithin(ofHost, links))
}

/** The kernel file systems that the rules let the host mount in every container. */
const KERNEL_MOUNTS: readonly string[] = [
  '/dev',
  '/dev/mqueue',
  '/dev/pts',
  '/dev/shm',
  '/proc',
  '/sys',
  '/sys/fs/cgroup',
]

export type Misnesting = {
  inner: string
  outer: string
  /** Of `inner`, so that it begins with `outer` or no longer passes it. */
  spelling: string
  /** `outer` would hide a link that `inner` follows. */
  coversLink: boolean
}

/**
 * The rule for mounts: if the walk of a path visits the place where another mount ends, the path must
 * begin with that mount's text and a slash. The agent policy orders only such pairs, so the host could
 * mount `/var/run/app` over `/run/app/conf`. The policy never protects the service account's path.
 * @param mounts - The destinations of all of the container's mounts.
 * @returns One entry for each of `paths` and each place at which the path breaks the rule.
 */
export function findMisnested(
  paths: readonly string[],
  mounts: readonly string[],
  links = USUAL_LINKS,
): Misnesting[] {
  const spellings = new Map<string, string[]>()
  for (const mount of new Set([...mounts, ...KERNEL_MOUNTS])) {
    const end = locate(mount, links).end
    const known = spellings.get(end) ?? []
    known.push(mount)
    spellings.set(end, known)
  }
  const lengths = new Set([...spellings.keys()].map(({ length }) => length))
  return paths.flatMap((inner) => {
    const { end, turns } = locate(inner, links)
    const visited = new Set<string>()
    for (const place of [end, ...turns])
      for (let at = 0; at >= 0; at = place.indexOf('/', at + 1))
        if (lengths.has(at + 1)) visited.add(place.slice(0, at + 1))
    const isOrdered = (outer: string): boolean =>
      outer === inner ||
      (inner !== SERVICE_ACCOUNT && inner[outer.length] === '/' && begins(inner, outer))
    return [...visited].flatMap((place) => {
      const outer = spellings.get(place)?.find((one) => !isOrdered(one))
      if (outer === undefined) return []
      const spelling = (begins(end, place) ? `${outer}/${end.slice(place.length)}` : end).slice(
        0,
        -1,
      )
      return { inner, outer, spelling, coversLink: turns.some((turn) => begins(turn, place)) }
    })
  })
}
