/**
 * Where a launch names the initdata, and in which form. A helper compares them without the rules by
 * which operators judge a launch.
 * @module
 */

/** The PCR that a guest on Azure or AWS extends with the digest. */
export const INITDATA_PCR = 8

/** As HOST_DATA and MRCONFIGID hold a digest: cut, or padded with zeros behind. */
export function fitDigest(digest: Uint8Array, length: number): Uint8Array {
  const out = new Uint8Array(length)
  out.set(digest.subarray(0, length))
  return out
}
