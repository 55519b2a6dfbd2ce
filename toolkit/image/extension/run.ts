/** `image extension` and `image check --cmdline`. @module */
import * as fs from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, isAbsolute, join, relative, resolve } from 'node:path'
import { refusal } from '../../../policy/findings.ts'
import { parseImageReference } from '../../../policy/image.ts'
import type { Finding } from '../../../policy/types.ts'
import { CDI_KERNEL_PARAMETER } from '../../../policy/volume-device.ts'
import { isEigenxError } from '../../../sdk/errors.ts'
import { printable } from '../../../sdk/node/printable.ts'
import { runtimeWarning } from '../../../sdk/node/runtime.ts'
import { VERSION } from '../../../sdk/version.ts'
import type { ExitCode, Io } from '../../io.ts'
import { saveOnlyLayer } from '../../oci/image.ts'
import { FIRMWARE_FILE, isHardenedFirmware } from '../firmware/known.ts'
import { readBytes, readProgram, readText } from '../input.ts'
import { versionIn } from '../node-runtime.ts'
import { MAX_BINARY_BYTES } from '../rootfs.ts'
import { checkCmdline } from './cmdline.ts'
import { addHelperFiles } from './contents.ts'
import { copiedFiles } from './dependencies.ts'
import { type Verity, writeDisk } from './disk.ts'
import { encodeErofs } from './erofs.ts'
import { DISK_PARAMETER, reviewCmdlineHardening } from './hardening.ts'
import {
  checkRuntimeClass,
  DROP_IN_FILE,
  findHotPlugSettings,
  findReplacedSettings,
  isForTdx,
  type KataConfig,
  makeDropIn,
  parseKataConfig,
  requiredParameters,
} from './kata-config.ts'
import {
  checkMeasureOptions,
  type MeasureOptions,
  removeMeasurements,
  writeMeasurements,
} from './measurements.ts'
import { readTree } from './read-tree.ts'
import { compareRecipes, parseRecipe, type Recipe } from './recipe.ts'
import { type Content, invalidInput, sha256, splitPath, type Tree } from './tree.ts'

const DISK = 'eigenx-coco.img'
const REGISTRY = 'docker://'
const MAX_FIRMWARE_BYTES = 16 * 1024 * 1024

type BuildOptions = MeasureOptions & {
  coco: string
  node: string
  out: string
  add?: readonly string[]
  installPath?: string
  expect?: string
  firmware?: string
  allowAcpi?: boolean
}
export type References = { recipe?: string | undefined; kataConfig?: string | undefined }

export async function buildExtension(
  io: Io,
  options: BuildOptions,
  loadProgram: () => Promise<Uint8Array> = readProgram,
): Promise<ExitCode> {
  const scratch = fs.mkdtempSync(join(tmpdir(), 'eigenx-extension-'))
  try {
    return await build(io, options, scratch, await loadProgram())
  } catch (error) {
    const { syscall, code, path = options.out } = Object(error)
    if (isEigenxError(error) || syscall === undefined) throw error
    throw invalidInput(`cannot ${syscall} ${path}: ${code}`)
  } finally {
    fs.rmSync(scratch, { recursive: true, force: true })
  }
}

