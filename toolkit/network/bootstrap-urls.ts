/**
 * `bootstrap_urls` of a network file: the network's permanent URLs, then the operators' URLs.
 * `operator_urls` lists the latter, which each update replaces. Pure.
 * @module
 */
import { MAX_BOOTSTRAP_URLS, type Table } from '../../kms/network/file.ts'

type Listed = Record<'bootstrap_urls' | 'operator_urls', readonly string[] | undefined>

const listed = (document: Table): Listed => Object(document.network)

/** Makes these URLs permanent, including one that an operator has registered. */
export function addLastingUrls(document: Table, urls: readonly string[]): Table {
  const { bootstrap_urls: all, operator_urls: operators } = listed(document)
  // Without `operator_urls`, only the chain can show which URLs are the operators'.
  if (all && !operators) return { bootstrap_urls: [...new Set([...urls, ...all])] }
  return combine([...lastingUrls(document), ...urls], operators ?? [])
}

/**
 * In a file without `operator_urls`, a former operator's URL is indistinguishable from a permanent
 * one, and is kept.
 */
export function replaceOperatorUrls(document: Table, current: readonly string[]): Table {
  return combine(lastingUrls(document, current), current)
}

export function lastingUrls(document: Table, current: readonly string[] = []): string[] {
  const { bootstrap_urls: all = [], operator_urls: operators = current } = listed(document)
  return all.filter((url) => !operators.includes(url))
}

function combine(lasting: readonly string[], operators: readonly string[]): Table {
  const names = [...new Set(lasting)]
  const room = Math.max(0, MAX_BOOTSTRAP_URLS - names.length)
  const others = operators.filter((url) => !names.includes(url)).slice(0, room)
  return { bootstrap_urls: [...names, ...others], operator_urls: others }
}
