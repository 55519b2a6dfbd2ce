/** The app's calls of Vault.sol. */
import {
  type Address,
  BaseError,
  createPublicClient,
  encodeFunctionData,
  type FeeValuesEIP1559,
  type Hex,
  type LocalAccount,
  type PublicClient,
  parseAbi,
  type Transport,
} from 'viem'

const abi = parseAbi([
  'function head() view returns (bytes32)',
  'function commit(bytes32 expected, bytes32 next, (address to, uint256 amount)[] payments)',
])

export type Payment = { to: Address; amount: bigint }

export type Vault = {
  /** From the first provider. If this hash is false, the contract refuses the commit. */
  latestHead(): Promise<Hex>
  /** At a finalized block. All providers must agree. */
  finalHead(): Promise<Hex>
  /** Sends the transaction, which may be mined at any later time, or never. */
  commit(expected: Hex, next: Hex, payments: readonly Payment[]): Promise<void>
}

export type VaultOptions = {
  account: LocalAccount
  address: Address
  chainId: number
  /** Independent RPC providers, each as `http('https://…')`. */
  providers: readonly [Transport, ...Transport[]]
}

export function connectVault({ account, address, chainId, providers }: VaultOptions): Vault {
  // With CCIP Read, a provider could make the pod request any URL.
  const connect = (transport: Transport): PublicClient =>
    createPublicClient({ transport, ccipRead: false })
  const [first, others] = [connect(providers[0]), providers.slice(1).map(connect)]
  const head = { abi, address, functionName: 'head' } as const

  async function finalHead(): Promise<Hex> {
    const blocks = await Promise.all(
      [first, ...others].map((client) => client.getBlock({ blockTag: 'finalized' })),
    )
    const blockNumber = blocks.map(({ number }) => BigInt(number)).reduce((a, b) => (a < b ? a : b))
    const read = (client: PublicClient): Promise<Hex> =>
      client.readContract({ ...head, blockNumber })
    const [hash, ...more] = await Promise.all([read(first), ...others.map(read)])
    if (more.some((other) => other !== hash)) throw new Error('the RPC providers disagree')
    return hash
  }

  // The provider chooses only the nonce, the gas and the fees of the signed transaction.
  async function commit(...args: Parameters<Vault['commit']>): Promise<void> {
    const call = { to: address, data: encodeFunctionData({ abi, functionName: 'commit', args }) }
    const gas = await first.estimateGas({ ...call, account: account.address, prepare: false })
    const fees = await chooseFees(first)
    const nonce = await first.getTransactionCount({ address: account.address })
    const signed = await account.signTransaction({ ...call, ...fees, chainId, gas, nonce })
    await first.sendRawTransaction({ serializedTransaction: signed })
  }

  return {
    latestHead: () => first.readContract(head).catch(withoutUrl),
    finalHead: () => finalHead().catch(withoutUrl),
    commit: (...args) => commit(...args).catch(withoutUrl),
  }
}

/**
 * A commit waits while the base fee exceeds its cap, and the next commit has the same nonce. geth
 * replaces a transaction only if both the tip and the cap rise by a tenth. With these fees, a base fee
 * above the old cap doubles both, even if the suggested tip has fallen.
 */
async function chooseFees(client: PublicClient): Promise<FeeValuesEIP1559> {
  const baseFee = (await client.getBlock()).baseFeePerGas ?? 0n
  const tip = (await client.estimateMaxPriorityFeePerGas()) + baseFee / 8n + 1n
  return { maxPriorityFeePerGas: tip, maxFeePerGas: 16n * tip }
}

/** viem's full message has the provider's URL, which often holds an API key. */
function withoutUrl(error: unknown): never {
  throw error instanceof BaseError ? new Error(error.shortMessage) : error
}
