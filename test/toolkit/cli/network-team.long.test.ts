/** `network create --team` and `network replace` on a real node. test/cluster/production.long.test.ts runs its operators. */
import { generateIdentity, identityToRecipient } from 'age-encryption'
import { afterAll, beforeAll, describe, expect, it, onTestFinished, vi } from 'vitest'
import { parse } from 'yaml'
import * as poster from '../../../kms/chain/poster.ts'
import * as requests from '../../../kms/chain/request-all.ts'
import { parseKmsConfig } from '../../../kms/config/operator-toml.ts'
import { readOperatorSet } from '../../../sdk/chain/operators.ts'
import { createChainReader } from '../../../sdk/chain/reader.ts'
import { addressOf } from '../../../toolkit/network/team-values.ts'
import { deployDevnet, devAddress, devKey } from '../../../toolkit/sim/contracts/deploy.ts'
import { type Anvil, callNode, mineBlocks, startAnvil } from '../../kit/anvil.ts'
import { type PruningProvider, startPruningProvider } from '../../kit/pruning-provider.ts'
import { type Checkout, checkout, MASTER_PUBLIC_KEY } from '../release/kit.ts'

const ACCOUNTS = '--account-key accounts/{n}.key'
const TEAM = '--team https://kms-{n}.example --fund 0.05'
let anvil: Anvil
let founded: Checkout
let printed: string

const sent = () => callNode(anvil.url, 'eth_getTransactionCount', [devAddress(0), 'latest'])
const operatorsOf = ({ files }: Checkout) =>
  Object.values<Record<'address' | 'url' | 'signingKey' | 'storeKey', string>>(
    parse(String(files['team/values.yaml'])).operators,
  ).filter(({ signingKey }) => signingKey !== '')

beforeAll(async () => {
  anvil = await startAnvil()
  await deployDevnet({ rpcUrl: anvil.url })
  vi.stubEnv('EIGENX_RPC_URLS', anvil.url)
  vi.stubEnv('ECLOUD_PRIVATE_KEY', devKey(0))
  founded = checkout()
  await founded.run('network create')
  // The owner cannot pay that much, so the command ends after it has saved the keys.
  await callNode(anvil.url, 'anvil_setBalance', [devAddress(0), `0x${(10n ** 19n).toString(16)}`])
  const interrupted = await founded.run(`network create ${TEAM.replace('0.05', '999')}`)
  const saved = founded.files['team/values.yaml']
  const { code, text, said } = await founded.run(`network create ${TEAM} --json`)
  expect([interrupted.said, code, founded.files['team/values.yaml']], said).toEqual([
    expect.stringContaining('ETH'),
    0,
    saved,
  ])
  printed = text + said
})
afterAll(async () => {
  vi.unstubAllEnvs()
  await anvil.stop()
})

it('registers the four saved operators after an interruption, and prints none of their keys', async () => {
  const { chain, contracts, epoch } = parseKmsConfig(String(founded.files['team/operator.toml']))
  await mineBlocks(anvil.url, 70)
  const reader = createChainReader(chain)
  const { operators } = await readOperatorSet(reader, contracts).finally(reader.close)
  const team = operatorsOf(founded)
  expect(Object.fromEntries(operators.map(({ address, socket }) => [address, socket]))).toEqual(
    Object.fromEntries(team.map(({ address }, i) => [address, `https://kms-${i + 1}.example`])),
  )
  const keys = team.flatMap(({ signingKey, storeKey }) => [signingKey, storeKey])
  expect(new Set(keys).size).toBe(8)
  for (const key of keys) expect(printed).not.toContain(key)
  expect(printed).toMatch(/Your team will hold every share[\s\S]*without --backup-to/)
  expect(printed).toMatch(/gas .* ETH .*\n.*RPC .* million calls[\s\S]*sent /)
  expect(printed).toContain('warning: without --account-key')
  expect(epoch.genesis).toBe(true)
  expect(founded.files['team/.gitignore']).toMatch(/^\*$/m)
})

