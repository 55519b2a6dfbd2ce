/**
 * What `kms init` does: an operator's first keys and configuration. Loaded only when it runs.
 * @module
 */
import { access, mkdir, writeFile } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { randomBytes } from '@noble/hashes/utils.js'
import { generatePrivateKey, privateKeyToAddress } from 'viem/accounts'
import { bytesToHex } from '../../sdk/bytes.ts'
import type { EigenxError } from '../../sdk/errors.ts'
import { shellWord } from '../../sdk/node/shell.ts'
import { createBn254PrivateKey } from '../../sdk/protocol/bn254.ts'
import { findAccountPathProblem } from '../custody/account-key.ts'
import { createStoreKey } from '../custody/store-key.ts'
import { usage } from '../errors.ts'
import { type Curve, type InitOptions, PLACEHOLDER, planConfig } from './init-config.ts'

const FILES: Readonly<Record<Curve, readonly string[]>> = {
  ecdsa: ['signing.key', 'store.key', 'operator.toml'],
  bn254: ['signing.key', 'transaction.key', 'store.key', 'operator.toml'],
}

const SHARED_KEY_WARNING =
  'warning: without --account-key, a copy of this folder can move the operator’s URL, and so take its next shares. See docs/how-to/run-an-operator.md#keep-the-accounts-key-offline.'

/**
 * The folder's secp256k1 key pays for posts: the signing key, or with a BN254 signing key the
 * transaction key. Without `accountKey`, that key is also the key of the operator's account.
 * @param options.accountKey - The file to create for the account's key.
 * @returns What to do next.
 * @throws EigenxError CONFIG_INVALID, before any write, if one of the files exists.
 */
export async function initFolder(
  folder: string,
  options: InitOptions & { accountKey?: string },
  warn?: (line: string) => void,
): Promise<string> {
  const { curve, accountKey: accountFile } = options
  if (accountFile !== undefined) {
    const problem = await findAccountPathProblem(accountFile, folder)
    if (problem !== undefined) throw usage(problem, '--account-key')
    await requireAbsent(accountFile)
  }
  const ethereumKey = generatePrivateKey()
  const accountKey = accountFile === undefined ? ethereumKey : generatePrivateKey()
  const [address, payer] = [privateKeyToAddress(accountKey), privateKeyToAddress(ethereumKey)]
  const config = await planConfig(address, options)
  await makeFolder(folder)
  for (const name of FILES[curve]) await requireAbsent(join(folder, name))
  if (accountFile !== undefined) {
    await makeFolder(dirname(accountFile))
    await writeNew(accountFile, `${accountKey.slice(2)}\n`, 0o600)
  }
  const ethereumLine = `${ethereumKey.slice(2)}\n`
  if (curve === 'ecdsa') await writeNew(join(folder, 'signing.key'), ethereumLine, 0o600)
  else {
    const signingKey = bytesToHex(createBn254PrivateKey(randomBytes))
    await writeNew(join(folder, 'signing.key'), `${signingKey}\n`, 0o600)
    await writeNew(join(folder, 'transaction.key'), ethereumLine, 0o600)
  }
  await createStoreKey(join(folder, 'store.key'), randomBytes).catch(() => {
    throw exists(join(folder, 'store.key'))
  })
  await writeNew(join(folder, 'operator.toml'), config, 0o644)
  if (accountFile === undefined) warn?.(SHARED_KEY_WARNING)
  if (options.json === true)
    return JSON.stringify({ address, files: FILES[curve], ...(accountFile && { payer }) })
  const separation =
    accountFile === undefined
      ? ' '
      : `\nIts account’s key is in ${accountFile}. Keep that file off the operator’s machine.
Reshares are paid by ${payer}. Both addresses need ETH.\n`
  const hasPlaceholders = config.includes(`${PLACEHOLDER}"`) || options.network === 'sepolia'
  return `Wrote ${FILES[curve].join(', ')} to ${folder}.
The operator is ${address}.${separation}${hasPlaceholders ? `Fill in the placeholders (${PLACEHOLDER}${options.network === 'sepolia' ? ' and avs' : ''}) in operator.toml, then` : 'Next'}:
  eigenx-tee kms serve --config ${shellWord(join(folder, 'operator.toml'))}
  eigenx-tee kms doctor --config ${shellWord(join(folder, 'operator.toml'))}`
}

async function makeFolder(path: string): Promise<void> {
  await mkdir(path, { recursive: true, mode: 0o700 }).catch(() => {
    throw exists(path)
  })
}

async function requireAbsent(path: string): Promise<void> {
  const isPresent = await access(path).then(
    () => true,
    () => false,
  )
  if (isPresent) throw exists(path)
}

async function writeNew(path: string, content: string, mode: number): Promise<void> {
  try {
    await writeFile(path, content, { flag: 'wx', mode })
  } catch {
    throw exists(path)
  }
}

function exists(path: string): EigenxError<'CONFIG_INVALID'> {
  return usage(`${path} exists already or cannot be written; nothing was overwritten.`)
}
