import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { request } from 'node:http'
import { fileURLToPath } from 'node:url'
import { describe, expect, it } from 'vitest'
import { isEigenxError } from '../../../sdk/errors.ts'
import { startAnvil } from '../../../toolkit/sim/anvil.ts'
import { callNode, mineBlocks } from '../../kit/anvil.ts'

function isAlive(pid: number): boolean {
  try {
    process.kill(pid, 0)
    return true
  } catch {
    return false
  }
}

describe('a node', () => {
  it('serves the chain id on loopback and is gone after stop, also when stopped twice', async () => {
    const anvil = await startAnvil()
    expect(anvil.url).toMatch(/^http:\/\/127\.0\.0\.1:\d+$/)
    expect(await callNode(anvil.url, 'eth_chainId')).toBe('0x7a69')
    expect(isAlive(anvil.pid)).toBe(true)
    await Promise.all([anvil.stop(), anvil.stop()])
    expect(isAlive(anvil.pid)).toBe(false)
    await anvil.stop()
  })

  it('the finalized block is two blocks behind the latest', async () => {
    const anvil = await startAnvil()
    await mineBlocks(anvil.url, 5)
    const block = await callNode(anvil.url, 'eth_getBlockByNumber', ['finalized', false])
    expect(block).toMatchObject({ number: '0x3' })
    await anvil.stop()
  })

  it.each([
    ['exits', 'process.exit(3)'],
    ['is killed', "process.kill(process.pid, 'SIGKILL')"],
  ])('ends when the process that started it %s', async (_name, end) => {
    const module = fileURLToPath(new URL('../../../toolkit/sim/anvil.ts', import.meta.url))
    const script = `const { startAnvil } = await import(${JSON.stringify(module)})
      const { pid } = await startAnvil()
      process.stdout.write(String(pid), () => ${end})`
    const child = spawn(
      process.execPath,
      ['--import', 'tsx', '--input-type=module', '-e', script],
      {
        cwd: fileURLToPath(new URL('../../..', import.meta.url)),
        stdio: ['ignore', 'pipe', 'inherit'],
      },
    )
    let output = ''
    child.stdout.on('data', (chunk: Buffer) => {
      output += chunk.toString('utf8')
    })
    await new Promise((resolve) => child.once('close', resolve))
    const pid = Number(output)
    expect(pid).toBeGreaterThan(1)
    await expect.poll(() => isAlive(pid)).toBe(false)
  })

  it('does not keep its process from ending, nor leave its guard behind', async () => {
    const guards = () => process.getActiveResourcesInfo().filter((name) => name === 'ProcessWrap')
    const before = guards().length
    const anvil = await startAnvil()
    await anvil.stop()
    await expect.poll(() => guards().length).toBe(before)
  })
})

describe('a node beside a browser', () => {
  const call = (url: string, origin: string, method = 'POST') =>
    fetch(url, {
      method,
      headers: { origin, 'content-type': 'application/json' },
      body: JSON.stringify({ jsonrpc: '2.0', id: 1, method: 'eth_chainId' }),
    })
  const ALLOWED = 'access-control-allow-origin'

  async function openWebSocket(url: string, origin: string): Promise<number> {
    const headers = {
      ...{ origin, connection: 'upgrade', upgrade: 'websocket', 'sec-websocket-version': '13' },
      'sec-websocket-key': Buffer.alloc(16).toString('base64'),
    }
    const sent = request(url, { headers, agent: false }).end()
    const [{ statusCode, socket }] = await Promise.race(
      ['upgrade', 'response'].map((event) => once(sent, event)),
    )
    socket.destroy()
    return statusCode
  }

  it('allows no other origin over HTTP', async () => {
    const anvil = await startAnvil()
    expect((await call(anvil.url, 'https://site.test')).headers.get(ALLOWED)).toBeNull()
    await anvil.stop()
  })

  it('a gated node serves programs, local pages and extensions, and refuses websites', async () => {
    const { url, stop } = await startAnvil({ gated: true })
    expect(await callNode(url, 'eth_chainId')).toBe('0x7a69')
    for (const origin of ['http://localhost:5173', 'chrome-extension://abc']) {
      expect((await call(url, origin, 'OPTIONS')).headers.get(ALLOWED)).toBe(origin)
      expect(await (await call(url, origin)).json()).toMatchObject({ result: '0x7a69' })
      expect(await openWebSocket(url, origin)).toBe(101)
    }
    for (const origin of ['https://site.test', 'http://localhost.site.test', 'null'])
      expect([(await call(url, origin)).status, await openWebSocket(url, origin)]).toEqual([
        403, 403,
      ])
    await Promise.all([stop(), stop()])
    await expect(call(url, 'http://localhost')).rejects.toThrow()
  })
})

describe('a node that cannot start', () => {
  it('says what to install when there is no binary', async () => {
    const failure = await startAnvil({ binary: '/nowhere/anvil' }).catch((error: unknown) => error)
    if (!isEigenxError(failure, 'CONFIG_INVALID')) throw failure
    expect(failure.hint).toMatch(/@foundry-rs\/anvil-/)
  })

  it('reports a binary that exits at once', async () => {
    await expect(startAnvil({ binary: process.execPath })).rejects.toMatchObject({
      code: 'CONFIG_INVALID',
      message: expect.stringMatching(/ended at once/),
    })
  })
})