it('states the cost of founding within a tenth, before it pays, and only while something is left to pay', async () => {
  const fresh = await startAnvil()
  onTestFinished(fresh.stop)
  const folder = checkout()
  const command = `network create ${TEAM} --rpc-url ${fresh.url} --json`
  const { said } = await folder.run(command)
  const [, million] =
    /Founding costs:\n +gas +about (\S+) million, or .* ETH.*\n +fund 0.2 ETH[\s\S]*sent /.exec(
      said,
    ) ?? []
  // A command of this kit cannot read a file that it wrote, so the team needs a second run.
  expect((await folder.run(command)).code).toBe(0)
  let used = 0
  for (let block = Number(await callNode(fresh.url, 'eth_blockNumber')); block > 0; block--)
    used += Number(
      Object(await callNode(fresh.url, 'eth_getBlockByNumber', [`0x${block.toString(16)}`, false]))
        .gasUsed,
    )
  expect(Math.abs((1e6 * Number(million)) / used - 1), said).toBeLessThan(0.1)
  expect((await folder.run(command)).said).not.toContain('Founding')
})

it('names the file of the keys before it prints a batch that funds them', async () => {
  const { said, text } = await checkout(founded.files).run(
    `network create ${TEAM.replace('0.05', '1')} --from ${devAddress(0)}`,
  )
  expect(JSON.parse(text).transactions).toHaveLength(4)
  expect(said).toContain('team/values.yaml has the operators')
})

it.each([
  ['backup', `--backup-to ${await identityToRecipient(await generateIdentity())}`],
  ['attestation', '--set attestation.minimum_tcb.Genoa={snp=30,microcode=91}'],
])(
  'repeating network create does not silently drop new settings of [%s]',
  async (section, flags) => {
    const { code, said } = await checkout(founded.files).run(`network create ${TEAM} ${flags}`)
    expect([code, said]).toEqual([2, expect.stringContaining(`other settings in [${section}]`)])
    const { 'team/operator.toml': before, ...others } = founded.files
    const project = checkout(others)
    expect((await project.run(`network create ${TEAM} ${flags}`)).code).toBe(0)
    expect(project.files['team/operator.toml']).not.toBe(before)
    expect(operatorsOf(project)).toEqual(operatorsOf(founded))
  },
)

const listIn = ({ files }: Checkout, name: string) =>
  [...String(files[name]).matchAll(/^operator = "(\w+)"\nsigning_key = "\1"$/gm)].map(
    ([, one]) => one,
  )
const founders = () =>
  operatorsOf(founded)
    .map(({ address }) => address)
    .sort()

it('--exact-members lists the team in both files, and its absence draws a warning', async () => {
  expect(printed).toContain('without --exact-members')
  expect(listIn(founded, 'team/operator.toml')).toEqual([])
  const { 'team/operator.toml': _, ...others } = founded.files
  const project = checkout(others)
  const recipient = await identityToRecipient(await generateIdentity())
  for (let run = 0; run < 2; run++)
    expect(
      (await project.run(`network create ${TEAM} --exact-members --backup-to ${recipient}`)).code,
    ).toBe(0)
  for (const name of ['network.toml', 'team/operator.toml'])
    expect(listIn(project, name)).toEqual(founders())
  expect(parseKmsConfig(String(project.files['team/operator.toml'])).backup?.recipients).toEqual([
    recipient,
  ])
})

it('network members starts from the registry, and then changes only the named entries', async () => {
  const project = checkout(founded.files)
  const [first, ...rest] = founders()
  const [fifth, sixth] = [5, 6].map((n) => devAddress(n).toLowerCase())
  await project.run('network members')
  expect(listIn(project, 'network.toml')).toEqual(founders())
  expect((await project.run(`network members --remove ${first}`)).said).toContain('a set needs 4')
  expect((await project.run(`network members --remove ${fifth}`)).said).toContain('not in the list')
  await project.run(`network members --remove ${first} --add ${fifth}`)
  expect((await project.run(`network members --add ${sixth}`)).text).toContain('3 of 4 -> 4 of 5')
  expect(listIn(project, 'network.toml')).toEqual([...rest, fifth, sixth].sort())
})

