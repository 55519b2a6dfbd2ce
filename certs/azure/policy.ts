/**
 * The appraisal policy for Azure confidential VMs, above the hardware: its rules and their options.
 *
 * Anyone with such hardware can run a paravisor whose vTPM signs arbitrary PCRs. So a vTPM is
 * trusted only under a known paravisor, identified by its ID block key on SNP and its MRTD on TDX.
 *
 * Only the vTPM's PCRs identify the kernel, command line and root file system. Without a list of
 * images, an operator accepts any.
 *
 * Callers must also pass `claims.hardware` to `appraiseSnp` or `appraiseTdx`.
 * @module
 */
import * as z from 'zod'
import { bytesToHex, equalBytes, isZero } from '../../sdk/bytes.ts'
import {
  appraise,
  flag,
  hexBytes,
  listOf,
  optionsOf,
  type PolicyOf,
  rulesFrom,
} from '../evidence/appraisal.ts'
import { imageFields, isWindow, strongest, WINDOW_ORDER } from '../evidence/images.ts'
import type { Check } from '../evidence/types.ts'
import type { AzureGuest } from './types.ts'
import { isUserDataOf } from './vtpm.ts'

/** Guest software can reset PCRs 16 and 23 at any time; 17 to 22 are for dynamic launch. */
const PCRS = [0, 1, 2, 3, 4, 5, 6, 7, 9, 10, 11, 12, 13, 14, 15] as const

/**
 * systemd-stub measures system extensions from the host-writable EFI partition here. For an image
 * that enforces initdata it must be zero unless the entry lists it.
 */
const SYSEXT_PCR = 13

const register = hexBytes(32).optional()
const registers = Object.fromEntries(PCRS.map((index) => [`pcr${index}`, register])) as {
  [K in `pcr${(typeof PCRS)[number]}`]: typeof register
}
const image = z
  .strictObject({ ...registers, ...imageFields, requireSecureBoot: z.literal(false).optional() })
  .refine(isWindow, WINDOW_ORDER)
  // PCR 4 covers the boot loader, 9 a separate kernel and initrd, 11 a unified kernel image, and 12
  // the command line.
  .refine(
    ({ enforcesInitdata, pcr4, pcr9, pcr11, pcr12 }) =>
      !enforcesInitdata ||
      (pcr4 !== undefined && pcr12 !== undefined && (pcr9 !== undefined || pcr11 !== undefined)),
    {
      message: 'enforces_initdata needs pcr4, pcr12, and pcr9 or pcr11',
      path: ['enforcesInitdata'],
    },
  )
  // UEFI drivers and option ROMs run before the boot loader, and only PCR 2 shows them.
  .refine(({ hardenedBoot, pcr2 }) => !hardenedBoot || pcr2 !== undefined, {
    message: 'hardened_boot needs pcr2',
    path: ['hardenedBoot'],
  })
  // Without Secure Boot, only the PCRs keep other programs out of the boot.
  .refine(
    ({ requireSecureBoot, enforcesInitdata, pcr2 }) =>
      requireSecureBoot !== false || (enforcesInitdata && pcr2 !== undefined),
    {
      message: 'require_secure_boot = false needs enforces_initdata and pcr2',
      path: ['requireSecureBoot'],
    },
  )
  .refine((entry) => registersOf(entry).size > 0, { message: 'expected at least one register' })
/** Every PCR that the entry lists must match. */
export type AllowedAzureImage = z.output<typeof image>

type Paravisors = Readonly<Record<'idKeyDigests' | 'mrtds', readonly Uint8Array[]>>

const imagesOption = { images: listOf(image, 1024) }

const rule = rulesFrom<AzureGuest>()
const vmRule = rulesFrom<AzureGuest>('Microsoft, CVM guest attestation design')

