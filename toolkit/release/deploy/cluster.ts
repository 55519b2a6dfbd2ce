/** A Kubernetes cluster as the target of `deploy`. @module */
import { setTimeout as sleep } from 'node:timers/promises'
import { listSecretsOf, readGuardTable } from '../../../policy/guard-table.ts'
import { parseInitdata } from '../../../policy/initdata/parse.ts'
import { type Manifest, parsePod } from '../../../policy/prepare/pod.ts'
import { asRecord } from '../../../policy/prepare/resources.ts'
import { utf8ToBytes } from '../../../sdk/bytes.ts'
import { exponentialDelayMs } from '../../../sdk/http/backoff.ts'
import { printable, printableLines } from '../../../sdk/node/printable.ts'
import type { Io } from '../../io.ts'
import { readWallet } from '../folder/wallet.ts'
import type { Preparation } from '../prepare/prepare.ts'
import type { PublishOptions } from '../publish/publish.ts'
import { openKeyRecords } from './key-records.ts'
import type { Kubectl } from './kubectl.ts'
import { type PodState, parseEvents, parsePods } from './pods.ts'
import { createProgress } from './progress.ts'
import { decideRollout, type RolloutFacts } from './rollout.ts'
import type { PodOutcome, Target } from './target.ts'

const TIMEOUT_SECONDS = 600
/** The helper and the kubelet both retry within this time, so a failure that outlasts it is no accident. */
const FAILING_SECONDS = 90
const FIRST_PAUSE_MS = 500
const LONGEST_PAUSE_MS = 10_000
/** The wallet's proof is at the start of a container's log. */
const LOG_BYTES = 65_536
const HAS_ROLLOUT_STATUS: readonly string[] = ['Deployment', 'StatefulSet', 'DaemonSet']
/** These can stop with only some pods replaced, as in a canary step or with a `partition`. */
const MAY_STOP_HALFWAY: readonly string[] = [
  'StatefulSet',
  'Rollout',
  'ReplicaSet',
  'ReplicationController',
]
const NO_REQUEST =
  'Too few operators have seen a key request of the pod. Check that its RuntimeClass boots the network’s guest, and that the guest can reach the operators.'

type ClusterOptions = PublishOptions & { key?: string }
type Run = Kubectl['run']

export async function openCluster(
  io: Io,
  { context, run }: Kubectl,
  folder: string,
  options: ClusterOptions,
): Promise<Target> {
  const readNamespace = async (): Promise<string> =>
    (await run(['config', 'view', '--minify', '-o', 'jsonpath={..namespace}'])).out.trim()
  const namespace = await readNamespace()
  return {
    name: { kind: 'kubernetes', context },
    check: (release) => checkManifest(io, run, release),
    start: async ({ prepared, release }, signal) => {
      if ((await readNamespace()) !== namespace)
        return {
          status: 'not-ready',
          reasons: [
            `The namespace of the context ${context} changed meanwhile, so nothing was applied.`,
          ],
        }
      const readRecords = await openKeyRecords(io, folder, options)
      if (signal.aborted) return { status: 'interrupted', reasons: [] }
      // Not the file, which a checkout of another branch may have replaced during the wait.
      const applied = await run(['apply', '-f', '-'], prepared.podYaml)
      if (applied.out !== '') io.err(quoteKubectl(applied.out))
      if (!applied.isOk) return { status: 'not-ready', reasons: [applied.err] }
      const manifest = parsePod(prepared.podYaml, release.workload)
      const { spec, metadata } = manifest.workload.value
      if (['CronJob', 'PodTemplate'].includes(manifest.kind) || asRecord(spec).replicas === 0)
        return { status: 'applied', reasons: [`${release.workload} starts no pod now.`] }
      const scope = asRecord(metadata).namespace || namespace
      const scoped: Run = (args) => run(scope ? [...args, `--namespace=${scope}`] : args)
      const table = readGuardTable(parseInitdata(utf8ToBytes(prepared.initdataToml)).data)
      const startsWithKey = [...(table?.values() ?? [])].some(
        (one) => listSecretsOf(one).length > 0,
      )
      const observe = async (): Promise<Observation> => ({
        ...(await readRollout(scoped, manifest)),
        startsWithKey,
        records: await readRecords?.(),
      })
      const { pods, ...outcome } = await waitForPods(
        io,
        observe,
        options.timeout ?? TIMEOUT_SECONDS,
        signal,
      )
      if (outcome.status === 'interrupted') return outcome
      if (outcome.status === 'no-key' || outcome.status === 'not-ready') {
        const events = await scoped([
          'get',
          'events',
          '--field-selector=type=Warning',
          '-o',
          'json',
        ])
        return {
          ...outcome,
          reasons: [...outcome.reasons, ...parseEvents(events.out, manifest.name, pods)],
        }
      }
      const logs = await scoped([
        'logs',
        `pod/${pods[0]?.name}`,
        '--all-containers',
        `--limit-bytes=${LOG_BYTES}`,
      ])
      if (!logs.isOk) io.err(`warning: ${quoteKubectl(logs.err)}`)
      return { ...outcome, wallet: await readWallet(io, folder, logs.out, options) }
    },
  }
}

