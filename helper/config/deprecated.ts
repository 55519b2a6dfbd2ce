/** Deprecated spellings in eigenx.toml, rewritten to the current ones before validation. @module */
import { isRecord } from '../../sdk/bytes.ts'

type Table = Record<string, unknown>

/** Accepted at the top level even though the document has an `[operators]` table. */
const OPERATOR_KEYS: readonly string[] = [
  'operator_set_id',
  'allocation_manager',
  'key_registrar',
  'epoch_log',
  'master_public_key',
]

/** A setting that is given in both spellings stays as it is, and validation rejects it. */
export function upgradeDeprecatedKeys(parsed: Table): { document: Table; warnings: string[] } {
  const document = { ...parsed }
  const warnings: string[] = []
  if (isRecord(document.chain)) {
    const chain = { ...document.chain }
    const table = chain.rpc_url === undefined ? document : chain
    if (chain.rpc_urls === undefined && table.rpc_url !== undefined) {
      chain.rpc_urls = [table.rpc_url]
      delete table.rpc_url
      warnings.push('rpc_url is deprecated: write rpc_urls = ["…"] under [chain]')
    }
    if (document.chain_id === chain.chain_id) delete document.chain_id
    document.chain = chain
  }
  if (isRecord(document.operators)) {
    const operators = { ...document.operators }
    for (const key of OPERATOR_KEYS) {
      if (document[key] === undefined || operators[key] !== undefined) continue
      operators[key] = document[key]
      delete document[key]
      warnings.push(`${key} at the top level is deprecated: move it under [operators]`)
    }
    document.operators = operators
  }
  return { document, warnings }
}
