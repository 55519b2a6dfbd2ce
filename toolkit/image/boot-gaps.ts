/**
 * Why `measure` cannot list a guest with `hardened_boot`. No reason means that all three conditions
 * of docs/how-to/reference-values.md are known to hold. Pure.
 * @module
 */
import type { Hypervisor } from '../../certs/launch/snp.ts'
import { reviewCmdlineHardening } from './extension/hardening.ts'
import { isHardenedFirmware } from './firmware/known.ts'

export type MeasuredBoot = {
  commandLine: string
  hasInitrd: boolean
  /** The command line passed the check against a recipe of `image extension`. */
  hasRecipe: boolean
}

const ACPI_GAP = 'the command line lets the kernel run the host’s ACPI bytecode'

const TDX_FIRMWARE_GAP = 'no TDX firmware is known to this tool; review the build yourself'

export function findSnpGaps(
  firmware: Uint8Array,
  hypervisor: Hypervisor,
  boot: MeasuredBoot,
): string[] {
  return [
    ...(hypervisor === 'qemu' ? [] : ['our firmware is built only for --hypervisor qemu']),
    ...(isHardenedFirmware(firmware)
      ? []
      : ['the firmware is not a known build of "eigenx-tee image firmware"']),
    ...findDiskGaps(boot),
    ...(reviewCmdlineHardening(boot.commandLine).blocksAcpiBytecode ? [] : [ACPI_GAP]),
  ]
}

/** RTMR 1 and 2 are only as good as the firmware that extends them, and we have no build for TDX. */
export function findTdxGaps(boot: MeasuredBoot, hasRtmr0: boolean): string[] {
  const coversAcpi = hasRtmr0 || reviewCmdlineHardening(boot.commandLine).blocksAcpiBytecode
  return [
    TDX_FIRMWARE_GAP,
    ...findDiskGaps(boot),
    ...(coversAcpi ? [] : [`${ACPI_GAP}, and --rtmr0 is missing`]),
  ]
}

function findDiskGaps({ commandLine, hasInitrd, hasRecipe }: MeasuredBoot): string[] {
  if (hasInitrd) return ['the initrd decides what happens after a failed disk read']
  if (!reviewCmdlineHardening(commandLine).stopsOnFailedRead)
    return ['the command line does not stop the guest after a failed or changed disk read']
  // An unsuitable kernel ignores a parameter silently. Our disk then refuses to start.
  return hasRecipe ? [] : ['without --recipe, nothing shows that the guest obeys its command line']
}
