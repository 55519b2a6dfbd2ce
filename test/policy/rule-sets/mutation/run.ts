/** Puts every mutant to the rules, in the state that the agent had at the recorded request. */
import type { JsonObject } from '../../../../policy/json.ts'
import type { Fields } from '../agent-requests.ts'
import { loadAgent } from '../rules-engine.ts'
import { type Change, changesOf, collect, mutantsOf, type Pool } from './mutants.ts'
import { labelFor, listPods } from './pods.ts'
import { pack, unpack } from './protocol.ts'

/** `request` is the kind without "Request"; `pause` creates the pause container, and `link` copies a link. */
export type Admitted = Change & { request: string }

export type MutationRun = {
  mutants: number
  /** The kinds of request of which a mutant or the original was admitted. */
  kinds: Set<string>
  admitted: Admitted[]
}

function nameOf(kind: string, request: Fields): string {
  const type = Object(request.OCI).Annotations?.['io.katacontainers.pkg.oci.container_type']
  if (Number(request.file_mode) >> 12 === 0o12) return 'link'
  return type === 'pod_sandbox' ? 'pause' : kind.replace(/Request$/, '')
}

const isRoot = (request: Fields): boolean =>
  Object(Object(request.OCI).Process ?? request.process).User?.UID === 0

const listedIn = (data: JsonObject, key: string): string[] =>
  Object(data.containers).flatMap((container: Fields) => container[key] ?? [])

/** What the checks of a field depend on besides the field: the user, the release, or the kind of file. */
function contextOf(request: Fields, data: JsonObject, id: string): string {
  if (/Capabilities|User|fs_group/.test(id)) return String(isRoot(request))
  if (id.includes('.Env[')) return String(listedIn(data, 'overridden_env').length > 0)
  return String(Number(request.file_mode) >> 12)
}

/** Adds what the release says about a changed variable or group, so that the list can depend on it. */
function annotate({ field, change }: Change, request: Fields, data: JsonObject): Change {
  const listed = (key: string) => listedIn(data, key)
  const item = change.slice(1)
  if (field.endsWith('.AdditionalGids') && change.startsWith('+') && isRoot(request))
    return { field, change: `${change} as root` }
  if (field.endsWith('.Env') && listed('overridden_env').includes(item))
    return { field, change: `${change} (overridden)` }
  if (field.endsWith('.Env') && listed('open_env').includes(item.replace(/=.*/s, '')))
    return { field, change: `${change} (filled)` }
  return { field, change: field === 'file_mode' ? `=0${Number(item).toString(8)}` : change }
}

export async function runMutants(): Promise<MutationRun> {
  const boot = await loadAgent()
  const pods = listPods()
  const pool: Pool = new Map()
  for (const { data, requests } of pods)
    for (const { kind, request } of requests) collect(pool, kind, unpack(request), labelFor(data))

  const tried = new Set<string>()
  const seen = new Set<string>()
  const kinds = new Set<string>()
  const admitted = new Map<string, Admitted>()
  for (const { group, only, data, requests, kata } of pods) {
    const agent = boot(data, kata)
    const label = labelFor(data)
    for (const { kind, request } of requests) {
      const isAdmitted = agent.admits(kind, request)
      // The mutants of a denied request can be genuine ones, so those of admitted requests stand for them.
      if (!isAdmitted && kinds.has(kind)) continue
      const original = unpack(request)
      const name = nameOf(kind, request)
      // Pause containers differ only in their sysctls, and copies of one kind only in their names.
      const like = `${group} ${name} ${contextOf(request, data, '')} ${Object.keys(Object(request.OCI).Linux?.Sysctl ?? {})}`
      const isNew = !seen.has(like) || !['pause', 'CopyFile', 'link'].includes(name)
      seen.add(like)
      for (const { id, make } of isNew ? mutantsOf(kind, original, pool, label) : []) {
        const key = `${group} ${name} ${isAdmitted} ${contextOf(request, data, id)} ${id}`
        if (tried.has(key) || only?.test(id) === false) continue
        tried.add(key)
        const mutant = make()
        if (!agent.admits(kind, pack(mutant))) continue
        kinds.add(kind)
        const made = nameOf(kind, mutant)
        for (const change of changesOf(kind, original, mutant, label)) {
          const one = { request: made, ...annotate(change, mutant, data) }
          admitted.set(JSON.stringify(one), one)
        }
      }
      if (agent.ask(kind, request)) kinds.add(kind)
    }
  }
  return { mutants: tried.size, kinds, admitted: [...admitted.values()] }
}
