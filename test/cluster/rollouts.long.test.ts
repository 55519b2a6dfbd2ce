/**
 * `deploy` against a real API server, its controllers and a kubelet: the verdict in each situation, and
 * server-side apply. With `EIGENX_TEE_RECORD=1`, the states are saved for the replay in `npm test`.
 */
import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest'
import { parsePod } from '../../policy/prepare/pod.ts'
import { readEnvironment } from '../../sdk/environment.ts'
import { applyManifest, readLiveObjects } from '../../toolkit/release/deploy/apply.ts'
import type { Kubectl } from '../../toolkit/release/rollout/kubectl.ts'
import { observe } from '../../toolkit/release/rollout/observe.ts'
import { toYaml } from '../toolkit/release/rollout/manifests.ts'
import { type State, writeRecording } from '../toolkit/release/rollout/recording.ts'
import { expectResult } from '../toolkit/release/rollout/replay.ts'
import {
  SITUATIONS,
  type Situation,
  type Step,
  type Wait,
} from '../toolkit/release/rollout/situations.ts'
import { APPLY_CASES, type Namespace } from './apply-cases.ts'
import { type Cluster, startCluster, waitFor } from './cluster.ts'
import { shellImage } from './images.ts'
import { runsCluster } from './namespaces.ts'

// Most of a situation's time is spent waiting.
vi.setConfig({ maxConcurrency: 20 })

// biome-ignore lint/suspicious/noExplicitAny: any object of Kubernetes
type Item = any
const LISTED = 'pods,deployments,statefulsets,daemonsets,replicasets,jobs,resourcequotas,events'

function describePod({ metadata, status }: Item): string {
  const [{ state, restartCount } = { state: {} }] = status.containerStatuses ?? []
  const waiting = state.waiting?.reason ?? ''
  const describeState = () => {
    if (metadata.deletionTimestamp) return 'terminating'
    if (['Succeeded', 'Failed'].includes(status.phase)) return status.phase
    if (state.terminated || waiting === 'CrashLoopBackOff') return 'crashed'
    if (waiting.includes('ImagePull')) return 'not pulled'
    if (status.conditions?.some((one: Item) => one.type === 'Ready' && one.status === 'True'))
      return restartCount > 0 ? 'restarted' : 'ready'
    return waiting || status.conditions?.[0]?.reason
  }
  return `${metadata.labels.release} ${describeState()}`
}

const describePods = (items: Item[]): string =>
  items
    .filter(({ kind }) => kind === 'Pod')
    .map(describePod)
    .sort()
    .join(', ')

describe.runIf(runsCluster)('a cluster', { timeout: 900_000 }, () => {
  let cluster: Cluster
  const recording: Record<string, State[]> = {}
  beforeAll(async () => {
    cluster = await startCluster()
    cluster.push('shell', await shellImage({}))
  }, 600_000)
  afterAll(async () => {
    await cluster?.stop()
    if (readEnvironment('EIGENX_TEE_RECORD')) writeRecording(recording)
  })

  let count = 0
  async function openNamespace(): Promise<Namespace> {
    const name = `case-${++count}`
    const run: Kubectl['run'] = async (args, input) => {
      const script = '{ err=$(kubectl "$@" 2>&1 >&3); } 3>&1; printf "\\0%s\\0%s" $? "$err"'
      const command = ['bash', '-c', script, '-', `--namespace=${name}`, ...args]
      const [out = '', code, err = ''] = (await cluster.runClient(command, input)).split('\0')
      return { isOk: code === '0', out, err }
    }
    const account = { apiVersion: 'v1', kind: 'ServiceAccount', metadata: { name: 'default' } }
    const namespace = { apiVersion: 'v1', kind: 'Namespace', metadata: { name } }
    await run(['apply', '--server-side', '-f', '-'], toYaml(namespace, account))
    const apply: Namespace['apply'] = async (objects, mode = 'apply') => {
      const yaml = toYaml(...objects)
      const live = await readLiveObjects(run, yaml)
      if (typeof live === 'string') throw new Error(live)
      const { isOk, err } = await applyManifest(run, yaml, live, mode)
      if (!isOk) throw new Error(err)
    }
    return { name, run, apply }
  }

  /** One listing serves all situations that wait. */
  let listing: Promise<Item[]> | undefined
  function listAll(): Promise<Item[]> {
    listing ??= new Promise((resolve) => setTimeout(resolve, 1500))
      .then(() => cluster.kubectl('get', LISTED, '--all-namespaces', '-o', 'json'))
      .then((json) => JSON.parse(json).items)
      .finally(() => {
        listing = undefined
      })
    return listing
  }

  async function reach({ name }: Namespace, { pods, sees = '' }: Wait): Promise<void> {
    await listAll()
    await waitFor(`"${pods}" in ${name}`, async () => {
      const items = (await listAll()).filter(({ metadata }) => metadata.namespace === name)
      const lags = items.some(
        ({ kind, metadata, status }) =>
          /Deployment|Set$/.test(kind) && status.observedGeneration !== metadata.generation,
      )
      if (describePods(items) !== pods) throw new Error(describePods(items))
      return !lags && JSON.stringify(items).includes(sees)
    })
  }

  async function record(namespace: Namespace, situation: Situation, wait: Wait): Promise<State> {
    await reach(namespace, wait)
    const responses: State['responses'] = {}
    const run: Kubectl['run'] = async (args) => {
      const line = args.join(' ')
      if (!(line in responses)) {
        const { isOk, out, err } = await namespace.run(args)
        if (!isOk) throw new Error(err)
        responses[line] = JSON.stringify(JSON.parse(out))
      }
      return { isOk: true, out: responses[line] ?? '', err: '' }
    }
    const manifest = parsePod(toYaml(situation.manifest))
    const listings = [await observe(run, manifest, false), await observe(run, manifest, true)]
    const [narrow, wide] = listings.map((one) => ('pods' in one ? one.pods : []))
    // A crashing pod may have gone on to its next state.
    const isStill =
      describePods(JSON.parse(responses['get pods -o json'] ?? '').items) === wait.pods &&
      narrow?.every((pod) => wide?.some((one) => JSON.stringify(one) === JSON.stringify(pod)))
    return isStill ? { at: Date.now(), responses } : record(namespace, situation, wait)
  }

  async function bringAbout(situation: Situation): Promise<State[]> {
    const namespace = await openNamespace()
    const { before = [], manifest, after = [] } = situation
    for (const step of [...before, { apply: manifest }, ...after] satisfies Step[])
      if ('apply' in step) await namespace.apply([step.apply])
      else if ('pods' in step) await reach(namespace, step)
      else expect(await namespace.run(step.kubectl.split(' '))).toMatchObject({ isOk: true })
    const states = []
    for (const wait of situation.states) states.push(await record(namespace, situation, wait))
    return states
  }

  test.concurrent.for(SITUATIONS)('%s', async ([title, situation], context) => {
    recording[title] = await bringAbout(situation)
    await context.expect(expectResult(situation, recording[title])).resolves.toBeUndefined()
  })

  test.for(Object.entries(APPLY_CASES))('apply: %s', async ([, check]) =>
    check(await openNamespace()),
  )
})
