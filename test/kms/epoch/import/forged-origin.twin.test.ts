/** A registrar posts a first output that states the imported key, and that nobody dealt. */
import { expect, it } from 'vitest'
import { importedShareWrite, readImportedShare } from '../../../../kms/epoch/import/share.ts'
import { ADMISSION } from '../../../../sdk/protocol/admission.ts'
import { blobHash, dealingStatement, encodeDealing } from '../../../../sdk/protocol/dealing.ts'
import { attemptIdOf, importRoot } from '../../../../sdk/protocol/terms.ts'
import type { Output } from '../../../../sdk/protocol/types.ts'
import { openMemoryStore } from '../../../kit/memory-store.ts'
import { collude, postForgedOutput, setRegistry } from '../coalition.ts'
import { evaluatePolynomial, GROUP, operatorX, publicShareOf } from '../group.ts'
import { boot, createWorld, nodeAt, turn } from '../kit.ts'
import { addressOf } from '../scenario-kit.ts'

it('a forged successor of a forged origin does not erase the imported shares', async () => {
  const world = createWorld({ seed: 1, n: 11, options: { genesis: false, admission: ADMISSION } })
  const [own, honest, server] = [world.nodes.slice(0, 7), world.nodes.slice(7), nodeAt(world, 0)]
  const stores = honest.map(({ medium }) => openMemoryStore(medium))
  const mpk = publicShareOf(5n)
  for (const [i, sim] of honest.entries()) {
    const share = evaluatePolynomial([5n, 6n, 7n], operatorX(addressOf(sim)))
    await stores[i]?.commit([importedShareWrite(GROUP, share, mpk)])
  }
  const pass = async () => {
    for (let i = 0; i < 6; i++) await turn(world, 2_000)
  }
  const kept = async () =>
    (await Promise.all(stores.map((store) => readImportedShare(GROUP, store)))).filter(Boolean)
  collude(world, own)
  setRegistry(world, own)
  await pass()
  const members = own.map((sim) => ({ address: addressOf(sim), encryptionKey: new Uint8Array(32) }))
  const output = {
    epoch: -1,
    admission: ADMISSION,
    members,
    mpk,
    activateAt: 0,
  } as unknown as Output
  const origin = await postForgedOutput(world, { hash: importRoot(mpk), output }, own)
  const committee = [...own.slice(0, 3), ...honest.slice(0, 1)]
  setRegistry(world, committee)
  await pass()
  for (const sim of [server, ...honest]) await boot(world, sim)
  await pass()
  expect(honest.map(({ node }) => node?.status().latest?.epoch)).toEqual([0, 0, 0, 0])
  expect(await kept()).toHaveLength(4)

  // Too late to count. It only yields the terms.
  const { output: terms } = await postForgedOutput(world, origin, committee, { postBy: 0 })
  const zeros = (length: number) => new Uint8Array(length)
  const signed = await Promise.all(
    own.map(async (sim) => {
      const unsigned = {
        ...{ attemptId: attemptIdOf(world.domain, terms), dealer: addressOf(sim) },
        ...{ commitment: [], shares: [], ephemeral: zeros(32), possession: zeros(64) },
        constantProof: zeros(0),
      }
      const signature = await sim.identity.signer.sign(dealingStatement(world.domain, unsigned))
      const bytes = encodeDealing({ ...unsigned, signature })
      return { dealer: unsigned.dealer, hash: blobHash(bytes), bytes }
    }),
  )
  if (server.node !== undefined)
    server.node.handler.blob = async (hash) => signed.find((one) => one.hash === hash)?.bytes
  // Three of the seven sign, so it is doubtful, and its dealers vouch for it.
  const dealings = signed.map(({ dealer, hash }) => ({ dealer, hash }))
  await postForgedOutput(world, origin, committee, { dealings })
  await pass()
  expect(await kept()).toHaveLength(4)
})
