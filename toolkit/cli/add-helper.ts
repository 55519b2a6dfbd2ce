/** `image add-helper`. @module */
import { readFile, stat } from 'node:fs/promises'
import { printable } from '../../sdk/node/printable.ts'
import { readProgram } from '../image/input.ts'
import { installHelper } from '../image/install.ts'
import { NITRO_PROGRAM } from '../image/nitro-tpm.ts'
import type { AnchorChoice } from '../image/podvm-drop-ins.ts'
import { invalidImage, MAX_BINARY_BYTES, Rootfs } from '../image/rootfs.ts'
import type { ExitCode, Io } from '../io.ts'
import { printReport } from './check-image.ts'

type Options = { node?: string; anchor?: AnchorChoice; nitroTpmAttest?: string }

export async function addHelper(io: Io, folder: string, options: Options): Promise<ExitCode> {
  if (!(await stat(folder).catch(() => undefined))?.isDirectory())
    throw invalidImage(`${folder} is not a folder`, 'Unpack the image’s root file system first.')
  const root = new Rootfs(folder)
  const { programs, changes, warnings, report } = installHelper(root, {
    node: await readBinary('--node', options.node),
    nitroTpmAttest: await readBinary('--nitro-tpm-attest', options.nitroTpmAttest),
    program: await readProgram(),
    anchor: options.anchor,
  })
  for (const path of programs) io.out(`${path}  ${((root.size(path) ?? 0) / 1e6).toFixed(1)} MB`)
  for (const change of changes) io.out(printable(change))
  if (report !== undefined) printReport(io, report)
  for (const warning of warnings) io.err(printable(`Warning: ${warning}`))
  const isNitroBroken = programs.includes(NITRO_PROGRAM) && report?.anchors.nitro_tpm !== undefined
  return report?.helper.problems.length || isNitroBroken ? 1 : 0
}

async function readBinary(flag: string, path: string | undefined): Promise<Buffer | undefined> {
  if (path === undefined) return undefined
  const found = await stat(path).catch(() => undefined)
  if (!found?.isFile() || found.size > MAX_BINARY_BYTES)
    throw invalidImage(`${flag} ${path} is not a file of at most 1 GiB`)
  return await readFile(path)
}
