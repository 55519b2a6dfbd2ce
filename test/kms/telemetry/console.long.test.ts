import { serve } from '@hono/node-server'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { createMetricsApp } from '../../../kms/start/metrics.ts'
import { createMetrics } from '../../../kms/telemetry/metrics.ts'
import type { StatusReport } from '../../../kms/telemetry/report.ts'
import { chromium, openPageAt, type Page } from '../../kit/browser.ts'
import { REPORT, sourcesOf } from './sources.ts'

describe.skipIf(chromium === undefined)('the page for people, in an installed Chromium', () => {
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

  test('tells the state, the set, the rotation, the decisions, and what to do', async () => {
    const text = await page.waitFor(/Serves keys/)
    for (const expected of [
      'Serves keys',
      'Several attempts at an epoch failed.',
      'Pods were refused for a fault that is not theirs.',
      'has 0.250 ETH, a year of epochs costs 6.00 ETH',
      'too little for another month',
      'epoch 7, 3 of 4',
      `0x${'03'.repeat(20)} member no missing no evidence`,
      `0x${'02'.repeat(20)} member no dealt AMD SEV-SNP`,
      'Some operators get no share',
      'granted eigenx-snp 1,200',
      'refused CHAIN_DISAGREES eigenx-snp 1',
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

  test('tells what an operator waits for that knows nothing yet', async () => {
    report = {
      ...REPORT,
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
    const text = await page.waitFor(/Waiting:/)
    expect(text).toContain('Waiting: no key version is active yet')
    expect(text).toMatch(/eigenx-tee kms register.*eigenx-tee kms doctor names the next step/)
  })
})