it.each([
  [[5], /never starts.*need 4 shares.*tolerance is ZERO/],
  [[5, 6, 7], /need 5 shares.*too few shares/],
])(
  'network allow states the threshold with accounts %j before anything is sent',
  async (accounts, warning) => {
    const command = `network allow ${accounts.map((n) => devAddress(n)).join(' ')} --from ${devAddress(0)}`
    expect((await checkout(founded.files).run(command)).said).toMatch(warning)
  },
)

const withKey = (text: string) =>
  text.replace('[network]', `$&\nmaster_public_key = "${MASTER_PUBLIC_KEY}"`)

it.each<[string, string, (text: string) => string | undefined, string, string]>([
  [
    'the keys are lost',
    'team/values.yaml',
    () => undefined,
    TEAM,
    'which is not in team/values.yaml',
  ],
  [
    'the keys are damaged',
    'team/values.yaml',
    (text) => text.slice(0, -20),
    TEAM,
    'does not have the keys',
  ],
  [
    'the keys are another network’s',
    'team/values.yaml',
    (text) => text.replace('"31337:', '"1:'),
    TEAM,
    'another network',
  ],
  ['the network has its key', 'network.toml', withKey, TEAM, 'has its key already'],
  ['the URLs differ', 'network.toml', String, TEAM.replace('kms', 'other'), 'has other URLs'],
  [
    'the URLs are all the same',
    'network.toml',
    String,
    `--name new ${TEAM.replace('{n}', '1')}`,
    'with {n}',
  ],
  [
    'the URLs have a path',
    'network.toml',
    String,
    `--name new ${TEAM.replace('.example', '.example/a')}`,
    'without a path',
  ],
  [
    'no funds are named',
    'network.toml',
    String,
    '--name new --team https://kms-{n}.example',
    'needs --fund',
  ],
  [
    'the backup key is wrong',
    'network.toml',
    String,
    `--name new ${TEAM} --backup-to age1x`,
    '--backup-to',
  ],
  ['accounts have no team', 'network.toml', String, `--name new ${ACCOUNTS}`, 'goes with --team'],
  ['the accounts come too late', 'network.toml', String, `${TEAM} ${ACCOUNTS}`, 'cannot change'],
  ['the accounts share a file', 'network.toml', String, `${TEAM} --account-key a.key`, 'with {n}'],
  ['the accounts are in team/', 'network.toml', String, `${TEAM} --account-key team/{n}`, 'beside'],
  ['there is no team to fund', 'network.toml', String, '--name new --fund 1', 'go with --team'],
])('sends and overwrites nothing if %s', async (_, file, change, flags, message) => {
  const { [file]: original, ...others } = founded.files
  const changed = change(String(original))
  const project = checkout({ ...others, ...(changed !== undefined && { [file]: changed }) })
  const [files, before] = [{ ...project.files }, await sent()]
  const { code, said } = await project.run(`network create ${flags}`)
  expect([code, said]).toEqual([2, expect.stringContaining(message)])
  for (const { signingKey } of operatorsOf(founded))
    expect(said).not.toContain(signingKey.slice(0, 16))
  expect([project.files, await sent()]).toEqual([files, before])
})

async function revertAfterTest(): Promise<void> {
  const snapshot = await callNode(anvil.url, 'evm_snapshot')
  onTestFinished(async () => {
    await callNode(anvil.url, 'evm_revert', [snapshot])
    await callNode(anvil.url, 'anvil_setChainId', [31337])
  })
}

const delayFinality = (hours: number) => async () => {
  await callNode(anvil.url, 'anvil_setChainId', [4242])
  await callNode(anvil.url, 'evm_increaseTime', [hours * 3600])
  await mineBlocks(anvil.url, 1)
}
const refuseLogs = (provider: PruningProvider) =>
  Object.assign(provider, { refuses: 'eth_getLogs' })

