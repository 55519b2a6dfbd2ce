/**
 * The production followers of the EpochLog on an aged chain: an operator's epoch node and a client.
 * @module
 */
import { randomBytes } from '@noble/hashes/utils.js'
import { privateKeyToAccount } from 'viem/accounts'
import {
  createCheckpointPort,
  createEpochLogPort,
  createMembershipPort,
} from '../../kms/chain/epoch-log-port.ts'
import { createPace } from '../../kms/chain/pace.ts'
import { createPoster, type Poster } from '../../kms/chain/poster.ts'
import { type EpochNode, openEpochNode } from '../../kms/epoch/driver.ts'
import type { EpochReport, MembershipPort } from '../../kms/epoch/ports.ts'
import type { EpochOptions } from '../../kms/epoch/rules/state.ts'
import { createPeerTransport } from '../../kms/peer/transport.ts'
import { lowerHex, toHex, uintBE } from '../../sdk/bytes.ts'
import { type FollowedLog, followLog, type LogProgress } from '../../sdk/chain/follow-log.ts'
import { readOperatorSet } from '../../sdk/chain/operators.ts'
import { type ChainReader, createChainReader } from '../../sdk/chain/reader.ts'
import { ADMISSION } from '../../sdk/protocol/admission.ts'
import { signStatement } from '../../sdk/protocol/digest.ts'
import { AGED_CONTRACTS, type AgedChain } from './aged-chain.ts'
import { AGED_DOMAIN } from './aged-log.ts'
import { createMemoryMedium, openMemoryStore } from './memory-store.ts'

export const POLL_MS = 6000
const MAINNET: EpochOptions = {
  genesis: false,
  admission: ADMISSION,
  reshareSeconds: 600,
  keyRotationSeconds: 86_400,
  postSeconds: 120,
  vetoSeconds: 300,
  finalitySeconds: 1200,
  graceSeconds: 600,
  slotMs: 5000,
  patienceMs: 5000,
  attemptMs: 60_000,
}

export type Follower = {
  reader: ChainReader
  node: EpochNode
  reports: EpochReport[]
  membership: MembershipPort
  poster: Poster
}

export const readerOf = ({ url }: AgedChain): ChainReader =>
  createChainReader({ rpcUrls: [url], quorum: 1, chainId: 1, timeoutMs: 60_000 })

/** An operator with an empty store that follows the chain at each `tick`, and sends no messages. */
export async function openFollower(
  chain: AgedChain,
  masterPublicKey?: Uint8Array,
): Promise<Follower> {
  const domain = AGED_DOMAIN
  const reader = readerOf(chain)
  const now = (): number => chain.now
  const pace = createPace(reader, { ...MAINNET, pollMs: POLL_MS, maxLagSeconds: 900, now })
  const key = uintBE(99, 32)
  const account = privateKeyToAccount(toHex(key))
  const poster = createPoster({ rpcUrls: [chain.url], quorum: 1, chainId: 1, account })
  const peers = createPeerTransport({ timeoutMs: 60_000 })
  const membership = createMembershipPort(pace.reader, AGED_CONTRACTS)
  const reports: EpochReport[] = []
  const node = await openEpochNode(
    {
      domain,
      store: openMemoryStore(createMemoryMedium()),
      log: createEpochLogPort({ ...domain, reader, poster, pace }),
      checkpoints: {
        ...createCheckpointPort(reader, domain, peers.fetchCheckpoint),
        masterPublicKey,
      },
      membership,
      peers,
      signer: {
        operator: lowerHex(account.address),
        sign: async (statement) => signStatement(key, statement),
      },
      clock: now,
      rng: randomBytes,
      pause: async () => undefined,
      report: (report) => reports.push(report),
      fromBlock: 0n,
    },
    MAINNET,
  )
  node.close()
  return { node, reports, membership, poster, reader }
}

/** The chain reads of one attempt of an unpinned pod. */
export async function followAsClient(
  chain: AgedChain,
  memory: LogProgress = {},
): Promise<FollowedLog> {
  const reader = readerOf(chain)
  const operatorSet = await readOperatorSet(reader, AGED_CONTRACTS)
  return followLog({ reader, domain: AGED_DOMAIN, contracts: AGED_CONTRACTS, operatorSet, memory })
}
