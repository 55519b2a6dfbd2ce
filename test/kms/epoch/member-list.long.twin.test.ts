/** Sets with an exact member list, against the registrar and the key registry's administrators. */
import { expect, it } from 'vitest'
import { listedMemberOf, type MemberList } from '../../../kms/epoch/rules/member-list.ts'
import { activeEpochOf } from '../../../kms/peer/survey.ts'
import { assessSet, MASTER_KEY, type Observation } from '../../../kms/telemetry/set-view.ts'
import { ADMISSION } from '../../../sdk/protocol/admission.ts'
import { ristrettoPublicKey } from '../../../sdk/protocol/ristretto.ts'
import { encodeEncryptionKey, encryptionKeyStatement } from '../../../sdk/protocol/terms.ts'
import { createAdversary } from './adversary.ts'
import { setRegistry } from './coalition.ts'
import { backUp, destroy, requestRecovery } from './disaster.ts'
import { assertOneKey, boot, createIdentities, kill, nodeAt, runUntil, turn } from './kit.ts'
import { addressOf, epochOf, establish, goOn, infos, newest } from './scenario-kit.ts'
import type { World } from './world.ts'

const listOf = (n: number, members: number): MemberList =>
  infos(n).slice(0, members).map(listedMemberOf)

function begin(n: number, members: number, hasList = true): ReturnType<typeof establish> {
  const exactMembers = hasList ? listOf(n, members) : undefined
  return establish({
    seed: 1,
    n,
    members,
    options: { admission: ADMISSION, reshareSeconds: 0, exactMembers },
  })
}

async function wait(world: World): Promise<void> {
  for (let i = 0; i < 40; i++) await turn(world, 10_000)
}

// Threat model: P7
it.each([
  ['obtains the master key of a set without lists', false],
  ['gets no dealing from a set with lists', true],
])('a key registry that replaces signing keys %s', async (_, hasList) => {
  const { world } = await begin(4, 4, hasList)
  const { output } = newest(world)
  const members = world.nodes.map(addressOf)
  const impostors = createIdentities(8).filter(({ info }) => !members.includes(info.address))
  const keys = [7n, 8n, 9n, 10n]
  // Every URL leads to the registry's administrator.
  for (const sim of world.nodes) sim.tamper = () => undefined
  const adversary = createAdversary(world, [{ keys, shares: [] }])
  for (const dealer of world.nodes.slice(0, 3)) {
    world.chain.members = world.nodes.map((sim, i) => {
      const { info, signer } = impostors[i] ?? expect.fail()
      const encryptionKey = ristrettoPublicKey(keys[i] ?? expect.fail())
      const record = { operator: addressOf(sim), encryptionKey, sequence: world.chain.now() }
      sim.announces = async (requester) => {
        if (requester !== addressOf(dealer)) return undefined
        const signature = await signer.sign(encryptionKeyStatement(world.domain, record))
        return encodeEncryptionKey({ ...record, signature })
      }
      return { ...sim.identity.info, ...(sim !== dealer && { signingKey: info.signingKey }) }
    })
    await wait(world)
    const otherKey = members.filter((one) => one !== addressOf(dealer))
    if (hasList)
      expect(dealer.node?.status()).toMatchObject({ attempts: [], listDifference: { otherKey } })
  }
  expect(adversary.hasMasterSecret([output])).toBe(!hasList)
})

it('a registered operator that never starts does not raise the threshold', async () => {
  const { world, sealed } = await begin(5, 4)
  kill(nodeAt(world, 4))
  setRegistry(world, world.nodes)
  await wait(world)
  expect(nodeAt(world, 1).node?.status()).toMatchObject({
    epoch: 0,
    attempts: [],
    listDifference: { unlisted: [addressOf(nodeAt(world, 4))], missing: [], otherKey: [] },
  })
  kill(nodeAt(world, 0))
  assertOneKey(world, sealed, world.nodes.slice(1, 4))
})

it('without a list, that operator raises the threshold, and the reported tolerance is zero', async () => {
  const { world, sealed } = await begin(5, 4, false)
  kill(nodeAt(world, 4))
  setRegistry(world, world.nodes)
  await goOn(world, sealed, { who: world.nodes.slice(0, 4) })
  const active = activeEpochOf(nodeAt(world, 0).node?.keyRing().outputs.at(-1) ?? expect.fail())
  const observations = world.nodes.map((sim): Observation => {
    const shareHeld = sim.node?.status().latest?.shareHeld === true
    const keys = new Map([[MASTER_KEY, { ...active, shareHeld, whyNot: undefined }]])
    return {
      operator: addressOf(sim),
      url: sim.identity.info.socket,
      version: null,
      lastContactSeconds: null,
      report: sim.node && { version: null, keys },
      problem: undefined,
    }
  })
  expect(assessSet([{ key: MASTER_KEY, active }], observations, () => false)).toMatchObject({
    tolerance: 0,
    summary: expect.stringMatching(/^ZERO.*4 of 5 serve the master key, 4 needed/),
  })
})

it('a removal and a join each wait until the running operators have the new list', async () => {
  const { world, sealed } = await begin(6, 6)
  for (const size of [4, 5]) {
    const who = world.nodes.slice(0, size)
    const before = newest(world).hash
    setRegistry(world, who)
    await wait(world)
    expect(newest(world).hash).toBe(before)
    world.options.exactMembers = listOf(6, size)
    await goOn(world, sealed, { who })
    expect(newest(world).output.members).toHaveLength(size)
  }
})

it('backed-up shares are dealt only to the listed committee, on offers of listed members', async () => {
  const { world, sealed } = await begin(5, 4)
  const four = world.nodes.slice(0, 4)
  const backups = await Promise.all(four.map((sim) => backUp(world, sim)))
  destroy(world, four, [newest(world).output])
  setRegistry(world, world.nodes)
  for (let i = 0; i < 5; i++) await turn(world, 2_000)
  for (const [i, sim] of four.entries()) {
    await requestRecovery(world, sim, backups.slice(i, i + 1))
    await boot(world, sim)
  }
  const status = () => nodeAt(world, 0).node?.status()
  await wait(world)
  expect(status()).toMatchObject({ attempts: [], recovery: { fromEpoch: 0 } })

  const list = listOf(5, 4)
  world.options.exactMembers = list.map((one, i) => (i < 2 ? one : { ...one, signingKey: '0x' }))
  await wait(world)
  expect(status()?.recovery).toMatchObject({ offers: { length: 2 }, fromEpoch: null })

  world.options.exactMembers = list
  setRegistry(world, four)
  expect(await runUntil(world, () => four.every((sim) => epochOf(world, sim) > 0), 400)).toBe(true)
  assertOneKey(world, sealed, four)
})
