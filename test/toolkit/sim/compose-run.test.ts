/** `sim run -- docker compose` for a script that relies on the first container's variables. */
import { afterEach, expect, test, vi } from 'vitest'
import * as sdk from '../../../sdk/client/client.ts'
import * as control from '../../../toolkit/sim/control.ts'
import * as commands from '../../../toolkit/sim/run.ts'
import { runWithPod } from '../../../toolkit/sim/shell.ts'
import { converted, ioOf, LOCK } from '../compose/follow-kit.ts'
import type { Files } from '../release/kit.ts'

const COMPOSE = `services:
  app: { image: a, environment: { URL: "db://me:$PASSWORD@db", PASSWORD: $OTHER, PORT: 3000 } }
  db: { image: b, environment: { PGPORT: "\${PORT:-5432}" } }
`
const SECRETS: Record<string, string> = { PASSWORD: 'of-the-db', OTHER: 'of-the-app' }
const FIRST = {
  URL: 'db://me:of-the-db@db',
  PASSWORD: 'of-the-app',
  PORT: '3000',
  EIGENX_SIMULATOR_ENDPOINT: '/state/pod/eigenx.sock',
}
const POD = {
  containers: [{ name: 'app', secrets: {} }],
  hasHelperAccess: true,
  variables: { EIGENX_SIMULATOR_ENDPOINT: '/state/eigenx.sock' },
}
const UP = ['docker', 'compose', 'up']
const app = await converted({
  'compose.yaml': COMPOSE,
  '.env': 'PASSWORD=of-the-db\nOTHER=of-the-app\n',
})

afterEach(() => {
  vi.restoreAllMocks()
  vi.unstubAllEnvs()
})

async function runUp(files: Files, hasRoute = true) {
  for (const name of ['NO_PROXY', 'no_proxy']) vi.stubEnv(name, '')
  vi.spyOn(control, 'callSimulator').mockImplementation(async (_, route) =>
    route === 'pod-values' && hasRoute
      ? { isOk: true, text: JSON.stringify(POD) }
      : { isOk: false, text: '404 Not Found' },
  )
  vi.spyOn(sdk, 'createClient').mockReturnValue(
    Object({ getMnemonic: async () => 'words', getSecret: async (name: string) => SECRETS[name] }),
  )
  vi.spyOn(commands, 'readEnvironment').mockResolvedValue(FIRST)
  const run = vi.spyOn(commands, 'runCommand').mockResolvedValue(0)

  const lines: string[] = []
  await runWithPod(ioOf({ ...app.files, ...files }, lines), '/state', UP, {})

  const [words, variables] = run.mock.lastCall ?? []
  return { words, variables, output: lines.join('\n') }
}

test('Compose gets the first container’s variables, except those that its file reads', async () => {
  const { variables, output } = await runUp({})
  const { PORT: _, ...kept } = FIRST
  expect(variables).toEqual({ ...kept, ...SECRETS, MNEMONIC: 'words' })
  expect(output).toBe('')
})

test('beside a file of the user’s, a note names those exceptions', async () => {
  const { output } = await runUp({ 'compose.override.yaml': '' })
  expect(output).toMatch(/PASSWORD,\s+PORT.*--container\s+app/s)
})

test.each<[string, Files, boolean]>([
  ['a simulator of an earlier version', {}, false],
  ['a damaged lock file', { [LOCK]: '{' }, true],
])('with %s, Compose runs without the override, after a warning', async (_, files, hasRoute) => {
  const output = expect.stringMatching(/^warning.*first\s+container/s)
  expect(await runUp(files, hasRoute)).toEqual({ words: UP, variables: FIRST, output })
})
