/**
 * Pages of docs/reference that are written from the code. The command line's page leaves out the guides' examples.
 * @module
 */
import { readFileSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import { ERRORS, type ErrorCode } from '../../../sdk/errors.ts'
import { ERROR_REMEDIES } from './codes/error-remedies.ts'
import { describeCommands } from './command-line.ts'
import { describeConfirmations } from './confirmations.ts'
import { listFigurePages } from './figures.ts'
import { describeFindingCodes } from './findings.ts'
import { readGuideCommands } from './guides.ts'
import { describeOperatorToml } from './operator-toml.ts'
import { describeSdk } from './sdk.ts'

export const ROOT = new URL('../../../', import.meta.url)

const GENERATED = '<!-- Written by `npm run generate`: change the code, not this page. -->'

const SDK_EXAMPLE = `\`\`\`ts
import { createClient, isEigenxError, toHex } from 'eigenx-tee-sdk'

const eigenx = createClient()
try {
  const mnemonic = await eigenx.getMnemonic() // the same after every restart
  const { key } = await eigenx.proveKey('queue', { algorithm: 'ed25519' })
  console.log(toHex(key)) // the public key, as 0x…
} catch (error) {
  if (isEigenxError(error, 'QUORUM_NOT_REACHED')) console.error(error.details.refusals)
  throw error
}
\`\`\``

/** The function that writes each page, by the page's path in the repository. */
export const PAGES: Readonly<Record<string, () => string>> = {
  'docs/reference/errors.md': errors,
  'docs/reference/findings.md': () => page('Finding codes', ...describeFindingCodes()),
  'docs/reference/confirmations.md': () => page('Confirmations', ...describeConfirmations()),
  'docs/reference/command-line.md': commandLine,
  'docs/reference/sdk.md': sdk,
  'docs/reference/operator-toml.md': describeOperatorToml,
  ...listFigurePages(ROOT),
}

function commandLine(): string {
  return page('Command-line reference', ...describeCommands(readGuideCommands(ROOT)))
}

/** Every code, with the words and the details that sdk/errors.ts gives it. */
function errors(): string {
  const source = readFileSync(new URL('sdk/errors.ts', ROOT), 'utf8')
  const rows = Object.entries(ERRORS).map(([code, [, status, fields]]) => {
    const before = source.slice(0, source.indexOf(`\n  ${code}: [`))
    if (!before.endsWith('*/'))
      throw new Error(`${code} has no comment of its own in sdk/errors.ts`)
    const comment = before.slice(before.lastIndexOf('/**') + 3, before.lastIndexOf('*/'))
    const meaning = comment.replace(/\s*\n\s*\*\s*/g, ' ').trim()
    const details = Object.keys(fields).map((name) => `\`${name}\``)
    return `| \`${code}\` | ${status} | ${meaning}${details.length > 0 ? ` Details: ${details.join(', ')}.` : ''} **Remedy:** ${ERROR_REMEDIES[code as ErrorCode]} |`
  })
  return page(
    'Error codes',
    'Every failure has a code, and a code never changes its meaning. HTTP responses carry it as problem JSON (`application/problem+json`); the SDK throws an `EigenxError` with the same members. An error’s `hint` is more specific than the remedy here. The codes of warnings are under [Finding codes](findings.md).',
    `| Code | HTTP | Meaning and remedy |\n|---|---|---|\n${rows.join('\n')}`,
    'An entry of `refusals` can also have the code `OPERATOR_UNREACHABLE` or `OPERATOR_PROTOCOL`: see [Troubleshoot a pod](../how-to/troubleshooting-a-pod.md#read-the-error).',
  )
}

function sdk(): string {
  return page(
    'SDK reference',
    'Apps install `eigenx-tee-sdk`, which has no dependencies. The package `eigenx-tee` exports the same entry points under its own name, and those for verifiers, tests and operators. Failures are an `EigenxError` with a [code](errors.md). Other languages use the [helper’s HTTP API](helper-http-api.md).',
    SDK_EXAMPLE,
    ...describeSdk(fileURLToPath(ROOT)),
  )
}

function page(title: string, ...parts: readonly string[]): string {
  return `${[`# ${title}`, GENERATED, ...parts].join('\n\n')}\n`
}
