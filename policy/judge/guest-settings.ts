/** Reads settings from the TOML files of a guest's initdata. @module */
import { parse as parseToml, type TomlTable } from 'smol-toml'
import { isTable, measureToml } from '../initdata/toml-structure.ts'
import type { Initdata } from '../types.ts'

/** Room for certificates; the settings themselves are few. */
const MAX_FILE = 64 * 1024
const MAX_SEPARATORS = 1024

export function tryParseSettings(text: string): TomlTable | undefined {
  if (text.length > MAX_FILE || measureToml(text).separators > MAX_SEPARATORS) return undefined
  try {
    return parseToml(text, { maxDepth: 8 })
  } catch {
    return undefined
  }
}

/** Whether the CDH has a key broker. If so, it unseals every sealed value that it is given. */
export function opensSecrets(data: Initdata['data']): boolean {
  const kbc = tryParseSettings(data['cdh.toml'] ?? '')?.kbc
  return isTable(kbc) && kbc.name !== 'offline_fs_kbc' && kbc.url !== ''
}

/** @returns The loopback port of the CDH's key broker, if it has one. */
export function brokerPort(data: Initdata['data']): number | undefined {
  const kbc = tryParseSettings(data['cdh.toml'] ?? '')?.kbc
  const url = isTable(kbc) && typeof kbc.url === 'string' ? kbc.url : ''
  const port = Number(/^http:\/\/127\.0\.0\.1:([0-9]{1,5})$/.exec(url)?.[1])
  return port > 0 && port < 65_536 ? port : undefined
}
