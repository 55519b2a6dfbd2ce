/**
 * Today's commands on the registries that e124e422 deployed, with the files that it wrote.
 * rolling.long.test.ts runs operators and pods on them.
 */
import { writeFileSync } from 'node:fs'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { locateCli } from '../../scripts/checkout/programs.ts'
import { createCleanup } from '../../sdk/node/cleanup.ts'
import { devAddress, devKey, readMembers } from '../../toolkit/sim/contracts/deploy.ts'
import { callAnvil } from '../../toolkit/sim/devnet.ts'
import { type Fixture, openFixture } from '../kit/releases.ts'
import { resumeChain, runIn } from './recorded-set.ts'

const cleanup = createCleanup()
let fixture: Fixture
let cli: string
let rpcUrl: string
beforeAll(async () => {
  fixture = openFixture('e124e422', true)
  cleanup.add(async () => fixture.remove())
  ;[cli, { url: rpcUrl }] = await Promise.all([locateCli(), resumeChain(fixture, cleanup)])
  writeFileSync(fixture.path('buyer.key'), devKey(3), { mode: 0o600 })
}, 180_000)
afterAll(() => cleanup.run())

const run = (line: string): Promise<string> => runIn(fixture, cli, `${line} --rpc-url ${rpcUrl}`)

test('an app is set up from the network file', async () => {
  await run('init other-app --key-file owner.key')
  const written = `${fixture.read('other-app/eigenx.toml')}`
  expect(written).toContain(fixture.expected.masterPublicKey)
  // The account's next id is unchanged, and `init` leaves it to the unpublished folder that has it.
  const [next] = /^app_id.*/m.exec(`${fixture.read('new-app/eigenx.toml')}`) ?? []
  const asking = 'release app-id --config other-app/eigenx.toml --key-file owner.key'
  expect(await run(asking)).toContain(next)
  expect(written).not.toContain(next)
}, 120_000)

test('a pending transfer is accepted, and a pending upgrade is confirmed after its delay', async () => {
  await run(`release transfer rotated/release --to ${devAddress(3)} --key-file buyer.key`)
  const upgrade = 'release upgrade rotated/release --key-file buyer.key'
  await expect(run(upgrade)).rejects.toMatchObject({
    code: 1,
    stderr: expect.stringContaining('is pending'),
  })
  await callAnvil(rpcUrl, [
    ['evm_increaseTime', [30 * 24 * 3600]],
    ['anvil_mine', ['0x3']],
  ])
  expect(await run(upgrade)).toContain('release confirmed')
  await run('release status rotated/release --check')
}, 180_000)

test('the owner of the operator registry removes a member', async () => {
  const [{ address } = expect.unreachable(), ...others] = fixture.operators
  await run(`network remove ${address} --force --key-file owner.key`)
  expect([...(await readMembers({ ...fixture.contracts, rpcUrl }))].sort()).toEqual(
    others.map((operator) => operator.address).sort(),
  )
}, 120_000)
