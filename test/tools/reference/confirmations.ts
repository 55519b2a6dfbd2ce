/** The page of the confirmations and the rules of `strict`, from their table. @module */
import {
  CONFIRMATIONS,
  formatStrict,
  type OptIn,
  RULES,
} from '../../../toolkit/chain/confirmations.ts'

const SITUATIONS: Readonly<Record<OptIn, string>> = {
  deploy: 'in `deploy`',
  terminal: 'at a terminal',
  'guarded-start': 'with guarded start',
}

const describeScope = (since: string, optIns: readonly OptIn[] | undefined): string =>
  optIns === undefined
    ? 'always'
    : [`from \`${formatStrict(since)}\``, ...optIns.map((one) => SITUATIONS[one])].join(', or ')

export function describeConfirmations(): string[] {
  const flags = Object.values(CONFIRMATIONS)
    .toSorted((a, b) => a.flag.localeCompare(b.flag, 'en'))
    .map(
      ({ flag, when, since, optIns }) =>
        `| \`${flag}\` | ${when} | ${describeScope(since, optIns)} |`,
    )
  const rules = RULES.map(
    ({ effect, since, optIns }) => `| ${effect} | ${describeScope(since, optIns)} |`,
  )
  return [
    '`deploy`, `release publish` and `release upgrade` refuse these changes without their flag. [The plan](plan.md) prints the flag with its argument, as in `--remove-secret TOKEN`. An app with an older [`strict`](release-pins.md#strict) gets a warning instead.',
    ['| Flag | Change | Applies |', '|---|---|---|', ...flags].join('\n'),
    'Your own `secrets set` and `secrets rm`, a port that you declare, a permission that you asked `release prepare` for, and a first persistent volume need no flag. `release rollback` needs a flag only to change a wallet, weaken a pin, lose a volume, or return to a disclosed release that `inspect` fails.',
    '## Other rules of strict',
    ['| Rule | Applies |', '|---|---|', ...rules].join('\n'),
  ]
}
