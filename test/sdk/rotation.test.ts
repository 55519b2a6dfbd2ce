/** Peers and storage across a key rotation, with the helper's real routes. */
import { once } from 'node:events'
import { get } from 'node:https'
import type { AddressInfo } from 'node:net'
import { expect, test } from 'vitest'
import type { Client } from '../../sdk/client/client.ts'
import { partialSign, publicShareOf } from '../../sdk/crypto/bls.ts'
import { createPeers, type Peers } from '../../sdk/peers.ts'
import { openStorage } from '../../sdk/storage.ts'
import { clientOf, identityOf, makeHelper } from '../helper/kit.ts'

const [A, B] = [`0x${'aa'.repeat(20)}`, `0x${'bb'.repeat(20)}`]

function podOf(appId: string, generation: number, ...others: number[]): Client {
  const keyOf = (one: number): Uint8Array => partialSign(7n, appId, one)
  const keys = new Map([generation, ...others].map((one) => [one, keyOf(one)]))
  const identity = { appId, generation, keys, appKey: keyOf(generation) }
  return clientOf(makeHelper(identityOf({ ...identity, masterPublicKey: publicShareOf(7n) })))
}

async function talks(client: Peers, peer: Peers): Promise<boolean> {
  const server = peer.createServer((_, response) => response.end()).listen(0, '127.0.0.1')
  await once(server, 'listening')
  const { port } = server.address() as AddressInfo
  const answered = once(get({ host: '127.0.0.1', port, agent: client.agent }), 'response')
  const result = await answered.then(Boolean, () => false)
  client.agent.destroy()
  server.close()
  return result
}

test('replicas accept the active generation alone, as client and as server', async () => {
  const rotated = await createPeers(podOf(A, 1, 0))
  const thief = await createPeers(podOf(A, 0), { generations: { [A]: [0, 1] } })
  expect(await talks(rotated, await createPeers(podOf(A, 1)))).toBe(true)
  expect([await talks(thief, rotated), await talks(rotated, thief)]).toEqual([false, false])
})

test.each([
  [undefined, [true, false]],
  [{ [B]: [1] }, [false, true]],
  [{ [B]: [1, 0] }, [true, true]],
])('with %j, generations 0 and 1 of another app are accepted: %j', async (generations, result) => {
  const verifier = await createPeers(podOf(A, 0), { appIds: [B], generations })
  const accepts = async (generation: number): Promise<boolean> =>
    talks(await createPeers(podOf(B, generation), { appIds: [A] }), verifier)
  expect([await accepts(0), await accepts(1)]).toEqual(result)
})

test.each([{ [B.replaceAll('b', 'B')]: [1] }, { [B]: 1 }, { [B]: ['1'] }])(
  'the generations %j are refused',
  async (generations) => {
    const options = { appIds: [B], generations: generations as never }
    await expect(createPeers(podOf(A, 0), options)).rejects.toMatchObject({
      code: 'CONFIG_INVALID',
    })
  },
)

test('storage follows the generations that the helper lists', async () => {
  const stored = new Map<string, string>()
  const mapOf = async (client: Client) => (await openStorage(client, { name: 'a' })).map(stored)
  const both = await mapOf(podOf(A, 1, 0))
  await (await mapOf(podOf(A, 0))).set('k', 'value')
  expect(await (await mapOf(podOf(A, 1))).get('k')).toBeUndefined()
  await both.set('k', `${await both.get('k')}`)
  expect(await (await mapOf(podOf(A, 1))).get('k')).toBe('value')
  expect(await (await mapOf(podOf(A, 1, 0).generation(0))).get('k')).toBeUndefined()
})
