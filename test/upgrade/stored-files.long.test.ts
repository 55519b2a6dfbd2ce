/** Every format that a release stored opens today, with the same keys. */
import { createPrivateKey, hash } from 'node:crypto'
import { readdirSync } from 'node:fs'
import { text } from 'node:stream/consumers'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { parseEigenxToml } from '../../helper/config/eigenx-toml.ts'
import { openFolder } from '../../helper/https/folder.ts'
import { openEnvironment } from '../../helper/identity/environment.ts'
import type { AppIdentity } from '../../helper/identity/identity.ts'
import { createKeyring, type Keyring } from '../../helper/keys/keyring.ts'
import { createAuditVerifier, readLogLine } from '../../kms/audit/check.ts'
import { loadKmsConfig } from '../../kms/config/load.ts'
import { parseKmsConfig } from '../../kms/config/operator-toml.ts'
import { restoreBackup } from '../../kms/custody/backup.ts'
import { decryptBackup } from '../../kms/custody/backup-file.ts'
import { newestBackup } from '../../kms/custody/backup-status.ts'
import { combineCustodianParts } from '../../kms/custody/custodians.ts'
import { mergeSaved, type SavedKey, verifyBackup } from '../../kms/custody/restore.ts'
import { readImportedShare } from '../../kms/epoch/import/share.ts'
import { encodeHead, type NodeState, parseHead } from '../../kms/epoch/memory/head-record.ts'
import { loadOperatorSets } from '../../kms/epoch/memory/operator-sets.ts'
import { checkNetwork, formatNetwork, parseTable } from '../../kms/network/file.ts'
import { openReleaseStore, parsePlace } from '../../kms/releases/store.ts'
import type { Store } from '../../kms/store/store.ts'
import { listSecretsOf, readGuardTable } from '../../policy/guard-table.ts'
import { judgePolicy, parseInitdata, releaseDemand } from '../../policy/index.ts'
import { bytesToHex, parseHex, parseUtf8, tryJson } from '../../sdk/bytes.ts'
import { EMPTY_POLICY } from '../../sdk/chain/release-event.ts'
import { CURVE_ORDER, partialSign } from '../../sdk/crypto/bls.ts'
import { blsGroup } from '../../sdk/crypto/group.ts'
import { decryptWithAppKey } from '../../sdk/crypto/ibe.ts'
import { secp256k1Group } from '../../sdk/crypto/secp256k1.ts'
import { sharingOver } from '../../sdk/crypto/shamir.ts'
import { encodeEndorsement, parseEndorsement } from '../../sdk/protocol/checkpoint.ts'
import { collectCheckpoint } from '../../sdk/protocol/checkpoint-quorum.ts'
import { applyEvent, decidingBlock, EMPTY_LOG } from '../../sdk/protocol/log.ts'
import { openStorage } from '../../sdk/storage.ts'
import { validityOf } from '../../sdk/tls/certificate.ts'
import { openEntries } from '../../sdk/tls/entries.ts'
import { checkCmdline } from '../../toolkit/image/extension/cmdline.ts'
import { parseKataConfig } from '../../toolkit/image/extension/kata-config.ts'
import { parseRecipe } from '../../toolkit/image/extension/recipe.ts'
import { parsePodVmRecipe } from '../../toolkit/image/podvm/recipe.ts'
import type { Io } from '../../toolkit/io.ts'
import { addMeasurements } from '../../toolkit/network/measurements.ts'
import { findDrift } from '../../toolkit/release/drift/check.ts'
import { checkSources, readSources } from '../../toolkit/release/folder/sources.ts'
import { CERTIFICATE_FOLDER } from '../../toolkit/release/prepare/https-objects.ts'
import { readWallet } from '../../toolkit/release/rollout/wallet.ts'
import { readSecrets } from '../../toolkit/secrets/store.ts'
import { parseSettings } from '../../toolkit/settings/settings.ts'
import { clientOf, identityOf, makeHelper } from '../helper/kit.ts'
import { createMemoryMedium, openMemoryStore } from '../kit/memory-store.ts'
import { type Fixture, openFixture, RELEASES, type Release } from '../kit/releases.ts'
import { checkout, readerOf } from '../toolkit/release/kit.ts'
import { deserialize } from '../tools/releases/archive.ts'

