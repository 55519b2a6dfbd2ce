/**
 * From `release prepare` or `deploy` to the mnemonic, under a real kubelet and containerd. runc stands in for Kata,
 * so the test puts containerd's specs to the agent policy itself, and simulates the guest's attestation.
 */

import { readFile, rm, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { validateMnemonic } from 'bip39'
import { build } from 'esbuild'
import { afterAll, beforeAll, beforeEach, describe, expect, test } from 'vitest'
import { createCleanup } from '../../sdk/node/cleanup.ts'
import { HELPER_PROGRAM } from '../../toolkit/image/helper-units.ts'
import { startAttestationAgent } from '../../toolkit/sim/aa.ts'
import { describeConfig } from '../../toolkit/sim/app.ts'
import { devKey } from '../../toolkit/sim/contracts/deploy.ts'
import { type Devnet, startDevnet } from '../../toolkit/sim/devnet.ts'
import { settleAll } from '../../toolkit/sim/settle.ts'
import { ROOT } from '../kit/child.ts'
import { run } from '../kit/installed.ts'
import { copyGuestBundle } from '../kit/shared-builds.ts'
import { IS_EXTENDED } from '../kit/variants.ts'
import { type Cluster, startCluster, waitFor } from './cluster.ts'
import { onNode, readContainers } from './containerd.ts'
import { createApp, IMAGE } from './deployed-app.ts'
import { nodeImage, PATH } from './images.ts'
import { runsCluster } from './namespaces.ts'
import { enterNetwork } from './network.ts'
import {
  agentRequests,
  denials,
  initdataOf,
  type Pod,
  prepare,
  RUNC_AS_KATA,
  readRelease,
} from './released.ts'

const AGENT_PORT = 8006
/**
 * Events of kill-at.mjs: in prepare, after the plan, before finality, before the apply, and in the rollout.
 * Only the extended tier tries all of them.
 */
const LATER_STEPS = [
  'wrote initdata.toml',
  'Plan:',
  'sent  ',
  '--force-conflicts -f',
  'kubectl get events',
]

const APP = `
import { createClient } from './sdk/index.ts'
process.on('SIGTERM', () => process.exit())
setInterval(() => {}, 60_000)
const mnemonic = await createClient().getMnemonic()
console.log(JSON.stringify({ mnemonic, port: process.env.SHOP_PORT }))
`

const deployment = (image: string) => `apiVersion: apps/v1
kind: Deployment
metadata: { name: shop }
spec:
  selector:
    matchLabels: { app: shop }
  template:
    metadata:
      labels: { app: shop }
    spec:
      runtimeClassName: kata-remote
      containers:
        - name: shop
          image: ${image}
          env:
            - { name: SHOP_PORT, value: "9090" }
`

const cleanup = createCleanup()
afterAll(() => cleanup.run())

async function pushImages(cluster: Cluster) {
  const [helper, app] = [join(cluster.folder, 'helper.mjs'), join(cluster.folder, 'app.mjs')]
  await copyGuestBundle(helper)
  const stdin = { contents: APP, resolveDir: ROOT }
  await build({ stdin, outfile: app, bundle: true, platform: 'node', format: 'esm' })
  const push = async (name: string, config: object, path: string, file: string) =>
    cluster.push(
      name,
      await nodeImage({ Entrypoint: ['node', path], ...config }, { [path]: await readFile(file) }),
    )
  return {
    helper: await push('helper', { User: '65532:65532' }, HELPER_PROGRAM, helper),
    app: await push('shop', { Env: [PATH, 'SHOP_PORT=8080'] }, '/app.mjs', app),
  }
}

/** The steps of docs/how-to/release-a-pod.md. @returns The manifest to apply. */
async function release(cluster: Cluster, devnet: Devnet): Promise<string> {
  const { contracts, cliPath, genesis } = devnet
  const eigenxTee = async (...args: string[]) => {
    const chain = ['--app-controller', contracts.appController, '--rpc-url', contracts.rpcUrl]
    const all = [cliPath, 'release', ...args, ...chain, '--key-file', 'key.hex']
    return (await run(process.execPath, all, cluster.folder)).stdout
  }
  const agentUrl = `http://127.0.0.1:${AGENT_PORT}`
  const input = { contracts, agentUrl, ...genesis, signal: cleanup.signal }
  const withoutId = describeConfig(input, '0x').replace(/^app_id.*\n/m, '')
  await writeFile(join(cluster.folder, 'key.hex'), devKey(2), { mode: 0o600 })
  await writeFile(join(cluster.folder, 'eigenx.toml'), withoutId)
  const config = `${await eigenxTee('app-id')}${withoutId}`

  const images = await pushImages(cluster)
  const sources = { name: 'shop', yaml: deployment(images.app), config }
  const flags = ['--with-helper', images.helper, '--allow-image-swap', '--allow-logs']
  const folder = await prepare(cluster, cliPath, sources, ...flags)
  await eigenxTee('publish', folder)
  return readRelease(folder)
}

/** Gives the Deployment's pod what a guest has, and returns what its app prints. */
async function servePod(cluster: Cluster, { vendor, chain, operators }: Devnet, except?: string) {
  const { pod, containers } = await waitFor('the sandbox of a new pod', async () => {
    const pods: Pod[] = JSON.parse(await cluster.kubectl('get', 'pods', '-o', 'json')).items
    const pod = pods.find(({ metadata }) => metadata.name !== except)
    const containers = pod === undefined ? [] : await readContainers(cluster, pod.metadata.uid)
    // With a container in it, the sandbox's network is complete.
    return pod !== undefined && containers.length > 1 && { pod, containers }
  })
  const initdata = initdataOf(containers)
  const agent = await startAttestationAgent({
    getEvidence: (data) => vendor.attest({ digest: initdata.digest, debug: false }, data),
  })
  cleanup.add(agent.stop)
  const namespace = containers[0]?.spec.linux.namespaces.find(({ type }) => type === 'network')
  const network = enterNetwork(onNode(cluster, namespace?.path ?? ''))
  cleanup.add(async () => network.close())
  const portOf = ({ url }: { url: string }) => Number(new URL(url).port)
  for (const server of [chain, ...operators]) await network.forward(portOf(server))
  await network.forward(portOf(agent), AGENT_PORT)

  const { name, uid } = pod.metadata
  const printed = await waitFor('the mnemonic', async () =>
    JSON.parse(await cluster.kubectl('logs', name, '--container', 'shop')),
  )
  const all = await readContainers(cluster, uid)
  expect(new Set(all.map((one) => one.name))).toEqual(new Set([undefined, 'eigenx-helper', 'shop']))
  expect(await denials(initdata, agentRequests(cluster, pod, all))).toEqual([])
  return { name, printed }
}

describe.runIf(runsCluster)('a cluster with a devnet', { timeout: 900_000 }, () => {
  let cluster: Cluster
  let devnet: Devnet
  let app: Awaited<ReturnType<typeof createApp>>
  beforeAll(async () => {
    const kept = <T extends { stop: () => Promise<void> }>(started: T): T => {
      cleanup.add(started.stop)
      return started
    }
    ;[cluster, devnet] = await settleAll(
      [
        startCluster({ runtimes: RUNC_AS_KATA }).then(kept),
        startDevnet({ operators: 3, ownContracts: true }).then(kept),
      ],
      cleanup.run,
    )
  }, 600_000)
  beforeEach(({ onTestFailed }) => onTestFailed(cluster.report))

  test('a Deployment that overrides a variable of its image gets its mnemonic, and the same in its next pod', async () => {
    await cluster.apply(await release(cluster, devnet))
    const first = await servePod(cluster, devnet)
    expect(first.printed.port).toBe('9090')
    expect(validateMnemonic(first.printed.mnemonic)).toBe(true)

    await cluster.kubectl('delete', 'pod', first.name, '--wait=false')
    const second = await servePod(cluster, devnet, first.name)
    expect(second.printed).toEqual(first.printed)
  })

  async function deploy(flags: string, expected = 0) {
    const { code, out, err } = await app.run(`deploy --json ${flags}`.trim())
    expect(code, err).toBe(expected)
    expect(err).toMatch(/^Deploying to the kubectl context \w+/)
    return JSON.parse(out)
  }

  /** Each run continues the work of the one before, and is killed one step later. */
  async function killAtEach(flags: string, events: readonly string[]): Promise<void> {
    for (const event of events) {
      const { code, err } = await app.run(`deploy ${flags}`, event)
      expect(code, `${event}: ${err}`).toBe(128 + 9)
      // The next command would wait 30 s for the lock to expire.
      if (!IS_EXTENDED)
        await rm(join(app.folder, 'release/.eigenx.lock'), { recursive: true, force: true })
    }
  }

  /** Expects one command to make the change, with one release and one new pod. */
  async function change(flags: string, expected: object, events: readonly string[] = []) {
    const before = await app.listGuests()
    await killAtEach(flags, events)
    const wallet = before[0]?.wallet
    expect(await deploy(flags)).toMatchObject({
      status: 'deployed',
      release: String(before.length),
      wallet,
    })
    expect((await app.listGuests()).slice(before.length)).toMatchObject([{ ...expected, wallet }])
  }
  const pushWithProof = async (text: string) =>
    app.push(`${(await app.listGuests())[0]?.proof}${text}\n`)

  test('deploy spends no gas on a manifest that the cluster refuses, then starts the app', async () => {
    app = await createApp(cluster, devnet, cleanup)
    const image = await app.push(`Wallet: 0x${'ba'.repeat(20)}\n`)
    expect(await app.run(`init --image ${IMAGE} --disclose`)).toMatchObject({ code: 0 })
    const sent = await app.countTransactions()
    for (const [file, from, to, reason] of [
      ['pod.yaml', 'replicas: 1', 'replicas: -1', 'spec.replicas'],
      ['eigenx.release.toml', 'kata-remote', 'kata-qemu-snp', 'no RuntimeClass'],
    ] as const) {
      const text = await readFile(join(app.folder, file), 'utf8')
      await app.write(file, text.replace(from, to))
      expect(await deploy('--env-file .env', 1)).toMatchObject({
        status: 'refused',
        reasons: [expect.stringContaining(reason)],
      })
      await app.write(file, text)
    }
    expect(await app.countTransactions()).toBe(sent)
    expect(await deploy('--env-file .env')).toMatchObject({ status: 'deployed', wallet: null })
    expect(await app.listGuests()).toMatchObject([{ image, secret: 'first' }])
  })

  test('deploy rolls out a new image after it was killed', async () => {
    const image = await pushWithProof('second')
    await change(`--image ${IMAGE}`, { image, secret: 'first' }, [
      'wrote pod.yaml',
      ...(IS_EXTENDED ? LATER_STEPS : ['sent  ']),
    ])
  })

  test('deploy restarts the pod for a changed secret after it was killed, and ignores a moved tag', async () => {
    const image = (await app.listGuests()).at(-1)?.image
    await pushWithProof('pushed by somebody else')
    await app.write('.env', 'API_TOKEN=second\n')
    await change('--env-file .env', { image, secret: 'second' }, [
      'wrote secrets.jwe',
      ...(IS_EXTENDED ? LATER_STEPS : ['--force-conflicts -f']),
    ])
  })

  test('deploy without a change sends nothing, and keeps the pod', async () => {
    const state = async () => [await app.countTransactions(), await app.listGuests()]
    const before = await state()
    expect(await deploy('--env-file .env')).toMatchObject({ status: 'deployed', changes: [] })
    expect(await state()).toEqual(before)
  })

  test.runIf(IS_EXTENDED)(
    'an uninterrupted deploy changes the image, and another the secret',
    async () => {
      const image = await pushWithProof('third')
      await change(`--image ${IMAGE}`, { image, secret: 'second' })
      await app.write('.env', 'API_TOKEN=third\n')
      await change('--env-file .env', { image, secret: 'third' })
    },
  )

  test('deploy exits 1 with the operators’ reason if a ready pod has no key', async () => {
    const { length } = await app.listGuests()
    app.host.debug = true
    await cluster.kubectl('delete', 'pods', '--all')
    await waitFor('the refusal', async () => (await app.listGuests()).length > length)
    expect(await deploy('--timeout 0', 1)).toMatchObject({
      status: 'no-key',
      reasons: expect.arrayContaining([expect.stringMatching(/operators refused .*debug/i)]),
    })
  })
})
