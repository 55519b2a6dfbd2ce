/** The manager has seen a reshare on chain, but some operators have not activated it yet. */
import { expect, onTestFinished, test, vi } from 'vitest'
import { createKeyService, type KeyRing } from '../../../kms/epoch/key-versions.ts'
import { toHex } from '../../../sdk/bytes.ts'
import { combineDelegated } from '../../../sdk/crypto/delegation.ts'
import { SEALED_PREFIX, sealedPartial } from '../../../sdk/wire/delegation.ts'
import { decryptOaep } from '../../../sdk/wire/rsa-oaep.ts'
import { createDelegator, type Secret } from '../../../toolkit/manager/round.ts'
import { pollView } from '../../../toolkit/manager/view.ts'
import { gateway, signRead } from '../../helper/delegation/gateway.ts'
import { CONTRACT, createNoxWorld, pad, VERSION } from '../../helper/delegation/kit.ts'
import { makeRsa } from '../../kms/kit.ts'
import { shareAmong } from '../../sdk/delegation-kit.ts'
import nox from '../../vectors/nox/delegate.json' with { type: 'json' }

const { chainId, ephemeralPubKey } = nox
const rsa = makeRsa()
const readFor = (targetPubKey: string) =>
  signRead(gateway, chainId, { ephemeralPubKey, targetPubKey })
const PLAIN = await readFor(toHex(rsa.spkiDer))
const SEALED = await readFor(SEALED_PREFIX + toHex(rsa.spkiDer))

const RESHARED = VERSION + 100
const world = await createNoxWorld()
const versions = [VERSION, RESHARED].map((version) => {
  const { shares, publicShares, threshold } = shareAmong(4, BigInt(nox.eccPrivateKey), version)
  const output = {
    activateAt: version,
    mpk: pad(world.publicKey),
    members: world.operators.map((address) => ({ address })),
    publicShares: publicShares.map(pad),
  }
  const byOperator = new Map(world.operators.map((address, i) => [address, output.publicShares[i]]))
  return {
    hash: `0x${version}`,
    output,
    shares,
    table: { version, threshold, publicShares: byOperator },
  }
})

/**
 * Returns just after the poll at which the manager sees the reshare.
 * @param states - Of the four operators, such as `down behind current current`.
 */
async function startManager(states: string, exchange = world.exchange) {
  for (const [i, state] of states.split(' ').entries()) {
    const shares = new Map(versions.map(({ hash, shares }) => [hash, shares[i]]))
    const ring = { outputs: versions, shares, retainedSince: 0 } as unknown as KeyRing
    const clock = () => 1000 * (state === 'behind' ? RESHARED - 1 : RESHARED)
    Object.assign(world.tenants[i]?.keys ?? {}, createKeyService({ keyRing: () => ring, clock }))
    world.state.behaviours[i] = state === 'down' ? 'down' : 'honest'
  }

  const onChain = {
    operators: world.operators.map((address, i) => ({
      address,
      url: `http://127.0.0.1:${9000 + i}`,
    })),
    tables: versions.map(({ table }) => table),
  }
  const readChain = vi
    .fn()
    .mockResolvedValueOnce({ ...onChain, attestationTime: VERSION })
    .mockResolvedValue({ ...onChain, attestationTime: RESHARED })

  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout', 'setInterval', 'clearInterval'] })
  onTestFinished(() => void vi.useRealTimers())
  const polling = new AbortController()
  onTestFinished(() => polling.abort())
  const view = pollView(readChain, vi.fn(), polling.signal)
  await vi.advanceTimersByTimeAsync(20_000)

  const onFaultyOperator = vi.fn()
  const delegator = createDelegator({
    ...world,
    exchange,
    chainId,
    contract: CONTRACT,
    view,
    onFaultyOperator,
  })
  const readBatch = async (...reads: (typeof PLAIN)[]) => {
    const results = reads.map((read) => delegator(read).then(open, ({ code }) => code))
    await vi.advanceTimersByTimeAsync(100)
    return Promise.all(results)
  }
  return { delegator, readBatch, onFaultyOperator }
}

