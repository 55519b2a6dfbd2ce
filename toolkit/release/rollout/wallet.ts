/**
 * Verifies the wallet's addresses in a pod's log. The host can write any line, so the app id, the
 * master public key and the key generation come from the release folder.
 * @module
 */
import { base58 } from '@scure/base'
import { getAddress } from 'viem/utils'
import { MNEMONIC_SECRET } from '../../../helper/identity/mnemonic-secret.ts'
import { WALLET_KIND, WALLET_MARKER } from '../../../helper/logs/line.ts'
import { parseHex, toHex } from '../../../sdk/bytes.ts'
import type { Address } from '../../../sdk/chain/types.ts'
import { G2_BYTES } from '../../../sdk/crypto/bls.ts'
import { verifyKeyProof } from '../../../sdk/crypto/key-proof.ts'
import { isEigenxError } from '../../../sdk/errors.ts'
import { DEVNET_CHAIN_ID } from '../../../sdk/protocol/admission.ts'
import { type Io, UsageError } from '../../io.ts'
import { createLogReader } from '../../logs/reader.ts'
import { readDeveloperKey } from '../../secrets/keys.ts'
import { hasEntry } from '../../secrets/listing.ts'
import { readSecrets } from '../../secrets/store.ts'
import { readFolderConfig } from '../folder/folder.ts'

const EVM_BYTES = 20
const KEY_BYTES = EVM_BYTES + 32
const PROOF_BYTES = KEY_BYTES + 96
/** Each costs a pairing, and the host chooses their number. */
export const MAX_PROOFS = 64

type Owner = { appId: string; generation: number; isSimulated: boolean }
type Signer = Owner & { masterPublicKey: Uint8Array }
type NoWallet = { kind: 'missing' | 'rejected' | 'imported'; reason: string }

export type WalletResult = (Owner & { kind: 'verified'; evm: Address; solana: string }) | NoWallet

export type WalletCheck = {
  /** @param proof - A line without its marker. */
  add: (proof: string) => void
  /** The best result so far. */
  result: () => WalletResult
}

const MISSING: NoWallet = {
  kind: 'missing',
  reason:
    'the logs have no proof that your key can read. See docs/how-to/read-logs.md#the-wallets-address',
}

/** @param logs - The output of `kubectl logs`, from its start. */
export async function readWallet(
  io: Io,
  folder: string,
  logs: string,
  options: { key?: string | undefined } = {},
): Promise<WalletResult> {
  const { add, result } = await openWalletCheck(io, folder)
  const key = await readDeveloperKey(io, options.key)
  const reader = createLogReader(key?.identities ?? [], {
    proof: add,
    line(text) {
      if (text.startsWith(WALLET_MARKER)) add(text.slice(WALLET_MARKER.length).trim())
    },
    notice() {},
  })
  for (const line of logs.split('\n')) reader.read(line)
  return result()
}

/** A folder that cannot be read gives the result `rejected`. */
export async function openWalletCheck(io: Io, folder: string): Promise<WalletCheck> {
  const signer = await readSigner(io, folder).catch((error: unknown): NoWallet => {
    if (!(error instanceof UsageError || isEigenxError(error))) throw error
    const reason = `${folder} is no readable release folder. Name the app’s folder with --release`
    return { kind: 'rejected', reason }
  })
  if ('reason' in signer) return { add() {}, result: () => signer }
  let result: WalletResult = MISSING
  let count = 0
  return {
    add(proof) {
      // One key generation has one derived wallet.
      if (result.kind !== 'verified' && count++ < MAX_PROOFS) result = verifyWallet(signer, proof)
    },
    result: () => result,
  }
}

async function readSigner(io: Io, folder: string): Promise<Signer | NoWallet> {
  const { config } = await readFolderConfig(io, folder)
  // A proof from before an import stays valid, but the app no longer uses that wallet.
  const isImported =
    config.mnemonic === undefined
      ? hasEntry(await readSecrets(io, folder), MNEMONIC_SECRET)
      : config.mnemonic === 'imported'
  if (isImported !== false) {
    const reason = `the release ${isImported ? 'imports' : 'may import'} a mnemonic. Take the address from your own copy of that mnemonic`
    return { kind: 'imported', reason }
  }
  const masterPublicKey = parseHex(config.operators.masterPublicKey ?? '', G2_BYTES)
  if (masterPublicKey === undefined)
    return { kind: 'rejected', reason: 'eigenx.toml has no operators.master_public_key' }
  return {
    appId: config.appId,
    generation: config.keyGenerations?.[0] ?? 0,
    masterPublicKey,
    isSimulated: config.isTest || config.chain?.chainId === DEVNET_CHAIN_ID,
  }
}

function verifyWallet({ masterPublicKey, ...owner }: Signer, proof: string): WalletResult {
  const bytes = parseHex(proof, PROOF_BYTES) ?? new Uint8Array()
  const [key, signature] = [bytes.subarray(0, KEY_BYTES), bytes.subarray(KEY_BYTES)]
  if (!verifyKeyProof({ ...owner, masterPublicKey, kind: WALLET_KIND, key, signature })) {
    const reason = `the proof in the logs is not of ${nameOf(owner)} on this network`
    return { kind: 'rejected', reason }
  }
  const evm = getAddress(toHex(key.subarray(0, EVM_BYTES)))
  return { kind: 'verified', ...owner, evm, solana: base58.encode(key.subarray(EVM_BYTES)) }
}

/** The app id is shortened, because it looks like an address to fund. */
const nameOf = ({ appId, generation }: Owner, isBrief = false): string =>
  `app ${appId.slice(0, 10)}…${isBrief && generation === 0 ? '' : ` with key generation ${generation}`}`

export function describeWallet(result: WalletResult, isBrief = false): string {
  if (result.kind !== 'verified') return `No verified wallet address: ${result.reason}.`
  const caution = result.isSimulated ? ' This is a test network: send no real funds.' : ''
  return `Wallet: ${result.evm} (EVM), ${result.solana} (Solana), verified for ${nameOf(result, isBrief)}.${caution}`
}
