import { describe, expect, it } from 'vitest'
import type { AuditedDecision } from '../../../kms/audit/audit-log.ts'
import { createAuditVerifier, readLogLine, toOtlp } from '../../../kms/audit/check.ts'
import { auditHeadsList, olderAuditHeadsList } from '../../../kms/epoch/receive/audit-heads.ts'
import { auditHeadsHandler } from '../../../kms/http/audit.ts'
import { tryJson, utf8ToBytes } from '../../../sdk/bytes.ts'
import { readReceipt } from '../../../sdk/node/receipt.ts'
import { parseAuditHead } from '../../../sdk/protocol/audit.ts'
import { createMemoryMedium, openMemoryStore } from '../../kit/memory-store.ts'
import { APP, DOMAIN, TEST_TIME } from '../kit.ts'
import { captureLog, infoOf, OPERATOR, openBook, sign } from './kit.ts'

const DECISION: AuditedDecision = {
  requestId: 'request-1',
  caller: '127.0.0.1',
  route: 'secrets',
  app: APP,
  method: 'eigenx-snp',
  verdict: 'granted',
  status: 200,
  marks: ['digest-only'],
  release: { image: `sha256:${'11'.repeat(32)}`, block: '5' },
  machine: 'ab'.repeat(64),
  recipient: `0x${'0c'.repeat(32)}`,
  checks: Array.from({ length: 40 }, (_, i) => ({
    name: `snp.check-${i}`,
    result: 'passed' as const,
    inputs: { value: 'f'.repeat(200) },
    source: 'a specification',
  })),
  findings: [],
  durationMs: 3,
}
const REFUSAL: AuditedDecision = {
  ...DECISION,
  verdict: 'refused',
  status: 401,
  code: 'EVIDENCE_INVALID',
}

/** The line's record after any detour of it as JSON. */
const recordsIn = (lines: readonly string[]) => lines.flatMap((line) => readLogLine(line) ?? [])

function problemsOf(lines: readonly string[]): readonly string[] {
  const check = createAuditVerifier(OPERATOR)
  for (const record of recordsIn(lines)) check.add(record)
  return check.end(new Map()).problems
}

