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

export function loadPrivateFiles(
  { project, findings }: Reader,
  { services, secrets, configs }: Fields<'services' | 'secrets' | 'configs'>,
): void {
  // Services that do not run count too, but their faults do not. So this reader's findings are dropped.
  const reader = new Reader(project)
  reader.findings.projectName = findings.projectName
  loadDotenv(reader)
  const pathOf = (node: Node | undefined): string[] =>
    node?.text === undefined
      ? []
      : [reader.resolve(reader.forDecision(node))].filter((path) => isInProject(reader, path))
  const addText = (path: string): string => {
    const entry = project.entry(path)
    const text = (entry.kind === 'file' && parseUtf8(entry.bytes)) || ''
    if (text.trim() !== '') findings.privateTexts.add(text)
    return text
  }
  const addValue = (name: string, value: string): void => {
    if (isDistinctCredential(name, value)) findings.credentials.add(value)
  }
  const envFiles = reader
    .entries(services)
    .flatMap((service) => reader.list(service.entries?.get('env_file')))
    .flatMap((node) => pathOf(node.entries ? node.entries.get('path') : node))
  for (const path of new Set([reader.resolve('.env'), ...envFiles])) {
    addText(path)
    for (const [name, value] of reader.variablesIn(project.entry(path), path)) addValue(name, value)
  }
  for (const { key, entries } of reader.entries(secrets))
    for (const path of pathOf(entries?.get('file'))) {
      addValue(key, addText(path).trim())
      if (!reader.enforces('file-answers')) continue
      for (const file of walkFolder(reader, path).files.map((one) => posix.join(path, one)))
        for (const name of namesOfFile(file)) addValue(name, addText(file).trim())
    }
  // A file under both keys is sealed.
  for (const kind of ['configs', 'secrets'] as const)
    for (const { key, entries } of reader.entries({ configs, secrets }[kind])) {
      findings.listedNames.add(key)
      for (const path of pathOf(entries?.get('file'))) findings.listed.set(path, kind)
    }
  const granted = reader
    .entries(services)
    .flatMap((service) => reader.list(service.entries?.get('secrets')))
    .map((node) => reader.forDecision(node.entries?.get('source') ?? node))
  for (const { key, entries } of reader.entries(secrets)) {
    const file = entries?.get('file')
    const path = pathOf(file).find((one) => project.entry(one).kind !== 'missing')
    if (file && !granted.includes(key)) findings.straySecrets.push({ node: file, path })
  }
  const sealedOrigins = new Set(project.earlier?.sealedFiles.map(fileOrigin))
  // This checkout may have other private files than the one from which the secrets were sealed.
  for (const { name, origins } of project.earlier?.locked ?? []) {
    const value = project.earlier?.sealed.get(name) ?? ''
    const isFile = origins.some((one) => one.startsWith(fileOrigin('')))
    if (!isFile) addValue(name, value.trim())
    else if (value.trim() !== '' && origins.some((one) => sealedOrigins.has(one))) {
      findings.privateTexts.add(value)
      addValue(name, value.trim())
    }
  }
}
