/**
 * A machine of a devnet that boots pods: the simulated firmware, the Attestation Agent on it, and
 * the helper inside the pod as a process of its own.
 *
 * As on bare metal, the firmware puts the initdata's digest into HOST_DATA (on TDX: MRCONFIGID)
 * when the host launches a pod, before any guest code runs. With `anchored: false` that field stays zero. In
 * a cloud it always does, and the guest extends PCR 8 of its TPM instead.
 * @module
 */
import { mkdir, rm, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { NITRO_TPM_VARIABLE } from '../../certs/agent/nitro-tpm.ts'
import { readHelperAccess } from '../../policy/helper-access.ts'
import { encodeInitdata } from '../../policy/initdata/parse.ts'
import type { Initdata } from '../../policy/types.ts'
import type { Cleanup } from '../../sdk/node/cleanup.ts'
import { type AttestationAgent, startAttestationAgent } from './aa.ts'
import type { Launch } from './certificates.ts'
import { type Program, startProgram } from './program.ts'
import { fitsSocket, LONGEST_SOCKET, makeTemporarySocketFolder } from './socket-path.ts'
import type { Vendor } from './vendor.ts'

export type LaunchOptions = {
  /** The initdata in the pod, which the helper and the operators read. */
  initdata: Initdata
  /**
   * The initdata at launch. A value other than `initdata` simulates a host that swaps it.
   */
  launchedWith?: Initdata
  /** The launch holds the digest. @default true */
  anchored?: boolean
  /** The host may debug the guest, and so read its memory. */
  debug?: boolean
  measurement?: Launch['measurement']
  /** @default a path in the devnet's folder, if that is short enough */
  socketPath?: string
  /** The helper's loopback port; 0 picks one. @default none, or 0 with `helper_access` */
  port?: number | undefined
}

export type Pod = {
  socketPath: string
  /** The URL of the helper's loopback port, if the pod has one. */
  url?: string | undefined
  /** The URL of the KBS for the guest's CDH. */
  brokerUrl: string
  initdata: Initdata
  helper: Program
  stop: () => Promise<void>
}

export type Machine = {
  agent: AttestationAgent
  /** On AWS, the stand-in for `nitro-tpm-attest`. */
  nitroTpmProgram?: string | undefined
  /** Starts a pod's helper, and resolves once its socket exists. One pod at a time. */
  boot: (options: LaunchOptions) => Promise<Pod>
}

export type MachineInput = {
  vendor: Vendor
  cliPath: string
  folder: string
  cleanup: Cleanup
  /** Of the Attestation Agent. */
  port: number
}

export async function startMachine(input: MachineInput): Promise<Machine> {
  const { vendor } = input
  let launch: Launch | undefined
  const launched = (): Launch => {
    if (launch === undefined) throw new Error('no pod was launched')
    return launch
  }
  const agent = await startAttestationAgent({
    tee: vendor.agentTee,
    port: input.port,
    getEvidence: async (reportData) => vendor.attest(launched(), reportData),
  })
  input.cleanup.add(agent.stop)
  const tpm = await vendor.startTpm?.(input.folder, launched)
  if (tpm !== undefined) input.cleanup.add(tpm.stop)
  const env = tpm?.env ?? {}
  let booted = 0
  return {
    agent,
    nitroTpmProgram: env[NITRO_TPM_VARIABLE],
    boot: async (options) => {
      booted++
      const { launchedWith = options.initdata, anchored = true, debug = false } = options
      launch = {
        debug,
        measurement: options.measurement,
        digest: anchored ? launchedWith.digest : new Uint8Array(),
      }
      // A production release names no Attestation Agent, and this machine's is not on the usual port.
      const namesAgent = options.initdata.data['eigenx.toml']?.includes('aa_url') === true
      const flags = namesAgent ? [] : ['--aa-url', agent.url]
      // An unlisted container gets the port's refusal.
      const port = options.port ?? (readHelperAccess(options.initdata.data) ? 0 : undefined)
      const pod = await startPod(
        input,
        { ...options, flags, port },
        join(input.folder, `pod-${booted}`),
        env,
      )
      input.cleanup.add(pod.stop)
      return pod
    },
  }
}

/** The pod's own folder, or a temporary folder if the pod's is too deep for a socket. */
async function placeSockets({ cleanup }: MachineInput, podFolder: string): Promise<string> {
  if (fitsSocket(join(podFolder, LONGEST_SOCKET))) return podFolder
  const folder = await makeTemporarySocketFolder('eigenx-pod-')
  cleanup.add(() => rm(folder, { recursive: true, force: true }))
  return folder
}

async function startPod(
  input: MachineInput,
  options: LaunchOptions & { flags: readonly string[] },
  folder: string,
  env: Readonly<Record<string, string>>,
): Promise<Pod> {
  await mkdir(folder, { recursive: true, mode: 0o700 })
  const initdataPath = join(folder, 'initdata')
  // In the encoding of the annotation and of /run/peerpod/initdata.
  await writeFile(initdataPath, encodeInitdata(options.initdata.toml))
  const socketPath = options.socketPath ?? join(await placeSockets(input, folder), 'eigenx.sock')
  const helper = startProgram({
    name: 'helper',
    command: process.execPath,
    // Several devnets run side by side, so the broker is not where cdh.toml says.
    args: [
      input.cliPath,
      'helper',
      'serve',
      '--kbs',
      '0',
      '--initdata',
      initdataPath,
      '--socket',
      socketPath,
      ...options.flags,
      ...(options.port === undefined ? [] : ['--port', String(options.port)]),
      // The simulator runs no containers, so there is nothing to guard. Earlier helpers lack the flag.
      ...(Buffer.from(options.initdata.toml).includes('container_guard')
        ? ['--guard-file', initdataPath]
        : []),
    ],
    cwd: folder,
    env,
  })
  const stop = () => helper.stop()
  try {
    const port = await helper.waitFor((line) => /"kbs":(\d+)/.exec(line)?.[1])
    await helper.waitFor((line) => line.includes('"socket"') || undefined)
    const brokerUrl = `http://127.0.0.1:${port}`
    const url =
      options.port === undefined
        ? undefined
        : `http://127.0.0.1:${await helper.waitFor((line) => /"port":(\d+)/.exec(line)?.[1])}`
    return { socketPath, url, brokerUrl, initdata: options.initdata, helper, stop }
  } catch (error) {
    await stop()
    throw error
  }
}
