/** A Kubernetes cluster as the target of `deploy`. @module */
import { setTimeout as sleep } from 'node:timers/promises'
import { type Manifest, parsePod } from '../../../policy/prepare/pod.ts'
import { parseQuantity } from '../../../policy/prepare/quantity.ts'
import { asRecord } from '../../../policy/prepare/resources.ts'
import type { Io } from '../../io.ts'
import { visitApp } from '../../live/visit.ts'
import { warnUser } from '../../notices.ts'
import { nameService } from '../prepare/https-objects.ts'
import type { Preparation } from '../prepare/prepare.ts'
import type { PublishOptions } from '../publish/publish.ts'
import { findVolumeClaims, readLiveClaims, requestOf } from '../rollout/claims.ts'
import { replacesPods } from '../rollout/controllers.ts'
import type { AppliedChange } from '../rollout/earlier-crashes.ts'
import { type Expected, expectManifest } from '../rollout/expected.ts'
import { openKeyRecords } from '../rollout/key-records.ts'
import { IN_CLUSTER, type Kubectl } from '../rollout/kubectl.ts'
import type { Pod } from '../rollout/objects.ts'
import { observe } from '../rollout/observe.ts'
import type { LiveObject } from '../rollout/ownership.ts'
import { hasSandbox, isReady } from '../rollout/pods.ts'
import { createProgress } from '../rollout/progress.ts'
import { fold, quoteLines } from '../rollout/quote.ts'
import type { PodOutcome, Target } from '../rollout/target.ts'
import { adviseOnBlankDisks } from '../rollout/volume.ts'
import { readWallet, type WalletResult } from '../rollout/wallet.ts'
import { watchRollout } from '../rollout/watch.ts'
import { applyManifest, readLiveObjects } from './apply.ts'
import { describeDomain } from './domain.ts'
import {
  adviseOnFixedClass,
  adviseOnSize,
  type Expansion,
  followExpansion,
  watchExpansion,
} from './expansion.ts'
import { findLeftoverServices, listAbsentServices } from './leftover-services.ts'
import { checkMissingClaim } from './missing-claim.ts'

const TIMEOUT_SECONDS = 600
/** A new load balancer needs a few minutes for its address and its first health checks. */
const LOAD_BALANCER_SECONDS = 300
const LOAD_BALANCER_POLL_MS = 3000
/** The wallet's proof is at the start of a container's log. */
const LOG_BYTES = 65_536
const MAX_READ_LOGS = 3
const MAX_ERROR_LINES = 16
const IMMUTABLE = /spec\.template: Invalid value|pod updates may not change fields/

type ClusterOptions = PublishOptions & { key?: string }
type Run = Kubectl['run']

/** A release's manifest, and where it goes in the cluster. */
type ClusterManifest = {
  manifest: Manifest
  runInNamespace: Run
  /** The namespace and the context, for messages. */
  place: string
  expected: Expected
}

/** Prints lines that may be quotes. */
export const showLine = (io: Io, line: string): void => io.err(fold(line, process.stderr.columns))

/** @returns A function that prints kubectl's text, and drops the lines that each poll repeats. */
export function showKubectl(io: Io): (text: string) => void {
  const shown = new Set<string>()
  return (text) => {
    for (const line of quoteLines(text)) if (!shown.has(line)) showLine(io, line)
    for (const line of quoteLines(text)) shown.add(line)
  }
}

