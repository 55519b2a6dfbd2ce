import { createPublicKey } from 'node:crypto'
import { describe, expect, test } from 'vitest'
import { createRsaKeys } from '../../../helper/keys/rsa-keys.ts'
import { type RsaKeyPair, rsaSeed } from '../../../sdk/crypto/rsa-seed.ts'
import { hex, readCases } from '../../sdk/crypto/vectors.ts'

const seedOf = (byte: number) => new Uint8Array(32).fill(byte)
const pairOf = (byte: number): RsaKeyPair => ({
  privateKey: Uint8Array.of(byte),
  publicKey: Uint8Array.of(byte, byte),
})

/** Searches that find what their seed's first byte says, when the test lets them. */
function fakeSearches() {
  const started: { byte: number; finish: () => void; fail: () => void }[] = []
  const search = (seed: Uint8Array, _bits: number, signal?: AbortSignal) => {
    const byte = seed[0] ?? 0
    const { promise, resolve, reject } = withResolvers<RsaKeyPair>()
    promise.catch(() => undefined)
    started.push({
      byte,
      finish: () => resolve(pairOf(byte)),
      fail: () => reject(new Error('broken')),
    })
    const stop = () => reject(new Error('stopped'))
    signal?.addEventListener('abort', stop)
    return promise.finally(() => signal?.removeEventListener('abort', stop))
  }
  return { started, search }
}

function withResolvers<T>() {
  let resolve: (value: T) => void = () => undefined
  let reject: (reason: unknown) => void = () => undefined
  const promise = new Promise<T>((yes, no) => {
    resolve = yes
    reject = no
  })
  return { promise, resolve, reject }
}

const turn = () => new Promise((resolve) => setImmediate(resolve))

describe('RSA keys', () => {
  test('RSA keys are generated with bounded concurrency and a bounded queue', async () => {
    const { started, search } = fakeSearches()
    const rsa = createRsaKeys({ width: 2, search })
    const first = Array.from({ length: 18 }, (_, i) => rsa.make({ seed: seedOf(i), bits: 2048 }))
    const refused = seedOf(99)
    await expect(rsa.make({ seed: refused, bits: 2048 })).rejects.toMatchObject({
      code: 'OVERLOADED',
    })
    expect(refused).toEqual(seedOf(0))
    await turn()
    expect(started.map(({ byte }) => byte)).toEqual([0, 1])
    started[1]?.finish()
    expect(await first[1]).toEqual(pairOf(1))
    await turn()
    expect(started.map(({ byte }) => byte)).toEqual([0, 1, 2])
    started[0]?.fail()
    await expect(first[0]).rejects.toThrow('broken')
    for (let i = 2; i < first.length; i++) {
      await turn()
      started[i]?.finish()
      expect(await first[i]).toEqual(pairOf(i))
    }
    // What was refused for want of room is found later.
    const late = rsa.make({ seed: seedOf(99), bits: 2048 })
    await turn()
    started.at(-1)?.finish()
    expect(await late).toEqual(pairOf(99))
  })

  test('RSA keys are cached, and generated once for concurrent requests; a failure is not cached', async () => {
    const { started, search } = fakeSearches()
    const rsa = createRsaKeys({ width: 2, search })
    const both = [1, 2].map(() => rsa.make({ seed: seedOf(7), bits: 3072 }))
    await turn()
    started[0]?.finish()
    expect(await Promise.all(both)).toEqual([pairOf(7), pairOf(7)])
    expect(await rsa.make({ seed: seedOf(7), bits: 3072 })).toEqual(pairOf(7))
    const taken = seedOf(7)
    await rsa.make({ seed: taken, bits: 3072 })
    expect(taken).toEqual(seedOf(0))
    expect(started).toHaveLength(1)
    const broken = rsa.make({ seed: seedOf(8), bits: 3072 })
    await turn()
    started[1]?.fail()
    await expect(broken).rejects.toThrow('broken')
    const again = rsa.make({ seed: seedOf(8), bits: 3072 })
    await turn()
    started[2]?.finish()
    expect(await again).toEqual(pairOf(8))
  })

  test('shutdown stops RSA key generation, fails queued requests and wipes the keys', async () => {
    const { started, search } = fakeSearches()
    const rsa = createRsaKeys({ width: 1, search })
    const done = rsa.make({ seed: seedOf(1), bits: 2048 })
    await turn()
    started[0]?.finish()
    const pair = await done
    const running = rsa.make({ seed: seedOf(2), bits: 2048 })
    const waiting = rsa.make({ seed: seedOf(3), bits: 2048 })
    running.catch(() => undefined)
    await turn()
    rsa.stop()
    await Promise.all([
      expect(running).rejects.toThrow('stopped'),
      expect(waiting).rejects.toMatchObject({ code: 'KEY_NOT_READY' }),
    ])
    expect(started).toHaveLength(2)
    expect(pair.privateKey).toEqual(Uint8Array.of(0))
    await expect(rsa.make({ seed: seedOf(4), bits: 2048 })).rejects.toMatchObject({
      code: 'KEY_NOT_READY',
    })
  })
})

describe('real RSA key generation', () => {
  type RsaCase = { appKey: string; scope: string; bits: 2048 | 3072 | 4096; path: string }
  const [known] = readCases<RsaCase & { expect: { modulus: string } }>('derivation/rsa.json')

  test('generates the known key without blocking the main thread', async () => {
    if (known === undefined) throw new Error('no cases')
    const seed = rsaSeed(hex(known.appKey), known)
    const pair = createRsaKeys().make({ seed, bits: known.bits })
    let turns = 0
    const count = () => void turns++
    const timer = setInterval(count, 1)
    const { publicKey } = await pair
    clearInterval(timer)
    expect(turns).toBeGreaterThan(0)
    const key = createPublicKey({ key: Buffer.from(publicKey), format: 'der', type: 'spki' })
    const { n = '' } = key.export({ format: 'jwk' })
    expect(Buffer.from(n, 'base64url').toString('hex')).toBe(known.expect.modulus)
  })

  test('rejects its request when the helper stops', async () => {
    const rsa = createRsaKeys()
    const pair = rsa.make({ seed: seedOf(1), bits: 4096 })
    rsa.stop()
    await expect(pair).rejects.toMatchObject({ code: 'KEY_NOT_READY' })
  })
})
