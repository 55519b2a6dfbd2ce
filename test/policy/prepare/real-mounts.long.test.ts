/** The rule for mounts against the kernel, in mount namespaces of the test's own. Needs root. */
import { execFileSync } from 'node:child_process'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import fc from 'fast-check'
import { expect, it, onTestFinished } from 'vitest'
import { checkLayout, linksOf } from '../../../policy/prepare/mount-checks.ts'
import { readEnvironment } from '../../../sdk/environment.ts'

/** Relative, so that the kernel resolves them inside the test's root. */
const LINKS = {
  '/lib': 'usr/lib',
  '/var/run': '../run',
  '/opt': 'var/run/app',
  '/usr/lib/out': '../../run',
  '/up': 'var/run/../usr',
}
const FOLDERS = [...Object.keys(LINKS), '/usr', '/usr/lib', '/var', '/run', '/lib/out', '/var/usr']

type Mount = { kind: 'pinned' | 'host' | 'scratch'; path: string }

const paths = fc
  .tuple(fc.constantFrom(...FOLDERS), fc.constantFrom('', '', '/app', '//app', '/app/conf'))
  .map((parts) => parts.join(''))
const layouts = fc
  .tuple(
    fc.uniqueArray(paths, { minLength: 2, maxLength: 3 }),
    fc.constantFrom('pinned', 'host', 'scratch'),
  )
  .map(([all, third]) =>
    all.map((path, at): Mount => ({ path, kind: (['pinned', 'host'] as const)[at] ?? third })),
  )

function isAccepted(layout: readonly Mount[]): boolean {
  const mounts = layout.map(({ kind, path }) => ({
    destination: path,
    ...(kind === 'scratch' ? { kind, volume: 'v' } : { kind: 'files' }),
  }))
  const pins = layout
    .filter(({ kind }) => kind === 'pinned')
    .map(({ path }) => ({
      destination: path,
      group: 0,
      files: [{ path: 'file', mode: 0, sha256: '' }],
    }))
  const refusals: unknown[] = []
  checkLayout(
    { container: 'app', mounts, pins, pinsHosts: false, links: linksOf({ links: LINKS }) },
    (...refusal: unknown[]) => void refusals.push(refusal),
  )
  return refusals.length === 0
}

/** The orders that `covered` in rules.rego admits. */
const ordersOf = (mounts: readonly Mount[]): Mount[][] =>
  mounts.length === 0
    ? [[]]
    : mounts
        .filter(({ path }) => !mounts.some((outer) => path.startsWith(`${outer.path}/`)))
        .flatMap((first) =>
          ordersOf(mounts.filter((one) => one !== first)).map((rest) => [first, ...rest]),
        )

/** Mounts as kata-agent does. Then the host empties its folders, from another mount namespace. */
function keepsPinnedFiles(folder: string, order: readonly Mount[]): boolean {
  const script = [
    'mount -n -t tmpfs tmpfs "$0"; cd "$0"; mkdir -p root/usr/lib root/var root/run/app',
    'mount -n --bind root root',
    ...Object.entries(LINKS).map(([path, target]) => `ln -s ${target} root${path}`),
    ...order.map(
      ({ kind, path }, at) =>
        `to=$(realpath -m root${path}); mkdir -p ${kind}${at} "$to"; echo ${path} >${kind}${at}/file; mount -n --bind ${kind}${at} "$to"`,
    ),
    `unshare --mount sh -ec 'umount -nl root; rm -rf host?/*'`,
    ...order.flatMap(({ kind, path }) =>
      kind === 'pinned' ? `grep -qsx ${path} "$(realpath -m root${path})/file" || echo lost` : [],
    ),
  ]
  return String(execFileSync('unshare', ['--mount', 'sh', '-ec', script.join('\n'), folder])) === ''
}

it.skipIf(process.getuid?.() !== 0 && !readEnvironment('CI'))(
  'the host removes no pinned file of an accepted layout, in any order that the rules admit',
  () => {
    const folder = mkdtempSync(join(tmpdir(), 'mounts-'))
    onTestFinished(() => rmSync(folder, { recursive: true }))
    const isSafe = (layout: readonly Mount[]) =>
      ordersOf(layout).every((order) => keepsPinnedFiles(folder, order))
    fc.assert(fc.property(layouts.filter(isAccepted), isSafe), { numRuns: 60 })
    // Controls: a link into the host's folder, a covered link, and a mount that a covered link moves.
    for (const [pinned = '', host = '', scratch = '/other'] of [
      ['/usr/lib/app/conf', '/lib/app'],
      ['/lib/out/app', '/usr'],
      ['/var/usr/app', '/up', '/var'],
    ]) {
      const layout: Mount[] = [
        { kind: 'pinned', path: pinned },
        { kind: 'host', path: host },
        { kind: 'scratch', path: scratch },
      ]
      expect([isSafe(layout), isAccepted(layout)], pinned).toEqual([false, false])
    }
  },
  600_000,
)
