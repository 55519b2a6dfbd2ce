import { readFileSync } from 'node:fs'
import { describe, expect, it } from 'vitest'
import type { PeerPort } from '../../../kms/epoch/ports.ts'
import { countPeerCalls } from '../../../kms/peer/counted.ts'
import { createMetricsApp } from '../../../kms/start/metrics.ts'
import { createMetrics, type Metrics } from '../../../kms/telemetry/metrics.ts'
import type { StatusReport } from '../../../kms/telemetry/report.ts'
import type { OperatorInfo } from '../../../sdk/chain/types.ts'
import { EigenxError } from '../../../sdk/errors.ts'
import { APP, KEY_VERSION, makeBody } from '../kit.ts'
import { makeWorld, post, WIDE_LIMITS } from '../world.ts'
import { REPORT, sourcesOf } from './sources.ts'

const UNKNOWN: StatusReport = {
  ...REPORT,
  status: 'waiting',
  keyVersion: null,
  epoch: null,
  threshold: null,
  participants: null,
  shareHeld: false,
  finality: null,
  protocol: null,
  money: null,
}

const makeMetrics = (): { metrics: Metrics } => ({ metrics: createMetrics() })

const linesOf = async (metrics: Metrics, sources = sourcesOf()) =>
  (await metrics.render(sources)).split('\n').filter((line) => line.startsWith('eigenx_tee_'))

const peer = (byte: string): OperatorInfo => ({
  address: `0x${byte.repeat(20)}`,
  socket: 'http://127.0.0.1:1',
  signingKey: { curve: 'ecdsa', address: `0x${byte.repeat(20)}` },
})

