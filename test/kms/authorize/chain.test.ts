/** Decisions over a real chain, through providers that omit events or lag. */

import { hexToBytes } from '@noble/hashes/utils.js'
import { afterAll, afterEach, beforeAll, describe, expect, it } from 'vitest'
import { createChainQueries } from '../../../kms/authorize/chain.ts'
import { createChainReader } from '../../../sdk/chain/reader.ts'
import type { Address, AppDecision } from '../../../sdk/chain/types.ts'
import {
  changeApp,
  createApp,
  type Devnet,
  deployDevnet,
  devKey,
} from '../../../toolkit/sim/contracts/deploy.ts'
import { type Anvil, callNode, finalise, startAnvil } from '../../kit/anvil.ts'
import { createEmptyApp } from '../../kit/contracts.ts'
import { type RpcProxy, startRpcProxy, type Tamper } from '../../kit/rpc-proxy.ts'
import { signedByOwner } from '../kit.ts'
import { makeWorld, PROBLEM, post, WIDE_LIMITS } from '../world.ts'

const MAX_LAG_SECONDS = 900
const DIGEST = `sha256:${'a'.repeat(64)}`
const honest: Tamper = () => undefined

let anvil: Anvil
let devnet: Devnet
const opened: { stop(): Promise<void> | void }[] = []

beforeAll(async () => {
  anvil = await startAnvil()
  devnet = await deployDevnet({ rpcUrl: anvil.url })
})
afterEach(async () => {
  for (const item of opened.splice(0)) await item.stop()
})
afterAll(() => anvil.stop())

/** All of the providers have to agree. */
async function ask(
  tampers: readonly Tamper[],
  limits: { maxLagSeconds: number; now: () => number },
) {
  const proxies: RpcProxy[] = []
  for (const tamper of tampers) proxies.push(await startRpcProxy(anvil.url, tamper))
  const reader = createChainReader({
    rpcUrls: proxies.map(({ url }) => url),
    quorum: proxies.length,
    chainId: 31337,
  })
  opened.push({ stop: () => reader.close() }, ...proxies)
  const { appController } = devnet
  return createChainQueries({
    reader,
    appController,
    freshnessSeconds: 600,
    serveStopped: false,
    ...limits,
  })
}

describe('the owner of an app', () => {
  const unlimited = { maxLagSeconds: 0, now: () => Date.now() }
  const toml = `${WIDE_LIMITS}\n[attestation]\nmethods = ["eigenx-snp", "ecdsa"]`

  /** What a client of either kind hears. */
  async function askAsOwner(app: Address, tamper: Tamper) {
    const world = await makeWorld({ toml, chain: await ask([tamper], unlimited) })
    const body = signedByOwner({
      privateKey: hexToBytes(devKey(1).slice(2)),
      appId: app,
      rsaPem: world.rsa.pem,
    })
    const answer = await post(world, '/secrets', body, PROBLEM)
    const { code }: { code?: string } = await answer.json()
    if (answer.status === 200) return 'granted'
    const asGo = await post(world, '/secrets', body)
    return [code, asGo.status, (await asGo.text()).trim()]
  }

  it('gets the key of an app without a release, but not of one whose release a provider hides', async () => {
    const empty = await createEmptyApp(devnet)
    await changeApp(devnet, empty, 'startApp')
    const publicEnv = { EIGENX_TEE_METHODS: 'eigenx-snp' }
    const released = await createApp(devnet, { release: { imageDigest: DIGEST, publicEnv } })
    await finalise(anvil.url)
    const hides: Tamper = ({ method }, result) => ({
      result: method === 'eth_getLogs' ? [] : result,
    })
    expect(await askAsOwner(empty, hides)).toBe('granted')
    expect(await askAsOwner(released, honest)).toEqual([
      'EVIDENCE_NOT_ALLOWED',
      403,
      expect.stringMatching(/^Container policy mismatch: /),
    ])
    expect(await askAsOwner(released, hides)).toEqual([
      'RELEASE_NOT_FOUND',
      404,
      'Release not found',
    ])
  })
})

it('concurrent decisions share their RPC calls, and the next one sees that the app has stopped', async () => {
  const app = await createApp(devnet, { release: { imageDigest: DIGEST } })
  await finalise(anvil.url)
  let asked = 0
  const counts: Tamper = () => void asked++
  const clock = { ms: Math.floor(Date.now() / 100) * 100 }
  const chain = await ask([counts], { maxLagSeconds: 0, now: () => clock.ms })
  expect((await chain.decideApp(app)).status).toBe('STARTED')
  await changeApp(devnet, app, 'stopApp')
  const before = asked
  clock.ms += 99
  expect((await chain.decideApp(app)).status).toBe('STARTED')
  expect(asked).toBe(before)
  clock.ms += 1
  await expect(chain.decideApp(app)).rejects.toMatchObject({ code: 'APP_NOT_RUNNING' })
})

describe('one of two providers is stuck at an old block', () => {
  let app: Address
  let holdsBack: Tamper
  /** Of the newest block, Unix milliseconds. */
  let now: number

  beforeAll(async () => {
    app = await createApp(devnet, { release: { imageDigest: DIGEST } })
    await finalise(anvil.url)
    const old = await callNode(anvil.url, 'eth_getBlockByNumber', ['finalized', false])
    await changeApp(devnet, app, 'stopApp')
    await callNode(anvil.url, 'evm_increaseTime', [MAX_LAG_SECONDS + 60])
    await finalise(anvil.url)
    holdsBack = ({ method, params }, result) => ({
      result:
        method === 'eth_getBlockByNumber' && ['finalized', 'latest'].includes(String(params[0]))
          ? old
          : result,
    })
    const reader = createChainReader({
      rpcUrls: [anvil.url],
      quorum: 1,
      chainId: 31337,
      timeoutMs: 60_000,
    })
    now = (await reader.latestBlock()).timestamp * 1000
    reader.close()
  })

  const decide = async (tampers: readonly Tamper[], maxLagSeconds: number): Promise<AppDecision> =>
    (await ask(tampers, { maxLagSeconds, now: () => now })).decideApp(app)

  it('control: with two current providers, a stopped app is refused', async () => {
    await expect(decide([honest, honest], MAX_LAG_SECONDS)).rejects.toMatchObject({
      code: 'APP_NOT_RUNNING',
      details: { status: 'STOPPED' },
    })
  })

  it('no request is granted or refused on the old block', async () => {
    await expect(decide([honest, holdsBack], MAX_LAG_SECONDS)).rejects.toMatchObject({
      code: 'CHAIN_UNAVAILABLE',
      message: expect.stringMatching(/newest block .* 9\d\d seconds old, and 900 are allowed/),
    })
  })

  it('the old block is used if max_lag_seconds is 0', async () => {
    expect((await decide([honest, holdsBack], 0)).status).toBe('STARTED')
  })

  it('two of three providers outvote the stuck one', async () => {
    const proxies: RpcProxy[] = []
    for (const tamper of [honest, honest, holdsBack])
      proxies.push(await startRpcProxy(anvil.url, tamper))
    const reader = createChainReader({
      rpcUrls: proxies.map(({ url }) => url),
      quorum: 2,
      chainId: 31337,
    })
    opened.push({ stop: () => reader.close() }, ...proxies)
    expect((await reader.latestBlock()).timestamp * 1000).toBe(now)
  })
})
