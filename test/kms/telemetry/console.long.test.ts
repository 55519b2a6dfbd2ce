import { serve } from '@hono/node-server'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { createMetricsApp } from '../../../kms/start/metrics.ts'
import { assessGas } from '../../../kms/telemetry/dependencies.ts'
import { createMetrics } from '../../../kms/telemetry/metrics.ts'
import type { StatusReport } from '../../../kms/telemetry/report.ts'
import { assessSet, UNKNOWN_SET } from '../../../kms/telemetry/set-view.ts'
import { chromium, openPageAt, type Page } from '../../kit/browser.ts'
import { REPORT as OWN, sourcesOf } from './sources.ts'

const active = { epoch: 7, outputHash: '0x', threshold: 3, participants: 4, members: OWN.members }
const sightings = OWN.members.map((operator, index) => {
  const whyNot = index === 3 ? '<b>is</b> broken' : undefined
  const version = index === 1 ? null : '0.2.0'
  const report = { version, keys: new Map([['master', { ...active, shareHeld: true, whyNot }]]) }
  const url = `https://kms-${index}.example`
  return { operator, url, version, lastContactSeconds: 4, report, problem: undefined }
})
const REPORT: StatusReport = {
  ...OWN,
  version: '0.2.0',
  set: assessSet([{ key: 'master', active }], sightings, () => false),
  dependencies: [assessGas(OWN.money)],
}

describe.skipIf(chromium === undefined)('the operator console in Chromium', () => {
  let report: StatusReport = REPORT
  let server: ReturnType<typeof serve>
  let url: string
  let page: Page
  beforeAll(async () => {
    const metrics = createMetrics()
    const outcome = { route: 'secrets', method: 'eigenx-snp', marks: [] } as const
    for (let i = 0; i < 1200; i++) metrics.decided({ ...outcome, verdict: 'granted' })
    metrics.decided({ ...outcome, verdict: 'refused', code: 'CHAIN_DISAGREES' })
    const app = createMetricsApp(metrics, sourcesOf({ report: () => report }))
    url = await new Promise((resolve) => {
      server = serve({ fetch: app.fetch, port: 0, hostname: '127.0.0.1' }, ({ port }) =>
        resolve(`http://127.0.0.1:${port}/`),
      )
    })
    page = await openPageAt(url)
  })
  afterAll(async () => {
    await page.close()
    server.close()
  })

  test('shows the status, the set, the rotation, the decisions and the next steps', async () => {
    const text = await page.waitFor(/No more share holders may fail/)
    for (const expected of [
      'This node Ready',
      'Version eigenx-tee 0.2.0 Chain Devnet (31337)',
      'A reshare is overdue.',
      'pods were refused for a fault that is not theirs.',
      'a year of epochs costs it 6.00 ETH now: LOW',
      'epoch 7, 3 of 4',
      'Serving https://kms-1.example older version 4 s ago AMD SEV-SNP',
      'https://kms-2.example 0.2.0 4 s ago Late in this reshare, attestation rejected: no evidence',
      'Not ready https://kms-3.example 0.2.0 4 s ago &lt;b&gt;is&lt;/b&gt; broken',
      'Some operators get no share',
      '1,200 granted 0 refused 1 failed on our side',
      'Refused CHAIN_DISAGREES eigenx-snp 1',
      'amd Milan ark',
    ])
      expect(text).toContain(expected)
  })

  test('tells an unregistered operator without a guest image what is missing', async () => {
    const protocol = REPORT.protocol && { ...REPORT.protocol, registered: false }
    report = { ...REPORT, shareHeld: false, protocol, refusesAll: 'no guest image is allowed' }
    await page.visit(url)
    const text = await page.waitFor(/Refuses every pod/)
    expect(text).toMatch(/no guest image is allowed[\s\S]*eigenx-tee kms register/)
    expect(text).not.toContain('next reshare')
  })

  test('shows what an operator without any state is waiting for', async () => {
    report = {
      ...REPORT,
      set: UNKNOWN_SET,
      ...{ status: 'waiting', reasons: ['no key version is active yet'], shareHeld: false },
      ...{
        keyVersion: null,
        epoch: null,
        finality: null,
        protocol: null,
        members: [],
        dealers: [],
      },
    }
    await page.visit(url)
    const text = await page.waitFor(/Failure tolerance Unknown/)
    expect(text).toContain('Not ready: no key version is active yet')
    expect(text).toMatch(/eigenx-tee kms register.*eigenx-tee kms doctor names the next step/)
  })

  test('withdraws its headline when the node stops responding', async () => {
    report = REPORT
    await page.visit(url)
    await page.waitFor(/No more share holders/)
    server.close()
    if ('closeAllConnections' in server) server.closeAllConnections()
    expect(await page.waitFor(/does not respond/)).not.toContain('No more share holders')
  })
})
