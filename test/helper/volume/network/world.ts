/**
 * The real disk server and the real link of several guests, over a simulated claim, network and kernel.
 * A run is a pure function of its seed. The test must call `useWorld`.
 * @module
 */
import { constants } from 'node:fs'
import { basename } from 'node:path'
import { Duplex } from 'node:stream'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { afterEach, beforeEach, vi } from 'vitest'
import { createLink, type LinkState } from '../../../../helper/volume/network/link.ts'
import { receive } from '../../../../helper/volume/network/receive.ts'
import { REPLY_BYTES } from '../../../../helper/volume/network/wire.ts'
import { encodeLease, LEASE_FILE, noLease } from '../../../../helper/volume/server/lease.ts'
import { createDiskServer, type DiskServer } from '../../../../helper/volume/server/serve.ts'
import { DISK_FILE, openStore, type StoredFile } from '../../../../helper/volume/server/store.ts'
import * as transmit from '../../../../helper/volume/server/transmit.ts'
import type { VolumeRefusal } from '../../../../helper/volume/status.ts'
import { DISK, encodeRequest, MIB, SIGNERS } from './kit.ts'

const SECTOR = 512
const BLOCK = 2 * SECTOR
const BLOCKS = 8
const NBD_TIMEOUT_MS = 20_000
const TICK_MS = 500
const ROUNDS_PER_TICK = 4

/** Each removes one safeguard, to show that a run notices. */
export type Sabotage = { ignoresDsync?: boolean; sharesSession?: boolean }
export type World = ReturnType<typeof createWorld>
export type SimulatedGuest = ReturnType<World['addGuest']>

export function useWorld(): void {
  // A run restarts the server hundreds of times, and each 8 MiB of buffers would cost a garbage collection.
  const { length } = transmit.allocateBuffers()
  beforeEach(() => {
    vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] })
    vi.spyOn(transmit, 'allocateBuffers').mockImplementation(() =>
      Array.from({ length }, () => Buffer.alloc(REPLY_BYTES + BLOCK)),
    )
  })
  afterEach(() => {
    vi.useRealTimers()
    vi.restoreAllMocks()
  })
}

