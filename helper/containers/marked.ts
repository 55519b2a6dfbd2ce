/** What the container guard reads from a marked container's spec, and changes in its process. Pure. @module */
import { markerOf } from '../../policy/container-guard.ts'
import {
  type GuardedContainer,
  type GuardTable,
  listFilledVariables,
} from '../../policy/guard-table.ts'
import { splitPolicy } from '../../policy/read/rego.ts'
import { fillText } from './fill.ts'
import type { OciProcess, OciSpec } from './messages.ts'
import { Refusal } from './refusal.ts'

export type MarkedContainer = GuardedContainer & { name: string }
/** Values by the secret's name. */
export type Secrets = ReadonlyMap<string, string>

/** @throws Refusal */
export function findMarked(table: GuardTable | undefined, { process }: OciSpec): MarkedContainer {
  for (const [name, entry] of table ?? [])
    if (process.args[0] === markerOf(name)) return { ...entry, name }
  throw new Refusal('its command has no marker that the release lists')
}

/** Removes the marker, and fills the variables that the policy pins as empty or with placeholders. @throws Refusal */
export function unmarkProcess(
  process: OciProcess,
  marked: MarkedContainer,
  secrets: Secrets,
): OciProcess {
  const { name: container, variables } = marked
  const [marker, ...args] = process.args
  if (marker !== markerOf(container) || args.length === 0)
    throw new Refusal('a command lacks the marker of', [container])
  const env = [...process.env]
  // The last entry of a name counts. Only what the agent sent is read, so no secret is searched.
  const indexOf = (name: string): number =>
    process.env.findLastIndex((variable) => variable.startsWith(`${name}=`))
  for (const entry of listFilledVariables(marked)) {
    const [prefix, at] = [`${entry.variable}=`, indexOf(entry.variable)]
    const template = process.env[at]?.slice(prefix.length)
    if (template === undefined) throw new Refusal('it has no variable', [entry.variable])
    env[at] = prefix + fillText(template, entry, secrets)
  }
  for (const { name, secret } of variables) {
    const at = indexOf(name)
    if (env[at] !== `${name}=`) throw new Refusal('it has no empty variable', [name])
    const value = requireSecret(secrets, secret)
    // kata-agent would log such a variable with its value.
    if (value.includes('\0')) throw new Refusal('there is a NUL byte in', [name])
    env[at] = `${name}=${trimVariable(value)}`
  }
  return { ...process, args, env }
}

/** kata-agent trims each variable like this before Kata 4.4. A secret must not change with the guest. */
export const trimVariable = (value: string): string =>
  value.replace(/^\p{White_Space}+/u, '').replace(/(?<!\p{White_Space})\p{White_Space}+$/u, '')

/** @throws Refusal */
export function requireSecret(secrets: Secrets, name: string): string {
  const value = secrets.get(name)
  if (value === undefined) throw new Refusal('the helper did not supply', [name])
  return value
}

/** Whether the policy may admit a container on the root file system of another image. */
export function admitsImageSwap(rego: string): boolean {
  const data = splitPolicy(rego)?.data
  return data?.ok !== true || data.value.image_swap !== undefined
}

/** The image annotation that the policy checked: see `engine` in rules.rego. @throws Refusal */
export function findImage({ annotations }: OciSpec): string {
  const isCrio = Boolean(annotations?.['io.kubernetes.cri-o.ContainerType'])
  const key = isCrio ? 'io.kubernetes.cri-o.ImageName' : 'io.kubernetes.cri.image-name'
  const image = annotations?.[key] ?? ''
  if (!/@sha256:[0-9a-f]{64}$/.test(image)) throw new Refusal('there is no image digest in', [key])
  return image
}
