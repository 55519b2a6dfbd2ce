/**
 * Takes every row of the platform table from `network create` to a change of guest, without `--set`
 * and without editing a file. The operator learns of the guests only from the network file.
 */

import { execFile } from 'node:child_process'
import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { generateIdentity, identityToRecipient } from 'age-encryption'
import { parse, stringify } from 'smol-toml'
import { afterAll, afterEach, expect, onTestFinished, test, vi } from 'vitest'
import { parseTdxCollateral } from '../../certs/intel/collateral-bundle.ts'
import { applyNetwork } from '../../kms/commands/apply.ts'
import { parseInitdata } from '../../policy/initdata/parse.ts'
import { bytesToHex } from '../../sdk/bytes.ts'
import { createClient } from '../../sdk/index.ts'
import { PLATFORM_ROWS } from '../../sdk/wire/platforms.ts'
import { type PublishedApp, waitForFinality } from '../../toolkit/sim/app.ts'
import { devKey } from '../../toolkit/sim/contracts/deploy.ts'
import { type Devnet, startDevnet } from '../../toolkit/sim/devnet.ts'
import { SIMULATED_GCE } from '../../toolkit/sim/gcp.ts'
import { serveWellKnown } from '../../toolkit/sim/inspection.ts'
import { SIM_PCK } from '../../toolkit/sim/intel.ts'
import { runCli } from '../kit/cli.ts'
import { measurementOf, measurementsFile } from '../kit/platforms.ts'
import { ROOT_CRL_PATH, startVendorServices } from '../kit/vendor-services.ts'
import { writeFiles } from '../toolkit/image/kit.ts'
import {
  createSigstore,
  REPOSITORY,
  startReferrersRegistry,
} from '../toolkit/inspect/sigstore-kit.ts'

const CLAIM = /1 of 1 operators are ready and list this guest; pods need 1\.\n/
const PREPARE = 'release prepare pod.yaml --config eigenx.toml --network network.toml --out release'
const [sigstore, registry, intel] = await Promise.all([
  createSigstore(),
  startReferrersRegistry(),
  startVendorServices(),
])
const config = { architecture: 'amd64', os: 'linux', config: { Cmd: ['/app'] } }
const digest = registry.store('manifests', {
  config: { digest: registry.store('blobs', config) },
  layers: [],
})
registry.attach(digest, await sigstore.attest(digest))
const recipient = await identityToRecipient(await generateIdentity())
afterEach(() => void vi.unstubAllEnvs())
afterAll(() => Promise.all([registry.stop(), intel.stop()]))

/** Gives `inspect` the simulated vendors in place of the real ones. @returns Its options. */
function trustSimulator({ folder, vendor }: Devnet, files: Record<string, string>): string {
  const read = (name: string) => readFileSync(join(folder, name), 'utf8')
  const roots = readdirSync(folder).filter((name) => name.includes('-roots.'))
  for (const name of roots) files[name] = read(name)
  const fmspc = bytesToHex(SIM_PCK.fmspc)
  if (vendor.tee === 'tdx')
    intel.platforms.set(
      fmspc.toUpperCase(),
      parseTdxCollateral(read(`tdx-collateral/${fmspc}.json`)),
    )
  const network = parse(files['network.toml'] ?? '')
  const collateral = {
    ...Object(network.collateral),
    intel_url: intel.url,
    intel_root_crl_url: `${intel.url}${ROOT_CRL_PATH}`,
  }
  files['simulated.toml'] = stringify({ ...network, collateral })
  files['sigstore.json'] = JSON.stringify(sigstore.root)
  const flags = roots.map((name) => `--${name.split('.')[0]} ${name}`)
  return `--network simulated.toml --sigstore-root sigstore.json ${flags.join(' ')}`
}

