/**
 * Which guest images an operator serves, by the PCRs of a cloud TPM.
 *
 * PCR 4 covers the unified kernel image. It misses UEFI drivers (PCR 2), an added kernel command
 * line (PCR 12) and system extensions (PCR 13), so an entry that omits those PCRs allows no such
 * additions. PCR 1 differs between instances and cannot be listed.
 * @module
 */

import * as z from 'zod'
import { bytesToHex, equalBytes } from '../../sdk/bytes.ts'
import { PRODUCTS } from '../amd/tcb-floor.ts'
import { type Finding, hexBytes } from '../evidence/appraisal.ts'
import { imageFields, strongest } from '../evidence/images.ts'
import type { SnpProduct } from '../evidence/types.ts'
import { BANK_BYTES, type Bank, measuredPcr, SEPARATOR } from './pcr.ts'

export const IMAGE_PCR = 4
const PCRS = [0, 2, 4, 7, 11, 12, 13] as const
type ListedPcr = (typeof PCRS)[number]
type Pcrs = readonly Uint8Array[]

/** What an entry requires of the PCRs that it omits. */
export type ImpliedPcrs = Readonly<Partial<Record<ListedPcr, Uint8Array>>>

export const impliedPcrs = (bank: Bank): ImpliedPcrs => ({
  2: measuredPcr(bank, SEPARATOR),
  12: measuredPcr(bank),
  13: measuredPcr(bank),
})

/** The PCRs that an entry can list. PCR 0 is among them only where its value is known. */
export const listedPcrs = (implied: ImpliedPcrs): ListedPcr[] =>
  PCRS.filter((index) => index !== 0 || index in implied)

export function imageSchema(bank: Bank) {
  const pcr = hexBytes(BANK_BYTES[bank])
  const { enforcesInitdata, hardenedBoot, from, until } = imageFields
  return z.strictObject({
    pcr2: pcr.optional(),
    pcr4: pcr,
    pcr7: pcr.optional(),
    pcr11: pcr.optional(),
    pcr12: pcr.optional(),
    pcr13: pcr.optional(),
    enforcesInitdata,
    hardenedBoot,
    from,
    until,
  })
}
export type CloudImage = z.output<ReturnType<typeof imageSchema>> & {
  pcr0?: Uint8Array | undefined
}

export const ownProducts = z
  .array(z.enum(PRODUCTS))
  .min(1)
  .max(PRODUCTS.length)
  .readonly()
  .optional()

export type CloudTpmPolicy = {
  readonly images: readonly CloudImage[]
  /** The processors for this method alone. Read them with `productsOf`. */
  readonly products?: readonly SnpProduct[] | undefined
}

/** The matching entry with the strongest guarantees. */
export function findImage(
  pcrs: Pcrs,
  images: readonly CloudImage[],
  implied: ImpliedPcrs,
): CloudImage | undefined {
  return strongest(
    withKernel(pcrs, images).filter((entry) => differences(pcrs, entry, implied).length === 0),
  )
}

/**
 * An empty list allows every image and guarantees nothing. An operator does not start with one.
 * @param section - The section of operator.toml, such as `aws`.
 */
export function evaluateImage(
  pcrs: Pcrs,
  images: readonly CloudImage[],
  implied: ImpliedPcrs,
  section: string,
): Finding {
  const values = listedPcrs(implied).map((at) => [
    `pcr${at}`,
    bytesToHex(pcrs[at] ?? new Uint8Array()),
  ])
  const inputs = { images: images.length, ...Object.fromEntries(values) }
  if (images.length === 0) return { inputs }
  const [closest = [IMAGE_PCR]] = withKernel(pcrs, images)
    .map((entry) => differences(pcrs, entry, implied))
    .sort((a, b) => a.length - b.length)
  return {
    passed: closest.length === 0,
    inputs,
    message: `the guest matches no listed image: it differs in ${closest.map((index) => `PCR ${index}`).join(', ')}`,
    hint: `The operator lists images under [[attestation.${section}.images]]. \`eigenx-tee helper doctor\` prints the PCRs of this guest.`,
  }
}

function withKernel(pcrs: Pcrs, images: readonly CloudImage[]): CloudImage[] {
  return images.filter(({ pcr4 }) => holds(pcrs, IMAGE_PCR, pcr4))
}

function differences(pcrs: Pcrs, entry: CloudImage, implied: ImpliedPcrs): ListedPcr[] {
  return PCRS.filter((index) => {
    const wanted = entry[`pcr${index}`] ?? implied[index]
    return wanted !== undefined && !holds(pcrs, index, wanted)
  })
}

function holds(pcrs: Pcrs, index: number, wanted: Uint8Array): boolean {
  const value = pcrs[index]
  return value !== undefined && equalBytes(value, wanted)
}
