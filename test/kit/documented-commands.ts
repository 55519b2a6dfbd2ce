/** Finds the commands that a page names, and compares them with the command line. @module */
import type { CommandUnknownOpts as Command } from '@commander-js/extra-typings'
import { createProgram } from '../../toolkit/cli/program.ts'
import type { Io } from '../../toolkit/io.ts'

/** Nothing is run here, so there is no world to reach. */
const program = createProgram({} as Io, () => undefined)

/**
 * What a shell or a sentence in backquotes would run, without the program's name, which `kms`
 * commands may leave out.
 */
export function commandsIn(text: string): string[] {
  const fenced = [...text.matchAll(/```(?:sh)?\n([\s\S]*?)```/g)].flatMap(([, block = '']) =>
    block.split('\n').flatMap((line) => line.split(/&&|\||#/)),
  )
  const prose = text.replace(/```[\s\S]*?```/g, '')
  const inline = [...prose.matchAll(/`([^`]+)`/g)].map(([, code = '']) => code)
  return [...fenced, ...inline].flatMap(
    (line) =>
      /^\s*(?:\$ )?(?:npx )?(?:eigenx-tee (?=[a-z])|(?=kms [a-z]))(.*)$/s.exec(line)?.[1] ?? [],
  )
}

/** What is wrong with one; `undefined` when it could be run, or names no more than a command. */
export function fault(text: string): string | undefined {
  // What follows `--` belongs to another program.
  const words = text
    .replace(/ -- .*/s, '')
    .trim()
    .split(/\s+/)
  let command: Command = program
  for (const word of words) {
    if (!/^[a-z][a-z-]*$/.test(word)) break
    const next = command.commands.find((one) => one.name() === word)
    if (next === undefined) {
      if (command.commands.length !== 0) return `${text}: no command ${word}`
      break
    }
    command = next
  }
  const known = command.options.map(({ long }) => long)
  const unknown = words.filter((word) => word.startsWith('--') && !known.includes(word))
  return unknown.length === 0 ? undefined : `${text}: no option ${unknown.join(' ')}`
}

/** @returns The examples that `--help` prints, for all commands. */
export function listHelpExamples(): string[] {
  const printed: string[] = []
  const printHelp = (command: Command): void => {
    command.outputHelp()
    command.commands.forEach(printHelp)
  }
  printHelp(
    createProgram({ out: (text: string) => void printed.push(text) } as Io, () => undefined),
  )
  return [...printed.join('\n').matchAll(/^ +\$ (.*)/gm)].map(([, example = '']) => example)
}
