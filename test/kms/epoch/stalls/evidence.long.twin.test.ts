/** What a replay, a claim or a veto does to the status, and whether the runbook's remedy works. */
import { expect, it } from 'vitest'
import { encodeComplaint, makeComplaint } from '../../../../sdk/protocol/complaint.ts'
import { blobHash, encodeDealing } from '../../../../sdk/protocol/dealing.ts'
import { encodeLeave } from '../../../../sdk/protocol/leave.ts'
import { lastWinner } from '../../../../sdk/protocol/log.ts'
import { isAbsent } from '../../../../sdk/protocol/terms.ts'
import { encryptionSecretsOf, forgeDealing, signedBy, spoilShare } from '../byzantine/forge.ts'
import { honestProposal } from '../byzantine/own-attempts.ts'
import { boot, kill, seededRng } from '../kit.ts'
import { addressOf, newest } from '../scenario-kit.ts'
import { copyDisk, FORGERIES } from '../thief.ts'
import { serveBlob } from '../world.ts'
import { begin, cacheOf, send, stateOf, WEEK } from './kit.ts'

it('replays of a forgotten statement do not revive a cancelled leave', async () => {
  const { world, at, members, leave, signLeave, run, forge } = await begin(5, { reshareSeconds: 0 })
  const honest = at(4)
  const forgotten = encodeLeave(await signLeave(honest, 0, world.chain.now() - 2 * WEEK))
  for (let i = 0; i < 3; i++) {
    for (const sim of members) send(sim, forgotten)
    await run(2)
  }
  const all = honestProposal(world, at(0)) ?? expect.fail()
  const cancelled = await signLeave(honest, WEEK)
  await leave(honest, 0)
  await run(2)
  const terms = { ...all.terms, members: all.terms.members.slice(0, 4), leaves: [cancelled] }
  const message = await forge(at(3), { ...all, terms: { ...terms, threshold: 3 } }, 0)
  expect(await at(0).node?.handler.receive(message)).toBe('refused')
})

it('a cancelled leave that is replayed after a lost disk waits until it is cancelled again', async () => {
  const { at, leave, signLeave, run, loseDisk } = await begin(4, { reshareSeconds: 0 })
  const cancelled = encodeLeave(await signLeave(at(3), WEEK))
  await leave(at(3), 0)
  await run(2)
  await loseDisk(at(0))
  await run(4)
  send(at(0), cancelled)
  await run(56)
  expect(at(0).node?.status()).toMatchObject({ stalled: true, waitingLeaves: [addressOf(at(3))] })
  await leave(at(3), 0, [at(3)])
  await run(4)
  expect(at(0).node?.status()).toMatchObject({ stalled: false, leaving: [] })
})

it('a member with a new signing key cannot deal, and its previous key ends the stall', async () => {
  const set = await begin(4, { keyRotationSeconds: 40 })
  const { world, at } = set
  const [honest, faulty] = [at(2), at(3)]
  const { identity } = honest
  set.silence(faulty)
  await set.replaceSigningKey(honest)
  const keyless = await FORGERIES['no key'](copyDisk(world, honest))
  const attack = async () => {
    const proposal = honestProposal(world, at(0))
    const message = proposal && (await set.forge(faulty, proposal, 0, keyless))
    if (message) send(at(0), serveBlob(faulty.identity.signer.sign, message))
  }
  expect(await set.run(100, () => newest(world).output.epoch > 0, attack)).toBe(false)
  const status = at(0).node?.status()
  expect(status).toMatchObject({ stalled: true, newSigningKeys: [addressOf(honest)] })
  expect(status?.disputes?.map(({ member }) => member)).toContain(addressOf(honest))
  kill(honest)
  honest.identity = identity
  set.register(set.members)
  await boot(world, honest)
  await set.reshares(200, attack)
  expect(newest(world).output.members.some(isAbsent)).toBe(false)
})

it('a reshare whose entry was voided counts as stalled until an output has settled', async () => {
  const set = await begin(4, { patienceMs: 8_000, vetoSeconds: 70, reshareSeconds: 20 })
  const { world, at } = set
  const [faulty, dealer] = [at(3), addressOf(at(3))]
  const [[constant = 0n], [secret = 0n]] = [
    cacheOf(faulty).shares.values(),
    encryptionSecretsOf(faulty),
  ]
  set.silence(faulty)
  kill(faulty)
  await set.within(60, () => stateOf(at(0)).attempts.length > 0)
  const { terms } = stateOf(at(0)).attempts[0] ?? expect.fail()
  const rng = seededRng(1, 'void')
  const valid = forgeDealing({ terms, dealer, constant, degree: terms.threshold - 1, rng })
  const dealing = await signedBy(faulty, { ...valid, shares: spoilShare(valid.shares, 3) })
  const bytes = encodeDealing(dealing)
  const attack = async () => {
    for (const sim of set.members) send(sim, bytes)
  }
  const posted = () => lastWinner(cacheOf(at(0)).runtime.view().pending)?.output
  await set.within(
    40,
    () => !!posted()?.dealings.some(({ hash }) => hash === blobHash(bytes)),
    attack,
  )
  const isStalledAfter = (seconds: number) =>
    set.run(seconds).then(() => at(0).node?.status().stalled)
  expect(await isStalledAfter(56)).toBe(false)
  const complaint = makeComplaint({ recipient: dealer, secret, dealing, bytes }, 5n)
  const body = encodeComplaint(complaint ?? expect.fail())
  await world.chain.log.complain({ epoch: terms.epoch, body })
  expect(await isStalledAfter(60)).toBe(true)
  await set.within(80, () => at(0).node?.status().epoch === terms.epoch + 1)
  expect(await isStalledAfter(2)).toBe(false)
})
