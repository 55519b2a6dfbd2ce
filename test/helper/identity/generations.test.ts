import { describe, expect, it } from 'vitest'
import { parseEigenxToml } from '../../../helper/config/eigenx-toml.ts'
import { isMnemonicName } from '../../../helper/identity/mnemonic-secret.ts'
import { createRequestKey } from '../../../helper/identity/request-key.ts'
import { runQuorumRound } from '../../../helper/quorum/round.ts'
import { verifyKeyProof } from '../../../sdk/browser.ts'
import { utf8ToBytes } from '../../../sdk/bytes.ts'
import { createClient } from '../../../sdk/client/client.ts'
import { partialSign } from '../../../sdk/crypto/bls.ts'
import type { HttpExchange } from '../../../sdk/http/node-http.ts'
import { parseRsaPublicKeyPem, wrapPartial } from '../../../sdk/wire/rsa-oaep.ts'
import { encodeSecretsResponse, hashResponse } from '../../../sdk/wire/secrets.ts'
import { refusalOf } from '../../kit/errors.ts'
import { configOf, WORDS } from '../../toolkit/release/kit.ts'
import { APP_ID, clientOf, identityOf, makeCluster, makeHelper } from '../kit.ts'

const SECRET = 4242n
const cluster = makeCluster(4, undefined, SECRET)
const { masterPublicKey } = cluster
const keyOf = (generation: number) => partialSign(SECRET, APP_ID, generation)

describe('a quorum round for generations 1 and 0', async () => {
  const key = await createRequestKey()
  const recipient = parseRsaPublicKeyPem(key.publicPem)
  type Sent = { generations: number[]; unbound?: number; replayed?: number }

  /** The first `count` operators send `odd`. */
  function ask(odd: Sent, count: number) {
    const exchange: HttpExchange = async ({ url }) => {
      const index = cluster.addresses.findIndex((address) => url.includes(address))
      const { generations, unbound, replayed }: Sent = index < count ? odd : { generations: [1, 0] }
      const answer = { encryptedEnv: '', publicEnv: '', version: 1 }
      const [encryptedPartialSig = new Uint8Array(), ...otherPartialSigs] = generations.map(
        (generation) =>
          wrapPartial(recipient, {
            partial: partialSign(
              cluster.shareOf(cluster.addresses[index] ?? '0x'),
              APP_ID,
              generation,
            ),
            ...(generation !== unbound && {
              responseHash: hashResponse(
                '',
                generation === replayed ? { ...answer, publicEnv: '{}' } : answer,
              ),
            }),
          }),
      )
      const body = encodeSecretsResponse({ ...answer, encryptedPartialSig, otherPartialSigs })
      return { status: 200, body: utf8ToBytes(body) }
    }
    return runQuorumRound(
      { exchange, unwrap: key.unwrap },
      {
        operators: cluster.addresses.map((address) => ({
          address,
          url: `http://127.0.0.1/${address}`,
        })),
        threshold: cluster.threshold,
        tables: [cluster.table(1)],
        masterPublicKey,
        environment: { encryptedEnv: '', publicEnv: '' },
        appId: APP_ID,
        generations: [1, 0],
        stackId: '',
        recipient: '0x',
        allowPlainHttp: true,
        body: new Uint8Array(),
        timeoutMs: 1000,
      },
    )
  }

  it.each<[string, Sent]>([
    ['reordered', { generations: [0, 1] }],
    ['missing', { generations: [1] }],
    ['too many', { generations: [1, 0, 2] }],
    ['more than a pod can hold', { generations: [1, 0, 2, 3, 4] }],
    ['wrong in the second place', { generations: [1, 2] }],
    ['not bound to the answer', { generations: [1, 0], unbound: 0 }],
    ['bound to another response', { generations: [1, 0], replayed: 0 }],
    ['from a Go operator', { generations: [0], unbound: 0 }],
  ])('skips partial keys that are %s', async (_, odd) => {
    const { appKey, otherKeys, refusals } = await ask(odd, 1)
    expect([appKey, ...otherKeys]).toEqual([keyOf(1), keyOf(0)])
    expect(refusals.map(({ operator }) => operator)).toEqual([cluster.addresses[0]])
    await expect(ask(odd, 2)).rejects.toMatchObject({ code: 'QUORUM_NOT_REACHED' })
  })
})

