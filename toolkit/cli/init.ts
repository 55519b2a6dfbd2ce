/** The output of `init`. @module */

import { isAbsolute, join, relative } from 'node:path'
import { RPC_VARIABLE } from '../../kms/network/providers.ts'
import { shellWord } from '../../sdk/node/shell.ts'
import type { Io } from '../io.ts'
import { readNetwork } from '../network/open.ts'
import { initApp } from '../release/init/app.ts'
import type { InitAppOptions } from '../release/init/flags.ts'
import { DEFAULT_ENV_FILE } from '../release/prepare/deployment.ts'
import { describeSigner, findDefaultSigner } from './default-signer.ts'

export async function init(io: Io, folder: string, options: InitAppOptions): Promise<void> {
  // `initApp` reports an unreadable network file, and standard input can be read only once.
  const network =
    options.network === '-'
      ? undefined
      : await readNetwork(io, options.network).catch(() => undefined)
  const isNew = options.appId === undefined
  const signing = {
    ...options,
    ...(isNew && network && (await findDefaultSigner(io, options, network.masterPublicKey))),
  }
  const { manifest, ...result } = await initApp(io, folder, signing)
  const signer = isNew && (await describeSigner(signing))
  if (signer) io.err(`The ${signer} will own the app, and sign its releases.`)
  if (options.json) return io.out(JSON.stringify(result, null, 2))
  if (options.image !== undefined || manifest !== undefined) {
    const names = await io.listFolder(folder).catch(() => undefined)
    const hasEnv = options.image !== undefined && names?.includes(DEFAULT_ENV_FILE)
    const envFile = hasEnv ? join(folder, DEFAULT_ENV_FILE) : manifest?.envFile
    const flags = [
      ...(envFile === undefined ? [] : [` --env-file ${shellWord(relative(folder, envFile))}`]),
      ...(manifest?.imageFlags ?? []).map((image) => ` --image ${image}`),
    ]
    return io.out(`Wrote ${result.files.join(', ')} for app ${result.app}.
Next${folder === '.' ? '' : `, in ${folder}`}:
  eigenx-tee deploy${flags.join('')}${formatSigner(options, folder)}`)
  }
  const release = join(folder, 'release/')
  io.out(`Wrote ${result.files.join(' and ')} for app ${result.app}. Next:
  eigenx-tee release prepare pod.yaml --config ${shellWord(result.files[0] ?? '')} --out ${shellWord(release)}
  eigenx-tee release publish ${shellWord(release)}${formatSigner(options, '.')}`)
  io.err(`Publishing needs --rpc-url or ${RPC_VARIABLE}.`)
}

/** The signer's flags again, for a command that runs in `folder`. A Web3Signer's URL may hold a password. */
function formatSigner(
  { from, web3signer, web3signerKey = '', keyFile }: InitAppOptions,
  folder: string,
): string {
  if (from !== undefined) return ` --from ${shellWord(from)}`
  if (web3signer !== undefined)
    return ` --web3signer URL --web3signer-key ${shellWord(web3signerKey)}`
  if (keyFile === undefined) return ''
  return ` --key-file ${shellWord(isAbsolute(keyFile) ? keyFile : relative(folder, keyFile))}`
}
