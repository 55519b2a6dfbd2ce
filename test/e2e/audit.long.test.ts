/** Who got a key: an operator's log, what the others know of it, and what the app's owner sees. */
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { privateKeyToAccount } from 'viem/accounts'
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest'
import { readLogLine } from '../../kms/audit/check.ts'
import { verifyLog } from '../../kms/commands/audit-actions.ts'
import { createClient } from '../../sdk/index.ts'
import { changeApp, devKey } from '../../toolkit/sim/contracts/deploy.ts'
import { waitForGenesis } from '../../toolkit/sim/genesis.ts'
import { runCli } from '../kit/cli.ts'
import { type Devnet, startDevnet } from '../kit/devnet.ts'

let devnet: Devnet
let folder: string
/** Of the first operator, over its two lives. */
const log: string[] = []

async function startPod(): Promise<void> {
  const pod = await devnet.machine.boot({ initdata: devnet.app.initdata })
  await createClient({ endpoint: pod.socketPath }).getMnemonic()
  await pod.stop()
}

beforeAll(async () => {
  devnet = await startDevnet()
  folder = await mkdtemp(join(tmpdir(), 'eigenx-audit-'))
  await startPod()
  await startPod()
  const [operator] = devnet.operators
  const first = operator?.program()
  await operator?.restart()
  log.push(...(first?.lines() ?? []))
  await waitForGenesis(devnet.operators, 20_000)
  await startPod()
  await writeFile(join(folder, 'initdata.toml'), devnet.app.prepared.initdataToml)
}, 150_000)
afterAll(async () => {
  await devnet.stop()
  await rm(folder, { recursive: true, force: true })
})

async function verify(lines: readonly string[]): Promise<string> {
  const file = join(folder, 'operator.log')
  await writeFile(file, lines.join('\n'))
  return verifyLog([file], join(devnet.operators[0]?.folder ?? '', 'operator.toml'))
}

test('the audit log verifies across a restart, and the other operators expose a truncation', async () => {
  const all = [...log, ...(devnet.operators[0]?.program().lines() ?? [])]
  expect(await verify(all)).toMatch(
    /^Records 1 to [23] are intact, and signed up to 2; 3 of 3 other operators responded\.$/,
  )
  const [last] = log.flatMap((line, i) => (readLogLine(line) === undefined ? [] : [i])).slice(-1)
  await expect(verify(log.slice(0, last))).rejects.toMatchObject({ code: 'AUDIT_LOG_BROKEN' })
})

test('release grants accepts request files signed by an external wallet', async () => {
  const ask = (files = {}) =>
    runCli(['release', 'grants', folder, '--questions', 'q', '--json'], files, { now: new Date() })
  const asked = await ask()
  expect([asked.code, asked.files.size]).toEqual([1, 4])
  expect(asked.err[0]).toMatch(/q\/0x[0-9a-f]{40}\.json waits for its signature/)
  const owner = privateKeyToAccount(devKey(1))
  const files = Object.fromEntries(asked.files)
  for (const [path, text] of asked.files)
    files[path.replace('.json', '.sig')] = `${await owner.signTypedData(JSON.parse(`${text}`))}\n`
  const { code, out, files: written } = await ask(files)
  expect([code, written.size]).toEqual([0, 0])
  expect(JSON.parse(out.join('\n'))).toHaveLength(3)
})

test('release grants lists each pod start for the app’s owner, and refuses another account', async () => {
  const ask = async (account: number) => {
    const keyFile = join(folder, `${account}.key`)
    await writeFile(keyFile, devKey(account), { mode: 0o600 })
    return runCli(
      ['release', 'grants', folder, '--key-file', keyFile, '--json'],
      {},
      { now: new Date() },
    )
  }
  const { code, out, err } = await ask(1)
  const complete = err.filter((line) => /^0x\w{40}: complete since 20/.test(line))
  expect([code, complete.length], err.join('\n')).toEqual([0, 4])
  expect(err.at(-1)).toMatch(/^4 of 4 operators answered\. The list of grants is complete since 20/)
  const starts: { operators: string[]; news: string[] }[] = JSON.parse(out.join('\n'))
  expect(starts.map(({ news }) => news)).toEqual([['new machine', 'new release'], [], []])
  for (const { operators } of starts) expect(operators.length).toBeGreaterThanOrEqual(3)
  const stranger = await ask(2)
  expect([stranger.code, stranger.out]).toEqual([1, ['[]']])
  expect(stranger.err[0]).toContain('not signed by an admin of the app')
})

test('the owner sees why the pod of a stopped app is refused', async () => {
  await changeApp(devnet.contracts, devnet.app.appId, 'stopApp')
  const pod = await devnet.machine.boot({ initdata: devnet.app.initdata })
  onTestFinished(pod.stop)
  const keyFile = join(folder, 'owner.key')
  await writeFile(keyFile, devKey(1), { mode: 0o600 })
  const ask = (...flags: string[]) =>
    runCli(['release', 'grants', folder, '--key-file', keyFile, ...flags], {}, { now: new Date() })
  await expect(createClient({ endpoint: pod.socketPath }).getMnemonic()).rejects.toThrow()
  expect((await ask()).out.join('\n')).toMatch(/Recent refusals.*APP_NOT_RUNNING/s)
  const { starts, refusals, completeSince } = JSON.parse(
    (await ask('--json', '--details')).out.join('\n'),
  )
  // An operator that was too slow at an earlier start lists that refusal too.
  expect(refusals).toContainEqual(
    expect.objectContaining({ code: 'APP_NOT_RUNNING', machine: starts[0].machine }),
  )
  expect(completeSince <= starts[0].time).toBe(true)
})
