/** The test's side of `access-pod.ts`. @module */
import { mkdir } from 'node:fs/promises'
import { join } from 'node:path'
import { build } from 'esbuild'
import { ROOT } from '../kit/child.ts'
import { run } from '../kit/installed.ts'
import { RELEASES } from '../kit/releases.ts'

/**
 * The containers' program, with the SDK of the first release, from git history, and that of the packed package.
 * @param project - Has the package installed.
 */
export async function bundleAccessProbe(project: string): Promise<string> {
  const first = join(project, 'first-release')
  await mkdir(first)
  await run('git', ['archive', '--output', join(first, 'sdk.tar'), RELEASES[0], 'sdk'], ROOT)
  await run('tar', ['-xf', 'sdk.tar'], first)
  const contents = `
import * as first from './first-release/sdk/client/client.ts'
import * as today from 'eigenx-tee'
import { probeListed, probeUnlisted } from ${JSON.stringify(join(ROOT, 'test/boot/access-probe.ts'))}
await (process.argv[2] === 'listed' ? probeListed : probeUnlisted)([first, today])`
  const { outputFiles } = await build({
    stdin: { contents, resolveDir: project },
    nodePaths: [join(ROOT, 'node_modules')],
    bundle: true,
    minify: true,
    format: 'esm',
    platform: 'node',
    write: false,
  })
  return outputFiles[0]?.text ?? ''
}

/** The statuses are those of `REQUESTS` in `access-probe.ts`, whose last is for /health. */
export const expectedAccess = (mnemonic: string): object => ({
  listed: {
    uid: 65_532,
    writes: ['EROFS', 'EROFS'],
    before: [mnemonic, mnemonic],
    after: [mnemonic, mnemonic],
  },
  unlisted: {
    errors: ['AGENT_UNREACHABLE', 'METHOD_DISABLED'],
    rest: 'none none none none none',
    helper: '403 403 403 403 200',
    portsWithKey: [],
  },
})
