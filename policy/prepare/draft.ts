/** Derives the policy's data, the guest's files and the findings from a rewritten pod. @module */

import { GUARD_TABLE } from '../container-guard.ts'
import { finding } from '../findings.ts'
import type { JsonObject } from '../json.ts'
import { opensSecrets } from '../judge/guest-settings.ts'
import { readHelperConfig } from '../judge/helper-config.ts'
import { EIGENX_POLICY_FORMAT } from '../read/eigenx-data.ts'
import { normalizeSysctl } from '../read/sysctls.ts'
import type { Finding } from '../types.ts'
import type { ClaimRecord } from './claims.ts'
import type { PreparedContainer } from './container.ts'
import { checkSealedVariables, reportDeniedLogs } from './container-guard.ts'
import { inlineVariables } from './environment.ts'
import { checkCredentials, guestFiles, REGISTRY_CREDENTIALS } from './guest-config.ts'
import { HELPER_NEEDS } from './helper.ts'
import { planHelperAccess, reportBrokerSecrets } from './helper-access.ts'
import { findHostScripts } from './host-scripts.ts'
import { describeHosts, reportUnpinnedHosts, withoutGuardAliases } from './hosts.ts'
import type { PrepareInput, ToolkitInput } from './input.ts'
import { MAX_HELPER_CONFIG } from './limits.ts'
import { formatGuardTable } from './marker.ts'
import { markPlaceholders } from './persistent-volume.ts'
import { planVolumes } from './plan-volumes.ts'
import type { Manifest, ManifestEdit } from './pod.ts'
import { allContainers, mapContainers, type Pod } from './pod-spec.ts'
import { planPorts } from './ports.ts'
import { type Refuse, WHOLE_FILE } from './refusals.ts'
import { isSealed } from './resources.ts'
import { type RewrittenPod, rewritePod } from './rewrite-pod.ts'
import { describeVolume } from './volume-table.ts'
import type { PolicyMount } from './volumes.ts'

/** The parts of a release; invalid if anything was refused. */
export type Draft = {
  /** With the pod as it is to be deployed. */
  manifest: Manifest
  edits: readonly ManifestEdit[]
  /** Further objects for the manifest's file. */
  added: readonly object[]
  claim: ClaimRecord | undefined
  files: PrepareInput['files']
  containers: readonly PreparedContainer[]
  app: PreparedContainer | undefined
  data: JsonObject
  sealed: readonly { path: string; value: string }[]
  findings: readonly Finding[]
}

export function draftRelease(parsed: Manifest, input: ToolkitInput, refuse: Refuse): Draft {
  const rewritten = rewritePod(parsed, input, refuse)
  const { unmarkedPod: pod, volume, containers, app, guard } = rewritten
  const hasGuardedStart = guard.request === 'marker'
  const guest = planGuest(parsed, rewritten, input, refuse)
  const { files, sealed, volumes } = guest
  const deployed = new Map(containers.map((item) => [item.name, item.deployed]))
  const final = mapContainers(withoutGuardAliases(volumes.pod), (item) => {
    const container = { ...item, ...deployed.get(item.name) }
    return hasGuardedStart ? inlineVariables(parsed, container) : container
  })
  const entries = containers.map(({ name, data }) => {
    const mounts = volumes.mounts.get(name) ?? []
    return { ...data, mounts: volume ? markPlaceholders(volume, name, mounts, refuse) : mounts }
  })
  const imageCount = new Set(containers.map(({ imageDigest }) => imageDigest)).size
  const allowsReading = input.allowLogs === true || (input.logsTo ?? []).length > 0
  const allowsSwap = imageCount > 1 && (hasGuardedStart || input.allowImageSwap === true)
  return {
    manifest: { ...parsed, pod: final },
    edits: volume?.edits ?? [],
    added: volume?.server?.objects ?? [],
    claim: volume?.claim,
    files,
    containers,
    app,
    sealed,
    data: {
      ...policyData(pod, entries, allowsReading),
      shared_scratch: volumes.isShared,
      ...(allowsSwap && { image_swap: true }),
    },
    findings: listFindings(rewritten, guest, input, { imageCount, allowsReading, allowsSwap }),
  }
}

/** The guest's files, and the plans from which their tables were written. */
type GuestPlan = Pick<Draft, 'files' | 'sealed'> & {
  volumes: ReturnType<typeof planVolumes>
  ports: ReturnType<typeof planPorts>
  volumeFindings: readonly Finding[]
  guarded: Parameters<typeof formatGuardTable>[0] | undefined
  hasCredentials: boolean
}

