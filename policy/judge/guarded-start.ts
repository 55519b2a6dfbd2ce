/** Whether a pod's policy enforces its guarded start, and which findings the guard then resolves. @module */
import { GUARD_TABLE, MARKER_ROOT, markerOf } from '../container-guard.ts'
import { createFindings, finding, quote } from '../findings.ts'
import { type GuardTable, listFilledVariables, readGuardTable } from '../guard-table.ts'
import { findCovered, findMisnested, findReplaceable, isUnmountable } from '../mount-path.ts'
import { hostFiles } from '../read/eigenx-data.ts'
import { type PodPolicyContainer as Container, readPodPolicy } from '../read/policy-data.ts'
import { DATA_PATH } from '../read/shape.ts'
import type { Finding, Initdata, PolicyAnalysis } from '../types.ts'
import { variableName } from '../variable.ts'

const PATH = `eigenx.toml#${GUARD_TABLE}.containers`
/** The first of our rule sets that pins the whole image annotation, which the guard pulls. */
const FIRST_RULE_SET = 5

/**
 * The findings of an initdata, without IMAGE_SWAP and those about pinned mounts if known rules pin
 * each container's own marker in every command. Anything less resolves nothing.
 * @param maxPolicy - A policy with more characters is not compared with the guard's table.
 */
export function applyGuardedStart(
  data: Initdata['data'],
  analysis: PolicyAnalysis | undefined,
  findings: readonly Finding[],
  maxPolicy: number = Number.POSITIVE_INFINITY,
): readonly Finding[] {
  const table = readGuardTable(data)
  const hasMarker = analysis?.containers.some(({ args }) => args[0]?.startsWith(MARKER_ROOT))
  if (table === undefined && hasMarker !== true) return findings
  if ((data['policy.rego'] ?? '').length > maxPolicy)
    return [...findings, finding('GUARD_NOT_ENFORCED:large', PATH)]
  const containers = readContainers(data, analysis)
  if (table === undefined || !containers?.every((one) => isGuarded(one, table)))
    return [...findings, finding('GUARD_NOT_ENFORCED', PATH)]
  const pinned = new Set<string>()
  // A long list of findings is cut, and pinned mounts may have filled it.
  const listed = new Set(findings.flatMap(({ code, path }) => (isHostMount(code) ? path : [])))
  const cutOff = createFindings()
  containers.forEach(({ name, mounts }, index) => {
    const pins = new Set(table.get(name)?.mounts.map(({ destination }) => destination))
    for (const [at, { kind, destination }] of mounts.entries()) {
      const path = `${DATA_PATH}.containers[${index}].mounts[${at}]`
      if (pins.has(destination)) pinned.add(path)
      else if (pinned.size === 0 || listed.has(path)) continue
      else if (kind === 'files') cutOff.push(hostFiles(path, destination))
      else if (kind === 'file') cutOff.push(finding('HOST_FILE', path, quote(destination)))
    }
  })
  const isResolved = ({ code, path }: Finding): boolean =>
    code === 'IMAGE_SWAP' || code === 'GUARD_REQUIRED' || (isHostMount(code) && pinned.has(path))
  return [
    ...findings.filter((one) => !isResolved(one)),
    ...cutOff.list(),
    finding('GUARDED_START', PATH),
  ]
}

const isHostMount = (code: string): boolean => code === 'HOST_FILE' || code === 'HOST_FILES'

function readContainers(
  data: Initdata['data'],
  analysis?: PolicyAnalysis,
): Container[] | undefined {
  const { name, version } = analysis?.rules ?? {}
  if (name !== 'eigenx-tee' || !(Number(version) >= FIRST_RULE_SET)) return undefined
  const all = readPodPolicy(data)?.containers
  // Distinct names bound an operator's work: each repetition would check the same pinned files again.
  return new Set(all?.map((one) => one.name)).size === all?.length ? all : undefined
}

function isGuarded({ name, args, exec, env, mounts }: Container, table: GuardTable): boolean {
  const entry = table.get(name)
  if (entry === undefined) return false
  const [variables, names] = [new Set(env), new Set(env.map(variableName))]
  const copied = new Set(
    mounts.flatMap(({ kind, destination }) =>
      kind === 'files' || kind === 'file' ? destination : [],
    ),
  )
  const pinned = entry.mounts.map(({ destination }) => destination)
  const destinations = mounts.map(({ destination }) => destination)
  return (
    [args, ...exec].every(([first]) => first === markerOf(name)) &&
    entry.variables.every((variable) => variables.has(`${variable.name}=`)) &&
    listFilledVariables(entry).every(({ variable }) => names.has(variable)) &&
    pinned.every((destination) => copied.has(destination)) &&
    (pinned.length === 0 ||
      (!destinations.some(isUnmountable) &&
        findReplaceable(pinned, [...copied]).length === 0 &&
        findMisnested(pinned, destinations).length === 0 &&
        findCovered(entry.mounts, [...copied]).length === 0))
  )
}
