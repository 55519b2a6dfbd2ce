/** Reads what commands show of an operator's full status report. It is unsigned and untrusted. @module */
import type * as z from 'zod'
import { tryJson } from '../../sdk/bytes.ts'
import { refusalAsNothing } from '../../sdk/errors.ts'
import { requestBytes } from '../../sdk/http/node-http.ts'
import { StatusReport } from '../telemetry/report.ts'
import { createNonce, MAX_REPORT_BYTES, type Peer } from './probe.ts'

const TIMEOUT_MS = 5_000

const Health = StatusReport.pick({
  operator: true,
  finality: true,
  appController: true,
  collateral: true,
  memberListHash: true,
  dependencies: true,
  proxy: true,
})
export type Health = z.output<typeof Health>

/** @returns `undefined` if the operator is unreachable, or sends anything else. */
export async function fetchHealth({ address, socket }: Peer): Promise<Health | undefined> {
  const response = await requestBytes({
    method: 'GET',
    url: `${socket}/health/ready?nonce=${createNonce()}`,
    timeoutMs: TIMEOUT_MS,
    maxBytes: MAX_REPORT_BYTES,
    peer: `operator ${address}`,
  }).catch(refusalAsNothing())
  const { data } = Health.safeParse(response && tryJson(response.body))
  return data?.operator === address.toLowerCase() ? data : undefined
}
