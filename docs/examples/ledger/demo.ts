/** Deploys a vault on the simulator, pays from it, and then plays a host that restores old data. */
import { cp, mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { env, stdout } from 'node:process'
import { createClient } from 'eigenx-tee-sdk'
import { openStorage } from 'eigenx-tee-sdk/storage'
import { toViemAccount } from 'eigenx-tee-sdk/viem'
import { createTestClient, http, parseEther, publicActions, walletActions } from 'viem'
import { generatePrivateKey, privateKeyToAccount } from 'viem/accounts'
import { foundry as chain } from 'viem/chains'
import { compileVault, VAULT_SOURCE } from './compile.ts'
import { EMPTY_LEDGER, handle, type Ledger, type Request } from './ledger.ts'
import { openStore, type Store } from './store.ts'
import { connectVault } from './vault.ts'

// biome-ignore lint/style/noProcessEnv: the simulator sets this variable
const rpcUrl = env.ETH_RPC_URL
if (!rpcUrl) throw new Error('run this with: eigenx-tee sim -- npx tsx demo.ts')
const transport = http(rpcUrl)
const eigenx = createClient()
const account = await toViemAccount(eigenx)

// The owner's part, once: deploy the vault, fund it, and give the app's account ether for gas.
const owner = privateKeyToAccount(generatePrivateKey())
const node = createTestClient({
  mode: 'anvil',
  account: owner,
  chain,
  transport,
  pollingInterval: 100,
})
  .extend(publicActions)
  .extend(walletActions)
const finalize = (): Promise<void> => node.mine({ blocks: 3, interval: 0 })
for (const { address } of [owner, account])
  await node.setBalance({ address, value: parseEther('10') })
const dailyLimit = parseEther('1')
const args = [owner.address, account.address, dailyLimit]
const hash = await node.deployContract({ ...compileVault(VAULT_SOURCE), args })
const { contractAddress: address } = await node.waitForTransactionReceipt({ hash })
if (!address) throw new Error('the vault was not deployed')
await node.sendTransaction({ to: address, value: parseEther('5') })
await finalize()

// The app's part. In a pod, use storage.bucket(…) and several providers.
const folder = await mkdtemp(join(tmpdir(), 'ledger-'))
const storage = await openStorage(eigenx, { name: 'ledger' })
const vault = connectVault({ account, address, chainId: chain.id, providers: [transport] })
const store = openStore(storage.folder(join(folder, 'current')), vault, EMPTY_LEDGER)

const user = privateKeyToAccount(generatePrivateKey()).address
async function show(title: string, pod: Store<Ledger>, request: Request): Promise<void> {
  let outcome = 'final'
  try {
    while ((await handle(pod, request)) === 'pending') await finalize()
  } catch (error) {
    outcome = error instanceof Error ? error.message : String(error)
  }
  stdout.write(`${title}: paid ${await node.getBalance({ address: user })} in all (${outcome})\n`)
}

const withdrawal: Request = { kind: 'withdraw', id: '1', user, amount: 70n }
await show('Credit 100', store, { kind: 'credit', id: 'welcome', user, amount: 100n })
const oldHead = await vault.finalHead()
await cp(join(folder, 'current'), join(folder, 'old'), { recursive: true })
await show('Withdraw 70', store, withdrawal)
await show('Repeat the request', store, withdrawal)

// The host's part: a clone gets the old snapshots, and every provider reports the old hash.
const deceived = { ...vault, latestHead: async () => oldHead, finalHead: async () => oldHead }
const clone = openStore(storage.folder(join(folder, 'old')), deceived, EMPTY_LEDGER)
await show('Repeat it on old data', clone, withdrawal)
await rm(folder, { recursive: true })
