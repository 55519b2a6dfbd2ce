/** The chain and the operators' ports are stand-ins; the command is the real one. */
import { privateKeyToAddress } from 'viem/accounts'
import { afterAll, beforeAll, expect, test, vi } from 'vitest'
import * as readChain from '../../../helper/quorum/read-chain.ts'
import { parseSplitKey } from '../../../kms/epoch/import/split-key.ts'
import * as transport from '../../../kms/peer/transport.ts'
import { lowerHex, toHex } from '../../../sdk/bytes.ts'
import * as operators from '../../../sdk/chain/operators.ts'
import { signStatement } from '../../../sdk/protocol/digest.ts'
import { ristrettoPublicKey } from '../../../sdk/protocol/ristretto.ts'
import { encodeEncryptionKey, encryptionKeyStatement } from '../../../sdk/protocol/terms.ts'
import type { Domain } from '../../../sdk/protocol/types.ts'
import * as appChain from '../../../toolkit/chain/app-chain.ts'
import { runCli } from '../../kit/cli.ts'

const CONTRACT = `0x${'c0'.repeat(20)}`
const keys = Array.from({ length: 12 }, (_, i) => new Uint8Array(32).fill(i + 1))
const everyone = keys.map((key) => lowerHex(privateKeyToAddress(toHex(key))))
const committee = everyone.slice(0, 4)
const chain = { registered: everyone, masterPublicKey: new Uint8Array(96) }

const standIns = {
  readChainConfig: async () => ({
    chain: { chainId: 1, rpcUrls: ['http://127.0.0.1:1'], quorum: 1 },
    operators: {
      ...{ allocationManager: CONTRACT, keyRegistrar: CONTRACT, epochLog: CONTRACT, avs: CONTRACT },
      ...{ operatorSetId: 0, masterPublicKey: '00'.repeat(96) },
    },
  }),
  // As the real one, it trusts the registered operators if it gets a pinned key.
  createQuorumViewer: (config: { operators: { masterPublicKey?: string } }) => async () => {
    const members = config.operators.masterPublicKey ? chain.registered : committee
    const tables = [{ version: 1, publicShares: new Map(members.map((one) => [one, one])) }]
    return { tables, attestationTime: 1, masterPublicKey: chain.masterPublicKey }
  },
  readOperatorSet: async () => ({
    operators: chain.registered.map((address) => ({
      address,
      signingKey: { curve: 'ecdsa', address },
    })),
  }),
  createPeerTransport: ({ domain }: { domain: Domain }) => ({
    fetchEncryptionKey: async ({ address }: { address: `0x${string}` }) => {
      const record = { operator: address, encryptionKey: ristrettoPublicKey(5n), sequence: 1 }
      const key = keys[everyone.indexOf(address)] ?? new Uint8Array()
      const signature = signStatement(key, encryptionKeyStatement(domain, record))
      return encodeEncryptionKey({ ...record, signature })
    },
  }),
}
beforeAll(() => {
  vi.spyOn(appChain, 'readChainConfig').mockImplementation(standIns.readChainConfig as never)
  vi.spyOn(readChain, 'createQuorumViewer').mockImplementation(standIns.createQuorumViewer as never)
  vi.spyOn(operators, 'readOperatorSet').mockImplementation(standIns.readOperatorSet as never)
  vi.spyOn(transport, 'createPeerTransport').mockImplementation(
    standIns.createPeerTransport as never,
  )
})
afterAll(() => vi.restoreAllMocks())

async function split(changes: Partial<typeof chain>, named: readonly string[] = []) {
  Object.assign(chain, { registered: everyone, masterPublicKey: new Uint8Array(96) }, changes)
  const options = ['--out', 'split.json', ...named.flatMap((one) => ['--operator', one])]
  const line = ['delegation', 'split', 'release', `421614:${CONTRACT}`, ...options]
  const { code, out, files } = await runCli(line, {}, { stdin: Buffer.from('9a'.repeat(32)) })
  return { code, out: out.join('\n'), file: parseSplitKey(String(files.get('split.json') ?? '')) }
}

test.each([
  ['the certified committee, whoever else is registered', {}, [], committee, 3],
  ['its remaining members', { registered: everyone.slice(1) }, [], committee.slice(1), 3],
  ['the operators that the user names', {}, everyone.slice(6), everyone.slice(6), 4],
])('the key is split among %s', async (_, changes, named, recipients, threshold) => {
  const { code, out, file } = await split(changes, named)
  expect([code, Object.keys(file?.shares ?? {}), file?.commitment.length]).toEqual([
    0,
    recipients,
    threshold,
  ])
  for (const text of [`Any ${threshold} of`, ...recipients]) expect(out).toContain(text)
})

test.each([
  ['the registry lists only the registrar’s operator', { registered: everyone.slice(11) }, [], 2],
  ['the user names three operators', {}, everyone.slice(0, 3), 2],
  ['the user names one operator four times', {}, committee.map(() => `${committee[0]}`), 2],
  ['the EpochLog has another key', { masterPublicKey: new Uint8Array(96).fill(1) }, [], 1],
])('nothing is written if %s', async (_, changes, named, code) => {
  expect(await split(changes, named)).toMatchObject({ code, file: undefined })
})
