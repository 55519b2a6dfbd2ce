/**
 * Resumes the operator set of a fixture: its chain, stores and operator.toml files, on new ports and
 * with a new simulated CPU. Each operator and each pod can run any release.
 * @module
 */
import { execFile } from 'node:child_process'
import { writeFileSync } from 'node:fs'
import { promisify } from 'node:util'
import { parse, stringify } from 'smol-toml'
import { expect, vi } from 'vitest'
import type { StatusReport } from '../../kms/telemetry/report.ts'
import { type Initdata, parseInitdata } from '../../policy/index.ts'
import { appAddress } from '../../sdk/chain/release.ts'
import { createClient } from '../../sdk/index.ts'
import type { Cleanup } from '../../sdk/node/cleanup.ts'
import { type Anvil, startAnvil } from '../../toolkit/sim/anvil.ts'
import { waitForFinality } from '../../toolkit/sim/app.ts'
import { registryCall, send } from '../../toolkit/sim/contracts/deploy.ts'
import { callAnvil } from '../../toolkit/sim/devnet.ts'
import { startMachine } from '../../toolkit/sim/machine.ts'
import { findFreePorts } from '../../toolkit/sim/operators.ts'
import { type Program, startProgram } from '../../toolkit/sim/program.ts'
import { createVendor } from '../../toolkit/sim/vendor.ts'
import { coordinateApp, upgradeApp } from '../kit/contracts.ts'
import type { Fixture } from '../kit/releases.ts'
import { IMAGE_CONFIG } from '../tools/releases/record-network.ts'

type Sections = Record<string, Record<string, unknown>>

export type RecordedOperator = {
  url: string
  /** Stops the running process first. @param cli - Path of a release's program. */
  start(cli: string, changes?: Sections): Promise<Program>
  stop(): Promise<void>
  status(): Promise<StatusReport>
}

export type RecordedSet = {
  operators: readonly [RecordedOperator, RecordedOperator, RecordedOperator, RecordedOperator]
  /** Prepares a release of the fixture's app with this program, and confirms it on chain. */
  release(cli: string): Promise<Initdata>
  /** Boots a pod whose helper is this program. */
  mnemonic(cli: string, initdata: Initdata): Promise<string>
  /** Waits until all operators hold shares of one output that passes the check. */
  converge(check?: (status: StatusReport) => void): Promise<StatusReport>
}

/** Runs a release's program in the fixture's folder. @returns Its standard output. */
export async function runIn({ folder }: Fixture, cli: string, line: string): Promise<string> {
  const options = { cwd: folder, env: { HOME: folder } }
  return (await promisify(execFile)(process.execPath, [cli, ...line.split(' ')], options)).stdout
}

export async function resumeChain({ path }: Fixture, cleanup: Cleanup): Promise<Anvil> {
  const chain = await startAnvil({
    folder: path('states'),
    stateFile: path('chain.json'),
    blockTime: 1,
  })
  cleanup.add(chain.stop)
  // The node has no state of the recorded blocks, so the final block must be a new one.
  await callAnvil(chain.url, [
    ['evm_setTime', [Date.now()]],
    ['anvil_mine', ['0x3']],
  ])
  return chain
}

export async function resumeSet(fixture: Fixture, cleanup: Cleanup): Promise<RecordedSet> {
  const { folder, path, read } = fixture
  const chain = await resumeChain(fixture, cleanup)
  const contracts = { ...fixture.contracts, rpcUrl: chain.url }
  const vendor = await createVendor('snp')
  await vendor.equip(folder)
  const [port = 0, ...ports] = await findFreePorts(5)
  const host = { vendor, cliPath: '', folder, cleanup, port }
  const machine = await startMachine(host)
  const at = (index: number): RecordedOperator =>
    operatorOf(fixture, cleanup, { number: index + 1, port: ports[index] ?? 0, rpcUrl: chain.url })
  const operators = [at(0), at(1), at(2), at(3)] as const
  // In the registries of `network create`, the AVS is the registry and nobody coordinates upgrades.
  const hasStandIns = contracts.avs !== contracts.allocationManager
  for (const [index, { address, signingKey }] of fixture.operators.entries()) {
    const move = registryCall(contracts, 'updateSocket', [address, operators[index]?.url])
    await send(chain.url, hasStandIns ? contracts.deployerKey : signingKey, [move])
  }
  await callAnvil(chain.url, [['anvil_mine', ['0x3']]])
  const moved = { chain: { rpc_urls: [chain.url] }, attestation: { aa_url: machine.agent.url } }
  writeFileSync(path('eigenx.toml'), changed(`${read('eigenx.toml')}`, moved))
  return {
    operators,
    release: async (cli) => {
      await runIn(
        fixture,
        cli,
        `release prepare pod.yaml --config eigenx.toml --out release ${IMAGE_CONFIG}`,
      )
      const app = appAddress(fixture.expected.appId)
      await upgradeApp(contracts, app, JSON.parse(`${read('release/release.json')}`))
      if (hasStandIns) await coordinateApp(contracts, app, 'confirmUpgrade')
      await waitForFinality(chain.url)
      return parseInitdata(read('release/initdata.toml'))
    },
    mnemonic: async (cli, initdata) => {
      host.cliPath = cli
      const pod = await machine.boot({ initdata })
      return createClient({ endpoint: pod.socketPath }).getMnemonic().finally(pod.stop)
    },
    converge: (check) =>
      vi.waitFor(
        async () => {
          const first = await operators[0].status()
          for (const operator of operators)
            expect(await operator.status()).toMatchObject({
              status: 'ready',
              outputHash: first.outputHash,
            })
          check?.(first)
          return first
        },
        { timeout: 150_000, interval: 500 },
      ),
  }
}

function operatorOf(
  fixture: Fixture,
  cleanup: Cleanup,
  { number, port, rpcUrl }: { number: number; port: number; rpcUrl: string },
): RecordedOperator {
  const file = `operator-${number}/operator.toml`
  const url = `http://127.0.0.1:${port}`
  const toml = changed(`${fixture.read(file)}`.replaceAll(fixture.contracts.rpcUrl, rpcUrl), {
    listen: { port, public_url: url },
    epoch: { post_seconds: 4, reshare_seconds: 0, poll_ms: 500 },
  })
  writeFileSync(fixture.path(file), toml)
  let program: Program | undefined
  const stop = async (): Promise<void> => program?.stop()
  cleanup.add(stop)
  return {
    url,
    stop,
    start: async (cli, changes = {}) => {
      await stop()
      const running = fixture.path(`operator-${number}/running.toml`)
      writeFileSync(running, changed(toml, changes))
      const args = [cli, 'kms', 'serve', '--config', running]
      program = startProgram({ name: `operator ${number}`, command: process.execPath, args })
      await program.waitFor((line) => line.includes('listening') || undefined)
      return program
    },
    status: async () => (await fetch(`${url}/health/ready`)).json(),
  }
}

function changed(toml: string, changes: Sections): string {
  const document = parse(toml)
  for (const [name, fields] of Object.entries(changes))
    document[name] = { ...Object(document[name]), ...fields }
  return stringify(document)
}
