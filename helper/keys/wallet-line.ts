/**
 * The first line of a container's encrypted log: the wallet's first EVM and Solana address, and a key
 * proof of both, in hex. Stored logs have this format.
 * @module
 */
import { bytesToHex, concatBytes } from '../../sdk/bytes.ts'
import { signKeyProof } from '../../sdk/crypto/key-proof.ts'
import { evmAccount, solanaAccount } from '../../sdk/crypto/wallets.ts'
import type { AppIdentity } from '../identity/identity.ts'
import { WALLET_KIND, WALLET_MARKER } from '../logs/line.ts'
import { selectMnemonic } from './keyring.ts'

/** Empty for an imported mnemonic: the host could replay its proof after the owner imports another. */
export function formatWalletLine(identity: AppIdentity): string {
  const { mnemonic, source } = selectMnemonic(identity)
  if (source !== 'derived') return ''
  const evm = Buffer.from(evmAccount(mnemonic, 0).address.slice(2), 'hex')
  const key = concatBytes(evm, solanaAccount(mnemonic, 0).publicKey)
  const { appKey, appId, generation } = identity
  const signature = signKeyProof({ appKey, appId, generation, kind: WALLET_KIND, key })
  return `${WALLET_MARKER}${bytesToHex(concatBytes(key, signature))}\n`
}
