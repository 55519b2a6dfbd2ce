/** App ids, which follow from the creator and a salt, so a pod can name one before it exists. @module */
import { type Hex, lowerHex } from '../../sdk/bytes.ts'
import { appControllerAbi } from '../../sdk/chain/abi/app-controller.ts'
import { readAppReleases } from '../../sdk/chain/app-releases.ts'
import { contractAt } from '../../sdk/chain/contract.ts'
import type { Address } from '../../sdk/chain/types.ts'
import { type EigenxConfig, parseStoredEigenxToml } from '../config/eigenx-toml.ts'
import type { AppChain } from './app-chain.ts'
import { UsageError } from './io.ts'

/** Apps that one account can register from here: the salt of each is its number. */
const MAX_APPS = 64

type Registry = Pick<AppChain, 'reader' | 'appController'>

/** An eigenx.toml that may not have its app_id yet. */
export function parseDraftConfig(text: string): EigenxConfig {
  const isNamed = /^\s*app_id\s*=/m.test(text)
  return parseStoredEigenxToml(isNamed ? text : `app_id = "0x${'0'.repeat(40)}"\n${text}`)
}

export async function nextAppId(chain: Registry, sender: Address): Promise<Address> {
  for (let index = 0; index < MAX_APPS; index++) {
    const app = await appIdOf(chain, sender, index)
    if ((await readAppReleases(chain.reader, chain, app)).status === 'NONE') return app
  }
  throw new UsageError(`${sender} has ${MAX_APPS} apps: use another account`)
}

export async function findSalt(chain: AppChain, sender: Address): Promise<Hex> {
  for (let index = 0; index < MAX_APPS; index++)
    if ((await appIdOf(chain, sender, index)) === chain.app) return saltOf(index)
  throw new UsageError(
    `there is no app ${chain.app}, and ${sender} cannot register it: "release app-id" prints the id for eigenx.toml`,
  )
}

async function appIdOf(
  { reader, appController: address }: Registry,
  sender: Address,
  index: number,
): Promise<Address> {
  const block = await reader.latestBlock()
  const at = { contract: 'AppController', address, abi: appControllerAbi, block }
  return lowerHex(await contractAt(reader, at)('calculateAppId', [sender, saltOf(index)]))
}

const saltOf = (index: number): Hex => `0x${index.toString(16).padStart(64, '0')}`
