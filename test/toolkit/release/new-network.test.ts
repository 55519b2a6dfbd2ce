/** Leaving a network whose master key has leaked. test/e2e/new-network.long.test.ts does it with operators and pods. */
import { afterEach, beforeAll, describe, expect, it, vi } from 'vitest'
import { parseEigenxToml } from '../../../helper/config/eigenx-toml.ts'
import { openEnvironment } from '../../../helper/identity/environment.ts'
import { bytesToHex } from '../../../sdk/bytes.ts'
import * as appReleases from '../../../sdk/chain/app-releases.ts'
import { eventMissing } from '../../../sdk/chain/release.ts'
import { partialSign, publicShareOf } from '../../../sdk/crypto/bls.ts'
import * as masterKey from '../../../toolkit/chain/master-key.ts'
import * as networks from '../../../toolkit/network/open.ts'
import { readReleaseFolder } from '../../../toolkit/release/folder/folder.ts'
import { planUpgrade } from '../../../toolkit/release/plan/plan.ts'
import * as predecessors from '../../../toolkit/release/publish/predecessors.ts'
import { makeRelease } from '../../kms/kit.ts'
import { appOf } from '../compose/follow-kit.ts'
import { fakeChain } from './chain-kit.ts'
import {
  APP,
  type Checkout,
  checkout,
  configOf,
  type Files,
  MASTER_PUBLIC_KEY,
  readerOf,
  WORDS,
} from './kit.ts'

const [OLD_SECRET, NEW_SECRET] = [42n, 43n]
const NEW_KEY = bytesToHex(publicShareOf(NEW_SECRET))
const REGISTRY = `0x${'cd'.repeat(20)}`
const NETWORK = `[network]
version = 1
master_public_key = "${NEW_KEY}"
bootstrap_urls = ["https://new.example"]
[chain]
chain_id = 31337
[contracts]
${['allocation_manager', 'key_registrar', 'epoch_log', 'avs'].map((key) => `${key} = "${REGISTRY}"`).join('\n')}
app_controller = "${APP}"
operator_set_id = 0
`
const OLD_NETWORK = NETWORK.replace(NEW_KEY, MASTER_PUBLIC_KEY)
  .replaceAll(REGISTRY, APP)
  .replace('set_id = 0', 'set_id = 3')
const CONFIG = `# ours\nallow_socket_get = false\n${configOf(APP)}operator_set_id = 3\n`

let released: Files
beforeAll(async () => {
  const app = checkout({ 'eigenx.toml': CONFIG })
  await app.run('secrets set MNEMONIC', ` ${WORDS[0]}`)
  await app.run('secrets set TOKEN --app-only', 'leaked')
  expect((await app.prepare()).code).toBe(0)
  released = app.files
})
afterEach(() => void vi.restoreAllMocks().unstubAllEnvs())

const MOVE = '--network network.toml'
const moving = (files: Files = {}) => checkout({ ...released, 'network.toml': NETWORK, ...files })
const configIn = ({ files }: Checkout, path = 'eigenx.toml') => parseEigenxToml(String(files[path]))

function open({ files }: Checkout, secret: bigint, name: string) {
  const encryptedEnv = String(files['release/encryptedEnv.hex']).trim()
  const appKey = partialSign(secret, APP, 1)
  const input = { appId: APP, appKey, generation: 1, encryptedEnv, publicEnv: '' }
  return openEnvironment(input).get(name)?.value.trim()
}

async function expectRefusal(app: Checkout, flags: string, message: string, stdin = '') {
  const before = { ...app.files }
  const { code, said } = await app.run(`release rotate ${MOVE} ${flags}`, stdin)
  expect([code > 0, said, app.files]).toEqual([true, expect.stringContaining(message), before])
}

