/** Every row of the platform table in the pure steps from a measurements file to a release. */

import { stringify } from 'smol-toml'
import { describe, expect, it } from 'vitest'
import { PLATFORMS_BY_TEE } from '../../../certs/platforms.ts'
import { parseEigenxToml } from '../../../helper/config/eigenx-toml.ts'
import { diffPolicies } from '../../../kms/config/policy-diff.ts'
import { publishPolicy } from '../../../kms/config/published-policy.ts'
import { checkNetwork, mergeTables, parseTable, type Table } from '../../../kms/network/file.ts'
import { PLATFORM_ROWS, PLATFORMS, type PlatformRow } from '../../../sdk/wire/platforms.ts'
import { applySettings } from '../../../toolkit/network/settings.ts'
import { checkMethod } from '../../../toolkit/release/folder/method.ts'
import { projectPin } from '../../../toolkit/release/init/pins.ts'
import { followNetwork } from '../../../toolkit/release/prepare/network-pins.ts'
import { readReleasedPod } from '../../../toolkit/release/publish/read-service.ts'
import { operatorSettings } from '../../../toolkit/sim/rehearsal/network.ts'
import { measurementOf, measurementsFile } from '../../kit/platforms.ts'
import { NOW, SHARED } from '../../kms/config/policy-kit.ts'
import { APP, configOf, readerOf } from './kit.ts'
import { decideByPolicies } from './service-kit.ts'

const EMPTY = parseTable(`[network]\nversion = 1\n${SHARED}`, '')
const AZURE = PLATFORMS['az-snp-vtpm']

async function networkOf(...files: Table[]) {
  const said: string[] = []
  const texts = Object.fromEntries(files.map((file, at) => [`file${at}`, stringify(file)]))
  const io = { ...readerOf(texts), err: (line: string) => void said.push(line) }
  const document = await applySettings(io, EMPTY, { measurements: Object.keys(texts) })
  return { ...checkNetwork(document, ''), said: said.join('\n') }
}

/** Each file is the list of one operator, and all operators are needed. */
async function assess({ method }: PlatformRow, files: Table[], env = {}, helper = {}) {
  const networks = await Promise.all(files.map((file) => networkOf(file)))
  return decideByPolicies(
    { EIGENX_TEE_METHODS: method, EIGENX_TEE_REFUSE_MARKS: 'unhardened-boot', ...env },
    new Map(networks.map(({ config }, at) => [`op${at}`, publishPolicy(config)])),
    files.length,
    NOW,
    { method, reportData: 'v2', ...helper },
  )
}

describe.each(PLATFORM_ROWS)('$method', (row) => {
  const { method } = row
  const [a, b] = [measurementsFile(row, 'a'), measurementsFile(row, 'b')]
  const ended = measurementsFile(row, 'c', { until: '2020-01-01' })
  const unhardened = measurementsFile(row, 'a', { hardened_boot: false })

  it('--measurements enables exactly the method of the guest', async () => {
    expect((await networkOf(a)).config.attestation.methods).toEqual([method])
  })

  it('--network pins the unexpired guests and their RuntimeClass, also beside another platform', async () => {
    const other = measurementsFile(row.cloud ? PLATFORMS.snp : AZURE, 'e')
    for (const files of [
      [other, a, ended, b],
      [a, ended, b, other],
    ]) {
      const config = {
        attestation: parseEigenxToml(configOf(APP)).attestation,
        operators: {},
      } as never
      const { text } = followNetwork({
        network: await networkOf(...files),
        networkPath: '',
        path: '',
        config,
        text: `[pins]\nmethods = ["${method}"]\n`,
        nowSeconds: NOW,
      })
      expect(parseTable(text, '')).toMatchObject({
        pins: { measurements: [measurementOf(row, 'a'), measurementOf(row, 'b')] },
        prepare: Object(a.network),
      })
    }
  })

  it.each([{}, { EIGENX_TEE_MEASUREMENTS: measurementOf(row, 'a') }])(
    'a release is confirmed only if the operators serve one common guest (%#)',
    async (env) => {
      expect(await assess(row, [a, a], env)).toMatchObject({ warnings: [], verdict: 'ready' })
      const foreign = PLATFORM_ROWS.filter((one) => one !== row).map((one) =>
        measurementsFile(one, 'a'),
      )
      for (const other of [b, ended, unhardened, ...foreign])
        expect(await assess(row, [a, other], env)).toMatchObject({
          verdict: 'refused',
          refusal: expect.objectContaining({ code: 'QUORUM_NOT_REACHED' }),
        })
    },
  )

  it('prepare and publish refuse a helper whose method the pin excludes', async () => {
    const wrong = row.cloudTpm ? 'auto' : method === 'eigenx-snp' ? 'eigenx-tdx' : 'eigenx-snp'
    const release = {
      publicEnv: { EIGENX_TEE_METHODS: method },
      hasSidecar: false,
      settingsPath: '',
    }
    expect(checkMethod({ ...release, method: wrong })).toMatchObject([
      { severity: 'refuse', message: expect.stringContaining(`method = "${method}"`) },
    ])
    expect((await assess(row, [a], {}, { method: wrong })).refusal).toBeDefined()
  })

  it('a rehearsal trusts the simulated image no further than the network trusts the real image', async () => {
    const platform = { method, tee: row.shortName, isSimulated: true }
    const settings = operatorSettings(await networkOf(unhardened), {
      config: {} as never,
      env: {},
      platform,
      now: new Date(1000 * NOW),
    })
    expect(stringify(settings)).toMatch(/^hardened_boot = false/m)
  })
})

