import { afterEach, expect, onTestFinished, test, vi } from 'vitest'
import * as readChain from '../../../helper/quorum/read-chain.ts'
import * as appChain from '../../../toolkit/chain/app-chain.ts'
import { listen } from '../../helper/kit.ts'
import { runCli } from '../../kit/cli.ts'

const address = (n: number) => `0x${String(n).padStart(40, '0')}`
afterEach(() => vi.restoreAllMocks())

test.each([
  [2, 0],
  [1, 1],
])('with %i of 4 operators of 0.2.0 that have no grants, the exit code is %i', async (up, exit) => {
  const server = await listen(({ url = '' }, response) =>
    response.writeHead(Number(url[1]) < up ? 200 : 503).end('{"receipts":[]}'),
  )
  onTestFinished(server.stop)
  const operators = [0, 1, 2, 3].map((n) => ({ address: address(n), url: `${server.url}/${n}` }))
  const domain = { chainId: 1, epochLog: address(5), avs: address(6), operatorSetId: 0 }
  const view = { domain, operators, threshold: 3 }
  vi.spyOn(readChain, 'createQuorumViewer').mockReturnValue(async () => view as never)
  vi.spyOn(appChain, 'readChainConfig').mockResolvedValue({ appId: address(7) } as never)
  const key = { signStatement: async () => new Uint8Array(65) }
  vi.spyOn(appChain, 'readKey').mockResolvedValue(key as never)
  const { code, out, err } = await runCli(['release', 'grants', 'release', '--json'])
  expect([code, out]).toEqual([exit, ['[]']])
  expect(err.at(-1)).toMatch(new RegExp(`^${up} of 4 operators .+ Grants may be missing`))
})
