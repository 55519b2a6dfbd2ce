/**
 * `helper serve`. Reads the pod's configuration from the initdata, starts to obtain the identity
 * (`identity/cache.ts`) and opens the socket at once. An early request waits for the identity.
 *
 * The modules that read the chain are large, so they are loaded while the socket already listens.
 * @module
 */
import { chmod, lstat, mkdir, unlink } from 'node:fs/promises'
import type { Server } from 'node:http'
import { connect, type Server as NetServer } from 'node:net'
import { dirname } from 'node:path'
import { brokerPort } from '../../policy/judge/guest-settings.ts'
import { HELPER_SOCKET } from '../../sdk/client/endpoint.ts'
import type { DoctorReport } from '../../sdk/client/types.ts'
import { configInvalid, type EigenxError } from '../../sdk/errors.ts'
import { type CdhRefusal, createBrokerApp } from '../broker/app.ts'
import { findInitdata, waitForInitdata } from '../config/find-initdata.ts'
import { type PodConfig, parsePod, requirePinnedConfig } from '../config/initdata-file.ts'
import { makePodFolder, podSocketOf } from '../containers/pod-socket.ts'
import { waitForGuard } from '../containers/required.ts'
import { type App, createAppServer } from '../http.ts'
import { createAttempts } from '../identity/attempts.ts'
import {
  CDH_WAIT_MS,
  createIdentityCache,
  type IdentityCache,
  type IdentityState,
} from '../identity/cache.ts'
import type { Attester } from '../keys/attest.ts'
import { createRsaKeys, type RsaKeys } from '../keys/rsa-keys.ts'
import { createQuorumCache } from '../quorum/round.ts'
import type { QuorumCache } from '../quorum/types.ts'
import { createVolumeKeyApp } from '../volume/keys.ts'
import { readVolumeStatus } from '../volume/status.ts'
import { createHelperApp, type HelperAppDeps } from './app.ts'
import { listenOnLoopback, type PortWarning } from './loopback-port.ts'
import { withSecretsRoute } from './secrets-route.ts'

/** Longest path that fits a `sockaddr_un`. */
const MAX_SOCKET_PATH = 107
/** How many refused requests of the Confidential Data Hub (CDH) `/health` lists, newest first. */
const MAX_CDH_REFUSALS = 10

type HelperLog = (
  level: 'info' | 'warn' | 'error',
  event: string,
  fields?: Readonly<Record<string, string | number>>,
) => void

export type HelperOptions = {
  socketPath?: string
  /** Permission bits of the socket: the access control of the API. @default 0o600 */
  socketMode?: number | undefined
  /** Loopback port for containers that cannot mount the socket; 0 picks one; absent means none. */
  port?: number | undefined
  /** File descriptor of an already listening socket, used instead of opening `port`. */
  portSocket?: number | undefined
  /**
   * Loopback port of the key broker (KBS) for the CDH. @default the one in `kbc.url` of the pod's
   * cdh.toml
   */
  kbsPort?: number | undefined
  /** Unix socket for `helper volume`. It is opened only if the pod has a volume. */
  volumeSocket?: string | undefined
  /** The file that shows that the guest runs the container guard. @default its CDI file */
  guardFile?: string | undefined
  /** Replaces `attestation.aa_url`, for the simulator. */
  aaUrl?: string | undefined
  /** Where to look for initdata. `anchored.ts` verifies the document against the launch digest. */
  initdataPaths?: readonly string[] | undefined
  /** Wait until the initdata exists, instead of failing. */
  waitForInitdata?: boolean | undefined
  /** Refuse an initdata whose eigenx.toml has another SHA-256 (hex). */
  configSha256?: string | undefined
  version: string
  log: HelperLog
}

export type RunningHelper = {
  socketPath: string
  port: number | undefined
  state: () => IdentityState
  stop(): Promise<void>
}

/**
 * @throws EigenxError CONFIG_INVALID, INITDATA_INVALID when the pod's configuration is unusable or
 *   the socket cannot be opened
 */
export async function startHelper(options: HelperOptions): Promise<RunningHelper> {
  const { socketPath = HELPER_SOCKET } = options
  const pod = await loadPod(options)
  const services = startServices(pod, options)

  const servers: Server[] = []
  const addServer = (app: App): Server => {
    const server = createAppServer(app)
    servers.push(server)
    return server
  }
  const stop = async (): Promise<void> => {
    services.identity.stop()
    services.rsa.stop()
    await Promise.all(servers.map(closeServer))
  }

  try {
    const port = await openListeners(pod, { ...options, socketPath }, services, addServer)
    return { socketPath, port, state: services.identity.state, stop }
  } catch (error) {
    await stop()
    throw error
  }
}

