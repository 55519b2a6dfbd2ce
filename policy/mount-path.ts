/** Compares the paths at which a container mounts volumes. @module */
import type { PinnedMount } from './guard-table.ts'

/** Longer paths cannot be mounted (PATH_MAX). */
export const MAX_PATH = 4096

/** Credentials of the pod in its cluster, not code. */
export const SERVICE_ACCOUNT = '/var/run/secrets/kubernetes.io/serviceaccount'

/**
 * The components of a path, with `.` and `..` resolved. Nearly every image links /var/run to /run.
 * @param hasLink - Whether that link applies.
 */
export function resolveSteps(path: string, hasLink = true): string[] {
  const steps: string[] = []
  for (const step of path.slice(0, MAX_PATH).split('/')) {
    if (step === '..') steps.pop()
    else if (hasLink && step === 'run' && steps.length === 1 && steps[0] === 'var') steps[0] = step
    else if (step !== '' && step !== '.') steps.push(step)
  }
  return steps
}

/** With a slash at both ends, so that a folder's path is a prefix of the paths inside it. */
export const resolvePath = (path: string): string => ['', ...resolveSteps(path), ''].join('/')

/** Much faster than `startsWith` for long prefixes. */
const begins = (text: string, prefix: string): boolean => text.slice(0, prefix.length) === prefix

/** A mount at /var hides the image's link, and so contains the paths that begin with /var/run. */
function hidesLink(prefix: string, path: string): boolean {
  if (prefix !== '/var/') return false
  const steps = resolveSteps(path, false)
  return steps[0] === 'var' && steps.length > 1
}

/** Whether a path is one of `places`, or is inside one. */
export function isWithin(places: readonly string[]): (path: string) => boolean {
  const prefixes = [...new Set(places.map(resolvePath))]
  return (path) => {
    const resolved = resolvePath(path)
    return prefixes.some((prefix) => begins(resolved, prefix) || hidesLink(prefix, path))
  }
}

/** Whether a path is inside one of the folders. Other links of the image are not known here. */
export function isBelow(folders: readonly string[]): (path: string) => boolean {
  const prefixes = [...new Set(folders.map(resolvePath))]
  return (path) => {
    const resolved = resolvePath(path)
    return prefixes.some(
      (prefix) => (resolved !== prefix && begins(resolved, prefix)) || hidesLink(prefix, path),
    )
  }
}

/**
 * The `paths` in which `..` may follow a symbolic link, so that their text does not say where they
 * lead. The link may be /var/run, or one that the host creates in one of its `folders`:
 * `/config/x/../../app` is `/config/app` if `x` links to `a/b`. A path that is too long to be
 * resolved is ambiguous too.
 */
export function findAmbiguous(paths: readonly string[], folders: readonly string[]): string[] {
  // Comparing only the last two steps of each folder keeps the time linear.
  const tails = [...folders, ...POD_FILES].map((folder) => resolveSteps(folder).slice(-2))
  const names = new Set(tails.map((tail) => tail.at(-1)))
  const ends = new Set(tails.map((tail) => tail.join('/')))
  return paths.filter((path) => {
    if (path.length > MAX_PATH) return true
    const steps = path.split('/').filter((step) => step !== '' && step !== '.')
    const passed = steps.slice(0, steps.lastIndexOf('..') + 1)
    // After the first `..`, the text no longer gives a step's parent, so the name alone counts.
    const first = passed.indexOf('..')
    const isFolder = (step: string, at: number): boolean =>
      at > first ? names.has(step) : ends.has(at === 0 ? step : `${passed[at - 1]}/${step}`)
    const entersFolder = passed.some((step, at) => isFolder(step, at) && passed[at + 1] !== '..')
    const passesRun = passed[1] === 'run' || passed.includes('run', first)
    return entersFolder || (passed.includes('var') && passesRun)
  })
}

/**
 * The pinned mounts that lie in a mount of the host's files. The host can replace any entry there,
 * and Linux then detaches what was mounted on the entry.
 * @param copied - The destinations of all of a container's file mounts, pinned or not.
 */
export const findReplaceable = (pinned: readonly string[], copied: readonly string[]): string[] =>
  pinned.filter(isWithin(copied.filter((path) => !pinned.includes(path))))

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
export function findCovered(pins: readonly PinnedMount[], copied: readonly string[]): string[] {
  const ofHost = [...POD_FILES, ...copied].filter((path) =>
    pins.every(({ destination }) => destination !== path),
  )
  return pins
    .flatMap(({ destination, files }) => files.map(({ path }) => `${destination}/${path}`))
    .filter(isWithin(ofHost))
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

/**
 * The `paths` that lie in another mount whose path is spelled differently, such as `/run/app/conf` in
 * `/var/run/app`. The rules compare paths as text, so the host could mount the outer volume last.
 * The rules never protect the service account's path, however the outer path is spelled.
 * @param mounts - The destinations of all of the container's mounts.
 */
export function findMisnested(
  paths: readonly string[],
  mounts: readonly string[],
): { inner: string; outer: string }[] {
  const outers = [...mounts, ...KERNEL_MOUNTS].map((path) => ({ path, prefix: resolvePath(path) }))
  return paths.flatMap((inner) => {
    const [written, resolved] = [`${inner}/`, resolvePath(inner)]
    const isInVar = hidesLink('/var/', inner)
    const outer = outers.find(
      ({ path, prefix }) =>
        (begins(resolved, prefix) || (prefix === '/var/' && isInVar)) &&
        (!begins(written, `${path}/`) || (inner === SERVICE_ACCOUNT && path !== inner)),
    )
    return outer === undefined ? [] : { inner, outer: outer.path }
  })
}
