import type { RequestListener } from 'node:http'
import { afterEach, beforeAll, describe, expect, test } from 'vitest'
import { encodeEvidence, explainSample, readSignedFields } from '../../../certs/agent/evidence.ts'
import { createAaClient, MAX_EVIDENCE_BYTES } from '../../../certs/agent/rest.ts'
import { parseWireSnpEvidence } from '../../../certs/amd/wire.ts'
import { azureNonce } from '../../../certs/azure/binding.ts'
import { parseTdxQuote } from '../../../certs/intel/quote.ts'
import { parseWireTdxEvidence } from '../../../certs/intel/wire.ts'
import { PLATFORMS_BY_TEE } from '../../../certs/platforms.ts'
import { toBase64, toBase64Url, utf8ToBytes } from '../../../sdk/bytes.ts'
import { requestBytes } from '../../../sdk/http/node-http.ts'
import type { AzureFields } from '../../../toolkit/sim/azure-vm.ts'
import { SIM_BOOT_LOG } from '../../../toolkit/sim/boot-log.ts'
import { snpVm, tdxVm } from '../../certs/azure/kit.ts'
import { issueTdx } from '../../certs/intel/kit.ts'
import { evidenceJson, listen } from '../../helper/kit.ts'
import { startAttestationAgent } from '../../kit/attestation-agent.ts'
import { encodeAzureSnpJson, encodeAzureTdxJson } from '../../kit/azure-evidence.ts'
import type { TdxIssueOptions } from '../../kit/evidence/tdx.ts'

const RAW = Uint8Array.from({ length: 64 }, (_, i) => 255 - i)
const HEX_TEXT = utf8ToBytes('0123456789abcdef'.repeat(4))

const running: { stop: () => Promise<void> }[] = []
afterEach(async () => {
  await Promise.all(running.splice(0).map(({ stop }) => stop()))
})

async function agent(knowsEncoding = true) {
  const started = await startAttestationAgent({ getEvidence: evidenceJson, knowsEncoding })
  running.push(started)
  return started
}

async function server(handler: RequestListener) {
  const started = await listen(handler)
  running.push(started)
  return started
}

function collect(url: string, reportData = RAW, timeoutMs = 5000) {
  return createAaClient({ exchange: requestBytes }, { url, timeoutMs }).collect(reportData)
}

const answering =
  (status: number, body: string): RequestListener =>
  (_, response) => {
    response.writeHead(status).end(body)
  }

describe('an agent that gives no evidence', () => {
  test('distinguishes an agent built without the attester from a machine without a TEE', () => {
    for (const [driver, name] of [
      ['/sys/devices/platform/sev-guest', 'AMD SEV-SNP'],
      ['/sys/class/misc/tdx_guest', 'Intel TDX'],
    ]) {
      const error = explainSample((path) => path === driver)
      expect(error).toMatchObject({ code: 'AGENT_PROTOCOL' })
      expect(error.message).toContain(`${name}: it was built without the attester`)
    }
    expect(explainSample(() => false)).toMatchObject({ code: 'NOT_IN_TEE' })
  })

  test('the hint points to the agent’s log when the agent fails or hangs', async () => {
    const { url } = await server(answering(500, ''))
    const hint = expect.stringContaining('log of the Attestation Agent')
    await expect(collect(url)).rejects.toMatchObject({ code: 'AGENT_PROTOCOL', hint })
    const hanging = await server(() => {})
    await expect(collect(hanging.url, RAW, 20)).rejects.toMatchObject({ code: 'TIMEOUT', hint })
  })
})

describe('the agent of a current image', () => {
  test('attests raw bytes and text alike', async () => {
    const { url } = await agent()
    for (const reportData of [RAW, HEX_TEXT, new Uint8Array(64)]) {
      const evidence = await collect(`${url}/`, reportData)
      expect(evidence).toMatchObject({ tee: 'snp', report: { length: 1184 } })
      expect(readSignedFields(evidence).reportData).toEqual(reportData)
      expect(evidence).toMatchObject(parseWireSnpEvidence(encodeEvidence(evidence)))
    }
  })

  test('sends raw report data as unpadded base64url, and text unencoded', async () => {
    const urls: string[] = []
    const { url } = await server((request, response) => {
      urls.push(request.url ?? '')
      response.end(evidenceJson(urls.length === 1 ? RAW : HEX_TEXT))
    })
    await collect(url)
    await collect(url, HEX_TEXT)
    expect(urls).toEqual([
      `/aa/evidence?runtime_data=${toBase64Url(RAW)}&encoding=base64`,
      `/aa/evidence?runtime_data=${'0123456789abcdef'.repeat(4)}`,
    ])
  })
})

