/**
 * Follows a documentation page as a new user would: saves its files, types its commands into
 * terminals, and waits for the output that the page shows.
 * @module
 */
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { type Child, startChild } from './child.ts'

export type Step = {
  kind: 'file' | 'type' | 'read'
  /** Of the file, or of the terminal: 0 is the first. */
  name: string | number
  text: string
}

/** A shell block is typed, a block without a language is expected output, and others are files. */
export function readSteps(markdown: string): Step[] {
  let terminal = 0
  const blocks = markdown.matchAll(/([\s\S]*?)```(\w*)\n([\s\S]*?)```/g)
  return [...blocks].map(([, before = '', language = '', text = '']): Step => {
    if (/(second|third) terminal/.test(before)) terminal++
    if (language === 'sh') return { kind: 'type', name: terminal, text }
    if (language === '') return { kind: 'read', name: terminal, text }
    return { kind: 'file', name: /`([\w.]+)`:\s*$/.exec(before)?.[1] ?? '', text }
  })
}

const PATIENCE_MS = 120_000

export type Terminal = Child & {
  /** Waits until the commands have ended, or have printed this. @returns What they printed. */
  run: (commands: string, until?: string) => Promise<string>
}

/** A shell that ends with the first command that fails. */
export function openTerminal(
  env: Record<string, string>,
  [shell = '', ...args]: readonly string[] = ['sh', '-e'],
): Terminal {
  const child = startChild(shell, args, { types: true, env })
  let isOver = false
  let runs = 0
  void child.ended.then(() => {
    isOver = true
  })
  return {
    ...child,
    run: async (commands, expected) => {
      // Each run has its own marker, because that of the previous one may still be on its way.
      const done = `the commands are done (${++runs})`
      const until = expected ?? done
      const from = child.output().length
      const said = () => child.output().slice(from)
      const lines = until.trim().split('\n')
      const wanted = new RegExp(lines.map(patternOf).join('[^]*?'))
      child.type(`${commands}\necho '${done}'\n`)
      for (const end = Date.now() + PATIENCE_MS; !wanted.test(said()); ) {
        if (isOver || Date.now() > end)
          throw new Error(`${commands} did not print ${until}: ${said()}`)
        await new Promise((resolve) => setTimeout(resolve, 20))
      }
      return said()
    },
  }
}

/** `…` stands for what is different each time. */
export const patternOf = (line: string): string =>
  line.replace(/[.*+?^${}()|[\]\\]/g, '\\$&').replaceAll('…', '.+')

export function saveFile(folder: string, { name, text }: Step): void {
  writeFileSync(join(folder, String(name)), text)
}
