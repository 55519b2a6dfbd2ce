/**
 * A discrete-event model of many pods that start at once. Admission control and the pods' retries are
 * the production code; only the work is a number of milliseconds.
 *
 * The model omits TLS, connection limits and bootstrap views.
 * @module
 */
import { jitteredRetryAfterMs } from '../helper/quorum/round.ts'
import type { RouteLimit } from '../kms/config/operator-toml.ts'
import { createAdmission, withBestEffort } from '../kms/http/admission.ts'

export type Herd = {
  pods: number
  operators: number
  threshold: number
  /** An operator's CPU time for a grant, and for a refusal. */
  grantMs: number
  refusalMs: number
  /** How long a grant also waits for the chain. @default 0 */
  chainMs?: number
  /** `limits.secrets` of every operator. */
  limit: RouteLimit
  /** @default an address for each pod */
  addressOf?: (pod: number) => string
  /** All pods start within this time. */
  startMs: number
  /** A pod that has no key by then counts as waiting forever. */
  endMs?: number
}

type Outcome = {
  lastMs: number
  /** By pod, the time from its start to its key. */
  waitsMs: Float64Array
  /** Requests of a pod to one operator, on average. */
  tries: number
}

export function simulateHerd(herd: Herd): Outcome {
  const { pods, operators: count, chainMs = 0, endMs = Infinity, addressOf = String } = herd
  const random = createRandom()
  let nowMs = 0
  const operators = Array.from({ length: count }, () => ({
    admission: createAdmission(withBestEffort(herd.limit), pods, () => nowMs),
    freeMs: 0,
  }))
  const got = new Uint8Array(pods)
  const waitsMs = new Float64Array(pods).fill(Infinity)
  // A pod has one pending event with each operator: its next request, or the end of its grant.
  const dueMs = new Float64Array(pods * count).map((_, id) => startOf(herd, id, random))
  const tickets = new Map<number, string>()
  const leaves = new Map<number, () => void>()
  const queue = createQueue(dueMs)
  let [ready, tries] = [0, 0]
  while (ready < pods && nowMs < endMs) {
    const id = queue.first()
    const pod = Math.floor(id / count)
    const operator = operators[id % count]
    const partials = got[pod] ?? 0
    if (operator === undefined) throw new RangeError('no such operator')
    nowMs = dueMs[id] ?? 0
    const leave = leaves.get(id)
    leave?.()
    if (leave !== undefined) got[pod] = partials + 1
    if (leave !== undefined && partials + 1 === herd.threshold) {
      waitsMs[pod] = nowMs - (herd.startMs * pod) / pods
      ready++
    }
    if (leave !== undefined || partials >= herd.threshold) {
      queue.drop()
      continue
    }
    tries++
    const admission = operator.admission.admit(addressOf(pod), tickets.get(id) ?? '')
    const result = admission.kind === 'admitted' ? admission.start() : admission
    const isServed = result.kind === 'running'
    operator.freeMs = Math.max(operator.freeMs, nowMs) + (isServed ? herd.grantMs : herd.refusalMs)
    if (isServed) leaves.set(id, result.leave)
    else if (result.ticket !== undefined) tickets.set(id, result.ticket)
    queue.delay(
      operator.freeMs +
        (isServed ? chainMs : jitteredRetryAfterMs(result.retryAfterSeconds, random())),
    )
  }
  return { lastMs: nowMs, waitsMs, tries: tries / pods / count }
}

/** A pod asks all operators at the same time, and reaches them within a tenth of a second. */
function startOf({ startMs, operators, pods }: Herd, id: number, random: () => number): number {
  return (startMs * Math.floor(id / operators)) / pods + 100 * random()
}

/** Xorshift: the same herd each time. */
function createRandom(): () => number {
  let state = 1
  return () => {
    state ^= state << 13
    state ^= state >>> 17
    state ^= state << 5
    return (state >>> 0) / 2 ** 32
  }
}

/** A binary heap of all indices of `keys`; the key of the first changes through `delay` alone. */
function createQueue(keys: Float64Array) {
  const heap = Uint32Array.from(keys.keys()).sort((a, b) => keyOf(a) - keyOf(b))
  let size = heap.length
  function keyOf(id: number | undefined): number {
    return id === undefined ? Number.POSITIVE_INFINITY : (keys[id] ?? Number.POSITIVE_INFINITY)
  }
  const sink = (id: number): void => {
    let at = 0
    for (;;) {
      const left = 2 * at + 1
      if (left >= size) break
      const isRight = left + 1 < size && keyOf(heap[left + 1]) < keyOf(heap[left])
      const next = isRight ? left + 1 : left
      if (keyOf(heap[next]) >= keyOf(id)) break
      heap[at] = heap[next] ?? id
      at = next
    }
    heap[at] = id
  }
  return {
    first: () => heap[0] ?? 0,
    delay: (key: number) => {
      const id = heap[0] ?? 0
      keys[id] = key
      sink(id)
    },
    drop: () => {
      size--
      sink(heap[size] ?? 0)
    },
  }
}
