// biome-ignore-all lint/suspicious/noTemplateCurlyInString: the texts under test have placeholders
/** A password inside a public URL, from `init` to `sim run`, in one simulator. */
import { mkdirSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { locateCli } from '../../scripts/checkout/programs.ts'
import { run } from '../kit/installed.ts'

const SCRIPT = [
  'cli() { "$NODE" -- "$CLI" "$@"; }',
  'cp .eigenx-sim/network.toml .',
  'echo DB_PASSWORD=example-value > .env',
  'cli init --image simulator.invalid/app:1 --disclose',
  String.raw`sed -i 's|^\( *\)# "eigenx-tee secrets import" adds.*|\1- { name: DATABASE_URL, value: "URL" }\n&|' pod.yaml`.replace(
    '"URL"',
    '"postgres://app:${sealed.DB_PASSWORD}@localhost/app"',
  ),
  'cli deploy --env-file .env',
  'echo "first $(cli sim run -- printenv DATABASE_URL)"',
  'echo "files $(grep -rl example-value release pod.yaml | wc -l)"',
  'echo DB_PASSWORD=x@other.example.com/ > .env',
  'cli deploy --env-file .env 2>&1 || echo refused',
  'echo DB_PASSWORD=second-value > .env',
  'cli deploy --env-file .env',
  'echo "second $(cli sim run -- printenv DATABASE_URL)"',
  'rm .env; cli sim upgrade',
  'echo "own $(cli sim run -- printenv DATABASE_URL)"',
].join('\n')

test('the password is filled in, and cannot change the URL’s host', async () => {
  const [home, cli] = [mkdtempSync(join(tmpdir(), 'filled-')), await locateCli()]
  onTestFinished(() => rmSync(home, { recursive: true, force: true }))
  mkdirSync(join(home, 'app'))
  const variables = [
    `HOME=${home}`,
    `XDG_CONFIG_HOME=${home}/config`,
    `XDG_STATE_HOME=${home}/state`,
    `NODE=${process.execPath}`,
    `CLI=${cli}`,
  ]
  const sim = [process.execPath, '--', cli, 'sim', '--operators', '2', '--', 'sh', '-ec', SCRIPT]
  const { stdout, stderr } = await run('env', [...variables, ...sim], join(home, 'app'))
  expect(stdout.match(/^(?:first|files|refused|second|own)\b.*/gm)).toEqual([
    'first postgres://app:example-value@localhost/app',
    'files 0',
    'refused',
    'second postgres://app:second-value@localhost/app',
    'own postgres://app:stand-in@localhost/app',
  ])
  expect(stderr).toMatch(/variables are out of date.*not those of this folder’s app.*"stand-in"/s)
  expect(stdout).toContain('DB_PASSWORD could change the text around')
}, 600_000)
