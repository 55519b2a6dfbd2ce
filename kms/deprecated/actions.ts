/** What `kms join` and `kms config diff` do. @module */
import { EigenxError } from '../../sdk/errors.ts'
import { readTextFileBounded } from '../../sdk/node/files.ts'
import { withChain } from '../commands/with-chain.ts'
import { loadKmsConfig } from '../config/load.ts'
import { MAX_CONFIG_BYTES, parseKmsConfig } from '../config/operator-toml.ts'
import { asWritten } from '../config/published-policy.ts'
import { readOperatorKeys } from '../custody/signer.ts'
import { checkJoin } from '../membership/membership.ts'
import { diffConfigs } from './config-diff.ts'

/** The membership checks of `kms doctor`. @throws KEY_NOT_READY until the operator holds a share */
export async function showJoin(file: string, print: (line: string) => void): Promise<void> {
  const config = await loadKmsConfig(file)
  const keys = await readOperatorKeys(config.operator)
  const steps = await withChain(config, (deps) =>
    checkJoin(deps, keys, { publicUrl: config.listen.publicUrl }),
  )
  for (const { done, text } of steps) print(`${done ? 'yes' : 'no '}  ${text}`)
  if (steps.some(({ done }) => !done))
    throw new EigenxError('KEY_NOT_READY', 'This operator has not joined yet.', {})
}

const TITLES = { more: 'Accepts more:', less: 'Accepts less:', other: 'Changes otherwise:' }

/** @throws CONFIG_INVALID */
export async function showConfigDiff(old: string, next: string, json: boolean): Promise<string> {
  const changes = diffConfigs(await readSettings(old), await readSettings(next))
  if (json) return JSON.stringify(changes, null, 2)
  const lines = Object.entries(TITLES).flatMap(([effect, title]) => {
    const found = changes.filter((change) => change.effect === effect)
    return found.length === 0 ? [] : [title, ...found.map(({ path, text }) => `  ${path}: ${text}`)]
  })
  return lines.join('\n') || 'No change.'
}

/** With defaults, and with paths as written: the two files may be in different folders. */
async function readSettings(file: string): Promise<unknown> {
  // Its errors name the file.
  await loadKmsConfig(file)
  const limit = { field: 'operator.toml', maxBytes: MAX_CONFIG_BYTES }
  const { warnings: _, ...settings } = parseKmsConfig(await readTextFileBounded(file, limit))
  return asWritten(settings)
}
