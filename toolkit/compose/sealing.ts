/**
 * Writes the value of a variable or a mounted file for the manifest, with its secrets by name.
 *
 * - A *template* is a text with a marker in the place of each secret (`secrets.ts`).
 * - A *reference*, `sealed.NAME`, stands for a whole value that is sealed (encrypted for the app).
 * - A *placeholder*, `${sealed.NAME}`, stands for a secret inside a public text. The *guard*, a
 *   program in the pod, fills it in before the container's command starts.
 * @module
 */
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

/** @returns A reference, or a public text with a placeholder for each secret. */
export function formatValue(reader: Reader, template: string, target: Target): string {
  checkPlaintext(reader, template, target)

  const soleSecret = findSoleSecret(reader, template)
  if (soleSecret !== undefined) {
    checkSecret(reader, soleSecret, target, 'whole-value')
    return formatReference(reader, soleSecret, target)
  }

  const embedded = reader.secrets.listIn(template)
  for (const secret of embedded) checkSecret(reader, secret, target, 'inside-text')

  const place = describePlace(reader, target)
  const withoutEmpty = dropEmptySecrets(reader, template, place)
  // In a sealed file, the text around the secrets may be private too.
  const mustStaySealed = embedded.length > 0 && isRecordedAsSealedFile(reader, target)
  if (!mustStaySealed) {
    if (canGuardFill(reader, withoutEmpty, target.kind))
      return formatPublicText(reader, withoutEmpty, target)
    // The user expects a public text, and is told why it is sealed instead.
    reader.reportDifference('sealed-whole', place)
  }
  return sealWholeText(reader, withoutEmpty, target)
}

/** Reports what cannot work in a pod: Docker's DNS address, or a hand-written placeholder. */
function checkPlaintext(reader: Reader, template: string, target: Target): void {
  const place = describePlace(reader, target)
  const plaintext = reader.secrets.toPlaintext(template)
  checkResolver(reader, target.source ?? place, plaintext)
  if (target.kind === 'variable') checkInterpolated(reader, target.node, place, plaintext)
}

/** The secret, if the template is one secret and nothing else. */
function findSoleSecret({ secrets }: Reader, template: string): Secret | undefined {
  const used = secrets.listIn(template)
  const textAroundSecrets = secrets.render(template, () => '')
  return used.length === 1 && textAroundSecrets === '' ? used[0] : undefined
}

/** The record covers both the earlier conversions and this one so far. */
const isRecordedAsSealedFile = ({ findings, service }: Reader, { kind, name }: Target): boolean =>
  kind === 'file' && findings.sealedFiles.has(mountId(service, name))

const describePlace = (reader: Reader, { kind, name }: Target): string =>
  kind === 'file' ? `${reader.service}:${show(name)}` : reader.place(name)

/** `refuse` does not throw: it records an obstacle, and the conversion goes on. */
function checkSecret(
  reader: Reader,
  secret: Secret,
  { node, name }: Target,
  position: 'whole-value' | 'inside-text',
): void {
  const { project } = reader
  if (secret.value?.includes(MARK)) reader.refuse(node, `${show(secret.name)} has a NUL byte.`)
  else if (isWallet(secret) && position === 'inside-text')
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
  if (isWallet(secret)) reader.reportDifference('wallet', place)
  else if (target.kind === 'variable' && secret.value !== secret.value?.trim())
    reader.reportDifference('trimmed', place)
  return `sealed.${reader.secrets.nameOf(secret)}`
}

/** The guard, which fills the placeholders inside the pod, fills in no empty value. */
function dropEmptySecrets(reader: Reader, template: string, place: string): string {
  const { secrets } = reader
  return secrets.render(template, (secret) => {
    if (secret.value !== '') return secrets.mark(secret)
    reader.reportDifference('empty-secret', `${show(secret.name)} in ${place}`)
    // Yields '', and records for the lock file that the manifest depends on this variable.
    return secrets.forDecision(secrets.mark(secret))
  })
}

function sealWholeText(reader: Reader, template: string, target: Target): string {
  const secret = {
    name: target.wholeName,
    value: reader.secrets.toPlaintext(template),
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
  if (isSealed(text)) reader.reportDifference('sealed-text', place)
  else if (holdsCredential(kind === 'variable' ? name : '', text))
    reader.reportDifference(credentialKind(reader, target), source ?? place)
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
