/** The reader and `kms doctor` with RPC providers that have dropped old blocks. */
import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { json } from 'node:stream/consumers'
import { numberToHex, zeroAddress } from 'viem'
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { checkHeaders } from '../../../kms/commands/doctor-headers.ts'
import { hasOldState } from '../../../kms/commands/doctor-history.ts'
import type { KmsConfig } from '../../../kms/config/operator-toml.ts'
import { chooseResponse, mayHaveExpired } from '../../../sdk/chain/expired-blocks.ts'
import { createChainReader } from '../../../sdk/chain/reader.ts'

const HEAD = 100
const OLD = { number: 7n, hash: numberToHex(7, { size: 32 }), timestamp: 84 }
const EXPIRED = { error: { code: 4444, message: 'pruned history unavailable' } }
const NULL = { result: null }
const NO_METHOD = { error: { code: -32601, message: 'the method does not exist/is not available' } }

const headerOf = (number: number, timestamp = 12 * number) => ({
  result: {
    number: numberToHex(number),
    hash: numberToHex(number, { size: 32 }),
    timestamp: numberToHex(timestamp),
  },
})

/** Responses in place of the honest ones: for an old block, any header, a header by hash, and a call. */
type Node = { old?: object; header?: object; byHash?: object; call?: object; head?: number }

function respond({ old, header, byHash, call, head = HEAD }: Node, method: string, [id]: string[]) {
  if (method === 'eth_chainId') return { result: '0x1' }
  if (method === 'eth_call') return call ?? { result: '0x' }
  const number = id?.startsWith('0x') ? Number(id) : head
  const honest = number > head ? NULL : headerOf(number)
  if (method === 'eth_getHeaderByHash') return byHash ?? header ?? honest
  if (method === 'eth_getHeaderByNumber') return header ?? honest
  return number < HEAD / 2 ? (old ?? honest) : honest
}

async function connect(...nodes: Node[]) {
  const methods: string[] = []
  const server = createServer(async (request, response) => {
    const { method, params } = Object(await json(request))
    methods.push(method)
    const node = nodes[Number(request.url?.slice(1))] ?? {}
    const { status = 200, ...body } = Object(respond(node, method, params))
    response.writeHead(status).end(JSON.stringify(body))
  }).listen(0, '127.0.0.1')
  await once(server, 'listening')
  const { port } = server.address() as AddressInfo
  const rpcUrls = nodes.map((_, index) => `http://127.0.0.1:${port}/${index}`)
  const chain = { rpcUrls, quorum: (nodes.length >> 1) + 1, chainId: 1, timeoutMs: 60_000 }
  const onAlarm = vi.fn()
  const reader = createChainReader({ ...chain, onAlarm })
  onTestFinished(() => {
    reader.close()
    server.close().closeAllConnections()
  })
  const final = await reader.pinnedBlock()
  const contracts = { epochLog: zeroAddress, avs: zeroAddress, operatorSetId: 0 }
  return { reader, final, methods, onAlarm, config: { chain, contracts } as unknown as KmsConfig }
}