describe('the agent of an old image', () => {
  test('an old agent that attests the base64 text itself gives VERSION_UNSUPPORTED', async () => {
    const { url } = await server((request, response) => {
      const text = new URL(request.url ?? '', 'http://x').searchParams.get('runtime_data') ?? ''
      response.end(evidenceJson(utf8ToBytes(text).slice(0, 64)))
    })
    await expect(collect(url)).rejects.toMatchObject({ code: 'VERSION_UNSUPPORTED' })
  })

  test('an old agent still attests report data that is text', async () => {
    const { url } = await agent(false)
    expect(readSignedFields(await collect(url, HEX_TEXT)).reportData).toEqual(HEX_TEXT)
  })
})

test.each<[string, number, string, string | undefined]>([
  ['names its TEE', 200, '{"version":"v0.21.0","tee":"aztdxvtpm","feature":"all"}', 'aztdxvtpm'],
  ['is of before March 2026', 200, '{"version":"v0.17.0"}', undefined],
  ['has no such route', 404, 'URL NOT FOUND', undefined],
  ['fails', 500, '{"tee":"snp"}', undefined],
  ['answers with a list', 200, '["tee"]', undefined],
  ['answers with null', 200, 'null', undefined],
  ['has the longest name', 200, `{"tee":"${'x'.repeat(32)}"}`, 'x'.repeat(32)],
])('teeName returns the TEE or undefined for an agent that %s', async (_, status, body, name) => {
  const { url } = await server(answering(status, body))
  expect(await createAaClient({ exchange: requestBytes }, { url }).teeName()).toBe(name)
})

test('maps the TEE names of kbs-types to platforms', () => {
  expect(Object.fromEntries(PLATFORMS_BY_TEE)).toEqual({
    snp: 'snp',
    tdx: 'tdx',
    'az-snp-vtpm': 'az-snp-vtpm',
    'az-tdx-vtpm': 'az-tdx-vtpm',
    azsnpvtpm: 'az-snp-vtpm',
    aztdxvtpm: 'az-tdx-vtpm',
  })
})

test.each<[string, string, string | readonly string[]]>([
  ['of a kind', '{"additional_tees":["nvidia"]}', ['nvidia']],
  ['that are no list', '{"additional_tees":"nvidia"}', []],
  ['without a name', '{"additional_tees":[""]}', 'AGENT_PROTOCOL'],
  ['whose name is a number', '{"additional_tees":[7]}', 'AGENT_PROTOCOL'],
  ['in more than 16 KiB', ' '.repeat(16 * 1024 + 1), 'INPUT_TOO_LARGE'],
])('listDevices validates a response with devices %s', async (_, body, expected) => {
  const { url } = await server(answering(200, body))
  const devices = createAaClient({ exchange: requestBytes }, { url }).listDevices?.(RAW)
  if (typeof expected === 'string') await expect(devices).rejects.toMatchObject({ code: expected })
  else expect(await devices).toEqual(expected)
})