describe('the operator’s gauges', () => {
  it('have their unit in their name', async () => {
    expect(await linesOf(makeMetrics().metrics)).toEqual(
      expect.arrayContaining([
        'eigenx_tee_ready 1',
        'eigenx_tee_uptime_seconds 60',
        `eigenx_tee_key_version_timestamp_seconds ${KEY_VERSION}`,
        'eigenx_tee_key_epoch 7',
        `eigenx_tee_key_newest_activation_timestamp_seconds ${KEY_VERSION + 100}`,
        'eigenx_tee_key_share_held 1',
        'eigenx_tee_key_threshold 3',
        'eigenx_tee_key_participants 4',
        'eigenx_tee_protocol_next_epoch 8',
        'eigenx_tee_protocol_phase{phase="dealing"} 1',
        'eigenx_tee_protocol_phase{phase="idle"} 0',
        'eigenx_tee_protocol_epoch_open_seconds 45',
        'eigenx_tee_protocol_stalled 1',
        'eigenx_tee_protocol_epoch_due_timestamp_seconds 1800000600',
        'eigenx_tee_protocol_dealings 2',
        'eigenx_tee_protocol_dealings_needed 3',
        'eigenx_tee_protocol_signatures 0',
        'eigenx_tee_protocol_signatures_needed 3',
        `eigenx_tee_protocol_late{operator="0x${'03'.repeat(20)}"} 1`,
        'eigenx_tee_account_ether 0.25',
        'eigenx_tee_account_year_ether 6',
        'eigenx_tee_chain_finalized_block 99',
        'eigenx_tee_chain_finality_lag_seconds 12',
        'eigenx_tee_chain_last_read_age_seconds 3',
        'eigenx_tee_jwks_age_seconds{method="gcp"} 40',
        'eigenx_tee_remembered_entries{kind="snp-leaf"} 7',
        'eigenx_tee_trust_expiry_timestamp_seconds{kind="amd",name="Milan ark"} 2000000000',
      ]),
    )
  })

  it('omit unknown values, including those that were known before', async () => {
    const { metrics } = makeMetrics()
    const unknown = sourcesOf({
      report: () => UNKNOWN,
      newestActivation: () => undefined,
      jwksAges: () => [],
      expiries: () => [],
      cacheSizes: () => [],
    })
    const expected = [
      'eigenx_tee_ready 0',
      'eigenx_tee_uptime_seconds 60',
      'eigenx_tee_key_share_held 0',
    ]
    expect(await linesOf(metrics, unknown)).toEqual(expected)
    expect((await linesOf(metrics)).length).toBeGreaterThan(10)
    expect(await linesOf(metrics, unknown)).toEqual(expected)
  })

  it('each have a help text and a unique name', async () => {
    const text = await makeMetrics().metrics.render(sourcesOf())
    const names = [...text.matchAll(/^# HELP (\S+) (.+)$/gm)].map(([, name]) => name)
    expect(new Set(names).size).toBe(names.length)
    expect(names.length).toBeGreaterThan(20)
    for (const name of names) expect(name).toMatch(/^(eigenx_tee_[a-z_]+|(process|nodejs)_\w+)$/)
  })
})

describe('decisions', () => {
  it('are counted with code, marks and the time of every step', async () => {
    const { metrics } = makeMetrics()
    const decided = { route: 'secrets', method: 'gcp', verdict: 'granted' } as const
    metrics.secretsDecided({ ...decided, marks: ['confidential-space'] }, [
      { step: 'parse', ms: 2 },
      { step: 'evidence', ms: 30 },
      { step: 'chain', ms: 400 },
    ])
    const lines = await linesOf(metrics)
    expect(lines).toEqual(
      expect.arrayContaining([
        'eigenx_tee_decisions_total{route="secrets",method="gcp",verdict="granted",code="none"} 1',
        'eigenx_tee_grant_marks_total{mark="confidential-space"} 1',
        'eigenx_tee_secrets_duration_seconds_sum{verdict="granted"} 0.432',
        'eigenx_tee_secrets_stage_duration_seconds_sum{stage="parse"} 0.002',
        'eigenx_tee_secrets_stage_duration_seconds_sum{stage="evidence"} 0.03',
        'eigenx_tee_secrets_stage_duration_seconds_sum{stage="chain"} 0.4',
      ]),
    )
  })

  it('are counted by listed guest if they are grants', async () => {
    const { metrics } = makeMetrics()
    const world = await makeWorld({ metrics })
    await post(world, '/secrets', await makeBody(world.authority, { rsa: world.rsa }))
    metrics.decided({ route: 'secrets', method: 'gcp', verdict: 'refused', marks: [], guest: 'x' })
    expect((await post(world, '/secrets', '["probe"]')).status).toBe(400)
    expect(
      (await linesOf(metrics)).filter((line) => /guest_grants|requests_ref/.test(line)),
    ).toEqual([expect.stringMatching(/^eigenx_tee_guest_grants_total\{guest="snp-\w{12}"\} 1$/)])
  })

  it('share one label for unknown methods, so clients cannot create series', async () => {
    const { metrics } = makeMetrics()
    for (let i = 0; i < 1000; i++)
      metrics.decided({
        route: 'secrets',
        method: `made-up-${i}"\n`,
        verdict: 'refused',
        code: 'METHOD_UNKNOWN',
        marks: [`mark-${i}`],
      })
    const counted = (await linesOf(metrics)).filter((line) => /decisions_total|marks/.test(line))
    expect(counted).toEqual([
      'eigenx_tee_decisions_total{route="secrets",method="other",verdict="refused",code="METHOD_UNKNOWN"} 1000',
    ])
  })
})

describe('calls to other operators', () => {
  const failing = new EigenxError(
    'AGENT_UNREACHABLE',
    'The peer could not be reached.',
    { endpoint: 'x' },
    { stage: 'protocol' },
  )
  const port: PeerPort = {
    push: async (to) => {
      if (to.address.startsWith('0x02')) throw failing
      return 'later'
    },
    fetchBlob: async () => undefined,
    fetchEncryptionKey: async () => new Uint8Array(1),
  }

  it('are counted by operator and result, and pass through unchanged', async () => {
    const { metrics } = makeMetrics()
    const counted = countPeerCalls(port, metrics)
    expect(await counted.push(peer('01'), new Uint8Array())).toBe('later')
    await expect(counted.push(peer('02'), new Uint8Array())).rejects.toBe(failing)
    expect(await counted.fetchBlob(peer('01'), `0x${'00'.repeat(32)}`)).toBeUndefined()
    expect(await counted.fetchEncryptionKey(peer('01'))).toEqual(new Uint8Array(1))
    const calls = (await linesOf(metrics)).filter((line) => line.includes('peer_calls'))
    const series = (operator: string, call: string, result: string) =>
      `eigenx_tee_peer_calls_total{operator="0x${operator.repeat(20)}",call="${call}",result="${result}"} 1`
    expect(calls).toEqual([
      series('01', 'push', 'later'),
      series('02', 'push', 'failed'),
      series('01', 'blob', 'absent'),
      series('01', 'encryption_key', 'found'),
    ])
  })

  it('calls to operators beyond the maximum set size share one label', async () => {
    const { metrics } = makeMetrics()
    for (let i = 0; i < 400; i++)
      metrics.peerCalled(`0x${i.toString(16).padStart(40, '0')}`, 'push', 'accepted')
    const calls = (await linesOf(metrics)).filter((line) => line.includes('peer_calls'))
    expect(calls).toHaveLength(257)
    expect(calls.at(-1)).toBe(
      'eigenx_tee_peer_calls_total{operator="other",call="push",result="accepted"} 144',
    )
  })
})

describe('GET /metrics', () => {
  it('counts the app’s decisions, and holds no app id, client address, key or evidence', async () => {
    const { metrics } = makeMetrics()
    const world = await makeWorld({
      metrics,
      toml: WIDE_LIMITS.replace(
        /^read = .*$/m,
        'read = { per_second = 1, burst = 1, concurrent = 1 }',
      ),
    })
    const body = await makeBody(world.authority, { rsa: world.rsa })
    expect((await post(world, '/secrets', body)).status).toBe(200)
    expect((await post(world, '/secrets', { ...body, attestation: 'AAAA' })).status).toBe(401)
    expect((await post(world, '/secrets', '{')).status).toBe(400)
    expect((await post(world, '/app/sign', { AppID: APP })).status).toBe(403)
    const reads = await Promise.all([1, 2, 3, 4].map(() => world.app.request('/health/ready')))
    expect(reads.some(({ status }) => status === 429)).toBe(true)
    const answer = await createMetricsApp(metrics, sourcesOf()).request('/metrics')
    expect(answer.status).toBe(200)
    expect(answer.headers.get('content-type')).toContain('text/plain')
    const text = await answer.text()
    for (const line of [
      'eigenx_tee_decisions_total{route="secrets",method="eigenx-snp",verdict="granted",code="none"} 1',
      'eigenx_tee_decisions_total{route="secrets",method="eigenx-snp",verdict="refused",code="EVIDENCE_MALFORMED"} 1',
      'eigenx_tee_decisions_total{route="app_sign",method="none",verdict="refused",code="METHOD_DISABLED"} 1',
      'eigenx_tee_requests_refused_total{route="secrets",code="REQUEST_INVALID"} 1',
    ])
      expect(text).toContain(line)
    expect(text).toMatch(/requests_refused_total\{route="read",code="RATE_LIMITED"\} \d/)
    expect(text).toMatch(/stage_duration_seconds_count\{stage="evidence"\} 2/)
    const { sharing, operator } = world
    const share = sharing.shares.get(operator) ?? 0n
    for (const secret of [
      APP,
      share.toString(16),
      share.toString(),
      'BEGIN PUBLIC',
      '127.0.0.1',
      'unknown"',
    ])
      expect(text).not.toContain(secret)
  })

  it('is not served on the API’s listener, and serves no API route', async () => {
    const { metrics } = makeMetrics()
    const world = await makeWorld({ metrics, anchors: new Map() })
    expect((await world.app.request('/metrics')).status).toBe(404)
    const app = createMetricsApp(metrics, sourcesOf())
    expect((await app.request('/secrets', { method: 'POST' })).status).toBe(404)
    expect((await app.request('/metrics', { method: 'POST' })).status).toBe(404)
  })

  it('responds with 500 and a constant text when a source fails', async () => {
    const { metrics } = makeMetrics()
    const broken = sourcesOf({
      report: () => {
        throw new Error('secret')
      },
    })
    const answer = await createMetricsApp(metrics, broken).request('/metrics')
    expect(answer.status).toBe(500)
    expect(await answer.text()).toBe('Internal error\n')
  })

  it('includes process metrics', async () => {
    const metrics = createMetrics()
    expect(await metrics.render(sourcesOf())).toContain('process_resident_memory_bytes')
  })
})

describe('the names of the metrics', () => {
  const read = (path: string) => readFileSync(new URL(`../../../${path}`, import.meta.url), 'utf8')
  const namesOfMetrics = async () => {
    const text = await makeMetrics().metrics.render(sourcesOf())
    return [...text.matchAll(/^# TYPE eigenx_tee_(\w+)/gm)].map(([, name = '']) => name).sort()
  }

  it.each(['alerts.yaml', 'dashboard.json'])('exist where %s uses them', async (file) => {
    const text = read(`kms/deploy/chart/${file}`)
    const used = text.matchAll(/eigenx_tee_(\w+?)(?:_bucket|_sum|_count)?\b/g)
    expect(await namesOfMetrics()).toEqual(
      expect.arrayContaining([...used].map(([, name]) => name)),
    )
  })

  it('are exactly those in the reference', async () => {
    const rows = read('docs/reference/metrics.md').match(/^\| `.*?\|/gm) ?? []
    const named = rows.flatMap((row) => [...row.matchAll(/`(\w+)`/g)].map(([, name]) => name))
    expect(named.sort()).toEqual(await namesOfMetrics())
  })
})
