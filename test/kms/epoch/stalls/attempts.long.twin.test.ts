/** Dealings, proposals and candidates cannot stop the reshares. */
import { expect, it } from 'vitest'
import { encodeComplaint, makeComplaint } from '../../../../sdk/protocol/complaint.ts'
import { blobHash, encodeDealing } from '../../../../sdk/protocol/dealing.ts'
import { isBarred, lastWinner } from '../../../../sdk/protocol/log.ts'
import { dealingsIn, outputOf } from '../byzantine/dealings.ts'
import { encryptionSecretsOf, forgeDealing, signedBy, spoilShare } from '../byzantine/forge.ts'
import { honestProposal } from '../byzantine/own-attempts.ts'
import { candidateOf } from '../byzantine/proposer.ts'
import { kill, seededRng } from '../kit.ts'
import { addressOf, newest } from '../scenario-kit.ts'
import { serveBlob } from '../world.ts'
import { begin, cacheOf, send, stateOf } from './kit.ts'

const rng = seededRng(1, 'attacks')

it('a barred dealer that keeps dealing is named, and is replaced', async () => {
  const set = await begin(4, { spare: 1, hasList: true, patienceMs: 8_000 })
  const { world, at } = set
  const [faulty, dealer] = [at(3), addressOf(at(3))]
  const others = world.nodes.filter((sim) => sim !== faulty)
  const [[constant = 0n], [secret = 0n]] = [
    cacheOf(faulty).shares.values(),
    encryptionSecretsOf(faulty),
  ]
  set.silence(faulty)
  kill(faulty)
  const [dealt, vetoes] = [new Map<string, Uint8Array>(), new Map<string, Uint8Array>()]
  const attack = async () => {
    const { attempts, log } = stateOf(at(0))
    for (const { attemptId, terms } of attempts.filter((one) => !dealt.has(one.attemptId))) {
      const valid = forgeDealing({ terms, dealer, constant, degree: terms.threshold - 1, rng })
      const shares = spoilShare(valid.shares, isBarred(log, dealer, terms) ? -1 : 3)
      const dealing = await signedBy(faulty, { ...valid, shares })
      const bytes = encodeDealing(dealing)
      const complaint = makeComplaint({ recipient: dealer, secret, dealing, bytes }, 5n)
      if (complaint) vetoes.set(blobHash(bytes), encodeComplaint(complaint))
      dealt.set(attemptId, bytes)
    }
    for (const bytes of dealt.values()) for (const sim of others) send(sim, bytes)
    const { output } = lastWinner(cacheOf(at(0)).runtime.view().pending) ?? expect.fail()
    for (const body of output.dealings.flatMap(({ hash }) => vetoes.get(hash) ?? []))
      await world.chain.log.complain({ epoch: output.epoch, body })
  }
  await set.within(120, () => world.chain.complaints().length > 0, attack)
  expect(at(0).node?.status().barredDealers).toEqual([dealer])
  set.register(others)
  await set.within(160, () => !set.seatOf(faulty), attack)
})

it('a signing key that sends each member other terms delays a reshare by at most 24 timeouts', async () => {
  const set = await begin(4, { reshareSeconds: 20 })
  const { world, at, members } = set
  const failed = new Set<string>()
  await set.reshares(260, async () => {
    for (const proposer of at(0).node?.status().failedProposers ?? []) failed.add(proposer)
    const honest = honestProposal(world, at(0))
    if (honest === undefined) return
    const messages = await Promise.all(members.map((_, i) => set.forge(at(3), honest, i)))
    for (const [i, message] of messages.entries()) send(at(i), message)
  })
  expect([...failed]).toContain(addressOf(at(3)))
})

it('two members whose candidates expire before anybody posts them stop no reshare', async () => {
  const set = await begin(7, { postSeconds: 48, attemptMs: 30_000, patienceMs: 8_000 })
  const { world, at, members } = set
  const faulty = members.splice(1, 2)
  faulty.forEach(set.silence)
  faulty.forEach(kill)
  const next = new Map<string, number>()
  let sent = 0
  await set.reshares(300, async () => {
    const now = world.clock / 1000
    for (const { attemptId, terms, needed } of stateOf(at(0)).attempts) {
      const held = dealingsIn(world, terms)
      if (held.length < needed || now < (next.get(attemptId) ?? 0)) continue
      next.set(attemptId, now + 10)
      const sim = at(1 + (sent++ % 2))
      const windows = { postBy: now + 13, vetoBy: now + 19, activateAt: now + 23 }
      const output = { ...(await outputOf({ world, sim, rng }, terms, held)), ...windows }
      const message = await candidateOf(sim, attemptId, output)
      for (const member of members) send(member, message)
    }
  })
  expect(sent).toBeGreaterThan(1)
})

it('a removed member cannot keep its seat with an old config block', async () => {
  const set = await begin(5, { reshareSeconds: 2 })
  const { world, at } = set
  const old = honestProposal(world, at(0)) ?? expect.fail()
  set.silence(at(4))
  set.register(set.members.slice(0, 4))
  const attack = async () => {
    const { hash, output } = newest(world)
    const terms = { ...old.terms, prev: hash, epoch: output.epoch + 1 }
    const message = await set.forge(at(4), { ...old, terms }, 0)
    for (const sim of set.members) send(sim, serveBlob(at(4).identity.signer.sign, message))
  }
  await attack()
  await set.within(100, () => !set.seatOf(at(4)), attack)
  expect(world.reports.map(({ detail }) => detail?.refusal)).toContain('stale-block')
})
