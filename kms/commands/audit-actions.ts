/** What `kms audit` does. Loaded only when it runs. @module */
import * as z from 'zod'
import { lowerHex, parseAnyBase64, toBase64, tryJson } from '../../sdk/bytes.ts'
import { EigenxError } from '../../sdk/errors.ts'
import { requestBytes } from '../../sdk/http/node-http.ts'
import { canonicalJson } from '../../sdk/json.ts'
import { print } from '../../sdk/node/terminal.ts'
import {
  type AuditHead,
  encodeAuditHead,
  isAuditHeadOf,
  parseAuditHead,
} from '../../sdk/protocol/audit.ts'
import { operatorsByAddress } from '../../sdk/protocol/terms.ts'
import {
  type AuditResult,
  createAuditVerifier,
  OWN_LOG,
  readHeadLine,
  readLogLine,
  toOtlp,
} from '../audit/check.ts'
import { logLines } from '../audit/log-files.ts'
import { loadKmsConfig } from '../config/load.ts'
import { withChain } from './with-chain.ts'

const MAX_HEADS_BYTES = 1_048_576
const Heads = z.object({ heads: z.array(z.string()) })

/** @throws EigenxError AUDIT_LOG_BROKEN */
export async function verifyLog(files: readonly string[], configFile: string): Promise<string> {
  const config = await loadKmsConfig(configFile)
  const operator = lowerHex(config.operator.address)
  const check = createAuditVerifier(operator, config.store.url !== undefined)
  const logged: AuditHead[] = []
  for await (const line of logLines(files)) {
    const [record, head] = [readLogLine(line), readHeadLine(line)]
    if (record !== undefined) check.add(record)
    if (head !== undefined) logged.push(head)
  }
  return withChain(config, async ({ membership, domain }) => {
    const others = new Map(operatorsByAddress((await membership.current()).operators))
    const self = others.get(operator)
    others.delete(operator)
    const isSigned = (head: AuditHead): boolean =>
      self !== undefined && isAuditHeadOf(domain, self, head)
    const witnessed = new Map<string, readonly AuditHead[]>()
    for (const [witness, { socket }] of others) {
      const url = `${socket}/v2/audit-heads/${operator}`
      // In this order, a head that moves to the older ones meanwhile is not missed.
      const heads = await fetchHeads([url, `${url}?older=1`], config.limits.peerTimeoutMs).catch(
        () => undefined,
      )
      if (heads !== undefined) witnessed.set(witness, heads.filter(isSigned))
    }
    const coverage = `${witnessed.size} of ${others.size} other operators responded`
    const isWitnessed = self !== undefined && witnessed.size > 0
    const result = check.end(witnessed.set(OWN_LOG, logged.filter(isSigned)))
    const problems = [...result.problems]
    if (result.last === 0 && !isWitnessed)
      problems.push('the log has no records, and no peer can confirm that there were none')
    if (problems.length === 0) return describeResult(result, coverage)
    print(problems.join('\n'))
    throw new EigenxError('AUDIT_LOG_BROKEN', `The audit log is not intact; ${coverage}.`, {})
  })
}

function describeResult(
  { first, last, vouched, unchecked }: AuditResult,
  coverage: string,
): string {
  const verdict =
    last === 0
      ? `The log has no records, and no signed head covers any; ${coverage}.`
      : `Records ${first} to ${last} are intact, and signed up to ${vouched}; ${coverage}.`
  const newest = unchecked?.reduce((a, b) => (b.signedAt > a.signedAt ? b : a))
  if (newest === undefined) return verdict
  return `${verdict}
Not checked: this operator also signed the log of another replica or store (${newest.records} records at ${new Date(1000 * newest.signedAt).toISOString()}). Verify those files too.`
}

/** Operators up to version 0.3 ignore the query, and return the same heads twice. */
async function fetchHeads(
  urls: readonly string[],
  timeoutMs: number,
): Promise<readonly AuditHead[]> {
  const heads: AuditHead[] = []
  for (const url of urls) heads.push(...(await fetchList(url, timeoutMs)))
  const byContent = heads.map((head): [string, AuditHead] => [
    toBase64(encodeAuditHead(head)),
    head,
  ])
  return [...new Map(byContent).values()].sort((a, b) => a.signedAt - b.signedAt)
}

async function fetchList(url: string, timeoutMs: number): Promise<readonly AuditHead[]> {
  const peer = 'another operator'
  const request = { method: 'GET', url, timeoutMs, maxBytes: MAX_HEADS_BYTES, peer } as const
  const { body } = await requestBytes(request)
  const { heads } = Heads.parse(tryJson(body))
  return heads.map((text) => parseAuditHead(parseAnyBase64(text) ?? new Uint8Array()))
}

export async function exportLog(files: readonly string[], otlp: boolean): Promise<void> {
  for await (const line of logLines(files)) {
    const record = readLogLine(line)
    if (record !== undefined) print((otlp ? toOtlp : canonicalJson)(record))
  }
}
