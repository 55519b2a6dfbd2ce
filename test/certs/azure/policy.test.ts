import { createHash } from 'node:crypto'
import { describe, expect, it } from 'vitest'
import * as z from 'zod'
import { appraiseSnp, DEFAULT_SNP_POLICY } from '../../../certs/amd/policy.ts'
import { azureNonce, checkAzureReportData } from '../../../certs/azure/binding.ts'
import {
  type AllowedAzureImage,
  type AzurePolicy,
  appraiseAzure,
  azureOptions,
  DEFAULT_AZURE_POLICY,
} from '../../../certs/azure/policy.ts'
import { verifyAzureTdx } from '../../../certs/azure/verify.ts'
import { bytesToHex } from '../../../sdk/bytes.ts'
import type { AzureFields } from '../../../toolkit/sim/azure-vm.ts'
import { refusalOf } from '../../kit/errors.ts'
import { NOW } from '../../kit/snp-authority.ts'
import { snpVm, tdxVm, verifySnpVm } from './kit.ts'

const claimsOf = async (fields: Partial<AzureFields> = {}) =>
  (await verifySnpVm(await (await snpVm()).issue(fields))).claims
const notAllowed = (check: string) => ({ code: 'EVIDENCE_NOT_ALLOWED', details: { check } })
const PCR4 = new Uint8Array(32).fill(0x44)
const OTHER = new Uint8Array(32).fill(0x45)
const MICROSOFT = new Uint8Array(48).fill(0x1d)
const EXEMPT = { enforcesInitdata: true, requireSecureBoot: false } as const
const KNOWN = { idKeyDigests: [MICROSOFT] }
const image = (pcrs: [number, Uint8Array][], flags: Partial<AllowedAzureImage> = {}) => ({
  ...Object.fromEntries(pcrs.map(([index, value]) => [`pcr${index}`, value])),
  enforcesInitdata: false,
  bindsInitdata: false,
  ...flags,
})