describe.each([
  ['error 4444', EXPIRED],
  [
    'error 4444 with other words and status 400',
    { status: 400, error: { code: 4444, message: 'block 7 not found' } },
  ],
  ['null', NULL],
])('with %s for an old block', (_, old) => {
  test('the header takes one more call, and is cached', async () => {
    const { reader, methods } = await connect({ old })
    methods.length = 0
    for (const _ of ['fetched', 'cached']) {
      expect(await reader.blockByNumber(OLD.number)).toEqual(OLD)
      expect(await reader.blockByHash(OLD.hash)).toEqual(OLD)
    }
    expect(methods).toEqual([
      'eth_getBlockByNumber',
      'eth_getHeaderByNumber',
      'eth_getBlockByHash',
      'eth_getHeaderByHash',
    ])
  })

  test('a header and a block outvote a forged header', async () => {
    const { reader, onAlarm } = await connect({ old, header: headerOf(7, 1) }, { old }, {})
    expect(await reader.blockByNumber(OLD.number)).toEqual(OLD)
    await expect
      .poll(() => onAlarm.mock.calls)
      .toMatchObject([[{ provider: 0, kind: 'disagrees' }]])
  })

  test.each([
    ['lack the method', NO_METHOD],
    ['have dropped the header', NULL],
    ['return the header of another block', headerOf(8)],
  ])('one header is no quorum if the other providers %s', async (_, header) => {
    const { reader } = await connect({ old }, { old, header }, { old, header })
    await expect(reader.blockByNumber(OLD.number)).rejects.toMatchObject({
      code: 'CHAIN_UNAVAILABLE',
      message: expect.stringContaining(
        '1 of 2 (2 lacks the old block, and does not serve its header)',
      ),
      hint: expect.stringMatching(/history expiry.*eth_getHeaderByNumber/),
    })
  })

  test('a reader that has read only the latest block names a missing header too', async () => {
    const reader = createChainReader((await connect({ old, header: NO_METHOD })).config.chain)
    onTestFinished(reader.close)
    await reader.latestBlock()
    await expect(reader.blockByNumber(OLD.number)).rejects.toThrow('does not serve its header')
  })

  test('the probe for old state survives a missing header', async () => {
    const { reader, config, final } = await connect({ old, header: NO_METHOD })
    expect(await hasOldState(reader, config, final)).toBe(false)
  })
})

test('"not found" for a block below the head names the missing header, as null does', async () => {
  const old = { error: { code: -32000, message: 'block 7 not found' } }
  const { reader } = await connect({ old, header: NO_METHOD })
  await expect(reader.blockByNumber(OLD.number)).rejects.toThrow('does not serve its header')
})

test('providers with full history get no request for a header, even if one lags', async () => {
  const { reader, methods } = await connect({ head: HEAD + 1 }, {}, { head: HEAD - 1 })
  expect(await reader.blockByNumber(OLD.number)).toEqual(OLD)
  expect(await reader.blockByHash(OLD.hash)).toEqual(OLD)
  expect(methods.join()).not.toContain('Header')
})

test.each([NULL, NO_METHOD, { status: 403 }])(
  'an unknown block stays unknown (%j)',
  async (header) => {
    const { reader } = await connect({ header })
    expect(await reader.blockByHash(numberToHex(HEAD + 1, { size: 32 }))).toBeUndefined()
  },
)

test('a gateway’s refusal leads to the header, and an outage is not taken for expiry', () => {
  for (const fault of ['refused', 'lacks the block'] as const)
    expect(mayHaveExpired({ kind: 'fault', fault })).toBe(true)
  const outage = { kind: 'fault', fault: 'unreachable' } as const
  expect(mayHaveExpired(outage)).toBe(false)
  for (const mustExist of [true, false])
    expect(chooseResponse({ kind: 'value', value: undefined }, outage, mustExist)).toBe(outage)
})

test('kms doctor names each provider that lacks a header method, before any block has expired', async () => {
  const { reader, config } = await connect({}, { header: NO_METHOD }, { byHash: NULL })
  expect(await checkHeaders(reader, config)).toMatchObject([
    {
      optional: true,
      text: expect.stringMatching(/^RPC provider 2 .*eth_getHeaderByNumber.*lacks the method/),
    },
    { optional: true, text: expect.stringMatching(/^RPC provider 3 .*eth_getHeaderByHash/) },
  ])
})

test.each([3, -32000])(
  'a contract’s revert reason cannot imitate expiry (code %i)',
  async (code) => {
    const error = { code, message: 'execution reverted: pruned history unavailable' }
    const { reader, final } = await connect({ call: { error } })
    expect(await reader.call({ to: zeroAddress, data: '0x', block: final })).toEqual({
      kind: 'revert',
    })
  },
)