describe('the audit log', () => {
  it('writes a compact record, and every check at level debug', async () => {
    const quiet = captureLog()
    ;(await openBook({ log: quiet.log })).write(DECISION)
    const line = quiet.lines.at(-1) ?? ''
    expect(line.length).toBeLessThan(1500)
    expect(line).not.toContain('snp.check')
    const loud = captureLog('debug')
    ;(await openBook({ log: loud.log })).write(DECISION)
    expect(loud.lines.at(-1)).toContain('snp.check-39')
  })

  it('names the failed checks, and truncates client input', async () => {
    const { log, lines } = captureLog('error')
    const book = await openBook({ log })
    book.write({
      ...REFUSAL,
      app: 'a'.repeat(100_000),
      method: 'm'.repeat(100_000),
      checks: [
        ...DECISION.checks,
        { name: 'x', result: 'failed', inputs: { a: 'b' }, source: 's' },
      ],
      findings: [{ code: 'X', severity: 'refuse', path: 'p'.repeat(10_000), message: 'm' }],
    })
    // A decision is on record however quiet the log is.
    expect(lines.join('').length).toBeLessThan(2500)
    expect(JSON.parse(lines.at(-1) ?? '')).toMatchObject({
      event: 'audit',
      level: 'warn',
      record: { verdict: 'refused', failed: [{ name: 'x' }], findings: [{ code: 'X' }] },
    })
  })

  it('continues after a restart, and from the stored end after a crash', async () => {
    const medium = createMemoryMedium()
    const { log, lines } = captureLog()
    const first = await openBook({ medium, log })
    first.write(DECISION)
    first.write(REFUSAL)
    await first.close()
    const second = await openBook({ medium, log })
    second.write(DECISION)
    expect(problemsOf(lines)).toEqual([])
    expect(recordsIn(lines).map(({ place }) => place)).toEqual([1, 2, 3])
    const third = await openBook({ medium, log })
    third.write(REFUSAL)
    expect(problemsOf(lines)).toEqual(['record 3 is written anew after a crash'])
  })

  it('records grants while the store fails, and stores the pending receipts later', async () => {
    const medium = createMemoryMedium()
    let isFull = false
    const store = openMemoryStore(medium, () => {
      if (isFull) throw new Error('ENOSPC')
    })
    const book = await openBook({ store })
    isFull = true
    expect(book.write(DECISION)).toBeDefined()
    await expect(book.grantsOf(APP)).rejects.toThrow('ENOSPC')
    expect(book.failedStep()).toBe('stored')
    isFull = false
    expect(book.write(DECISION)).toBeDefined()
    expect(await book.grantsOf(APP)).toHaveLength(2)
    expect(book.failedStep()).toBeUndefined()
  })

  it('serves a peer’s newest and older audit heads as separate lists', async () => {
    const store = openMemoryStore(createMemoryMedium())
    await store.commit([
      { type: 'append', list: auditHeadsList(OPERATOR), bytes: Uint8Array.of(1) },
      { type: 'append', list: olderAuditHeadsList(OPERATOR), bytes: Uint8Array.of(2) },
    ])
    const handler = auditHeadsHandler({ audit: await openBook({ store }) })
    const heads = async (older?: string) => {
      const context = { req: { param: () => OPERATOR, query: () => older }, get: () => '' }
      return JSON.parse(String((await handler(context as never, {} as never)).body))
    }
    expect([await heads(), await heads('1')]).toEqual([{ heads: ['AQ=='] }, { heads: ['Ag=='] }])
  })

  it('issues no receipt until the operator’s key has signed a head', async () => {
    let isDown = true
    const signer = {
      operator: OPERATOR,
      sign: async (statement: Uint8Array) => {
        if (isDown) throw new Error('the signing service is down')
        return sign(statement)
      },
    }
    const book = await openBook({ signer })
    expect(book.write(DECISION)).toBeUndefined()
    isDown = false
    await book.publishHead()
    expect(book.write(DECISION)).toBeDefined()
  })

  it('is signed once an hour if it has grown, and its head is resent to unreachable peers', async () => {
    let now = TEST_TIME * 1000
    const heads: number[] = []
    const operators = [infoOf(), infoOf(`0x${'02'.repeat(20)}`)]
    let isAway = true
    const push = async (_: unknown, bytes: Uint8Array) => {
      if (isAway) throw new Error('away')
      heads.push(parseAuditHead(bytes).records)
      return heads.length === 1 ? ('later' as const) : ('accepted' as const)
    }
    const book = await openBook({ clock: () => now, peers: { push }, operators })
    expect(heads).toEqual([])
    isAway = false
    book.write(DECISION)
    for (const minutes of [1, 1, 9, 1, 60, 60]) {
      now += 60_000 * minutes
      await book.publishHead()
      await Promise.resolve()
    }
    // An accepted head is repeated after ten minutes.
    expect(heads).toEqual([0, 0, 0, 1, 1])
  })
})

describe('a receipt', () => {
  it('is the operator’s signed statement of one grant', async () => {
    const book = await openBook()
    book.write(REFUSAL)
    const receipt = book.write(DECISION)
    if (receipt === undefined) throw new Error('no receipt')
    const { release, machine, recipient } = DECISION
    expect(readReceipt(DOMAIN, infoOf(), receipt)).toMatchObject({
      ...{ place: 2, app: APP, operator: OPERATOR, release, machine, recipient },
      time: new Date(TEST_TIME * 1000).toISOString(),
    })
    const listed = (await book.grantsOf(APP)).map(tryJson)
    expect(listed).toMatchObject([{ record: receipt.record }])
    const { record, proof } = receipt
    const flipped = (at: number) => proof.map((byte, i) => (i === at ? byte ^ 1 : byte))
    const lies = {
      'another record': { record: record.replace('"place":2', '"place":3'), proof },
      'another signature': { record, proof: flipped(5) },
      'another key': { record, proof: flipped(64 + 70) },
      'a signature of nobody': { record, proof: flipped(proof.length - 20) },
      'half a proof': { record, proof: proof.subarray(0, 100) },
      'no proof': { record, proof: new Uint8Array() },
      'a long one': { record, proof: new Uint8Array(100_000) },
      garbage: { record: '{', proof: utf8ToBytes(record) },
    }
    for (const [name, lie] of Object.entries(lies))
      expect([name, readReceipt(DOMAIN, infoOf(), lie)]).toEqual([name, undefined])
    expect(readReceipt(DOMAIN, infoOf(`0x${'02'.repeat(20)}`), receipt)).toBeUndefined()
    expect(readReceipt({ ...DOMAIN, chainId: 1 }, infoOf(), receipt)).toBeUndefined()
  })
})

