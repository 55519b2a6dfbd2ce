/**
 * How a launch records the initdata's digest. Separate from `launch.ts`, so that the helper can
 * compare digests without loading the operators' appraisal rules.
 * @module
 */

/** The PCR that a guest in a cloud extends with the digest. */
export const INITDATA_PCR = 8

/** Truncates a digest, or pads it with trailing zeros, as HOST_DATA and MRCONFIGID hold it. */
export function fitDigest(digest: Uint8Array, length: number): Uint8Array {
  const out = new Uint8Array(length)
  out.set(digest.subarray(0, length))
  return out
}
