/** How long before their refusal TDX hosts get notice. */
import { stringify } from 'smol-toml'
import { expect, test } from 'vitest'
import { parseTable } from '../../../kms/network/file.ts'
import { DAY_SECONDS } from '../../../sdk/time.ts'
import { applySettings } from '../../../toolkit/network/settings.ts'
import { withTcbNotice } from '../../../toolkit/network/tcb-notice.ts'
import { tdxAuthority } from '../../certs/intel/kit.ts'
import { makeRsa, TEST_TIME } from '../../kms/kit.ts'
import { askTdx, COVERING, makeTdxBody, tdxWorld } from '../../kms/tdx-kit.ts'
import { ioOf } from '../compose/follow-kit.ts'
import { checkout } from '../release/kit.ts'

const dateOf = (daysAgo: number) =>
  `${new Date(1000 * (TEST_TIME - daysAgo * DAY_SECONDS)).toISOString().slice(0, 10)}T00:00:00Z`

test.each([
  [[1], ['tcb-grace']],
  [[10, 364], ['tcb-grace']],
  [[366], 401],
  [[10, 300, 700], 401],
])('a new network answers a host that missed fixes %j days ago with %j', async (ages, expected) => {
  const { attestation, collateral } = Object(withTcbNotice({}))
  expect(collateral).toEqual({ intel_channel: 'early' })
  // As on the early channel: every fix is listed, and only the best level is up to date.
  const tcbInfo = (honest: object) => {
    const [{ tcb }] = Object(honest).tcbLevels
    const tcbLevels = [...ages, 900].map((age, index) => ({
      tcb: { ...tcb, pcesvn: tcb.pcesvn + 10 * (ages.length - index) },
      tcbDate: dateOf(age),
      tcbStatus: index === 0 ? 'UpToDate' : 'OutOfDate',
    }))
    return { ...honest, tcbLevels }
  }
  const world = await tdxWorld({ tdx: `${COVERING}\n${stringify(attestation.tdx)}` })
  const pod = { authority: await tdxAuthority(), rsa: makeRsa(), issue: { tcbInfo } }
  const { status, marks } = await askTdx(world, await makeTdxBody(pod))
  expect(status === 200 ? marks : status).toEqual(expected)
})

test.each([
  'collateral.intel_channel = "early"',
  'collateral.intel_channel = "standard"',
  'attestation.tdx.grace_days = 0',
  'attestation.tdx.allowed_advisories = []',
])('a network with %s keeps the meaning of that setting', (line) => {
  expect(withTcbNotice(parseTable(line, ''))).toEqual(parseTable(line, ''))
})

test.each([
  ['tdx_statuses = ["UpToDate"]', true],
  ['refuse_marks = ["unhardened-boot", "tcb-grace"]\nmethods = ["eigenx-tdx"]', true],
  ['tdx_statuses = ["UpToDate", "OutOfDate"]', true],
  ['tdx_statuses = ["ConfigurationNeeded", "OutOfDate", "TDRelaunchAdvised"]', true],
  [
    'tdx_statuses = ["UpToDate", "OutOfDate", "TDRelaunchAdvised"]\nrefuse_marks = ["unhardened-boot"]',
    false,
  ],
  ['refuse_marks = ["tcb-grace"]\nmethods = ["eigenx-snp"]', false],
])('NO_TCB_GRACE for the pins %j is %s', async (pins, isWarned) => {
  const { code, text, said } = await checkout({ 'eigenx.release.toml': `[pins]\n${pins}` }).prepare(
    '--json',
  )
  expect(code, text + said).toBe(0)
  expect(text.includes('NO_TCB_GRACE')).toBe(isWarned)
})

test.each([
  ['attestation.tdx.grace_days=30', true, withTcbNotice({})],
  ['attestation.tdx.allowed_advisories=[]', true, withTcbNotice({})],
  ['collateral.intel_channel="early"', true, {}],
  ['attestation.tdx.grace_days=30', false, {}],
  ['collateral.refresh_hours=12', false, withTcbNotice({})],
])('after --set %s, the warning of lost notice is %s', async (line, isWarned, network) => {
  const said: string[] = []
  await applySettings(ioOf({}, said), network, { set: [line] })
  expect(said.join().includes('a year sooner')).toBe(isWarned)
})
