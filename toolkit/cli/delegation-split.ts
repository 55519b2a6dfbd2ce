/**
 * `delegation split`. Any t recipients of the file can rebuild the tenant's key, so the registrar
 * must not choose them: they are the certified committee of the master key, or the user's own list.
 * @module
 */
import { randomBytes } from '@noble/hashes/utils.js'
import type { EigenxConfig } from '../../helper/config/eigenx-toml.ts'
import { createQuorumViewer } from '../../helper/quorum/read-chain.ts'
import { splitKey } from '../../kms/epoch/import/split-key.ts'
import { createPeerTransport } from '../../kms/peer/transport.ts'
import { equalBytes, parseHex, toHex } from '../../sdk/bytes.ts'
import { readOperatorSet } from '../../sdk/chain/operators.ts'
import { createChainReader } from '../../sdk/chain/reader.ts'
import type { Address, OperatorInfo } from '../../sdk/chain/types.ts'
import { thresholdOf } from '../../sdk/crypto/bls.ts'
import { POINT_BYTES } from '../../sdk/crypto/delegation.ts'
import { secp256k1Group } from '../../sdk/crypto/secp256k1.ts'
import { EigenxError, isEigenxError, refusalAsNothing, unlessRefused } from '../../sdk/errors.ts'
import { ADMISSION, DEVNET_ADMISSION, DEVNET_CHAIN_ID } from '../../sdk/protocol/admission.ts'
import { isEncryptionKeyOf, parseEncryptionKey } from '../../sdk/protocol/terms.ts'
import type { Domain, Member } from '../../sdk/protocol/types.ts'
import { type ChainOptions, readChainConfig } from '../chain/app-chain.ts'
import { type ExitCode, type Io, readTextInput, UsageError } from '../io.ts'
import { parseTenant } from '../manager/tenant.ts'

const OPERATOR_TIMEOUT_MS = 10_000

type SplitOptions = ChainOptions & {
  folder: string
  platform: string
  out: string
  operator?: readonly Address[]
}

export async function split(io: Io, options: SplitOptions): Promise<ExitCode> {
  const tenant = parseTenant(options.platform)
  const config = await readChainConfig(options.folder, options)
  const { allocationManager, keyRegistrar, epochLog, avs, operatorSetId } = config.operators
  if (!allocationManager || !keyRegistrar || !epochLog)
    throw new UsageError('these operators have no log of their keys')
  const { chainId } = config.chain
  const domain: Domain = { chainId, epochLog, avs, operatorSetId, delegation: tenant }

  const committee = [...new Set(options.operator ?? (await readCommittee(config)))]
  const { leastMembers } = chainId === DEVNET_CHAIN_ID ? DEVNET_ADMISSION : ADMISSION
  if (committee.length < leastMembers)
    throw new UsageError(`a key is split among at least ${leastMembers} operators`)
  const threshold = thresholdOf(committee.length)

  const reader = createChainReader(config.chain)
  const contracts = { allocationManager, keyRegistrar, avs, operatorSetId }
  const { operators } = await readOperatorSet(reader, contracts).finally(() => reader.close())
  const found = await Promise.all(
    committee.map(async (address): Promise<Member[]> => {
      const operator = operators.find((one) => one.address === address)
      const member = operator && (await fetchMember(domain, operator))
      if (member !== undefined) return [member]
      const reason = operator ? 'does not know this platform yet' : 'is not registered'
      io.err(`operator ${address} ${reason}: it gets no share now`)
      return []
    }),
  )
  const members = found.flat()
  if (members.length < threshold)
    throw new UsageError(`${threshold} operators have to run with this platform in operator.toml`)

  const text = await readTextInput(io, '-', { field: 'the key', maxBytes: 256 })
  const key = parseHex(text.trim(), 32)
  if (key === undefined) throw new UsageError('standard input: expected a key of 64 hex digits')
  await io.writeFile(options.out, splitKey(tenant, key, { threshold, members }, randomBytes))
  const point = secp256k1Group.publicShareOf(secp256k1Group.parseScalar(key))
  io.out(
    `Public key: ${toHex(point.subarray(0, POINT_BYTES))}. Every operator must show the same one when it imports the file.`,
  )
  io.out(
    `Any ${threshold} of these operators can rebuild the key from the file. Check them before you send it:`,
  )
  for (const { address } of members) io.out(`  ${address}`)
  return 0
}

/** The members of the master key's active output in the EpochLog. */
async function readCommittee(config: EigenxConfig): Promise<Address[]> {
  // With a pinned key, the viewer would take the output from the registered operators instead.
  const { masterPublicKey: pinned, ...contracts } = config.operators
  const operators = { ...contracts, masterPublicKey: undefined, appController: undefined }
  const view = await createQuorumViewer({ ...config, operators })().catch((cause: unknown) => {
    if (!isEigenxError(cause)) throw cause
    const hint =
      'To split the key without reading the EpochLog, name each recipient with --operator.'
    throw new EigenxError(cause.code, cause.shortMessage, cause.details, { hint, cause })
  })
  if (
    pinned !== undefined &&
    !equalBytes(parseHex(pinned) ?? new Uint8Array(), view.masterPublicKey)
  )
    throw new EigenxError(
      'KEY_MISMATCH',
      'the EpochLog has another master public key than the release pins',
      {},
    )
  const active = view.tables.find(({ version }) => version === view.attestationTime)
  return [...(active?.publicShares.keys() ?? [])]
}

async function fetchMember(domain: Domain, operator: OperatorInfo): Promise<Member | undefined> {
  const peers = createPeerTransport({ timeoutMs: OPERATOR_TIMEOUT_MS, domain })
  const bytes = await peers.fetchEncryptionKey(operator).catch(refusalAsNothing())
  const record = bytes && unlessRefused(() => parseEncryptionKey(bytes))
  if (!record || !isEncryptionKeyOf(domain, operator, record)) return undefined
  return { address: record.operator, encryptionKey: record.encryptionKey }
}
