/** docs/how-to/https.md behind a load balancer, from `init` to a page in Chromium. `https-cloud.ts` takes the steps. */
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { readEnvironment } from '../../sdk/environment.ts'
import { ROOT } from '../kit/child.ts'
import { run } from '../kit/installed.ts'
import { runsWith } from '../kit/system-programs.ts'
import type { Result } from '../toolkit/release/rollout/stand-in.ts'

/** Only loopback, Pebble's DNS server, and a folder for Chromium's policies. */
const ISOLATE = `ip link set lo up
echo nameserver 127.0.0.1 > "$1/resolv.conf"; mount --bind "$1/resolv.conf" /etc/resolv.conf
mount -t tmpfs policies /etc/chromium
exec "$0" --import tsx --import ./scripts/checkout/register.ts test/e2e/https-cloud.ts "$@"`
const CAA =
  /app\.example\.com\. CAA 0 issue "\S+ accounturi=https:\/\/ca\.test:\d+\/my-account\/\w+"/

describe.runIf(runsWith('pebble') && runsWith('chromium'))('HTTPS behind a load balancer', () => {
  let folder = ''
  let seen: Record<'init' | 'deploy', Result> & { orders: number[]; report: string; visits: [] }

  beforeAll(async () => {
    folder = await mkdtemp(join(tmpdir(), 'https-cloud-'))
    const screenshot = join(readEnvironment('EIGENX_TEE_SCREENSHOTS') ?? folder, 'https.png')
    const script = ['sh', '-ec', ISOLATE, process.execPath, folder, screenshot]
    seen = JSON.parse((await run('unshare', ['-rnm', ...script], ROOT)).stdout)
  }, 900_000)
  afterAll(() => rm(folder, { recursive: true, force: true }))

  test('init says once what a third-party app must expect', () => {
    for (const note of [/first start on a blank disk/g, /every visitor is localhost/g])
      expect(seen.init.err.match(note), seen.init.err).toHaveLength(1)
  })

  test('deploy prints the CAA record before the address, while there is no certificate', () => {
    const { code, out, err } = seen.deploy
    expect(code, err).toBe(0)
    expect(out + err).toMatch(new RegExp(`${CAA.source}.*app.example.com. A 127.0.0.80`, 's'))
  })

  test('the sidecar orders once, after the late DNS record', () => {
    expect(seen.orders).toEqual([0, 1])
  })

  test('inspect verifies the connection, and names the same account', () => {
    const { out, err } = seen.deploy
    expect(seen.report).toMatch(/passed +Connection/)
    expect(seen.report).not.toContain('Browsers refuse')
    expect(seen.report).toContain(CAA.exec(out + err)?.[0])
  })

  test('only Chromium’s first visit reaches port 80', () => {
    const page = (path: string, cookie: string): string =>
      `The page ${path} Cookie: ${cookie} Address: https://app.example.com${path}`
    expect(seen.visits).toEqual([
      { text: page('/first', 'none'), plain: ['GET /first'] },
      { text: page('/docs/', 'session=example'), plain: [] },
      { text: page('/later', 'session=example'), plain: [] },
    ])
  })
})