export async function openCluster(
  io: Io,
  { context, run }: Kubectl,
  folder: string,
  options: ClusterOptions,
): Promise<Target> {
  const readNamespace = async (): Promise<string> =>
    (await run(['config', 'view', '--minify', '-o', 'jsonpath={..namespace}'])).out.trim()
  const initialNamespace = await readNamespace()
  const timeoutSeconds = options.timeout ?? TIMEOUT_SECONDS

  const toClusterManifest = ({ prepared, release }: Preparation): ClusterManifest => {
    const manifest = parsePod(prepared.podYaml, release.workload)
    const own = asRecord(manifest.workload.value.metadata).namespace || initialNamespace
    const scope = own ? [`--namespace=${own}`] : []
    const named = context === IN_CLUSTER ? scope : [...scope, `--context=${context}`]
    const runInNamespace: Run = (args) => run([...args, ...scope])
    const place = `the namespace ${own || 'default'} of the context ${context}`
    return { manifest, runInNamespace, place, expected: expectManifest(manifest, named) }
  }

  const check: Target['check'] = async (preparation) => {
    const { podYaml } = preparation.prepared
    const { manifest, runInNamespace, place, expected } = toClusterManifest(preparation)
    const live = await readLiveObjects(run, podYaml)
    if (isKubectlError(live)) return quoteError(live)
    const { isOk, err } = await applyManifest(
      run,
      podYaml,
      live,
      options.dryRun ? 'dry-run' : 'check',
    )
    if (!isOk) {
      const refusal = describeInPlaceRefusal(expected, live, IMMUTABLE.test(err))
      return [...quoteError(err), ...refusal, ...adviseOnFixedClass(err)]
    }
    const reasons = await checkRuntimeClass(run, preparation, manifest)
    const claims = findVolumeClaims(manifest)
    if (reasons.length > 0 || claims === undefined) return reasons
    const found = await readLiveClaims(runInNamespace, claims)
    const own = found?.find(({ metadata }) => metadata.name === claims.first)
    const where = `claim ${claims.first} in ${place}`
    // Such a claim lasts only as long as its pod, and a StatefulSet then creates a blank one.
    if (own?.metadata.deletionTimestamp)
      return checkMissingClaim(
        io,
        preparation,
        `${where}, except one that is being deleted`,
        options,
      )
    // An account that may not list claims still sees whether the manifest's claim, or else the workload, exists.
    const sign = manifest.claims.has(claims.first) ? 'PersistentVolumeClaim' : manifest.kind
    const hasClaim = found ? own !== undefined : live.some(({ kind }) => kind === sign)
    return hasClaim ? [] : checkMissingClaim(io, preparation, where, options)
  }

  const readClaimBytes: Target['readClaimBytes'] = async (preparation) => {
    const { manifest, runInNamespace } = toClusterManifest(preparation)
    const claims = findVolumeClaims(manifest)
    const found = (claims && (await readLiveClaims(runInNamespace, claims))) ?? []
    const sizes = found.flatMap((claim) => parseQuantity(requestOf(claim)) ?? [])
    return sizes.length === 0 ? undefined : Math.min(...sizes)
  }

  const waitForPods = (
    { release }: Preparation,
    { manifest, runInNamespace, expected }: ClusterManifest,
    change: AppliedChange,
    signal: AbortSignal,
  ): ReturnType<typeof watchRollout> => {
    const showProgress = createProgress(io)
    io.err('Waiting for the pod and its key. Ctrl-C only stops waiting.')
    return watchRollout(
      {
        expected,
        change,
        observe: (isWholeNamespace) => observe(runInNamespace, manifest, isWholeNamespace),
        readRecords: openKeyRecords(io, folder, release, options, !replacesPods(expected)),
        seconds: () => performance.now() / 1000,
        now: () => new Date(),
        sleep: (seconds) => sleep(1000 * seconds, undefined, { signal }).catch(() => undefined),
        onObstacle: (line) => showLine(io, line),
        onProgress: showProgress,
      },
      timeoutSeconds,
      signal,
    )
  }

  /** Applies the manifest of a release that is final on chain, and waits for its pods. */
  const start: Target['start'] = async (preparation, signal) => {
    // Do not read release/pod.yaml: a git checkout may have replaced it during the wait for finality.
    const { podYaml } = preparation.prepared
    const clusterManifest = toClusterManifest(preparation)
    const { manifest, runInNamespace, expected } = clusterManifest

    const hasUserSwitchedNamespace = (await readNamespace()) !== initialNamespace
    if (hasUserSwitchedNamespace) {
      const reason = `The namespace of the context ${context} changed meanwhile, so nothing was applied.`
      return { status: 'not-ready', reasons: [reason, 'Run this command again.'] }
    }

    const objectsBefore = await readLiveObjects(run, podYaml)
    if (isKubectlError(objectsBefore)) return fail(objectsBefore, signal)
    // Applying to an existing bare Pod would not replace it: its VM would keep the old release's policy.
    const refusal = describeInPlaceRefusal(expected, objectsBefore)
    if (refusal.length > 0)
      return { status: 'not-ready', reasons: ['Nothing was applied.', ...refusal] }

    const claims = findVolumeClaims(manifest)
    const claimsBefore = (claims && (await readLiveClaims(runInNamespace, claims))) ?? []
    if (signal.aborted) return { status: 'interrupted', reasons: [] }

    const appliedAt = Date.now()
    const applied = await applyManifest(run, podYaml, objectsBefore, 'apply')
    for (const line of quoteLines(applied.out)) showLine(io, line)
    if (!applied.isOk) return fail(applied.err, signal)

    // The manifest may have enlarged a persistent volume, which may still be expanding as the pods start.
    let readIsExpanding: AppliedChange['readIsExpanding']
    if (claims !== undefined) {
      const expansion = { claims, before: claimsBefore, live: objectsBefore, expected }
      await waitForExpansion(io, runInNamespace, expansion, timeoutSeconds, signal)
      readIsExpanding = watchExpansion(expansion, runInNamespace)
    }

    const change = { appliedAt, readIsExpanding }
    const rollout = await waitForPods(preparation, clusterManifest, change, signal)
    return reportRollout(preparation, clusterManifest, rollout, objectsBefore, signal)
  }

  /** Adds the app's wallet to the outcome, and advice on its disks, its domain and leftover Services. */
  async function reportRollout(
    preparation: Preparation,
    { manifest, runInNamespace, expected }: ClusterManifest,
    { pods, ...outcome }: PodOutcome & { pods: readonly Pod[] },
    objectsBefore: readonly LiveObject[],
    signal: AbortSignal,
  ): Promise<PodOutcome> {
    const currentPods = pods.filter(
      ({ metadata }) => expected.originOf(metadata.annotations) === 'current',
    )
    const wallet = await findWallet(io, runInNamespace, currentPods, folder, options)
    const reasons = [
      ...outcome.reasons,
      ...adviseOnBlankDisks(preparation.prepared, outcome, currentPods),
    ]

    if (outcome.status === 'deployed' || outcome.status === 'applied') {
      const isServiceNew = !hasHttpsService(objectsBefore, manifest)
      const awaitsLoadBalancer = isServiceNew && currentPods.length > 0
      const seconds = awaitsLoadBalancer ? Math.min(timeoutSeconds, LOAD_BALANCER_SECONDS) : 0
      const domainAdvice = await describeDomain(preparation, {
        ...expected,
        run: runInNamespace,
        visit: (url, domain) => visitApp(url, { domain, signal }),
        retry: waitForLoadBalancer(io, seconds, signal),
      })
      reasons.push(...domainAdvice)
      await warnOfLeftovers(io, runInNamespace, manifest, expected)
    }
    return { ...outcome, reasons, ...(wallet && { wallet }) }
  }

  return { name: { kind: 'kubernetes', context }, check, readClaimBytes, start }
}