it('a release whose pins refuse its own report data version is not served', async () => {
  const { snp } = PLATFORMS
  const { warnings } = await assess(
    snp,
    [measurementsFile(snp, 'a')],
    { EIGENX_TEE_REFUSE_MARKS: 'report-data-v1' },
    { reportData: 'v1' },
  )
  expect(warnings.join()).toContain('refuses report_data = "v1"')
})

it('a served bare-metal guest does not confirm a peer pod whose cloud image is refused', async () => {
  const both = mergeTables(
    measurementsFile(PLATFORMS.snp, 'a'),
    measurementsFile(AZURE, 'b', { hardened_boot: false }),
  )
  const withClass = async (name: string) => {
    const io = readerOf({
      'release/pod.yaml': `# runtimeClassName: kata-remote\n{ apiVersion: v1, kind: Pod, metadata: { name: app }, spec: { runtimeClassName:  ${name}, containers: [{ name: app, image: app }] } }`,
    })
    const pod = await readReleasedPod(io, 'release', {
      config: parseEigenxToml(configOf(APP)),
      workload: 'Pod/app',
    })
    return assess(AZURE, [both], { EIGENX_TEE_METHODS: 'eigenx-snp,az-snp-vtpm' }, pod)
  }
  expect(await withClass('kata-qemu-snp')).toMatchObject({ warnings: [], verdict: 'ready' })
  expect(await withClass('kata-remote')).toMatchObject({
    verdict: 'unconfirmed',
    warnings: [expect.stringContaining('only on bare-metal')],
  })
})

describe('Azure', () => {
  const exempt = measurementsFile(AZURE, 'a')
  const strict = measurementsFile(AZURE, 'a', { require_secure_boot: undefined })

  it('takes the paravisor from a second file, and names it if it is missing', async () => {
    const image = mergeTables(exempt, { attestation: { azure: { id_key_digests: [] } } })
    await expect(networkOf(image)).rejects.toThrow(/id_key_digests: pass the preflight/)
    const { config } = await networkOf(image, {
      attestation: { azure: { mrtds: ['e'.repeat(96)] } },
    })
    expect(config.attestation.methods).toEqual(['az-tdx-vtpm'])
  })

  it('a file relaxes no setting for other images', async () => {
    const wider = {
      methods: ['ecdsa'],
      allow_self_asserted_initdata: true,
      azure: { require_secure_boot: false },
    }
    const { config, said } = await networkOf(mergeTables(strict, { attestation: wider }))
    expect(config.attestation).toEqual((await networkOf(exempt)).config.attestation)
    expect(said).toMatch(/not applied.*allow_self_asserted_initdata.*ecdsa/)
  })

  it('an image that needs Secure Boot is not confirmed', async () => {
    expect(await assess(AZURE, [exempt, strict])).toMatchObject({
      verdict: 'unconfirmed',
      warnings: [expect.stringContaining('only with Secure Boot')],
    })
  })

  it('operators that agree on PCR 4 but not on PCR 11 serve no common guest', async () => {
    const other = measurementsFile(AZURE, 'a', { pcr11: 'f'.repeat(64) })
    const env = { EIGENX_TEE_MEASUREMENTS: measurementOf(AZURE, 'a') }
    expect((await assess(AZURE, [exempt, other], env)).refusal).toBeDefined()
  })

  it('an exemption from Secure Boot needs the consent of the operator', async () => {
    const [before, after] = [await networkOf(strict), await networkOf(exempt)]
    expect(diffPolicies(publishPolicy(before.config), publishPolicy(after.config))).toMatchObject([
      { admitsMore: true },
    ])
  })

  it.each(['azsnpvtpm', 'az-snp-vtpm'])('an agent that reports %s is recognised', (name) => {
    expect(PLATFORMS_BY_TEE.get(name)).toBe('az-snp-vtpm')
  })
})

describe('the project pin on GCP', () => {
  const [method, project] = ['gcp-snp-vtpm', '123456789012']

  it('init requires a project number, and pins it', () => {
    expect(projectPin([method], [project])).toEqual({ machines: [project] })
    for (const wrong of [[], ['my-project']])
      expect(() => projectPin([method], wrong)).toThrow(/project's number/)
    expect(() => projectPin([method, 'eigenx-snp'], [project])).toThrow(/alone/)
    expect(() => projectPin(['eigenx-snp'], [project])).toThrow(/goes with/)
  })

  it('prepare warns of a release without it, and refuses a helper in the pod', () => {
    const findings = checkMethod({
      method,
      publicEnv: { EIGENX_TEE_METHODS: method },
      hasSidecar: true,
      settingsPath: '',
    })
    expect(findings.map(({ code }) => code)).toEqual(['GCP_HELPER_IN_POD', 'PROJECT_NOT_PINNED'])
  })
})
