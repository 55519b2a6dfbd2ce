import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, expect, it, onTestFinished, vi } from 'vitest'
import * as health from '../../../kms/commands/doctor-health.ts'
import { checkService } from '../../../kms/commands/doctor-service.ts'
import { initFolder } from '../../../kms/commands/init.ts'
import * as status from '../../../kms/commands/status-actions.ts'
import { findReshareProblems } from '../../../kms/commands/status-actions.ts'
import { whyAllRequestsAreRefused } from '../../../kms/config/guest-images.ts'
import { parseKmsConfig } from '../../../kms/config/operator-toml.ts'
import { reloadConfig } from '../../../kms/config/reload.ts'
import { domainOf } from '../../../kms/config/to-policy.ts'
import { backupStateOf } from '../../../kms/custody/backup-status.ts'
import type { MembershipDeps } from '../../../kms/membership/deps.ts'
import { describeOutage } from '../../../kms/telemetry/dependencies.ts'
import { reportStatus } from '../../../kms/telemetry/report.ts'
import { REPORT } from '../telemetry/sources.ts'

const folder = await mkdtemp(join(tmpdir(), 'eigenx-readiness-'))
afterAll(() => rm(folder, { recursive: true }))

async function init(name: string, network: string): Promise<string> {
  await initFolder(join(folder, name), { curve: 'ecdsa', network })
  return (await readFile(join(folder, name, 'operator.toml'), 'utf8')).replaceAll(
    'https://…',
    'https://localhost',
  )
}
const fresh = await init('fresh', 'sepolia')
const image = `\n[[attestation.measurements]]\nvalue = "${'ab'.repeat(48)}"\n`
const backup = `\n[backup]\npath = "b"\nrecipients = ["age1${'q'.repeat(58)}"]\n`

it.each([
  ['no image', '', false],
  ['an image that does not enforce initdata', image, false],
  ['an expired image', `${image}enforces_initdata = true\nuntil = "2020-01-01"`, false],
  ['an enforcing image', `${image}enforces_initdata = true`, true],
  ['no allowed app', `${image}enforces_initdata = true\n[policy]\nallowed_apps = []`, false],
])('knows whether an operator with %s can serve a pod', (_, more, serves) => {
  expect(whyAllRequestsAreRefused(parseKmsConfig(fresh + more), 1_800_000_000) === undefined).toBe(
    serves,
  )
})

const enforcing = `${image}enforces_initdata = true\n`

it('an operator that requires a hardened boot can serve only images with that flag', () => {
  const requiring = fresh.replace('[attestation]', '$&\nrequire_hardened_boot = true')
  const refusal = (more: string) => whyAllRequestsAreRefused(parseKmsConfig(requiring + more), 1e9)
  expect(refusal(enforcing)).toContain('hardened_boot = true')
  expect(refusal(`${enforcing}hardened_boot = true`)).toBeUndefined()
})

it('warns of images without hardened_boot, until a reload adds the flag', () => {
  const before = parseKmsConfig(fresh + enforcing)
  expect(before.warnings).toEqual([expect.stringContaining('unhardened-boot')])
  const after = parseKmsConfig(`${fresh}${enforcing}hardened_boot = true`)
  expect(after.warnings).toBeUndefined()
  expect(reloadConfig(before, after)).toEqual({ config: after, needRestart: [] })
  expect(reloadConfig(after, before)).toEqual({ config: before, needRestart: [] })
})

it.each([
  ['neither rtmr0 nor hardened_boot', '', true],
  ['rtmr0', `rtmr0 = "${'7d'.repeat(48)}"`, false],
  ['hardened_boot', 'hardened_boot = true', false],
])('says whether the host chooses the ACPI tables of a TDX image with %s', (_, more, warns) => {
  const registers = ['mrtd', 'rtmr1', 'rtmr2'].map((name) => `${name} = "${'7d'.repeat(48)}"\n`)
  const entry = `[[attestation.tdx.measurements]]\n${registers.join('')}enforces_initdata = true\n`
  const { warnings = [] } = parseKmsConfig(fresh + entry + more)
  expect(warnings.join().includes('ACPI')).toBe(warns)
})

const attesting = (byte: string): string =>
  `\n[epoch]\nattested = { measurements = ["${byte.repeat(48)}"], since = "2027-01-01" }\n`
const tdxImage = `\n[[attestation.tdx.measurements]]\nmrtd = "${'ab'.repeat(48)}"\nrtmr1 = "${'cd'.repeat(48)}"\nrtmr2 = "${'cd'.repeat(48)}"\n`

