/** Sorts the commands and options of a help page under headings. @module */
import { type CommandUnknownOpts, Help, Option } from '@commander-js/extra-typings'

/** Maps each heading to names that are separated by spaces. The help keeps the order of both. */
export type Groups = Readonly<Record<string, string>>

/** Lists the command's subcommands and options under these headings, after those without one. */
export function groupHelp(command: CommandUnknownOpts, groups: Groups): void {
  command.configureHelp({
    ...command.configureHelp(),
    groupItems(_all, visible, defaultHeading) {
      const listed = Object.entries(groups).map(([heading, names]) => {
        const items = names
          .split(' ')
          .flatMap((name) => visible.filter((one) => nameOf(one) === name))
        return [`${heading}:`, items] as const
      })
      const rest = visible.filter((one) => !listed.some(([, items]) => items.includes(one)))
      return new Map([...new Help().groupItems(rest, rest, defaultHeading), ...listed])
    },
  })
}

const nameOf = (item: { name(): string }): string =>
  item instanceof Option ? `--${item.name()}` : item.name()