export function createWorld(seed: number, sabotage: Sabotage = {}) {
  let state = seed
  /** A linear congruential generator. @returns An integer below `limit`. */
  const random = (limit: number): number => {
    state = (Math.imul(state, 1664525) + 1013904223) >>> 0
    return Math.floor((state / 2 ** 32) * limit)
  }
  const violations: string[] = []
  const claim = createClaim(random, sabotage, violations)
  const network = createNetwork(random)
  /** By block, the highest stamp whose write was acknowledged. */
  const acknowledged: number[] = Array(BLOCKS).fill(0)
  const counts = { writes: 0, reads: 0, holders: 0 }
  const ticking = new Set<() => void>()
  let [nowMs, serverSkewMs, guests] = [0, 0, 0]
  let server: DiskServer | undefined

  async function run(ms: number): Promise<void> {
    for (const end = nowMs + ms; nowMs < end; nowMs += TICK_MS) {
      vi.advanceTimersByTime(TICK_MS)
      for (const tick of ticking) tick()
      for (let round = 0; round < ROUNDS_PER_TICK; round++) {
        network.deliver()
        claim.progress()
        await nextTurn()
      }
    }
  }

  function stopServer(losesCache: boolean): void {
    server = undefined
    claim.interrupt(losesCache)
    network.abandon(losesCache)
  }

  async function startServer(): Promise<void> {
    server = await createDiskServer({
      name: DISK,
      store: await openStore('', claim.open),
      now: () => nowMs + serverSkewMs,
      onHello: () => undefined,
      onFailure() {
        stopServer(false)
        void startServer()
      },
    })
  }

  function addGuest() {
    const session = Buffer.alloc(16, sabotage.sharesSession ? 1 : ++guests).toString('hex')
    const guest = {
      state: { session } as LinkState,
      problem: undefined as VolumeRefusal | undefined,
      isCut: false,
      isMounted: false,
      unplugs: 0,
      replies: 0,
      kill: (): void => {
        guest.isCut = true
        ticking.delete(tick)
      },
      /** As when its unit is killed. */
      restart: (): void => {
        socket?.destroy()
        step = link()
      },
    }
    /** Stamps rise from holder to holder, and from write to write. */
    let stamp = 0
    let repliedMs = 0
    let socket: Duplex | undefined
    /** By block: a write with its stamp, or a read with the lowest stamp that it may return. */
    const waiting = new Map<number, { isWrite: boolean; stamp: number }>()
    const cache = new Map<number, Buffer>()

    function send(block: number): void {
      const { isWrite = false, stamp = 0 } = waiting.get(block) ?? {}
      const head = encodeRequest({
        isWrite,
        cookie: BigInt(block),
        offset: block * BLOCK,
        length: BLOCK,
      })
      socket?.write(isWrite ? Buffer.concat([head, stamped(stamp)]) : head)
    }

    async function takeReplies(from: Duplex): Promise<never> {
      for (;;) {
        const block = Number((await receive(from, Buffer.alloc(16))).readBigUInt64BE(8))
        const { isWrite = false, stamp = 0 } = waiting.get(block) ?? {}
        const data = isWrite ? stamped(stamp) : await receive(from, Buffer.alloc(BLOCK))
        if (isWrite) acknowledged[block] = Math.max(stamp, acknowledged[block] ?? 0)
        else if (Math.min(data.readDoubleBE(0), data.readDoubleBE(SECTOR)) < stamp)
          violations.push('an acknowledged write was lost')
        else if (cache.get(block)?.equals(data) === false)
          violations.push('a block changed under a guest')
        counts[isWrite ? 'writes' : 'reads']++
        guest.replies++
        repliedMs = nowMs
        cache.set(block, data)
        waiting.delete(block)
      }
    }

    function link(): () => Promise<void> {
      return createLink<Duplex>(guest.state, {
        now: () => nowMs,
        save: (next) => {
          guest.state = next
        },
        prepare: async () => SIGNERS,
        locate: async () => ({ disk: DISK, address: '' }),
        connect: () => network.connect(guest, server?.accept),
        async attach(attached) {
          if (stamp === 0) counts.holders++
          stamp ||= (guest.state.held?.counter ?? 0) * 2 ** 20
          guest.isMounted = true
          socket = attached
          repliedMs = nowMs
          takeReplies(attached).catch(() => attached.destroy())
          for (const block of waiting.keys()) send(block)
          return {
            isUsable: async () => !attached.destroyed && nowMs - repliedMs < NBD_TIMEOUT_MS,
            close: async () => void attached.destroy(),
          }
        },
        async unplug() {
          if (guest.isMounted) guest.unplugs++
          guest.isMounted = false
          waiting.clear()
          cache.clear()
        },
        report: (problem) => {
          guest.problem = problem
        },
      })
    }

    let step = link()
    let isStepping = false
    function tick(): void {
      for (let requests = 0; guest.isMounted && requests < 2; requests++) {
        const [block, isWrite] = [random(BLOCKS), random(2) === 0]
        if (waiting.has(block)) continue
        waiting.set(block, { isWrite, stamp: isWrite ? ++stamp : (acknowledged[block] ?? 0) })
        send(block)
      }
      if (isStepping) return
      isStepping = true
      void step().then(() => {
        isStepping = false
      })
    }
    ticking.add(tick)
    return guest
  }

  return {
    random,
    violations,
    counts,
    claim,
    run,
    addGuest,
    startServer: (): void => void startServer(),
    stopServer,
    resetConnections: network.reset,
    advanceServerClock(ms: number): void {
      serverSkewMs += ms
    },
  }
}

function stamped(stamp: number): Buffer {
  const data = Buffer.alloc(BLOCK)
  for (const at of [0, SECTOR]) data.writeDoubleBE(stamp, at)
  return data
}

type Random = (limit: number) => number
type Files = Record<string, Buffer>

