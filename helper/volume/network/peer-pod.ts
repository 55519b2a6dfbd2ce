/** A peer pod's volume: the link supplies a disk, which the keeper opens like any other. @module */
import { randomBytes } from 'node:crypto'
import { existsSync, mkdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { connect } from 'node:net'
import { dirname } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { DISK_SERVER_PORT } from '../../../policy/volume-device.ts'
import type { VolumeConfig } from '../../config/volume.ts'
import { VOLUME_FOLDER, VOLUME_REFUSAL_FILE } from '../../containers/paths.ts'
import { CDI_FILE, describeCdi } from '../cdi.ts'
import { killContainers } from '../containers.ts'
import type { Guest } from '../keeper.ts'
import type { VolumeAccess } from '../keys.ts'
import { refusalOf, VolumeError, type VolumeRefusal, type VolumeStatus } from '../status.ts'
import { announce } from './announce.ts'
import { deriveSigners, type Signers } from './dial.ts'
import { attachSocket, holdRequests, prepareKernel, unplugDisk } from './kernel.ts'
import { createLink, type LinkState } from './link.ts'
import { hasPodStarted, locateServer } from './locate.ts'
import { SESSION_BYTES } from './wire.ts'

const LINK_FILE = `${VOLUME_FOLDER}/link.json`
const OPENED_FILE = `${VOLUME_FOLDER}/opened`
const STEP_MS = 250
/** Renewals have connections of their own, so only keep-alives cross an idle disk's. */
const TCP = { port: DISK_SERVER_PORT, noDelay: true, keepAlive: true, keepAliveInitialDelay: 5000 }

/** Starts the link. @returns What the keeper is to use in place of `guest`. */
export function startPeerPod(config: VolumeConfig, guest: Guest): Guest {
  const announcer = createAnnouncer(config, guest)
  let state: LinkState = existsSync(LINK_FILE)
    ? JSON.parse(readFileSync(LINK_FILE, 'utf8'))
    : { session: randomBytes(SESSION_BYTES).toString('hex') }
  /** Kept, so that reconnecting does not depend on the helper. */
  let held: { access: VolumeAccess; signers: Signers } | undefined

  async function prepare(): Promise<NonNullable<typeof held>> {
    if (held !== undefined) return held
    if (config.server === undefined)
      throw new VolumeError(
        'no-server',
        'this guest is a podVM, but the release has no disk server',
      )
    await prepareKernel()
    const access = await guest.requestAccess().catch((error) => {
      throw new VolumeError('no-key', refusalOf(error, 'no-key').message)
    })
    held = { access, signers: deriveSigners(access.keys) }
    return held
  }

  const step = createLink(state, {
    now: guest.now,
    save(next) {
      state = next
      replaceSync(LINK_FILE, JSON.stringify(next))
    },
    prepare: async () => (await prepare()).signers,
    locate: () => locateServer(config.server ?? { name: '', perReplica: false }),
    connect: ({ address }) => connect({ ...TCP, host: address }),
    attach: attachSocket,
    async unplug() {
      killContainers()
      await unplugDisk()
    },
    report: announcer.reportLink,
  })

  async function runLink(): Promise<never> {
    // A restart of this unit has ended the last connection.
    await holdRequests()
    while (!hasPodStarted()) await sleep(STEP_MS)
    announcer.start()
    for (;;) {
      await step()
      await sleep(STEP_MS)
    }
  }
  void runLink()

  return {
    ...guest,
    async requestAccess() {
      const { keys } = (await prepare()).access
      // The server knows the owner by this generation, so a new label must have the same.
      const isOwn = ([generation]: [number, unknown]): number =>
        Number(generation === state.held?.generation)
      const create = config.create && !existsSync(OPENED_FILE)
      return {
        config: { ...config, create },
        keys: new Map([...keys].sort((a, b) => isOwn(b) - isOwn(a))),
      }
    },
    async open(...args) {
      writeFileSync(OPENED_FILE, '')
      await guest.open(...args)
    },
    async close() {
      killContainers()
      return await guest.close()
    },
    report: async (status) => announcer.reportKeeper(status),
  }
}

/** Keeps the guard's refusal, the CDI file and the status up to date, even while the keeper waits. */
function createAnnouncer(config: VolumeConfig, guest: Pick<Guest, 'now' | 'report'>) {
  let ofLink: VolumeRefusal | undefined
  let ofKeeper: VolumeStatus = { state: 'waiting' }
  let startedMs = Infinity
  let last: string | undefined
  let reported = Promise.resolve()

  function update(): void {
    const announcement = announce(ofLink, ofKeeper, guest.now() - startedMs)
    const { status, refusal, isDecided } = announcement
    if (JSON.stringify(announcement) === last) return
    if (refusal === undefined) rmSync(VOLUME_REFUSAL_FILE, { force: true })
    else replaceSync(VOLUME_REFUSAL_FILE, refusal)
    // Its folders exist only on the mounted volume, so no container can get an empty one.
    if (isDecided && !existsSync(CDI_FILE)) replaceSync(CDI_FILE, describeCdi(config))
    last = JSON.stringify(announcement)
    reported = reported.then(() => guest.report(status)).catch(() => undefined)
  }

  return {
    start(): void {
      startedMs = guest.now()
      setInterval(update, 1000)
    },
    reportLink(problem: VolumeRefusal | undefined): void {
      ofLink = problem
      update()
    },
    reportKeeper(status: VolumeStatus): void {
      ofKeeper = status
      update()
    },
  }
}

/** Needs no thread of the pool, whose threads can wait for the disk. */
function replaceSync(path: string, text: string): void {
  mkdirSync(dirname(path), { recursive: true })
  writeFileSync(`${path}.new`, text)
  renameSync(`${path}.new`, path)
}