function podWith(list: number[], secrets: Record<string, string> = {}) {
  const [generation = 0] = list
  const environment = new Map(
    Object.entries(secrets).map(([name, value]) => [name, { value, sealed: true }]),
  )
  const keys = new Map(list.map((one) => [one, keyOf(one)]))
  return identityOf({ appKey: keyOf(generation), generation, keys, masterPublicKey, environment })
}

const clientFor = (pod: ReturnType<typeof podWith>) => clientOf(makeHelper(pod))

describe('an app after a rotation', () => {
  const before = clientFor(podWith([0]))
  const client = clientFor(podWith([1, 0]))
  const keysOf = async (from: typeof client) => [
    await from.getMnemonic(),
    (await from.getAddresses()).evm,
    (await from.getKey('a')).privateKey,
    (await from.getTlsKey({ domain: 'a.example' })).privateKey,
    await from.getStorageKey('a'),
  ]

  it('a rotated app has new keys, and gets the earlier ones through generation(0)', async () => {
    const [old, active] = [await keysOf(before), await keysOf(client)]
    for (const [index, key] of active.entries()) expect(key).not.toEqual(old[index])
    expect(await keysOf(client.generation(0))).toEqual(old)
    expect(await keysOf(client.generation(1))).toEqual(active)
    expect(await client.generation(0).getGenerations()).toEqual([1, 0])
    expect((await client.generation(0).info()).origin.generation).toBe(0)
  })

  it('is refused a generation that its pod does not hold', async () => {
    await expect(client.generation(2).getMnemonic()).rejects.toMatchObject({
      code: 'REQUEST_INVALID',
    })
    for (const wrong of [-1, undefined as never])
      await expect(client.generation(wrong).getMnemonic()).rejects.toThrow('generation')
  })

  it('proves a key for its own generation alone', async () => {
    const proof = await client.proveKey('a')
    const holds = (generation?: number) =>
      verifyKeyProof({ appId: APP_ID, masterPublicKey, generation, proof })
    expect([holds(1), holds(0), holds()]).toEqual([true, false, false])
  })

  it('takes MNEMONIC for the active generation and MNEMONIC_0 for the other, and hides both from the CDH', async () => {
    const imported = clientFor(podWith([1, 0], { MNEMONIC: WORDS[0], MNEMONIC_0: WORDS[1] }))
    expect([await imported.getMnemonic(), await imported.generation(0).getMnemonic()]).toEqual(
      WORDS,
    )
    const onlyNew = clientFor(podWith([1, 0], { MNEMONIC: WORDS[0] }))
    expect(await onlyNew.generation(0).getMnemonic()).toBe(await before.getMnemonic())
    expect(['MNEMONIC_0', 'eigenx/env/MNEMONIC_0'].every(isMnemonicName)).toBe(true)
  })
})

describe('a client', () => {
  const clientVia = (pod: () => ReturnType<typeof podWith>, edit = (body: string) => body) =>
    createClient({
      transport: async ({ path, body }) => {
        const headers = { 'eigenx-request': 'true' }
        const response = await makeHelper(pod()).app.request(path, {
          method: 'POST',
          headers,
          body: edit(body),
        })
        return { status: response.status, body: await response.text() }
      },
    })

  it('refuses a helper whose active generation changes', async () => {
    let pod = podWith([0])
    const client = clientVia(() => pod)
    await client.getKey('a')
    pod = podWith([1, 0])
    await expect(client.getKey('a')).rejects.toMatchObject({ code: 'KEY_MISMATCH' })
  })

  it('refuses a key of another generation than it requested', async () => {
    const client = clientVia(
      () => podWith([1, 0]),
      (body) => body.replace('"generation":0', '"generation":1'),
    )
    await expect(client.generation(0).getKey('a')).rejects.toThrow('another key generation')
  })

  it('names no generation to a helper that has only generation 0', async () => {
    const sent: string[] = []
    const client = clientVia(
      () => podWith([0]),
      (body) => {
        sent.push(body)
        return body
      },
    )
    await client.generation(0).getStorageKey('a')
    expect(sent).toEqual(['{}', '{"name":"a"}'])
  })
})

it.each(['[]', '[1, 1]', '[-1]', '[4294967296]', '[0, 1, 2, 3, 4]', '1', '["1"]'])(
  'key_generations = %s is invalid',
  (list) => {
    const parse = () => parseEigenxToml(`key_generations = ${list}\n${configOf(APP_ID)}`)
    expect(refusalOf(parse)).toMatchObject({ code: 'CONFIG_INVALID' })
  },
)
