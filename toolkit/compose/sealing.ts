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

/**
 * With the secret PASS, a value of the Compose file takes one of three forms in the manifest:
 *
 * - `${PASS}` becomes the reference `sealed.PASS`.
 * - `db://me:${PASS}@db` becomes the public text `db://me:${sealed.PASS}@db`.
 * - A text that cannot be public becomes a new secret, with a reference such as `sealed.WEB_DB_URL`.
 */
export function formatValue(reader: Reader, template: string, target: Target): string {
  checkPlaintext(reader, template, target)

  const soleSecret = findSoleSecret(reader, template)
  if (soleSecret !== undefined) {
    checkSecret(reader, soleSecret, target, 'alone')
    return formatReference(reader, soleSecret, target)
  }

  const secrets = reader.secrets.listIn(template)
  if (secrets.length === 0) return formatPublicText(reader, template, target)

  for (const secret of secrets) checkSecret(reader, secret, target, 'inside-text')
  return formatTextWithSecrets(reader, dropEmptySecrets(reader, template, target), target)
}

function formatTextWithSecrets(reader: Reader, template: string, target: Target): string {
  // A file that was sealed once stays sealed: the text around its secrets may be private too.
  const wasSealed =
    target.kind === 'file' && reader.findings.sealedFiles.has(mountId(reader.service, target.name))
  if (wasSealed) return sealWholeText(reader, template, target)

  if (canUsePlaceholders(reader, template, target.kind))
    return formatPublicText(reader, template, target)

  reader.reportDifference('sealed-whole', describePlace(reader, target))
  return sealWholeText(reader, template, target)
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

/** For messages: `web:/etc/app.conf` or `web.DB_URL`. */
const describePlace = (reader: Reader, { kind, name }: Target): string =>
  kind === 'file' ? `${reader.service}:${show(name)}` : reader.place(name)

/** `refuse` does not throw: it records an obstacle, and the conversion goes on. */
function checkSecret(
  reader: Reader,
  secret: Secret,
  { node, name }: Target,
  position: 'alone' | 'inside-text',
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

/** Removes the markers of empty secrets, because the guard refuses to fill in an empty value. */
function dropEmptySecrets(reader: Reader, template: string, target: Target): string {
  const { secrets } = reader
  const place = describePlace(reader, target)
  return secrets.render(template, (secret) => {
    if (secret.value !== '') return secrets.mark(secret)
    reader.reportDifference('empty-secret', `${show(secret.name)} in ${place}`)
    // Records for the lock file that the manifest depends on this secret's value.
    secrets.forDecision(secrets.mark(secret))
    return ''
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
 * Says where the secrets are, so that a command without the Compose file can rebuild the text.
 * @returns Text lengths and secrets in turn: `me:${PASS}@db` gives `[3, 'variable PASS of .env', 3]`.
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

/** The guard fills in no value that could change the text around it, such as `p@ss` in a URL. */
function canUsePlaceholders({ secrets }: Reader, template: string, kind: Target['kind']): boolean {
  const used = secrets.listIn(template)
  if (used.length === 0) return true

  const text = secrets.render(template, () => placeholderOf('NAME'))
  const looksLikeReference = isSealed(text)
  const placeholders = findPlaces(text, kind)
  if (looksLikeReference || placeholders.length !== used.length) return false

  // The user's own `${sealed.` can be escaped in a variable, but not in a file.
  const placeholderStarts = text.split(PLACEHOLDER_START).length - 1
  if (kind === 'file' && placeholderStarts !== used.length) return false

  return placeholders.every((placeholder, at) => fitsPlace(placeholder, used[at]?.value ?? ''))
}
