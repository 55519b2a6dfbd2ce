/**
 * The operators and master public key behind a `kms-client` command line.
 *
 * The key is the one that either version of the EpochLog certifies. A set of eigenx-kms-go has none
 * there, so a threshold of its operators must report the same key, as Go's client requires.
 * @module
 */
import { stringify as stringifyToml } from 'smol-toml'
import * as z from 'zod'
import { parseStoredEigenxToml } from '../../../helper/config/eigenx-toml.ts'
import { createQuorumViewer } from '../../../helper/quorum/read-chain.ts'
import type { OperatorEndpoint, QuorumView } from '../../../helper/quorum/types.ts'
import { EPOCH_LOG, EPOCH_LOG_V2 } from '../../../kms/chain/log-contract.ts'
import { findRegistries, parseAddress } from '../../../kms/compat/contracts.ts'
import type { Given } from '../../../kms/compat/flags.ts'
import type { Terminal } from '../../../kms/compat/terminal.ts'
import { usage } from '../../../kms/errors.ts'
import { equalBytes, parseAnyBase64, parseHex, tryJson } from '../../../sdk/bytes.ts'
import { type OperatorContracts, readOperatorSet } from '../../../sdk/chain/operators.ts'
import { type ChainReader, createChainReader } from '../../../sdk/chain/reader.ts'
import type { Address } from '../../../sdk/chain/types.ts'
import { G2_BYTES, thresholdOf } from '../../../sdk/crypto/bls.ts'
import { EigenxError, isEigenxError, refusalAsNothing } from '../../../sdk/errors.ts'
import { requestWithRetry } from '../../../sdk/http/retry.ts'
import { noteUser, warnUser } from '../../notices.ts'
import type { CLIENT_FLAGS } from './flags.ts'

export type Connection = Given<typeof CLIENT_FLAGS>
/** `isGo`: its operators run eigenx-kms-go. */
export type Operators = QuorumView & { isGo: boolean }

const SEPOLIA_AVS = '0x47c9806e7dc4e6fe9a0a2399831f32d06dae5730'
const TIMEOUT_MS = 15_000
const MAX_RESPONSE_BYTES = 256 * 1024
const ChainId = z.object({ result: z.string().regex(/^0x[0-9a-f]{1,13}$/i) })
const Pubkey = z.object({
  isActive: z.literal(true),
  masterPublicKey: z.object({ CompressedBytes: z.string() }),
  outputHash: z.string().optional(),
})

/** @throws EigenxError CONFIG_INVALID, CHAIN_*, CONTRACT_UNEXPECTED, KEY_*, OPERATOR_SET_INVALID */
export async function readOperators(terminal: Terminal, given: Connection): Promise<Operators> {
  const { 'rpc-url': rpcUrl = 'http://localhost:8545', 'master-public-key': pinned } = given
  const set = setOf(given)
  const pin = pinned === undefined ? undefined : parseHex(pinned.trim(), G2_BYTES)
  if (pinned !== undefined && pin === undefined)
    throw usage('--master-public-key: expected 192 hex digits')
  const [epochLog, allocationManager, keyRegistrar] = (
    ['epoch-log-address', 'allocation-manager-address', 'key-registrar-address'] as const
  ).map((flag) => (given[flag] === undefined ? undefined : parseAddress(flag, given[flag])))
  if ((allocationManager === undefined) !== (keyRegistrar === undefined))
    throw usage('--allocation-manager-address and --key-registrar-address go together')
  const chainId = await readChainId(rpcUrl)
  const reader = createChainReader({ rpcUrls: [rpcUrl], quorum: 1, chainId, timeoutMs: TIMEOUT_MS })
  try {
    const registries =
      allocationManager && keyRegistrar
        ? { allocationManager, keyRegistrar }
        : await findRegistries(reader, set.avs)
    const contracts = { ...set, ...registries }
    const readLog = (log: Address) => readCertified(rpcUrl, chainId, contracts, log)
    const certified = await (epochLog ? readLog(epochLog) : findCertified(terminal, readLog))
    const operators = certified ?? (await readAgreed(reader, contracts))
    if (pin !== undefined && !equalBytes(pin, operators.masterPublicKey))
      throw new EigenxError('KEY_MISMATCH', 'the operators’ key is not --master-public-key', {})
    if (certified === undefined && pin === undefined)
      noteUser(
        terminal,
        'found no key in the EpochLog; using the one that the operators agree on. Pin the key with --master-public-key.',
      )
    return operators
  } finally {
    reader.close()
  }
}

function setOf(given: Connection): Pick<OperatorContracts, 'avs' | 'operatorSetId'> {
  const { environment = '', 'operator-set-id': operatorSetId = 0 } = given
  if (environment !== '' && environment !== 'sepolia')
    throw usage('unknown environment: supported environments are: sepolia')
  const avs = given['avs-address'] ?? (environment === '' ? undefined : SEPOLIA_AVS)
  if (avs === undefined)
    throw usage('avs-address is required (provide --avs-address or --environment)')
  if (operatorSetId > 0xffffffff) throw usage('--operator-set-id: at most 4294967295')
  return { avs: parseAddress('avs-address', avs), operatorSetId }
}

