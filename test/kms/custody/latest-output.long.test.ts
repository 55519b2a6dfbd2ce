import { expect, it, onTestFinished, vi } from 'vitest'
import { followWithProgress } from '../../../kms/commands/replay-progress.ts'
import { readLatestOutputs } from '../../../kms/custody/latest-output.ts'
import { readOperatorSet } from '../../../sdk/chain/operators.ts'
import type { ChainReader } from '../../../sdk/chain/reader.ts'
import type { Winner } from '../../../sdk/protocol/log.ts'
import { encodeCertifiedBody } from '../../../sdk/protocol/output.ts'
import { AGED_CONTRACTS, type AgedChain, startAgedChain } from '../../kit/aged-chain.ts'
import { readerOf } from '../../kit/aged-follower.ts'
import { AGED_DOMAIN, blockOfEpoch, createAgedLog, EPOCHS_A_YEAR } from '../../kit/aged-log.ts'

const LAST = 5 * EPOCHS_A_YEAR
const log = createAgedLog()
const strangers = createAgedLog({ signers: 2 })

/** A set that serves no checkpoint, as after the loss of its shares. */
async function open(settings: Partial<AgedChain>, epoch = LAST) {
  const chain = await startAgedChain(log, blockOfEpoch(epoch) + 170)
  onTestFinished(chain.stop)
  Object.assign(chain, { isArchive: false, endorsing: undefined }, settings)
  const reader = readerOf(chain)
  const operatorSet = await readOperatorSet(reader, AGED_CONTRACTS)
  return { chain, input: { reader, operatorSet, domain: AGED_DOMAIN } }
}

async function latestWith(settings: Partial<AgedChain>, saved = log.winner(0).output) {
  const { chain, input } = await open(settings)
  const outputs = await readLatestOutputs({ ...input, saved })
  expect(chain.calls).toBeLessThan(2000)
  return outputs?.[1].hash
}

const postOf = ({ output, hash, body }: Winner, offset = 1) => ({
  ...{ block: blockOfEpoch(LAST) + offset, epoch: output.epoch, hash, body },
})
const { hash, output } = log.winner(LAST)
const { postBy, vetoBy, activateAt, configBlock } = output
const NEXT = { prev: hash, postBy, vetoBy, activateAt, configBlock }

it('finds the latest output of five years without an archive node, past junk', async () => {
  expect(await latestWith({})).toBe(hash)
  const junk = [
    { ...postOf(log.winner(LAST)), body: new Uint8Array(9) },
    postOf(strangers.winner(LAST + 1, NEXT), 2),
    postOf(log.winner(LAST), 3),
    // Certified, but posted too late.
    postOf(log.winner(LAST + 1, NEXT), 20),
  ]
  expect(await latestWith({ junk })).toBe(hash)
})

it('returns no output if two certified outputs share the latest epoch', async () => {
  const rival = log.winner(LAST, { activateAt: activateAt + 1 })
  expect(await latestWith({ junk: [postOf(rival)] })).toBeUndefined()
})

it('rejects a certificate with an invalid signature', async () => {
  const next = log.winner(LAST + 1, NEXT)
  const signatures = next.certificate.signatures.map((one, i) =>
    i === 0 ? { ...one, signature: new Uint8Array(65) } : one,
  )
  const body = encodeCertifiedBody({ output: next.output, certificate: { signatures } })
  expect(await latestWith({ junk: [postOf(next)] })).toBe(next.hash)
  expect(await latestWith({ junk: [postOf({ ...next, body })] })).toBeUndefined()
})

it('rejects a certificate of a registrar’s own operators, and a backup of another key', async () => {
  const junk = [postOf(strangers.winner(LAST + 1, NEXT))]
  expect(await latestWith({ junk, registeredAt: () => strangers })).toBeUndefined()
  expect(await latestWith({}, createAgedLog({ secret: 99n }).winner(0).output)).toBeUndefined()
})

it('a replay reports its progress', async () => {
  const { input } = await open({ isArchive: true }, 12)
  vi.useFakeTimers({ toFake: ['setInterval', 'clearInterval'] })
  onTestFinished(() => void vi.useRealTimers())
  const blockByHash: ChainReader['blockByHash'] = (block) => {
    vi.advanceTimersByTime(5000)
    return input.reader.blockByHash(block)
  }
  const reader = { ...input.reader, blockByHash }
  const lines: string[] = []
  const follow = { ...input, reader, contracts: AGED_CONTRACTS, memory: {} }
  const replayed = await followWithProgress(follow, (line) => lines.push(line))
  expect(replayed.log.nextEpoch).toBe(13)
  expect(lines).toContain('Replaying the EpochLog: 13 of 13 posts downloaded, 0 epochs verified.')
  expect(vi.getTimerCount()).toBe(0)
})
