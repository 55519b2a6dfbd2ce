/** The disks of real operators that reshare the master key and a tenant's key without a pause. */
import { execFileSync, spawnSync } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { cpSync, mkdtempSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, test, vi } from 'vitest'
import { loadKmsConfig } from '../../kms/config/load.ts'
import { domainOf } from '../../kms/config/to-policy.ts'
import { storeFileOf } from '../../kms/custody/open-store.ts'
import { openLibsqlStore } from '../../kms/store/libsql.ts'
import { createSealer, type StoreOwner } from '../../kms/store/seal.ts'
import type { SecretName } from '../../kms/store/store.ts'
import { readEnvironment } from '../../sdk/environment.ts'
import { type Devnet, startDevnet } from '../../toolkit/sim/devnet.ts'
import type { Operator } from '../../toolkit/sim/operators.ts'
import { DEVNET_START_MS } from '../kit/devnet.ts'

const KINDS = ['share', 'encryption-key', 'dealer-seed'] as const
/** A sealed record begins with its version and its key's id. */
const PREFIX_BYTES = 9
const WAIT = { timeout: 180_000, interval: 1000 }
const lacksPrlimit = spawnSync('prlimit', ['--version']).status !== 0 && !readEnvironment('CI')

/** One store of a copied folder: its files' bytes, and the secrets that it has not erased. */
type Copy = { owner: StoreOwner; bytes: Buffer; live: SecretName[] }

let devnet: Devnet
beforeAll(async () => {
  const epoch = { reshare_seconds: 1, key_rotation_seconds: 8, grace_seconds: 0 }
  const config = { epoch, delegation: { reshare_seconds: 1 } }
  devnet = await startDevnet({ operators: 2, platform: true, config })
}, DEVNET_START_MS)
afterAll(() => devnet.stop())

/** Like a snapshot of the volume. @returns The master key's store, and the tenant's. */
async function copyStores({ folder, address, storeKey, program }: Operator): Promise<Copy[]> {
  const snapshot = mkdtempSync(join(devnet.folder, 'snapshot-'))
  process.kill(program().pid, 'SIGSTOP')
  try {
    cpSync(folder, snapshot, { recursive: true })
  } finally {
    process.kill(program().pid, 'SIGCONT')
  }

  const config = await loadKmsConfig(join(folder, 'operator.toml'))
  const copies = [undefined, ...config.delegation].map(async (tenant) => {
    const domain = domainOf(config, tenant)
    const owner = { operator: address, domain, key: Buffer.from(storeKey, 'hex'), rng: randomBytes }
    const path = storeFileOf(join(snapshot, 'store.db'), domain)
    // Before opening the copy, which wipes it.
    const bytes = Buffer.concat([readFileSync(path), readFileSync(`${path}-wal`)])

    const store = await openLibsqlStore({ ...owner, path })
    const names = await Promise.all(KINDS.map((kind) => store.secretNames(kind)))
    await store.close()
    return { owner, bytes, live: names.flat() }
  })
  return Promise.all(copies)
}

const newestEpoch = ({ live }: Copy): number => Math.max(...live.map(({ epoch }) => epoch))
const labelOf = ({ kind, epoch, id }: SecretName): string => `${kind} ${epoch} ${id}`

/** Every secret that a thief with the store's key decrypts. In a row, the id precedes the record. */
function searchSecrets(copy: Copy): Set<string> {
  const { bytes, owner } = copy
  const sealer = createSealer(owner)
  const sample = sealer.seal([], new Uint8Array(32))
  const prefix = sample.subarray(0, PREFIX_BYTES)
  const found = new Set<string>()

  for (let at = bytes.indexOf(prefix); at >= 0; at = bytes.indexOf(prefix, at + 1)) {
    const record = bytes.subarray(at, at + sample.length)
    const textBefore = (length: number): string => bytes.toString('latin1', at - length, at)
    const ids = { share: textBefore(66), 'encryption-key': textBefore(10), 'dealer-seed': '' }
    for (const kind of KINDS)
      for (let epoch = 0; epoch <= newestEpoch(copy); epoch++)
        if (sealer.open(['secret', kind, String(epoch), ids[kind]], record))
          found.add(labelOf({ kind, epoch, id: ids[kind] }))
  }
  return found
}

/** Waits until both stores have erased every share, key and seed that they hold now. */
async function waitForNewSecrets(operator: Operator, minEpoch = 0): Promise<void> {
  const before = await vi.waitFor(() => copyStores(operator), WAIT)
  await vi.waitFor(async () => {
    for (const [index, copy] of (await copyStores(operator)).entries()) {
      expect(newestEpoch(copy)).toBeGreaterThanOrEqual(minEpoch)
      for (const name of before[index]?.live ?? []) expect(copy.live).not.toContainEqual(name)
    }
  }, WAIT)
}

test('after reshares and a key rotation, a copied folder holds only live secrets', async () => {
  await Promise.all(devnet.operators.map((operator) => waitForNewSecrets(operator, 4)))

  for (const operator of devnet.operators) {
    const expectOnlyLiveSecrets = async (): Promise<void> => {
      for (const copy of await copyStores(operator))
        expect(searchSecrets(copy)).toEqual(new Set(copy.live.map(labelOf)))
    }
    // A snapshot can fall between a commit and its wipe.
    await vi.waitFor(expectOnlyLiveSecrets, { timeout: 10_000, interval: 500 })
    expect(operator.program().lines().join()).not.toContain('wipe-failed')
  }
}, 400_000)

test.skipIf(lacksPrlimit)(
  'an operator exits on a full disk, and restarts with its shares',
  async () => {
    const [operator] = devnet.operators
    if (operator === undefined) throw new Error('no operator')

    execFileSync('prlimit', ['--pid', String(operator.program().pid), '--fsize=0'])
    await vi.waitUntil(() => operator.program().hasFailed(), WAIT)
    expect(operator.program().lines().join('\n')).toMatch(/^STORE_UNAVAILABLE: /m)

    await operator.restart()
    // A set of two reshares only if both members still have their shares.
    await waitForNewSecrets(operator)
  },
  400_000,
)
