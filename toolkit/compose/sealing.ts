/** Writes a template as the value of a variable or a pinned file, with its secrets by name. @module */
import {
  findPlaces,
  fitsPlace,
  PLACEHOLDER_START,
  placeholderOf,
} from '../../policy/placeholders.ts'
import { isSealed } from '../../policy/prepare/resources.ts'
import { holdsCredential } from '../secrets/detector.ts'
import { checkResolver } from './contents.ts'
import type { Difference } from './differences.ts'
import { checkInterpolated } from './placeholders.ts'
import { type Reader, show } from './reader.ts'
import { isWallet, MARK, type Secret } from './secrets.ts'
import { toLabel } from './services.ts'
import { textOrigin } from './sources.ts'
import type { Node } from './yaml.ts'

export type Target = {
  kind: 'variable' | 'file'
  node: Node
  /** The variable's name, or the file's path. */
  name: string
  /** The name of the secret, if the whole text has to be sealed. */
  wholeName: string
  /** The local file that has the text. Compose expands no variable in it. */
  source?: string
}

/** Kubernetes reads `$$` and `$(NAME)`, and the guard reads `${sealed.NAME}`. */
export const escapeDollars = (text: string): string =>
  text.replace(/\$(?=[$(]|\{sealed\.)/g, '$$$$')

export const mountId = (service: string, path: string): string => `${toLabel(service)}:${path}`

/**
 * @param template - A text with a marker for each secret.
 * @returns `sealed.NAME` if the whole value is sealed, or a public text with a placeholder for each secret.
 */
export function formatValue(reader: Reader, template: string, target: Target): string {
  const { secrets } = reader
  const { kind, node, name, source } = target
  const place = describePlace(reader, target)

  // Reports what cannot work in a pod: Docker's DNS address, or a hand-written ${sealed.NAME}.
  const plaintext = secrets.forSealing(template)
  checkResolver(reader, source ?? place, plaintext)
  if (kind === 'variable') checkInterpolated(reader, node, place, plaintext)

  const used = secrets.listIn(template)
  const [first] = used
  const textAroundSecrets = secrets.render(template, () => '')
  const isExactlyOneSecret = used.length === 1 && textAroundSecrets === ''
  for (const secret of used) checkSecret(reader, secret, target, isExactlyOneSecret)
  if (first !== undefined && isExactlyOneSecret) return formatReference(reader, first, target)

  const withoutEmpty = dropEmptySecrets(reader, template, place)
  // A file that has been sealed stays sealed: the text around its secrets may be private too.
  const wasSealed =
    kind === 'file' &&
    used.length > 0 &&
    reader.findings.sealedFiles.has(mountId(reader.service, name))
  if (wasSealed) return sealWholeText(reader, withoutEmpty, target)
  if (canGuardFill(reader, withoutEmpty, kind))
    return formatPublicText(reader, withoutEmpty, target)

  reader.differ('sealed-whole', place)
  return sealWholeText(reader, withoutEmpty, target)
}

const describePlace = (reader: Reader, { kind, name }: Target): string =>
  kind === 'file' ? `${reader.service}:${show(name)}` : reader.place(name)

/** @param isWhole - The secret is the target's whole value. */
function checkSecret(
  reader: Reader,
  secret: Secret,
  { node, name }: Target,
  isWhole: boolean,
): void {
  const { project } = reader
  if (secret.value?.includes(MARK)) reader.refuse(node, `${show(secret.name)} has a NUL byte.`)
  else if (isWallet(secret) && !isWhole)
    reader.refuse(
      node,
      `The wallet cannot stand inside ${show(name)}. Pass MNEMONIC as a whole variable.`,
    )
  else if (!isWallet(secret) && project.controlsApp(secret.name, secret.value ?? ''))
    reader.refuse(
      node,
      `${show(name)} would hold a credential that controls the app’s releases or secrets. Remove it from ${secret.source}.`,
    )
}

function formatReference(reader: Reader, secret: Secret, target: Target): string {
  const place = describePlace(reader, target)
  if (isWallet(secret)) reader.differ('wallet', place)
  else if (target.kind === 'variable' && secret.value !== secret.value?.trim())
    reader.differ('trimmed', place)
  return `sealed.${reader.secrets.nameOf(secret)}`
}

/** The guard, which fills the placeholders inside the pod, fills in no empty value. */
function dropEmptySecrets(reader: Reader, template: string, place: string): string {
  const { secrets } = reader
  return secrets.render(template, (secret) => {
    if (secret.value !== '') return secrets.mark(secret)
    reader.differ('empty-secret', `${show(secret.name)} in ${place}`)
    // Yields '', and records for the lock file that the manifest depends on this variable.
    return secrets.forDecision(secrets.mark(secret))
  })
}

function sealWholeText(reader: Reader, template: string, target: Target): string {
  const secret = {
    name: target.wholeName,
    value: reader.secrets.forSealing(template),
    origin: textOrigin(`${reader.service} ${target.name}`),
    source: describePlace(reader, target),
    parts: listParts(reader, template),
  }
  return formatReference(reader, secret, target)
}

function formatPublicText(reader: Reader, template: string, target: Target): string {
  const { secrets } = reader
  const { kind, name, source } = target
  const text = secrets.render(
    template,
    (secret) => placeholderOf(secrets.nameOf(secret)),
    kind === 'variable' ? escapeDollars : undefined,
  )

  const place = describePlace(reader, target)
  if (isSealed(text)) reader.differ('sealed-text', place)
  else if (holdsCredential(kind === 'variable' ? name : '', text))
    reader.differ(credentialKind(reader, target), source ?? place)
  return text
}

/** Each kind has the advice that works at that place. */
function credentialKind(reader: Reader, { source }: Target): Difference {
  if (source === undefined) return 'credential'
  return reader.enforces('file-placeholders') ? 'file-credential' : 'literal-file-credential'
}

/**
 * Lets a command without the Compose file rebuild the text.
 * @returns In turn, the length of a plain text and the origin of a secret.
 */
function listParts({ secrets }: Reader, template: string): (string | number)[] {
  const used = secrets.listIn(template)
  // Naming a secret causes it to be sealed on its own too.
  for (const secret of used) secrets.nameOf(secret)
  // A marker begins and ends with MARK, so every second piece stands for a secret.
  return template
    .split(MARK)
    .map((text, at) => (at % 2 === 0 ? text.length : (used[(at - 1) / 2]?.origin ?? '')))
}

/** Whether the guard would fill in each secret, and nothing else. */
function canGuardFill({ secrets }: Reader, template: string, kind: Target['kind']): boolean {
  const used = secrets.listIn(template)
  if (used.length === 0) return true
  const text = secrets.render(template, () => placeholderOf('NAME'))
  const places = findPlaces(text, kind)
  const placeholderStarts = text.split(PLACEHOLDER_START).length - 1
  // A literal `${sealed.` is escaped in a variable, but not in a file.
  const hasStrayPlaceholder = kind === 'file' && placeholderStarts !== used.length
  return (
    !isSealed(text) &&
    places.length === used.length &&
    !hasStrayPlaceholder &&
    places.every((place, at) => fitsPlace(place, used[at]?.value ?? ''))
  )
}
