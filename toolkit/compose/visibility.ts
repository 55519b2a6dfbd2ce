/** The one rule by which a local file is sealed, is public, or needs the user's answer. Pure. @module */
import { posix } from 'node:path'
import { isSealed } from '../../policy/prepare/resources.ts'
import { fingerprint } from '../chain/release-info.ts'
import type { Answer, LocalFile, Location } from './local-file.ts'
import { isDistinctCredential, namesOfFile } from './private-files.ts'
import { type Reader, show } from './reader.ts'
import { mountId } from './sealing.ts'
import { fileOrigin, isBelow } from './sources.ts'

const KEY_NAME =
  /(?:^|[._-])(?:env|keys?|privkey|keypair|keystore|secrets?|password|passwd|htpasswd|pgpass|netrc|token|jwt|jwtsecret|credentials?|wallet|mnemonic)(?:$|[._-](?:txt|json|hex|pem|local|prod|production|dev|development|staging)$)|^\.env\.|^id_(?:rsa|ecdsa|ed25519)$/i
const PRIVATE_KEY = /-----BEGIN [A-Z ]{0,32}PRIVATE KEY|AGE-SECRET-KEY-/
const SECRETS_FOLDER = /(?:^|\/)\.?secrets\//

/** @returns `undefined` if nobody has said yet whether the file is public. */
export function decideVisibility(
  reader: Reader,
  file: LocalFile,
  text: string,
): Answer | undefined {
  const { project, findings, service } = reader
  const asksUser = reader.enforces('file-answers')
  const lists = [...findings.listed].filter(([path]) => asksUser || path !== file.path)
  // A folder can be sealed as a whole, with any `strict`. It cannot be public as a whole: a later file is a new question.
  const isSecret = lists.some(([path, key]) => key === 'secrets' && isBelow(`${file.path}/`, path))
  const isConfig = lists.some(([path, key]) => key === 'configs' && path === file.path)
  findings.straySecrets = findings.straySecrets.filter(
    ({ path }) => path === undefined || !isBelow(`${file.path}/`, path),
  )
  if (file.secretName !== undefined || isSecret) return 'sealed'
  const wasSealed =
    [file.id, mountId(service, file.target)].some((one) => findings.sealedFiles.has(one)) ||
    (asksUser && project.earlier?.sealedPaths?.includes(file.path))
  if (wasSealed || isKeyFile(reader, file, text)) {
    if (isConfig) reader.reportDifference('sealed-config', file.written)
    return 'sealed'
  }
  const isKnown = asksUser ? wasPublic(reader, file, text) : !isNewSource(reader, file)
  return isConfig || isKnown ? 'public' : project.answerOf(file.path)
}

/** A file that repeats the text or the credential of a newly sealed file is sealed too, when the conversion is repeated. */
export function sealCopies(reader: Reader): void {
  if (!reader.enforces('file-answers')) return
  const { sources, sealedFiles, mounted } = reader.findings
  const sealed = [...reader.secrets.named.values()].flatMap(({ origin, value = '' }) =>
    origin.startsWith(fileOrigin('')) && value.trim() !== '' ? value : [],
  )
  const credentials = mounted
    .filter(({ text }) => sealed.includes(text))
    .filter(({ written, target, text }) =>
      [written, target]
        .flatMap(namesOfFile)
        .some((name) => isDistinctCredential(name, text.trim())),
    )
    .map(({ text }) => text.trim())
  const repeating = mounted.flatMap(({ text }) =>
    credentials.some((value) => text.includes(value)) ? text : [],
  )
  const copies = [...sealed, ...repeating].map((text) => fingerprint(text))
  for (const one of sources.values())
    if (copies.includes(one.fingerprint ?? '')) sealedFiles.add(one.id)
}

/** A user who has mistyped the path believes that a public file is sealed, and may write a password into it. */
export function checkStraySecrets(reader: Reader): void {
  const { sources, straySecrets } = reader.findings
  const { publicFiles = [], mayPublish = true } = reader.project.earlier ?? {}
  const known = new Set(publicFiles.map((one) => one.fingerprint))
  const hasNewText = [...sources.values()].some(
    (one) => one.kind === 'public' && !known.has(one.fingerprint),
  )
  const hasPublicFile = [...sources.values()].some((one) => one.kind === 'public')
  for (const { node, path } of straySecrets) {
    const exists = path !== undefined
    if (exists && !hasPublicFile) continue
    const fault = exists
      ? 'is mounted by no service. If you meant to seal a mounted file, correct the path'
      : 'is no file of the project, so that entry seals nothing. Correct the path, or delete the entry'
    const message = `${show(node.text)} under "secrets" ${fault}.`
    // An existing file may serve a build, or a service of another profile.
    if (hasNewText && !mayPublish && !exists) reader.refuseIfStrict('file-answers', node, message)
    else reader.reportDifference('tolerated', message)
  }
}

export function isNewSource({ project }: Reader, { id, path }: Location): boolean {
  const { pinned } = project.earlier ?? {}
  return !pinned?.has(id) || (pinned.get(id) ?? path) !== path
}

function wasPublic({ project, service }: Reader, file: LocalFile, text: string): boolean {
  const { publicFiles, mounts = [] } = project.earlier ?? {}
  // Without a lock file, pod.yaml is the record. Another text than its own is a conflict of the merge.
  if (publicFiles === undefined)
    return mounts.some(({ files }) => files.some(({ id }) => id === mountId(service, file.target)))
  return publicFiles.some(
    (one) =>
      one.path === file.path || (one.id === file.id && one.fingerprint === fingerprint(text)),
  )
}

function isKeyFile(
  { findings }: Reader,
  { path, written, target }: LocalFile,
  text: string,
): boolean {
  const isOnlyKey =
    /^(?:0x)?[\da-f]{64}\s*$/i.test(text) || /^\[(?:\d{1,3}, ?){63}\d{1,3}\]\s*$/.test(text)
  return (
    isSealed(text) ||
    [path, target].some((one) => KEY_NAME.test(posix.basename(one))) ||
    [written, target].some((one) => SECRETS_FOLDER.test(one)) ||
    PRIVATE_KEY.test(text) ||
    isOnlyKey ||
    findings.privateTexts.has(text) ||
    [...findings.credentials].some((value) => text.includes(value))
  )
}
