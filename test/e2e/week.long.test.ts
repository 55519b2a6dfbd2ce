/** A developer's week in one terminal. Wherever a command stops, the test types the commands that its message prints. */
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { locateCli } from '../../scripts/checkout/programs.ts'
import { type Child, startChild } from '../kit/child.ts'

const PATIENCE_MS = 600_000
const START = 'eigenx-tee sim --operators 2 -- bash'
const DEPLOY = 'eigenx-tee deploy --env-file .env'
/** What the developer types for `secrets set`. */
const TYPED: Record<string, string> = {
  BY_HAND: 'typed-by-hand',
  MNEMONIC: 'outer ride neither foil glue number place usage ball shed dry point',
}
const FILES = {
  'shop/.env': 'MNEMONIC=\nAPI_KEY=key-of-shop\nSHOP_ONLY=only-for-shop\n',
  'shop/settings.ini': 'db_password = Hk4example8Vd2Qs7Zr5Jm\n',
  'shop/compose.yaml': `services:
  app:
    image: simulator.invalid/shop:1
    restart: always
    env_file: .env
    volumes: ["./settings.ini:/etc/settings.ini:ro"]
`,
  'bot/.env': 'MNEMONIC=\nAPI_KEY=key-of-bot\n',
}

let home = ''
let terminal: Child
let count = 0

async function attempt(command: string) {
  const from = terminal.output().length
  // A new shell reads the terminal's next line.
  const line = /-- bash$|^exit/.test(command) ? command : `{ ${command}; } </dev/null`
  terminal.type(`${line}\necho "end ${++count}: $?"\n`)
  const [, code] = await terminal.waitFor(new RegExp(`end ${count}: (\\d+)\n`), PATIENCE_MS)
  return { code: Number(code), said: terminal.output().slice(from) }
}

async function succeed(command: string) {
  const { code, said } = await attempt(command)
  expect(code, `${command}\n${said}`).toBe(0)
  return said
}

async function stop(command: string, cause: RegExp) {
  const { code, said } = await attempt(command)
  expect(said).toMatch(cause)
  expect(code).not.toBe(0)
  return said
}