function planGuest(
  parsed: Manifest,
  rewritten: RewrittenPod,
  input: ToolkitInput,
  refuse: Refuse,
): GuestPlan {
  const {
    unmarkedPod: pod,
    configOf,
    volume,
    guard,
    markerPlan,
    containers,
    hasSidecar,
  } = rewritten
  const hasGuardedStart = guard.request === 'marker'
  const sealed = containers.flatMap(({ name, env }) =>
    Object.entries(env).flatMap(([variable, value]) =>
      isSealed(value) ? [{ path: `${name}.env.${variable}`, value }] : [],
    ),
  )
  const encrypted = allContainers(pod).filter((item) => configOf(item)?.isEncrypted === true)
  if (hasSidecar) for (const { path } of sealed) refuse('sealed-for-hub', path)
  if (hasSidecar && !Object.hasOwn(input.files, 'cdh.toml'))
    for (const { name } of encrypted) refuse('encrypted-for-hub', `${name}.image`)
  const hasCredentials = input.resources?.includes(REGISTRY_CREDENTIALS) === true
  const broker = !hasSidecar && (sealed.length > 0 || encrypted.length > 0)
  const table =
    volume &&
    describeVolume(volume, containers, {
      create: input.volumeCreate !== false,
      configOf,
      usesImageOwners: input.usesImageOwners === true,
    })
  const given = {
    ...guestFiles({ broker, credentials: hasCredentials && !hasSidecar }),
    ...input.files,
  }
  const opensSealed = opensSecrets(given) || (broker && sealed.length > 0)

  const hosts = hasGuardedStart && input.pinHosts === true ? describeHosts(pod, refuse) : ''
  const volumes = planVolumes(
    { ...parsed, pod: markerPlan?.pod ?? pod },
    configOf,
    opensSealed,
    refuse,
    markerPlan?.pin,
    hosts !== '',
  )
  const guarded = markerPlan?.tableOf(volumes.pod)
  const ports = planPorts({ ...parsed, pod }, input, configOf, refuse)
  const tables = [
    table?.toml,
    guard.toml,
    ports.toml,
    planHelperAccess(rewritten, volumes, input, refuse),
    hosts,
    guarded && formatGuardTable(guarded, refuse),
  ]
  const files = appendTables(given, tables.join(''), refuse)
  const volumeFindings = [...(volume?.findings ?? []), ...(table?.findings ?? [])]
  return { files, sealed, volumes, ports, volumeFindings, guarded, hasCredentials }
}

type HostPermissions = { imageCount: number; allowsReading: boolean; allowsSwap: boolean }

function listFindings(
  { unmarkedPod: pod, containers, unmarkedContainers, hasSidecar, guard }: RewrittenPod,
  { files, volumes, ports, volumeFindings, guarded, hasCredentials }: GuestPlan,
  input: ToolkitInput,
  { imageCount, allowsReading, allowsSwap }: HostPermissions,
): Finding[] {
  const hasGuardedStart = guard.request === 'marker'
  const unpinnedMounts = (name: string): PolicyMount[] =>
    (volumes.mounts.get(name) ?? []).filter(
      ({ destination }) =>
        !guarded?.get(name)?.mounts.some((pin) => pin.destination === destination),
    )
  return [
    ...containers.flatMap((container) => container.findings),
    ...containers.flatMap((container) =>
      checkSealedVariables(pod, container, guard.request === 'device', hasGuardedStart),
    ),
    ...(allowsReading ? [] : [reportDeniedLogs(pod, hasSidecar, hasGuardedStart)]),
    ...ports.findings,
    ...reportBrokerSecrets(pod, files, input),
    ...reportUnpinnedHosts(pod, containers, guarded, input.pinHosts === true),
    ...volumes.findings,
    ...volumeFindings,
    ...(imageCount > 1 && !allowsSwap
      ? [finding('SEVERAL_IMAGES', 'pod.yaml#spec.containers', imageCount)]
      : []),
    ...unmarkedContainers.flatMap((item) => findHostScripts(item, unpinnedMounts(item.name))),
    ...(hasSidecar ? HELPER_NEEDS : []),
    ...(hasCredentials ? checkCredentials(files, hasSidecar) : []),
  ]
}

function appendTables(
  files: PrepareInput['files'],
  tables: string,
  refuse: Refuse,
): PrepareInput['files'] {
  const written = readHelperConfig(files)
  if (written.volume !== undefined) refuse('volume-table', WHOLE_FILE)
  if (written[GUARD_TABLE] !== undefined) refuse('guard-table', WHOLE_FILE)
  const config = files['eigenx.toml']
  if (tables !== '' && `${config}${tables}`.length > MAX_HELPER_CONFIG)
    refuse('guard-table-size', WHOLE_FILE, tables.length, MAX_HELPER_CONFIG)
  return config === undefined ? files : { ...files, 'eigenx.toml': config + tables }
}

function policyData(pod: Pod, containers: readonly JsonObject[], allowLogs: boolean): JsonObject {
  // kubelet adds the API server's variables in any case.
  const links = pod.enableServiceLinks === false ? 'kubernetes_links' : 'service_links'
  return {
    format: EIGENX_POLICY_FORMAT,
    containers,
    env_patterns: ['hostname', links],
    sysctls: Object.fromEntries(
      (pod.securityContext?.sysctls ?? []).map(({ name, value }) => [normalizeSysctl(name), value]),
    ),
    request_defaults: { ReadStreamRequest: allowLogs },
  }
}
