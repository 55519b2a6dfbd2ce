/** Encryption keys cannot stop the reshares, and a lost or stolen key goes out of use. */
import { expect, it } from 'vitest'
import { equalBytes } from '../../../../sdk/bytes.ts'
import { encodeLeave } from '../../../../sdk/protocol/leave.ts'
import { ristrettoPublicKey } from '../../../../sdk/protocol/ristretto.ts'
import { isAbsent } from '../../../../sdk/protocol/terms.ts'
import { selectVariants } from '../../../kit/variants.ts'
import { announcementOf } from '../byzantine/keys.ts'
import { honestProposal } from '../byzantine/own-attempts.ts'
import { networkRemove } from '../commands.ts'
import { boot, kill } from '../kit.ts'
import { addressOf, epochOf, newest } from '../scenario-kit.ts'
import { assertLockedOut, copyDisk, FORGERIES } from '../thief.ts'
import { later, serveBlob } from '../world.ts'
import { begin, cacheOf, send, stateOf, type TestSet } from './kit.ts'

it.each([1, 2])(
  'a member that serves %i peers a new key after each attempt stops no reshare',
  async (count) => {
    const { at, members, serveKeyTo, reshares } = await begin(4)
    serveKeyTo(at(3), members.slice(0, count), () => 2 + cacheOf(at(0)).seenAttempts.size)
    await reshares(120)
  },
)

it('a member that registers another signing key and serves ever new keys stops no reshare', async () => {
  const set = await begin(4)
  await set.replaceSigningKey(set.at(3))
  set.serveEverNewKeys(set.at(3))
  await set.reshares(460)
})

it('a member that serves each peer another key, very slowly, blocks no link between the others', async () => {
  const { world, at, members, silence, reshares } = await begin(4, { attemptMs: 30_000 })
  silence(at(3))
  at(3).announces = async (requester) => {
    await later(world, 4_000)
    const place = members.map(addressOf).indexOf(requester)
    return announcementOf(at(3), ristrettoPublicKey(BigInt(2 + place)), 2e9)
  }
  await reshares(400)
})

const OWN_KEYS: [string, (set: TestSet) => void][] = [
  ['its genuine key', (set) => set.silence(set.at(6))],
  ['ever new keys', (set) => set.serveEverNewKeys(set.at(6))],
  ['a new key to all but one peer', (set) => set.serveKeyTo(set.at(6), set.members.slice(1))],
]

it.each(selectVariants(OWN_KEYS, (variant) => variant === OWN_KEYS[0]))(
  'a member that proposes another’s lost key, and serves %s, cannot keep the lost key in use',
  async (_, corrupt) => {
    const set = await begin(7)
    const { world, at, members } = set
    const [victim, faulty] = [at(2), at(6)]
    const [lost, own] = [cacheOf(victim).keys.record, cacheOf(faulty).keys.record]
    corrupt(set)
    await set.loseDisk(victim)
    const attack = async () => {
      const honest = honestProposal(world, at(0))
      if (honest === undefined) return
      // First an attempt that times out, because each member gets other terms.
      const isFirst = stateOf(at(0)).attempts.length === 0
      const messages = await Promise.all(
        members.map((_, i) => set.forge(faulty, honest, isFirst ? i : 0, isFirst ? own : lost)),
      )
      for (const [i, message] of messages.entries())
        send(at(i), serveBlob(faulty.identity.signer.sign, message))
    }
    await attack()
    await set.within(200, () => epochOf(world, victim) > 0, attack)
  },
)

it('a thief cannot make a restarted peer propose the stolen key', async () => {
  const set = await begin(5, { keyRotationSeconds: 60, attemptMs: 20_000 })
  const { world, at, members } = set
  const [peer, victim, other] = [at(0), at(3), at(4)]
  const theft = copyDisk(world, victim)
  const keyless = await Promise.all(
    members.slice(1).map((sim) => FORGERIES['no key'](copyDisk(world, sim))),
  )
  let restartedIn = -1
  while (!assertLockedOut(theft)) {
    expect(world.clock - theft.at).toBeLessThan(600_000)
    await set.run(2)
    const honest = honestProposal(world, peer)
    if (honest === undefined || theft.replacedAt === undefined) continue
    const messages = await Promise.all(members.map((_, i) => set.forge(victim, honest, i + 1)))
    for (const [i, message] of messages.entries()) send(at(i), message)
    if (stateOf(peer).attempts.length === 0 || restartedIn === honest.terms.epoch) continue
    restartedIn = honest.terms.epoch
    send(peer, encodeLeave(await set.signLeave(other, 0)))
    kill(peer)
    await boot(world, peer)
    const message = await set.forge(other, honest, 0, ...keyless)
    expect(await peer.node?.handler.receive(message)).toBe('later')
    expect(members.flatMap(({ node }) => node?.status().disputes)).toEqual([])
  }
  expect(restartedIn).toBeGreaterThan(theft.lastEpoch ?? Number.POSITIVE_INFINITY)
})

it('the runbook ends the stall by a member with a new signing key that withholds its key from one peer', async () => {
  const set = await begin(4, { spare: 1 })
  const { world, at } = set
  const [faulty, honest] = [at(3), set.members.slice(0, 3)]
  await set.replaceSigningKey(faulty)
  set.serveKeyTo(faulty, honest.slice(1))
  expect(await set.run(300, () => newest(world).output.epoch > 0)).toBe(false)
  for (const { node } of honest)
    expect(node?.status()).toMatchObject({ stalled: true, newSigningKeys: [addressOf(faulty)] })
  // The others see only a claim against the faulty member, which could also be a false claim.
  expect(at(1).node?.status().disputes).toEqual([
    { member: addressOf(faulty), claimants: [addressOf(at(0))], isEstablished: false },
  ])
  expect(await networkRemove(world, [at(0)])).toBeDefined()
  set.register([...honest, at(4)])
  await set.within(200, () => !set.seatOf(faulty))
  expect(newest(world).output.members.some(isAbsent)).toBe(false)
})

it('a new key that one member keeps disputing is used in its owner’s turn', async () => {
  const set = await begin(4, { keyRotationSeconds: 30 })
  const { world, at, members } = set
  const faulty = at(3)
  const old = members.map((sim) => cacheOf(sim).keys.record)
  set.serveKeyTo(faulty, members.slice(1))
  const attack = async () => {
    const honest = honestProposal(world, at(0))
    const last = old.filter((_, i) => !isReplaced(i))
    const message = honest && (await set.forge(faulty, honest, 0, ...last))
    if (message)
      for (const sim of members) send(sim, serveBlob(faulty.identity.signer.sign, message))
  }
  const isReplaced = (i: number) =>
    !equalBytes(
      set.seatOf(at(i))?.encryptionKey ?? expect.fail(),
      old[i]?.encryptionKey ?? expect.fail(),
    )
  await set.within(900, () => [0, 1, 2].every(isReplaced), attack)
  expect(newest(world).output.epoch).toBeLessThanOrEqual(8)
})