/** Combines all sealed results, so one result of another version gives a wrong value. */
function open(secret: Secret): string {
  if ('x' in secret) return toHex(secret.x)
  const partials = Array.from({ length: secret.sealed.length / 256 }, (_, i) =>
    sealedPartial.parse(
      decryptOaep(rsa.privateKey, secret.sealed.subarray(256 * i, 256 * (i + 1))),
    ),
  )
  return toHex(combineDelegated(partials).subarray(1))
}

test.each([
  ['down behind current current', 9_000, nox.sharedSecretX],
  ['behind behind behind behind', 0, nox.sharedSecretX],
  ['behind current current current', 10_000, nox.sharedSecretX],
  ['down behind current current', 10_000, 'QUORUM_NOT_REACHED'],
  ['behind behind current current', 10_000, 'QUORUM_NOT_REACHED'],
])('operators that are %s, %i ms after the poll', async (states, afterMs, result) => {
  const { readBatch, onFaultyOperator } = await startManager(states)
  await vi.advanceTimersByTimeAsync(afterMs)

  expect(await readBatch(PLAIN, SEALED)).toEqual([result, result])
  expect(await readBatch(SEALED)).toEqual([result])

  const behind = world.operators.filter(
    (_, i) => afterMs >= 10_000 && states.split(' ')[i] === 'behind',
  )
  const logged = onFaultyOperator.mock.calls.map(([{ operator, code }]) => `${operator} ${code}`)
  expect(new Set(logged)).toEqual(new Set(behind.map((operator) => `${operator} KEY_NOT_READY`)))
})

test('a sealed read that fails between two key versions names the cause', async () => {
  const { delegator } = await startManager('behind behind current current')
  await vi.advanceTimersByTimeAsync(10_000)

  const failure = delegator(SEALED).catch(({ shortMessage }) => shortMessage)
  await vi.advanceTimersByTimeAsync(100)

  expect(await failure).toMatch(/^2 of 3 needed.*KEY_NOT_READY \(2\)/)
})

test('a proven result counts whichever key version its operator names', async () => {
  let version = 0
  const { readBatch } = await startManager('current current current current', async (request) => {
    const response = await world.exchange(request)
    const body = { ...JSON.parse(Buffer.from(response.body).toString()), version: version++ }
    return { ...response, body: Buffer.from(JSON.stringify(body)) }
  })

  expect(await readBatch(PLAIN)).toEqual([nox.sharedSecretX])
})

test('a threshold of operators that are behind still serves a sealed read', async () => {
  const { readBatch } = await startManager('current behind behind behind')
  await vi.advanceTimersByTimeAsync(10_000)

  expect(await readBatch(SEALED)).toEqual([nox.sharedSecretX])
})

test.each([
  [9_000, []],
  [10_000, [{ operator: world.operators[0], code: 'KEY_NOT_READY' }]],
])('an operator that is behind %i ms after the poll is logged as %j', async (afterMs, logged) => {
  const { readBatch, onFaultyOperator } = await startManager('behind current current current')
  await vi.advanceTimersByTimeAsync(afterMs)

  await readBatch(PLAIN, SEALED)
  await readBatch(SEALED)
  expect(onFaultyOperator.mock.calls.flat()).toMatchObject([...logged, ...logged])
})

test.each(['old old old new new new', 'new new new old old old old'])(
  'former members do not displace a threshold of current results: %s',
  async (order) => {
    const named = order.split(' ').map((age) => (age === 'new' ? 2 : 1))
    const operators = named.map((_, i) => ({
      address: toHex(Buffer.alloc(20, i)),
      url: `http://127.0.0.1:${9000 + i}`,
    }))
    const delegator = createDelegator({
      chainId,
      contract: CONTRACT,
      sessions: { ...world.sessions, of: async () => undefined },
      view: async () => ({
        operators,
        table: { ...world.table, version: 2, threshold: 3 },
      }),
      exchange: async ({ url }) => {
        const version = named[Number(new URL(url).port) - 9000]
        const answers = [{ sealed: toHex(Buffer.alloc(256, version)) }]
        const body = Buffer.from(JSON.stringify({ operator: '0x', version, answers }))
        return { status: 200, headers: {}, body }
      },
      onFaultyOperator: vi.fn(),
    })

    expect(await delegator(SEALED)).toEqual({ sealed: new Uint8Array(3 * 256).fill(2) })
  },
)
