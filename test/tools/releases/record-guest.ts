/** Records the formats that came with the extension disk and volumes, for `record.ts`. @module */
import { cpSync, mkdirSync, readFileSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import type { Recording } from './record-network.ts'

/** Imports a file of the release's checkout. */
type Load = (path: string) => Promise<Record<string, CallableFunction & string>>

/** The recipe and drop-in of a disk, and the kernel command line that boots it. */
export async function recordExtension(
  { devnet, write, cli }: Recording,
  load: Load,
): Promise<void> {
  const at = (name: string): string => join(devnet.folder, 'extension', name)
  const { COCO, KATA_CONFIG, cmdlineOf } = await load('test/toolkit/image/extension-kit.ts')
  const { makeElf, writeFiles } = await load('test/toolkit/image/kit.ts')
  writeFiles?.(at('coco'), COCO)
  writeFiles?.(at('.'), { '/node': makeElf?.(), '/kata.toml': KATA_CONFIG })
  const inputs = '--coco coco --node node --kata-config kata.toml'
  await cli(`image extension ${inputs} --install-path /opt/eigenx-coco.img --out out`, 'extension')
  // No tool reads the disk, and it holds the whole helper.
  rmSync(at('out/eigenx-coco.img'))
  write('extension/cmdline', cmdlineOf?.(readFileSync(at('out/50-eigenx.toml'), 'utf8')))
}

/** The release folder of a pod with a persistent volume. */
export async function recordVolumeRelease(
  { devnet, write, cli }: Recording,
  example: string,
): Promise<void> {
  const pod = readFileSync(example, 'utf8').replace(
    'postgres:17',
    `postgres@sha256:${'17'.repeat(32)}`,
  )
  mkdirSync(join(devnet.folder, 'volume'))
  write('volume/pod.yaml', pod)
  write('volume/eigenx.toml', devnet.app.initdata.data['eigenx.toml'] ?? '')
  write('volume/image.json', '{"config":{"Cmd":["postgres"]}}')
  await cli('secrets set DB_PASSWORD ../plaintext', 'volume')
  const image = `--image-config ${/image: (.+)/.exec(pod)?.[1]}=image.json`
  await cli(`release prepare pod.yaml --config eigenx.toml --out release ${image}`, 'volume')
}

/**
 * Release folders in `branches`: `ours` and `theirs` descend from `base`, `unmerged` is what git
 * makes of the two, and `merged` is the result of `secrets merge`.
 */
export async function recordBranches(
  { devnet, write, cli }: Recording,
  recipient: string,
): Promise<void> {
  const at = (name: string): string => join(devnet.folder, 'branches', name)
  const secrets = (branch: string, line: string): Promise<string> =>
    cli(`secrets ${line} --release branches/${branch}`)
  const fork = (from: string, to: string): void => cpSync(at(from), at(to), { recursive: true })
  mkdirSync(at('.'))
  for (const name of ['KEPT', 'REMOVED']) await secrets('base', `set ${name} plaintext --app-only`)
  for (const branch of ['ours', 'theirs']) fork('base', branch)
  await secrets('ours', 'set OURS plaintext --app-only')
  await secrets('ours', `add-recipient ${recipient}`)
  await secrets('theirs', 'set THEIRS plaintext --app-only')
  await secrets('theirs', 'rm REMOVED')
  fork('ours', 'unmerged')
  const lines = ['ours', 'theirs'].map((branch) => readFileSync(at(`${branch}/secrets.jwe`)))
  write('branches/unmerged/secrets.jwe', Buffer.concat(lines))
  fork('unmerged', 'merged')
  await secrets('merged', 'merge')
}
