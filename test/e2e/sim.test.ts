/** The simulator, used as its own output says, and stopped with Ctrl-C. */

import { spawnSync } from 'node:child_process'
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises'
import { request } from 'node:http'
import { tmpdir } from 'node:os'
import { basename, join } from 'node:path'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { locateCli } from '../../scripts/checkout/programs.ts'
import { createClient } from '../../sdk/index.ts'
import { DEMO_SECRET } from '../../toolkit/sim/app.ts'
import { type Child, isRunning, namedProcesses, startChild } from '../kit/child.ts'
import { runCli } from '../kit/cli.ts'
import { DEVNET_START_MS } from '../kit/devnet.ts'
import { checkout } from '../toolkit/release/kit.ts'

let child: Child
let folder: string
let state: string
let socketPath: string
beforeAll(async () => {
  folder = await mkdtemp(join(tmpdir(), 'sim-'))
  state = join(folder, 'dev')
  const cli = await locateCli()
  child = startChild(process.execPath, [cli, 'sim', '--operators', '2', '--state', state])
  await child.waitFor(/Ctrl-C/, DEVNET_START_MS)
  socketPath = join(state, 'eigenx.sock')
}, DEVNET_START_MS + 60_000)
afterAll(async () => {
  child.interrupt()
  await child.ended
  child.remove()
  await rm(folder, { recursive: true, force: true })
})

test('the socket serves the request of the printed curl command', async () => {
  expect(child.output()).toContain(
    `curl --unix-socket ${socketPath} -H 'eigenx-request: true' -d '' http://pod/GetAddresses`,
  )
  const body = await new Promise<string>((resolve, reject) => {
    const get = request(
      {
        socketPath,
        method: 'POST',
        path: '/GetAddresses',
        headers: { host: 'pod', 'eigenx-request': 'true' },
      },
      (answer) => {
        let text = ''
        answer.on('data', (chunk) => {
          text += chunk
        })
        answer.on('end', () => resolve(text))
      },
    )
    get.on('error', reject)
    get.end()
  })
  const [account] = JSON.parse(body).evm
  expect(child.output()).toContain(`${account.address} has 100 ether.`)
})

test('the SDK gets a stable mnemonic and the app’s secret from the simulator', async () => {
  const client = createClient({ endpoint: socketPath })
  const mnemonic = await client.getMnemonic()
  expect(mnemonic.split(' ')).toHaveLength(24)
  expect(await createClient({ endpoint: socketPath }).getMnemonic()).toBe(mnemonic)
  expect(await client.getSecret(DEMO_SECRET.name)).toBe(DEMO_SECRET.value)
})

test('sim run passes plain and sealed variables, and returns the exit code', async () => {
  const script = 'test -S "$EIGENX_SIMULATOR_ENDPOINT" -a "$NETWORK $API_TOKEN" = "$0" && exit 7'
  const run = (...rest: string[]) => runCli(['sim', 'run', '--state', state, ...rest])
  const { code, err } = await run('--', 'sh', '-c', script, 'devnet the CDH opens this')
  expect([code, err]).toEqual([7, []])
  expect((await run('--container', 'x', 'true')).err).toEqual([
    'no such container; the pod has wallet',
  ])
})

test('sim apply refuses a release of another network, and the pod keeps running', async () => {
  const other = await mkdtemp(join(folder, 'other-'))
  for (const [path, content] of (await checkout().prepare()).files)
    await writeFile(join(other, basename(path)), content)
  expect(await runCli(['sim', 'apply', other, '--state', state])).toMatchObject({
    code: 1,
    err: [expect.stringContaining('prepared for another network')],
  })
  expect(await createClient({ endpoint: socketPath }).getSecret(DEMO_SECRET.name)).toBe(
    DEMO_SECRET.value,
  )
})

const canMount = spawnSync('unshare', ['-m', 'setpriv', '--reuid', '65534', 'true']).status === 0

// Needs root. The engine is a stand-in with what matters here: a bind mount and another user.
test.runIf(canMount)(
  'sim run --engine lets any user of a container, and nobody else, reach the helper',
  async () => {
    const engine = join(folder, 'engine')
    const script = `#!/bin/sh -eu
[ "$1 $2 $3" = 'run --rm --volume' ]
case "$*" in *'the CDH opens this'*) exit 2 ;; *'--env API_TOKEN'*) ;; *) exit 3 ;; esac
[ -z "\${EIGENX_SIMULATOR_ENDPOINT-}" ]
source=\${4%%:*} target=\${4#*:}
while [ "$1" != IMAGE ]; do case "$1" in *=*) export "$1" ;; esac; shift; done
shift
nobody='setpriv --reuid 65534 --regid 65534 --clear-groups'
if $nobody test -e "$source/eigenx.sock"; then exit 4; fi
mount -t tmpfs none /run
mkdir "\${target%:ro}"
mount --bind -o ro "$source" "\${target%:ro}"
exec $nobody "$@"
`
    await writeFile(`${engine}.sh`, script)
    await writeFile(engine, `#!/bin/sh\nexec unshare -m sh -eu ${engine}.sh "$@"`, { mode: 0o700 })
    const app = `test "$(ls /run/eigenx) $API_TOKEN" = 'eigenx.sock the CDH opens '"this" &&
    curl -qsS --unix-socket "$EIGENX_SIMULATOR_ENDPOINT" -H 'eigenx-request: true' -d '' http://pod/GetAddresses |
    grep -q '"evm"' && exit 7`
    const run = ['sim', 'run', '--state', state, '--engine', engine]
    expect(await runCli([...run, '--', 'IMAGE', 'sh', '-c', app])).toMatchObject({
      code: 7,
      err: [],
    })
  },
)

test('Ctrl-C stops every process, and leaves only the state folder', async () => {
  const pids = namedProcesses(child.output())
  child.interrupt()
  await child.ended
  expect(child.output()).toContain('stopping')
  expect(pids.length).toBeGreaterThan(2)
  expect(pids.filter(isRunning)).toEqual([])
  expect(child.leftFiles()).toEqual([])
  expect(await readFile(join(state, 'release/pod.yaml'), 'utf8')).toContain('kind: Pod')
})

test('the saved chain keeps only the past states that the EpochLog names', async () => {
  const chain = JSON.parse(await readFile(join(state, 'chain.json'), 'utf8'))
  expect(chain.historical_states.length).toBeGreaterThan(0)
  expect(chain.historical_states.length).toBeLessThan(chain.blocks.length / 5)
})
