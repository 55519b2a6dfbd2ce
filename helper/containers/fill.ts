/** Fills a marked container's secrets into a variable or file that the guard's table lists. Pure. @module */
import type { FilledText } from '../../policy/guard-table.ts'
import { fillPlaces } from '../../policy/placeholders.ts'
import { Refusal } from './refusal.ts'

/** The host reads a refusal, so it says nothing about the value but that it does not fit. @throws Refusal */
export function fillText(
  template: string,
  entry: FilledText,
  secrets: ReadonlyMap<string, string>,
): string {
  const [kind, name] =
    'file' in entry ? (['file', entry.file] as const) : (['variable', entry.variable] as const)
  const filled = fillPlaces(template, kind, (secret) =>
    entry.secrets.includes(secret) ? secrets.get(secret) : undefined,
  )
  if ('text' in filled) return filled.text
  if ('isTooLong' in filled) throw new Refusal('its secrets are too long for', [name])
  throw new Refusal(`the secret ${filled.misfit.secret} is not allowed inside`, [name])
}
