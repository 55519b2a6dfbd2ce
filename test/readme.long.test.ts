/**
 * Types the commands of the README's "Use it" as another user would, from the installation of the
 * packed package to a mnemonic and "Verified".
 */
import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { afterAll, test as anyTest, beforeAll, expect } from 'vitest'
import { ROOT } from './kit/child.ts'
import { createLaptop, type Laptop, PROJECT_PATH_BYTES, runsLaptop, ZSH } from './kit/laptop.ts'
import { IS_EXTENDED } from './kit/variants.ts'
import { readSteps, type Terminal } from './kit/walkthrough.ts'
import { samplesIn } from './samples/kit.ts'

const TIMEOUT_MS = 900_000
const FIRST_COMMANDS = /^eigenx-tee (init|deploy) --(?:compose|env-file) .*/gm
const [COLUMNS, ROWS] = [100, 30]
/** This test's shell has pipes. */
const AT_A_TERMINAL = `NO_COLOR=1 script -qec 'stty cols ${COLUMNS}; $&' /dev/null </dev/null | tee $1.txt`
const test = anyTest.runIf(runsLaptop)
const page = await readFile(join(ROOT, 'README.md'), 'utf8')
const [installation, ...steps] = readSteps(
  page.split(/^## /m).find((section) => section.startsWith('Use it')) ?? '',
)
let laptop: Laptop
let terminal: Terminal
let review = ''

beforeAll(async () => {
  laptop = await createLaptop('first-app')
  await laptop.install(installation?.text ?? '')
  terminal = await laptop.openTerminal()
}, TIMEOUT_MS)

afterAll(() => laptop?.close(), TIMEOUT_MS)

/** Through the shell, so that the file has the user's owner and umask. */
const saveFile = (name: string | number, text: string) =>
  terminal.run(`cat > ${name} <<'END'\n${text}END`)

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
    const [sample = ''] = samplesIn(page)
    let said = ''
    for (const [index, step] of steps.entries()) {
      const { kind, text } = step
      if (kind === 'file') await saveFile(step.name, text)
      if (kind !== 'type') continue
      const expected = steps[index + 1]?.kind === 'read' ? (steps[index + 1]?.text ?? '') : ''
      if (text.includes('app.mjs'))
        await saveFile('app.mjs', `${sample}console.log('mnemonic:', mnemonic)\n`)
      const typed = fillIn(text.replace(FIRST_COMMANDS, AT_A_TERMINAL))
      const code = expected.startsWith('Needs review') ? 1 : 0
      // The later commands must work in zsh too. The tutorial's test keeps bash.
      if (text.includes('sim -- bash')) await terminal.run(text.replace('bash', ZSH), expected)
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

test('control: the commands ran as another user, in zsh, in a deep folder, without /dev/shm or a second address', async () => {
  expect(await run('echo $(id -u) $(umask) # a word')).toContain('65534 077 # a word')
  expect(await run('printf %s "$PWD" | wc -c')).toContain(`${PROJECT_PATH_BYTES}\n`)
  expect(await run('test -e /dev/shm')).toContain('exit code 1')
  expect(await run('ip -brief address show up')).toMatch(
    /^lo +\w+ +127\.0\.0\.1\/32 *\nexit code 0/m,
  )
})

const readOutput = async (path: string) =>
  (await readFile(join(laptop.home, path), 'utf8')).replaceAll('\r', '').trimEnd()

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

anyTest.runIf(runsLaptop && IS_EXTENDED)(
  'the folder that published an image returns to the earlier one without a flag',
  async () => {
    expect(await run('eigenx-tee deploy --image simulator.invalid/my-app:1.0')).toMatch(
      /Release 2 of app .*exit code 0/s,
    )
  },
  TIMEOUT_MS,
)
