/** docs/how-to/migrate-from-eigenx-kms-go.md, as three Go operators and a new fourth one type it. */
import { execFile } from 'node:child_process'
import { mkdir, mkdtemp, readFile, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { dirname, join, resolve } from 'node:path'
import { promisify } from 'node:util'
import { bls12_381 } from '@noble/curves/bls12-381.js'
import { parse as parseToml, stringify as stringifyToml } from 'smol-toml'
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest'
import { EPOCH_LOG_V2 } from '../../../../kms/chain/log-contract.ts'
import { encryptForApp } from '../../../../sdk/browser.ts'
import { bytesToHex, toHex } from '../../../../sdk/bytes.ts'
import { operatorX, publicShareOf } from '../../../../sdk/crypto/bls.ts'
import { locateCli } from '../../../../toolkit/built/programs.ts'
import { type Devnet, deployDevnet, send } from '../../../../toolkit/sim/contracts/deploy.ts'
import { deployOwnContracts, registrationCalls } from '../../../../toolkit/sim/contracts/own.ts'
import {
  findFreePorts,
  type OperatorSetup,
  planOperators,
  postWindow,
} from '../../../../toolkit/sim/operators.ts'
import { startProgram } from '../../../../toolkit/sim/program.ts'
import { type Anvil, callNode, startAnvil } from '../../../kit/anvil.ts'
import { ROOT } from '../../../kit/child.ts'
import { encodeGnarkScalar } from '../../../kit/gnark.ts'
import { makeInitdata, makePolicy } from '../../kit.ts'

/**
 * Written by eigenx-kms-go 0.4.3 into its Badger store, and taken out with the program of the page:
 * the share is the curve's order less 5, the master public key that of the secret 77.
 */
const KEY =
  'jk8HhBvoKXnZFQMRGUz0bGSuCNVuY+O5T/6U8ZCbvFSr2yvpgCevKVT7XBTZsDslCegvKIbBw0C9Ig8taufrscocKcGdIvswPQrI7mtZjUL7KSgM0Fp13V26nrEXzlcw'
const EXPORT = `{"Version":1750000600,"PrivateShare":-5,"Commitments":null,"MasterPublicKey":{"CompressedBytes":"${KEY}"},"IsActive":true,"ParticipantIDs":["0x0000000000000000000000000000000000000001","0x0000000000000000000000000000000000000002","0x0000000000000000000000000000000000000003"]}`

const SECRET = 77n
const APP = `0x${'a1'.repeat(20)}`
const page = await readFile(join(ROOT, 'docs/how-to/migrate-from-eigenx-kms-go.md'), 'utf8')

let root: string
let cli: string
let anvil: Anvil
let chain: Devnet
let operators: OperatorSetup[]

beforeAll(async () => {
  root = await mkdtemp(join(tmpdir(), 'eigenx-move-'))
  cli = await locateCli()
  anvil = await startAnvil({ blockTime: 0.5 })
  operators = planOperators(root, await findFreePorts(4))

  // This chain has only version 1 of the EpochLog.
  const addresses = operators.map(({ address }) => address)
  chain = await deployOwnContracts(await deployDevnet({ rpcUrl: anvil.url }), addresses, 1)
  for (const { address, folder } of operators) {
    await mkdir(folder)
    await callNode(anvil.url, 'anvil_setBalance', [address, '0xde0b6b3a7640000'])
  }
  for (const { signingKey, url } of operators.slice(0, 3))
    await send(anvil.url, signingKey, registrationCalls(chain, signingKey, url))
}, 300_000)
afterAll(async () => {
  await anvil?.stop()
  await rm(root, { recursive: true, force: true })
})

const commandOf = (pattern: RegExp): string =>
  page.match(/^(eigenx-tee|kms-server) .*/gm)?.find((line) => pattern.test(line)) ??
  expect.fail(`the guide has no command ${pattern}`)

function argumentsOf({ address, signingKey, port }: OperatorSetup, line: string): string[] {
  const goFlags = `--operator-address ${address} --ecdsa-private-key ${signingKey} --port ${port} --avs-address ${chain.avs} --chain-id ${chain.chainId} --rpc-url ${anvil.url}`
  const [program, ...words] = line.replace('…', goFlags).split(' ')
  return [program === 'eigenx-tee' ? cli : join(dirname(cli), `${program}.js`), ...words]
}

const run = (operator: OperatorSetup, line: string) =>
  promisify(execFile)(process.execPath, argumentsOf(operator, line), { cwd: operator.folder })

const type = async (operator: OperatorSetup, pattern: RegExp): Promise<string> =>
  (await run(operator, commandOf(pattern))).stdout

async function start(operator: OperatorSetup, pattern: RegExp): Promise<void> {
  const args = argumentsOf(operator, commandOf(pattern))
  const program = startProgram({
    name: 'operator',
    command: process.execPath,
    args,
    cwd: operator.folder,
  })
  onTestFinished(program.stop)
  await program.waitFor((line) => line.includes('"listening"') || undefined)
}

/** The edits that the guide lists, and a devnet's timing. */
async function completeConfig(operator: OperatorSetup, contracts: object = {}): Promise<void> {
  const { folder, address, signingKey, port, url } = operator
  const path = join(folder, 'operator/operator.toml')
  const written = Object(parseToml(await readFile(path, 'utf8')))
  const completed = {
    ...written,
    operator: { ...written.operator, address },
    listen: { host: '127.0.0.1', port, public_url: url },
    chain: { chain_id: chain.chainId, rpc_urls: [anvil.url] },
    contracts: { ...written.contracts, ...contracts },
    epoch: {
      ...written.epoch,
      post_seconds: postWindow(4),
      veto_seconds: 0,
      activation_delay_seconds: 0,
      poll_ms: 1000,
      reshare_seconds: 0,
    },
    routes: { app_sign: true },
    collateral: { refresh_hours: 0 },
    limits: { threads: 0 },
    metrics: undefined,
  }
  await writeFile(path, stringifyToml(completed))
  await writeFile(resolve(dirname(path), written.operator.signing_key_file), signingKey, {
    mode: 0o600,
  })
}

async function prepareWithFlags(operator: OperatorSetup): Promise<void> {
  await mkdir(join(operator.folder, 'kms-data'))
  await writeFile(join(operator.folder, 'kms-data/MANIFEST'), 'Bdgr')
  await type(operator, /--write-config/)
  await completeConfig(operator)
}

async function prepareFromTemplate(operator: OperatorSetup): Promise<void> {
  await type(operator, /kms init/)
  const { avs, appController } = chain
  const registries = {
    avs,
    allocation_manager: avs,
    key_registrar: avs,
    app_controller: appController,
  }
  const [, snippet = ''] = /```toml\n([^`]*)/.exec(page) ?? []
  await completeConfig(operator, { ...registries, ...Object(parseToml(snippet).contracts) })
}