async function waitForExpansion(
  io: Io,
  run: Run,
  expansion: Expansion,
  timeoutSeconds: number,
  signal: AbortSignal,
): Promise<void> {
  const endMs = performance.now() + 1000 * timeoutSeconds
  const wait = async (seconds: number): Promise<boolean> =>
    performance.now() < endMs && sleep(1000 * seconds, true, { signal }).catch(() => false)
  const userSteps = await followExpansion(expansion, { run, show: io.err, sleep: wait })
  // Printed now, because an app with a full volume becomes ready only once the user runs these commands.
  for (const line of [...adviseOnSize(expansion), ...userSteps]) io.err(line)
}

const hasHttpsService = (live: readonly LiveObject[], { name }: Manifest): boolean =>
  live.some(({ kind, metadata }) => kind === 'Service' && metadata.name === nameService(name))

/** An account that may not read Services gets no warning. */
async function warnOfLeftovers(
  io: Io,
  run: Run,
  manifest: Manifest,
  { kubectl }: Expected,
): Promise<void> {
  const absent = listAbsentServices(manifest).map((name) => `service/${name}`)
  if (absent.length === 0) return
  const { out } = await run(['get', ...absent, '--ignore-not-found', '-o', 'json'])
  for (const name of findLeftoverServices(manifest, out))
    warnUser(
      io,
      `the Service ${name} is not in the manifest, but its load balancer still exists, with its cost. Unless you need it, run:\n  ${kubectl(`delete service ${name}`)}`,
    )
}

