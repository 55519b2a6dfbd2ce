/** The whole command `inspect`, for an app with a long history of disclosed releases. @module */
import { execFile } from 'node:child_process'
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { formatNetwork } from '../kms/network/file.ts'
import { PIN_KEYS } from '../policy/judge/release.ts'
import { prepareRelease } from '../policy/prepare/prepare.ts'
import { createSigstore, startReferrersRegistry } from '../test/toolkit/inspect/sigstore-kit.ts'
import { DISCLOSURE } from '../toolkit/chain/release-info.ts'
import { chooseApp, DEMO_POD, waitForFinality } from '../toolkit/sim/app.ts'
import { appCall, createApp, devKey, releaseStruct, send } from '../toolkit/sim/contracts/deploy.ts'
import { callAnvil, type Devnet, type DevnetOptions } from '../toolkit/sim/devnet.ts'
import { networkOf } from '../toolkit/sim/inspection.ts'
import { BUDGETS } from './budgets.ts'
import { cpuSecondsOfChildren } from './cpu.ts'
import type { Row } from './row.ts'

const RELEASES = 100
export const OWN_CONTRACTS: DevnetOptions = { operators: 2, ownContracts: true }

type Registry = Awaited<ReturnType<typeof startReferrersRegistry>>

export async function inspectRows(devnet: Devnet): Promise<Row[]> {
  const [sigstore, registry] = [await createSigstore(), await startReferrersRegistry()]
  try {
    const images = Array.from({ length: RELEASES }, (_, index) => push(registry, index))
    const app = await publish(
      devnet,
      images.map((digest) => `${registry.name}@${digest}`),
    )
    for (const digest of images) registry.attach(digest, await sigstore.attest(digest))
    const [network, root] = [join(devnet.folder, 'network.toml'), join(devnet.folder, 'root.json')]
    await writeFile(network, formatNetwork(await networkOf(devnet)))
    await writeFile(root, JSON.stringify(sigstore.root))
    const command = [devnet.cliPath, 'inspect', app, '--network', network, '--sigstore-root', root]
    const verified = await measure(command, 'All 6 checks passed')
    const strict = [...command, '--strict']
    const { stdout } = await promisify(execFile)(process.execPath, strict).catch(Object)
    const accept = /--accept \w{64}/.exec(stdout)?.[0].split(' ') ?? []
    const reviewed = await measure([...strict, ...accept], 'All 6 checks passed')
    registry.resources.clear()
    const { value, cpu } = await measure(command, `${RELEASES} releases had this key`)
    return [
      {
        name: `inspect, ${RELEASES} disclosed releases`,
        value,
        unit: 's',
        budget: BUDGETS.inspectSeconds,
      },
      { name: 'CPU time of that command', value: cpu, unit: 's' },
      { name: 'with the provenance and command of each image', value: verified.value, unit: 's' },
      { name: 'CPU time of the same with --strict', value: reviewed.cpu, unit: 's' },
    ]
  } finally {
    await registry.stop()
  }
}

/** @returns The digest of an image that runs the demonstration's command by itself. */
function push(registry: Registry, index: number): string {
  const config = {
    config: { Cmd: ['/usr/bin/wallet', '--serve'], Labels: { index: String(index) } },
  }
  const digest = registry.store('blobs', config)
  return registry.store('manifests', { config: { digest }, layers: [] })
}

/** One release for each image. @returns The app id. */
async function publish(devnet: Devnet, images: readonly string[]): Promise<string> {
  const { contracts, chain } = devnet
  const { salt, appId } = await chooseApp(contracts)
  const config = devnet.app.initdata.data['eigenx.toml']?.replace(devnet.app.appId, appId) ?? ''
  await callAnvil(chain.url, [['evm_setAutomine', [true]]])
  for (const [index, image] of images.entries()) {
    const podYaml = DEMO_POD.replace(/image: .*/, `image: ${image}`)
    const prepared = prepareRelease({ podYaml, files: { 'eigenx.toml': config } })
    const { imageDigest, pins, annotation } = prepared
    const closed = { [PIN_KEYS.methods]: 'eigenx-snp', [PIN_KEYS.minBinding]: 'launch' }
    const publicEnv = { ...pins, ...closed, [DISCLOSURE]: annotation.value }
    const release = { imageDigest, publicEnv }
    if (index === 0) await createApp(contracts, { release, salt })
    else
      await send(chain.url, devKey(1), [
        appCall(contracts, 'upgradeApp', [appId, releaseStruct(release)]),
      ])
  }
  await callAnvil(chain.url, [['evm_setIntervalMining', [1]]])
  await waitForFinality(chain.url)
  return appId
}

/** @returns The median of three runs, and their mean CPU time, in seconds. */
async function measure(
  command: string[],
  expected: string,
): Promise<{ value: number; cpu: number }> {
  const seconds: number[] = []
  const cpuBefore = cpuSecondsOfChildren()
  for (let run = 0; run < 3; run++) {
    const start = performance.now()
    const { stdout } = await promisify(execFile)(process.execPath, command)
    seconds.push((performance.now() - start) / 1000)
    if (!stdout.includes(expected)) throw new Error(stdout)
  }
  const [, value = 0] = seconds.sort((a, b) => a - b)
  return { value, cpu: (cpuSecondsOfChildren() - cpuBefore) / seconds.length }
}