export const AZURE_RULES = [
  rule('azure.policy.paravisor', {
    idKeyDigests: listOf(hexBytes(48), 64),
    mrtds: listOf(hexBytes(48), 256),
  }).evaluate((policy, claims) => {
    const { what, value, allowed } = paravisorOf(claims, policy)
    return {
      ...(allowed.length === 0 ? {} : { passed: isKnownParavisor(claims, policy) }),
      inputs: { [what]: value, allowed: allowed.length },
      message: `the paravisor is not one that this operator knows, by its ${what}`,
    }
  }),
  // Microsoft's container groups have the digest of their policy there, and a group's creator
  // chooses its REPORT_DATA.
  vmRule('azure.policy.host-data', {}).evaluate((_, { hardware }) =>
    hardware.tee === 'snp'
      ? {
          passed: isZero(hardware.hostData),
          inputs: { hostData: hardware.hostData },
          message: 'the report is not of a confidential VM: those are launched without host data',
        }
      : { inputs: { tee: hardware.tee } },
  ),
  vmRule('azure.policy.tpm-enabled', {}).evaluate((_, { vm }) => ({
    passed: vm.tpmEnabled,
    inputs: { vm: vm.id },
    message: 'the vTPM of the VM is switched off',
  })),
  rule('azure.policy.secure-boot', {
    requireSecureBoot: flag(true),
    ...imagesOption,
  }).evaluate(({ requireSecureBoot, images }, claims) => {
    const { secureBoot } = claims.vm
    // The exemption must be in the entry whose guarantees the grant relies on.
    const required =
      requireSecureBoot && findAzureImage(claims, images)?.requireSecureBoot !== false
    return {
      passed: secureBoot || !required,
      inputs: { secureBoot, required },
      message: 'the VM was started without secure boot',
      hint: 'Its PCRs must match an image that is listed with require_secure_boot = false, as `image podvm` writes it: docs/how-to/azure.md.',
    }
  }),
  rule('azure.policy.console', {
    allowConsole: flag(true),
  }).evaluate(({ allowConsole: allowed }, { vm: { consoleEnabled: console } }) => ({
    passed: !console || allowed,
    inputs: { console, allowed },
    message: 'the VM has a serial console',
  })),
  rule('azure.policy.fresh-report', {
    requireFreshReport: flag(false),
  }).evaluate(({ requireFreshReport }, { userData, vtpm: { nonce } }) => ({
    ...(requireFreshReport ? { passed: isUserDataOf(userData, nonce) } : {}),
    inputs: { userData, nonce },
    message: 'the hardware report was not made for this request',
    hint: 'Update the guest components of the image: their evidence must have version 2.',
  })),
  rule('azure.policy.pcrs', imagesOption).evaluate(({ images }, claims) => {
    const listed = new Set(images.flatMap((entry) => [...registersOf(entry).keys()]))
    const values = [...listed]
      .sort((a, b) => a - b)
      .map((index) => [`pcr${index}`, bytesToHex(claims.vtpm.pcrs[index] ?? new Uint8Array())])
    return {
      ...(images.length === 0 ? {} : { passed: findAzureImage(claims, images) !== undefined }),
      inputs: { images: images.length, ...Object.fromEntries(values) },
      message: 'the PCRs of the vTPM match no image that this operator lists',
    }
  }),
] as const

export const azureOptions = optionsOf(AZURE_RULES)
/** The options of `[attestation.azure]` in docs/reference/operator-toml.md. */
export type AzurePolicy = PolicyOf<typeof azureOptions>
export const DEFAULT_AZURE_POLICY: AzurePolicy = z.strictObject(azureOptions).parse({})

/**
 * @param claims - From `verifyAzureSnp` or `verifyAzureTdx`.
 * @throws EVIDENCE_NOT_ALLOWED naming the first check that fails.
 */
export function appraiseAzure(
  claims: AzureGuest,
  policy: AzurePolicy,
  trace: Check[] = [],
): readonly Check[] {
  return appraise(AZURE_RULES, policy, claims, trace)
}

/** Whether the paravisor is on the allowlist for its hardware. */
export function isKnownParavisor(claims: AzureGuest, policy: Paravisors): boolean {
  const { value, allowed } = paravisorOf(claims, policy)
  return !isZero(value) && allowed.some((entry) => equalBytes(entry, value))
}

/** The PCRs that an entry lists, with their 32-byte values. */
export function registersOf(
  entry: Partial<Record<keyof typeof registers, Uint8Array | undefined>> & {
    enforcesInitdata?: boolean
  },
): ReadonlyMap<number, Uint8Array> {
  const named = new Map<number, Uint8Array>(
    PCRS.flatMap((index): [number, Uint8Array][] => {
      const value = entry[`pcr${index}`]
      return value === undefined ? [] : [[index, value]]
    }),
  )
  // The implied zero identifies no image, so an entry that names no PCR stays empty.
  if (entry.enforcesInitdata && named.size > 0 && !named.has(SYSEXT_PCR))
    named.set(SYSEXT_PCR, new Uint8Array(32))
  return new Map([...named].sort(([a], [b]) => a - b))
}

/** Of the images whose PCRs all match, the one with the strongest guarantees. */
export function findAzureImage(
  claims: AzureGuest,
  images: readonly AllowedAzureImage[],
): AllowedAzureImage | undefined {
  return strongest(
    images.filter((entry) =>
      [...registersOf(entry)].every(([index, wanted]) =>
        equalBytes(wanted, claims.vtpm.pcrs[index] ?? new Uint8Array()),
      ),
    ),
  )
}

function paravisorOf({ hardware }: AzureGuest, { idKeyDigests, mrtds }: Paravisors) {
  return hardware.tee === 'snp'
    ? { what: 'id key', value: hardware.idKeyDigest, allowed: idKeyDigests }
    : { what: 'MRTD', value: hardware.mrTd, allowed: mrtds }
}
