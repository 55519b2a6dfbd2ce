/** The mounted files of which nobody has said yet whether they are public. Pure. @module */
import { posix } from 'node:path'
import { findHostCode, type Program } from '../../policy/prepare/host-scripts.ts'
import { holdsCredential } from '../secrets/detector.ts'
import { MAX_SECRETS_BYTES } from '../secrets/transaction.ts'
import type { Answer, NewFile } from './local-file.ts'
import type { Reader } from './reader.ts'
import { toLabel, uniqueName } from './services.ts'

export type Unanswered = {
  /** Each file once. */
  files: NewFile[]
  /** About how many more bytes can be sealed. */
  room: number
  /** The names under `secrets` and `configs`. */
  names: ReadonlySet<string>
  /** The local paths of the volume's present and former folders. */
  dataPaths: ReadonlySet<string>
}

/** Base64 adds a third, and the list of the team takes room too. */
const SEALED_ROOM = (MAX_SECRETS_BYTES * 3) / 4 - 4096
const BYTES_OF_ENTRY = 200

export const sealedSize = (text: string): number => Buffer.byteLength(text) + BYTES_OF_ENTRY

/** Also a file without `#!` is a program if a command runs it, as in `python /app.py`. */
export function markPrograms({ findings, service }: Reader, program: Program): void {
  for (const file of findings.newFiles)
    if (file.service === service && findHostCode(program, [file.target])) file.isProgram = true
}

export function listUnanswered({ findings, secrets, project }: Reader): Unanswered | undefined {
  const files = new Map<string, NewFile>()
  for (const file of findings.newFiles) {
    const first = files.get(file.path) ?? file
    files.set(file.path, { ...first, isProgram: first.isProgram || file.isProgram })
  }
  if (files.size === 0) return undefined
  const values = [...secrets.named.values()].map(({ value = '' }) => value)
  const others = [...(project.earlier?.sealed.values() ?? [])].filter(
    (one) => !values.includes(one),
  )
  return {
    files: [...files.values()],
    room: [...values, ...others].reduce((room, one) => room - sealedSize(one), SEALED_ROOM),
    names: findings.listedNames,
    dataPaths: findings.dataPaths,
  }
}

/** What `init` chooses without a terminal. It seals no file that would make `deploy` stop. @returns By path. */
export function answerUnasked({ files, room }: Unanswered): Map<string, Answer> {
  const answers = new Map<string, Answer>()
  let left = room
  for (const { path, text, isProgram } of files.toSorted((a, b) => a.text.length - b.text.length)) {
    const isSealed = !isProgram && sealedSize(text) <= left && holdsCredential('', text)
    if (isSealed) left -= sealedSize(text)
    answers.set(path, isSealed ? 'sealed' : 'unasked')
  }
  return answers
}

/** The lines that list the files under the Compose file's `secrets` or `configs`. */
export function formatEntries({ files, names }: Unanswered): string[] {
  const taken = new Set(names)
  return files.map(({ id }) => {
    // The suffix keeps YAML from reading a name as a number.
    const name = uniqueName(`${toLabel(posix.basename(id))}-file`, taken)
    const path = /^(?:\.{0,2}\/|\$\{)/.test(id) ? id : `./${id}`
    return `  ${name}: { file: ${JSON.stringify(path)} }`
  })
}