async function readChainId(url: string): Promise<number> {
  if (!/^https?:\/\//.test(url) || !URL.canParse(url))
    throw usage('--rpc-url: expected an http or https URL')
  const unavailable = (problem: string) =>
    new EigenxError(
      'CHAIN_UNAVAILABLE',
      problem,
      { needed: 1, got: 0 },
      { hint: 'Check --rpc-url.' },
    )
  const { status, body } = await requestWithRetry({
    method: 'POST',
    url,
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify({ jsonrpc: '2.0', id: 1, method: 'eth_chainId', params: [] }),
    timeoutMs: TIMEOUT_MS,
    maxBytes: MAX_RESPONSE_BYTES,
    peer: 'the RPC provider',
  }).catch((error: unknown) => {
    throw isEigenxError(error, 'AGENT_UNREACHABLE') ? unavailable(error.shortMessage) : error
  })
  const response = ChainId.safeParse(tryJson(body)).data
  if (response === undefined)
    throw unavailable(`the RPC provider gave no chain ID (status ${status})`)
  return Number(response.result)
}

/** Version 1 comes first, so that an output in version 2 cannot change the key of an older set. */
async function findCertified(
  terminal: Terminal,
  readLog: (log: Address) => Promise<Operators>,
): Promise<Operators | undefined> {
  const inVersion1 = await readLog(EPOCH_LOG).catch(missingKeyAsNothing)
  if (inVersion1 !== undefined) return inVersion1

  return readLog(EPOCH_LOG_V2.address).catch((error: unknown) => {
    // Scripts of a set on version 2 may use a provider without the log's history.
    const isUnreadable = isEigenxError(error) && error.code.startsWith('CHAIN_')
    if (!isUnreadable) return missingKeyAsNothing(error)
    warnUser(terminal, `version 2 of the EpochLog cannot be read: ${error.shortMessage}`)
    return undefined
  })
}

function missingKeyAsNothing(error: unknown): undefined {
  const hasNoKey =
    isEigenxError(error, 'KEY_NOT_READY') || isEigenxError(error, 'CONTRACT_UNEXPECTED')
  if (!hasNoKey) throw error
}

async function readCertified(
  rpcUrl: string,
  chainId: number,
  contracts: OperatorContracts,
  epochLog: Address,
): Promise<Operators> {
  const document = {
    // A view does not depend on the app.
    app_id: contracts.avs,
    chain: { chain_id: chainId, rpc_urls: [rpcUrl] },
    operators: {
      avs_address: contracts.avs,
      operator_set_id: contracts.operatorSetId,
      allocation_manager: contracts.allocationManager,
      key_registrar: contracts.keyRegistrar,
      epoch_log: epochLog,
    },
  }
  const view = await createQuorumViewer(parseStoredEigenxToml(stringifyToml(document)))()
  return { ...view, isGo: false }
}

async function readAgreed(reader: ChainReader, contracts: OperatorContracts): Promise<Operators> {
  const set = await readOperatorSet(reader, contracts)
  const threshold = thresholdOf(set.operators.length)
  const operators = set.operators
    .filter(({ socket }) => socket !== '')
    .map(({ address, socket }) => ({ address, url: socket }))
  const responses = await Promise.all(operators.map(readPubkey))
  const votes = responses.flatMap((response) => response ?? [])
  const votesFor = (key: string) =>
    votes.filter(({ masterPublicKey }) => masterPublicKey.CompressedBytes === key)
  const [agreed = []] = votes
    .map(({ masterPublicKey }) => votesFor(masterPublicKey.CompressedBytes))
    .sort((a, b) => b.length - a.length)
  const masterPublicKey = parseAnyBase64(agreed[0]?.masterPublicKey.CompressedBytes ?? '')
  if (agreed.length < threshold || masterPublicKey === undefined)
    throw new EigenxError(
      'KEY_NOT_READY',
      `the EpochLog has no key of this set, and ${agreed.length} of ${threshold} needed operators agree on one`,
      {},
      { hint: 'Check --avs-address and --operator-set-id, and that the DKG has finished.' },
    )
  // Only our operators send `outputHash`. One Byzantine operator must not downgrade the signature.
  const isGo = agreed.every(({ outputHash }) => outputHash === undefined)
  const view = { operators, threshold, masterPublicKey, tables: [], attestationTime: 0 }
  return { ...view, freshness: undefined, isGo }
}

async function readPubkey({ address, url }: OperatorEndpoint) {
  const response = await requestWithRetry({
    method: 'GET',
    url: `${url}/pubkey`,
    timeoutMs: TIMEOUT_MS,
    maxBytes: MAX_RESPONSE_BYTES,
    peer: `operator ${address}`,
  }).catch(refusalAsNothing())
  return response?.status === 200 ? Pubkey.safeParse(tryJson(response.body)).data : undefined
}