it.each<[string, (provider: PruningProvider) => unknown, flags: string, code: number]>([
  ['finalized block is 8 h old, and no DKG ends', delayFinality(8), TEAM, 1],
  ['warning: the finalized block is 2 h old', delayFinality(2), TEAM, 0],
  ['lack the state of the finalized block', (provider) => provider.prune('latest'), TEAM, 1],
  ['refuse eth_getLogs', refuseLogs, TEAM, 1],
  ['The operators need other providers', refuseLogs, '--name alone', 0],
  ['will need archive providers', (provider) => provider.prune(), TEAM, 0],
])('network create says before it pays: %s', async (message, spoil, flags, expected) => {
  await revertAfterTest()
  const provider = await startPruningProvider(anvil.url)
  onTestFinished(provider.stop)
  await spoil(provider)
  const before = await sent()
  const wallet = expected === 0 ? ` --from ${devAddress(0)}` : ''
  const { code, said } = await checkout().run(
    `network create --name new ${flags} --rpc-url ${provider.url}${wallet}`,
  )
  expect([code, said, await sent()]).toEqual([expected, expect.stringContaining(message), before])
})

it.each([
  [`${devAddress(7)} --with ${devAddress(8)}`, 'is no operator of this network'],
  [`${devAddress(7)} --fund 1`, 'a --url'],
  ['FIRST', 'needs --fund'],
  ['FIRST --with FIRST', 'needs a new address'],
  ['FIRST --with SECOND', 'has a seat already'],
  ['FIRST --fund 1 --url https://kms-2.example', 'which no other operator has'],
  [`FIRST --fund 1 --from ${devAddress(1)}`, "the registry's owner is"],
])('network replace %s sends and writes nothing', async (flags, message) => {
  const [first = '', second = ''] = operatorsOf(founded).map(({ address }) => address)
  const project = checkout(founded.files)
  const [files, before] = [{ ...project.files }, await sent()]
  const line = flags.replaceAll('FIRST', first).replace('SECOND', second)
  const { code, said } = await project.run(`network replace ${line} --force`)
  expect([code, said]).toEqual([2, expect.stringContaining(message)])
  expect([project.files, await sent()]).toEqual([files, before])
})

it('network replace continues with the saved keys, and returns the old operator’s ETH', async () => {
  await revertAfterTest()
  const project = checkout(founded.files)
  await project.run('network members')
  const [old = expect.fail(), ...others] = operatorsOf(founded)
  // These operators do not run, so their shares cannot be counted.
  const replace = (flags: string) => project.run(`network replace ${old.address} --force ${flags}`)
  const batch = await replace(`--fund 1 --from ${devAddress(0)}`)
  expect(JSON.parse(batch.text).meta.name).toMatch(/removeOperator.*allowOperator.*transfer/)
  const successor = operatorsOf(project)[4] ?? expect.fail()
  expect((await replace('--fund 999')).code).toBe(1)
  for (const _ of ['finishes', 'changes nothing']) {
    const { code, text, said } = await replace('--fund 0.05 --json')
    expect([code, JSON.parse(text).added], said).toEqual([
      0,
      { address: successor.address, number: 5 },
    ])
    expect(text + said).not.toContain(successor.signingKey)
    expect(operatorsOf(project)).toEqual([...others, { ...successor, url: old.url }])
  }
  const addresses = [...others, successor].map(({ address }) => address).sort()
  expect(listIn(project, 'network.toml')).toEqual(addresses)
  const registry = checkout(founded.files)
  await registry.run('network members')
  expect(listIn(registry, 'network.toml')).toEqual(addresses)
  expect(Number(await callNode(anvil.url, 'eth_getBalance', [old.address, 'latest']))).toBeLessThan(
    1e15,
  )
})

