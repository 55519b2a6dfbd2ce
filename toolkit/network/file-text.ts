/**
 * The text of a network file. Version 0.2.0 refuses a file with a key that it does not know, so
 * `network.operator_urls`, which only the `network` commands need, is written as a comment. A file
 * of 0.3 has it as a key. Pure.
 * @module
 */
import * as z from 'zod'
import {
  checkNetwork,
  formatNetwork,
  MAX_BOOTSTRAP_URLS,
  mergeTables,
  NETWORK_FILE,
  type Network,
  parseTable,
  type Table,
} from '../../kms/network/file.ts'
import { tryJson } from '../../sdk/bytes.ts'
import { configInvalid } from '../../sdk/errors.ts'

const KEY = /^operator_urls = /m
const COMMENT = '# Keep this line. "network update" replaces only these of the URLs: '
const Urls = z.array(z.string().max(2048)).max(MAX_BOOTSTRAP_URLS)

export const formatNetworkFile = (network: Network): string =>
  formatNetwork(network).replace(KEY, COMMENT)

/** The text to write. @throws EigenxError CONFIG_INVALID if no command could read the file again */
export function formatWithinLimit(network: Network, path: string): string {
  const text = formatNetworkFile(network)
  if (Buffer.byteLength(text) <= NETWORK_FILE.maxBytes) return text
  throw configInvalid(path, `${path} would be larger than ${NETWORK_FILE.maxBytes / 1024} KiB`, {
    hint: 'List fewer measurements, and delete the entries of expired guests.',
  })
}

/** Without a readable comment, no URL counts as an operator's. @throws EigenxError CONFIG_INVALID */
export function parseNetworkFile(text: string, path: string): Network {
  const table = parseTable(text, path)
  const line = text.split('\n').find((one) => one.trimStart().startsWith(COMMENT))
  const { data } = Urls.safeParse(tryJson(line?.trim().slice(COMMENT.length) ?? ''))
  const written = checkNetwork(table, path)
  if (data === undefined || hasOperatorUrlsKey(table)) return written
  return checkNetwork(mergeTables(table, { network: { operator_urls: data } }), path)
}

/** Whether the file has to be rewritten for this network. Otherwise its comments and layout stay. */
export const isOutdated = (text: string, network: Network, path: string): boolean =>
  hasOperatorUrlsKey(parseTable(text, path)) ||
  formatNetworkFile(parseNetworkFile(text, path)) !== formatNetworkFile(network)

const hasOperatorUrlsKey = (table: Table): boolean => 'operator_urls' in Object(table.network)