const fromHex = (hex: string): Uint8Array => parseHex(hex.trim()) ?? expect.unreachable()

async function stateOf(store: Store): Promise<NodeState> {
  return parseHead((await store.head()) ?? new Uint8Array(), store.blob)
}

/** The imported share of a migrated store, else the newest share. */
async function shareIn(store: Store): Promise<bigint> {
  const imported = await readImportedShare(blsGroup, store)
  const name = (await store.secretNames('share')).toSorted((a, b) => a.epoch - b.epoch).at(-1)
  const bytes = name && (await store.secret(name))
  return imported?.share ?? blsGroup.parseScalar(bytes ?? new Uint8Array())
}

describe.each(RELEASES)('data of %s', (release) => {
  let fixture: Fixture
  let shares: bigint[]
  let secret: bigint
  let keyring: Keyring
  const decrypt = (ciphertext: Uint8Array): string | undefined => {
    const { appId } = fixture.expected
    return parseUtf8(decryptWithAppKey({ appId, appKey: partialSign(secret, appId), ciphertext }))
  }
  beforeAll(async () => {
    fixture = openFixture(release)
    shares = await Promise.all([1, 2, 3, 4].map((number) => fixture.withStore(number, shareIn)))
    const xs = fixture.operators.map(({ address }) => blsGroup.operatorX(address))
    const weights = sharingOver(blsGroup).lagrangeAtZero(xs)
    secret = shares.reduce((sum, share, i) => sum + share * (weights[i] ?? 0n), 0n) % CURVE_ORDER
    const { appId, masterPublicKey } = fixture.expected
    const identity: Partial<AppIdentity> = {
      appId,
      appKey: partialSign(secret, appId),
      masterPublicKey: fromHex(masterPublicKey),
      environment: new Map(),
    }
    keyring = createKeyring(identity as AppIdentity, { make: () => Promise.reject() })
  })
  afterAll(() => fixture.remove())

  test('the stores hold shares of the same master key', () => {
    expect(bytesToHex(blsGroup.publicShareOf(secret))).toBe(fixture.expected.masterPublicKey)
  })

  test('derived keys are the same', async () => {
    const pair = await keyring.key({ path: 'fixture', algorithm: 'ed25519', scope: 'app' })
    expect(fixture.expected).toMatchObject({
      mnemonic: keyring.mnemonic({ scope: 'app' }).mnemonic,
      storageKey: keyring.storageKey({ name: 'fixture' }).key,
      ed25519: pair.privateKey,
    })
  })

  test('a ciphertext decrypts', () => {
    const file = fixture.read('ciphertext')
    expect(decrypt(fromHex(`${file}`))).toBe('a secret value')
  })

  test.each([
    ['a key file', 1],
    ['custodians', 3],
  ])('a backup made with %s restores', async (_how, number) => {
    const part = (index: number): string => `${fixture.read(`operator-3/backup.part${index}`)}`
    const key =
      number === 1
        ? fromHex(`${fixture.read('backup-key.hex')}`)
        : combineCustodianParts([part(1), part(3)])
    const store = openMemoryStore(createMemoryMedium())
    const file = fixture.read(`operator-${number}/backup`)
    const { chainId, platform: contract } = fixture.contracts
    const domain = { ...fixture.domain, delegation: { chainId, contract } }
    const platforms = contract ? [{ domain, store: openMemoryStore(createMemoryMedium()) }] : []
    await restoreBackup(store, fixture.owner(number), { how: 'key', key }, file, platforms)
    expect(await shareIn(store)).toBe(shares[number - 1])
    const keysOf = async (from: Store): Promise<unknown> =>
      Promise.all((await from.secretNames('encryption-key')).map(from.secret))
    expect(await keysOf(store)).toEqual(await fixture.withStore(number, keysOf))
  })

  test('both TOML files parse, and covers_image does not imply enforces_initdata', async () => {
    const { attestation } = await loadKmsConfig(fixture.path('operator-1/operator.toml'))
    expect(attestation.measurements).toMatchObject([{ enforcesInitdata: release !== '6951a60' }])
    expect(parseEigenxToml(`${fixture.read('eigenx.toml')}`).appId).toBe(fixture.expected.appId)
  })

  const since = (first: Release): boolean => RELEASES.indexOf(release) >= RELEASES.indexOf(first)
  const folders = [
    'release',
    ...(since('445e1523') ? ['volume/release'] : []),
    ...(since('0f117196') ? ['guarded/release'] : []),
    ...(since('2531a494') ? ['marked/release'] : []),
    ...(since('7872362b') ? ['deployed/release'] : []),
    ...(since('3c7061ca') ? ['served/release'] : []),
    ...(since('b286ed7d') ? ['converted/release'] : []),
    ...(since('4196458b') ? ['locked/release'] : []),
    ...(since('e65680c7') ? ['answered/release'] : []),
  ]
  test.each(folders)('the folder %s is accepted, unless its rule set was withdrawn', (folder) => {
    const initdata = parseInitdata(fixture.read(`${folder}/initdata.toml`))
    const pins = JSON.parse(`${fixture.read(`${folder}/release.json`)}`)
    const containerPolicy = { ...EMPTY_POLICY, ...pins.containerPolicy }
    const facts = { app: fixture.expected.appId, registry: '', ...pins, containerPolicy }
    const { findings } = judgePolicy({
      initdata,
      demand: releaseDemand(facts),
      allowDigestOnly: false,
    })
    const refusals = findings.filter(({ severity }) => severity === 'refuse')
    if (release === '6951a60') expect(JSON.stringify(refusals)).toMatch(/RULES_WITHDRAWN.*prepare/i)
    else expect(refusals).toEqual([])
  })

  // 6951a60 had none of the following formats; migration.test.ts reads its head and log.
  if (release === '6951a60') return

  test.each(folders)('the manifest in %s matches its release', async (folder) => {
    const paths = ['initdata.toml', 'release.json', 'pod.yaml'].map((name) => `${folder}/${name}`)
    const io = readerOf(Object.fromEntries(paths.map((path) => [path, fixture.read(path)])))
    expect(await findDrift(io, folder, {})).toEqual({
      compared: [expect.any(String)],
      findings: [],
    })
  })

  test('the head record is written back as it was, so that the release still reads it', () =>
    fixture.withStore(1, async (store) => {
      const written = encodeHead(await stateOf(store))
      expect(tryJson(written)).toEqual(tryJson((await store.head()) ?? ''))
    }))

  test('replaying the EpochLog entries gives the stored state', () =>
    fixture.withStore(1, async (store) => {
      const stored = [...(await loadOperatorSets(store))]
      const sets = new Map(stored.map(([hash, set]) => [hash, { ...set, ...set.block }]))
      // Later stores have dropped their oldest epochs with their operator sets, which had the same members.
      const dropped = since('b286ed7d')
        ? ((await stateOf(store)).log.winners[0]?.output.epoch ?? 0)
        : 0
      const [members = expect.unreachable()] = sets.values()
      const log = fixture.entries.reduce((state, entry) => {
        const block = entry.epoch < dropped && decidingBlock(fixture.domain, state, entry)
        if (block) sets.set(block.hash, { ...members, ...block })
        return applyEvent(fixture.domain, state, { at: entry, entry }, sets)
      }, EMPTY_LOG)
      expect(log.winners.length).toBeGreaterThan(dropped + 1)
      expect({ ...log, winners: log.winners.slice(dropped) }).toEqual((await stateOf(store)).log)
    }))

  test('the store of a delegation key holds its share', async () => {
    const { chainId, platform: contract } = fixture.contracts
    const check = async (store: Store): Promise<void> => {
      const [winner] = (await stateOf(store)).log.winners
      const bytes = await store.secret({ kind: 'share', epoch: 0, id: winner?.hash ?? '' })
      const share = secp256k1Group.parseScalar(bytes ?? new Uint8Array())
      expect(winner?.output.publicShares).toContainEqual(secp256k1Group.publicShareOf(share))
    }
    await fixture.withStore(1, check, { ...fixture.domain, delegation: { chainId, contract } })
  })

  test('the audit log verifies', () => {
    const lines = `${fixture.read('operator-1/output.log')}`.split('\n')
    const records = lines.flatMap((line) => readLogLine(line) ?? [])
    const check = createAuditVerifier(fixture.owner(1).operator)
    for (const record of records) check.add(record)
    expect(records.length).toBeGreaterThan(1)
    expect(check.end(new Map())).toMatchObject({ first: 1, last: records.length, problems: [] })
  })

  test('the encrypted environment of a release decrypts', () => {
    const sealed = fromHex(`${fixture.read('release/encryptedEnv.hex')}`)
    expect(tryJson(decrypt(sealed) ?? '')).toMatchObject({ APP_ONLY: 'a secret value' })
  })

  test('SDK storage opens', async () => {
    const getStorageKey = async (name = ''): Promise<Uint8Array> =>
      fromHex(keyring.storageKey({ name }).key)
    const storage = await openStorage({ getStorageKey }, { name: 'fixture' })
    const folder = storage.folder(fixture.path('storage'))
    const file = await folder.get('report.csv')
    expect(await folder.names()).toEqual(['report.csv'])
    expect(file && (await text(file))).toBe('a stored file')
    const map = new Map<string, string>(JSON.parse(`${fixture.read('storage-map.json')}`))
    expect(await storage.map(map).get('session')).toBe('a stored value')
  })

  test('SDK storage opens under generations [1, 0], and under [1] once rewritten', async () => {
    const { appId, masterPublicKey } = fixture.expected
    const map = new Map<string, string>(JSON.parse(`${fixture.read('storage-map.json')}`))
    const openUnder = async (...generations: number[]) => {
      const keys = new Map(generations.map((one) => [one, partialSign(secret, appId, one)]))
      const appKey = partialSign(secret, appId, 1)
      const known = {
        appId,
        appKey,
        keys,
        generation: 1,
        masterPublicKey: fromHex(masterPublicKey),
      }
      const storage = await openStorage(clientOf(makeHelper(identityOf(known))), {
        name: 'fixture',
      })
      return { files: storage.folder(fixture.path('storage')), values: storage.map(map) }
    }
    const [both, next] = [await openUnder(1, 0), await openUnder(1)]
    expect(await next.files.names()).toEqual([])
    for (const name of await both.files.names())
      await both.files.set(name, (await both.files.get(name)) ?? '')
    await both.values.set('session', `${await both.values.get('session')}`)
    const file = await next.files.get('report.csv')
    expect(file && (await text(file))).toBe('a stored file')
    expect([await next.values.get('session'), map.size]).toEqual(['a stored value', 1])
  })

  // The following formats came with e124e422.
  if (release === '30861f9') return

  test('the automatic backups of both keys verify, and hold the newest share', async () => {
    const { chainId, platform: contract } = fixture.contracts
    const domains = [fixture.domain, { ...fixture.domain, delegation: { chainId, contract } }]
    const identities = [`${fixture.read('identity.txt')}`.trim()]
    const saved: SavedKey[] = []
    for (const name of readdirSync(fixture.path('operator-1/backups'))) {
      const file = fixture.read(`operator-1/backups/${name}`)
      const backup = await decryptBackup(file, { how: 'identities', identities })
      saved.push(...verifyBackup(backup, fixture.owner(1).operator, domains))
    }
    const [apps, tenant] = domains.map((domain) => mergeSaved(domain, saved).shares.at(-1))
    expect(apps && blsGroup.parseScalar(apps.share)).toBe(shares[0])
    expect(tenant?.output.epoch).toBe(0)
    expect((await fixture.withStore(1, newestBackup))?.epoch).toBe(apps?.output.epoch)
  })

  test('a threshold of checkpoints is accepted, and they are encoded as they were', async () => {
    const files = [1, 2, 3, 4].map((number) => fixture.read(`operator-${number}/checkpoint`))
    const [first = expect.unreachable()] = files.map((file) => parseEndorsement(file))
    expect(Buffer.from(encodeEndorsement(first))).toEqual(files[0])
    const final = { ...(fixture.entries.at(-1) ?? expect.unreachable()).block, number: 10n ** 6n }
    const accepted = await collectCheckpoint({
      domain: fixture.domain,
      peers: first.checkpoint.sets[0]?.operators ?? [],
      fetch: async (peer) =>
        files[fixture.operators.findIndex(({ address }) => address === peer.address)],
      isTrusted: ({ output }) => bytesToHex(output.mpk) === fixture.expected.masterPublicKey,
      final,
      blockAt: async (number) => ({ ...final, number }),
    })
    const { log } = await fixture.withStore(1, stateOf)
    expect(accepted?.log.winners.at(-1)?.hash).toBe(log.winners.at(-1)?.hash ?? 'a winner')
  })

  test('network files are read, and written back with the same content', () => {
    const [founded, running] = ['founded.toml', 'network.toml'].map((name) => {
      const table = parseTable(`${fixture.read(name)}`, name)
      const network = checkNetwork(table, name)
      expect(parseTable(formatNetwork(network), name)).toMatchObject(table)
      return network
    })
    expect(founded?.config).toMatchObject({
      epoch: { genesis: true },
      attestation: { measurements: [{ enforcesInitdata: true }] },
    })
    expect(running?.masterPublicKey).toBe(fixture.expected.masterPublicKey)
    expect(running?.bootstrapUrls).toHaveLength(4)
  })

  test('the files of `kms init` and `init` parse', async () => {
    const { epoch } = await loadKmsConfig(fixture.path('founder/operator.toml'))
    expect(epoch.genesis).toBe(true)
    const { operators } = parseEigenxToml(`${fixture.read('new-app/eigenx.toml')}`)
    expect(operators.appController?.toLowerCase()).toBe(
      fixture.contracts.appController.toLowerCase(),
    )
    expect(parseSettings(`${fixture.read('new-app/eigenx.release.toml')}`, 'pins')).toMatchObject({
      EIGENX_TEE_MIN_BINDING: 'launch',
    })
  })

  test('an app in key generation 1 keeps its keys, secrets and storage', async () => {
    const { appId } = parseEigenxToml(`${fixture.read('rotated/eigenx.toml')}`)
    const appKey = partialSign(secret, appId, 1)
    const masterPublicKey = fromHex(fixture.expected.masterPublicKey)
    const keys = new Map([[1, appKey]])
    const client = clientOf(
      makeHelper(identityOf({ appId, appKey, keys, generation: 1, masterPublicKey })),
    )
    expect({
      mnemonic: await client.getMnemonic(),
      storageKey: bytesToHex(await client.getStorageKey('fixture')),
      ed25519: bytesToHex((await client.getKey('fixture', { algorithm: 'ed25519' })).privateKey),
    }).toEqual(fixture.expected.rotated)
    const ciphertext = fromHex(`${fixture.read('rotated/release/encryptedEnv.hex')}`)
    expect(tryJson(decryptWithAppKey({ appId, appKey, ciphertext, generation: 1 }))).toMatchObject({
      APP_ONLY: 'a secret value',
    })
    const storage = await openStorage(client, { name: 'fixture' })
    const file = await storage.folder(fixture.path('rotated/storage')).get('report.csv')
    expect(file && (await text(file))).toBe('a stored file')
    const map = new Map<string, string>(JSON.parse(`${fixture.read('rotated/storage-map.json')}`))
    expect(await storage.map(map).get('session')).toBe('a stored value')
  })

  test('an entry of a certificate store is authentic', async () => {
    const { jwk, entries, ...owner } = JSON.parse(`${fixture.read('certificate-store.json')}`)
    const key = createPrivateKey({ format: 'jwk', key: jwk })
    expect(await openEntries(new Map<string, string>(entries), { ...owner, key }).read()).toEqual({
      pem: 'a certificate',
      storedAt: 7,
    })
  })

  // The following formats came with 445e1523.
  if (release === 'e124e422') return

  test('stored releases load, each with the events of its block', () =>
    fixture.withStore(1, async (store) => {
      const releases = await openReleaseStore(store)
      const places = releases.list('').map((name) => parsePlace(name) ?? expect.unreachable())
      expect(places.map(({ app }) => app)).toContain(fixture.expected.appId.toLowerCase())
      for (const place of places)
        expect(await releases.load(place)).toContainEqual(
          expect.objectContaining({ blockHash: place.blockHash }),
        )
    }))

  test('the command line of an extension disk still matches its recipe', () => {
    const { verity } = parseRecipe(`${fixture.read('extension/out/recipe.json')}`, 'recipe.json')
    const { baseVerity } = parseKataConfig(`${fixture.read('extension/kata.toml')}`)
    expect(`${fixture.read('extension/out/50-eigenx.toml')}`).toContain(verity.root_hash)
    // The disk of 445e1523 lacks only the hardening of 0.4.0.
    const findings = checkCmdline(`${fixture.read('extension/cmdline')}`, baseVerity, verity)
    expect(findings.map(({ path }) => path)).toEqual(
      since('0f117196') ? [] : ['dm-mod.create', 'systemd.import_credentials'],
    )
  })

  test('the helper reads the volume of a release', () => {
    const { data } = parseInitdata(fixture.read('volume/release/initdata.toml'))
    expect(parseEigenxToml(data['eigenx.toml'] ?? '').volume).toMatchObject({ name: 'data' })
  })

  // The following formats came with 0f117196.
  if (release === '445e1523') return

  test('the helper reads the guard’s table of a release', () => {
    const { data } = parseInitdata(fixture.read('guarded/release/initdata.toml'))
    expect(JSON.stringify(parseEigenxToml(data['eigenx.toml'] ?? '').containerGuard)).toContain(
      'age1',
    )
  })

  test('an encrypted log decrypts', async () => {
    const files = { key: fixture.read('identity.txt') }
    const { code, text } = await checkout(files).run(
      `logs ${fixture.path('guarded/container.log')} --key key`,
    )
    expect([code, text.trim()]).toEqual([0, 'first line\nsecond line'])
  })

  test('the operator.toml of a team parses', () => {
    const config = parseKmsConfig(`${fixture.read('founders/team/operator.toml')}`)
    expect(config).toMatchObject({
      epoch: { genesis: true },
      backup: { recipients: [expect.stringMatching(/^age1/)] },
    })
  })

  test('a posted repudiation drops the forged output', () => {
    type Arguments = Parameters<typeof applyEvent>
    const { domain, sets, events } = deserialize<{
      domain: Arguments[0]
      events: Arguments[2][]
      sets: Arguments[3]
    }>(`${fixture.read('repudiation.json')}`)
    const after = (count: number) =>
      events
        .slice(0, count)
        .reduce((log, event) => applyEvent(domain, log, event, new Map(sets)), EMPTY_LOG)
    expect([1, 2, 3].map((count) => after(count).winners.length)).toEqual([1, 2, 1])
  })

  // The following formats came with 2531a494.
  if (release === '0f117196') return

  test('the guard table of a release keeps its variables and files', () => {
    const { data } = parseInitdata(fixture.read('marked/release/initdata.toml'))
    expect(parseEigenxToml(data['eigenx.toml'] ?? '').containerGuard).toBeDefined()
    expect(readGuardTable(data)?.get('app')).toMatchObject({
      variables: [{ name: 'MNEMONIC' }, { name: 'TOKEN', secret: 'TOKEN' }],
      mounts: [
        {
          destination: '/etc/app',
          files: [
            { path: 'app.conf', sha256: hash('sha256', 'port = 8080') },
            { path: 'token', secret: 'TOKEN' },
          ],
        },
      ],
    })
  })

  test('the exact member lists of a network file and of a team are read', () => {
    const { config } = checkNetwork(
      parseTable(`${fixture.read('listed.toml')}`, 'listed'),
      'listed',
    )
    expect(config.epoch.exactMembers?.map(({ operator }) => operator).sort()).toEqual(
      fixture.operators.map(({ address }) => address.toLowerCase()).sort(),
    )
    const team = parseKmsConfig(`${fixture.read('listed/team/operator.toml')}`)
    expect(team.epoch.exactMembers).toHaveLength(4)
  })

  test.each(['aws', 'azure', 'gcp'])(
    'the recipe and measurements of a podVM for %s agree',
    async (cloud) => {
      const recipe = parsePodVmRecipe(`${fixture.read(`podvm/${cloud}/recipe.json`)}`, 'recipe')
      const files = { 'guest.toml': fixture.read(`podvm/${cloud}/measurements.toml`) }
      const io = { ...readerOf(files), err: (_line: string): void => undefined } as Io
      const network = JSON.stringify(await addMeasurements(io, {}, ['guest.toml'], true))
      expect(recipe.cloud).toBe(cloud)
      expect(network).toContain(`"pcr4":"${recipe.pcrs.pcr4}"`)
    },
  )

  // The following formats came with 7872362b.
  if (release === '2531a494') return

  const readDeployed = (): Io => {
    const names = readdirSync(fixture.path('deployed'), { recursive: true, encoding: 'utf8' })
    const files = names.filter((name) => name !== 'release')
    return readerOf(Object.fromEntries(files.map((one) => [one, fixture.read(`deployed/${one}`)])))
  }

  test('the folder that deploy left has its tags and open ports, and is as new as its sources', async () => {
    const io = readDeployed()
    const initdata = parseInitdata(fixture.read('deployed/release/initdata.toml'))
    const secrets = await readSecrets(io, 'release')
    expect(Object.keys((await readSources(io, 'release', initdata))?.tags ?? {})).toEqual([
      'simulator.invalid/app:2',
    ])
    expect(await checkSources(io, 'release', { secrets, initdata })).toMatchObject({
      warning: undefined,
      restartsPods: true,
    })
    expect(parseEigenxToml(initdata.data['eigenx.toml'] ?? '').containerGuard).toMatchObject({
      openPorts: ['3000/tcp'],
    })
  })

  test('the wallet line of a pod’s log is verified', async () => {
    const { line, address } = JSON.parse(`${fixture.read('deployed-wallet.json')}`)
    expect(await readWallet(readDeployed(), 'release', line)).toMatchObject({ evm: address })
  })

  // The following formats came with b286ed7d.
  if (!since('b286ed7d')) return

  test('the HTTPS sidecar’s folder has a certificate for the app’s TLS key', async () => {
    const { domain, directoryUrl } = JSON.parse(`${fixture.read('sidecar/settings.json')}`)
    const key = createPrivateKey(keyring.tlsKey({ kind: 'tls', domain, version: 0 }).privateKey)
    const store = openFolder(fixture.path(`sidecar/${CERTIFICATE_FOLDER}`))
    const entry = await openEntries(store, { domain, directoryUrl, key }).read()
    expect(validityOf(entry?.pem ?? '', { domain, key })).toBeDefined()
  })

  test('a converted app has its wallet, and the values of all its private files', () => {
    const { data } = parseInitdata(fixture.read('converted/release/initdata.toml'))
    const { appId, volume } = parseEigenxToml(data['eigenx.toml'] ?? '')
    const appKey = partialSign(secret, appId)
    const encryptedEnv = `${fixture.read('converted/release/encryptedEnv.hex')}`.trim()
    const environment = openEnvironment({ appId, appKey, encryptedEnv, publicEnv: '' })
    const identity: Partial<AppIdentity> = {
      appId,
      appKey,
      environment,
      masterPublicKey: fromHex(fixture.expected.masterPublicKey),
    }
    const own = createKeyring(identity as AppIdentity, { make: () => Promise.reject() })
    expect(own.mnemonic({ scope: 'app' }).mnemonic).toBe(`${fixture.read('converted-mnemonic')}`)
    const used = [...(readGuardTable(data)?.values() ?? [])].flatMap(listSecretsOf)
    expect(Object.fromEntries(used.map((name) => [name, environment.get(name)?.value]))).toEqual({
      API_TOKEN: 'the-token-of-an-env-file',
      DB_PASSWORD: 'the-database_password',
      SIGNING_KEY: 'the key of a Compose secret\n',
      WEB_SMTP_URL: 'smtp://app:the/mail+password=@mail.example',
    })
    expect(volume?.mounts.map(({ subPath }) => subPath).sort()).toEqual(['rows', 'uploads'])
  })
})