async function loadPod(options: HelperOptions): Promise<PodConfig> {
  const { log } = options
  if (options.waitForInitdata) log('info', 'waiting-for-initdata')
  const find = options.waitForInitdata ? waitForInitdata : findInitdata
  const pod = parsePod(await find(options.initdataPaths))

  if (options.configSha256 !== undefined) requirePinnedConfig(pod, options.configSha256)
  if (options.aaUrl !== undefined) pod.config.attestation.aaUrl = options.aaUrl
  for (const warning of pod.config.warnings) log('warn', 'config-warning', { warning })
  return pod
}

/** What all of the helper's sockets and ports share. */
type Services = Omit<HelperAppDeps, 'carrier' | 'rsa' | 'hubRefusals'> & {
  rsa: RsaKeys
  hubRefusals: CdhRefusal[]
}

function startServices(pod: PodConfig, options: HelperOptions): Services {
  const { log, version } = options
  const cache = createQuorumCache()
  const identity = startObtainingIdentity(pod, cache, options)

  // The key broker adds the CDH requests that it refuses; `/health` and the doctor read them.
  const hubRefusals: CdhRefusal[] = []
  const servesVolume = options.volumeSocket !== undefined && pod.config.volume !== undefined
  const volumeStatus = servesVolume ? readVolumeStatus : undefined

  return {
    identity,
    rsa: createRsaKeys(),
    attest: createLazyAttester(pod),
    doctor: createDoctor(pod, { identity, hubRefusals, volumeStatus }),
    allowSocketGet: pod.config.allowSocketGet,
    requestSession: async (publicPem) => {
      const { requestSession } = await import('../identity/obtain.ts')
      await waitForGuard(pod.config, options.guardFile)
      return await requestSession(pod, publicPem, cache)
    },
    version,
    hubRefusals,
    volumeStatus,
    log: (event, fields) => log('info', event, fields),
  }
}

function startObtainingIdentity(
  pod: PodConfig,
  cache: QuorumCache,
  { log, guardFile }: HelperOptions,
): IdentityCache {
  const obtain = createAttempts(pod, cache, guardFile)
  return createIdentityCache({
    obtain: async (signal) => {
      const identity = await obtain(signal)
      log('info', 'granted', { receipts: identity.receipts.join(' ') })
      return identity
    },
    onAttempt: (state) => logAttempt(log, state),
  })
}

function createLazyAttester(pod: PodConfig): Attester {
  let attester: Promise<Attester> | undefined
  return async (identity, data) => {
    attester ??= import('../keys/attest.ts').then(({ createAttester }) => createAttester(pod))
    return (await attester)(identity, data)
  }
}

/** Concurrent requests share one diagnosis: it queries the Attestation Agent and the network. */
function createDoctor(
  pod: PodConfig,
  {
    identity,
    hubRefusals,
    volumeStatus,
  }: Pick<Services, 'identity' | 'hubRefusals' | 'volumeStatus'>,
): () => Promise<DoctorReport> {
  const readHealth = () => ({ ...identity.state(), hubRefusals, volume: volumeStatus?.() })
  const diagnose = async (): Promise<DoctorReport> => {
    const { reportOnHelper } = await import('../doctor/run.ts')
    const { healthy, findings } = await reportOnHelper(pod, readHealth)
    const { examineVolumeSupport } = await import('../volume/network/support.ts')
    return { healthy, findings: [...findings, ...(await examineVolumeSupport())] }
  }

  let diagnosis: Promise<DoctorReport> | undefined
  return () => {
    diagnosis ??= diagnose().finally(() => {
      diagnosis = undefined
    })
    return diagnosis
  }
}

