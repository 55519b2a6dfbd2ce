/** Releases pods with the real command, and puts what containerd makes of them to their policy. @module */
import { statfsSync } from 'node:fs'
import { mkdir, readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { INITDATA_ANNOTATION } from '../../policy/initdata/parse.ts'
import { parseAnnotation } from '../../policy/initdata/short-form.ts'
import { splitPolicy } from '../../policy/read/rego.ts'
import type { Initdata } from '../../policy/types.ts'
import { utf8ToBytes } from '../../sdk/bytes.ts'
import { findDrift } from '../../toolkit/release/drift/check.ts'
import { asFromKata43 } from '../policy/rule-sets/agent-requests.ts'
import { loadAgent } from '../policy/rule-sets/rules-engine.ts'
import { type Files, readerOf } from '../toolkit/release/kit.ts'
import type { Cluster } from './cluster.ts'
import type { Runtimes } from './components.ts'
import { type Container, onNode } from './containerd.ts'
import { createContainer, createSandbox, type Host, type Request } from './kata-shim.ts'

const TMPFS_MAGIC = 0x01_02_19_94
let rules: ReturnType<typeof loadAgent> | undefined

/** runc under Kata's name and with its annotations, so that a released manifest applies as it is. */
export const RUNC_AS_KATA: Runtimes = {
  'kata-remote': {
    runtime_type: 'io.containerd.runc.v2',
    pod_annotations: ['io.katacontainers.*'],
    container_annotations: ['io.kubernetes.container.terminationMessage*'],
  },
}

/** Runs `release prepare` on the node's network, where the registry is. @returns The release folder. */
export async function prepare(
  cluster: Cluster,
  cli: string,
  {
    name,
    yaml,
    config,
    settings,
  }: Record<'name' | 'yaml' | 'config', string> & { settings?: string },
  ...flags: string[]
): Promise<string> {
  const at = (file: string) => join(cluster.folder, name, file)
  await mkdir(at(''))
  await writeFile(at('pod.yaml'), yaml)
  await writeFile(at('eigenx.toml'), config)
  if (settings !== undefined) await writeFile(at('eigenx.release.toml'), settings)
  const files = [at('pod.yaml'), '--config', at('eigenx.toml'), '--out', at('release')]
  await cluster.runClient([process.execPath, cli, 'release', 'prepare', ...files, ...flags])
  return at('release')
}

export const readRelease = (folder: string): Promise<string> =>
  readFile(join(folder, 'pod.yaml'), 'utf8')

/** The fields that `release status --check --manifest` names in the output of kubectl. */
export async function driftOf(folder: string, output: string | Pod): Promise<string[]> {
  const files: Files = { output: typeof output === 'string' ? output : JSON.stringify(output) }
  for (const name of ['initdata.toml', 'release.json', 'pod.yaml'])
    files[`release/${name}`] = await readFile(join(folder, name))
  const { findings } = await findDrift(readerOf(files), 'release', { manifest: 'output' })
  return findings.map(({ path }) => path.slice(path.indexOf('#') + 1))
}

/** As Kata gets it: from the sandbox's spec. */
export function initdataOf([sandbox]: readonly Container[]): Initdata {
  return parseAnnotation(utf8ToBytes(sandbox?.spec.annotations[INITDATA_ANNOTATION] ?? ''))
}

/** The parts of a Kubernetes Pod that are read here. */
export type Pod = {
  metadata: { name: string; uid: string; namespace: string; labels?: Record<string, string> }
  spec: { initContainers?: { name: string; restartPolicy?: string }[] }
  status: { podIP: string; hostIP: string; conditions?: { type: string; status: string }[] }
}

export const isReady = ({ status }: Pod): boolean =>
  status.conditions?.some((one) => one.type === 'Ready' && one.status === 'True') === true

/** The requests that start the pod. Its volumes must still be on the node. */
export function agentRequests(
  cluster: Cluster,
  pod: Pod,
  containers: readonly Container[],
): Request[] {
  const host: Host = {
    resolve: (path) => onNode(cluster, path),
    isTmpfs: (path) => statfsSync(onNode(cluster, path)).type === TMPFS_MAGIC,
  }
  return containers.flatMap((container, index) => {
    const { id, name } = container
    const request = { container_id: id }
    const hasEnded =
      pod.spec.initContainers?.some((one) => one.name === name && !one.restartPolicy) ||
      containers.slice(index + 1).some((later) => later.name === name)
    return [
      ...(name === undefined ? [createSandbox(container)] : []),
      ...createContainer(container, host),
      { kind: 'StartContainerRequest', request },
      ...(hasEnded ? [{ kind: 'RemoveContainerRequest', request }] : []),
    ]
  })
}

/** @returns What the compiled rules deny, with the policy data of `initdata`. */
export async function denials(initdata: Initdata, requests: readonly Request[]): Promise<string[]> {
  const data = splitPolicy(initdata.data['policy.rego'] ?? '')?.data
  if (data?.ok !== true) throw new Error('the initdata has no policy data')
  rules ??= loadAgent()
  const boot = await rules
  return (['4.1', '4.3'] as const).flatMap((kata) => {
    const agent = boot(data.value, kata)
    return requests.flatMap(({ kind, request: older }) => {
      const request = kata === '4.3' ? asFromKata43(older) : older
      if (agent.ask(kind, request)) return []
      const reason = kind === 'CreateContainerRequest' ? agent.reason(request) : request.path
      return `Kata ${kata}, ${kind}: ${reason ?? 'denied'}`
    })
  })
}