/** @returns The output of the last command. */
async function follow(message: string) {
  const commands = message.match(/(?<=^ {2})(?:eigenx-tee|rm|mv|cp|\(cd) .*/gm) ?? []
  expect(commands, message).not.toEqual([])
  expect(commands.join()).not.toMatch(/--replace-app|--change-wallet/)
  let said = ''
  for (const command of commands) {
    const name = /secrets set (\w+)/.exec(command)?.[1]
    said = await succeed(name ? `echo ${TYPED[name]} | ${command}` : command)
  }
  return said
}

const walletIn = (said: string) => /^(0x\w{40}) has 100 ether/m.exec(said)?.[1] ?? expect.fail(said)
const SHOW = 'echo "got $API_KEY/$BY_HAND/$SHOP_ONLY/"'
const show = () => succeed(`eigenx-tee sim run -- sh -c '${SHOW}'`)

beforeAll(async () => {
  home = mkdtempSync(join(tmpdir(), 'week-'))
  const programs = {
    'bin/eigenx-tee': `#!/bin/sh\nexec '${process.execPath}' -- '${await locateCli()}' "$@"\n`,
    'bin/kubectl': '#!/bin/sh\nexit 1\n',
  }
  for (const [name, text] of Object.entries({ ...FILES, ...programs })) {
    mkdirSync(dirname(join(home, name)), { recursive: true })
    writeFileSync(join(home, name), text, { mode: name in programs ? 0o755 : 0o644 })
  }
  terminal = startChild('bash', [], { types: true, env: { HOME: home } })
  terminal.type('exec 2>&1; unset XDG_CONFIG_HOME XDG_STATE_HOME; PATH=~/bin:$PATH; cd ~/shop\n')
}, PATIENCE_MS)

afterAll(async () => {
  terminal.type('exit\n'.repeat(8))
  await terminal.ended
  terminal.remove()
  rmSync(home, { recursive: true, force: true })
}, PATIENCE_MS)

describe('a week with the simulator', { timeout: 2 * PATIENCE_MS }, () => {
  const wallets = { shop: '', bot: '' }

  test('two projects get one id, and the second becomes an app of its own', async () => {
    await succeed(START)
    await succeed('cp .eigenx-sim/network.toml . && cp network.toml ../bot')
    const init = 'eigenx-tee init --helper-access app --disclose'
    await succeed(`${init} --compose compose.yaml`)
    await succeed(`cd ../bot && ${init} --image simulator.invalid/bot:2`)
    await succeed(`echo ${TYPED.BY_HAND} | eigenx-tee secrets set BY_HAND`)
    wallets.bot = walletIn(await succeed(DEPLOY))
    wallets.shop = walletIn(await follow(await stop(`cd ../shop; ${DEPLOY}`, /Another project/)))
    expect(wallets.shop).not.toBe(wallets.bot)
    await succeed('grep "allow_socket_get = false" eigenx.toml')
  })

  test('a command says that it has the other app’s values, and then gets only its own', async () => {
    await succeed('mkdir ../bot/src && cd ../bot/src')
    const said = await show()
    expect(said).toMatch(/^warning: .*shop\), not those of this folder’s app/m)
    const deployed = await follow(said)
    expect(walletIn(deployed)).toBe(wallets.bot)
    expect(deployed).toMatch(/^note: .*no longer runs the app of \S+shop/m)
    expect(await show()).toMatch(/^got key-of-bot\/typed-by-hand\/\//)
  })

  test('sim upgrade in the other app’s folder names the files that it has released', async () => {
    const said = await succeed('(cd ~/bot && eigenx-tee sim upgrade)')
    expect(said).toMatch(/^note: "sim upgrade" has released the files of \S+shop/m)
    expect(said).not.toContain('--replace-app')
  })

  test('the simulator starts again in each app’s folder, with yesterday’s wallet and secrets', async () => {
    for (const [app, standIn, values] of [
      ['bot', 'BY_HAND', 'key-of-bot/typed-by-hand//'],
      ['shop', 'SETTINGS_INI', 'key-of-shop//only-for-shop/'],
    ] as const) {
      await succeed('exit 0')
      const started = await follow(await stop(`cd ~/${app}; eigenx-tee deploy`, /does not run/))
      expect(started).toMatch(new RegExp(`"stand-in" .*${standIn}`))
      expect(walletIn(await succeed('eigenx-tee deploy'))).toBe(wallets[app])
      expect(await show()).toContain(values)
    }
  })

  test('after a secret has changed, the shell learns how to get the new value', async () => {
    await follow(await succeed(`sed -i s/key-of-shop/second-key/ .env; ${DEPLOY}`))
    expect(await succeed(SHOW)).toContain('got second-key/')
    expect(await succeed(DEPLOY)).not.toContain('out of date')
    await succeed('exit 0')
  })

  test('a derived wallet and an imported one survive a lost secrets key', async () => {
    await succeed(`cd ../bot; echo ${TYPED.MNEMONIC} | eigenx-tee secrets set MNEMONIC`)
    const imported = walletIn(await succeed(DEPLOY))
    await succeed('rm -r ~/.config')
    await stop('echo other-value | eigenx-tee secrets set BY_HAND', /#if-every-key-is-lost/)
    const upgrade = 'eigenx-tee deploy --image simulator.invalid/bot:3'
    expect(walletIn(await succeed(upgrade))).toBe(imported)
    const advice = await stop(DEPLOY, /wallet is IMPORTED/)
    // The developer overlooks one line.
    await follow(advice.replace(/.*(?:set MNEMONIC|--allow-stale)/g, ''))
    await stop(`${DEPLOY} --allow-stale`, /to keep the app’s wallet, run "secrets set MNEMONIC"/)
    expect(walletIn(await follow(advice.replace(/^ {2}(?:mv|rm) .*/gm, '')))).toBe(imported)
    expect(await show()).toContain('key-of-bot/typed-by-hand//')
    const derived = await stop(`cd ../shop; ${DEPLOY}`, /keeps its derived wallet/)
    expect(walletIn(await follow(derived))).toBe(wallets.shop)
  })

  test('after a reset, the app keeps its secrets, and is told of its new wallet', async () => {
    await succeed('exit 0')
    await succeed('cd ~/shop && rm -r .eigenx-sim')
    // Python's virtual environment often has this name.
    await succeed('mv .env values && mkdir .env')
    const started = await follow(await stop('eigenx-tee deploy', /state folder is not here/))
    expect(started).toMatch(/^warning: .*sample app, with none of your values/m)
    await succeed('rmdir .env && mv values .env')
    const said = await follow(await stop('eigenx-tee deploy', /NEW derived wallet/))
    expect(walletIn(said)).not.toBe(wallets.shop)
    expect(await show()).toContain('got second-key/')
  })

  test('a teammate’s clone has neither the simulator, nor .env, nor the secrets key', async () => {
    await succeed('exit 0')
    await succeed(
      'cp -r . ~/clone && cd ~/clone && rm -r .env settings.ini .eigenx-sim && mkdir ~/teammate && HOME=~/teammate',
    )
    expect(await succeed(START)).toMatch(/"stand-in" .*API_KEY/)
    // On one machine, the clone's network.toml leads to the first simulator.
    const [flag] = /--state \S+$/m.exec(await stop('eigenx-tee deploy', /as in a clone/)) ?? []
    const advice = await stop(
      `eigenx-tee deploy ${flag}`,
      /NEW derived wallet.*First write \.env.*MNEMONIC.*First write settings\.ini/s,
    )
    await succeed('printf "MNEMONIC=\\nAPI_KEY=of-teammate\\nSHOP_ONLY=also-theirs\\n" > .env')
    await succeed('cp ../shop/settings.ini .')
    await follow(advice)
    expect(await show()).toMatch(/^got of-teammate\/\/also-theirs/)
  })
})
