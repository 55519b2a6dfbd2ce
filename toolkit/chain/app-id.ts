/** App ids, which follow from the creator and a salt, so a pod can name one before it exists. @module */
import { keccak256, stringToHex } from 'viem'
import { type EigenxConfig, parseStoredEigenxToml } from '../../helper/config/eigenx-toml.ts'
import { type Hex, lowerHex } from '../../sdk/bytes.ts'
import { appControllerAbi } from '../../sdk/chain/abi/app-controller.ts'
import { contractAt } from '../../sdk/chain/contract.ts'
import { readState } from '../../sdk/chain/release.ts'
import type { Address } from '../../sdk/chain/types.ts'
import { checkAppName } from '../app-label.ts'
import { UsageError } from '../io.ts'
import type { AppChain } from './app-chain.ts'

/** Unnamed apps that one account can register from here: the salt of each is its number. */
const MAX_APPS = 64

type Registry = Pick<AppChain, 'reader' | 'appController'>

/** An eigenx.toml that may not have its app_id yet. */
export function parseDraftConfig(text: string): EigenxConfig {
  const isNamed = /^[ \t]*app_id[ \t]*=/m.test(text)
  return parseStoredEigenxToml(isNamed ? text : `app_id = "0x${'0'.repeat(40)}"\n${text}`)
}

/** @param reserved - Ids that other folders are about to register. */
export async function nextAppId(
  chain: Registry,
  sender: Address,
  reserved: readonly string[] = [],
): Promise<Address> {
  for (let index = 0; index < MAX_APPS; index++) {
    const app = await appIdOf(chain, sender, saltOf(index))
    if (!reserved.includes(app) && (await isFree(chain, app))) return app
  }
  throw new UsageError(`${sender} has ${MAX_APPS} apps: name the next one with --name`)
}

/** The unnamed apps that the account has registered, up to the first free id. */
export async function numberedApps(chain: Registry, sender: Address): Promise<Address[]> {
  const apps: Address[] = []
  while (apps.length < MAX_APPS) {
    const app = await appIdOf(chain, sender, saltOf(apps.length))
    if (await isFree(chain, app)) break
    apps.push(app)
  }
  return apps
}

/** @throws UsageError if the account has an app of that name */
export async function namedAppId(chain: Registry, sender: Address, name: string): Promise<Address> {
  const app = await appIdOf(chain, sender, saltOfName(checkAppName(name)))
  if (await isFree(chain, app)) return app
  throw new UsageError(
    `${sender} has an app named ${name} already: choose another name. Only if this folder’s releases should replace that app’s, use "init --app-id ${app}"`,
  )
}

export async function findSalt(chain: AppChain, sender: Address): Promise<Hex> {
  const numbered = Array.from({ length: MAX_APPS }, (_, index) => saltOf(index))
  for (const salt of chain.name === undefined ? numbered : [saltOfName(chain.name), ...numbered])
    if ((await appIdOf(chain, sender, salt)) === chain.app) return salt
  throw new UsageError(
    `there is no app ${chain.app}, and ${sender} cannot register it: "release app-id" prints the id for eigenx.toml; a named app also needs its line "# eigenx-tee: name=…" there`,
  )
}

const isFree = async (chain: Registry, app: Address): Promise<boolean> =>
  (await readState(chain.reader, chain, app, await chain.reader.latestBlock())).status === 'NONE'

async function appIdOf(
  { reader, appController: address }: Registry,
  sender: Address,
  salt: Hex,
): Promise<Address> {
  const block = await reader.latestBlock()
  const at = { contract: 'AppController', address, abi: appControllerAbi, block }
  return lowerHex(await contractAt(reader, at)('calculateAppId', [sender, salt]))
}

const saltOf = (index: number): Hex => `0x${index.toString(16).padStart(64, '0')}`
const saltOfName = (name: string): Hex => keccak256(stringToHex(`eigenx-tee/app/${name}`))
