/** Gives a disk to one guest at a time. The server sees only ciphertext, and is not trusted. @module */
import { randomBytes } from 'node:crypto'
import type { Duplex } from 'node:stream'
import { receive } from '../network/receive.ts'
import {
  encodeAnswer,
  encodeGreeting,
  HELLO_BYTES,
  type Hello,
  NONCE_BYTES,
  parseHello,
  type Verdict,
} from '../network/wire.ts'
import { decide } from './lease.ts'
import type { Store } from './store.ts'
import { allocateBuffers, transmit } from './transmit.ts'

/** A newcomer gets the disk once the lease's guest has been silent for this long. */
export const LEASE_MS = 30_000
/** Connections that have not been accepted. A further one evicts the oldest. */
export const MAX_WAITING = 64

export type ServerOptions = {
  /** `POD.NAMESPACE` */
  name: string
  store: Store
  now(): number
  onHello(hello: Hello, verdict: Verdict, socket: Duplex): void
  /** The claim has failed, so the state of its files is unknown. The server must end. */
  onFailure(error: unknown): void
}

type Applicant = { hello: Hello; greetedAt: number }

export type DiskServer = {
  accept(socket: Duplex): void
  hasGuest(): boolean
  /** Admits no new guest from now on: the next server may have another claim. */
  stop(): void
}

export async function createDiskServer(options: ServerOptions): Promise<DiskServer> {
  const { name, store, now, onHello, onFailure } = options
  const buffers = allocateBuffers()
  /** With the hello of each that has sent one. */
  const waiting = new Map<Duplex, Applicant | undefined>()
  let current: { socket: Duplex; ended: Promise<void> } | undefined
  /** After a restart, the guest of the last lease has the first turn. */
  let heardMs = now()
  let isOwned = false
  let isAdmitting = false
  let isStopping = false

  const isLeased = (): boolean => now() - heardMs < LEASE_MS
  const onRequest = (): void => {
    heardMs = now()
  }

  async function updateOwnership(): Promise<void> {
    isOwned ||= store.lease().counter > 0 && (await store.isLabelled())
  }

  async function evaluate({ hello, greetedAt }: Applicant): Promise<Verdict> {
    if (isStopping && hello.purpose === 'take') return 'in-use'
    await updateOwnership()
    return decide(store.lease(), hello, { isOwned, isLeased: isLeased(), greetedAt })
  }

  async function admit(socket: Duplex, applicant: Applicant): Promise<void> {
    const { hello } = applicant
    let verdict = await evaluate(applicant)
    const carriesData = hello.purpose !== 'renew'
    if (verdict === 'ok' && carriesData) {
      // No write of an earlier connection may land after one of this connection.
      current?.socket.destroy()
      await current?.ended
      // One of those writes may have been the label.
      verdict = await evaluate(applicant)
    }
    const { diskBytes, counter } = store.lease()
    if (verdict === 'ok') {
      await store.setLease({ ...hello, counter: counter + 1 })
      heardMs = now()
    }
    onHello(hello, verdict, socket)
    const shown = verdict === 'ok' ? counter + 1 : 0
    const answer = encodeAnswer({ verdict, counter: shown, bytes: diskBytes })
    if (verdict !== 'ok' || !carriesData) return void socket.end(answer, () => socket.destroy())
    waiting.delete(socket)
    socket.write(answer)
    current = { socket, ended: transmit(socket, { store, buffers, onRequest, onFailure }) }
  }

  /** One at a time. After a failure it admits nobody. */
  async function admitWaiting(): Promise<void> {
    if (isAdmitting) return
    isAdmitting = true
    for (;;) {
      const [socket, applicant] = [...waiting].find(([, one]) => one !== undefined) ?? []
      if (socket === undefined || applicant === undefined) break
      waiting.set(socket, undefined)
      await admit(socket, applicant)
    }
    isAdmitting = false
  }

  async function greet(socket: Duplex): Promise<void> {
    const lease = store.lease()
    const generation = isOwned ? lease.generation : undefined
    const greeting = encodeGreeting(name, randomBytes(NONCE_BYTES), { generation })
    socket.write(greeting)
    const hello = parseHello(await receive(socket, Buffer.alloc(HELLO_BYTES)), greeting)
    if (hello === undefined || !waiting.has(socket)) return void socket.destroy()
    waiting.set(socket, { hello, greetedAt: lease.counter })
    admitWaiting().catch(onFailure)
  }

  await updateOwnership()
  return {
    accept(socket) {
      const [oldest] = waiting.keys()
      if (oldest !== undefined && waiting.size >= MAX_WAITING) waiting.delete(oldest.destroy())
      waiting.set(socket, undefined)
      socket.on('error', () => undefined).on('close', () => waiting.delete(socket))
      greet(socket).catch(() => socket.destroy())
    },
    stop() {
      isStopping = true
    },
    hasGuest: () => current?.socket.destroyed === false && isLeased(),
  }
}
