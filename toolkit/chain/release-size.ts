/** Whether a release fits into one transaction. Pure. @module */
import type { ReleaseContent } from '../../sdk/chain/app-releases.ts'
import { UsageError } from '../io.ts'

/** Nodes accept transactions of 128 KiB (geth, `txMaxSize`); the rest is for ABI and signature. */
const MAX_RELEASE_BYTES = 127 * 1024

type Sized = Pick<ReleaseContent, 'encryptedEnv' | 'publicEnv' | 'registry'>

const sizeOf = ({ encryptedEnv, publicEnv, registry }: Sized): number =>
  encryptedEnv.length / 2 + Buffer.byteLength(JSON.stringify(publicEnv) + registry)

export const fitsTransaction = (content: Sized): boolean => sizeOf(content) <= MAX_RELEASE_BYTES

/** @throws UsageError */
export function checkFits(content: Sized): void {
  const bytes = sizeOf(content)
  if (bytes > MAX_RELEASE_BYTES)
    throw new UsageError(
      `the release has ${bytes} bytes, and only ${MAX_RELEASE_BYTES} fit into a transaction: store large files elsewhere and seal their key`,
    )
}
