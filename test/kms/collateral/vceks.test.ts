import { mkdtemp, readdir, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, expect, it, onTestFinished } from 'vitest'
import { createSnpRevocationMemory } from '../../../certs/amd/crl.ts'
import { missingVceks, openVcek, vcekFileName, vcekUrl } from '../../../certs/amd/vcek.ts'
import { INTEL_ANCHORS } from '../../../certs/intel/anchors.ts'
import { recogniseEvidence } from '../../../certs/kinds.ts'
import { addCertificates } from '../../../certs/missing-vcek.ts'
import { verifyInPod } from '../../../certs/verify.ts'
import { encodeCertificatePem } from '../../../certs/x509/pem.ts'
import { verifyAndAppraise } from '../../../kms/authorize/pod.ts'
import { startTrail } from '../../../kms/authorize/trail.ts'
import { completeEvidence } from '../../../kms/authorize/vcek.ts'
import {
  CLIENT_BURST,
  createKdsQueue,
  MAX_QUEUED,
  REFILL_MS,
} from '../../../kms/collateral/kds-queue.ts'
import { importVceks } from '../../../kms/collateral/vcek-import.ts'
import { createVcekService } from '../../../kms/collateral/vceks.ts'
import { parseKmsConfig } from '../../../kms/config/operator-toml.ts'
import { decisionSettings } from '../../../kms/config/to-policy.ts'
import { createLog } from '../../../kms/telemetry/log.ts'
import { flipBit } from '../../certs/amd/kit.ts'
import { snpVm } from '../../certs/azure/kit.ts'
import { encodeAzureSnpJson } from '../../kit/azure-evidence.ts'
import { authorityOf, NOW } from '../../kit/snp-authority.ts'
import { startVendorServices } from '../../kit/vendor-services.ts'
import { operatorToml } from '../world.ts'

const CHIP_ID_BIT = 8 * 0x1a0
const REPORT_DATA_BIT = 8 * 0x50
const authority = await authorityOf()
const { anchors } = authority
const {
  report,
  certificates: [der = new Uint8Array()],
} = await authority.issue()
const { id, notAfter } = openVcek(der, anchors)

async function setUp(attestation = '') {
  const folder = await mkdtemp(join(tmpdir(), 'vceks-'))
  const kds = await startVendorServices()
  onTestFinished(() => kds.stop().then(() => rm(folder, { recursive: true })))
  kds.overrides.set(vcekUrl(id, ''), (_, response) => response.end(der))
  const sections = `[collateral]\namd_url = "${kds.url}"\n[attestation]\nvcek_dir = "${folder}"\n${attestation}`
  const config = parseKmsConfig(operatorToml(undefined, sections))
  const pauses: number[] = []
  const clock = { seconds: NOW }
  const start = () => {
    const { find: findVcek } = createVcekService({
      config: () => config,
      anchors,
      log: createLog({ level: 'silent' }),
      now: () => 1000 * clock.seconds,
      pause: async (ms) => void pauses.push(ms),
    })
    const revocation = { lists: () => [], memory: createSnpRevocationMemory() }
    return async (bytes = report, caller = 'pod'): Promise<string> => {
      const deps = { settings: decisionSettings(config), anchors, revocation, findVcek, caller }
      const evidence = await completeEvidence(deps, recogniseEvidence(bytes), startTrail(), NOW)
      return verifyAndAppraise(deps, evidence, startTrail(), NOW).tee
    }
  }
  return { folder, kds, pauses, clock, start, verify: start() }
}

