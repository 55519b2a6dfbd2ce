/**
 * Records the stored formats of a release:
 * `npx tsx --import CHECKOUT/scripts/checkout/register.ts test/tools/releases/record.ts CHECKOUT NAME`.
 * Releases before 0.3.0 need no `--import`.
 *
 * CHECKOUT is a built checkout of the release. Its own code runs a devnet through a reshare and
 * writes every file; formats that the release lacks are skipped. Recorded fixtures never change.
 * @module
 */
import { execFile } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { existsSync, mkdirSync, rmSync, writeFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { join, resolve } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { gunzipSync } from 'node:zlib'
import { generateX25519Identity, identityToRecipient } from 'age-encryption'
import type { SecretName, Store, Write } from '../../../kms/store/store.ts'
import type { Initdata } from '../../../policy/index.ts'
import { bytesToHex } from '../../../sdk/bytes.ts'
import { readLogEntries } from '../../../sdk/chain/epoch-log.ts'
import { createChainReader } from '../../../sdk/chain/reader.ts'
import type { Client } from '../../../sdk/index.ts'
import { createKeyPair } from '../../../sdk/node/key-pair.ts'
import { epochSetId } from '../../../sdk/protocol/digest.ts'
import { DEMO_POD } from '../../../toolkit/sim/app.ts'
import { callAnvil, type Devnet } from '../../../toolkit/sim/devnet.ts'
import { startPostgres } from '../../kit/postgres.ts'
import { pack, serialize } from './archive.ts'
import { recordAnsweredApp } from './record-answered.ts'
import { recordSidecarFolder } from './record-certificate.ts'
import { recordConvertedApp } from './record-converted.ts'
import { recordDeployedApp } from './record-deployed.ts'
import { recordGuardedApp, recordMemberLists, recordPodVms } from './record-guarded.ts'
import { recordBranches, recordExtension, recordVolumeRelease } from './record-guest.ts'
import { recordLockedApp } from './record-locked.ts'
import { IMAGE_CONFIG, recordNetwork, recordRotatedApp, recordSimulator } from './record-network.ts'
import { recordClaim, recordServedApp } from './record-served.ts'
import { recordEncryptedLogs, recordRepudiation, recordTeam } from './record-signed.ts'

const [checkout = '', name = ''] = process.argv.slice(2)
const target = fileURLToPath(new URL(`../../fixtures/releases/${name}`, import.meta.url))
if (name === '' || existsSync(join(target, 'expected.json')))
  throw new Error('usage: record.ts CHECKOUT NAME, with a new NAME')
const has = (path: string): boolean => existsSync(resolve(checkout, path))
const load = (path: string) => import(resolve(checkout, path))

const program = resolve(checkout, 'dist/helper/cli/main.js')
/** From e124e422 on. */
const hasNetworks = has('kms/network/file.ts')
/** From 445e1523 on. */
const hasVolumes = has('helper/volume')
/** From 0f117196 on. */
const hasSignedSecrets = has('helper/logs')
/** From 2531a494 on. */
const hasGuardedStart = has('policy/guard-table.ts')
/** From 7872362b on. */
const hasDeploy = has('toolkit/release/deploy')
/** From 3c7061ca on. */
const hasDiskServer = has('helper/volume/server')
/** From b286ed7d on. */
const hasCompose = has('toolkit/compose')
/** From 4196458b on. */
const hasLockFile = has('toolkit/compose/lock.ts')
/** From e65680c7 on. */
const hasAnswers = has('toolkit/compose/hostname.ts')
const identity = await generateX25519Identity()
const recipient = await identityToRecipient(identity)

const simulator = has('toolkit') ? 'toolkit/sim/devnet.ts' : 'helper/sim/devnet.ts'
const devnet: Devnet = await (await load(simulator)).startDevnet({
  platform: true,
  ownContracts: hasNetworks,
  config: {
    epoch: { post_seconds: 12, reshare_seconds: 40, grace_seconds: 600, poll_ms: 1500 },
    ...(hasNetworks && { backup: { path: 'backups', recipients: [recipient] } }),
  },
})
const { folder, contracts, operators, app } = devnet
const write = (path: string, content: string | Uint8Array): void =>
  writeFileSync(join(folder, path), content, { mode: 0o600 })
const cli = async (line: string, within = '.'): Promise<string> => {
  const options = { cwd: join(folder, within), env: { HOME: folder, PATH: join(folder, 'bin') } }
  return (await promisify(execFile)(process.execPath, [program, ...line.split(' ')], options))
    .stdout
}

try {
  // Two boots, so that the audit log has a hash chain.
  await recordPod(app.initdata)
  const keys = await recordPod(app.initdata)
  await recordDeveloperFiles()
  const rotated = hasNetworks ? await recordNetworkFormats() : undefined
  if (hasVolumes) await recordGuestFormats()
  if (hasSignedSecrets) await recordSignedFormats()
  if (hasGuardedStart) await recordGuardedFormats()
  if (hasDeploy) await recordDeployedApp({ devnet, write, cli })
  if (hasDiskServer) await recordServedFormats()
  if (hasCompose) await recordComposeFormats()
  if (hasLockFile) await recordLockedApp({ devnet, write, cli })
  if (hasAnswers) await recordAnsweredApp({ devnet, write, cli })
  await recordOperators()
  await recordChain()
  if (has('kms/store/postgres.ts')) await recordPostgres()
  const simulator = hasNetworks ? await recordSimulator(program, join(folder, 'sim')) : undefined
  mkdirSync(target, { recursive: true })
  const masterPublicKey = bytesToHex(devnet.genesis.masterPublicKey)
  const expected = { masterPublicKey, appId: app.appId, ...keys, rotated, simulator }
  writeFileSync(join(target, 'expected.json'), `${JSON.stringify(expected, null, 2)}\n`)
  const archive = (file: string, from: string, include: (path: string) => boolean): void =>
    writeFileSync(join(target, `${file}.json.br`), pack(from, include))
  archive('files', folder, (path) => !/^(chain\.json|old-states|pod-|sim\/|bin\/)/.test(path))
  archive('chain', folder, (path) => path === 'chain.json')
  if (hasNetworks) archive('sim', join(folder, 'sim'), (path) => !path.startsWith('old-states'))
} finally {
  await devnet.stop()
}

/** @returns The keys of the app in key generation 1. */
async function recordNetworkFormats(): Promise<Record<string, string>> {
  const recording = { devnet, write, cli }
  write('identity.txt', `${identity}\n`)
  await recordNetwork(recording)
  await recordCertificateEntry()
  return recordPod(await recordRotatedApp(recording, recipient), 'rotated/')
}

async function recordGuestFormats(): Promise<void> {
  const recording = { devnet, write, cli }
  await recordExtension(recording, load)
  await recordVolumeRelease(recording, resolve(checkout, 'docs/examples/postgres/postgres.yaml'))
  await recordBranches(recording, recipient)
}

async function recordSignedFormats(): Promise<void> {
  const recording = { devnet, write, cli }
  await recordEncryptedLogs(recording, load, recipient)
  await recordTeam(recording, recipient)
  await recordRepudiation(recording, load)
}

async function recordGuardedFormats(): Promise<void> {
  const recording = { devnet, write, cli }
  await recordGuardedApp(recording)
  await recordPodVms(recording, load)
  await recordMemberLists(recording, recipient)
}

async function recordServedFormats(): Promise<void> {
  const recording = { devnet, write, cli }
  await recordServedApp(recording)
  await recordClaim(recording, load)
}

async function recordComposeFormats(): Promise<void> {
  const recording = { devnet, write, cli }
  await recordConvertedApp(recording)
  const { CERTIFICATE_FOLDER } = await load('toolkit/release/prepare/https-objects.ts')
  const sidecar = join(program, '../https-sidecar.cjs')
  await recordSidecarFolder(recording, { program: sidecar, folder: CERTIFICATE_FOLDER })
  // `record-volume.ts` records a real claim, and this one would slow down each test that opens the archive.
  rmSync(join(folder, 'disk-server/claim'), { recursive: true })
}

async function recordCertificateEntry(): Promise<void> {
  const { privateKey: key } = createKeyPair('ec', { namedCurve: 'P-256' })
  const store = new Map<string, string>()
  const owner = { domain: 'app.example', directoryUrl: 'https://ca.example/directory' }
  const { openEntries } = await load('sdk/tls/entries.ts')
  await openEntries(store, { ...owner, key }).write({ pem: 'a certificate', storedAt: 7 })
  const jwk = key.export({ format: 'jwk' })
  write('certificate-store.json', JSON.stringify({ ...owner, jwk, entries: [...store] }))
}

/** The keys that a pod gets, and what it stores with them. */
async function recordPod(initdata: Initdata, prefix = ''): Promise<Record<string, string>> {
  const pod = await devnet.machine.boot({ initdata })
  const client: Client = (await load('sdk/index.ts')).createClient({ endpoint: pod.socketPath })
  const keys = {
    mnemonic: await client.getMnemonic(),
    storageKey: bytesToHex(await client.getStorageKey('fixture')),
    ed25519: bytesToHex((await client.getKey('fixture', { algorithm: 'ed25519' })).privateKey),
  }
  if (has('sdk/storage.ts')) {
    const storage = await (await load('sdk/storage.ts')).openStorage(client, { name: 'fixture' })
    await storage.folder(join(folder, `${prefix}storage`)).set('report.csv', 'a stored file')
    const map = new Map<string, string>()
    await storage.map(map).set('session', 'a stored value')
    write(`${prefix}storage-map.json`, JSON.stringify([...map]))
  }
  write(`${prefix}published-initdata.toml`, initdata.toml)
  await pod.stop()
  return keys
}

/** Stores after a reshare, checkpoints, a process log, and a backup of each kind. */
async function recordOperators(): Promise<void> {
  const health = has('kms/http/app.ts') ? '/health/ready' : '/health'
  const epochAt = async (url = ''): Promise<number> =>
    (await (await fetch(`${url}${health}`)).json()).epoch ?? 0
  // Just after a reshare, so that none is in progress.
  const before = await epochAt(operators[0]?.url)
  for (const { url } of operators) while ((await epochAt(url)) <= before) await sleep(200)
  for (const { url, index } of hasNetworks ? operators : []) {
    const response = await fetch(`${url}/v2/checkpoint`)
    if (!response.ok) throw new Error(`${url} serves no checkpoint`)
    write(`operator-${index + 1}/checkpoint`, new Uint8Array(await response.arrayBuffer()))
  }
  await Promise.all(operators.map((operator) => operator.stop()))
  await callAnvil(devnet.chain.url, [['evm_setIntervalMining', [0]]])
  write('operator-1/output.log', operators[0]?.program().lines().join('\n') ?? '')
  write('passphrase', 'the passphrase of a fixture\n')
  write('backup-key.hex', randomBytes(32).toString('hex'))
  const byKey = '--key-file backup-key.hex'
  const ways = [byKey, byKey, '--custodians 3 --threshold 2', '--passphrase-file passphrase']
  for (const [index, way] of ways.entries()) {
    const own = `operator-${index + 1}`
    await cli(`kms backup --config ${own}/operator.toml --out ${own}/backup ${way}`)
  }
}

/** The log's entries, and the chain as the simulator saves it. */
async function recordChain(): Promise<void> {
  const { rpcUrl, chainId, epochLog } = contracts
  const reader = createChainReader({ rpcUrls: [rpcUrl], quorum: 1, chainId, finality: 'latest' })
  const { entries } = await readLogEntries(reader, { epochLog, set: epochSetId(contracts) }, 0n)
  reader.close()
  write('log-entries.json', serialize(entries))
  // As after a first run: only the past states that the log names are kept.
  if (hasNetworks) write('chain.json', '{}')
  if (devnet.save !== undefined) return devnet.save()
  const [state] = await callAnvil(rpcUrl, [['anvil_dumpState', [false]]])
  write('chain.json', gunzipSync(Buffer.from(String(state).slice(2), 'hex')))
  const agentPort = Number(new URL(devnet.machine.agent.url).port)
  write('devnet.json', JSON.stringify({ contracts, agentPort, operators }))
}

/** A ciphertext, and a release folder with its secrets. */
async function recordDeveloperFiles(): Promise<void> {
  write('eigenx.toml', app.initdata.data['eigenx.toml'] ?? '')
  write('pod.yaml', DEMO_POD)
  write('plaintext', 'a secret value')
  write('mpk.hex', bytesToHex(devnet.genesis.masterPublicKey))
  await cli(`encrypt plaintext --app ${app.appId} --master-public-key mpk.hex --out ciphertext`)
  if (/^ +secrets /m.test(await cli('--help'))) {
    const [reference] = /sealed\.[\w.-]+/.exec(await cli('secrets set TOKEN plaintext')) ?? []
    write('pod.yaml', `${DEMO_POD}        - { name: TOKEN, value: ${reference} }\n`)
    await cli('secrets set APP_ONLY plaintext --app-only')
    await cli('secrets set default/file/one plaintext')
  }
  write('image.json', '{"config":{}}')
  await cli(`release prepare pod.yaml --config eigenx.toml --out release ${IMAGE_CONFIG}`)
}

/** The SQL statements with which the release puts operator 1's records into PostgreSQL. */
async function recordPostgres(): Promise<void> {
  const { prototype } = createRequire(resolve(checkout, 'package.json'))('pg').Client
  const { query } = prototype
  const statements: unknown[][] = []
  prototype.query = function (...given: unknown[]): unknown {
    statements.push(given)
    return query.apply(this, given)
  }
  const server = await startPostgres()
  const { openStore } = await load('kms/custody/open-store.ts')
  const owner = { operator: operators[0]?.address, domain: contracts }
  const keyFile = join(folder, 'operator-1/store-key.hex')
  const path = join(folder, 'operator-1/store.db')
  const store: Store = (await openStore({ store: { path, keyFile } }, owner)).store
  const writes: Write[] = [{ type: 'setHead', head: (await store.head()) ?? new Uint8Array() }]
  const kinds: SecretName['kind'][] = ['encryption-key', 'share', 'operator-set', 'audit-log']
  if (hasVolumes) kinds.push('release', 'removals')
  if (hasSignedSecrets) kinds.push('dealt-keys')
  for (const name of (await Promise.all(kinds.map((kind) => store.secretNames(kind)))).flat())
    writes.push({ type: 'putSecret', name, value: (await store.secret(name)) ?? new Uint8Array() })
  for (const hash of await store.blobHashes())
    writes.push({ type: 'putBlob', bytes: (await store.blob(hash)) ?? new Uint8Array() })
  const database = { url: server.url(), passwordFile: server.passwordFile, keyFile }
  const { shared } = await openStore({ store: database }, owner)
  await shared.in((await shared.lead(0)).term).commit(writes)
  await Promise.all([shared.close(), store.close()])
  await server.stop()
  write('postgres-statements.json', serialize(statements))
}