async function build(
  io: Io,
  options: BuildOptions,
  scratch: string,
  program: Uint8Array,
): Promise<ExitCode> {
  const { out, installPath = resolve(out, DISK) } = options
  if (!isAbsolute(installPath)) throw invalidInput('--install-path must be an absolute path')
  if (relative(options.coco, out).split(/[\\/]/)[0] !== '..')
    throw invalidInput('--out must not be inside --coco: the next build would contain this one')
  checkMeasureOptions(options)
  const configText = readText('--kata-config', options.kataConfig)
  const config = parseKataConfig(configText)
  checkRuntimeClass(config)
  const firmware =
    options.firmware === undefined ? undefined : readFirmware(options.firmware, config)
  const expected = options.expect === undefined ? undefined : readRecipe('--expect', options.expect)
  const added = parseAdded(options.add ?? [])
  const node = readBytes('--node', options.node, MAX_BINARY_BYTES)
  const tree = await readTree(await locate(options.coco, scratch), join(scratch, 'contents'))
  const coco = tree.digest()
  const problem = addHelperFiles(tree, { node, program, added })
  if (problem !== undefined) {
    io.out(printable(`No disk was written, because the guest would be unsafe: ${problem}.`))
    return 1
  }

  fs.mkdirSync(out, { recursive: true })
  removeMeasurements(out)
  const verity = saveDisk(tree, join(out, DISK))
  const extra = [
    ...[...added].map(([path, content]) => [`add:${path}`, sha256(content)]),
    ...copiedFiles(tree, added).map(([path, content]) => [`coco:${path}`, sha256(content)]),
  ]
  const recipe: Recipe = {
    format: 1,
    version: VERSION,
    inputs: { coco, node: sha256(node), helper: sha256(program), ...Object.fromEntries(extra) },
    kata_config: sha256(Buffer.from(configText)),
    ...(firmware && { firmware: sha256(firmware) }),
    verity,
    kernel_params: [...requiredParameters(verity), DISK_PARAMETER],
  }
  const { allowAcpi } = options
  const boot = { allowAcpi, firmware: firmware && join(dirname(installPath), FIRMWARE_FILE) }
  if (firmware) fs.writeFileSync(join(out, FIRMWARE_FILE), firmware)
  const dropIn = makeDropIn(config, installPath, verity, boot)
  fs.writeFileSync(join(out, DROP_IN_FILE), dropIn)
  fs.writeFileSync(join(out, 'recipe.json'), `${JSON.stringify(recipe, null, 2)}\n`)
  io.out(printable(`Wrote ${DISK}, ${DROP_IN_FILE} and recipe.json to ${out}`))
  io.out(printable(`Every node needs the disk at ${installPath}`))
  if (firmware) io.out(printable(`Every node needs the firmware at ${boot.firmware}`))
  for (const setting of findReplacedSettings(config))
    io.out(`The drop-in overrides --kata-config with ${setting}, which the measurements assume.`)
  io.out(`Root hash  ${verity.root_hash}`)

  const version = versionIn(node)
  const outdated = version && runtimeWarning(version)
  if (outdated) io.err(`Warning: In the disk, ${outdated}.`)
  if (!firmware && !isForTdx(config))
    io.err(
      'Warning: Without --firmware, the guest is not hardened. Build it with "eigenx-tee image firmware".',
    )
  if (allowAcpi)
    io.err(
      'Warning: With --allow-acpi, the host’s ACPI bytecode runs in the guest and can read its keys.',
    )
  else
    for (const setting of findHotPlugSettings(config))
      io.err(
        `Warning: ${setting} in --kata-config relies on ACPI hot plug, which the drop-in turns off.`,
      )
  if (config.hypervisor.qemu.guest_extension_images.some(({ name }) => name !== 'coco'))
    io.err('Warning: --kata-config has further extensions, which "image check --cmdline" refuses.')
  if (expected !== undefined && reportComparison(io, recipe, expected) !== 0) return 1
  const { kataVersion } = options
  if (kataVersion === undefined) return 0
  const guest = { configText, dropIn, baseVerity: config.baseVerity, verity, firmware }
  const findings = await writeMeasurements(io, out, guest, { ...options, kataVersion })
  for (const finding of findings) io.out(describeFinding(finding))
  if (findings.length === 0) return 0
  io.out('Nothing was measured: this command line does not qualify for enforces_initdata = true.')
  return 1
}

function readFirmware(path: string, config: KataConfig): Buffer {
  if (isForTdx(config))
    throw invalidInput('--firmware is for SEV-SNP, but --kata-config is for TDX')
  const bytes = readBytes('--firmware', path, MAX_FIRMWARE_BYTES)
  if (isHardenedFirmware(bytes)) return bytes
  throw invalidInput(
    `--firmware ${path} is not a known build of our firmware`,
    'Build it with "eigenx-tee image firmware".',
  )
}

/** @returns The folder or archive, downloaded if `source` names an image in a registry. */
async function locate(source: string, scratch: string): Promise<string> {
  if (!source.startsWith(REGISTRY)) return source
  const reference = parseImageReference(source.slice(REGISTRY.length))
  if (reference === undefined) throw invalidInput(`--coco ${source} is not an image reference`)
  await saveOnlyLayer(reference, join(scratch, 'layer'))
  return join(scratch, 'layer')
}

function reportComparison(io: Io, recipe: Recipe, expected: Recipe): ExitCode {
  const difference = compareRecipes(recipe, expected)
  if (recipe.kata_config !== expected.kata_config)
    io.err('Warning: --kata-config differs from the expected one. It is not part of the disk.')
  io.out(difference ? printable(`Not reproduced: ${difference}.`) : 'Reproduced the expected disk.')
  return difference ? 1 : 0
}