/** The first operator has the genuine export. The other shares lie on its line through the secret. */
function exportOf(operator: OperatorSetup, first: OperatorSetup): string {
  if (operator === first) return EXPORT
  const { Fr } = bls12_381.fields
  const slope = Fr.div(Fr.create(-5n - SECRET), operatorX(first.address))
  const share = Fr.add(SECRET, Fr.mul(slope, operatorX(operator.address)))
  return EXPORT.replace('-5', encodeGnarkScalar(share))
}

it('the guide’s commands keep a Go set’s key, and end on version 2 of the EpochLog', async () => {
  const [first, second, third, fourth] = operators
  if (!first || !second || !third || !fourth) throw new Error('four operators were planned')
  const masterPublicKey = publicShareOf(SECRET)
  const ciphertext = toHex(encryptForApp({ appId: APP, masterPublicKey, data: 'from before' }))

  await writeFile(join(first.folder, 'initdata.toml'), makeInitdata(makePolicy()))
  expect(await type(first, /policy explain/)).toMatch(/^initdata: SHA-384 [0-9a-f]{96}$/m)

  await Promise.all([first, second].map(prepareWithFlags))
  await Promise.all([third, fourth].map(prepareFromTemplate))
  expect(await type(first, /deploy-log/)).toContain(`${EPOCH_LOG_V2.address}.`)

  for (const operator of [first, second, third]) {
    const file = join(operator.folder, 'keyshare-1750000600.json')
    await writeFile(file, exportOf(operator, first), { mode: 0o600 })
    const imported = await type(operator, /kms import/)
    expect(imported).toContain('version 1750000600 (3 participants)')
    expect(imported).toContain(bytesToHex(masterPublicKey))
  }

  await Promise.all([first, second].map((operator) => start(operator, /^kms-server … --config/)))
  await Promise.all([third, fourth].map((operator) => start(operator, /kms serve /)))
  await type(fourth, /kms register/)
  for (const { url } of operators) {
    const readStatus = async () => (await fetch(`${url}/health/ready`)).status
    await expect.poll(readStatus, { timeout: 120_000, interval: 1000 }).toBe(200)
  }

  // Without a note, the key is the EpochLog's. The threshold needs the new operator's share too.
  const decrypt = `kms-client --rpc-url ${anvil.url} --avs-address ${chain.avs} decrypt --app-id ${APP} --encrypted-data ${ciphertext} --threshold 4`
  expect(await run(first, decrypt)).toEqual({
    stdout: expect.stringContaining('Decrypted data: from before'),
    stderr: '',
  })
}, 400_000)
