/** The disaster drill: real operators lose every disk and recover from old automatic backups. */
import { cp, readdir, rm, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { generateX25519Identity, identityToRecipient } from 'age-encryption'
import { afterAll, beforeAll, expect, test, vi } from 'vitest'
import { runDoctor } from '../../kms/commands/doctor-actions.ts'
import { recover, restore } from '../../kms/commands/restore-actions.ts'
import { fetchReport, showStatus } from '../../kms/commands/status-actions.ts'
import type { StatusReport } from '../../kms/telemetry/report.ts'
import { createClient } from '../../sdk/index.ts'
import type { Operator } from '../../toolkit/sim/operators.ts'
import { type Devnet, startDevnet } from '../kit/devnet.ts'

const epoch = { reshare_seconds: 1, key_rotation_seconds: 1, grace_seconds: 5 }
let devnet: Devnet
let identityFile: string
beforeAll(async () => {
  const identity = await generateX25519Identity()
  const backup = {
    path: 'backups',
    recipients: [await identityToRecipient(identity)],
    keep_epochs: 2,
  }
  devnet = await startDevnet({ config: { backup, epoch } })
  identityFile = join(devnet.folder, 'identity.txt')
  await writeFile(identityFile, `# offline\n${identity}\n`, { mode: 0o600 })
}, 180_000)
afterAll(() => devnet?.stop())

const all = <T>(work: (operator: Operator) => Promise<T>): Promise<T[]> =>
  Promise.all(devnet.operators.map(work))
const configOf = ({ folder }: Operator): string => join(folder, 'operator.toml')
const offsite = ({ index }: Operator): string => join(devnet.folder, `offsite-${index}`)
const doctor = (operator: Operator): Promise<string> =>
  runDoctor(configOf(operator), () => undefined)
const recoverAt = (operator: Operator): Promise<string> =>
  recover({ config: configOf(operator), from: [offsite(operator)], identityFile })

async function until(done: (report: StatusReport) => boolean): Promise<void> {
  const isDone = async (): Promise<boolean> =>
    (await all(({ url }) => fetchReport(url))).every(done)
  await vi.waitUntil(isDone, { timeout: 240_000, interval: 300 })
}

async function mnemonic(): Promise<string> {
  const pod = await devnet.machine.boot({ initdata: devnet.app.initdata })
  return createClient({ endpoint: pod.socketPath }).getMnemonic().finally(pod.stop)
}

test('a pod gets the same mnemonic after every disk is destroyed', async () => {
  const [first, second, third, fourth] = devnet.operators as [
    Operator,
    Operator,
    Operator,
    Operator,
  ]
  await until(({ backup }) => backup?.state === 'current')
  const filter = (path: string): boolean => !path.endsWith('.tmp')
  // An operator may prune a backup while its folder is copied.
  const copy = (operator: Operator): Promise<void> =>
    cp(join(operator.folder, 'backups'), offsite(operator), { recursive: true, filter })
  await all((operator) => vi.waitFor(() => copy(operator), 30_000))
  const copied = (await fetchReport(first.url)).backup?.epoch ?? 0
  const before = await mnemonic()
  await until(({ backup }) => (backup?.epoch ?? 0) >= copied + 2)
  // The latest epochs stay readable.
  await devnet.provider.prune()
  await until(({ backup }) => (backup?.epoch ?? 0) >= copied + 5)
  await until(({ dependencies = [] }) =>
    dependencies.some(({ kind, state }) => kind === 'history' && state === 'warning'),
  )
  await all((operator) => operator.crash())
  const [oldest] = await readdir(offsite(first))
  expect(await readdir(join(first.folder, 'backups'))).not.toContain(oldest)

  // A restart writes the configuration and the key files again.
  Object.assign(epoch, { reshare_seconds: 0, key_rotation_seconds: 0 })
  await all(async ({ folder }) => {
    for (const name of await readdir(folder))
      if (!/\.(toml|hex)$/.test(name)) await rm(join(folder, name), { recursive: true })
  })
  // Without share holders there is no checkpoint, so the whole log is replayed.
  const restoreThird = async (): Promise<string> => {
    for (const name of await readdir(third.folder))
      if (name.startsWith('store.db')) await rm(join(third.folder, name), { recursive: true })
    return restore({ config: configOf(third), from: offsite(third), identityFile })
  }
  const willNotServe = /Master key: WILL NOT SERVE: the RPC providers lack the old events.*archive/
  await expect(restoreThird()).rejects.toThrow(willNotServe)
  devnet.provider.refuses = 'eth_getLogs'
  expect(await restoreThird()).toMatch(/^Master key: NOT VERIFIED/)
  Object.assign(devnet.provider, { refuses: undefined, oldEvents: 'refused' })
  await devnet.provider.prune()
  await expect(restoreThird()).rejects.toThrow(willNotServe)
  await expect(recoverAt(third)).rejects.toThrow(/NOT REQUESTED.*archive/)
  await third.restart()
  await expect(doctor(third)).rejects.toMatchObject({
    hint: expect.stringMatching(/^Put archive providers.*old events/),
  })
  await third.stop()

  devnet.provider.isArchive = true
  await expect(
    restore({ config: configOf(first), from: offsite(first), identityFile }),
  ).rejects.toThrow(/NOT available.*kms recover/)
  await first.restart()
  await vi.waitFor(
    () =>
      expect(doctor(first)).rejects.toMatchObject({ hint: expect.stringContaining('kms recover') }),
    { timeout: 60_000, interval: 500 },
  )
  await first.stop()

  await writeFile(join(offsite(second), 'truncated.age'), 'age-encryption.org/v1\n')
  expect(await recoverAt(second)).toMatch(/^Skipped .*truncated.*\nMaster key: Recovery requested/)
  for (const operator of [first, third])
    expect(await recoverAt(operator)).toContain('Recovery requested')
  await all((operator) => operator.restart())
  await until(
    ({ shareHeld, backup, protocol }) =>
      shareHeld && backup?.state === 'current' && !protocol?.recovery,
  )
  expect(await mnemonic()).toBe(before)
  expect(await doctor(first)).toMatch(/^yes {2}backup of the master key: current/m)

  await fourth.stop()
  // The others have shares again, so their checkpoint replaces the pruned log.
  await devnet.provider.prune()
  devnet.provider.isArchive = false
  expect(await recoverAt(fourth)).toContain('No recovery is needed')

  // A backup volume that fails is reported, and pods are still served.
  await vi.waitFor(async () => {
    await rm(join(first.folder, 'backups'), { recursive: true, force: true })
    await writeFile(join(first.folder, 'backups'), '')
  }, 30_000)
  await vi.waitFor(
    async () => expect(await showStatus({ url: first.url, json: false })).toContain('backups FAIL'),
    { timeout: 30_000, interval: 300 },
  )
  await expect(doctor(first)).rejects.toMatchObject({
    hint: expect.stringContaining('backup.path'),
  })
}, 600_000)
