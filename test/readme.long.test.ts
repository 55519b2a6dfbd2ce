/** Types the commands of the README's "Use it", from the installation of the packed package to a mnemonic and "Verified". */
import { copyFile, mkdir, mkdtemp, readFile, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { basename, join } from 'node:path'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { ROOT } from './kit/child.ts'
import { pack } from './kit/installed.ts'
import { IS_EXTENDED } from './kit/variants.ts'
import { openTerminal, readSteps, saveFile, type Terminal } from './kit/walkthrough.ts'
import { samplesIn } from './samples/kit.ts'

const TIMEOUT_MS = 900_000
const FIRST_COMMANDS = /^eigenx-tee (init|deploy) --(?:compose|env-file) .*/gm
const [COLUMNS, ROWS] = [100, 30]
/** This test's shell has pipes. */
const AT_A_TERMINAL = `NO_COLOR=1 script -qec 'stty cols ${COLUMNS}; $&' /dev/null </dev/null | tee $1.txt`
let home = ''
let terminal: Terminal
let review = ''

beforeAll(async () => {
  home = await mkdtemp(join(tmpdir(), 'eigenx-tee-readme-'))
  const tarball = await pack(home)
  await copyFile(tarball, join(home, basename(tarball)))
  await mkdir(join(home, 'bin'))
  await writeFile(join(home, 'bin/kubectl'), '#!/bin/sh\nexit 1\n', { mode: 0o755 })
  terminal = openTerminal({
    npm_config_prefix: home,
    npm_config_prefer_offline: 'true',
    npm_config_audit: 'false',
  })
  // Other tests use the checkout's build, so `npm pack` must not replace it. npm keeps its cache and settings.
  await terminal.run(`own=$HOME
    npm() { if [ $1 = pack ]; then echo ${basename(tarball)}; else env HOME=$own npm "$@"; fi; }
    unset XDG_CONFIG_HOME XDG_STATE_HOME; export HOME=${home} PATH=${home}/bin:$PATH; cd`)
}, TIMEOUT_MS)

afterAll(async () => {
  terminal?.interrupt()
  await terminal?.ended
  terminal?.remove()
  await rm(home, { recursive: true, force: true })
}, TIMEOUT_MS)

/** @returns The output, which ends with the last command's exit code. */
const run = (commands: string) => terminal.run(`${commands.trim()}\necho "exit code $?"`)

/** As the reader does, copies the app's id and the review's hash from the screen. */
const fillIn = (commands: string) =>
  commands
    .replace('APP_ID', /Release 0 of app (0x\w{40})/.exec(terminal.output())?.[1] ?? '')
    .replace('HASH', /--accept (\w{64})/.exec(review)?.[1] ?? '')

test(
  'the README’s commands give a verified app, with one wallet, and no warning but the volume’s',
  async () => {
    const page = await readFile(join(ROOT, 'README.md'), 'utf8')
    const steps = readSteps(page.split(/^## /m).find((one) => one.startsWith('Use it')) ?? '')
    const [sample = ''] = samplesIn(page)
    let said = ''
    for (const [index, step] of steps.entries()) {
      const { kind, text } = step
      if (kind === 'file') saveFile(join(home, 'first-app'), step)
      if (kind !== 'type') continue
      const expected = steps[index + 1]?.kind === 'read' ? (steps[index + 1]?.text ?? '') : ''
      if (text.includes('app.mjs'))
        await writeFile(
          join(home, 'first-app/app.mjs'),
          `${sample}console.log('mnemonic:', mnemonic)`,
        )
      const typed = fillIn(text.replace(FIRST_COMMANDS, AT_A_TERMINAL))
      const code = expected.startsWith('Needs review') ? 1 : 0
      if (text.includes('sim -- bash')) await terminal.run(text, expected)
      else said = await terminal.run(`${typed}echo "exit code $?"`, `${expected}exit code ${code}`)
      if (code === 1) review = said
    }
    expect(terminal.output()).toMatch(/^mnemonic:( [a-z]+){24}$/m)
    expect(terminal.output()).toMatch(/Verified.*All \d checks passed/s)
    const wallets = terminal.output().match(/^Wallet: 0x\w{40}/gm) ?? []
    expect([wallets.length, new Set(wallets).size]).toEqual([2, 1])
    expect(terminal.output()).toMatch(/\+ image .*my-app:1\.1.*Release 1 of app/s)
    expect(terminal.output()).not.toMatch(/^warn/m)
    expect(terminal.output()).toMatch(/runs a sample app.*has 100 ether.*Status page/s)
  },
  TIMEOUT_MS,
)

const readOutput = async (path: string) =>
  (await readFile(join(home, path), 'utf8')).replaceAll('\r', '').trimEnd()

test('at a terminal, the first deploy and the review show the database’s address, and no password', async () => {
  for (const shown of [await readOutput('first-app/deploy.txt'), review]) {
    expect(shown).toMatch(/postgres:\$\{sealed\.DB_PASSWORD\}@db/)
    expect(shown).not.toContain('example@')
  }
})

test('at a terminal, the first deploy names its target, and all that becomes public', async () => {
  const screen = await readOutput('first-app/deploy.txt')
  expect(screen).toMatch(/Deploying to.*with the account 0x.*is deployed/s)
  for (const text of ['my-app', 'postgres', 'DB_PASSWORD', 'PATH']) expect(screen).toContain(text)
})

test.each(['init', 'deploy'])(
  'the first %s fits one screen, and states the volume’s limit',
  async (command) => {
    const screen = await readOutput(`first-app/${command}.txt`)
    // A slow machine adds lines of progress.
    const lines = screen.split('\n').filter((line) => !line.startsWith('…'))
    const rows = lines.reduce((sum, line) => sum + Math.ceil(line.length / COLUMNS), 0)
    // The command and the next prompt take a row each.
    expect(rows + 2, screen).toBeLessThanOrEqual(ROWS)
    expect(screen).toMatch(/read\s+and\s+replace/)
  },
)

test('the review ends with the flag that accepts it', () => {
  expect(/^Review for.*?^Needs review.*?$/ms.exec(review)?.[0]).toContain('--accept')
})

test(
  'inspect names a hash that is not the review’s',
  async () => {
    expect(
      await run(fillIn(`eigenx-tee inspect APP_ID --strict --accept ${'ab'.repeat(32)} 2>&1`)),
    ).toMatch(/not the current review’s: abab.*exit code 1/s)
  },
  TIMEOUT_MS,
)

test(
  'a dry run shows a new image and secret, changes no file, and keeps .env from Node',
  async () => {
    const hash = async () =>
      (await run('cat pod.yaml *.toml release/* | sha256sum')).match(/\w{64}/)?.[0]
    const before = await hash()
    const said = await run(
      'eigenx-tee deploy --image simulator.invalid/my-app:2 --env-file <(echo NEW_TOKEN=new; echo NODE_OPTIONS=--require=/absent) --dry-run',
    )
    expect(said).toMatch(/\+ image .*my-app:2\n.*\+ secret +NEW_TOKEN\n.*exit code 0/s)
    expect(await hash()).toBe(before ?? 'a hash')
  },
  TIMEOUT_MS,
)

test(
  'publish warns of a folder that is older than pod.yaml',
  async () => {
    expect(
      await run('echo "# edited" >> pod.yaml; eigenx-tee release publish --dry-run'),
    ).toContain('older than its sources: pod.yaml changed')
  },
  TIMEOUT_MS,
)

test(
  'the simulator says when its own app takes the place of the deployed one',
  async () => {
    expect(await run('eigenx-tee sim upgrade')).toMatch(/simulator’s own app.*another wallet/)
  },
  TIMEOUT_MS,
)

test.runIf(IS_EXTENDED)(
  'the folder that published an image returns to the earlier one without a flag',
  async () => {
    expect(await run('eigenx-tee deploy --image simulator.invalid/my-app:1.0')).toMatch(
      /Release 2 of app .*exit code 0/s,
    )
  },
  TIMEOUT_MS,
)