describe('a stored audit log', () => {
  async function writeLog(count = 6) {
    const { log, lines } = captureLog()
    const book = await openBook({ log })
    for (let i = 0; i < count; i++) book.write(i % 2 === 0 ? DECISION : REFUSAL)
    return lines.filter((line) => line.includes('"audit"'))
  }

  const wrapped: [string, (line: string) => string][] = [
    ['as it was written', (line) => line],
    ['by Docker', (log) => JSON.stringify({ log: `${log}\n`, stream: 'stdout', time: '2026' })],
    ['by containerd', (line) => `2026-12-18T03:00:00.123456789Z stdout F ${line}`],
    ['by journald', (MESSAGE) => JSON.stringify({ __CURSOR: 's=1', MESSAGE, _PID: '7' })],
    ['by kubectl logs', (line) => `[pod/kms-0/kms] ${line}`],
    [
      'by a collector that sorts and adds fields',
      (line) => {
        const { record, ...rest } = JSON.parse(line)
        const sorted = Object.fromEntries(Object.entries(record).sort().reverse())
        return JSON.stringify({ host: 'a', ...rest, record: sorted })
      },
    ],
    ['by kms audit export', (line) => JSON.stringify(readLogLine(line))],
  ]
  it.each(wrapped)('verifies %s, with other lines in between and duplicates', async (_, wrap) => {
    const lines = (await writeLog()).map(wrap)
    const noise = ['', 'Started.', '{"event":"listening"}', '{"log":7}', '[]', '{"record":{}}']
    const stored = [...lines.slice(0, 4), ...lines.slice(2, 4), ...noise, ...lines.slice(4)]
    expect(recordsIn(stored)).toHaveLength(8)
    expect(problemsOf(stored)).toEqual([])
  })

  it('exports as OpenTelemetry logs', async () => {
    const [record] = recordsIn(await writeLog(1))
    if (record === undefined) throw new Error('no record')
    const { resourceLogs } = JSON.parse(toOtlp(record))
    const [logged] = resourceLogs[0].scopeLogs[0].logRecords
    expect(JSON.parse(logged.body.stringValue)).toEqual(record)
    expect(Number(logged.timeUnixNano) / 1e6).toBe(Date.parse(record.time))
  })

  const tampered: [string, (lines: string[]) => string[], string[]][] = [
    ['that begins later, after a rotation', (lines) => lines.slice(2), []],
    [
      'with a changed record',
      (l) => l.with(2, (l[2] ?? '').replace('127.0.0.1', '10.0.0.1')),
      ['record 3 was changed'],
    ],
    ['without a record', (l) => l.toSpliced(2, 1), ['record 3 is missing']],
    ['without several', (l) => l.toSpliced(1, 3), ['records 2 to 4 are missing']],
    [
      'in another order',
      (l) => [...l.slice(0, 2), ...l.slice(3, 4), ...l.slice(2, 3), ...l.slice(4)],
      ['record 3 is missing', 'record 3 is out of order'],
    ],
  ]
  it.each(tampered)('verification of %s', async (_, tamper, problems) => {
    expect(problemsOf(tamper(await writeLog()))).toEqual(problems)
  })

  it('cannot be truncated or rewritten, because peers hold its signed heads', async () => {
    const lines = await writeLog()
    const heads = recordsIn(lines).map(({ place, previous }) => ({
      ...{ operator: OPERATOR, records: place - 1, hash: previous as `0x${string}` },
      ...{ receiptKey: previous as `0x${string}`, signedAt: 0, signature: new Uint8Array() },
    }))
    const judge = (stored: readonly string[]) => {
      const check = createAuditVerifier(OPERATOR)
      for (const record of recordsIn(stored)) check.add(record)
      return check.end(new Map([['operator 2', heads]]))
    }
    expect(judge(lines)).toEqual({ first: 1, last: 6, vouched: 5, problems: [] })
    expect(judge(lines.slice(0, 3)).problems).toContain(
      'records 4 to 5 are missing at the end: operator 2 knows of more',
    )
    // Whoever has the operator's disk can write a log that fits together.
    const other = (await writeLog(8)).map((line) => line.replace('request-1', 'request-2'))
    expect(judge(other).problems.length).toBeGreaterThan(0)
    const { log, lines: anew } = captureLog()
    const book = await openBook({ log })
    for (let i = 0; i < 8; i++) book.write(REFUSAL)
    expect(problemsOf(anew)).toEqual([])
    expect(judge(anew).problems).toContain(
      'record 5 is not the one that the operator signed for operator 2',
    )
  })
})
