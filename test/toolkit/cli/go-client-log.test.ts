/** Which version of the EpochLog gives `kms-client` its key. */
import { afterEach, expect, it, vi } from 'vitest'
import * as views from '../../../helper/quorum/read-chain.ts'
import { EPOCH_LOG, EPOCH_LOG_V2 } from '../../../kms/chain/log-contract.ts'
import { toBase64, utf8ToBytes } from '../../../sdk/bytes.ts'
import * as sets from '../../../sdk/chain/operators.ts'
import { EigenxError } from '../../../sdk/errors.ts'
import * as http from '../../../sdk/http/retry.ts'
import { readOperators } from '../../../toolkit/cli/go-client/operators.ts'

const ADDRESS = `0x${'a1'.repeat(20)}`
const LOCAL = 'http://127.0.0.1:1'
const [OF_V1, OF_V2, OF_OPERATORS] = [Uint8Array.of(1), Uint8Array.of(2), Uint8Array.of(3)]
const EMPTY = new EigenxError('KEY_NOT_READY', 'no output', {})
const ABSENT = new EigenxError('CONTRACT_UNEXPECTED', 'no code', { contract: '', call: '' })
const PRUNED = new EigenxError('CHAIN_UNAVAILABLE', 'pruned', { needed: 1, got: 0 })
const FORKED = new EigenxError('KEY_MISMATCH', 'two keys', {})

type Log = Uint8Array | Error
afterEach(() => vi.restoreAllMocks())

async function readKey(version1: Log, version2: Log, flags = {}) {
  vi.spyOn(views, 'createQuorumViewer').mockImplementation(({ operators }) => async () => {
    const log = operators.epochLog === EPOCH_LOG_V2.address ? version2 : version1
    if (log instanceof Error) throw log
    return Object({ masterPublicKey: log })
  })
  vi.spyOn(sets, 'readOperatorSet').mockResolvedValue(
    Object({ operators: [{ address: ADDRESS, socket: LOCAL }] }),
  )
  const pubkey = { isActive: true, masterPublicKey: { CompressedBytes: toBase64(OF_OPERATORS) } }
  vi.spyOn(http, 'requestWithRetry').mockImplementation(async ({ method }) => ({
    status: 200,
    body: utf8ToBytes(JSON.stringify(method === 'GET' ? pubkey : { result: '0x7a69' })),
  }))

  const lines: unknown[] = []
  const print = (line: unknown): void => void lines.push(line)
  const given = {
    'rpc-url': LOCAL,
    'avs-address': ADDRESS,
    'allocation-manager-address': ADDRESS,
    'key-registrar-address': ADDRESS,
    ...flags,
  }
  const { masterPublicKey } = await readOperators({ out: print, err: print }, given)
  return [masterPublicKey, lines.join('\n')]
}

it.each<[string, Log, Log, Uint8Array, RegExp]>([
  ['version 1 if both have one', OF_V1, OF_V2, OF_V1, /^$/],
  ['version 2 if version 1 is empty', EMPTY, OF_V2, OF_V2, /^$/],
  ['version 2 if version 1 is not deployed', ABSENT, OF_V2, OF_V2, /^$/],
  ['the operators if no log has one', EMPTY, ABSENT, OF_OPERATORS, /operators agree on/],
  ['the operators if version 2 is pruned', EMPTY, PRUNED, OF_OPERATORS, /^warning.*agree on/s],
])('kms-client takes the key of %s', async (_, version1, version2, key, notice) => {
  expect(await readKey(version1, version2)).toEqual([key, expect.stringMatching(notice)])
})

it('kms-client skips neither an unreadable version 1, a contradiction, nor a named log', async () => {
  await expect(readKey(PRUNED, OF_V2)).rejects.toBe(PRUNED)
  await expect(readKey(EMPTY, FORKED)).rejects.toBe(FORKED)
  await expect(readKey(EMPTY, OF_V2, { 'epoch-log-address': EPOCH_LOG })).rejects.toBe(EMPTY)
})
