/**
 * An app of `init --image` in the test cluster. runc has no container guard, so a webhook removes the
 * marker, and the devnet's machine boots a helper with the initdata of each new pod.
 * @module
 */
import { mkdir, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { privateKeyToAddress } from 'viem/accounts'
import { requestWalletLine } from '../../helper/containers/secrets-client.ts'
import { formatNetwork } from '../../kms/network/file.ts'
import { INITDATA_ANNOTATION } from '../../policy/initdata/parse.ts'
import { parseAnnotation } from '../../policy/initdata/short-form.ts'
import { utf8ToBytes } from '../../sdk/bytes.ts'
import { createClient } from '../../sdk/client/client.ts'
import type { Cleanup } from '../../sdk/node/cleanup.ts'
import { devKey } from '../../toolkit/sim/contracts/deploy.ts'
import type { Devnet } from '../../toolkit/sim/devnet.ts'
import { networkOf } from '../../toolkit/sim/inspection.ts'
import { callNode } from '../kit/anvil.ts'
import type { Cluster } from './cluster.ts'
import { shellImage, WAIT } from './images.ts'
import { REGISTRY } from './registry.ts'
import { addWebhook } from './webhook.ts'

export const IMAGE = `${REGISTRY}/wallet:latest`
const NAMESPACE = 'apps'
const OWNER = devKey(2)

/** What a pod runs, and what its helper got from the operators. */
type Guest = { image: string; secret?: string; wallet?: string | undefined; proof?: string }

export async function createApp(cluster: Cluster, devnet: Devnet, cleanup: Cleanup) {
  const folder = join(cluster.folder, 'wallet')
  const write = (name: string, text: string) => writeFile(join(folder, name), text, { mode: 0o600 })
  await mkdir(folder)
  await write('../owner.key', OWNER)
  await write(
    'network.toml',
    formatNetwork(await networkOf(devnet)).replace(
      /runtime_class = .*/,
      'runtime_class = "kata-remote"',
    ),
  )
  await write('.env', 'API_TOKEN=first\n')
  for (const { url } of [devnet.chain, ...devnet.operators])
    await cluster.network.forward(Number(new URL(url).port))
  await cluster.kubectl('create', 'namespace', NAMESPACE)
  await cluster.kubectl('config', 'set-context', '--current', '--namespace', NAMESPACE)
  await addWebhook(cluster, NAMESPACE, [{ op: 'remove', path: '/spec/containers/0/command/0' }])

  /** @param killAt - An event of kill-at.mjs. */
  const run = async (line: string, killAt?: string) => {
    const hook = killAt
      ? ['--import', new URL(`kill-at.mjs?${encodeURIComponent(killAt)}`, import.meta.url).href]
      : []
    const command = [
      process.execPath,
      ...hook,
      devnet.cliPath,
      ...line.split(' '),
      '--key-file',
      '../owner.key',
      '--rpc-url',
      devnet.chain.url,
    ]
    const script = 'cd wallet; "$@" 2> ../errors; printf "\\0%s\\0" $?; cat ../errors'
    const [out = '', code, err = ''] = (
      await cluster.runClient(['bash', '-c', script, '-', ...command])
    ).split('\0')
    return { code: Number(code), out, err }
  }

  const host = { debug: false }
  const guests = new Map<string, Promise<Guest>>()
  const boot = async (annotation: string, image: string): Promise<Guest> => {
    const pod = await devnet.machine.boot({
      ...host,
      initdata: parseAnnotation(utf8ToBytes(annotation)),
    })
    const client = createClient({ endpoint: pod.socketPath, retry: false })
    try {
      const secret = await client.getSecret('API_TOKEN')
      const { evm } = await client.getAddresses()
      return {
        image,
        secret,
        wallet: evm[0]?.address,
        proof: await requestWalletLine(pod.socketPath),
      }
    } catch {
      return { image }
    } finally {
      await pod.stop()
    }
  }
  const bootNewPods = async () => {
    for (; !cleanup.signal.aborted; await sleep(1000))
      for (const { metadata, spec } of JSON.parse(
        await cluster.kubectl('get', 'pods', '-o', 'json'),
      ).items) {
        if (guests.has(metadata.uid)) continue
        guests.set(
          metadata.uid,
          boot(metadata.annotations[INITDATA_ANNOTATION], spec.containers[0].image),
        )
        await guests.get(metadata.uid)
      }
  }
  const booting = bootNewPods()
  cleanup.add(() => booting)

  return {
    ...{ folder, write, run, host },
    /** Oldest first. */
    listGuests: () => Promise.all(guests.values()),
    /** Moves the tag of `IMAGE` to an image that logs this text. */
    push: async (log: string) =>
      cluster.push(
        'wallet',
        await shellImage({ Cmd: ['sh', '-c', `cat /log; ${WAIT}`] }, { '/log': log }),
      ),
    countTransactions: async () =>
      Number(
        await callNode(devnet.chain.url, 'eth_getTransactionCount', [
          privateKeyToAddress(OWNER),
          'pending',
        ]),
      ),
  }
}
