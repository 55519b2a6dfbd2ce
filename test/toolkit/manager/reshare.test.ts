/** The manager has seen a reshare on chain, but some operators have not activated it yet. */
import { expect, onTestFinished, test, vi } from 'vitest'
import type { QuorumView } from '../../../helper/quorum/types.ts'
import { createKeyService, type KeyRing } from '../../../kms/epoch/key-versions.ts'
import { toHex } from '../../../sdk/bytes.ts'
import { combineDelegated } from '../../../sdk/crypto/delegation.ts'
import { DELEGATE_PATH, SEALED_PREFIX, sealedPartial } from '../../../sdk/wire/delegation.ts'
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

/** @param states - Of the four operators, such as `down behind current current`. */
function startManager(states: string) {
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
    attestationTime: RESHARED,
  } as unknown as QuorumView
  const polling = new AbortController()
  onTestFinished(() => polling.abort())

  const exchange = vi.fn(world.exchange)
  const onFaultyOperator = vi.fn()
  const view = pollView(async () => onChain, vi.fn(), polling.signal)
  const { sessions } = world
  const read = createDelegator({
    exchange,
    chainId,
    contract: CONTRACT,
    view,
    sessions,
    onFaultyOperator,
  })
  const countRounds = () =>
    exchange.mock.calls.filter(([{ url }]) => url.endsWith(`9003${DELEGATE_PATH}`)).length
  return { read, onFaultyOperator, countRounds }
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
  ['behind current current current', 1],
  ['down behind current current', 2],
  ['behind behind current current', 2],
  ['behind behind behind behind', 2],
])('reads succeed, and no operator is blamed: %s', async (states, rounds) => {
  const { read, onFaultyOperator, countRounds } = startManager(states)

  const secrets = await Promise.all([read(PLAIN), read(SEALED)])

  expect(secrets.map(open)).toEqual([nox.sharedSecretX, nox.sharedSecretX])
  expect(onFaultyOperator).not.toHaveBeenCalled()
  expect(countRounds()).toBe(rounds)
})

test('one operator that is behind cannot make a refused read count twice', async () => {
  const { read, countRounds } = startManager('behind current current current')
  const forged = { ...PLAIN, authorization: SEALED.authorization }

  await expect(read(forged)).rejects.toMatchObject({ code: 'QUORUM_NOT_REACHED' })
  expect(countRounds()).toBe(1)
})