describe('the agent of a TD', () => {
  const tdx = (options: TdxIssueOptions = {}) =>
    startAttestationAgent({
      getEvidence: async (reportData) =>
        (await issueTdx({ ...options, report: { ...options.report, reportData } })).aaJson(),
    }).then((started) => {
      running.push(started)
      return started
    })

  test('attests raw bytes and text alike, in quotes of both versions', async () => {
    for (const version of [4, 5] as const) {
      const { url } = await tdx({ version })
      for (const reportData of [RAW, HEX_TEXT]) {
        const evidence = await collect(url, reportData)
        expect(evidence.tee).toBe('tdx')
        expect(readSignedFields(evidence).reportData).toEqual(reportData)
      }
    }
  })

  test('may pad the quote, as providers with fixed buffers do', async () => {
    const { url } = await tdx({ quote: () => ({ trailing: new Uint8Array(3000) }) })
    expect(readSignedFields(await collect(url)).reportData).toEqual(RAW)
  })

  test('collects the quote from an agent that also sends an event log', async () => {
    const { url } = await tdx({ eventLog: SIM_BOOT_LOG })
    const { quote } = parseWireTdxEvidence(encodeEvidence(await collect(url)))
    expect(parseTdxQuote(quote).report.reportData).toEqual(RAW)
  })

  test('is refused where the quote carries other report data', async () => {
    const { quote } = await issueTdx({ report: { reportData: RAW } })
    const { url } = await server(answering(200, JSON.stringify({ quote: toBase64(quote) })))
    await expect(collect(url, HEX_TEXT)).rejects.toMatchObject({ code: 'AGENT_PROTOCOL' })
    await expect(collect(url, RAW.toReversed())).rejects.toMatchObject({
      code: 'VERSION_UNSUPPORTED',
    })
  })

  test.each<[string, (quote: Uint8Array) => object]>([
    ['cut short', (quote) => ({ quote: toBase64(quote.subarray(0, -1)) })],
    ['of an SGX enclave', (quote) => ({ quote: toBase64(quote.with(4, 0)) })],
    ['of version 3', (quote) => ({ quote: toBase64(quote.with(0, 3)) })],
    ['of 17 KiB', () => ({ quote: toBase64(new Uint8Array(17 * 1024)) })],
    ['that is no text', () => ({ quote: [1, 2, 3] })],
    ['that is null', () => ({ quote: null })],
    ['beside a report of AMD', (quote) => ({ quote: toBase64(quote), attestation_report: {} })],
    ['beside an HCL report of Azure', (quote) => ({ td_quote: toBase64(quote), hcl_report: 'AA' })],
  ])('is refused with a quote %s', async (_, lie) => {
    const { quote } = await issueTdx({ report: { reportData: HEX_TEXT } })
    const { url } = await server(answering(200, JSON.stringify(lie(quote))))
    await expect(collect(url, HEX_TEXT)).rejects.toMatchObject({ code: 'AGENT_PROTOCOL' })
  })
})

describe('the agent of an Azure confidential VM', () => {
  // Their keys are slow to make, and an agent's answer is waited for.
  beforeAll(() => Promise.all([snpVm(), tdxVm()]))

  const vtpm = async (
    getEvidence: (nonce: Uint8Array) => Promise<string>,
    knowsEncoding = true,
  ) => {
    const started = await startAttestationAgent({ getEvidence, vtpm: true, knowsEncoding })
    running.push(started)
    return createAaClient({ exchange: requestBytes }, { url: started.url })
  }
  const snp = (fields: Partial<AzureFields>) => async (nonce: Uint8Array) =>
    encodeAzureSnpJson(await (await snpVm()).issue({ nonce, ...fields }))
  const tdx = (fields: Partial<AzureFields>) => async (nonce: Uint8Array) => {
    const { collateral: _, ...evidence } = await (await tdxVm()).machine.issue({ nonce, ...fields })
    return encodeAzureTdxJson(evidence)
  }
  const forms: [string, Parameters<typeof vtpm>[0]][] = ([0, 1, 2] as const).flatMap((version) => [
    [`az-snp-vtpm, version ${version}`, snp({ version })],
    [`az-tdx-vtpm, version ${version}`, tdx({ version })],
  ])

  test.each(forms)(
    'binds the nonce in the vTPM quote, and forwards the response unchanged: %s',
    async (form, make) => {
      for (const knowsEncoding of [true, false]) {
        let answer = ''
        const source = await vtpm(async (nonce) => (answer = await make(nonce)), knowsEncoding)
        const evidence = await source.collect(RAW, 'vtpm')
        expect(form).toContain(evidence.tee)
        expect(readSignedFields(evidence).reportData).toEqual(azureNonce(RAW))
        expect(new TextDecoder().decode(encodeEvidence(evidence))).toBe(answer)
      }
    },
  )

  test('fails on 64 bytes of report data, as a vTPM does', async () => {
    const source = await vtpm(snp({}))
    for (const reportData of [RAW, HEX_TEXT])
      await expect(source.collect(reportData)).rejects.toMatchObject({ code: 'AGENT_PROTOCOL' })
  })

  test.each<[string, (nonce: Uint8Array) => Promise<string>]>([
    ['another nonce', () => snp({ nonce: azureNonce(HEX_TEXT) })(new Uint8Array())],
    ['the report data itself', () => snp({ nonce: RAW, version: 1 })(new Uint8Array())],
    ['a report of AMD', async (nonce) => evidenceJson(new Uint8Array(64).with(0, nonce[0] ?? 0))],
    ['no quote', async (nonce) => (await snp({})(nonce)).replace('tpm_quote', 'tpm')],
    ['a quote of something else', async () => '{"hcl_report":"","td_quote":"","tpm_quote":{}}'],
    ['both kinds', async (nonce) => (await snp({})(nonce)).replace('{', '{"td_quote":"",')],
  ])('is refused with %s', async (_, make) => {
    const source = await vtpm(make)
    await expect(source.collect(RAW, 'vtpm')).rejects.toMatchObject({ code: 'AGENT_PROTOCOL' })
  })

  test('drops a member that a newer agent has added', async () => {
    let known = ''
    const source = await vtpm(async (nonce) => {
      known = await tdx({})(nonce)
      return known.replace('{', '{"more":1,')
    })
    expect(new TextDecoder().decode(encodeEvidence(await source.collect(RAW, 'vtpm')))).toBe(known)
  })

  test('refuses vTPM evidence when a report was requested', async () => {
    const json = await snp({ version: 1 })(RAW)
    const { url } = await server(answering(200, json))
    await expect(collect(url, RAW)).rejects.toMatchObject({
      details: { reason: expect.stringContaining('where a report was requested') },
    })
  })
})