/** Operations end late and in any order. Only `O_DSYNC` or a sync takes a write beyond the cache. */
function createClaim(random: Random, { ignoresDsync }: Sabotage, violations: string[]) {
  const copy = (files: Files): Files =>
    Object.fromEntries(Object.entries(files).map(([name, bytes]) => [name, Buffer.from(bytes)]))
  const blank = { [DISK_FILE]: Buffer.alloc(MIB), [LEASE_FILE]: encodeLease(noLease(MIB)) }
  let [durable, cached] = [copy(blank), copy(blank)]
  let pending: { end(): void; tear?(): void }[] = []
  let lastHolder = 0

  const later = <T>(act: () => T, tear?: () => void): Promise<T> =>
    new Promise((resolve, reject) => {
      const end = (): void => {
        try {
          resolve(act())
        } catch (error) {
          reject(error)
        }
      }
      pending.push({ end, ...(tear && { tear }) })
    })

  async function open(path: string, flags: number): Promise<StoredFile> {
    const name = basename(path)
    const isDurable = (flags & constants.O_DSYNC) !== 0 && !ignoresDsync
    const of = (files: Files): Buffer => files[name] ?? Buffer.alloc(0)
    return {
      stat: async () => ({ size: of(cached).length }),
      sync: async () => void of(cached).copy(of(durable)),
      read: async (into, _, length, at) => ({
        bytesRead: of(cached).copy(into, 0, at, at + length),
      }),
      write(bytes, _, length, at) {
        const whole = () => {
          if (claim.isFull && name === DISK_FILE) throw new Error('ENOSPC')
          const holder =
            name === DISK_FILE ? Math.floor(bytes.readDoubleBE(0) / 2 ** 20) : lastHolder
          if (holder < lastHolder) violations.push('a guest wrote after its successor')
          lastHolder = holder
          for (const files of isDurable ? [cached, durable] : [cached]) bytes.copy(of(files), at)
          return { bytesWritten: length }
        }
        const torn = (): void => {
          for (let from = 0; from < length; from += SECTOR)
            for (const files of [cached, durable].slice(0, random(3)))
              bytes.copy(of(files), at + from, from, Math.min(length, from + SECTOR))
        }
        return later(whole, torn)
      },
    }
  }

  const claim = {
    isFull: false,
    isSlow: false,
    open,
    progress(): void {
      const due = pending.filter(() => random(claim.isSlow ? 12 : 2) === 0)
      pending = pending.filter((one) => !due.includes(one))
      for (const { end } of due) end()
    },
    /** The server is gone. Its lock lasts until its writes have ended, so none lands later. */
    interrupt(losesCache: boolean): void {
      for (const { tear } of pending.splice(0)) tear?.()
      if (losesCache) cached = copy(durable)
    },
    snapshot: (): Files => copy(durable),
    restore(files: Files = blank): void {
      ;[durable, cached, lastHolder] = [copy(files), copy(files), 0]
    },
  }
  return claim
}

/** Bytes arrive late and in pieces. Those of a guest that is cut off arrive once it returns. */
function createNetwork(random: Random) {
  type Lane = { guest: { isCut: boolean }; to: Duplex; chunks: (Buffer | null)[] }
  type Line = { lanes: Lane[]; ends: Duplex[] }
  const lines = new Set<Line>()

  function connect(guest: Lane['guest'], accept: DiskServer['accept'] | undefined): Duplex {
    const queues: Lane['chunks'][] = [[], []]
    const ends = queues.map(
      (chunks) =>
        new Duplex({
          read: () => undefined,
          write(chunk, _, done) {
            chunks.push(Buffer.from(chunk))
            done()
          },
          destroy(error, done) {
            chunks.push(null)
            done(error)
          },
        }),
    )
    const [near, far] = ends as [Duplex, Duplex]
    if (guest.isCut) return near
    if (accept === undefined) return near.destroy()
    const lanes = [far, near].map((to, at) => ({ guest, to, chunks: queues[at] ?? [] }))
    lines.add({ lanes, ends })
    accept(far)
    return near
  }

  return {
    connect,
    deliver(): void {
      for (const line of lines) {
        for (const { guest, to, chunks } of line.lanes) {
          if (guest.isCut || random(5) === 0) continue
          for (const chunk of chunks.splice(0)) {
            const cut =
              chunk !== null && chunks.length === 0 && random(8) === 0 ? random(chunk.length) : 0
            if (chunks.length > 0) chunks.push(chunk)
            else if (chunk !== null && cut > 0) {
              to.push(chunk.subarray(0, cut))
              chunks.push(chunk.subarray(cut))
            } else if (!to.destroyed) to.push(chunk)
          }
        }
        if (line.ends.every(({ destroyed }) => destroyed)) lines.delete(line)
      }
    },
    /** The server has ended. A crashed node does not even close its connections. */
    abandon(isSilent: boolean): void {
      for (const { ends } of lines) if (!isSilent) ends[0]?.destroy()
      lines.clear()
    },
    /** Only the guests' ends, so the server still gets what they had sent. */
    reset(): void {
      for (const { ends } of lines) ends[0]?.destroy()
    },
  }
}
