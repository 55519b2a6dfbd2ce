/** Gets the user's answer for each new mounted file: sealed or public. @module */
import { printableLines } from '../../../../sdk/node/printable.ts'
import { isEnforced } from '../../../chain/confirmations.ts'
import type { Answer, NewFile } from '../../../compose/local-file.ts'
import {
  answerUnasked,
  formatEntries,
  sealedSize,
  type Unanswered,
} from '../../../compose/unanswered.ts'
import { type Io, UsageError } from '../../../io.ts'
import { holdsCredential } from '../../../secrets/detector.ts'
import type { Converted, ProjectInput } from './convert-project.ts'
import { guessAnswers } from './older-guesses.ts'

const EXPLANATION = `Is each mounted file sealed or public? The lock file keeps your answers.
  sealed  Encrypted, like a password. Your users cannot review the file.
  public  The host reads it, and a disclosed release puts it on chain for ever.`

type Command = {
  isInit: boolean
  /** A question would break the JSON on standard output. */
  json?: boolean | undefined
}

/** @returns The conversion with every file answered, unless it has other obstacles. @throws UsageError */
export async function answerNewFiles(
  io: Io,
  input: ProjectInput,
  converted: Converted,
  { isInit, json }: Command,
): Promise<Converted> {
  const { unanswered, file, withAnswers } = converted
  if (unanswered === undefined) return converted
  if (!isEnforced('file-answers', { strict: input.strict, optIns: [] }))
    return withAnswers(await guessAnswers(io, input, file, unanswered))
  if (io.ask !== undefined && !json) return withAnswers(await askUser(io, unanswered))
  if (isInit) return withAnswers(answerUnasked(unanswered))
  const entries = formatEntries(unanswered)
  throw new UsageError(
    printableLines(
      [
        `${file} mounts new files, and does not say whether they are public, so nothing was changed.`,
        `Repeat the command at a terminal, or list each file under one of these top-level keys of ${file}:`,
        '',
        '# Sealed: only your team and the pod can read the file.',
        'secrets:',
        ...entries,
        '',
        '# Public: the host reads the file, and a disclosed release puts it on chain.',
        'configs:',
        ...entries,
      ].join('\n'),
    ),
  )
}

/** One question for each mounted file or folder. */
async function askUser(io: Io, { files, room }: Unanswered): Promise<Map<string, Answer>> {
  const mounts = new Map<string, NewFile[]>()
  for (const file of files) {
    const key = `${file.service} ${file.line} ${file.mountedFolder ?? file.path}`
    mounts.set(key, [...(mounts.get(key) ?? []), file])
  }
  const answers = new Map<string, Answer>()
  io.err(EXPLANATION)
  for (const mounted of mounts.values()) {
    const { service, mountedFolder: folder } = mounted[0] ?? {}
    const lines = mounted.map((file) => describeFile(file, room))
    const title = folder ? `the folder ${folder}, with these new files:\n  ` : ''
    io.err(printableLines(`\n${service} mounts ${title}${lines.join('\n  ')}`))
    const answer = await readAnswer(io)
    for (const { path } of mounted) answers.set(path, answer)
  }
  return answers
}

function describeFile({ written, text, isProgram, hasPlaceholder }: NewFile, room: number): string {
  const hints = [
    holdsCredential('', text) && 'seems to hold a credential',
    hasPlaceholder && 'has a placeholder, which only a public file can have',
    isProgram && 'a program: users can verify the app only if it is public',
    sealedSize(text) > room && 'probably too large to seal',
  ].filter(Boolean)
  return hints.length > 0 ? `${written} (${hints.join('; ')})` : written
}

/** "yes" and "no" are no answers, because a user may read the question either way. */
async function readAnswer(io: Io): Promise<Answer> {
  for (;;) {
    const answer = (await io.ask?.('Press Enter to seal, or type "public": '))?.trim().toLowerCase()
    if (answer === undefined) throw new UsageError('no answer, so nothing was changed')
    if (['', 's', 'seal', 'sealed'].includes(answer)) return 'sealed'
    if (['p', 'public'].includes(answer)) return 'public'
  }
}