describe('anything else is refused', () => {
  test.each<[string, RequestListener, string]>([
    [
      'evidence for other report data',
      (_, response) => response.end(evidenceJson(RAW)),
      'AGENT_PROTOCOL',
    ],
    [
      'the sample attester of a machine without TEE',
      answering(200, '{"svn":"1","report_data":"AA"}'),
      'NOT_IN_TEE',
    ],
    ['garbage', answering(200, '\u0000\u0001'), 'AGENT_PROTOCOL'],
    ['an empty body', answering(200, ''), 'AGENT_PROTOCOL'],
    ['a list', answering(200, '[]'), 'AGENT_PROTOCOL'],
    ['null', answering(200, 'null'), 'AGENT_PROTOCOL'],
    ['a number', answering(200, '7'), 'AGENT_PROTOCOL'],
    ['as much as fits', answering(200, ' '.repeat(MAX_EVIDENCE_BYTES)), 'AGENT_PROTOCOL'],
    ['nothing known', answering(200, '{"report":"AAAA"}'), 'AGENT_PROTOCOL'],
    ['evidence of another kind', answering(200, '{"quote":"AAAA"}'), 'AGENT_PROTOCOL'],
    [
      'bytes that are no text',
      (_, response) => response.end(Buffer.from([0xff, 0xfe])),
      'AGENT_PROTOCOL',
    ],
    ['a failing attester', answering(500, 'internal error'), 'AGENT_PROTOCOL'],
    [
      'a redirect',
      (_, response) => response.writeHead(302, { location: 'http://evil.example' }).end(),
      'AGENT_PROTOCOL',
    ],
    [
      'a byte more than fits',
      answering(200, ' '.repeat(MAX_EVIDENCE_BYTES + 1)),
      'INPUT_TOO_LARGE',
    ],
    ['silence', () => {}, 'TIMEOUT'],
  ])('%s', async (_, handler, code) => {
    const { url } = await server(handler)
    await expect(collect(url, HEX_TEXT, 1500)).rejects.toMatchObject({ code })
  })

  test.each([403, 404])(
    'the hint names the setting that enables the attestation API after status %s',
    async (status) => {
      const { url } = await server(answering(status, 'URL NOT FOUND'))
      await expect(collect(url)).rejects.toMatchObject({
        hint: expect.stringContaining('agent.guest_components_rest_api=attestation'),
      })
    },
  )

  test('a closed port gives AGENT_UNREACHABLE', async () => {
    const { url, stop } = await server(() => {})
    await stop()
    running.length = 0
    await expect(collect(url)).rejects.toMatchObject({ code: 'AGENT_UNREACHABLE' })
  })

  test('report data of the wrong length throws a RangeError', async () => {
    await expect(collect('http://127.0.0.1:1', new Uint8Array(63))).rejects.toThrow(RangeError)
  })
})
