/** `image podvm`. @module */
import { createHash } from 'node:crypto'
import * as fs from 'node:fs'
import { tmpdir } from 'node:os'
import { basename, dirname, join } from 'node:path'
import { configInvalid, isEigenxError } from '../../../sdk/errors.ts'
import { printable } from '../../../sdk/node/printable.ts'
import { runtimeWarning } from '../../../sdk/node/runtime.ts'
import { VERSION } from '../../../sdk/version.ts'
import { PEER_POD_CLASS } from '../../../sdk/wire/platforms.ts'
import type { ExitCode, Io } from '../../io.ts'
import { readPreflightImage, removeMeasurements } from '../extension/measurements.ts'
import { sha256 } from '../extension/tree.ts'
import { readBytes, readProgram, readText } from '../input.ts'
import { versionIn } from '../node-runtime.ts'
import { podVmPreflightChart } from '../preflight.ts'
import { buildPodVm, type PodVm } from './build.ts'
import { CLOUDS, type Cloud } from './clouds.ts'
import { boundedDisk, type Disk, damaged, MIB, piecesOf } from './disk.ts'
import type { Programs } from './programs.ts'
import { openDisk } from './qcow2.ts'
import { comparePodVmRecipes, type PodVmRecipe, parsePodVmRecipe } from './recipe.ts'
import { formatMeasurements, formatValues, hostsOf } from './settings.ts'
import { unpackIfArchive } from './unpack.ts'

const DISK = 'podvm.raw'
const MAX_PROGRAM_BYTES = 256 * 1024 * 1024

export type PodVmOptions = {
  cloud: Cloud
  node: string
  attestationAgent?: string | undefined
  processor?: string
  out: string
  library?: readonly string[]
  nitroTpmAttest?: string
  preflight?: string
  expect?: string
}

export async function runImagePodVm(
  io: Io,
  base: string,
  options: PodVmOptions,
  loadHelper: () => Promise<Uint8Array> = readProgram,
): Promise<ExitCode> {
  let fd: number | undefined
  const scratch = fs.mkdtempSync(join(tmpdir(), 'eigenx-podvm-'))
  try {
    const input = fs.statSync(base)
    if (!input.isFile()) throw configInvalid('podvm', `${base} is not a file`)
    const output = fs.statSync(join(options.out, DISK), { throwIfNoEntry: false })
    if (output?.ino === input.ino && output.dev === input.dev)
      throw configInvalid('podvm', `--out would replace the base image ${base}`)
    const attestationAgent =
      options.attestationAgent &&
      (await unpackIfArchive(options.attestationAgent, join(scratch, 'agent')))
    const programs = readPrograms({ ...options, attestationAgent }, await loadHelper())
    fd = fs.openSync(await unpackIfArchive(base, join(scratch, 'base')), 'r')
    return await build(io, openDisk(fileAsDisk(fd)), programs, options)
  } catch (error) {
    const { syscall, code, path = syscall === 'read' ? base : options.out } = Object(error)
    if (isEigenxError(error) || syscall === undefined) throw error
    throw configInvalid('podvm', `cannot ${syscall} ${path}: ${code}`)
  } finally {
    if (fd !== undefined) fs.closeSync(fd)
    fs.rmSync(scratch, { recursive: true, force: true })
  }
}

async function build(
  io: Io,
  base: Disk,
  programs: Programs,
  options: PodVmOptions,
): Promise<ExitCode> {
  const { cloud, out, expect, preflight } = options
  const hosts = hostsOf(cloud, options.processor)
  const expected =
    expect === undefined ? undefined : parsePodVmRecipe(readText('--expect', expect), expect)
  const busybox = preflight === undefined ? undefined : await readPreflightImage(io, preflight)
  const guest = buildPodVm(base, CLOUDS[cloud].bank, programs, CLOUDS[cloud])
  const recipe = recipeOf(cloud, base, programs, guest)
  const difference = expected && comparePodVmRecipes(recipe, expected)
  if (difference !== undefined) {
    io.out(printable(`Not reproduced: ${difference}. Nothing was written.`))
    return 1
  }
  const chart = busybox
    ? podVmPreflightChart({
        ...busybox,
        ...CLOUDS[cloud],
        hosts,
        runtimeClass: PEER_POD_CLASS,
        pcrs: guest.pcrs,
      })
    : {}
  save(out, guest, base.size, {
    'values.yaml': formatValues(cloud, hosts, guest),
    'recipe.json': `${JSON.stringify(recipe, null, 2)}\n`,
    ...Object.fromEntries(Object.entries(chart).map(([name, text]) => [`preflight/${name}`, text])),
    'measurements.toml': formatMeasurements(cloud, hosts, guest),
  })

  io.out(printable(`Wrote ${DISK}, measurements.toml, values.yaml and recipe.json to ${out}`))
  io.out(`Base   ${recipe.inputs.base}`)
  io.out(`PCR 4  ${guest.pcrs.pcr4}`)
  const { snp, microcode } = hosts.minimumTcb
  io.out(
    `Hosts  ${hosts.instanceTypes[0]}: ${hosts.processor}, with a TCB of at least snp ${snp} and microcode ${microcode}`,
  )
  const confirm = busybox ? `install the chart ${join(out, 'preflight')}` : 'build with --preflight'
  io.out(printable(`The PCRs are computed. To confirm them in your cloud, ${confirm}.`))
  if (expected) io.out('Reproduced the expected podVM.')
  if (hosts.warning) io.err(`Warning: ${hosts.warning}`)
  const version = versionIn(programs.node)
  const outdated = version && runtimeWarning(version)
  if (outdated) io.err(`Warning: In the podVM, ${outdated}.`)
  if (!guest.isHardened)
    io.err(
      printable(
        `Warning: The entry lacks hardened_boot, because Linux ${guest.kernel} cannot stop the guest at a failed disk read. Use a base with Linux 6.12 or later.`,
      ),
    )
  return 0
}