describe('--fund at a base fee of 100 gwei', () => {
  /** anvil's blocks would lower the fee. */
  async function raiseFee(): Promise<void> {
    await revertAfterTest()
    const { requestAll } = requests
    const spy = vi.spyOn(requests, 'requestAll').mockImplementation(async (...call) => {
      const responses = await requestAll(...call)
      for (const response of responses)
        if (call[1] === 'eth_getBlockByNumber' && response.kind === 'value')
          Object(response.value).baseFeePerGas = `0x${(100e9).toString(16)}`
      return responses
    })
    onTestFinished(() => spy.mockRestore())
  }
  const withFirst = (line: string): string =>
    line.replace('FIRST', operatorsOf(founded)[0]?.address ?? '')

  it.each([
    [`network create --name costly ${TEAM}`, () => checkout()],
    ['network replace FIRST --force --fund 0.04', () => checkout(founded.files)],
  ])('%s sends and writes nothing, and names an amount that works', async (line, open) => {
    await raiseFee()
    const project = open()
    const [files, before] = [{ ...project.files }, await sent()]
    const { code, said } = await project.run(withFirst(line))
    expect([code, project.files, await sent()], said).toEqual([2, files, before])

    const [, needed] = /with\s--fund\s(\S+)/.exec(said) ?? []
    // A command of this kit cannot read a file that it wrote, so a team needs a second run.
    await project.run(`${withFirst(line)} --fund ${needed}`)
    expect(await project.run(`${withFirst(line)} --fund ${needed}`)).toMatchObject({ code: 0 })
  })

  it.each([
    [`network allow 0x${'77'.repeat(20)} --fund 0.01`, 'cannot'],
    [`network replace FIRST --force --with 0x${'77'.repeat(20)} --fund 0.01`, 'cannot'],
    [`network replace FIRST --force --fund 0.01 --from ${devAddress(0)}`, 'cannot'],
    ['network replace FIRST --force --fund 0.09', 'may not'],
    [`network allow FIRST ${devAddress(7)} --fund 0.01`, undefined],
    [`network create ${TEAM}`, undefined],
  ])('%s finishes, with the warning: %s', async (line, verdict) => {
    await raiseFee()
    const { code, said } = await checkout(founded.files).run(withFirst(line))
    const [, warning] = /warning: --fund \S+ (cannot|may not) pay/.exec(said) ?? []
    expect([code, warning], said).toEqual([0, verdict])
  })
})

