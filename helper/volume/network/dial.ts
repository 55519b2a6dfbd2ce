/** The guest's side of the handshake with its disk server. @module */
import { createPrivateKey, createPublicKey, hkdfSync, type KeyObject } from 'node:crypto'
import type { Duplex } from 'node:stream'
import { errorCode } from '../../../sdk/error-code.ts'
import type { VolumeKeys } from '../label.ts'
import { VolumeError } from '../status.ts'
import { receive } from './receive.ts'
import {
  ANSWER_BYTES,
  type Answer,
  encodeHello,
  GREETING_BYTES,
  type Hello,
  parseAnswer,
  parseGreeting,
} from './wire.ts'

const HANDSHAKE_MS = 10_000
/** What precedes the seed in a PKCS #8 key: RFC 8410. */
const ED25519_PREFIX = Buffer.from('302e020100300506032b657004220420', 'hex')

export type Signer = { privateKey: KeyObject; publicKey: Buffer }
/** By key generation, the active one first. */
export type Signers = ReadonlyMap<number, Signer>

/** Stored claims name this key as their owner, so its derivation never changes. */
export function deriveSigners(keys: VolumeKeys): Signers {
  const derive = (volumeKey: Uint8Array): Signer => {
    const seed = Buffer.from(hkdfSync('sha256', volumeKey, '', 'disk server', 32))
    const key = Buffer.concat([ED25519_PREFIX, seed])
    const privateKey = createPrivateKey({ key, format: 'der', type: 'pkcs8' })
    const spki = createPublicKey(privateKey).export({ format: 'der', type: 'spki' })
    return { privateKey, publicKey: spki.subarray(-32) }
  }
  return new Map([...keys].map(([generation, key]) => [generation, derive(key)]))
}

/** Without a generation, the guest signs with that of the disk's owner, or else with the active one. */
export type Petition = Pick<Hello, 'purpose' | 'session' | 'counter'> & {
  generation: number | undefined
}

/**
 * The server speaks first, so no other service gets a byte from the guest.
 * @returns The socket stays open only if it is to carry data.
 */
export async function shakeHands(
  socket: Duplex,
  disk: string,
  petition: Petition,
  signers: Signers,
): Promise<Answer & { generation: number }> {
  let reason = 'closed the connection'
  socket.on('error', (error) => {
    reason = `does not respond (${errorCode(error)})`
  })
  const timer = setTimeout(() => {
    reason = 'does not respond'
    socket.destroy()
  }, HANDSHAKE_MS)
  const next = (bytes: number): Promise<Buffer> =>
    receive(socket, Buffer.alloc(bytes)).catch(() => {
      throw new Error(`the disk server ${disk} ${reason}`)
    })
  let carriesData = false
  try {
    const bytes = await next(GREETING_BYTES)
    const greeting = parseGreeting(bytes, disk)
    // An old DNS answer can lead to the server of another replica, whose disk would open too.
    if (greeting === undefined) throw new Error(`another service has the address of ${disk}`)
    const [active = 0] = signers.keys()
    const generation = petition.generation ?? greeting.generation ?? active
    const signer = signers.get(generation)
    if (signer === undefined)
      throw new VolumeError(
        'unlisted-generation',
        `${disk} needs key generation ${generation}, which this pod does not hold`,
      )
    const hello = { ...petition, generation, publicKey: signer.publicKey }
    socket.write(encodeHello(hello, bytes, signer.privateKey))
    const answer = parseAnswer(await next(ANSWER_BYTES))
    if (answer === undefined) throw new Error(`the disk server ${disk} sent an unknown answer`)
    if (answer.verdict === 'wrong-key' && greeting.generation === undefined)
      throw new Error(`${disk} has only just been formatted`)
    carriesData = answer.verdict === 'ok' && petition.purpose !== 'renew'
    return { ...answer, generation }
  } finally {
    clearTimeout(timer)
    if (!carriesData) socket.destroy()
  }
}
