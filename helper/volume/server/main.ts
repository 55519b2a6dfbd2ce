/**
 * The program of a peer pod's disk server: `node server.cjs FOLDER NAME [BYTES]`. It runs in an
 * ordinary pod on the stock Node.js image, and so imports no package.
 * @module
 */
import { once } from 'node:events'
import { writeSync } from 'node:fs'
import { createServer, type Socket } from 'node:net'
import { setTimeout as sleep } from 'node:timers/promises'
import { DISK_SERVER_PORT } from '../../../policy/volume-device.ts'
import { growDisk, lockClaim, prepareClaim } from './claim.ts'
import { addGarbage, CONNECTION_BYTES, countingGarbage } from './garbage.ts'
import { describeFailure, ServerRefusal } from './refusal.ts'
import { createDiskServer } from './serve.ts'
import { openStore, type Store } from './store.ts'

/** A refused guest asks again every second. */
const REPEAT_LOG_MS = 10_000
/** Kubernetes expands a claim's file system some time after its request has changed. */
const GROW_MS = 5000

function log(event: string, fields: object): void {
  process.stdout.write(`${JSON.stringify({ time: new Date().toISOString(), event, ...fields })}\n`)
}

function fail(error: unknown): never {
  writeSync(2, `${describeFailure(error)}\n`)
  process.exit(1)
}

async function keepGrowing(grow: () => Promise<boolean>, store: Store): Promise<never> {
  let lastFailure = ''
  for (;;) {
    await sleep(GROW_MS)
    try {
      if (await grow()) log('grown', { bytes: store.lease().diskBytes })
    } catch (error) {
      const failure = describeFailure(error)
      if (failure !== lastFailure) log('not-grown', { failure })
      lastFailure = failure
    }
  }
}

async function main([folder, name, size, ...others]: readonly string[]): Promise<void> {
  if (!folder || !name || !/^\d{1,15}$/.test(size ?? '0') || others.length > 0)
    throw new ServerRefusal('usage', 'the arguments are not FOLDER NAME [BYTES]')
  // A container's first process ignores a signal for which it has no listener.
  const stopped = once(process, 'SIGTERM')
  await lockClaim(folder)
  const requested = size === undefined ? undefined : Number(size)
  await prepareClaim(folder, requested)
  const store = countingGarbage(await openStore(folder))
  const grow = (): Promise<boolean> => growDisk(folder, requested, store)
  // A failure is reported by the next attempt.
  await grow().catch(() => undefined)
  const loggedMs = new Map<string, number>()
  const server = await createDiskServer({
    name,
    store,
    now: () => performance.now(),
    onFailure: fail,
    onHello({ purpose }, verdict, socket) {
      const kind = `${purpose} ${verdict}`
      const isRepeated = performance.now() - (loggedMs.get(kind) ?? -Infinity) < REPEAT_LOG_MS
      if (kind === 'renew ok' || isRepeated) return
      loggedMs.set(kind, performance.now())
      log('guest', { purpose, verdict, peer: (socket as Socket).remoteAddress })
    },
  })
  const listener = createServer({ noDelay: true }, server.accept).listen(DISK_SERVER_PORT)
  listener.on('connection', () => addGarbage(CONNECTION_BYTES))
  await once(listener, 'listening')
  log('listening', { name, bytes: store.lease().diskBytes })
  void keepGrowing(grow, store)
  await stopped
  server.stop()
  // An app that is stopped together with its server still has to write its files.
  while (server.hasGuest()) await sleep(200)
  process.exit(0)
}

main(process.argv.slice(2)).catch(fail)
