/** Every flag that a message names must be one that the user can pass. The test reads all messages in the source. */
import { readdirSync, readFileSync } from 'node:fs'
import type { CommandUnknownOpts } from '@commander-js/extra-typings'
import { expect, test } from 'vitest'
import { configInvalid } from '../../../sdk/errors.ts'
import { CONFIRMATIONS } from '../../../toolkit/chain/confirmations.ts'
import { rethrowWithSettings } from '../../../toolkit/cli/deploy-advice.ts'
import { createProgram } from '../../../toolkit/cli/program.ts'
import { adviseSettings } from '../../../toolkit/settings/advice.ts'

const ROOT = new URL('../../../', import.meta.url)
const program: CommandUnknownOpts = createProgram(Object({}), () => {})

/** @returns The flags of the command with which the words begin; `undefined` if that is none of ours. */
function flagsOf(words: string): string[] | undefined {
  let command = program
  const flags: string[] = []
  for (const word of words.replace(/^eigenx-tee /, '').split(' ')) {
    const next = command.commands.find((one) => one.name() === word)
    if (next === undefined) break
    command = next
    flags.push(...command.options.flatMap(({ long }) => long ?? []))
  }
  return command === program ? undefined : [...flags, '--help']
}

const flagsIn = (text: string): string[] => text.match(/(?<![\w-])--[a-z][a-z0-9-]{0,40}/g) ?? []
const QUOTED = /"[^"]{0,400}"/g
const quotedIn = (text: string): string[] =>
  (text.match(QUOTED) ?? []).map((one) => one.slice(1, -1))

/** String literals with a space, outside comments. */
const messages = ['policy', 'toolkit', 'helper', 'kms'].flatMap((folder) =>
  readdirSync(new URL(folder, ROOT), { recursive: true, encoding: 'utf8' })
    .filter((name) => name.endsWith('.ts') && !name.includes('node_modules'))
    .flatMap((name) =>
      readFileSync(new URL(`${folder}/${name}`, ROOT), 'utf8')
        .split('\n')
        .filter((line) => line.includes('--') && !/^(\/\*|\*|\/\/)/.test(line.trim()))
        .flatMap((line) => line.match(/'[^']{0,2000}'|`[^`]{0,2000}`/g) ?? [])
        .filter((text) => text.includes(' '))
        .map((text) => ({ file: `${folder}/${name}`, text: text.slice(1, -1) })),
    ),
)

const OF_OTHER_PROGRAMS = flagsIn(
  '--server-side --replicas --selector --max-old-space-size --platform --long',
)

/** Flags of kubectl and git in the commands that one file prints. */
const IN_PRINTED_COMMANDS: Record<string, string[]> = {
  'toolkit/release/deploy/expansion.ts': ['--patch', '--cascade'],
  'toolkit/release/publish/restore.ts': ['--detach', '--force'],
}

/** Messages that only another command prints: the start of the file's path, that command, and the flag unless all. */
const ELSEWHERE: readonly [path: string, command: string, flag?: string][] = [
  ['toolkit/release/init/', 'init'],
  ['toolkit/chain/app-id.ts', 'init'],
  ['toolkit/release/env/rotate.ts', 'release rotate'],
  ['toolkit/release/env/new-network.ts', 'release rotate'],
  // Only the manual has these two texts.
  ['toolkit/chain/confirmations.ts', 'release rotate', '--network'],
  ['toolkit/chain/confirmations.ts', 'release status', '--check'],
  ['toolkit/secrets/mnemonics.ts', 'release rotate'],
  ['toolkit/release/publish/rollback.ts', 'release rollback'],
  ['toolkit/release/grants/', 'release grants'],
  ['toolkit/release/drift/', 'release status'],
  ['toolkit/release/rollout/wallet.ts', 'logs', '--release'],
  ['toolkit/oci/referrers.ts', 'inspect'],
  ['toolkit/secrets/edit.ts', 'secrets set', '--app-only'],
  ['toolkit/secrets/edit.ts', 'secrets set', '--provider'],
  ['policy/prepare/refusals.ts', 'release prepare', '--config'],
  ['toolkit/release/prepare/open-settings.ts', 'release prepare'],
  ['toolkit/release/prepare/checks.ts', 'release prepare', '--config'],
  ['toolkit/release/prepare/checks.ts', 'release prepare', '--out'],
  ['toolkit/release/publish/brief-plan.ts', 'deploy'],
  ['toolkit/release/plan/plan-base.ts', 'deploy', '--image'],
  ['toolkit/release/publish/restore.ts', 'deploy', '--image'],
  ['toolkit/release/deploy/domain.ts', 'inspect', '--app'],
]

test('a command that a message quotes takes the quoted flags', () => {
  const wrong = messages.flatMap(({ file, text }) =>
    quotedIn(text).flatMap((line) => {
      const known = flagsOf(line)
      const unknown = flagsIn(line.split(' -- ')[0] ?? '').filter(
        (flag) => known?.includes(flag) === false,
      )
      return unknown.map((flag) => `${file}: ${flag} in "${line}"`)
    }),
  )
  expect(messages.length).toBeGreaterThan(300)
  expect(wrong).toEqual([])
})

test.each([
  [
    'deploy',
    /^(policy\/(prepare|finding-texts)|toolkit\/(release|secrets|oci|chain|settings|assessment|cli\/deploy))/,
  ],
  ['release publish', /^toolkit\/(release\/(plan|publish)|chain)\//],
])(
  'every hint that %s prints names one of its flags, a setting, or the command that has the flag',
  (running, files) => {
    const wrong = messages
      .filter(({ file }) => files.test(file))
      .flatMap(({ file, text }) =>
        flagsIn(
          adviseSettings(text).replace(QUOTED, '').replace('skopeo inspect --config', ''),
        ).flatMap((flag) => {
          const [, command = running] =
            ELSEWHERE.find(([path, , only = flag]) => file.startsWith(path) && only === flag) ?? []
          const known = [command, ...quotedIn(text)].flatMap((one) => flagsOf(one) ?? [])
          return [...known, ...OF_OTHER_PROGRAMS, ...(IN_PRINTED_COMMANDS[file] ?? [])].includes(
            flag,
          )
            ? []
            : `${file}: ${flag} in ${text}`
        }),
      )
    expect(wrong).toEqual([])
  },
)

test.each(['deploy', 'release publish', 'release upgrade'])(
  '%s takes the flag of every confirmation',
  (command) => {
    const flags = Object.values(CONFIRMATIONS).map(({ flag }) => flag)
    expect(flagsOf(command)).toEqual(expect.arrayContaining(flags))
  },
)

test('advice names the setting, and leaves quoted text as it is', () => {
  expect(
    adviseSettings('It runs "app --workload x". Pass --logs-to, or use --volume-create=false.'),
  ).toBe(
    'It runs "app --workload x". Set logs_to, or use volume_create = false. Such settings go under [prepare] in eigenx.release.toml.',
  )
  const error = configInvalid('pod.yaml', 'name one with --workload')
  expect(() => rethrowWithSettings(error)).toThrow('with workload. Such settings')
})