describe('a team with --account-key', () => {
  const FOUND = `network create --name apart ${TEAM} --exact-members`
  const team = checkout()
  let output: string
  const balanceOf = async (address: string) =>
    Number(await callNode(anvil.url, 'eth_getBalance', [address, 'latest'])) / 1e18
  const membersOf = async (project: Checkout) =>
    new Set(JSON.parse((await project.run('network members --json')).text).members)

  /** The values, the member list and the registry agree on both addresses, and each signing key has the ETH. */
  async function expectSeats(project: Checkout): Promise<void> {
    const seats = operatorsOf(project).map(({ address, signingKey }) => ({
      operator: address,
      signingKey: addressOf(signingKey),
    }))
    const unlisted = String(project.files['network.toml']).replace(
      /\[\[epoch\.exact.*\n.*\n.*/g,
      '',
    )
    expect(await membersOf(project)).toEqual(new Set(seats))
    expect(await membersOf(checkout({ 'network.toml': unlisted }))).toEqual(new Set(seats))
    for (const { signingKey } of seats) expect(await balanceOf(signingKey)).toBeCloseTo(0.05, 2)
  }

  beforeAll(async () => {
    await team.run('network create --name apart')
    // As a Safe would: the second run must find the accounts that the first one's batch names.
    const batch = await team.run(`${FOUND} ${ACCOUNTS} --from ${devAddress(0)}`)
    team.files['accounts/1.key'] = `\ufeff${String(team.files['accounts/1.key']).trim()}\r\n`
    const { code, text, said } = await team.run(`${FOUND} ${ACCOUNTS}`)
    expect(code, said).toBe(0)
    for (const { address } of operatorsOf(team)) expect(batch.text).toContain(address)
    output = batch.text + batch.said + text + said
  })

  it('has each account’s key only in its own file', async () => {
    await expectSeats(team)
    for (const [i, { address }] of operatorsOf(team).entries()) {
      const { [`accounts/${i + 1}.key`]: file, ...others } = team.files
      const key = String(file).trim()
      expect(addressOf(key)).toBe(address)
      expect(output + Object.values(others).join()).not.toContain(key)
    }
    const { epoch } = parseKmsConfig(String(team.files['team/operator.toml']))
    expect(new Set(epoch.exactMembers)).toEqual(await membersOf(team))
    expect(output).not.toContain('without --account-key')
  })

  it('is not paid twice by a repeated command', async () => {
    expect((await checkout(team.files).run(`${FOUND} ${ACCOUNTS}`)).code).toBe(0)
    await expectSeats(team)
  })

  it('is told that network allow --fund does not reach the signing key', async () => {
    const [{ address, signingKey } = expect.fail()] = operatorsOf(team)
    const { said } = await team.run(`network allow ${address} --fund 1 --from ${devAddress(0)}`)
    expect(said).toContain(addressOf(signingKey))
  })

  it.each([
    [FOUND, {}, 'was created with --account-key'],
    [`${FOUND} ${ACCOUNTS}`, { 'accounts/2.key': devKey(5) }, 'not the key of'],
    ['network replace FIRST --fund 1 --force', {}, 'needs --account-key'],
    [
      `network replace FIRST --fund 1 --force ${ACCOUNTS}`,
      { 'accounts/5.key': '' },
      '5.key exists',
    ],
    ['network replace FIRST --fund 1 --force --account-key team/{n}', {}, 'beside'],
  ])('sends and writes nothing: %s', async (line, changes, message) => {
    const project = checkout({ ...team.files, ...changes })
    const [files, before] = [{ ...project.files }, await sent()]
    const { code, said } = await project.run(
      line.replace('FIRST', operatorsOf(team)[0]?.address ?? ''),
    )
    expect([code, said]).toEqual([2, expect.stringContaining(message)])
    expect([project.files, await sent()]).toEqual([files, before])
  })

  it.each([
    ['with the old account’s key', () => team.files, 0],
    ['without that key', () => ({ ...team.files, 'accounts/1.key': '' }), 1],
    ['of a team that had no separate accounts', () => founded.files, 0],
  ])('replaces and refunds a seat %s', async (_, files, left) => {
    await revertAfterTest()
    const project = checkout(files())
    await project.run('network members')
    const [old = expect.fail()] = operatorsOf(project)
    await callNode(anvil.url, 'anvil_setBalance', [old.address, '0xde0b6b3a7640000'])
    const line = `network replace ${old.address} --force --fund 0.05 ${ACCOUNTS}`
    const batch = await project.run(`${line} --from ${devAddress(0)}`)
    expect(JSON.parse(batch.text).transactions).toHaveLength(3)
    // So dear a transfer stops the command between the registration and the signing key's funding.
    const { readGasEstimate } = poster
    const estimate = vi
      .spyOn(poster, 'readGasEstimate')
      .mockImplementation(async (chain, call) =>
        call.value === undefined ? readGasEstimate(chain, call) : 10n ** 18n,
      )
    const stopped = await project.run(line).finally(() => estimate.mockRestore())
    expect([stopped.code, stopped.said]).toEqual([2, expect.stringContaining('left nothing')])
    const { code, said } = await project.run(line)
    expect([code, said.includes('keeps 1.00 ETH')], said).toEqual([0, left === 1])
    await expectSeats(project)
    const key = String(project.files['accounts/5.key']).trim()
    expect(operatorsOf(project)[3]).toMatchObject({ address: addressOf(key), url: old.url })
    expect(project.files['team/values.yaml']).not.toContain(key)
    expect(await balanceOf(addressOf(old.signingKey))).toBeCloseTo(0, 2)
    expect(await balanceOf(old.address)).toBeCloseTo(left, 2)
  })
})
