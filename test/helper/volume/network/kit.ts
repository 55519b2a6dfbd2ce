/** Keys and NBD messages for tests of the disk server and its guests. @module */
import type { Duplex } from 'node:stream'
import {
  deriveSigners,
  type Petition,
  type Signers,
  shakeHands,
} from '../../../../helper/volume/network/dial.ts'
import { receive } from '../../../../helper/volume/network/receive.ts'
import type { Request } from '../../../../helper/volume/network/wire.ts'

export const DISK = 'db-disk-0.default'
export const MIB = 2 ** 20

/** The volume key of each generation is 32 bytes of `app + generation`. */
export const signersOf = (generations: readonly number[] = [0], app = 1): Signers =>
  deriveSigners(new Map(generations.map((one) => [one, Buffer.alloc(32, app + one)])))

export const SIGNERS = signersOf()

/** As Linux sends it. */
export function encodeRequest({ isWrite, cookie, offset, length }: Request): Buffer {
  const bytes = Buffer.alloc(28)
  bytes.writeUInt32BE(0x25609513, 0)
  bytes.writeUInt16BE(Number(isWrite), 6)
  bytes.writeBigUInt64BE(cookie, 8)
  bytes.writeBigUInt64BE(BigInt(offset), 16)
  bytes.writeUInt32BE(length, 24)
  return bytes
}

/** One handshake of the guest with this number, and then one request at a time. */
export async function dial(
  socket: Duplex,
  guest: number,
  petition: Partial<Petition> = {},
  signers = SIGNERS,
) {
  const session = Buffer.alloc(16, guest)
  const defaults = { purpose: 'take', session, counter: 0, generation: undefined } as const
  const answer = await shakeHands(socket, DISK, { ...defaults, ...petition }, signers)
  return {
    ...answer,
    socket,
    async write(offset: number, data: string | Buffer): Promise<void> {
      const bytes = Buffer.from(data)
      socket.write(encodeRequest({ isWrite: true, cookie: 1n, offset, length: bytes.length }))
      socket.write(bytes)
      await receive(socket, Buffer.alloc(16))
    },
    async read(offset: number, length: number): Promise<Buffer> {
      socket.write(encodeRequest({ isWrite: false, cookie: 2n, offset, length }))
      return (await receive(socket, Buffer.alloc(16 + length))).subarray(16)
    },
  }
}
