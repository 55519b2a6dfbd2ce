/** The output of `init`. @module */
import { isAbsolute, join, relative } from 'node:path'
import { RPC_VARIABLE } from '../../kms/network/providers.ts'
import { shellWord } from '../../sdk/node/shell.ts'
import type { Io } from '../io.ts'
import { DEFAULT_ENV_FILE } from '../release/prepare/deployment.ts'
import { type InitAppOptions, initApp } from '../release/prepare/init-app.ts'

export async function init(io: Io, folder: string, options: InitAppOptions): Promise<void> {
  const result = await initApp(io, folder, options)
  if (options.json) return io.out(JSON.stringify(result, null, 2))
  if (options.image !== undefined) {
    const { keyFile } = options
    const key = keyFile && (isAbsolute(keyFile) ? keyFile : relative(folder, keyFile))
    const names = await io.listFolder(folder).catch(() => undefined)
    const env = names?.includes(DEFAULT_ENV_FILE) ? ` --env-file ${DEFAULT_ENV_FILE}` : ''
    return io.out(`Wrote ${result.files.join(', ')} for app ${result.app}.
Next${folder === '.' ? '' : `, in ${folder}`}:
  eigenx-tee deploy${env}${key ? ` --key-file ${shellWord(key)}` : ''}`)
  }
  const release = join(folder, 'release/')
  io.out(`Wrote ${result.files.join(' and ')} for app ${result.app}. Next:
  eigenx-tee release prepare pod.yaml --config ${shellWord(result.files[0] ?? '')} --out ${shellWord(release)}
  eigenx-tee release publish ${shellWord(release)}`)
  io.err(`Publishing needs --rpc-url or ${RPC_VARIABLE}.`)
}
