/** Reads the attestation policy that another operator publishes. It is unsigned and untrusted. @module */
import * as z from 'zod'
import { refusalAsNothing } from '../../sdk/errors.ts'
import { type HttpExchange, requestBytes } from '../../sdk/http/node-http.ts'
import { POLICY_PATH, PublishedPolicy } from '../config/published-policy.ts'
import { readPeerJson } from './json.ts'
import { createNonce, type Peer } from './probe.ts'

const TIMEOUT_MS = 5_000
/** Twice the size of an operator.toml. */
const MAX_POLICY_BYTES = 512 * 1024
/** An operator.toml has room for about 2,400 guests, of seven values each. */
const MAX_POLICY_VALUES = 20_000

/** @returns `undefined` if the operator is unreachable, is older than 0.4.0, or sends anything else. */
export async function fetchPolicy(
  { address, socket }: Peer,
  signal?: AbortSignal,
  exchange: HttpExchange = requestBytes,
): Promise<PublishedPolicy | undefined> {
  const response = await exchange({
    method: 'GET',
    url: `${socket}${POLICY_PATH}?nonce=${createNonce()}`,
    timeoutMs: TIMEOUT_MS,
    maxBytes: MAX_POLICY_BYTES,
    peer: `operator ${address}`,
    signal,
  }).catch(refusalAsNothing())
  const json = response?.status === 200 ? readPeerJson(response.body, MAX_POLICY_VALUES) : undefined
  if (Object(json).operator !== address.toLowerCase()) return undefined
  return z.validate(PublishedPolicy, json) ? PublishedPolicy.parse(json) : undefined
}