test.each(PLATFORM_ROWS)(
  '$method: a pod gets its key exactly when publish and status say so',
  async (row) => {
    const devnet = await startDevnet({
      tee: row.shortName,
      operators: 1,
      ownContracts: true,
      publish: async () => ({}) as PublishedApp,
    })
    onTestFinished(devnet.stop)
    const [operator = expect.unreachable()] = devnet.operators
    vi.stubEnv('EIGENX_RPC_URLS', devnet.chain.url)
    vi.stubEnv('ECLOUD_PRIVATE_KEY', devKey(0))
    const team = join(devnet.folder, 'team')
    const files: Record<string, string> = {
      'a.toml': stringify(measurementsFile(row, 'a')),
      'b.toml': stringify(measurementsFile(row, 'b')),
      'unhardened.toml': stringify(measurementsFile(row, 'b', { hardened_boot: false })),
      'pod.yaml': `{ apiVersion: v1, kind: Pod, metadata: { name: app }, spec: { containers: [{ name: app, image: "${registry.name}@${digest}", command: [/app] }] } }`,
    }
    const run = async (line: string, code = 0): Promise<string> => {
      const result = await runCli(line.trim().split(' '), files, { now: new Date() })
      for (const [path, content] of result.files) files[path] = Buffer.from(content).toString()
      writeFiles(team, files)
      const said = [...result.out, ...result.err].join('\n')
      expect(result.code, `${line}\n${said}`).toBe(code)
      return said
    }
    const changeNetwork = async (line: string): Promise<void> => {
      await run(`network ${line}`)
      const options = {
        config: join(operator.folder, 'operator.toml'),
        yes: true,
        wait: true,
        timeout: '120',
      }
      await applyNetwork(join(team, 'network.toml'), options, () => {})
    }
    const boot = async (digit: string) => {
      const pod = await devnet.machine.boot({
        initdata: parseInitdata(Buffer.from(files['release/initdata.toml'] ?? '')),
        measurement: Buffer.from(measurementOf(row, digit), 'hex'),
      })
      const client = createClient({ endpoint: pod.socketPath, retry: false })
      return { client, stop: pod.stop, result: await client.getMnemonic().catch(String) }
    }
    const restart = async (digit: string): Promise<string> => {
      const { stop, result } = await boot(digit)
      await stop()
      return result
    }

    await changeNetwork(`create --measurements a.toml --operator ${operator.address}`)
    const project = row.cloudTpm?.namesProject ? `--project ${SIMULATED_GCE.project}` : ''
    await run(
      `init --wait --logs-to ${recipient} ${row.cloudTpm ? `--method ${row.method} ${project}` : ''}`,
    )
    await run(PREPARE)
    const rehearse = 'release rehearse pod.yaml --config eigenx.toml --network network.toml'.split(
      ' ',
    )
    const { stdout } = await promisify(execFile)(process.execPath, [devnet.cliPath, ...rehearse], {
      cwd: team,
      env: { HOME: team },
    })
    expect(stdout).toMatch(/The pod has its key, from \d of 3 operators\.\n/)
    expect(await run('release publish release --disclose')).toMatch(CLAIM)
    expect(await run('release status release --check')).toMatch(CLAIM)
    const { client, stop, result: mnemonic } = await boot('a')
    expect(mnemonic).toMatch(/^([a-z]+ ){11,}[a-z]+$/)
    const appId = /^app_id = "(.*)"/m.exec(files['eigenx.toml'] ?? '')?.[1]
    expect((await client.info()).marks).toEqual([])

    const server = await serveWellKnown(client)
    onTestFinished(server.stop)
    await waitForFinality(devnet.chain.url)
    const trust = trustSimulator(devnet, files)
    const report = await run(
      `inspect ${server.url.origin} --app ${appId} --repo ${REPOSITORY} ${trust} --json`,
    )
    expect(JSON.parse(report).verdict, report).toBe('passed')
    await stop()

    await changeNetwork('update --measurements b.toml --retire a.toml --until 2020-01-01')
    expect(await run('release status release --check', 1)).not.toMatch(CLAIM)
    expect(await restart('b')).toMatch(/EVIDENCE_NOT_ALLOWED/)
    await run(PREPARE)
    expect(await run('release publish release --disclose --weaken-pin measurements')).toMatch(CLAIM)
    expect(await restart('b')).toBe(mnemonic)

    await changeNetwork('update --measurements unhardened.toml')
    expect(await run('release publish release --disclose', 1)).toMatch(/without hardened_boot/)
    expect(await restart('b')).toMatch(/EVIDENCE_NOT_ALLOWED/)
  },
  600_000,
)
