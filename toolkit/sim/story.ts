/**
 * The demo's output: numbered chapters, facts in columns, and counted expectations.
 * @module
 */

import { layoutColumns } from '../../sdk/node/terminal.ts'
import type { Io } from '../io.ts'
import { createPaint, type Paint } from '../terminal.ts'

export type Story = {
  paint: Paint
  chapter: (title: string) => void
  facts: (rows: readonly (readonly string[])[]) => void
  say: (text: string) => void
  /** Prints the sentence with its outcome; a false one makes the demonstration fail. */
  expect: (holds: boolean, sentence: string) => void
  failures: () => number
}

export function createStory(io: Io): Story {
  const paint = createPaint(io.color)
  let chapters = 0
  let failures = 0
  return {
    paint,
    chapter: (title) => {
      chapters++
      io.out(`\n${paint('bold', `${chapters}  ${title}`)}`)
    },
    facts: (rows) => {
      for (const line of layoutColumns(rows)) io.out(`   ${line}`)
    },
    say: (text) => io.out(`   ${text}`),
    expect: (holds, sentence) => {
      if (!holds) failures++
      io.out(`   ${holds ? paint('green', '✓') : paint('red', '✗ FAILED:')} ${sentence}`)
    },
    failures: () => failures,
  }
}

/** Ctrl-C, as an AbortSignal and as a promise. */
export function interruptSignal(io: Io): { signal: AbortSignal; happened: Promise<void> } {
  const controller = new AbortController()
  const happened = io.interrupted().then(() => controller.abort())
  return { signal: controller.signal, happened }
}
