import { spawn } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import { locateCli } from '../../../scripts/checkout/programs.ts'
import { VERSION } from '../../../sdk/version.ts'
import { runCli } from '../../kit/cli.ts'
import { memoize } from '../../kit/memoize.ts'

test('the version printed is the version of the package', async () => {
  const manifest: unknown = JSON.parse(
    readFileSync(new URL('../../../package.json', import.meta.url), 'utf8'),
  )
  expect(manifest).toMatchObject({ version: VERSION })
  const { code, out } = await runCli(['--version'])
  expect([code, out]).toEqual([0, [VERSION]])
})

async function readHelp(path: readonly string[]): Promise<{ help: string; commands: string[] }> {
  const { code, out } = await runCli([...path, '--help'])
  expect(code).toBe(0)
  const help = out.join('\n')
  const list = `${help}\n`.match(/^Commands.*:\n(?: {2}.*\n)+/gm)?.join('') ?? ''
  const commands = [...list.matchAll(/^ {2}([a-z][a-z-]*)/gm)].map((match) => match[1] ?? '')
  return { help, commands: commands.filter((name) => name !== 'help') }
}
const helpOf = memoize(readHelp)

/** Every command, found in the help of the one above it. */
async function leaves(path: readonly string[] = []): Promise<string[][]> {
  const { commands } = await helpOf(path)
  if (commands.length === 0) return [[...path]]
  return (await Promise.all(commands.map((name) => leaves([...path, name])))).flat()
}

test.each(['', 'release', 'secrets', 'kms'])('every command of "%s" has a group', async (name) => {
  const { help } = await helpOf(name === '' ? [] : [name])
  expect(help).toMatch(/^Commands \w.*:$/m)
  expect(help).not.toMatch(/^Commands:$/m)
})

test('--help names the file with the manual’s index', async () => {
  const path = /^ {2}(\/.*README\.md)$/m.exec((await helpOf([])).help)?.[1] ?? ''
  expect(readFileSync(path, 'utf8')).toContain('how-to/run-an-operator.md')
})

test('-h hides the rare options, and --help lists them by purpose', async () => {
  const short = (await runCli(['release', 'publish', '-h'])).out.join('\n')
  expect(short).toMatch(/Account options:\n {2}--key-file/)
  expect(short).not.toMatch(/--weaken-pin|Override/)
  expect((await helpOf(['release', 'publish'])).help).toMatch(/Override options.*--weaken-pin/s)
})

test('the help of every command and group names the exit codes, that of a command an example', async () => {
  const all = await leaves()
  expect(all.map((path) => path.join(' '))).toEqual(
    expect.arrayContaining([
      'demo',
      'release prepare',
      'kms doctor',
      'kms import',
      'helper doctor',
    ]),
  )
  expect((await helpOf([])).help).toContain('$ eigenx-tee sim -- npm start')
  for (const path of all) {
    const { help } = await helpOf(path)
    expect(help).toMatch(new RegExp(`^ {2}\\$ (.*\\| )?eigenx-tee ${path.join(' ')}\\b`, 'm'))
    expect(help.match(/^Exit codes: 0 /gm)).toHaveLength(1)
  }
  const groups = all.flatMap((path) => path.map((_, depth) => path.slice(0, depth)))
  for (const group of new Map(groups.map((path) => [path.join(' '), path])).values())
    expect((await helpOf(group)).help.match(/^Exit codes: 0 /gm)).toHaveLength(1)
})

test.each([
  ['no such command', ['wat']],
  ['an unknown option', ['verify', 'a', '--wat']],
  ['a missing argument', ['verify']],
  ['a missing option', ['encrypt', '--app', `0x${'0'.repeat(40)}`]],
  ['too few operators', ['demo', '--operators', '1']],
  ['operators that are no number', ['sim', '--operators', '4x']],
  ['a processor that is not simulated', ['sim', '--tee', 'sgx']],
  ['an unknown subcommand', ['policy', 'wat']],
  ['a group without its subcommand', ['release']],
])('%s is a usage error: exit 2, nothing on standard output', async (_, argv) => {
  const { code, out, err } = await runCli(argv)
  expect(code).toBe(2)
  expect(out).toEqual([])
  expect(err.join('\n')).not.toBe('')
})

test('a file that is not there is a usage error that names it', async () => {
  const { code, err } = await runCli(['policy', 'explain', 'gone.toml'])
  expect([code, err]).toEqual([2, ['cannot read gone.toml: no such file or directory']])
})

const MIB = 1024 * 1024
const app = `0x${'ab'.repeat(20)}`
test.each([
  ['evidence or initdata', MIB, ['verify', 'big']],
  ['evidence or initdata', MIB, ['verify', '-']],
  ['a chain of certificates', 64 * 1024, ['verify', 'json', '--certificate', 'big']],
  ['collateral', 192 * 1024, ['verify', 'quote', '--collateral', 'big']],
  ['a set of roots', 256 * 1024, ['verify', 'small', '--snp-roots', 'big']],
  ['a policy or initdata', 4 * MIB, ['policy', 'explain', 'big']],
  ['a policy or initdata', 4 * MIB, ['policy', 'explain', '-']],
  ['a pod’s YAML or initdata', 8 * MIB, ['release', 'prepare', 'big']],
  ['eigenx.toml', 64 * 1024, ['release', 'prepare', 'pod', '--config', 'big']],
  ['a file of initdata', MIB, ['release', 'prepare', 'pod', '--aa', 'big']],
  [
    'the configuration of an image',
    MIB,
    ['release', 'prepare', 'pod', '--image-config', 'app=big'],
  ],
  ['a key in hex', 4096, ['encrypt', '--app', app, '--master-public-key', 'big', 'small']],
  ['a plaintext', 16 * MIB, ['encrypt', '--app', app, '--master-public-key', 'mpk', '-']],
])('an input that is too large for %s of %i bytes: exit 2', async (what, limit, argv) => {
  const big = new Uint8Array(limit + 1).fill(0x61)
  const files = {
    big,
    small: 'x',
    json: '{}',
    quote: '{"quote":"AAAA"}',
    pod: 'apiVersion: v1\nkind: Pod\n',
    mpk: 'ab'.repeat(96),
  }
  const { code, out, err } = await runCli(argv, files, { stdin: big })
  const name = argv.includes('-') ? 'standard input' : 'big'
  expect([code, out, err]).toEqual([
    2,
    [],
    [`${name}: too large for ${what}, which has at most ${limit} bytes`],
  ])
})

test('a reader that stops reading, as head does, is no failure', async () => {
  const child = spawn(process.execPath, [await locateCli(), '--help'])
  child.stdout.destroy()
  let errors = ''
  child.stderr.on('data', (chunk: Buffer) => {
    errors += chunk.toString('utf8')
  })
  const code = await new Promise<number | null>((resolve) => child.once('close', resolve))
  expect({ code, errors }).toEqual({ code: 0, errors: '' })
})
