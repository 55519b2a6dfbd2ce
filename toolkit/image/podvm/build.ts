/**
 * Turns the Cloud API Adaptor's podVM into a hardened guest. Only the EFI partition changes: its UKI gets
 * a further initrd archive and further parameters. The command line has the root's dm-verity hash, so
 * PCR 4 covers the whole guest. Pure, apart from reading the base.
 * @module
 */
import { quote } from '../../../policy/findings.ts'
import { MAX_CMDLINE_LENGTH } from '../extension/hardening.ts'
import type { CloudProfile } from './clouds.ts'
import { encodeCpio } from './cpio.ts'
import { type Disk, damaged, piecesOf, unknownLayout } from './disk.ts'
import { encodeEsp, readBootFile } from './fat.ts'
import { readPartitions } from './gpt.ts'
import { type CloudNetwork, guestFiles, PODVM_TARGET } from './guest-files.ts'
import { INIT, initrdFiles } from './initrd.ts'
import { isKnownParameter, REQUIRED_PARAMETERS, splitParameters } from './launcher.ts'
import { checkPrograms, type Programs } from './programs.ts'
import { encodeUki, extendUki, measureUki, type Pcrs, parseUki, textOf, type Uki } from './uki.ts'
import { verifyRoot } from './verity.ts'

const ADDED_PARAMETERS = [
  ...REQUIRED_PARAMETERS,
  `rdinit=${INIT}`,
  `systemd.unit=${PODVM_TARGET}`,
  'systemd.verity_root_options=panic-on-corruption',
  // systemd would otherwise extend the listed PCRs.
  'systemd.tpm2_measured_os=0',
  'quiet',
]

export type PodVm = {
  rootHash: string
  /** The release of the base's kernel, such as 6.12.0-1-generic. */
  kernel: string
  cmdline: string
  pcrs: Pcrs
  /** False if the kernel is too old to stop at a failed read. */
  isHardened: boolean
  /** The new disk, as pieces with their offsets. The rest is zero. */
  pieces: () => Iterable<[Uint8Array, number]>
}

/** @throws EigenxError CONFIG_INVALID */
export function buildPodVm(
  base: Disk,
  bank: CloudProfile['bank'],
  programs: Programs,
  network?: CloudNetwork,
): PodVm {
  checkPrograms(programs)
  const { esp, root, hashes } = readPartitions(base)
  const stock = parseUki(readBootFile(esp))
  const { rootHash, cmdline } = composeCmdline(stock)
  // systemd finds both partitions by the halves of the root hash.
  if (root.uuid + hashes.uuid !== rootHash)
    throw damaged('the root hash on the command line does not name its partitions')
  const table = verifyRoot(root, hashes, rootHash)
  const kernel = textOf(stock, '.uname')
  const [major = 0, minor = 0] = kernel.split('.').map((part) => Number.parseInt(part, 10))
  const stopsOnFailedRead = major > 6 || (major === 6 && minor >= 12)

  const files = guestFiles(programs, network)
  const archive = encodeCpio(initrdFiles(files, { table, stopsOnFailedRead }))
  const uki = extendUki(stock, cmdline, archive)
  const partition = encodeEsp(esp.size, encodeUki(uki))
  function* pieces(): Generator<[Uint8Array, number]> {
    yield* piecesOf(base, 0, esp.offset)
    let at = esp.offset
    for (const part of partition) {
      yield [part, at]
      at += part.length
    }
    yield* piecesOf(base, esp.offset + esp.size)
  }
  const pcrs = measureUki(uki, bank)
  return { rootHash, kernel, cmdline, pcrs, isHardened: stopsOnFailedRead, pieces }
}

function composeCmdline(stock: Uki): { rootHash: string; cmdline: string } {
  for (const [, variant = ''] of textOf(stock, '.osrel').matchAll(/^VARIANT_ID=["']?([\w.-]+)/gm))
    if (variant !== 'production') throw unknownLayout(`it is the variant ${quote(variant)}`)
  const parameters = splitParameters(textOf(stock, '.cmdline'))
  if (parameters.includes(`rdinit=${INIT}`))
    throw unknownLayout('it is already an output of "image podvm"')
  const unknown = parameters.find((parameter) => !isKnownParameter(parameter))
  if (unknown !== undefined) throw unknownLayout(`its kernel command line has ${quote(unknown)}`)
  const [rootHash, ...more] = parameters.flatMap((one) => /^roothash=(.*)/.exec(one)?.[1] ?? [])
  if (rootHash === undefined || more.length > 0)
    throw unknownLayout('its kernel command line does not have exactly one roothash=')
  const cmdline = [...parameters, ...ADDED_PARAMETERS].join(' ')
  if (cmdline.length > MAX_CMDLINE_LENGTH)
    throw unknownLayout('its kernel command line is too long')
  return { rootHash, cmdline }
}
