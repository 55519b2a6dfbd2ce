/** Which RPC providers a command uses. Errors quote no URL, because it may hold an API key. @module */

import * as z from 'zod'
import { tryJson } from '../../sdk/bytes.ts'
import { ACCESS_HINT, type Fault, isAccessFault } from '../../sdk/chain/provider.ts'
import { readEnvironment } from '../../sdk/environment.ts'
import { EigenxError, refusalAsNothing } from '../../sdk/errors.ts'
import { requestBytes } from '../../sdk/http/node-http.ts'
import { isSecureUrl } from '../../sdk/loopback.ts'
import { usage } from '../errors.ts'

export const RPC_VARIABLE = 'EIGENX_RPC_URLS'
export const MAX_PROVIDERS = 16
const ChainIdResponse = z.object({ result: z.string().regex(/^0x[0-9a-f]{1,13}$/i) })

/** `--rpc-url`, else `EIGENX_RPC_URLS`; empty without both. @throws EigenxError CONFIG_INVALID */
export function givenRpcUrls(flags: readonly string[] | undefined): string[] {
  const urls = [...new Set(flags ?? readEnvironment(RPC_VARIABLE)?.match(/[^\s,]+/g))]
  if (urls.length <= MAX_PROVIDERS && urls.every((url) => URL.canParse(url) && isSecureUrl(url)))
    return urls
  const source = flags ? '--rpc-url' : RPC_VARIABLE
  throw usage(`${source}: expected up to ${MAX_PROVIDERS} https URLs (http on loopback)`, source)
}

/** Providers put API keys into the path, the query or the credentials of a URL. */
export const arePublic = (urls: readonly string[]): boolean =>
  urls.every((url) => new URL(url).href === `${new URL(url).origin}/`)

/** @throws EigenxError CHAIN_UNAVAILABLE; CONFIG_INVALID if they serve different chains */
export async function readChainId(rpcUrls: readonly string[]): Promise<number> {
  const statuses = new Set<number>()
  const request = async (url: string, index: number): Promise<number[]> => {
    const response = await requestBytes({
      method: 'POST',
      url,
      headers: { 'content-type': 'application/json' },
      body: JSON.stringify({ jsonrpc: '2.0', id: 1, method: 'eth_chainId', params: [] }),
      timeoutMs: 10_000,
      maxBytes: 4096,
      peer: `RPC provider ${index + 1}`,
    }).catch(refusalAsNothing())
    if (response !== undefined && response.status !== 200) statuses.add(response.status)
    const { data } = ChainIdResponse.safeParse(response && tryJson(response.body))
    return data === undefined ? [] : [Number(data.result)]
  }
  const ids = [...new Set((await Promise.all(rpcUrls.map(request))).flat())]
  if (ids.length > 1) throw usage(`The RPC providers serve different chains: ${ids.join(', ')}.`)
  if (ids[0] !== undefined) return ids[0]
  const faults = [...statuses].sort().map((status): Fault => `status ${status}`)
  throw new EigenxError(
    'CHAIN_UNAVAILABLE',
    `No RPC provider responded to eth_chainId${faults.length > 0 ? ` (${faults.join(', ')})` : ''}`,
    { needed: 1, got: 0 },
    faults.some(isAccessFault) ? { hint: ACCESS_HINT } : {},
  )
}