describe('the policy for Azure VMs', () => {
  it('takes a VM with secure boot, and records what it leaves open', async () => {
    const checks = appraiseAzure(await claimsOf(), DEFAULT_AZURE_POLICY)
    expect(checks.map(({ name, result }) => [name, result])).toEqual([
      ['azure.policy.paravisor', 'not-applicable'],
      ['azure.policy.host-data', 'passed'],
      ['azure.policy.tpm-enabled', 'passed'],
      ['azure.policy.secure-boot', 'passed'],
      ['azure.policy.console', 'passed'],
      ['azure.policy.fresh-report', 'not-applicable'],
      ['azure.policy.pcrs', 'not-applicable'],
    ])
  })

  const cases: [string, Partial<AzureFields>, Partial<AzurePolicy>, unknown][] = [
    [
      'refuses a VM without a vTPM',
      { tpmEnabled: false },
      {},
      notAllowed('azure.policy.tpm-enabled'),
    ],
    [
      'refuses a VM without secure boot',
      { secureBoot: false },
      {},
      notAllowed('azure.policy.secure-boot'),
    ],
    [
      'takes one without secure boot if told so',
      { secureBoot: false },
      { requireSecureBoot: false },
      'accepted',
    ],
    [
      'accepts an exempt image without Secure Boot',
      { secureBoot: false },
      { images: [image([[4, PCR4]], EXEMPT)] },
      'accepted',
    ],
    [
      'does not apply the exemption of another image',
      { secureBoot: false },
      { images: [image([[4, PCR4]]), image([[4, OTHER]], EXEMPT)] },
      notAllowed('azure.policy.secure-boot'),
    ],
    [
      'does not apply the exemption of a weaker entry',
      { secureBoot: false },
      {
        images: [
          image([[4, PCR4]], EXEMPT),
          image([[4, PCR4]], { enforcesInitdata: true, hardenedBoot: true }),
        ],
      },
      notAllowed('azure.policy.secure-boot'),
    ],
    [
      'refuses a console if told so',
      {},
      { allowConsole: false },
      notAllowed('azure.policy.console'),
    ],
    [
      'takes a VM without a console',
      { consoleEnabled: false },
      { allowConsole: false },
      'accepted',
    ],
    ['takes a fresh report', { version: 2 }, { requireFreshReport: true }, 'accepted'],
    [
      'refuses a report of the boot if told so, whatever version the sender names',
      { version: 1 },
      { requireFreshReport: true },
      notAllowed('azure.policy.fresh-report'),
    ],
    [
      'takes a paravisor by its ID key',
      {},
      { idKeyDigests: [new Uint8Array(48).fill(0x1e), MICROSOFT] },
      'accepted',
    ],
    [
      'refuses a paravisor that somebody else signed',
      {},
      { idKeyDigests: [new Uint8Array(48).fill(0x1e)], mrtds: [MICROSOFT] },
      notAllowed('azure.policy.paravisor'),
    ],
    [
      'takes one of several images',
      {},
      { images: [image([[4, OTHER]]), image([[4, PCR4]])] },
      'accepted',
    ],
    [
      'refuses a register of no listed image',
      {},
      { images: [image([[4, OTHER]])] },
      notAllowed('azure.policy.pcrs'),
    ],
    [
      'demands every register of an image',
      {},
      {
        images: [
          image([
            [4, PCR4],
            [9, PCR4],
          ]),
        ],
      },
      notAllowed('azure.policy.pcrs'),
    ],
    [
      'mixes no registers of two images',
      {},
      {
        images: [
          image([
            [4, PCR4],
            [11, OTHER],
          ]),
          image([
            [4, OTHER],
            [11, new Uint8Array(32).fill(0xbb)],
          ]),
        ],
      },
      notAllowed('azure.policy.pcrs'),
    ],
  ]
  it.each(cases)('%s', async (_, fields, changes, expected) => {
    const claims = await claimsOf(fields)
    const policy = { ...DEFAULT_AZURE_POLICY, ...changes }
    expect(refusalOf(() => appraiseAzure(claims, policy))).toEqual(expected)
  })

  /** Register 8 has the initdata, 16 and 23 can be reset, 17 to 22 are of another start. */
  const PCRS = [0, 1, 2, 3, 4, 5, 6, 7, 9, 10, 11, 12, 13, 14, 15]
  const parse = z.strictObject(azureOptions).safeParse
  const entry = (pcrs: readonly number[], more: object = {}) => ({
    ...Object.fromEntries(pcrs.map((index) => [`pcr${index}`, hex(index)])),
    ...more,
  })
  const hex = (index: number) => bytesToHex(new Uint8Array(32).fill(index + 1))

  it('accepts hardened_boot only for an entry that lists the register of UEFI drivers', () => {
    const flags = { enforcesInitdata: true, hardenedBoot: true }
    expect(parse({ images: [entry([4, 11, 12], flags)] }).error?.issues).toMatchObject([
      { message: 'hardened_boot needs pcr2' },
    ])
    expect(parse({ images: [entry([2, 4, 11, 12], flags)] }).success).toBe(true)
    expect(parse({ images: [entry([4, 11, 12], { enforcesInitdata: true })] }).success).toBe(true)
  })

  it('can name an image by each register that its start alone decides', async () => {
    const registers = Array.from({ length: 24 }, (_, index) => index)
    const named = registers.filter((index) => parse({ images: [entry([index])] }).success)
    expect(named).toEqual(PCRS)
    const values = registers.map((at) => [at, new Uint8Array(32).fill(at + 1)] as const)
    for (const index of PCRS) {
      const policy = parse({ images: [entry([index])] }).data ?? DEFAULT_AZURE_POLICY
      const appraise = async (pcrs: AzureFields['pcrs']) => {
        const claims = await claimsOf({ pcrs })
        return refusalOf(() => appraiseAzure(claims, policy))
      }
      expect(await appraise(new Map(values))).toBe('accepted')
      expect(await appraise(new Map([...values, [index, OTHER]]))).toEqual(
        notAllowed('azure.policy.pcrs'),
      )
    }
  })

  it.each([
    ['boot loader, kernel and command line', [4, 9, 12], true],
    ['boot loader, unified kernel image and command line', [4, 11, 12], true],
    ['no boot loader', [9, 11, 12], false],
    ['no command line', [4, 9, 11], false],
    ['no kernel', [4, 12], false],
  ])('an image entry with %s may set enforcesInitdata: %s', (_, pcrs, isEnough) => {
    const { error } = parse({ images: [entry(pcrs, { enforcesInitdata: true })] })
    expect(error?.issues.map(({ path }) => path) ?? []).toEqual(
      isEnough ? [] : [['images', 0, 'enforcesInitdata']],
    )
    expect(parse({ images: [entry(pcrs)] }).success).toBe(true)
  })

  it('refuses an image entry without a PCR', () => {
    expect(parse({ images: [{}] }).success).toBe(false)
  })

  it('records the registers that any image names', async () => {
    const images = [image([[11, OTHER]]), image([[4, PCR4]])]
    const checks = appraiseAzure(await claimsOf(), { ...DEFAULT_AZURE_POLICY, images })
    expect(checks.at(-1)).toMatchObject({
      name: 'azure.policy.pcrs',
      inputs: { images: '2', pcr4: '44'.repeat(32), pcr11: 'bb'.repeat(32) },
    })
  })

  it('refuses an unsigned paravisor, even if the zero ID key digest is listed', async () => {
    const none = new Uint8Array(48)
    const evidence = await (await snpVm()).issue({}, { report: { idKeyDigest: none } })
    const { claims } = await verifySnpVm(evidence)
    const policy = { ...DEFAULT_AZURE_POLICY, idKeyDigests: [none] }
    expect(refusalOf(() => appraiseAzure(claims, policy))).toEqual(
      notAllowed('azure.policy.paravisor'),
    )
  })

  it('refuses a launch with host data, as container groups have it, whoever signed it', async () => {
    const evidence = await (await snpVm()).issue(
      {},
      { report: { hostData: new Uint8Array(32).fill(1) } },
    )
    const { claims } = await verifySnpVm(evidence)
    expect(refusalOf(() => appraiseAzure(claims, { ...DEFAULT_AZURE_POLICY, ...KNOWN }))).toEqual(
      notAllowed('azure.policy.host-data'),
    )
  })

  it('identifies the paravisor of a TD by its MRTD', async () => {
    const { machine, authority } = await tdxVm()
    const { claims } = verifyAzureTdx(await machine.issue(), authority.anchors, NOW)
    const appraise = (mrtds: Uint8Array[]) =>
      refusalOf(() =>
        appraiseAzure(claims, {
          ...DEFAULT_AZURE_POLICY,
          idKeyDigests: [MICROSOFT],
          mrtds,
        }),
      )
    expect(appraise([claims.hardware.mrTd])).toBe('accepted')
    expect(appraise([MICROSOFT])).toEqual(notAllowed('azure.policy.paravisor'))
  })

  it('leaves paravisor, privilege level and ID key to the policy of the hardware', async () => {
    const { hardware } = await claimsOf()
    const appraise = (changes: object) =>
      refusalOf(() => appraiseSnp(hardware, { ...DEFAULT_SNP_POLICY, ...changes }))
    expect(appraise({ idKeyDigests: [new Uint8Array(48).fill(0x1d)] })).toBe('accepted')
    expect(appraise({ idKeyDigests: [new Uint8Array(48).fill(0x1e)] })).toEqual(
      notAllowed('snp.policy.id-key'),
    )
    expect(appraise({ vmpls: [1] })).toEqual(notAllowed('snp.policy.vmpl'))
  })
})