describe('a report without a VCEK', () => {
  it('costs one fetch across concurrent requests and a restart', async () => {
    const { verify, start, kds, folder } = await setUp()
    expect(await Promise.all([verify(), verify()])).toEqual(['snp', 'snp'])
    expect(await start()()).toBe('snp')
    expect(kds.requests).toHaveLength(1)
    expect(await readdir(folder)).toEqual([vcekFileName(id)])
  })

  it('is served after another client has sent forged chip IDs', async () => {
    const { verify, kds } = await setUp()
    for (let bit = 0; bit < 20; bit++)
      await expect(verify(flipBit(report, CHIP_ID_BIT + bit), 'forger')).rejects.toThrow(/no VCEK/)
    expect(kds.requests).toHaveLength(CLIENT_BURST)
    expect(await verify()).toBe('snp')
  })

  it('a forged report for a real chip stores no VCEK, and does not block that chip', async () => {
    const { verify, kds, folder } = await setUp()
    await expect(verify(flipBit(report, REPORT_DATA_BIT))).rejects.toMatchObject({
      details: { check: 'snp.report-signature' },
    })
    expect(await readdir(folder)).toEqual([])
    expect(await verify()).toBe('snp')
    expect([kds.requests.length, (await readdir(folder)).length]).toEqual([1, 1])
  })

  it('is told to retry while the operator waits out a 429', async () => {
    const { verify, kds, pauses } = await setUp()
    kds.overrides.set(vcekUrl(id, ''), (_, response) =>
      kds.requests.length === 1
        ? response.writeHead(429, { 'retry-after': '10' }).end()
        : response.end(der),
    )
    await expect(verify()).rejects.toMatchObject({ details: { retryAfterSeconds: 2 } })
    expect(await verify()).toBe('snp')
    expect(pauses[0]).toBeGreaterThanOrEqual(10_000)
  })

  it('causes no fetch if the policy would refuse it', async () => {
    const { verify, kds } = await setUp(`chip_ids = ["${'ab'.repeat(64)}"]`)
    await expect(verify()).rejects.toMatchObject({ code: 'EVIDENCE_NOT_ALLOWED' })
    expect(kds.requests).toEqual([])
  })

  it('replaces a damaged file', async () => {
    const { verify, folder } = await setUp()
    await writeFile(join(folder, vcekFileName(id)), der.subarray(0, 99))
    expect(await verify()).toBe('snp')
  })

  it('is not verified with an expired VCEK from memory or from a file, but fetches again', async () => {
    const { verify, start, kds, clock } = await setUp()
    await verify()
    clock.seconds = notAfter
    for (const operator of [verify, start()]) await operator()
    expect(kds.requests).toHaveLength(1)
    clock.seconds += 1
    kds.overrides.set(vcekUrl(id, ''), (_, response) => response.writeHead(404).end())
    for (const operator of [verify, start()]) await expect(operator()).rejects.toThrow(/no VCEK/)
    expect(kds.requests).toHaveLength(3)
  })

  it('names the import as the remedy, which works offline without a restart', async () => {
    const { verify, kds, folder } = await setUp('fetch_vceks = false')
    await expect(verify()).rejects.toMatchObject({
      hint: expect.stringContaining('collateral import'),
    })
    const chain = [flipBit(der, 8 * der.length - 1), der, authority.certificates.ask, der]
    await writeFile(join(folder, 'chain.pem'), chain.map(encodeCertificatePem).join(''))
    const results = await importVceks([folder], { folder, anchors, nowSeconds: NOW })
    expect(results.map(({ result }) => result)).toEqual(['failed', 'written', 'unchanged'])
    expect(await verify()).toBe('snp')
    expect(kds.requests).toEqual([])
  })

  it('a Turin VCEK is looked up by 8 bytes of the chip ID and the FMC level', async () => {
    const turin = await authorityOf('Turin')
    const issued = await turin.issue()
    const ids = missingVceks({ ...issued, certificates: [] }, turin.anchors)
    expect(ids).toEqual(issued.certificates.map((leaf) => openVcek(leaf, turin.anchors).id))
    expect(ids.map((one) => vcekUrl(one, '')).join()).toMatch(
      /^\/vcek\/v1\/Turin\/\w{16}\?fmcSPL=\d+&blSPL=/,
    )
  })
})