/** @returns A function that pauses, and resolves with `false` once the time is up. */
function waitForLoadBalancer(
  io: Io,
  seconds: number,
  signal: AbortSignal,
): (cause: string) => Promise<boolean> {
  const startMs = performance.now()
  const showProgress = createProgress(io)
  return async (cause) => {
    const elapsed = (performance.now() - startMs) / 1000
    if (elapsed >= seconds) return false
    showProgress(elapsed, `waiting up to ${seconds} s for the new load balancer. ${cause}`)
    return sleep(LOAD_BALANCER_POLL_MS, true, { signal }).catch(() => false)
  }
}

const isKubectlError = (result: LiveObject[] | string): result is string =>
  typeof result === 'string'

const quoteError = (error: string): string[] => quoteLines(error).slice(-MAX_ERROR_LINES)

/** A terminal's Ctrl-C ends kubectl too. */
const fail = (error: string, signal: AbortSignal): PodOutcome =>
  signal.aborted
    ? { status: 'interrupted', reasons: [] }
    : {
        status: 'not-ready',
        reasons: [...quoteError(error), 'Correct the cause, and deploy again.'],
      }

/**
 * A Pod or a Job runs one release for all its life.
 * @returns The lines of a refusal if the cluster has a different Pod or Job of this name, else none.
 */
function describeInPlaceRefusal(
  expected: Expected,
  live: readonly LiveObject[],
  isKnownToDiffer = false,
): string[] {
  const { kind, name, kubectl, originOf } = expected
  const found = live.find((object) => object.kind === kind && object.metadata.name === name)
  if (found === undefined || (kind !== 'Pod' && kind !== 'Job')) return []
  const { metadata } = kind === 'Pod' ? found : asRecord(found.spec.template)
  if (!isKnownToDiffer && originOf(asRecord(asRecord(metadata).annotations)) === 'current')
    return []
  return [
    `${kind} ${name} differs from this release’s, and Kubernetes does not replace a ${kind}.`,
    `Run "${kubectl(`delete ${kind.toLowerCase()} ${name}`)}", then deploy again.`,
  ]
}

/** The API server checks the class only when it creates a pod. Not every account may read classes. */
async function checkRuntimeClass(
  run: Run,
  { release }: Preparation,
  { neighbours }: Manifest,
): Promise<string[]> {
  const name = release.baseline?.runtimeClass
  if (!name || neighbours.some(({ value }) => value.kind === 'RuntimeClass')) return []
  const { err } = await run(['get', `runtimeclass/${name}`, '-o', 'name'])
  return err.includes('(NotFound)')
    ? [`The cluster has no RuntimeClass ${name}. Is this the right context?`]
    : []
}

/** Reads the wallet from a pod's log. Any pod will do, even one that has crashed or lacks a receipt. */
async function findWallet(
  io: Io,
  run: Run,
  pods: readonly Pod[],
  folder: string,
  options: ClusterOptions,
): Promise<WalletResult | undefined> {
  const readyFirst = pods
    .filter(hasSandbox)
    .toSorted((a, b) => Number(isReady(b)) - Number(isReady(a)))
  let wallet: WalletResult | undefined
  for (const pod of readyFirst.slice(0, MAX_READ_LOGS)) {
    const flags = ['--all-containers', '--ignore-errors', `--limit-bytes=${LOG_BYTES}`]
    const logs = await run(['logs', `pod/${pod.metadata.name}`, ...flags])
    wallet = await readWallet(io, folder, logs.out, options)
    if (wallet.kind === 'verified' || wallet.kind === 'imported') break
    // With --ignore-errors, kubectl prints a container's error in place of its log.
    const error = logs.isOk ? /^error: .*/m.exec(logs.out)?.[0] : logs.err
    if (error !== undefined && isReady(pod)) showKubectl(io)(error)
  }
  return wallet
}
