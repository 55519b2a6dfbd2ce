/**
 * Concurrency limit and load shedding, with a queue of signed tickets.
 *
 * No request waits inside the operator. One that finds no free slot is shed with its queue
 * position, as a signed ticket, and a time to retry. With random retries the cost of shedding would
 * grow with the number of waiting pods, and the unluckiest pod would get its key long after the
 * average one. With tickets each pod retries a few times, and the last one is served when the
 * backlog is done.
 *
 * The queue is not stored. The gate counts the tickets issued and the requests completed, and the
 * second count is the queue's head.
 * @module
 */
import { hash, randomBytes } from 'node:crypto'
import { equalBytes, utf8ToBytes } from '../../sdk/bytes.ts'
import type { ConcurrencyQuota } from '../authorize/types.ts'
import { overloaded } from './limits.ts'

/**
 * The *pace* is the estimated time between two completed requests. Too low an estimate causes extra
 * retries, and too high a one leaves the operator idle.
 */
const INITIAL_PACE_MS = 10
/** Requests in the pace's moving average, since a burst slows down only the first few. */
const PACE_WINDOW = 128
/** Retry after half the estimated wait: some pods ahead will have got their key elsewhere. */
const RETRY_FRACTION = 0.5
/** Tickets do not survive a restart, so no client is told to wait longer. */
const MAX_RETRY_AFTER_SECONDS = 120
/** A ticket expires when the queue's head is this many positions past it. */
const TICKET_WINDOW = 10_000

/**
 * Backpressure holds shedding to this many requests per served one, about a quarter of the CPU.
 * Without it, clients that retry at once could take all of the CPU.
 */
const MAX_SHED_PER_SERVED = 5
/** Short, because behind a proxy the next request on a connection is another pod's. */
const MAX_BACKPRESSURE_MS = 250

/** What the client of a shed request receives. */
export type Rejection = { retryAfterSeconds: number; ticket: string }

export type Gate = {
  /** The queue position on an unused, unexpired ticket that this gate issued to this client. */
  positionOf: (client: string, ticket: string) => number | undefined
  /** @returns `undefined` if the request may take a slot. */
  shed: (client: string, position?: number) => Rejection | undefined
  /** Takes a slot and spends the ticket. @returns A function that frees the slot. */
  enter: (client: string, position?: number) => () => void
  /** Call it once per shed request. @returns How long to stop reading that connection. */
  backpressureMs: () => number
}

/**
 * Creates a gate that runs at most `limit` requests at once, and sheds the others with a ticket for
 * a position in a queue. A ticket is due once the queue's head has reached its position.
 * @param clock - Milliseconds.
 */
export function createGate(limit: number, clock: () => number): Gate {
  const tickets = createTickets()
  const running = createCounts()
  const queue = createQueue(clock, () => running.total() === 0)
  const nextPauseMs = createBackpressure(clock)

  /** @returns The rejection to send, or `undefined` to admit the request. */
  const shed: Gate['shed'] = (client, position) => {
    queue.advanceIfIdle()

    // During a backlog, half of the slots are reserved for requests whose ticket is due.
    const isDue = queue.isDue(position)
    const usableSlots = queue.hasBacklog() && !isDue ? limit / 2 : limit
    const hasFreeSlot = running.total() < usableSlots
    const isWithinQuota = isDue || running.of(client) < maxSlotsPerClient(limit)
    // A ticket admits only one request. Another request with the same ticket gets it back, still
    // spent. `positionOf` ignores a spent ticket, so that request retries as a newcomer.
    const isSpent = position !== undefined && tickets.isSpent(position)
    const isAdmitted = hasFreeSlot && isWithinQuota && !isSpent
    if (isAdmitted) return undefined

    // A ticket holder keeps its position, and a newcomer joins the end of the queue.
    const assigned = position ?? queue.join()
    // The backlog lasts until every request that found no free slot is due.
    if (!hasFreeSlot) queue.extendBacklogTo(assigned)
    return {
      retryAfterSeconds: queue.retryAfterSeconds(assigned),
      ticket: tickets.issue(client, assigned),
    }
  }

  /** Takes a slot. @returns A function that frees the slot. */
  const enter: Gate['enter'] = (client, position) => {
    queue.advanceIfIdle()
    if (position !== undefined) tickets.spend(position)
    tickets.forgetExpired(queue.head())
    running.add(client, 1)
    return () => {
      running.add(client, -1)
      queue.advanceByOne()
    }
  }

  return {
    positionOf: (client, ticket) => tickets.verify(client, ticket, queue.head()),
    shed,
    enter,
    backpressureMs: () => nextPauseMs(queue.paceMs()),
  }
}

