/** Checks, as the guard will, that each secret is allowed where a pod fills it in. Pure. @module */
import { pathInContainer, readGuardTable } from '../../../policy/guard-table.ts'
import {
  fillPlaces,
  findPlaces,
  fitsPlace,
  MAX_FILLED_LENGTH,
  type PlaceholderSite,
  placeholderOf,
  type Template,
} from '../../../policy/placeholders.ts'
import { readPodPolicy } from '../../../policy/read/policy-data.ts'
import type { Initdata } from '../../../policy/types.ts'
import type { FileContents } from '../../chain/disclosed-files.ts'

/** `undefined` for a secret that does not exist, or that the user cannot read. */
type ReadValue = (secret: string) => string | undefined

const RULES: Readonly<Record<PlaceholderSite['allows'], string>> = {
  nothing: 'That place allows no value.',
  word: 'That place may be inside a URL, so it allows only letters, digits, _ and -, with no - at the start, and no empty value.',
  base64:
    'That place allows only letters, digits and _-.+/=, with no - at the start, and no empty value.',
}

/** The texts that the guard's table lists. A file that `files` lacks is empty. */
export function listTemplates(data: Initdata['data'], files: FileContents): Template[] {
  const table = readGuardTable(data)
  if (![...(table?.values() ?? [])].some(({ filled }) => filled !== undefined)) return []
  return (readPodPolicy(data)?.containers ?? []).flatMap(({ name: container, env }) => {
    const { mounts = [], filled = [] } = table?.get(container) ?? {}
    const contents = new Map(
      mounts.flatMap((mount) =>
        mount.files.map((file) => [
          pathInContainer(mount, file),
          'sha256' in file ? files.get(file.sha256) : undefined,
        ]),
      ),
    )
    return filled.map((entry): Template => {
      if ('file' in entry) {
        const text = contents.get(entry.file)?.toString('latin1') ?? ''
        return { container, kind: 'file', name: entry.file, text }
      }
      const prefix = `${entry.variable}=`
      const text = env.findLast((one) => one.startsWith(prefix))?.slice(prefix.length) ?? ''
      return { container, kind: 'variable', name: entry.variable, text }
    })
  })
}

/** @returns One message for each secret and text that the guard would refuse. None quotes a value. */
export function findMisfits(templates: readonly Template[], readValue: ReadValue): string[] {
  const messages = templates.flatMap(({ kind, name, text }) => {
    const advice =
      kind === 'file'
        ? 'store the whole file as one secret, and write sealed.NAME as the whole file. In a Compose app, instead write the value into the file, and list the file under "secrets"'
        : 'store the whole value as one secret, and write sealed.NAME as the whole variable'
    const misfits = findPlaces(text, kind).filter((place) => {
      const value = readValue(place.secret)
      return value !== undefined && !fitsPlace(place, value)
    })
    if (
      misfits.length === 0 &&
      'isTooLong' in fillPlaces(text, kind, (one) => readValue(one) ?? 'x')
    )
      return `With its secrets, ${name} would be longer than ${MAX_FILLED_LENGTH[kind]} bytes. Use shorter values, or fewer placeholders.`
    return misfits.map(
      ({ secret, allows }) =>
        `The value of ${secret} could change the text around ${placeholderOf(secret)} in ${name}, so the container would not start. ${RULES[allows]} Choose another value, such as the output of "openssl rand -hex 32". Or ${advice}.`,
    )
  })
  return [...new Set(messages)]
}