/** The cluster's administrator chooses this text, which must not pass for a line of ours, such as `Wallet:`. */
const quoteKubectl = (text: string): string =>
  printableLines(text.trim()).replace(/^/gm, 'kubectl: ')

async function checkManifest(
  io: Io,
  run: Run,
  { prepared, release }: Preparation,
): Promise<string[]> {
  const { isOk, err } = await run(['apply', '--dry-run=server', '-f', '-'], prepared.podYaml)
  if (!isOk) return [err]
  if (err !== '') io.err(quoteKubectl(err))
  // The API server checks the class only when it creates a pod. Not every account may read classes.
  const name = release.baseline?.runtimeClass
  const found = name ? await run(['get', `runtimeclass/${name}`, '-o', 'name']) : undefined
  const isMissing =
    found?.err.includes('(NotFound)') &&
    !parsePod(prepared.podYaml, release.workload).neighbours.some(
      ({ value }) => value.kind === 'RuntimeClass',
    )
  return isMissing ? [`The cluster has no RuntimeClass ${name}. Is this the right context?`] : []
}

/** `summary` is kubectl's own account of the rollout, or its error. */
type Observation = RolloutFacts & { summary: string }

async function readRollout(
  run: Run,
  manifest: Manifest,
): Promise<Pick<Observation, 'isRolledOut' | 'pods' | 'summary'>> {
  const { kind, name, template } = manifest
  const rollout = HAS_ROLLOUT_STATUS.includes(kind)
    ? await run(['rollout', 'status', `${kind}/${name}`, '--timeout=5s'])
    : undefined
  const labels = Object.entries(asRecord(asRecord(template.value.metadata).labels))
  const listed = await run([
    'get',
    'pods',
    `--selector=${labels.map((pair) => pair.join('=')).join()}`,
    '-o',
    'json',
  ])
  const state = rollout?.isOk === false ? rollout.out.trim().split('\n').at(-1) || rollout.err : ''
  const pods = parsePods(listed.out, manifest)
  const shortfall = await describeShortfall(run, manifest, pods.length)
  return {
    isRolledOut: (rollout?.isOk ?? true) && shortfall === undefined,
    pods,
    summary: listed.isOk ? state || (shortfall ?? '') : listed.err,
  }
}

async function describeShortfall(
  run: Run,
  { kind, name }: Manifest,
  count: number,
): Promise<string | undefined> {
  if (!MAY_STOP_HALFWAY.includes(kind)) return undefined
  // Not the manifest's number, which an autoscaler overrides.
  const { isOk, out, err } = await run([
    'get',
    `${kind}/${name}`,
    '-o',
    'jsonpath={.spec.replicas}',
  ])
  if (!isOk) return err
  return count < Number(out) ? `${count} of ${Number(out)} pods run this release.` : undefined
}

async function waitForPods(
  io: Io,
  observe: () => Promise<Observation>,
  timeoutSeconds: number,
  signal: AbortSignal,
): Promise<PodOutcome & { pods: readonly PodState[] }> {
  io.err('Waiting for the pod and its key. Ctrl-C only stops waiting.')
  const showProgress = createProgress(io)
  const startedAt = performance.now()
  let failingSince: number | undefined
  for (let poll = 1; !signal.aborted; poll++) {
    const seen = await observe()
    const { pods, summary } = seen
    const { status, progress, reasons } = decideRollout(seen)
    if (progress === 'done') return { status, reasons, pods }
    const elapsed = (performance.now() - startedAt) / 1000
    failingSince = progress === 'failing' ? (failingSince ?? elapsed) : undefined
    const state = status === 'no-key' ? NO_REQUEST : summary || 'No pod of this release is ready.'
    if (elapsed >= Math.min(timeoutSeconds, (failingSince ?? elapsed) + FAILING_SECONDS))
      return { status, reasons: reasons.length > 0 ? reasons : [state], pods }
    showProgress(elapsed, printable(reasons[0] ?? state))
    const pauseMs = exponentialDelayMs(poll, FIRST_PAUSE_MS, LONGEST_PAUSE_MS)
    await sleep(Math.min(pauseMs, 1000 * (timeoutSeconds - elapsed)), undefined, { signal }).catch(
      () => undefined,
    )
  }
  return { status: 'interrupted', reasons: [], pods: [] }
}
