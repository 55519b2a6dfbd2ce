/** The `release` commands over a real node. @module */
import { afterAll, beforeAll, beforeEach, expect, vi } from 'vitest'
import { type Devnet, deployDevnet, devKey } from '../../../toolkit/sim/contracts/deploy.ts'
import { type Anvil, mineBlocks, startAnvil } from '../../kit/anvil.ts'
import { type CliResult, runCli } from '../../kit/cli.ts'

export let anvil: Anvil
export let devnet: Devnet

/** Gives the calling file a new chain. */
export function useChain(): void {
  beforeAll(async () => {
    anvil = await startAnvil()
    devnet = await deployDevnet({ rpcUrl: anvil.url })
  })
  beforeEach(() => vi.stubEnv('ECLOUD_PRIVATE_KEY', devKey(1)))
  afterAll(async () => {
    vi.unstubAllEnvs()
    await anvil.stop()
  })
}

export type Files = Record<string, string | Uint8Array>

const pod = (argument: string) => `apiVersion: v1
kind: Pod
metadata: { name: wallet }
spec:
  containers:
    - name: wallet
      image: registry.example.com/wallet@sha256:${'ab'.repeat(32)}
      command: ["/usr/bin/wallet", "${argument}"]
`
export const eigenxToml = (appLine: string) => `${appLine}
[chain]
chain_id = 31337
rpc_urls = ["${anvil.url}"]
[operators]
avs_address = "${devnet.avs}"
allocation_manager = "${devnet.allocationManager}"
key_registrar = "${devnet.keyRegistrar}"
app_controller = "${devnet.appController}"
master_public_key = "${'ab'.repeat(96)}"
`

/** The chain goes on while a command waits for it. */
export async function run(argv: readonly string[], files: Files = {}): Promise<CliResult> {
  let isOver = false
  const running = runCli(argv, files).finally(() => {
    isOver = true
  })
  while (!isOver) {
    await mineBlocks(anvil.url, 1)
    await Promise.race([running, new Promise((resolve) => setTimeout(resolve, 50))])
  }
  return running
}

/** As a developer does it: the id first, then the folder. */
export async function prepare(argument: string, appLine: string): Promise<Files> {
  const { code, files } = await runCli(
    ['release', 'prepare', 'pod.yaml', '--config', 'eigenx.toml', '--out', 'release'],
    { 'pod.yaml': pod(argument), 'eigenx.toml': eigenxToml(appLine) },
  )
  expect(code).toBe(0)
  const release = JSON.parse(String(files.get('release/release.json')))
  // What the app may show the world, a developer adds by hand.
  release.publicEnv.ARGUMENT = argument
  return {
    ...Object.fromEntries(files),
    'release/release.json': JSON.stringify(release),
    'release/encryptedEnv.hex': '0xAABB\n',
  }
}
