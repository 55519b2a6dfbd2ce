/**
 * Which of the host's new permissions need `--allow-host`. Pure.
 *
 * A permission that the manifest asks for needs the flag only with `strict`. An option of
 * `release prepare` that a checkout has lost always needs the flag.
 *
 * Logs, log recipients, exec probes and image swaps never do: they exist only through an option of
 * `release prepare`, which is the consent. Nor does a new volume, whose data no release has protected.
 * `release prepare` refuses a volume in a host's folder.
 * @module
 */

import type { EigenxConfig } from '../../../helper/config/eigenx-toml.ts'
import { readGuardTable } from '../../../policy/guard-table.ts'
import { HELPER_CONTAINER, INITDATA_FOLDER } from '../../../policy/prepare/helper.ts'
import { STRONG_CAPABILITIES } from '../../../policy/read/eigenx-data.ts'
import {
  type PodPolicy,
  type PodPolicyContainer,
  readPodPolicy,
} from '../../../policy/read/policy-data.ts'
import type { Initdata } from '../../../policy/types.ts'
import { permissionName } from '../../chain/changes.ts'
import { needs } from '../../chain/confirmations.ts'
import { fingerprint, type ReleaseInfo } from '../../chain/release-info.ts'
import { findReferences } from '../../secrets/references.ts'
import {
  type Consents,
  codeOf,
  type HostAccess,
  idsInAnyContainer,
  NO_IMAGE_SWAP,
  UNGUARDED,
} from './host-access.ts'

/**
 * One variable, path or capability, of a container or of the pod as a whole. Unlike the id of a `HostAccess`, it does
 * not change with a finding's wording, the order of containers or the other names of a list.
 */
export type Permission = {
  code: string
  id: string
  /** Ids of wider permissions that include it. */
  includedIn: readonly string[]
  /** It counts only against a record with this id: a new or renamed container has none. */
  container?: string
}

type Candidate = {
  config: EigenxConfig
  initdata: Initdata
  hostAccess: readonly HostAccess[]
  permissions: readonly Permission[] | undefined
  /** Codes that an option of `release prepare` has allowed. */
  allowHost: readonly string[]
  images: readonly string[]
}

/** What the manifest grants. `undefined` for a policy with other rules than ours. */
export function listPermissions(initdata: Initdata): Permission[] | undefined {
  const policy = readPolicy(initdata)
  if (policy === undefined) return undefined
  const ofContainers = policy.containers.flatMap((one) => {
    const container = idOf('CONTAINER', one.name)
    return [
      ...permissionsOf(one, ''),
      { code: 'CONTAINER', id: container, includedIn: [], container },
      ...permissionsOf(one, `${one.name} `).map((permission) => ({ ...permission, container })),
    ]
  })
  const links = [idOf('ENV_PATTERN', 'service_links')]
  const patterns = policy.env_patterns.map((name) =>
    permissionOf('ENV_PATTERN', name, name === 'kubernetes_links' ? links : []),
  )
  return [...new Map([...patterns, ...ofContainers].map((one) => [one.id, one])).values()]
}

/** @param scope - Precedes each name. */
function permissionsOf(
  { name, open_env, boot_values, capabilities, mounts }: PodPolicyContainer,
  scope: string,
): Permission[] {
  const all = (code: string, names: readonly string[]): Permission[] =>
    names.map((one) => permissionOf(code, scope + one))
  return [
    ...all('ENV_OPEN', open_env),
    ...all('BOOT_VALUES', Object.keys(boot_values)),
    ...all(
      'CONTAINER_PRIVILEGED',
      capabilities.filter((one) => STRONG_CAPABILITIES.includes(one)),
    ),
    ...mounts.flatMap(({ kind, destination: path }) => {
      // `--with-helper` is the consent to the one folder that its sidecar needs.
      if (name === HELPER_CONTAINER && path === INITDATA_FOLDER) return []
      const wider = foldersOf(path).map((folder) => idOf('HOST_FILES', scope + folder))
      // A mount by subPath has either kind, depending on whether the pod has sealed variables.
      if (kind === 'files')
        return permissionOf('HOST_FILES', scope + path, [...wider, idOf('HOST_FILE', scope + path)])
      return kind === 'file' ? permissionOf('HOST_FILE', scope + path, wider) : []
    }),
  ]
}

/**
 * The codes of the permissions that the candidate's manifest adds.
 * @param before - The record of the release that the candidate would replace.
 */