it.each([
  ['SEV-SNP', image],
  ['TDX', tdxImage],
])('warns of an operators’ measurement that is also listed for %s pods', (_, guest) => {
  expect(parseKmsConfig(fresh + guest + attesting('ab')).warnings).toEqual([
    expect.stringContaining('abababababab… is also listed for pods'),
  ])
  expect(parseKmsConfig(fresh + guest + attesting('cd')).warnings).toBeUndefined()
})

it('kms doctor warns of a shared measurement and of TDX members, and fails for neither', async () => {
  const [onTdx, onSnp] = [`0x${'01'.repeat(20)}`, `0x${'02'.repeat(20)}`] as const
  const machines = [
    { operator: onTdx, shows: 'Intel TDX, launched as 7d', isRefused: false },
    { operator: onSnp, shows: 'AMD SEV-SNP, launched as 5a', isRefused: false },
  ]
  onTestFinished(() => void vi.restoreAllMocks())
  vi.spyOn(status, 'fetchReport').mockResolvedValue({ ...REPORT, epoch: null, machines })
  vi.spyOn(health, 'checkTolerance').mockResolvedValue([])
  const config = parseKmsConfig(fresh + image + attesting('ab'))

  const { operation } = await checkService({ domain: domainOf(config) } as MembershipDeps, config)
  expect(operation.filter(({ text }) => text.includes('#operator-attestation'))).toMatchObject([
    { done: false, optional: true, text: expect.stringContaining('also listed for pods') },
    { done: false, optional: true, text: expect.stringContaining(`${onTdx} attests with TDX`) },
  ])
})

it('kms init copies a member’s delegations without genesis, and never its backup recipients', async () => {
  const delegation = `[[delegation]]\nchain_id = 1\ncontract = "0x${'01'.repeat(20)}"\nrpc_urls = ["https://localhost"]\ngenesis = true\n`
  await writeFile(join(folder, 'member.toml'), fresh + backup + delegation)
  const text = await init('joining', join(folder, 'member.toml'))
  expect(text).toContain('# [[attestation.measurements]]')
  expect(parseKmsConfig(text).delegation).toMatchObject([{ chainId: 1, genesis: false }])
  expect(parseKmsConfig(text).backup).toBeUndefined()
})

it('refuses a mistyped backup recipient', () => {
  expect(() => parseKmsConfig(fresh + backup)).toThrow(/backup.recipients/)
})

it('calls a backup stale after a reshare, and unusable once too few of its members remain', () => {
  const [saved, ...later] = ['abcd', 'abce', 'abef'].map((names, epoch) => ({
    epoch,
    threshold: 3,
    members: [...names].map((name) => ({ address: `0x${name}` as const })),
  }))
  expect([saved, ...later].map((active) => backupStateOf(saved, active))).toEqual([
    'current',
    'stale',
    'unusable',
  ])
  expect(backupStateOf(undefined, saved)).toBe('none')
})

it('kms status names a database outage', () => {
  const keys = { activeOutput: () => undefined, active: () => undefined }
  const replica = { leader: 'a', isOurs: false, outage: { code: 'ECONNREFUSED', sinceMs: 1000 } }
  const node = { startedAtMs: 0, accepting: true }
  const report = reportStatus(
    { operator: '0x01', chainId: 1, node, keys, epoch: undefined, replica },
    8000,
  )
  expect(describeOutage(report)).toContain('PostgreSQL UNAVAILABLE for 7 s (ECONNREFUSED)')
})

it('doctor warns of everything in the status that stops reshares, and of nothing else', () => {
  const protocol = { ...(REPORT.protocol as NonNullable<typeof REPORT.protocol>), stalled: false }
  const [late = ''] = protocol.late
  expect(findReshareProblems(protocol)).toEqual([])
  const failures = [{ what: 'deal', code: 'SIGNER_FAILED', count: 5, since: 0 }]
  const faults = { stalled: true, membersMissing: 1, unnamed: [late], failures, unverifiedEpoch: 7 }
  expect(findReshareProblems({ ...protocol, ...faults })).toEqual(
    [
      `STALLED.*late: ${late}`,
      'FAILING deal',
      'NOT VERIFIED',
      'NOT PROVED',
      '1 MISSING',
      `NO EPOCH.*${late}`,
    ].map((pattern) => expect.stringMatching(pattern)),
  )
})