/** @returns The API's loopback port, if the options ask for it. */
async function openListeners(
  pod: PodConfig,
  options: HelperOptions & { socketPath: string },
  services: Services,
  addServer: (app: App) => Server,
): Promise<number | undefined> {
  const { log, socketPath, socketMode = 0o600, volumeSocket } = options
  const warn: PortWarning = (event, fields) => log('warn', event, fields)
  const createApp = (carrier: HelperAppDeps['carrier']) => createHelperApp({ ...services, carrier })
  await prepareSocket(socketPath)

  // The key broker (KBS) opens first: a guest image's systemd unit waits only for the API's socket,
  // and the broker must be ready by then.
  const kbsPort = options.kbsPort ?? brokerPort(pod.initdata.data)
  if (kbsPort !== undefined) {
    const broker = addServer(createBroker(services, log))
    const kbs = await listenOnLoopback(broker, { port: kbsPort }, warn)
    log('info', 'listening', { kbs })
  }

  // With `helper_access`, the listed containers get their own socket, and the port serves no keys.
  const restrictsAccess = pod.config.containerGuard?.helperAccess !== undefined
  if (restrictsAccess) await listenForContainers(addServer(createApp('pod-socket')), socketPath)

  const socketApp = withSecretsRoute(createApp('socket'), pod.initdata, services.identity)
  await listenOnSocket(addServer(socketApp), socketPath, socketMode)
  log('info', 'listening', { socket: socketPath })

  const { volume } = pod.config
  if (volume !== undefined && volumeSocket !== undefined) {
    await prepareSocket(volumeSocket)
    const volumeApp = createVolumeKeyApp(volume, services.identity)
    await listenOnSocket(addServer(volumeApp), volumeSocket, 0o600)
  }

  if (options.port === undefined) return undefined
  const server = addServer(createApp(restrictsAccess ? 'health-port' : 'loopback'))
  const port = await listenOnLoopback(server, { port: options.port, fd: options.portSocket }, warn)
  log('info', 'listening', { port })
  return port
}

function createBroker({ identity, hubRefusals }: Services, log: HelperLog): App {
  return createBrokerApp({
    identity: () => identity.get(CDH_WAIT_MS),
    onRefusal: (refusal) => {
      hubRefusals.unshift(refusal)
      hubRefusals.splice(MAX_CDH_REFUSALS)
      log('info', 'resource-refused', refusal)
    },
  })
}

/** Only listed containers have this socket mounted. Its mode lets them run as any user. */
async function listenForContainers(server: Server, socketPath: string): Promise<void> {
  const path = podSocketOf(socketPath)
  makePodFolder(socketPath)
  await prepareSocket(path)
  await listenOnSocket(server, path, 0o666)
}

function logAttempt(log: HelperLog, state: IdentityState): void {
  const { attempts } = state
  if (state.status === 'ready') log('info', 'identity-ready', { attempts })
  else if (state.status === 'retrying')
    log('warn', 'identity-refused', { attempts, code: state.code, message: state.message })
}

/** Checks the socket's folder, and removes a stale socket left by a crash, but no other file. */
export async function prepareSocket(path: string): Promise<void> {
  if (!path.startsWith('/') || Buffer.byteLength(path) > MAX_SOCKET_PATH)
    throw unusable(`must be an absolute path of at most ${MAX_SOCKET_PATH} bytes`)

  const folder = dirname(path)
  await mkdir(folder, { recursive: true, mode: 0o700 }).catch((cause: unknown) => {
    throw unusable('is in a folder that cannot be made', cause)
  })
  const { mode } = await lstat(folder)
  // Without the sticky bit, others could replace the socket in a folder that they may write to.
  const isWritableByOthers = (mode & 0o022) !== 0
  const isSticky = (mode & 0o1000) !== 0
  if (isWritableByOthers && !isSticky) throw unusable('is in a folder that others may write to')

  const found = await lstat(path).catch(() => undefined)
  if (found === undefined) return
  if (!found.isSocket()) throw unusable('is taken by something that is not a socket')
  if (await isListening(path)) throw unusable('is in use by another helper')
  await unlink(path)
}

export function isListening(path: string): Promise<boolean> {
  return new Promise((resolve) => {
    const socket = connect(path)
    socket.once('connect', () => {
      socket.destroy()
      resolve(true)
    })
    socket.once('error', () => resolve(false))
  })
}

export async function listenOnSocket(server: NetServer, path: string, mode: number): Promise<void> {
  await new Promise<void>((resolve, reject) => {
    server.once('error', (cause) => reject(unusable('cannot be opened', cause)))
    // listen() creates the socket file. This umask keeps others out until the chmod below.
    const previousUmask = process.umask(0o177)
    server.listen({ path }, resolve)
    process.umask(previousUmask)
  })
  await chmod(path, mode)
}

async function closeServer(server: Server): Promise<void> {
  await new Promise<void>((resolve) => {
    server.close(() => resolve())
    server.closeAllConnections()
  })
}

function unusable(problem: string, cause?: unknown): EigenxError<'CONFIG_INVALID'> {
  return configInvalid('socket', `the socket path ${problem}`, { cause })
}