/** Tracks the two ends of the queue, and how fast its head advances. */
function createQueue(clock: () => number, isIdle: () => boolean) {
  /** The queue's last position. */
  let tail = 0
  /** Tickets up to here are due. Idle time advances the head by fractions of a position. */
  let head = 0
  let headMovedAtMs = clock()
  /** The estimated time that the head takes to advance by one position. */
  let paceMs = INITIAL_PACE_MS
  /** Half of the slots are reserved for due tickets until `head` reaches this position. */
  let backlogEnd = 0

  const isDue = (position?: number): boolean => position !== undefined && position <= head
  const advance = (positions: number, nowMs: number): void => {
    head = Math.min(tail, head + positions)
    headMovedAtMs = nowMs
  }

  return {
    head: (): number => head,
    paceMs: (): number => paceMs,
    isDue,
    join: (): number => ++tail,
    extendBacklogTo: (position: number): void => {
      backlogEnd = Math.max(backlogEnd, position)
    },
    hasBacklog: (): boolean => head < backlogEnd,
    retryAfterSeconds: (position: number): number => {
      const seconds = Math.ceil((RETRY_FRACTION * (position - head) * paceMs) / 1000)
      return clamp(seconds, 1, MAX_RETRY_AFTER_SECONDS)
    },
    /** The head follows the clock while no request runs, to pass holders who did not return. */
    advanceIfIdle: (): void => {
      if (!isIdle()) return
      const nowMs = clock()
      const idleMs = Math.max(0, nowMs - headMovedAtMs)
      advance(idleMs / paceMs, nowMs)
    },
    /** Counts a completed request, and averages the time since the head last moved into the pace. */
    advanceByOne: (): void => {
      const nowMs = clock()
      // The bounds keep a jump of the clock from distorting the average.
      const intervalMs = clamp(nowMs - headMovedAtMs, 1, 1000)
      paceMs += (intervalMs - paceMs) / PACE_WINDOW
      advance(1, nowMs)
    },
  }
}

/** Paused connections resume one after another, `MAX_SHED_PER_SERVED` of them per `paceMs`. */
function createBackpressure(clock: () => number) {
  /** When the next connection that is paused may be read again. */
  let resumeAtMs = 0
  return (paceMs: number): number => {
    const nowMs = clock()
    const pauseMs = clamp(resumeAtMs - nowMs, 0, MAX_BACKPRESSURE_MS)
    resumeAtMs = nowMs + pauseMs + paceMs / MAX_SHED_PER_SERVED
    return pauseMs
  }
}

/** A ticket is `position.signature`. It is valid for one client, once. */
function createTickets() {
  const key = randomBytes(32).toString('hex')
  const spent = new Set<number>()

  /** SHA-3 with a key prefix is a secure MAC. HMAC would cost more than the rest of shedding. */
  const sign = (position: number, client: string) =>
    hash('sha3-256', `${key} ${position} ${client}`, 'base64url')
  const isCurrent = (position: number, head: number) => position > head - TICKET_WINDOW

  return {
    issue: (client: string, position: number): string => `${position}.${sign(position, client)}`,
    verify: (client: string, ticket: string, head: number): number | undefined => {
      const [text = '', signature] = ticket.slice(0, 64).split('.')
      if (signature === undefined) return undefined
      const position = Number(text)
      const isOurs = equalBytes(utf8ToBytes(signature), utf8ToBytes(sign(position, client)))
      return isOurs && isCurrent(position, head) && !spent.has(position) ? position : undefined
    },
    isSpent: (position: number): boolean => spent.has(position),
    spend: (position: number): void => void spent.add(position),
    forgetExpired: (head: number): void => {
      // Tickets are spent roughly in order. One that this loop misses is dropped by a later call.
      for (const position of spent) {
        if (isCurrent(position, head)) break
        spent.delete(position)
      }
    },
  }
}

const clamp = (value: number, low: number, high: number): number =>
  Math.min(high, Math.max(low, value))

/** Most of a route's slots, since many pods may share an address, but never all of several. */
function maxSlotsPerClient(slots: number): number {
  return Math.max(1, Math.floor(slots * 0.8))
}

/**
 * The same quota per app and per machine, which verified evidence identifies whatever the client's
 * address. It applies only while others have requests in progress: a single app may use all slots.
 */
export function createConcurrencyQuota(limit: number): ConcurrencyQuota {
  const max = maxSlotsPerClient(limit)
  const running = createCounts()
  let inProgress = 0
  return (holders) => {
    const isOverQuota = (name: string) => running.of(name) >= max && running.of(name) < inProgress
    if (holders.some(isOverQuota)) throw overloaded(max)
    const count = (by: 1 | -1) => {
      inProgress += by
      for (const holder of holders) running.add(holder, by)
    }
    count(1)
    return () => count(-1)
  }
}

function createCounts() {
  const counts = new Map<string, number>()
  let total = 0
  const of = (name: string): number => counts.get(name) ?? 0
  return {
    of,
    total: () => total,
    add: (name: string, by: 1 | -1) => {
      total += by
      counts.set(name, of(name) + by)
      if (of(name) === 0) counts.delete(name)
    },
  }
}