function readPrograms(options: PodVmOptions, helper: Uint8Array): Programs {
  const { cloud, attestationAgent, nitroTpmAttest, library = [] } = options
  const { hasNitroTpm, hasParavisor } = CLOUDS[cloud]
  if (hasParavisor && attestationAgent === undefined)
    throw configInvalid('podvm', `--cloud ${cloud} needs --attestation-agent`)
  if (hasNitroTpm !== (nitroTpmAttest !== undefined))
    throw configInvalid(
      'podvm',
      `--cloud ${cloud} ${hasNitroTpm ? 'needs' : 'takes no'} --nitro-tpm-attest`,
    )
  const read = (flag: string, path: string): Buffer => readBytes(flag, path, MAX_PROGRAM_BYTES)
  const libraries = new Map(
    library
      .map((path) => [basename(path), read('--library', path)] as const)
      .sort(([a], [b]) => (a < b ? -1 : 1)),
  )
  if (libraries.size < library.length)
    throw configInvalid('podvm', '--library names a library twice')
  return {
    helper: Buffer.from(helper),
    node: read('--node', options.node),
    libraries,
    attestationAgent:
      attestationAgent === undefined ? undefined : read('--attestation-agent', attestationAgent),
    nitroTpmAttest:
      nitroTpmAttest === undefined ? undefined : read('--nitro-tpm-attest', nitroTpmAttest),
  }
}

function fileAsDisk(fd: number): Disk {
  return boundedDisk('the file', fs.fstatSync(fd).size, (offset, length) => {
    const bytes = Buffer.allocUnsafe(length)
    if (fs.readSync(fd, bytes, 0, length, offset) < length)
      throw damaged('the file changed while it was read')
    return bytes
  })
}

function recipeOf(cloud: Cloud, base: Disk, programs: Programs, guest: PodVm): PodVmRecipe {
  const baseHash = createHash('sha256')
  for (const [piece] of piecesOf(base)) baseHash.update(piece)
  const inputs = {
    base: baseHash.digest('hex'),
    helper: sha256(programs.helper),
    node: sha256(programs.node),
    ...(programs.attestationAgent && { 'attestation-agent': sha256(programs.attestationAgent) }),
    ...(programs.nitroTpmAttest && { 'nitro-tpm-attest': sha256(programs.nitroTpmAttest) }),
    ...Object.fromEntries(
      [...programs.libraries].map(([name, bytes]) => [`library:${name}`, sha256(bytes)]),
    ),
  }
  const { rootHash, cmdline, pcrs } = guest
  return { format: 1, version: VERSION, cloud, inputs, root_hash: rootHash, cmdline, pcrs }
}

/** An interrupted run leaves no measurements beside a disk that they do not describe. */
function save(out: string, guest: PodVm, size: number, texts: Record<string, string>): void {
  fs.mkdirSync(out, { recursive: true })
  const draft = join(out, `${DISK}.${process.pid}.new`)
  const fd = fs.openSync(draft, 'wx')
  const zeros = Buffer.alloc(MIB)
  try {
    fs.ftruncateSync(fd, size)
    for (const [piece, offset] of guest.pieces()) {
      if (zeros.equals(piece)) continue
      for (let done = 0; done < piece.length; )
        done += fs.writeSync(fd, piece, done, piece.length - done, offset + done)
    }
    removeMeasurements(out)
    fs.renameSync(draft, join(out, DISK))
  } finally {
    fs.closeSync(fd)
    fs.rmSync(draft, { force: true })
  }
  for (const [name, text] of Object.entries(texts)) {
    fs.mkdirSync(dirname(join(out, name)), { recursive: true })
    fs.writeFileSync(join(out, name), text)
  }
}
