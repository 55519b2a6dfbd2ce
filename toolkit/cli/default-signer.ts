/** The account with which `init`, `deploy` and `release publish` sign if the command names none. @module */
import { dirname, join } from 'node:path'
import { readEnvironment } from '../../sdk/environment.ts'
import { printable } from '../../sdk/node/printable.ts'
import { KEY_VARIABLE, readSender, type SignerOptions } from '../chain/app-chain.ts'
import type { Io } from '../io.ts'
import { readNetwork } from '../network/open.ts'
import { SIMULATED_CLASS } from '../release/prepare/volume.ts'
import { SECRETS_KEY } from '../secrets/keys.ts'
import { findSimulatorState } from '../sim/find-state.ts'
import { shorten, shortenPath } from '../terminal.ts'

const HOME = dirname(SECRETS_KEY)

type Options = SignerOptions & { dryRun?: boolean; state?: string; network?: string }

/**
 * An empty variable selects no default: that is a CI job whose secret is missing.
 * @param masterPublicKey - Of the app's network.
 */
export async function findDefaultSigner(
  io: Io,
  options: Options,
  masterPublicKey: string | undefined,
): Promise<Pick<SignerOptions, 'keyFile'>> {
  const { keyFile, web3signer, from, dryRun } = options
  if (dryRun || (keyFile ?? web3signer ?? from ?? readEnvironment(KEY_VARIABLE)) !== undefined)
    return {}
  const state = await findSimulatorState(io, options, masterPublicKey)
  if (state !== undefined) return { keyFile: join(state, 'developer-key.hex') }
  const { network = 'network.toml' } = options
  const own = network === '-' ? undefined : await readNetwork(io, network).catch(() => undefined)
  // The simulator's state folder may be gone.
  if (own?.runtimeClass === SIMULATED_CLASS && own.masterPublicKey === masterPublicKey) return {}
  const names = await io.listFolder(HOME).catch(() => undefined)
  return names?.includes('owner.key') ? { keyFile: join(HOME, 'owner.key') } : {}
}

/** @returns `undefined` if no key will sign, or if the key is unusable, which the step that needs it reports. */
export async function describeSigner(
  options: Options,
  isBrief = false,
): Promise<string | undefined> {
  if (options.dryRun || options.from !== undefined) return undefined
  const found = await readSender(options).catch(() => undefined)
  const source = options.web3signer === undefined ? (options.keyFile ?? KEY_VARIABLE) : 'Web3Signer'
  if (found === undefined) return undefined
  const [account, place] = isBrief
    ? [shorten(found.sender, 8), shortenPath(source)]
    : [found.sender, source]
  return printable(`account ${account} (${place})`)
}
