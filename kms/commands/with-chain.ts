/**
 * Gives a command a chain reader and clients for the other operators, and closes the reader
 * afterwards.
 * @module
 */
import { type ChainReader, createChainReader } from '../../sdk/chain/reader.ts'
import type { Address, OperatorInfo } from '../../sdk/chain/types.ts'
import { sleep } from '../../sdk/http/retry.ts'
import { createMembershipPort } from '../chain/epoch-log-port.ts'
import type { KmsConfig, TenantConfig } from '../config/operator-toml.ts'
import { domainOf } from '../config/to-policy.ts'
import { MAX_BLOB_BYTES } from '../epoch/ports.ts'
import type { OperatorReport } from '../membership/deps.ts'
import type { OrderDeps } from '../membership/registration-order.ts'
import { createPeerTransport, keyQuery } from '../peer/transport.ts'
import { findKeyReport } from '../telemetry/report.ts'
import { readOperator } from './read-operator.ts'
import { fetchReport } from './status-actions.ts'

export async function withChain<T>(
  config: KmsConfig,
  work: (deps: OrderDeps & { reader: ChainReader }) => Promise<T>,
): Promise<T> {
  const { rpcUrls, quorum, chainId, timeoutMs, finality } = config.chain
  const reader = createChainReader({ rpcUrls, quorum, chainId, timeoutMs, finality })

  try {
    return await work({
      // The master key's clients are at the top level.
      ...keyDepsOf(config, reader),
      tenants: config.delegation.map((tenant) => keyDepsOf(config, reader, tenant)),
      // For any tenant's key, also one that this configuration does not list.
      forDelegation: ({ chainId, contract }) =>
        keyDepsOf(config, reader, { chainId, contract: contract as Address }),
    })
  } finally {
    reader.close()
  }
}

/** The clients for one key: a tenant's, or else the master key. */
function keyDepsOf(
  config: KmsConfig,
  reader: ChainReader,
  tenant?: Pick<TenantConfig, 'chainId' | 'contract'>,
) {
  const { peerTimeoutMs } = config.limits
  const domain = domainOf(config, tenant)
  return {
    domain,
    reader,
    sleep,
    contracts: config.contracts,
    membership: createMembershipPort(reader, config.contracts),
    peers: createPeerTransport({ timeoutMs: peerTimeoutMs, domain }),
    fetchOutput: async (peer: OperatorInfo) => {
      const { status, body } = await readOperator({
        url: `${peer.socket}/v2/output${keyQuery(domain)}`,
        timeoutMs: peerTimeoutMs,
        maxBytes: MAX_BLOB_BYTES,
        peer: `operator ${peer.address}`,
      })
      return status === 200 ? body : undefined
    },
    fetchReport: async ({ socket }: OperatorInfo): Promise<OperatorReport> => {
      const report = await fetchReport(socket, peerTimeoutMs)
      // A peer that does not report this tenant's key holds no share of it.
      return findKeyReport(report, tenant) ?? { outputHash: null, shareHeld: false, protocol: null }
    },
  }
}
