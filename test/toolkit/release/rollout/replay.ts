/** Runs the wait of `deploy` on recorded responses of kubectl, with a simulated clock. @module */
import { expect } from 'vitest'
import { parsePod } from '../../../../policy/prepare/pod.ts'
import { expectManifest } from '../../../../toolkit/release/rollout/expected.ts'
import type { Kubectl } from '../../../../toolkit/release/rollout/kubectl.ts'
import { observe } from '../../../../toolkit/release/rollout/observe.ts'
import type { KeyRecords } from '../../../../toolkit/release/rollout/receipts.ts'
import {
  type Observation,
  type WatchDeps,
  watchRollout,
} from '../../../../toolkit/release/rollout/watch.ts'
import { toYaml } from './manifests.ts'
import type { State } from './recording.ts'
import type { Situation } from './situations.ts'

const STATE_SECONDS = 10

const REFUSAL = {
  ...{ code: 'TCB_TOO_OLD', reason: 'Old firmware.', count: 1 },
  ...{ findings: [], method: '', caller: '' },
}

/** Three operators with threshold two. Block 7 has this release, and block 6 another. */
export function recordsOf(receipts: Situation['receipts'], at: number, starts = 2): KeyRecords {
  const time = new Date(at).toISOString()
  const release = { image: '', block: receipts === 'earlier' ? '6' : '7' }
  const count = receipts === 'none' || receipts === 'refusals' ? 0 : starts
  const histories = ['a', 'b', 'c'].map((operator) => ({
    operator,
    completeSince: new Date(0).toISOString(),
    grants: Array.from({ length: count }, (_, start) => ({
      ...{ operator, caller: operator, time, recipient: `rsa ${start}`, release },
      ...{ place: 1, previous: '', app: '', method: '', verdict: 'granted' as const, marks: [] },
    })),
    refusals: receipts === 'refusals' ? [{ ...REFUSAL, time }] : [],
  }))
  const isSameRelease = new Map(Object.entries({ 6: false, 7: true }))
  return { threshold: 2, histories, failures: [], isSameRelease }
}

type Options = Partial<WatchDeps> & { timeout?: number; stateAt?: (seconds: number) => State }

export async function replay(situation: Situation, states: State[], options: Options = {}) {
  const manifest = parsePod(toYaml(situation.manifest))
  const [first = expect.unreachable()] = states
  const cycle = (at: number) => states[Math.floor(at / STATE_SECONDS) % states.length] ?? first
  const { timeout = 600, stateAt = cycle } = options
  let seconds = 0
  // A wait polls hundreds of times, and mostly gets the same responses.
  const observations = new Map<State, Partial<Record<`${boolean}`, Promise<Observation>>>>()
  const observeState = (isWide: boolean): Promise<Observation> => {
    const state = stateAt(seconds)
    const run: Kubectl['run'] = async (args) => {
      const out = state.responses[args.join(' ')] ?? expect.unreachable(args.join(' '))
      return { isOk: true, out, err: '' }
    }
    const known = observations.get(state)
    const observation = known?.[`${isWide}`] ?? observe(run, manifest, isWide)
    observations.set(state, { ...known, [`${isWide}`]: observation })
    return observation
  }
  const notices: [seconds: number, line: string][] = []
  const deps: WatchDeps = {
    expected: expectManifest(manifest, ['--context=test']),
    // The recorded pods are newer than their manifest.
    change: { appliedAt: 0 },
    observe: observeState,
    readRecords: async () => recordsOf(situation.receipts, first.at),
    seconds: () => seconds,
    now: () => new Date(first.at + 1000 * seconds),
    sleep: async (more) => {
      seconds += more
    },
    onObstacle: (line) => void notices.push([seconds, line]),
    onProgress: () => {},
    ...options,
  }
  const { status, reasons } = await watchRollout(deps, timeout, new AbortController().signal)
  return { status, reasons, seconds, notices }
}

export async function expectResult(situation: Situation, states: State[]): Promise<void> {
  const { status, reasons, seconds, notices } = await replay(situation, states)
  const { says = /^$/, within } = situation
  expect({ status, text: reasons.join('\n') }).toEqual({
    status: situation.status,
    text: expect.stringMatching(says),
  })
  expect(seconds).toBeLessThanOrEqual(within)
  // One situation has one cause, which is shown as soon as the cluster knows it.
  const causes = notices.filter(([, line]) => line.startsWith('kubectl: '))
  const isWaiting = seconds > 0 && reasons.some((line) => line.startsWith('kubectl: '))
  if (isWaiting) expect(causes.map(([at]) => at)).toEqual([0])
}
