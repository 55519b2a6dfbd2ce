/**
 * Keeps a guest connected to its disk server. Once a guest has had the disk, it only ever resumes, and
 * the server lets it do so only if nobody else has had the disk since. So two guests never write.
 * @module
 */
import type { Duplex } from 'node:stream'
import { refusalOf, VolumeError, type VolumeRefusal } from '../status.ts'
import { type Signers, shakeHands } from './dial.ts'
import type { Server } from './locate.ts'
import type { Purpose, Verdict } from './wire.ts'

/** Each renewal raises the server's counter, by which the guest recognizes an older snapshot. */
export const RENEW_MS = 2000
/** Without a renewal for this long, a connection counts as dead. */
export const SILENCE_MS = 15_000
export const RETRY_MS = 1000
/** A process that waits for a disk cannot be killed, so without a limit its pod could never end. */
export const GIVE_UP_MS = 15 * 60_000
/** A server whose writes fail accepts connections too. So only one that lasts ends an outage. */
export const STABLE_MS = 60_000

/** It outlives a restart of the unit, and ends with the VM. */
export type LinkState = {
  /** In hex. */
  session: string
  /** From the last accepted hello. */
  held?: { counter: number; generation: number }
  /** Final for this VM. */
  lost?: VolumeRefusal
}

export type Connection = { isUsable(): Promise<boolean>; close(): Promise<void> }

export type LinkPorts<Socket extends Duplex> = {
  now(): number
  save(state: LinkState): void
  /** @throws VolumeError if the guest lacks its key or another prerequisite */
  prepare(): Promise<Signers>
  locate(): Promise<Server>
  connect(server: Server): Socket
  /** Gives the socket to the kernel, which repeats every request that has had no reply. */
  attach(socket: Socket, bytes: number): Promise<Connection>
  /** Stops the volume's containers, and fails all waiting and later requests. Idempotent. */
  unplug(): Promise<void>
  /** `undefined` once the disk is connected. */
  report(problem: VolumeRefusal | undefined): void
}

/** @returns A function that takes one step. */
export function createLink<Socket extends Duplex>(
  initial: LinkState,
  ports: LinkPorts<Socket>,
): () => Promise<void> {
  let state = initial
  let live: { server: Server; connection: Connection; bytes: number; sinceMs: number } | undefined
  let [askedMs, acceptedMs] = [-Infinity, -Infinity]
  let outageMs = state.held && ports.now()

  function update(change: Partial<LinkState>): void {
    state = { ...state, ...change }
    ports.save(state)
  }

  async function ask(server: Server, purpose: Purpose, signers: Signers) {
    const { session, held } = state
    const socket = ports.connect(server)
    const { verdict, counter, generation, bytes } = await shakeHands(
      socket,
      server.disk,
      {
        purpose,
        session: Buffer.from(session, 'hex'),
        counter: held?.counter ?? 0,
        generation: held?.generation,
      },
      signers,
    )
    if (verdict !== 'ok') {
      const refusal = explain(verdict, server.disk, held !== undefined)
      if (held !== undefined) update({ lost: refusal })
      throw new VolumeError(refusal.code, refusal.message)
    }
    update({ held: { counter, generation } })
    acceptedMs = ports.now()
    return { socket, bytes }
  }

  async function connect(): Promise<void> {
    const signers = await ports.prepare()
    const server = await ports.locate()
    const { socket, bytes } = await ask(server, state.held ? 'resume' : 'take', signers)
    live = { server, connection: await ports.attach(socket, bytes), bytes, sinceMs: ports.now() }
    ports.report(undefined)
  }

  async function disconnect(): Promise<void> {
    const { connection } = live ?? {}
    live = undefined
    outageMs ??= ports.now()
    await connection?.close()
  }

  async function maintain({ server, connection, bytes, sinceMs }: NonNullable<typeof live>) {
    if (!(await connection.isUsable()) || ports.now() - acceptedMs > SILENCE_MS)
      return await disconnect()
    if (ports.now() - sinceMs > STABLE_MS) outageMs = undefined
    if (!isDue(RENEW_MS)) return
    const renewed = await ask(server, 'renew', await ports.prepare()).catch(() => undefined)
    // The kernel learns the disk's size with each connection.
    if (renewed !== undefined && renewed.bytes > bytes) await disconnect()
  }

  function isDue(intervalMs: number): boolean {
    if (ports.now() - askedMs < intervalMs) return false
    askedMs = ports.now()
    return true
  }

  async function step(): Promise<void> {
    if (state.lost !== undefined) {
      ports.report(state.lost)
      await disconnect()
      return await ports.unplug()
    }
    if (live !== undefined) return await maintain(live)
    if (outageMs !== undefined && ports.now() - outageMs > GIVE_UP_MS) {
      ports.report({ code: 'unreachable', message: 'the disk has not worked for 15 minutes' })
      await ports.unplug()
      outageMs = undefined
    }
    if (isDue(RETRY_MS)) await connect()
  }

  return () =>
    step().catch((error) => {
      if (state.held !== undefined) outageMs ??= ports.now()
      ports.report(state.lost ?? refusalOf(error, 'unreachable'))
    })
}

function explain(verdict: Exclude<Verdict, 'ok'>, disk: string, hasHeld: boolean): VolumeRefusal {
  if (verdict === 'in-use' && !hasHeld)
    return { code: verdict, message: `another pod uses ${disk}` }
  if (verdict === 'wrong-key' && !hasHeld)
    return { code: verdict, message: `${disk} belongs to another app or volume name` }
  return verdict === 'superseded'
    ? { code: verdict, message: `another pod has taken ${disk} from this one` }
    : { code: 'disk-replaced', message: `the claim of ${disk} was replaced or restored` }
}
