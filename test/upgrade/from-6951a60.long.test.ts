/** A set of 6951a60, with its own chain and stores, restarts on today's release. */
import { rmSync } from 'node:fs'
import { afterAll, beforeAll, expect, test, vi } from 'vitest'
import { locateCli } from '../../scripts/checkout/programs.ts'
import { createCleanup } from '../../sdk/node/cleanup.ts'
import { SIMULATED_MEASUREMENT } from '../../toolkit/sim/amd.ts'
import { type Fixture, openFixture } from '../kit/releases.ts'
import { type RecordedSet, resumeSet, runIn } from './recorded-set.ts'

const cleanup = createCleanup()
let fixture: Fixture
let set: RecordedSet
let cli: string
beforeAll(async () => {
  fixture = openFixture('6951a60', true)
  cleanup.add(async () => fixture.remove())
  ;[set, cli] = await Promise.all([resumeSet(fixture, cleanup), locateCli()])
}, 180_000)
afterAll(() => cleanup.run())

const JOIN = 'kms join --config operator-3/operator.toml'

test('operators with empty stores and genesis = true make no second master key', async () => {
  const empty = { store: { path: 'empty.db' }, epoch: { genesis: true } }
  const refuses = (line: string): true | undefined => line.includes('genesis refused') || undefined
  for (const program of await Promise.all(set.operators.map((one) => one.start(cli, empty)))) {
    await program.waitFor(refuses, 60_000)
    expect(program.lines().join()).toMatch(/covers_image is deprecated.*enforces_initdata/)
  }
  // A store that has read past the old entries must not forget them.
  await (await set.operators[0].start(cli, empty)).waitFor(refuses, 60_000)
  const isOpen = async (): Promise<boolean> =>
    ((await set.operators[1].status()).protocol?.openSeconds ?? 0) >= 8
  await vi.waitUntil(isOpen, { timeout: 60_000, interval: 500 })
  for (const operator of set.operators)
    expect(await operator.status()).toMatchObject({
      epoch: null,
      protocol: { nextEpoch: 0, dealt: [] },
    })
  expect((await fetch(`${set.operators[0].url}/health`)).status).toBe(503)
  await expect(runIn(fixture, cli, JOIN)).rejects.toThrow('has not joined yet')
}, 240_000)

test('two stores and a backup carry the master key over, and the app keeps its mnemonic', async () => {
  await Promise.all(set.operators.map((operator) => operator.stop()))
  for (const number of [3, 4]) rmSync(fixture.path(`operator-${number}/store.db`), { force: true })
  const restore = 'kms restore --config operator-4/operator.toml --from operator-4/backup'
  await runIn(fixture, cli, `${restore} --passphrase-file passphrase`)
  const measurements = [{ value: SIMULATED_MEASUREMENT, enforces_initdata: true }]
  const [first] = await Promise.all(
    set.operators.map((one) => one.start(cli, { attestation: { measurements } })),
  )
  const [initdata] = await Promise.all([set.release(cli), set.converge()])

  // The initdata pins the old master public key.
  expect(await set.mnemonic(cli, initdata)).toBe(fixture.expected.mnemonic)
  expect((await fetch(`${set.operators[0].url}/health`)).status).toBe(200)
  expect(await runIn(fixture, cli, JOIN)).toMatch(/^(yes .*\n)+$/)
  // The erasure waits for the members' confirmations, which can take a second round.
  await first?.waitFor((line) => line.includes('imported share erased') || undefined, 120_000)
  await set.operators[0].stop()
  expect(await fixture.withStore(1, (store) => store.secretNames('imported-share'))).toEqual([])
}, 300_000)
