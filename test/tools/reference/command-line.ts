/** The command-line reference: what `--help` prints for each command, with repeated parts shown once. @module */
import type { CommandUnknownOpts as Command } from '@commander-js/extra-typings'
import { createProgram } from '../../../toolkit/cli/program.ts'
import type { Io } from '../../../toolkit/io.ts'
import { isShown } from './guides.ts'

/** An option or argument. `lines` is its text in the help; `key` is equal if the wording is. */
type Entry = { name: string; term: string; meaning: string; key: string; lines: string }
type Help = { path: string; head: string[]; entries: Entry[]; notes: string[]; examples: string[] }

/** The heading of a list of arguments or options. */
const ENTRIES = /^(Arguments|Options|\w+ options.*):\n/
/** An entry that this many commands have moves to the table of shared options. */
const MIN_SHARING_COMMANDS = 4
/** Options that an earlier command explains become a link, if their text has this many characters. */
const MIN_LINKED_LENGTH = 100
/** A pipe, a redirection, a substitution, or a command after `--`. */
const SHELL_SYNTAX = /[|<>]|\$\(| -- /
/** How the notes begin if only a guest's own units run the command. */
const GUEST_ONLY = /^Only for a (Kata guest|guest|podVM)\b/

/** @returns Markdown: the exit codes, the shared options, then a section for each command. */
export function describeCommands(guideCommands: readonly string[]): string[] {
  const lines: string[] = []
  const io = { out: (text: string) => void lines.push(text) } as Io
  const program = createProgram(io, () => undefined)
  const helpOf = (command: Command): string => {
    lines.length = 0
    command.outputHelp()
    return lines.join('\n').trim()
  }
  const all = program.commands
    .flatMap(runnable)
    .map((command) => parseHelp(pathOf(command), helpOf(command)))
  const current = all.filter(({ head }) => !head.at(-1)?.startsWith('deprecated:'))
  const internal = current.filter(({ notes }) => GUEST_ONLY.test(notes[0] ?? ''))
  const helps = current.filter((help) => !internal.includes(help))
  const shared = findShared(helps)
  const rows = [...shared.values()].map(({ term, meaning }) => `| \`${term}\` | ${meaning} |`)
  return [
    'Every command takes `--help`, which prints all of its options in one place. This page leaves out the examples that a guide shows. [Deprecated commands](../how-to/upgrade.md#deprecated-names) are not listed here.',
    `Neither are the commands that only a guest’s own units run: ${internal.map(nameOf).join(', ')}.`,
    /Exit codes:[\s\S]*/.exec(helpOf(program))?.[0].trim() ?? '',
    '## Shared options',
    'A command that lists one of these under "Shared" takes it with this meaning.',
    ['| Option or argument | Meaning |', '|---|---|', ...rows.toSorted()].join('\n'),
    ...helps.flatMap((help, index) =>
      describeCommand(help, shared, helps.slice(0, index), guideCommands),
    ),
  ]
}

/** A group has no options, but "sim" is a command of its own, too. */
function runnable(command: Command): Command[] {
  return [
    ...(command.options.length > 0 || command.commands.length === 0 ? [command] : []),
    ...command.commands.filter((one) => one.name() !== 'help').flatMap(runnable),
  ]
}

function pathOf(command: Command): string {
  return command.parent === null ? command.name() : `${pathOf(command.parent)} ${command.name()}`
}

function parseHelp(path: string, text: string): Help {
  const [usage = '', summary = '', ...parts] = text.split('\n\nExit codes:')[0]?.split('\n\n') ?? []
  const titled = (title: RegExp): string[] => parts.filter((part) => title.test(part))
  return {
    path,
    // The heading already names a command that has no arguments.
    head: usage === `Usage: ${path} [options]` ? [summary] : [usage, summary],
    entries: titled(ENTRIES)
      .flatMap((part) => part.split(/\n(?= {2}\S)/).slice(1))
      .map(parseEntry)
      .filter(({ term }) => !term.endsWith('--help')),
    notes: parts.filter((part) => !ENTRIES.test(part) && !/^(Commands.*|Examples?):\n/.test(part)),
    examples: titled(/^Examples?:/).flatMap((part) => part.split('\n').slice(1)),
  }
}

function parseEntry(text: string): Entry {
  const lines = text.replace(/\(default:\s+false\)/, '').trimEnd()
  const [term = '', ...words] = lines.trim().split(/\s{2,}/)
  const meaning = words.join(' ')
  return { name: term.split(' ')[0] ?? '', term, meaning, key: `${term} ${meaning}`, lines }
}

/** By key. A name has one row at most: that of its most frequent meaning. */
function findShared(helps: readonly Help[]): Map<string, Entry> {
  const all = helps.flatMap(({ entries }) => entries)
  const uses = (entry: Entry): number => all.filter(({ key }) => key === entry.key).length
  const frequent = all
    .filter((entry) => uses(entry) >= MIN_SHARING_COMMANDS)
    .toSorted((a, b) => uses(a) - uses(b))
  const byName = new Map(frequent.map((entry) => [entry.name, entry]))
  return new Map([...byName.values()].map((entry) => [entry.key, entry]))
}

function describeCommand(
  help: Help,
  shared: ReadonlyMap<string, Entry>,
  earlier: readonly Help[],
  guideCommands: readonly string[],
): string[] {
  const twin = earlier.find((one) => help.notes.length > 0 && bodyOf(one) === bodyOf(help))
  if (twin !== undefined) {
    const remark = `The options and notes are those of ${linkTo(twin)}.`
    return [`## ${help.path}`, fence(help.head), remark]
  }
  const common = help.entries.filter(({ key }) => shared.has(key))
  const others = help.entries.filter(({ key }) => !shared.has(key))
  const models = earlier
    .map((model) => ({ model, entries: others.filter((one) => firstWith(one, earlier) === model) }))
    .filter(({ entries }) => entries.map(({ key }) => key).join().length >= MIN_LINKED_LENGTH)
  const own = others.filter((entry) => !models.some(({ entries }) => entries.includes(entry)))
  const examples = informativeExamples(help, others)
  const unshown = examples.filter((line) => !isShown(guideCommands, help.path, line))
  const text = [
    ...help.head,
    own.map(({ lines }) => lines).join('\n'),
    ...help.notes,
    describeExamples(unshown),
  ].filter((part) => part !== '')
  const references = [
    ...(common.length === 0 ? [] : [`[Shared](#shared-options): ${namesOf(common)}.`]),
    ...models.map(({ model, entries }) => `As in ${linkTo(model)}: ${namesOf(entries)}.`),
  ]
  return [
    `## ${help.path}`,
    fence(text),
    ...(references.length === 0 ? [] : [references.join('\n')]),
  ]
}

function bodyOf({ entries, notes }: Help): string {
  return [...entries.map(({ key }) => key), ...notes].join('\n')
}

function fence(paragraphs: readonly string[]): string {
  return `\`\`\`text\n${paragraphs.join('\n\n')}\n\`\`\``
}

/** The command whose section explains this option. Arguments are explained beside each usage line. */
function firstWith({ name, key }: Entry, helps: readonly Help[]): Help | undefined {
  if (!name.startsWith('-')) return undefined
  return helps.find(({ entries }) => entries.some((entry) => entry.key === key))
}

/** An example with only arguments and shared options repeats the usage line, and is left out. */
function informativeExamples({ examples }: Help, unshared: readonly Entry[]): string[] {
  const options = unshared.map(({ name }) => name).filter((name) => name.startsWith('-'))
  return examples.filter(
    (line) => SHELL_SYNTAX.test(line) || line.split(' ').some((word) => options.includes(word)),
  )
}

function describeExamples(kept: readonly string[]): string {
  return kept.length === 0 ? '' : [kept.length > 1 ? 'Examples:' : 'Example:', ...kept].join('\n')
}

function namesOf(entries: readonly Entry[]): string {
  return entries.map(({ name }) => `\`${name}\``).join(', ')
}

function nameOf({ path }: Help): string {
  return `\`${path.slice(path.indexOf(' ') + 1)}\``
}

function linkTo(help: Help): string {
  return `[${nameOf(help)}](#${help.path.replaceAll(' ', '-')})`
}
