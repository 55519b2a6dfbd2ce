/**
 * An encrypted log line: a marker, then one age file in base64. The file holds the line
 * `STREAM OFFSET` and a piece of a container's output. STREAM is random for each run of a container,
 * and OFFSET counts the bytes that it wrote before this piece. Stored logs have this format.
 * @module
 */
import { encryptAge, type Recipient } from './age.ts'

export const LINE_MARKER = 'eigenx-log-v1:'
/** Begins the first line of the output, if the guest wrote that line: see `keys/wallet-line.ts`. */
export const WALLET_MARKER = 'eigenx-wallet-v1:'
/** `ProveKey` has no such kind, so the proof of another of the app's addresses cannot pass for it. */
export const WALLET_KIND = 'first-addresses'
/** With the most recipients a line stays below 16 KiB, at which containerd would split it. */
export const MAX_PIECE_BYTES = 10 * 1024

export type Piece = { stream: string; offset: number; bytes: Buffer }

export function encryptLine(
  { stream, offset, bytes }: Piece,
  recipients: readonly Recipient[],
): string {
  const message = Buffer.concat([Buffer.from(`${stream} ${offset}\n`), bytes])
  return `${LINE_MARKER}${encryptAge(message, recipients).toString('base64')}\n`
}

/** @param message - The decrypted age file. */
export function parsePiece(message: Buffer): Piece | undefined {
  const found = /^([0-9a-f]{16}) (\d{1,15})\n/.exec(message.toString('latin1', 0, 40))
  if (found === null) return undefined
  const [head, stream = '', offset] = found
  return { stream, offset: Number(offset), bytes: message.subarray(head.length) }
}
