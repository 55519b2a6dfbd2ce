/** Four operators in a real cluster, by the steps of docs/how-to/deploy-an-operator.md. */
import { appendFile, readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { afterAll, beforeAll, beforeEach, describe, expect, test } from 'vitest'
import { locateCli } from '../../scripts/checkout/programs.ts'
import { createCleanup } from '../../sdk/node/cleanup.ts'
import { ROOT } from '../kit/child.ts'
import { run } from '../kit/installed.ts'
import { type Cluster, startCluster, waitFor } from './cluster.ts'
import { runsCluster } from './namespaces.ts'
import {
  addVolume,
  getFrom,
  OPERATORS,
  operatorImage,
  type PreparedSet,
  prepareSet,
} from './operator-set.ts'
import { isReady } from './released.ts'

const TIMEOUT_MS = 600_000
const CHART = join(ROOT, 'kms/deploy/chart')
/** Operator "one" installs the chart of this release. */
const EARLIER = 'e124e422'
const CA = { name: 'NODE_EXTRA_CA_CERTS', value: '/etc/eigenx-tee/ca.crt' }

const cleanup = createCleanup()
afterAll(() => cleanup.run())
let cluster: Cluster
let set: PreparedSet
let key: Awaited<ReturnType<typeof servedKey>> | undefined

const shell = (command: string) => cluster.runClient(['bash', '-ec', command])
const upgrade = (name: string, flags: string) =>
  cluster.runClient(['helm', 'upgrade', name, CHART, '--reuse-values', ...flags.split(' ')])
const kms = (name: string, command: string) =>
  shell(
    `kubectl exec ${name}-0 -- node /app/dist/helper/cli/main.js kms ${command} --config /etc/eigenx-tee/operator.toml`,
  )
const getPod = async (name: string) =>
  JSON.parse(await cluster.kubectl('get', 'pod', `${name}-0`, '--output', 'json'))

async function replacePod(name: string, action: () => Promise<unknown>) {
  const { uid } = (await getPod(name)).metadata
  await action()
  await waitFor(`a new pod of ${name}`, async () => {
    const pod = await getPod(name)
    return pod.metadata.uid !== uid && isReady(pod)
  })
}

/** Ready means that the operator holds its share. */
const servedKey = (name: string) =>
  waitFor(`operator ${name} to serve`, async () => {
    await getFrom(cluster, name, '/health/ready')
    const { masterPublicKey, outputHash } = JSON.parse(await getFrom(cluster, name, '/pubkey'))
    return { masterPublicKey, outputHash }
  })

describe.runIf(runsCluster)('the operator chart', { timeout: TIMEOUT_MS }, () => {
  let images: Record<'plain' | 'withCa', string>
  beforeAll(async () => {
    cluster = await startCluster()
    cleanup.add(cluster.stop)
    const cli = await locateCli()
    set = await prepareSet(cluster, cli, cleanup)
    const image = await operatorImage(cluster.folder)
    // The earlier chart cannot set a variable.
    const Env = [image.config.Env, `${CA.name}=${CA.value}`].flat()
    images = {
      plain: cluster.push('operator', image),
      withCa: cluster.push('operator', { ...image, config: { ...image.config, Env } }),
    }
    const archive = join(cluster.folder, 'earlier.tgz')
    await run('git', ['archive', '--output', archive, `${EARLIER}:kms/deploy`, 'chart'], ROOT)
  }, TIMEOUT_MS)
  beforeEach(({ onTestFailed }) => onTestFailed(cluster.report))

  test('installs four operators, which reach a DKG', async () => {
    const byDefault = { image: images.plain, extraEnv: [CA] }
    const values: Record<string, object> = {
      one: { image: images.withCa },
      two: {
        ...byDefault,
        storage: { accessMode: 'ReadWriteOnce' },
        imagePullSecrets: [{ name: 'registry-login' }],
        nodeSelector: { 'kubernetes.io/hostname': 'node' },
        tolerations: [{ key: 'dedicated', operator: 'Exists' }],
      },
    }
    const install = async (name: string) => {
      await addVolume(cluster, name, name === 'two' ? 'ReadWriteOnce' : 'ReadWriteOncePod')
      const own = { keysSecret: `${name}-keys`, ...(values[name] ?? byDefault) }
      await writeFile(join(cluster.folder, name, 'values.yaml'), JSON.stringify(own))
      await shell(`cd ${name}
        kubectl create secret generic ${name}-keys --from-file=signing.key --from-file=store.key \
          --from-file=ca.crt=../tls.crt
        helm install ${name} '${name === 'one' ? '../earlier.tgz' : CHART}' \
          --set-file config=operator.toml --values values.yaml`)
      await waitFor(`the Service of ${name}`, () => getFrom(cluster, name, '/health/live'))
    }
    await Promise.all(OPERATORS.map(install))
    await Promise.all(OPERATORS.map((name) => kms(name, 'register')))

    const keys = await Promise.all(OPERATORS.map(servedKey))
    key = keys[0]
    expect(key).toEqual({
      masterPublicKey: expect.anything(),
      outputHash: expect.stringMatching(/[0-9a-f]{64}$/),
    })
    expect(keys).toEqual(OPERATORS.map(() => key))
    await waitFor('kms doctor to pass', () => kms('two', 'doctor'))
  })

  test('keeps the key when all upgrade at once, one of them from an earlier chart', async () => {
    const change = async (name: string) => {
      await appendFile(join(cluster.folder, name, 'operator.toml'), '\n[log]\nlevel = "debug"\n')
      await replacePod(name, () => upgrade(name, `--set-file config=${name}/operator.toml`))
      expect(await servedKey(name)).toEqual(key)
    }
    await Promise.all(OPERATORS.map(change))
  })

  test('keeps the key when all pods are deleted at once', async () => {
    const remove = async (name: string) => {
      await replacePod(name, () => cluster.kubectl('delete', 'pod', `${name}-0`, '--wait=false'))
      expect(await servedKey(name)).toEqual(key)
    }
    await Promise.all(OPERATORS.map(remove))
  })

  test('restores an emptied volume from a backup during maintenance', async () => {
    // A restore adds an encryption key. The reshare that follows would replace the restored share.
    await set.preventReshares()
    await waitFor('a backup', () =>
      shell(`kubectl exec three-0 -- sh -c 'ls /var/lib/eigenx-tee/backups/*.age'`),
    )
    await upgrade('three', '--set maintenance=true --wait')
    const guide = await readFile(join(ROOT, 'docs/how-to/deploy-an-operator.md'), 'utf8')
    const [, receiver] = /^kubectl exec -i operator-0 -- (.*) < identity.txt$/m.exec(guide) ?? []
    // The identity arrives late, as it does over a slow connection.
    await shell(`kubectl cp three-0:/var/lib/eigenx-tee/backups backups
      kubectl exec three-0 -- sh -c 'rm -r /var/lib/eigenx-tee/*'
      kubectl cp backups three-0:/dev/shm/
      (sleep 2; cat identity.txt) | kubectl exec -i three-0 -- ${receiver}`)
    await kms('three', 'restore --from /dev/shm/backups --identity-file /dev/shm/identity.txt')
    await upgrade('three', '--set maintenance=false --wait')
    expect(await servedKey('three')).toEqual(key)
  })

  test('takes a new storage size once its StatefulSet is deleted, without a restart', async () => {
    const { uid } = (await getPod('four')).metadata
    await expect(upgrade('four', '--set storage.size=2Gi')).rejects.toThrow('Forbidden')
    await cluster.kubectl('delete', 'statefulset', 'four', '--cascade=orphan')
    await upgrade('four', '--set storage.size=2Gi --wait')
    expect((await getPod('four')).metadata).toMatchObject({
      uid,
      ownerReferences: [{ kind: 'StatefulSet' }],
    })
    expect(await servedKey('four')).toEqual(key)
  })
})
