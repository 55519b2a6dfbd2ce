/**
 * Protocol 1 between a guest and its disk server (docs/reference/volume-format.md). Released guests
 * speak it, so it never changes. Integers are big-endian. Pure.
 *
 *   server  greeting  0 "EIGENXD1" | 8 SHA-256 of the disk's name | 40 nonce | 72 owned | 73 generation
 *   guest   hello     0 purpose | 1 session | 17 counter | 25 generation | 29 public key | 61 signature
 *   server  answer    0 verdict | 1 counter | 9 size in bytes
 *
 * NBD's transmission phase follows, with reads, writes and simple replies.
 * Source: NetworkBlockDevice/nbd, `doc/proto.md`.
 * @module
 */
import { createHash, createPublicKey, type KeyObject, sign, verify } from 'node:crypto'

export const GREETING_BYTES = 77
export const HELLO_BYTES = 125
export const ANSWER_BYTES = 17
export const REQUEST_BYTES = 28
export const REPLY_BYTES = 16
export const SESSION_BYTES = 16
export const NONCE_BYTES = 32
export const BLOCK_BYTES = 4096
/** Of one read or write. */
export const MAX_DATA_BYTES = 512 * 1024

const MAGIC = Buffer.from('EIGENXD1')
const SIGNED_END = 61
const REQUEST_MAGIC = 0x25609513
const REPLY_MAGIC = 0x67446698

/** `take` is for a guest that has never had the disk. `renew` transfers no data. */
const PURPOSES = ['take', 'resume', 'renew'] as const
const VERDICTS = ['ok', 'in-use', 'superseded', 'wrong-key', 'disk-replaced'] as const

export type Purpose = (typeof PURPOSES)[number]
export type Verdict = (typeof VERDICTS)[number]

export type Greeting = {
  /** The key generation of the disk's owner. A blank disk has no owner. */
  generation: number | undefined
}

export type Hello = {
  purpose: Purpose
  /** Random, and the same for a guest's whole life. */
  session: Buffer
  /** The highest that the guest has seen in an answer. */
  counter: number
  generation: number
  /** Ed25519 */
  publicKey: Buffer
}

export type Answer = { verdict: Verdict; counter: number; bytes: number }

export type Request = { isWrite: boolean; cookie: bigint; offset: number; length: number }

const hashOf = (name: string): Buffer => createHash('sha256').update(name).digest()

export function encodeGreeting(name: string, nonce: Buffer, { generation }: Greeting): Buffer {
  const bytes = Buffer.concat([MAGIC, hashOf(name), nonce], GREETING_BYTES)
  bytes.writeUInt8(generation === undefined ? 0 : 1, 72)
  bytes.writeUInt32BE(generation ?? 0, 73)
  return bytes
}

/** @returns `undefined` unless the server of the disk `name` sent it. */
export function parseGreeting(bytes: Buffer, name: string): Greeting | undefined {
  const start = Buffer.concat([MAGIC, hashOf(name)])
  if (bytes.length !== GREETING_BYTES || !start.equals(bytes.subarray(0, start.length)))
    return undefined
  const owned = bytes.readUInt8(72)
  return owned > 1 ? undefined : { generation: owned === 1 ? bytes.readUInt32BE(73) : undefined }
}

export function encodeHello(hello: Hello, greeting: Buffer, privateKey: KeyObject): Buffer {
  const signed = Buffer.alloc(SIGNED_END)
  signed.writeUInt8(PURPOSES.indexOf(hello.purpose), 0)
  hello.session.copy(signed, 1)
  signed.writeBigUInt64BE(BigInt(hello.counter), 17)
  signed.writeUInt32BE(hello.generation, 25)
  hello.publicKey.copy(signed, 29)
  return Buffer.concat([signed, sign(null, Buffer.concat([greeting, signed]), privateKey)])
}

/** @returns `undefined` unless its own key has signed it, and the greeting. */
export function parseHello(bytes: Buffer, greeting: Buffer): Hello | undefined {
  if (bytes.length !== HELLO_BYTES) return undefined
  const [purpose, counter] = [PURPOSES[bytes.readUInt8(0)], readNumber(bytes, 17)]
  if (purpose === undefined || counter === undefined) return undefined
  const publicKey = bytes.subarray(29, SIGNED_END)
  const jwk = { kty: 'OKP', crv: 'Ed25519', x: publicKey.toString('base64url') }
  const signed = Buffer.concat([greeting, bytes.subarray(0, SIGNED_END)])
  const key = createPublicKey({ format: 'jwk', key: jwk })
  if (!verify(null, signed, key, bytes.subarray(SIGNED_END))) return undefined
  const [session, generation] = [bytes.subarray(1, 17), bytes.readUInt32BE(25)]
  return { purpose, session, counter, generation, publicKey }
}

export function encodeAnswer({ verdict, counter, bytes }: Answer): Buffer {
  const answer = Buffer.alloc(ANSWER_BYTES)
  answer.writeUInt8(VERDICTS.indexOf(verdict), 0)
  answer.writeBigUInt64BE(BigInt(counter), 1)
  answer.writeBigUInt64BE(BigInt(bytes), 9)
  return answer
}

export function parseAnswer(answer: Buffer): Answer | undefined {
  if (answer.length !== ANSWER_BYTES) return undefined
  const verdict = VERDICTS[answer.readUInt8(0)]
  const [counter, bytes] = [readNumber(answer, 1), readNumber(answer, 9)]
  if (verdict === undefined || counter === undefined || bytes === undefined) return undefined
  return bytes > 0 && bytes % BLOCK_BYTES === 0 ? { verdict, counter, bytes } : undefined
}

/** @returns `undefined` unless it is a read or a write, without flags, within the disk. */
export function parseRequest(bytes: Buffer, diskBytes: number): Request | undefined {
  if (bytes.length !== REQUEST_BYTES || bytes.readUInt32BE(0) !== REQUEST_MAGIC) return undefined
  const [type, offset, length] = [
    bytes.readUInt32BE(4),
    readNumber(bytes, 16),
    bytes.readUInt32BE(24),
  ]
  if (type > 1 || offset === undefined || length === 0 || length > MAX_DATA_BYTES) return undefined
  if (offset > diskBytes - length) return undefined
  return { isWrite: type === 1, cookie: bytes.readBigUInt64BE(8), offset, length }
}

/** Writes a reply without an error to the start of `target`. */
export function writeReply(target: Buffer, { cookie }: Request): void {
  target.writeUInt32BE(REPLY_MAGIC, 0)
  target.writeUInt32BE(0, 4)
  target.writeBigUInt64BE(cookie, 8)
}

function readNumber(bytes: Buffer, at: number): number | undefined {
  const number = Number(bytes.readBigUInt64BE(at))
  return Number.isSafeInteger(number) ? number : undefined
}
