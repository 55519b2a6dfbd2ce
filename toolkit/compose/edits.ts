/** What a command can tell about the private files of a Compose app without converting it. Pure. @module */
import { parseUtf8 } from '../../sdk/bytes.ts'
import { unlessRefused } from '../../sdk/errors.ts'
import { decodeText } from '../../sdk/node/text.ts'
import type { OpenVariables } from '../secrets/variables.ts'
import { parseDotenv } from './dotenv.ts'
import type { Lock, LockedSecret } from './lock.ts'
import type { Entry } from './project.ts'
import { dotenvNameOf, fileOrigin, type Source, variableOrigin } from './sources.ts'
import { SyntaxFault } from './yaml.ts'

type Values = ReadonlyMap<string, string>

/** Stands for a variable of an earlier `env_file`, which only a conversion knows. */
const UNKNOWN = '\0'

export const findSecret = ({ secrets }: Lock, origin: string): LockedSecret | undefined =>
  secrets.find(({ origins }) => origins.includes(origin))

/** The variables of `.env`, with the values that are sealed. */
export const sealedDotenv = ({ secrets }: Lock, sealed: Values): Map<string, string> =>
  new Map(
    secrets.flatMap(({ name, origins }) =>
      origins.flatMap((origin) => {
        const [variable, value] = [dotenvNameOf(origin), sealed.get(name)]
        return variable === undefined || value === undefined ? [] : [[variable, value] as const]
      }),
    ),
  )

/** @returns The secrets and variables in which the file differs; `undefined` if that is unknown. */
export function listEditedSecrets(
  lock: Lock,
  { id, variables, isRaw = false }: Source,
  entry: Entry,
  { values, isOld }: OpenVariables,
): string[] | undefined {
  if (entry.kind !== 'file') return undefined
  const differs = (origin: string, value: string | undefined): string[] => {
    const { name, isSetByName } = findSecret(lock, origin) ?? {}
    if (name === undefined || values.get(name) === value || value?.includes(UNKNOWN)) return []
    return isSetByName && isOld(name, value ?? '') ? [] : [name]
  }
  const whole = differs(fileOrigin(id), parseUtf8(entry.bytes))
  if (variables === undefined) return whole
  const dotenv = sealedDotenv(lock, values)
  const found = unlessRefused(() => {
    try {
      return parseDotenv(decodeText(entry.bytes, id), {
        outer: (name) => dotenv.get(name),
        earlier: { get: () => UNKNOWN },
        isRaw,
      })
    } catch (fault) {
      if (fault instanceof SyntaxFault) return undefined
      throw fault
    }
  })
  if (found === undefined) return undefined
  const edited = variables.flatMap((name) =>
    found.has(name) ? differs(variableOrigin(name, id), found.get(name)) : name,
  )
  // A new name may be the end of a key, so it stays out of messages.
  const isExtended = [...found.keys()].some((name) => !variables.includes(name))
  const all = [...whole, ...edited, ...(isExtended ? ['its list of variables'] : [])]
  const isUncertain = [...found.values()].some((value) => value.includes(UNKNOWN))
  return all.length === 0 && isUncertain ? undefined : all
}

/**
 * The texts that are sealed whole, with the new values of their parts.
 * @param changed - By name. A text that is not made of its sealed parts, as after `secrets set`, stays.
 */
export function rebuildTexts(
  { secrets }: Lock,
  sealed: Values,
  changed: Values,
): Map<string, string> {
  const rebuilt = new Map<string, string>()
  for (const { name, parts = [] } of secrets) {
    const old = sealed.get(name) ?? ''
    let [before, after] = ['', '']
    for (const part of parts) {
      const isText = typeof part === 'number'
      const text = isText
        ? old.slice(before.length, before.length + part)
        : (sealed.get(part) ?? '')
      before += text
      after += isText ? text : (changed.get(part) ?? text)
    }
    if (before === old && after !== old && !changed.has(name)) rebuilt.set(name, after)
  }
  return rebuilt
}
