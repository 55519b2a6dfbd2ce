/** What a developer does with an app on a devnet: publish, upgrade, and what its pods notice. */
import { afterAll, beforeAll, expect, test, vi } from 'vitest'
import { parse } from 'yaml'
import { parseInitdata } from '../../policy/initdata/parse.ts'
import { bytesToHex, utf8ToBytes } from '../../sdk/bytes.ts'
import { appAddress } from '../../sdk/chain/release.ts'
import { encryptForApp } from '../../sdk/crypto/ibe.ts'
import { createClient } from '../../sdk/index.ts'
import { DEMO_POD, waitForFinality } from '../../toolkit/sim/app.ts'
import { devKey } from '../../toolkit/sim/contracts/deploy.ts'
import type { Pod } from '../../toolkit/sim/machine.ts'
import { runCli } from '../kit/cli.ts'
import { coordinateApp, upgradeApp } from '../kit/contracts.ts'
import { type Devnet, startDevnet } from '../kit/devnet.ts'

let devnet: Devnet
beforeAll(async () => {
  vi.stubEnv('ECLOUD_PRIVATE_KEY', devKey(2))
  devnet = await startDevnet({ operators: 2 })
  // With EigenCompute's AppController, a developer's commands need old events.
  vi.stubEnv('EIGENX_RPC_URLS', devnet.chain.url)
}, 120_000)
afterAll(async () => {
  vi.unstubAllEnvs()
  await devnet.stop()
})

type Files = Record<string, string | Uint8Array>

async function boot(files: Files): Promise<Pod> {
  const initdata = parseInitdata(utf8ToBytes(String(files['release/initdata.toml'])))
  return await devnet.machine.boot({ initdata })
}

test('an app is published and upgraded, and its pods keep or lose key access as the upgrade specifies', async () => {
  const toml = devnet.app.initdata.data['eigenx.toml'] ?? ''
  const withoutApp = toml.replace(/^app_id = .*\n/m, '')
  const controller = ['--app-controller', devnet.contracts.appController]
  const { out } = await runCli(['release', 'app-id', ...controller], { 'eigenx.toml': withoutApp })
  const appId = appAddress(/"(.*)"/.exec(out[0] ?? '')?.[1] ?? '')

  const prepare = async (secret: string, argument = '--serve'): Promise<Files> => {
    const plaintext = utf8ToBytes(JSON.stringify({ SECRET: secret }))
    const { masterPublicKey } = devnet.genesis
    const { code, files } = await runCli(
      ['release', 'prepare', 'pod.yaml', '--config', 'e', '--out', 'release'],
      { 'pod.yaml': DEMO_POD.replace('--serve', argument), e: `${out[0]}\n${withoutApp}` },
    )
    expect(code).toBe(0)
    const sealed = bytesToHex(encryptForApp({ masterPublicKey, appId, plaintext }))
    return { ...Object.fromEntries(files), 'release/encryptedEnv.hex': sealed }
  }
  const upgrade = async (files: Files, ...options: string[]) => {
    const running = runCli(['release', 'upgrade', ...controller, ...options], files)
    await vi.waitUntil(
      async () => {
        const { out } = await runCli(['release', 'status', ...controller], files)
        return out.some((line) => / is pending\. An admin/.test(line))
      },
      { timeout: 20_000 },
    )
    await coordinateApp(devnet.contracts, appId, 'confirmUpgrade')
    expect((await running).code).toBe(0)
  }

  const first = await prepare('one')
  expect((await runCli(['release', 'publish', ...controller], first)).code).toBe(0)
  const pod = await boot(first)
  const client = createClient({ endpoint: pod.socketPath })
  const mnemonic = await client.getMnemonic()
  expect(await client.getSecret('SECRET')).toBe('one')

  // Only a secret changes: the pod that runs has it without a restart.
  const changed = new Promise<void>((resolve) => {
    const stop = client.onChange(() => {
      stop()
      resolve()
    }, 1000)
  })
  await upgrade(await prepare('two'))
  await changed
  expect(await client.getSecret('SECRET')).toBe('two')
  expect(await client.getMnemonic()).toBe(mnemonic)
  await pod.stop()

  // Another command: the old pod may start again in its window, and not after it.
  const second = await prepare('three', '--serve-all')
  await upgrade(second)
  const askAgain = async (files: Files) => {
    const restarted = await boot(files)
    const again = createClient({ endpoint: restarted.socketPath })
    const found = await again.getMnemonic().catch((error: unknown) => String(error))
    const marks = found === mnemonic ? (await again.info()).marks : []
    const secret = found === mnemonic ? await again.getSecret('SECRET') : undefined
    await restarted.stop()
    return [found === mnemonic ? 'the key' : found, secret, marks]
  }
  expect(await askAgain(second)).toEqual(['the key', 'three', []])
  expect(await askAgain(first)).toEqual(['the key', 'two', ['previous-release']])
  await upgrade(second, '--keep-previous', '0')
  expect(await askAgain(first)).toEqual([
    expect.stringContaining('RELEASE_MISMATCH'),
    undefined,
    [],
  ])
}, 180_000)

test('an app keeps its mnemonic when it moves to a pod prepared with the helper', async () => {
  const { app, contracts } = devnet
  const mnemonicOf = async (annotation: string) => {
    const initdata = parseInitdata(utf8ToBytes(annotation))
    const pod = await devnet.machine.boot({ initdata })
    const mnemonic = await createClient({ endpoint: pod.socketPath }).getMnemonic()
    await pod.stop()
    return mnemonic
  }
  const before = await mnemonicOf(app.prepared.annotation.value)
  const image = `registry.example.com/helper@sha256:${'cd'.repeat(32)}`
  const { code, files } = await runCli(
    ['release', 'prepare', 'pod.yaml', '--config', 'e', '--with-helper', image, '--out', 'r'],
    { 'pod.yaml': DEMO_POD, e: app.initdata.data['eigenx.toml'] ?? '' },
  )
  expect(code).toBe(0)
  await upgradeApp(contracts, app.appId, JSON.parse(String(files.get('r/release.json'))))
  await coordinateApp(contracts, app.appId, 'confirmUpgrade')
  await waitForFinality(contracts.rpcUrl)

  const { annotations } = parse(String(files.get('r/pod.yaml'))).metadata
  expect(await mnemonicOf(String(Object.values(annotations)[0]))).toBe(before)
})
