/** The variables and pinned files of a container in which the guard fills in `${sealed.NAME}`. @module */
import { quote } from '../findings.ts'
import { type FilledText, isMnemonicName } from '../guard-table.ts'
import {
  countPlaceholders,
  findPlaces,
  listPlaceholders,
  placeholderOf,
  type TextKind,
} from '../placeholders.ts'
import { makeEnvironment } from './environment.ts'
import type { Pinner } from './pinned-files.ts'
import type { Manifest } from './pod.ts'
import { type PodContainer, PROBES } from './pod-spec.ts'
import type { Refuse } from './refusals.ts'

/** Whether the guard is to fill a text that has placeholders. Otherwise the text stays as it is. */
export type IsTemplate = (text: string) => boolean

/** Only the manifest's own variables count: an image cannot request a secret. */
export function findFilledVariables(
  manifest: Manifest,
  container: PodContainer,
  isTemplate: IsTemplate,
  refuse: Refuse,
): FilledText[] {
  const { templates } = makeEnvironment(manifest, container, [], () => {})
  const filled = [...templates].filter(([, { text }]) => isTemplate(text))
  return filled.map(([variable, { text, bootReferences, placeholders }]) => {
    const path = `${container.name}.env.${variable}`
    if (bootReferences > 0) refuse('placeholder-at-boot', path)
    // The guard would also fill one that was escaped, or that $(NAME) put together.
    if (countPlaceholders(text) !== placeholders) refuse('placeholder-ambiguous', path)
    for (const field of findReferences(container, variable))
      refuse('placeholder-in-command', `${container.name}.${field}`, variable)
    return { variable, secrets: checkPlaces(text, 'variable', { path, name: variable }, refuse) }
  })
}

/** Reads each text once, however many containers mount it. */
export function createFileFinder(
  { listTemplates }: Pinner,
  isTemplate: IsTemplate,
  refuse: Refuse,
): (container: PodContainer) => FilledText[] {
  const secretsIn = new Map<string, string[]>()
  return ({ name: container, volumeMounts = [] }) =>
    volumeMounts.flatMap(listTemplates).map(({ name, text }) => {
      const place = { path: `${container}.volumeMounts`, name }
      const secrets =
        secretsIn.get(text) ?? (isTemplate(text) ? checkPlaces(text, 'file', place, refuse) : [])
      secretsIn.set(text, secrets)
      return { file: name, secrets }
    })
}

/** The fields in which kubelet would replace `$(NAME)` with the unfilled text. */
function findReferences(container: PodContainer, name: string): string[] {
  const commands = [
    ['command', container.command] as const,
    ['args', container.args] as const,
    ...PROBES.map((key) => [key, container[key]?.exec?.command] as const),
  ]
  return commands.flatMap(([field, words]) =>
    words?.some((word) => word.replaceAll('$$', '\0').includes(`$(${name})`)) ? field : [],
  )
}

/** Refuses the placeholders that no value could fill. @returns The secrets that the text names. */
function checkPlaces(
  text: string,
  kind: TextKind,
  { path, name }: { path: string; name: string },
  refuse: Refuse,
): string[] {
  const secrets = listPlaceholders(text)
  const wallet = secrets.find(isMnemonicName)
  if (wallet !== undefined) refuse('placeholder-of-mnemonic', path, quote(name), wallet)
  const escaped = findPlaces(text, kind).find(({ allows }) => allows === 'nothing')
  if (escaped !== undefined)
    refuse('placeholder-after-escape', path, quote(name), placeholderOf(escaped.secret))
  return secrets.filter((secret) => !isMnemonicName(secret))
}
