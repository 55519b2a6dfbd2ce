/** What `sim -- COMMAND` leaves in a project, and gives its command. */

import { once } from 'node:events'
import {
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  writeFileSync,
} from 'node:fs'
import { type AddressInfo, createServer, type Socket } from 'node:net'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { expect, onTestFinished, test, vi } from 'vitest'
import { locateCli } from '../../../scripts/checkout/programs.ts'
import { helperSocketOf } from '../../../toolkit/sim/socket-folder.ts'
import { startChild } from '../../kit/child.ts'
import { APP, configOf } from '../release/kit.ts'

const readAll = (folder: string): string =>
  readdirSync(folder, { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile())
    .map(({ parentPath, name }) => readFileSync(join(parentPath, name), 'latin1'))
    .join('\n')

/** From Node 22.21 on, these variables send `fetch` to the proxy. */
async function startProxy() {
  const onConnection = vi.fn((socket: Socket) => void socket.destroy())
  const server = createServer(onConnection)
  await once(server.listen(0, '127.0.0.1'), 'listening')
  onTestFinished(() => void server.close())
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`
  const env = { NODE_USE_ENV_PROXY: '1', http_proxy: url, no_proxy: 'intranet', NO_PROXY: '' }
  return { env, onConnection }
}

test('the project gets no key that opens .env, and keeps its wallet when it moves', async () => {
  const home = mkdtempSync(join(tmpdir(), 'sim-'))
  onTestFinished(() => rmSync(home, { recursive: true }))
  const cli = await locateCli()
  const proxy = await startProxy()
  const sim = async (project: string, keys = 'keys') => {
    const app = 'echo "got $TOKEN/$PYTHONUNBUFFERED/$EIGENX_PRIVATE_KEY/"'
    const script = `cd '${join(home, project)}'; exec "$@" sim --operators 2 -- sh -c '${app}'`
    const env = { HOME: home, XDG_STATE_HOME: join(home, keys), ...proxy.env }
    const child = startChild('sh', ['-ec', script, 'sh', process.execPath, cli], { env })
    onTestFinished(child.remove)
    return { code: await child.ended, output: child.output() }
  }
  mkdirSync(join(home, 'a'))
  writeFileSync(
    join(home, 'a/.env'),
    'TOKEN=production-value\nPYTHONUNBUFFERED=1\nEIGENX_PRIVATE_KEY=x',
  )
  writeFileSync(join(home, 'a/.dockerignore'), '.env\n')
  const { output } = await sim('a')
  expect(output).toContain('got production-value/1//')
  expect(readFileSync(join(home, 'a/.dockerignore'), 'utf8')).toBe('.env\n.eigenx-sim\n')
  // Two keys of each operator, and the secrets key.
  const keys = readAll(join(home, 'keys')).match(/[0-9a-f]{64}/g) ?? []
  expect(keys).toHaveLength(5)
  const state = readAll(join(home, 'a/.eigenx-sim'))
  expect([...keys, 'production-value'].filter((text) => state.includes(text))).toEqual([])

  const deep = 'too deep for a socket '.padEnd(120, 'x')
  renameSync(join(home, 'a'), join(home, deep))
  expect(await sim(deep, 'lost')).toEqual({
    code: 2,
    output: expect.stringContaining('are missing'),
  })
  const wallet = /0x\w{40} has 100 ether/.exec(output)?.[0] ?? expect.unreachable()
  expect((await sim(deep)).output).toContain(wallet)
  rmSync(dirname(helperSocketOf(join(home, deep, '.eigenx-sim'))), { recursive: true })
  expect(proxy.onConnection).not.toHaveBeenCalled()

  // Without a terminal, the sample app does not replace a broken manifest.
  writeFileSync(join(home, 'eigenx.toml'), configOf(APP))
  writeFileSync(join(home, 'pod.yaml'), 'spec: [unclosed')
  expect(await sim('.')).toEqual({ code: 2, output: expect.stringContaining('CONFIG_INVALID') })
}, 300_000)