describe('a host’s outdated VCEK', async () => {
  const earlier = await authority.issue({}, { leaf: { tcb: { ...id.tcb, snp: id.tcb.snp - 1 } } })
  const [outdated = new Uint8Array()] = earlier.certificates
  const onOwnHost = (signed = report, leaf = outdated): Uint8Array =>
    Buffer.from(
      JSON.stringify({
        attestation_report: Buffer.from(signed).toString('base64'),
        cert_chain: [encodeCertificatePem(leaf)],
      }),
    )
  const onAzure = Buffer.from(
    encodeAzureSnpJson({ ...(await (await snpVm()).issue()), vcek: outdated }),
  )

  describe.each([
    ['snp', onOwnHost()],
    ['az-snp-vtpm', onAzure],
  ])('in %s evidence', (tee, bytes) => {
    it('is replaced with one fetch', async () => {
      const { verify, kds } = await setUp()
      expect([await verify(bytes), await verify(bytes), kds.requests.length]).toEqual([tee, tee, 1])
    })

    it('causes no fetch if the policy would refuse the report', async () => {
      const { verify, kds } = await setUp(`chip_ids = ["${'ab'.repeat(64)}"]`)
      await expect(verify(bytes)).rejects.toMatchObject({ code: 'EVIDENCE_NOT_ALLOWED' })
      expect(kds.requests).toEqual([])
    })

    it('is refused, unless the verifier has the right VCEK', async () => {
      await expect((await setUp('fetch_vceks = false')).verify(bytes)).rejects.toThrow(/no VCEK/)
      const verifyWith = (...given: Uint8Array[]) =>
        verifyInPod(
          addCertificates(recogniseEvidence(bytes).parse(), given, anchors),
          { snp: anchors, tdx: INTEL_ANCHORS },
          NOW,
        )
      expect(() => verifyWith()).toThrow(/TCB/)
      expect(() => verifyWith(outdated)).toThrow(/TCB/)
      expect(verifyWith(authority.certificates.ask, der).tee).toBe(tee)
    })
  })

  it('verifies no report that the right VCEK has not signed', async () => {
    const { verify } = await setUp()
    await expect(verify(onOwnHost(flipBit(report, REPORT_DATA_BIT)))).rejects.toMatchObject({
      details: { check: 'snp.report-signature' },
    })
  })

  it('counts against the quota of reports without a VCEK', async () => {
    const { verify, kds } = await setUp()
    for (let bit = 0; bit < CLIENT_BURST; bit++)
      await expect(verify(flipBit(report, CHIP_ID_BIT + bit))).rejects.toThrow(/no VCEK/)
    await expect(verify(onOwnHost())).rejects.toThrow(/no VCEK/)
    expect(kds.requests).toHaveLength(CLIENT_BURST)
  })

  it('causes no fetch if it is forged or another chip’s, and neither does a current VCEK', async () => {
    const { verify, kds } = await setUp()
    const forged = flipBit(outdated, 8 * outdated.length - 1)
    for (const bytes of [onOwnHost(report, forged), onOwnHost(flipBit(report, CHIP_ID_BIT))])
      await expect(verify(bytes)).rejects.toMatchObject({ code: 'EVIDENCE_INVALID' })
    expect([await verify(onOwnHost(report, der)), kds.requests]).toEqual(['snp', []])
  })
})

describe('the KDS queue', () => {
  it('never limits a genuine fleet, and serves it first when many addresses fill the queue', () => {
    const queue = createKdsQueue()
    const fleet = { caller: 'fleet' }
    queue.credit(fleet)
    for (let chip = 0; chip < 3 * MAX_QUEUED; chip++) {
      queue.add({ caller: `forger ${chip}` }, 0)
      expect(queue.add(fleet, 0)).not.toBe(fleet)
      expect(queue.take(0)).toBe(fleet)
      queue.credit(fleet)
    }
  })

  it('counts an IPv6 /48 as one client, whose budget refills', () => {
    const queue = createKdsQueue()
    const add = (subnet: number, nowMs: number) =>
      queue.add({ caller: `2001:db8:1:${subnet}::/64` }, nowMs)
    for (let subnet = 0; subnet < CLIENT_BURST; subnet++) add(subnet, 0)
    expect(add(9, 0)).toBeDefined()
    expect(add(9, REFILL_MS)).toBeUndefined()
  })
})