describe('the nonce of a request', () => {
  const reportData = new Uint8Array(64).fill(7)

  it('is short enough for the vTPM and text for every agent', () => {
    const nonce = azureNonce(reportData)
    expect(nonce).toHaveLength(43)
    expect(new TextDecoder().decode(nonce)).toMatch(/^[A-Za-z0-9_-]{43}$/)
    expect(new TextDecoder().decode(nonce)).toBe(
      createHash('sha256').update(reportData).digest('base64url'),
    )
  })

  it('is compared whole', async () => {
    const claims = await claimsOf({ nonce: azureNonce(reportData) })
    const check = (expected: Uint8Array) =>
      refusalOf(() => checkAzureReportData(claims, expected, 2))
    expect(check(reportData)).toBe('accepted')
    const mismatch = { code: 'REPORT_DATA_MISMATCH', details: { version: 2 } }
    expect(check(new Uint8Array(64))).toEqual(mismatch)
    const half = reportData.subarray(0, 32)
    const short = await claimsOf({ nonce: azureNonce(half) })
    expect(refusalOf(() => checkAzureReportData(short, half, 2))).toEqual(mismatch)
  })

  it.each([
    ['nothing', new Uint8Array()],
    ['a prefix', azureNonce(reportData).subarray(0, 42)],
    ['a zero behind', Uint8Array.of(...azureNonce(reportData), 0)],
    ['the digest itself', new Uint8Array(createHash('sha256').update(reportData).digest())],
  ])('refuses as nonce %s', async (_, nonce) => {
    const claims = await claimsOf({ version: 1, nonce })
    expect(refusalOf(() => checkAzureReportData(claims, reportData, 2))).toMatchObject({
      code: 'REPORT_DATA_MISMATCH',
    })
  })
})

it.each(['pcr2', 'pcr4', 'pcr12', 'enforcesInitdata'])(
  'an image without %s cannot be exempt from Secure Boot',
  (field) => {
    const pcr = bytesToHex(PCR4)
    const entry = { ...EXEMPT, pcr2: pcr, pcr4: pcr, pcr11: pcr, pcr12: pcr }
    expect(azureOptions.images.safeParse([entry]).success).toBe(true)
    expect(azureOptions.images.safeParse([{ ...entry, [field]: undefined }]).success).toBe(false)
  },
)
