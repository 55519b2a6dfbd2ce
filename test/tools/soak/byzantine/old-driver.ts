/** The epoch node of an earlier version, from git history, for a simulation on twins. */
import { execFileSync } from 'node:child_process'
import { mkdtempSync, realpathSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, relative, resolve } from 'node:path'
import { build, type Plugin } from 'esbuild'
import { ROOT } from '../../../kit/child.ts'
import type { Driver } from '../../../kms/epoch/world.ts'
import { twinOf } from '../../../twin/swap.ts'

/** The rest, such as the curves and the class of errors, is shared with the simulation. */
const OLD_FOLDERS = ['kms', 'sdk/protocol']

function shareTheRest(folder: string): Plugin {
  return {
    name: 'share the rest',
    setup: ({ onResolve }) =>
      onResolve({ filter: /^[.@]/ }, ({ path, importer }) => {
        if (!importer.startsWith(folder)) return undefined
        const present = join(ROOT, relative(folder, importer))
        const file = twinOf(path, present) ?? (path.startsWith('.') && resolve(present, '..', path))
        if (!file || OLD_FOLDERS.some((old) => file.startsWith(join(ROOT, old)))) return undefined
        return { path: file, external: true }
      }),
  }
}

/** Needs a clone with history. */
export async function loadOldDriver(commit: string): Promise<Driver> {
  const folder = realpathSync(mkdtempSync(join(tmpdir(), 'eigenx-tee-driver-')))
  const [archive, outfile] = [join(folder, 'source.tar'), join(folder, 'driver.ts')]
  try {
    execFileSync('git', ['archive', '--output', archive, commit, ...OLD_FOLDERS], { cwd: ROOT })
    execFileSync('tar', ['-xf', archive], { cwd: folder })
    await build({
      entryPoints: [join(folder, 'kms/epoch/driver.ts')],
      bundle: true,
      platform: 'node',
      format: 'esm',
      nodePaths: [join(ROOT, 'node_modules')],
      plugins: [shareTheRest(folder)],
      outfile,
    })
    return await import(outfile)
  } finally {
    rmSync(folder, { recursive: true })
  }
}