function findGrown(before: ReleaseInfo, candidate: Candidate): string[] {
  const { initdata, permissions = [], hostAccess } = candidate
  const { host, permissions: held } = before
  if (host === undefined) return []
  const accesses = withoutHelper(hostAccess, initdata)
  const grown =
    held === undefined
      ? [...new Set(permissions.map(({ code }) => code))].filter((code) =>
          hasGrown(code, host, accesses),
        )
      : permissions
          .filter(({ container }) => container === undefined || held.includes(container))
          .filter(({ id, includedIn }) => ![id, ...includedIn].some((one) => held.includes(one)))
          .map(({ code }) => code)
  return [...new Set(grown)]
}

export function findUnasked(before: ReleaseInfo, candidate: Candidate): Consents {
  const { config, initdata, allowHost, images } = candidate
  const { host } = before
  if (host === undefined) return new Map()
  const unasked = new Map(
    findGrown(before, candidate).map((code) => [
      code,
      {
        remedy: 'undo that change of the manifest',
        ...needs('host-permission', permissionName(code)),
      },
    ]),
  )
  const keep = (code: string, line: string): void => {
    const remedy = `write ${line} under [prepare] in eigenx.release.toml`
    unasked.set(code, { remedy, ...needs('lost-option', permissionName(code)) })
  }
  const hadSwap = host.some((id) => codeOf(id) === 'IMAGE_SWAP')
  if (hadSwap && images.length > 1 && readPolicy(initdata)?.image_swap !== true)
    keep(NO_IMAGE_SWAP, 'allow_image_swap = true')
  const wasClosed =
    before.volume?.name === config.volume?.name && !host.some((id) => codeOf(id) === 'BLANK_VOLUME')
  if (wasClosed && config.volume?.create) keep('BLANK_VOLUME', 'volume_create = false')
  const hasSealed = findReferences(initdata.data['policy.rego'] ?? '').length > 0
  if (before.guard === true && config.containerGuard === undefined && hasSealed)
    keep(UNGUARDED, 'guarded_start = true, require_guard = true or logs_to')
  for (const code of allowHost) unasked.delete(code)
  return unasked
}

function readPolicy({ data }: Initdata): PodPolicy | undefined {
  const policy = readPodPolicy(data)
  const table = readGuardTable(data)
  // The host cannot change the files of a pinned mount.
  const containers = (policy?.containers ?? []).map((one) => {
    const pinned = table?.get(one.name)?.mounts.map(({ destination }) => destination) ?? []
    return { ...one, mounts: one.mounts.filter(({ destination }) => !pinned.includes(destination)) }
  })
  return policy && { ...policy, containers }
}

function withoutHelper(accesses: readonly HostAccess[], initdata: Initdata): HostAccess[] {
  const containers = readPolicy(initdata)?.containers ?? []
  const index = containers.findIndex(({ name }) => name === HELPER_CONTAINER)
  const mount = containers[index]?.mounts.findIndex((one) => one.destination === INITDATA_FOLDER)
  return accesses.filter(({ path }) => !path.endsWith(`containers[${index}].mounts[${mount}]`))
}

/** Records of 0.3.1 and earlier have only ids of findings, so a changed one may be a narrower one. */
function hasGrown(code: string, before: readonly string[], after: readonly HostAccess[]): boolean {
  const count = (kind: string): [added: number, removed: number] => {
    const spellings = after.filter(({ id }) => codeOf(id) === kind).map(idsInAnyContainer)
    const added = spellings.filter((ids) => !ids.some((id) => before.includes(id)))
    const removed = before.filter((id) => codeOf(id) === kind && !spellings.flat().includes(id))
    return [new Set(added.map(([first]) => first)).size, removed.length]
  }
  const [added, removed] = count(code)
  // With its first sealed variable, a pod gets single files in place of a folder.
  return added > removed && !(code === 'HOST_FILE' && count('HOST_FILES')[1] > 0)
}

const idOf = (code: string, name: string): string => fingerprint(`${code} ${name}`).slice(0, 8)

const permissionOf = (code: string, name: string, includedIn: string[] = []): Permission => ({
  code,
  id: idOf(code, name),
  includedIn,
})

/** The path and its ancestors. */
const foldersOf = (path: string): string[] =>
  path.split('/').map((_, end, parts) => parts.slice(0, end + 1).join('/') || '/')
