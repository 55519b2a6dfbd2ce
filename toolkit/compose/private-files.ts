/**
 * Which files the Compose file lists under `secrets` and `configs`.
 * And what `.env`, each `env_file` and each file of `secrets` hold. A mount may reach the same content
 * through a folder, a link or a copy, and must not make it public.
 * @module
 */
import { posix } from 'node:path'
import { parseUtf8 } from '../../sdk/bytes.ts'
import { holdsCredential } from '../secrets/detector.ts'
import { isInProject } from './mounts.ts'
import { type Fields, Reader } from './reader.ts'
import { fileOrigin } from './sources.ts'
import { loadDotenv } from './variables.ts'
import { walkFolder } from './walk-folder.ts'
import type { Node } from './yaml.ts'

/** A secret's origin says where its value came from: `file db.key`, or `variable TOKEN of .env`. */
const FILE_ORIGIN_PREFIX = fileOrigin('')
/** A shorter value may be in a file by chance. */
const MIN_COPIED_SECRET = 8
/** Passwords of examples, which scripts and configurations also have as ordinary words. */
const COMMON_WORD = /^(?:postgres|postgresql|password|wordpress|database|localhost)$/i

/** Whether a file that contains this value must have copied a credential. */
export const isDistinctCredential = (name: string, value: string): boolean =>
  value.length >= MIN_COPIED_SECRET && !COMMON_WORD.test(value) && holdsCredential(name, value)

/** `password.txt` and `db.password` both name a credential. */
export const namesOfFile = (path: string): string[] => [
  posix.basename(path),
  posix.parse(path).name,
]

type Findings = Reader['findings']

/** Fills `findings` with what later tells a private mounted file from a public one. */
export function loadPrivateFiles(
  { project, findings }: Reader,
  { services, secrets, configs }: Fields<'services' | 'secrets' | 'configs'>,
): void {
  // The files of services that do not run are private too, but a fault in such a service must not
  // stop the conversion. So a scratch reader takes the refusals, and the results go to `findings`.
  const scratch = new Reader(project)
  // A path may use ${COMPOSE_PROJECT_NAME}, or a variable of .env.
  scratch.findings.projectName = findings.projectName
  loadDotenv(scratch)

  addEnvFiles(scratch, findings, services)
  addSecretFiles(scratch, findings, secrets)

  // `secrets` comes last, so that a file under both keys is sealed.
  addListedFiles(scratch, findings, 'configs', configs)
  addListedFiles(scratch, findings, 'secrets', secrets)

  addStraySecrets(scratch, findings, services, secrets)
  addSealedValues(scratch, findings)
}

function addEnvFiles(scratch: Reader, findings: Findings, services: Node | undefined): void {
  const envFiles = scratch
    .entries(services)
    .flatMap((service) => scratch.list(service.entries?.get('env_file')))
    // An entry is `app.env` or `{ path: app.env }`.
    .flatMap((node) => projectPathOf(scratch, node.entries ? node.entries.get('path') : node) ?? [])

  for (const path of new Set([scratch.resolve('.env'), ...envFiles])) {
    addPrivateText(scratch, findings, path)
    for (const [name, value] of scratch.variablesIn(scratch.project.entry(path), path))
      addIfCredential(findings, name, value)
  }
}

function addSecretFiles(scratch: Reader, findings: Findings, secrets: Node | undefined): void {
  for (const { key, entries } of scratch.entries(secrets)) {
    const path = projectPathOf(scratch, entries?.get('file'))
    if (path === undefined) continue
    const text = addPrivateText(scratch, findings, path)
    addIfCredential(findings, key, text.trim())

    // The path may be a folder, which is sealed as a whole. An app with an older `strict` skips its files here.
    if (!scratch.enforces('file-answers')) continue
    for (const relative of walkFolder(scratch, path).files) {
      const file = posix.join(path, relative)
      for (const name of namesOfFile(file))
        addIfCredential(findings, name, addPrivateText(scratch, findings, file).trim())
    }
  }
}

function addListedFiles(
  scratch: Reader,
  findings: Findings,
  kind: 'configs' | 'secrets',
  definitions: Node | undefined,
): void {
  for (const { key, entries } of scratch.entries(definitions)) {
    findings.listedNames.add(key)
    const path = projectPathOf(scratch, entries?.get('file'))
    if (path !== undefined) findings.listed.set(path, kind)
  }
}

/** The files under `secrets` that no service names. */
function addStraySecrets(
  scratch: Reader,
  findings: Findings,
  services: Node | undefined,
  secrets: Node | undefined,
): void {
  const granted = scratch
    .entries(services)
    .flatMap((service) => scratch.list(service.entries?.get('secrets')))
    .map((node) => scratch.forDecision(node.entries?.get('source') ?? node))

  for (const { key, entries } of scratch.entries(secrets)) {
    const file = entries?.get('file')
    const path = projectPathOf(scratch, file)
    const exists = path !== undefined && scratch.project.entry(path).kind !== 'missing'
    if (file && !granted.includes(key))
      findings.straySecrets.push({ node: file, path: exists ? path : undefined })
  }
}

/** Values that are sealed already count too: they may come from another checkout's private files. */
function addSealedValues({ project }: Reader, findings: Findings): void {
  const sealedOrigins = new Set(project.earlier?.sealedFiles.map(fileOrigin))
  for (const { name, origins } of project.earlier?.locked ?? []) {
    const value = project.earlier?.sealed.get(name) ?? ''
    const isFile = origins.some((origin) => origin.startsWith(FILE_ORIGIN_PREFIX))
    if (isFile) {
      const isStillSealed = origins.some((origin) => sealedOrigins.has(origin))
      if (!isStillSealed || value.trim() === '') continue
      findings.privateTexts.add(value)
    }
    addIfCredential(findings, name, value.trim())
  }
}

/** @returns The absolute path that the node names, if it lies in the project. */
function projectPathOf(scratch: Reader, node: Node | undefined): string | undefined {
  if (node?.text === undefined) return undefined
  const path = scratch.resolve(scratch.forDecision(node))
  return isInProject(scratch, path) ? path : undefined
}

/** @returns The file's text, which is empty if it cannot be read. */
function addPrivateText({ project }: Reader, findings: Findings, path: string): string {
  const entry = project.entry(path)
  const text = (entry.kind === 'file' && parseUtf8(entry.bytes)) || ''
  if (text.trim() !== '') findings.privateTexts.add(text)
  return text
}

function addIfCredential(findings: Findings, name: string, value: string): void {
  if (isDistinctCredential(name, value)) findings.credentials.add(value)
}
