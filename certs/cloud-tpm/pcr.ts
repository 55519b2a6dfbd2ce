/** PCR arithmetic. @module */
import { createHash } from 'node:crypto'
import { fitDigest } from '../binding/anchor.ts'

export type Bank = keyof typeof BANK_BYTES
export const BANK_BYTES = { sha256: 32, sha384: 48 } as const

/** A PCR that started at zero and was extended with these digests, each cut or zero-padded to fit. */
export function extendedPcr(bank: Bank, ...digests: readonly Uint8Array[]): Uint8Array {
  return digests.reduce(
    (pcr, digest) =>
      new Uint8Array(createHash(bank).update(pcr).update(fitDigest(digest, pcr.length)).digest()),
    new Uint8Array(BANK_BYTES[bank]),
  )
}

/** A PCR that started at zero and measured these events. */
export const measuredPcr = (bank: Bank, ...events: readonly (Uint8Array | string)[]): Uint8Array =>
  extendedPcr(bank, ...events.map((event) => createHash(bank).update(event).digest()))

/** The event with which UEFI ends PCR 0 to 7. */
export const SEPARATOR = new Uint8Array(4)