describe('release rotate --network', () => {
  it('seals to the new master key, names the exposed secrets, and keeps every other setting', async () => {
    const crLf = (text: string) => text.replaceAll('\n', '\r\n')
    const app = moving({ 'network.toml': `\ufeff${crLf(NETWORK)}`, 'eigenx.toml': crLf(CONFIG) })
    const { text, said } = await app.run(
      `release rotate ${MOVE} --mnemonic-file - --json`,
      WORDS[1],
    )
    expect(said).toContain('not verified on chain')
    expect(JSON.parse(text)).toEqual({
      generations: [1],
      exposed: ['TOKEN'],
      network: { file: 'network.toml', masterPublicKey: NEW_KEY },
    })
    expect(app.files['eigenx.toml']).toMatch(/^# ours\r\nallow_socket_get = false\r\n/)
    expect(configIn(app).operators).toMatchObject({
      avs: REGISTRY,
      epochLog: REGISTRY,
      operatorSetId: 0,
      bootstrapUrls: ['https://new.example'],
    })
    expect(['MNEMONIC_0', 'MNEMONIC'].map((name) => open(app, NEW_SECRET, name))).toEqual(WORDS)
    expect(() => open(app, OLD_SECRET, 'TOKEN')).toThrow('does not open')
    expect((await app.run('secrets import -', `MNEMONIC="${WORDS[0]}"`)).code).toBe(2)
    expect((await app.prepare()).said).toContain('--change-wallet')
    expect((await app.prepare('--change-wallet')).code).toBe(0)
  })

  it('keeps the exposed wallet only on request, and then names it', async () => {
    await expectRefusal(moving(), '', 'the old key opens the imported MNEMONIC')
    const { said, text } = await moving().run(`release rotate ${MOVE} --keep-mnemonic`)
    expect(said).toContain('still opens MNEMONIC')
    expect(text).toMatch(/MOVES[\s\S]*TOKEN[\s\S]*BEFORE you deploy/)
  })

  it('refuses the words of an earlier generation', async () => {
    const app = checkout(released)
    await app.run('release rotate --derive-mnemonic')
    await expectRefusal(moving(app.files), '--mnemonic-file -', 'words of MNEMONIC_0', WORDS[0])
  })

  it('completes after an interruption, and does not return to the old network', async () => {
    const app = moving()
    await app.run(`release rotate ${MOVE} --derive-mnemonic`)
    const resumed = moving({ ...app.files, 'eigenx.toml': CONFIG })
    await resumed.run(`release rotate ${MOVE}`)
    expect(resumed.files).toEqual(app.files)
    await expectRefusal(moving({ ...app.files, 'network.toml': OLD_NETWORK }), '', 'used already')
  })

  it('moves an app without secrets that lists four generations and reads the chain itself', async () => {
    const toml = `key_generations = [3, 2, 1, 0]\ntest = true\n${configOf(APP)}`
      .replace(/bootstrap_urls.*/, `allocation_manager = "${APP}"\nkey_registrar = "${APP}"`)
      .replace('[chain]', '$&\nrpc_urls = ["http://127.0.0.1:1"]')
      .replace(/app_controller.*\n/, '')
    const app = checkout({ 'eigenx.toml': toml, 'network.toml': NETWORK })
    await app.run(`release rotate ${MOVE}`)
    expect(configIn(app)).toMatchObject({
      keyGenerations: [4],
      operators: { keyRegistrar: REGISTRY, masterPublicKey: NEW_KEY },
    })
  })

  it.each([
    ['another app registry', { 'network.toml': NETWORK.replace(APP, REGISTRY) }],
    ['names already', { 'network.toml': OLD_NETWORK }],
    ['cannot be read', { 'network.toml': NETWORK.slice(0, 99) }],
    ['run "network update"', { 'network.toml': NETWORK.replace(/master_.*\n/, '') }],
    [
      'cannot be edited in place',
      {
        'eigenx.toml': `app_id = "${APP}"\nchain.chain_id = 31337\noperators = { ${configOf(APP).trim().split('\n').slice(4).join()} }`,
      },
    ],
  ])('changes nothing: %s', (message, files) =>
    expectRefusal(moving(files), '--derive-mnemonic', message),
  )

  it('refuses a new set that has imported the leaked key', async () => {
    const facts = { masterPublicKey: MASTER_PUBLIC_KEY, bootstrapUrls: [], operators: [] }
    vi.spyOn(networks, 'readSetFacts').mockResolvedValue(facts)
    const app = moving({ 'network.toml': NETWORK.replace(/master_.*\n/, '') })
    await expectRefusal(app, '--derive-mnemonic --rpc-url http://127.0.0.1:1', 'no other master')
  })

  it('refuses a key that the EpochLog does not certify', async () => {
    vi.spyOn(masterKey, 'readMasterKey').mockResolvedValue(MASTER_PUBLIC_KEY)
    const text = NETWORK.replace('[chain]', '$&\nrpc_urls = ["http://127.0.0.1:1"]')
    await expectRefusal(moving({ 'network.toml': text }), '--derive-mnemonic', 'certifies another')
  })

  it('refuses a missing file', () => expectRefusal(checkout(released), '', 'does not exist'))

  it('refuses a network that only an earlier release on chain has used', async () => {
    const { content } = planUpgrade(
      undefined,
      await readReleaseFolder(readerOf(released), 'release'),
    )
    const app = checkout({ 'eigenx.toml': CONFIG, 'network.toml': NETWORK })
    await app.run(`release rotate ${MOVE}`)
    fakeChain()
    vi.mocked(predecessors.readPredecessors).mockResolvedValue([makeRelease(content)])
    await expectRefusal(checkout({ ...app.files, 'network.toml': OLD_NETWORK }), '', 'used already')
  })

  it.each(['whole', 'partial', 'unreadable'])(
    'says if it cannot rule out a used network (history: %s)',
    async (history) => {
      if (history !== 'unreadable') fakeChain()
      if (history === 'partial') {
        const publicEnv = { EIGENX_TEE_PREVIOUS_RELEASE: '1' }
        vi.mocked(predecessors.readPredecessors).mockResolvedValue([makeRelease({ publicEnv })])
      }
      const facts = { masterPublicKey: NEW_KEY, bootstrapUrls: [], operators: [] }
      vi.spyOn(networks, 'readSetFacts').mockResolvedValue(facts)
      const app = checkout({ 'eigenx.toml': CONFIG, 'network.toml': NETWORK })
      const { code, said } = await app.run(`release rotate ${MOVE}`)
      expect([code, said.includes('may have used')]).toEqual([0, history !== 'whole'])
    },
  )

  it.each([true, false])('names a network.toml that could undo the move (%s)', async (isOld) => {
    const files = { 'network.toml': isOld ? OLD_NETWORK : NETWORK, 'new.toml': NETWORK }
    const app = checkout({ 'eigenx.toml': CONFIG, ...files })
    const { code, said } = await app.run('release rotate --network new.toml')
    expect([code, said.includes('copy new.toml to network.toml')]).toEqual([0, isOld])
  })

  it('takes files of any name, whatever lies beside the app', async () => {
    const app = checkout({
      'prod.toml': CONFIG,
      'prod.release.toml': 'strict = "0.11"',
      'network.toml': OLD_NETWORK,
      'second/new.toml': NETWORK,
    })
    await app.run('release rotate --config prod.toml --network second/new.toml')
    expect(configIn(app, 'prod.toml').operators.masterPublicKey).toBe(NEW_KEY)
  })
})

describe('release rotate without --network, beside another network’s file', () => {
  const BLOCKED = NETWORK.replace(APP, REGISTRY)
  const SCRIPT = null

  it.each([
    ['0.11', SCRIPT, '', 'stops', NETWORK],
    ['0.11', 'yes', '', 'stops', NETWORK],
    ['0.10', '', '', 'stops', NETWORK],
    ['0.10', '', ' --json', 'stops', NETWORK],
    ['0.10', undefined, '', 'stops', NETWORK],
    ['0.10', 'yes', ' --mnemonic-file -', 'stops', NETWORK],
    ['0.9', 'no', '', 'stops', NETWORK],
    ['0.9', 'yes', '', 'moves', NETWORK],
    ['0.9', 'yes', '', 'stops', BLOCKED],
    ['0.10', SCRIPT, ' --derive-mnemonic', 'moves', NETWORK],
    ['0.10', SCRIPT, '', 'stops', BLOCKED],
    ['0.9', SCRIPT, '', 'stays', NETWORK],
    ['0.9', SCRIPT, ' --derive-mnemonic', 'stops', NETWORK],
    ['0.9', SCRIPT, ' --keep-mnemonic', 'stops', NETWORK],
    ['0.9', SCRIPT, ' --mnemonic-file -', 'stops', BLOCKED],
  ])(
    'with strict %s, the answer %j and the options "%s", it %s',
    async (strict, answer, flags, result, network) => {
      const app = appOf({
        'eigenx.toml': CONFIG,
        'eigenx.release.toml': `strict = "${strict}"`,
        'network.toml': network,
      })
      const before = { ...app.files }
      const terminal = answer === SCRIPT ? {} : { ask: async () => answer }
      const { code, said } = await app.attempt(`release rotate${flags}`, WORDS[1], terminal)
      expect(said).toContain(answer && result === 'moves' ? NEW_KEY : '--network')
      if (result === 'stops') return expect([code, app.files]).toEqual([2, before])
      const { masterPublicKey } = parseEigenxToml(app.text('eigenx.toml')).operators
      expect([code, masterPublicKey]).toEqual([0, result === 'moves' ? NEW_KEY : MASTER_PUBLIC_KEY])
    },
  )

  it('keeps the secrets from that network, and does not advise setting new ones', async () => {
    const app = checkout({ 'eigenx.toml': CONFIG, 'network.toml': NETWORK })
    await app.run('secrets set TOKEN --app-only', 'ours')
    const { text } = await app.run('release rotate')
    expect(open(app, OLD_SECRET, 'TOKEN')).toBe('ours')
    expect(text).toMatch(/TOKEN.*NOT moved/s)
    expect(text).not.toMatch(/secrets set|deploy/)
  })

  it.each([
    ['eigenx.toml', undefined, OLD_NETWORK],
    ['eigenx.toml', 'another chain', NETWORK.replace('31337', '1')],
    ['eigenx.toml', 'cannot be read', NETWORK.slice(0, 99)],
    ['eigenx.toml', 'another app registry', NETWORK.replace(APP, REGISTRY)],
    ['eigenx.toml', 'no other master public key', NETWORK.replace(NEW_KEY, MASTER_PUBLIC_KEY)],
    ['staging/eigenx.toml', '--network', NETWORK],
    ['prod.toml', '--network', NETWORK],
  ])('rotates %s within its network, with the warning %s', async (path, warning, network) => {
    const app = checkout({ [path]: CONFIG, 'network.toml': network })
    const { said } = await app.run(`release rotate --config ${path}`)
    expect(/STAYS.*/.exec(said)?.[0]).toEqual(warning && expect.stringContaining(warning))
    expect(configIn(app, path)).toEqual({ ...parseEigenxToml(CONFIG), keyGenerations: [1, 0] })
  })
})

it.each([
  ['the old master key still opens MNEMONIC, TOKEN', CONFIG.replace(MASTER_PUBLIC_KEY, NEW_KEY)],
  [`the app ${APP} still opens MNEMONIC, TOKEN`, CONFIG.replace(APP, REGISTRY)],
  ['key generation 0 still opens MNEMONIC_0, TOKEN', `key_generations = [1, 0]\n${CONFIG}`],
])('secrets reseal says once that %s', async (warning, toml) => {
  const app = checkout({ ...released, 'eigenx.toml': toml })
  const { code, said } = await app.run('secrets reseal')
  expect([code, said]).toEqual([0, expect.stringContaining(warning)])
  expect(said).toContain('move the funds of MNEMONIC')
  expect((await app.run('secrets reseal')).said).not.toContain('still opens')
})

it.each([
  ['no', undefined],
  ['a readable', { publicEnv: {}, encryptedEnv: '' }],
])('release rotate warns of a pruned current release, with %s pending one', async (_, pending) => {
  fakeChain()
  const unavailable = eventMissing('0x')
  vi.mocked(appReleases.readAppReleases).mockResolvedValue(Object({ unavailable, pending }))
  const app = checkout({ 'eigenx.toml': CONFIG })
  const { said, code } = await app.run(`release rotate --app-controller ${APP}`)
  expect(code, said).toBe(0)
  expect(said).toMatch(/releases could not be read.*pruned/s)
})