/** Renames, because running guests may have the old file open. */
function saveDisk(tree: Tree, file: string): Verity {
  const draft = `${file}.${process.pid}.new`
  const fd = fs.openSync(draft, 'w')
  try {
    const verity = writeDisk(encodeErofs(tree.root), (bytes, offset) => {
      for (let done = 0; done < bytes.length; )
        done += fs.writeSync(fd, bytes, done, bytes.length - done, offset + done)
    })
    fs.renameSync(draft, file)
    return verity
  } finally {
    fs.closeSync(fd)
    fs.rmSync(draft, { force: true })
  }
}

/** Sorted, so that the order of the options has no effect. */
function parseAdded(pairs: readonly string[]): Map<string, Content> {
  const added = new Map<string, Content>()
  for (const pair of pairs) {
    const [, target, file] = /^([^=]+)=(.+)$/s.exec(pair) ?? []
    if (target === undefined || file === undefined)
      throw invalidInput(`--add ${pair} is not of the form PATH=FILE`)
    const [path, found] = [splitPath(target).join('/'), fs.statSync(file)]
    if (!found.isFile()) throw invalidInput(`--add: ${file} is not a file`)
    if (added.has(path)) throw invalidInput(`--add names ${path} twice`)
    added.set(path, { file, offset: 0, length: found.size })
  }
  return new Map([...added].sort(([a], [b]) => (a < b ? -1 : 1)))
}

export function runCmdlineCheck(
  io: Io,
  file: string,
  references: References & { firmware?: string | undefined },
): ExitCode {
  // Trim only what the shell's "$(cat FILE)" trims: the checked line must be the measured one.
  const line = readBytes('--cmdline', file)
    .toString('latin1')
    .replace(/(?<!\n)\n+$/, '')
  const findings = findCmdlineProblems(line, references)
  const gaps = findHardeningGaps(line, references.firmware)
  for (const finding of findings) io.out(describeFinding(finding))
  if (!line.split(' ').includes(CDI_KERNEL_PARAMETER))
    io.err(
      `Warning: Without ${CDI_KERNEL_PARAMETER}, a pod with a persistent volume starts on an empty, read-only folder.`,
    )
  io.out(
    findings.length > 0
      ? 'This command line does not qualify for enforces_initdata = true.'
      : 'This command line boots Kata’s base image with the recipe’s disk. Its measurement qualifies for enforces_initdata = true.',
  )
  if (findings.length > 0) return 1
  for (const gap of gaps) io.out(`Not known to be hardened: ${gap}.`)
  if (gaps.length === 0)
    io.out(
      'With Kata’s kernel and no initrd, the guest is hardened: its firmware starts only hashed files, a failed read stops it, and it runs no ACPI bytecode.',
    )
  return 0
}

function findHardeningGaps(line: string, firmware: string | undefined): string[] {
  const { stopsOnFailedRead, blocksAcpiBytecode } = reviewCmdlineHardening(line)
  const gaps = []
  if (firmware === undefined) gaps.push('the firmware was not checked; pass --firmware')
  else if (!isHardenedFirmware(readBytes('--firmware', firmware, MAX_FIRMWARE_BYTES)))
    gaps.push('the firmware is not a known build of "eigenx-tee image firmware"')
  if (!stopsOnFailedRead) gaps.push('a failed read of the extension disk does not stop the guest')
  if (!blocksAcpiBytecode) gaps.push('the host’s ACPI bytecode runs in the guest')
  return gaps
}

export function findCmdlineProblems(line: string, { recipe, kataConfig }: References): Finding[] {
  if (recipe === undefined || kataConfig === undefined)
    throw invalidInput('checking a kernel command line requires both --recipe and --kata-config')
  const { baseVerity } = parseKataConfig(readText('--kata-config', kataConfig))
  const { verity, kernel_params } = readRecipe('--recipe', recipe)
  const findings = checkCmdline(line, baseVerity, verity)
  if (line.includes(DISK_PARAMETER) && !kernel_params.includes(DISK_PARAMETER))
    findings.push(
      refusal(
        'PARAMETER_VALUE',
        DISK_PARAMETER,
        'The recipe’s disk is older than 0.4.0, and does not stop the guest on a failed read. Build it again.',
      ),
    )
  return findings
}

export function describeFinding({ code, path, message }: Finding): string {
  return `${code}  ${printable(path)}\n  ${printable(message)}`
}

function readRecipe(flag: string, path: string): Recipe {
  return parseRecipe(readText(flag, path), path)
}
