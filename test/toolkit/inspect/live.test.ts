/** The SDK's handler over the helper's routes and simulated processors, as `inspect` sees it. */
import { once } from 'node:events'
import type { RequestListener } from 'node:http'
import { createServer } from 'node:https'
import { afterAll, describe, expect, onTestFinished, test, vi } from 'vitest'
import { parseAgentEvidence } from '../../../certs/agent/evidence.ts'
import { createAttester } from '../../../helper/keys/attest.ts'
import { checkNetwork } from '../../../kms/network/file.ts'
import { bytesToHex } from '../../../sdk/bytes.ts'
import { tlsProofKey } from '../../../sdk/crypto/key-proof.ts'
import { wellKnown } from '../../../sdk/index.ts'
import { createKeyPair } from '../../../sdk/node/key-pair.ts'
import { selfSign } from '../../../sdk/node/self-signed.ts'
import { DISCLOSURE } from '../../../toolkit/chain/release-info.ts'
import { createEvidenceVerifier } from '../../../toolkit/inspect/evidence.ts'
import { type LiveInput, liveRows } from '../../../toolkit/inspect/live-rows.ts'
import { parseWellKnown, type Visit } from '../../../toolkit/live/response.ts'
import { visitApp } from '../../../toolkit/live/visit.ts'
import { createAmd } from '../../../toolkit/sim/amd.ts'
import type { Processor } from '../../../toolkit/sim/certificates.ts'
import { serveWellKnown } from '../../../toolkit/sim/inspection.ts'
import { createIntel, SIM_PCK } from '../../../toolkit/sim/intel.ts'
import collateral from '../../../toolkit/sim/tdx-collateral.json' with { type: 'json' }
import { SIMULATED_IMAGES } from '../../../toolkit/sim/vendor.ts'
import { APP_ID, AVS, clientOf, identityOf, makeCluster, makeHelper } from '../../helper/kit.ts'
import { ROOT_CRL_PATH, startVendorServices } from '../../kit/vendor-services.ts'
import { appOf, claimOf, envOf, initdataOf, says } from './kit.ts'

const now = Math.floor(Date.now() / 1000)
const [amd, intel, vendors] = await Promise.all([
  createAmd(now),
  createIntel(now),
  startVendorServices(),
])
afterAll(vendors.stop)
const cluster = makeCluster(3)
const [initdata, other] = [initdataOf(1), initdataOf(2)]
const { privateKey } = createKeyPair('ec', { namedCurve: 'P-256' })
const foreignTls = {
  key: privateKey.export({ type: 'pkcs8', format: 'pem' }),
  cert: await selfSign(privateKey, { type: 'dns', value: 'localhost' }),
}

function podOn(processor: Processor, identity = {}, tee = 'snp') {
  const source = {
    teeName: async () => tee,
    collect: async (reportData: Uint8Array) =>
      parseAgentEvidence(processor.attest({ digest: initdata.digest, debug: false }, reportData)),
  }
  const pod = { initdata, config: { attestation: { method: 'auto' } } }
  const attest = createAttester(Object(pod), source)
  return clientOf(
    makeHelper(
      identityOf({ ...cluster, environmentSha256: claimOf(envOf(initdata)), ...identity }),
      { attest },
    ),
  )
}

async function visitOf(...app: Parameters<typeof serveWellKnown>): Promise<Visit> {
  const { url, stop } = await serveWellKnown(...app)
  const visit = await visitApp(url).finally(stop)
  return typeof visit === 'string' ? expect.unreachable(visit) : visit
}

function verifierOf(attestation: object = {}, tdx = intel.anchors) {
  const contracts = {
    allocation_manager: AVS,
    key_registrar: AVS,
    app_controller: AVS,
    epoch_log: AVS,
  }
  const network = {
    network: { version: 1 },
    chain: { chain_id: 31337 },
    contracts: { ...contracts, avs: AVS, operator_set_id: 0 },
    collateral: {
      amd_url: vendors.url,
      intel_url: vendors.url,
      intel_root_crl_url: vendors.url + ROOT_CRL_PATH,
    },
    attestation: {
      measurements: [{ ...SIMULATED_IMAGES.snp, enforces_initdata: true, hardened_boot: true }],
      tdx: {
        measurements: [{ ...SIMULATED_IMAGES.tdx, enforces_initdata: true, hardened_boot: true }],
      },
      ...attestation,
    },
  }
  const anchors = { snp: amd.anchors, tdx }
  return createEvidenceVerifier(checkNetwork(network, 'file').config, anchors, () => new Date())
}

const client = podOn(amd)
const visit = await visitOf(client)
const honest: LiveInput = {
  visit,
  app: APP_ID,
  isAppClaimed: false,
  masterPublicKey: bytesToHex(cluster.masterPublicKey),
  facts: appOf([envOf(initdata)]),
  wallets: [],
  verify: verifierOf(),
}
const rowsOf = async (changes: Partial<LiveInput> = {}) =>
  (await liveRows({ ...honest, ...changes })).rows
const resultsOf = async (changes?: Partial<LiveInput>) =>
  (await rowsOf(changes)).map(({ result }) => result)

test('an honest app passes with its EVM and Solana address, and with no other', async () => {
  const { evm, solana } = await client.getAddresses({ count: 2 })
  const [wallets = [], others = []] = [0, 1].map((at) =>
    [evm, solana].map((list) => list[at]?.address ?? ''),
  )
  expect(await resultsOf({ wallets })).toEqual(['passed', 'passed', 'passed'])
  expect(await resultsOf({ wallets: others })).toEqual(['passed', 'passed', 'failed'])
})

const unlisted = [{ value: '11'.repeat(48), enforces_initdata: true }]
test.each<[string, Partial<LiveInput>, string]>([
  ['another nonce', { visit: { ...visit, nonce: '0'.repeat(64) } }, 'another nonce'],
  ['another app', { app: AVS }, 'another app'],
  [
    'another app’s name',
    { app: AVS, visit: { ...visit, document: { ...visit.document, appId: AVS } } },
    'not signed',
  ],
  [
    'another master key',
    { masterPublicKey: bytesToHex(makeCluster(1).masterPublicKey) },
    'not signed',
  ],
  [
    'another generation',
    { facts: appOf([envOf(initdata, { EIGENX_TEE_KEY_GENERATIONS: '1,0' })]) },
    'generation 1',
  ],
  ['initdata that nothing pins', { facts: appOf([envOf(other)]) }, 'no served release pins'],
  ['an old release', { facts: appOf([envOf(initdata), envOf(other)]) }, 'runs release 0'],
  [
    'an unlisted measurement',
    { verify: verifierOf({ measurements: unlisted }) },
    'EVIDENCE_NOT_ALLOWED',
  ],
  ['no listed measurement', { verify: verifierOf({ measurements: [] }) }, 'does not list'],
])('Live fails with %s, and nothing else passes', async (_, changes, reason) => {
  const unknown = { result: 'unknown' }
  expect(await rowsOf(changes)).toMatchObject([says('failed', reason), unknown, unknown])
})

test('Live does not pass unless the guest enforces the pinned configuration and secrets', async () => {
  const attested = await honest.verify(
    { appId: APP_ID, masterPublicKey: honest.masterPublicKey, generation: 0 },
    visit.document.attestation,
  )
  const liveOf = async (facts: LiveInput['facts'], change = {}) =>
    (await rowsOf({ facts, verify: async () => ({ ...attested, ...change }) }))[0]
  const unmet = (result: string, reason: string) => ({ ...says(result, reason), required: true })
  expect(await liveOf(honest.facts, { enforcesInitdata: false })).toMatchObject(
    unmet('unknown', 'as enforcing'),
  )
  const unpinned = envOf(other, { EIGENX_TEE_INITDATA_SHA384: undefined })
  expect(await liveOf(appOf([unpinned]))).toMatchObject(unmet('unknown', 'no configuration'))
  expect(await liveOf(appOf([envOf(initdata), unpinned]))).toMatchObject(
    unmet('failed', 'runs release 0'),
  )
  const hidden = envOf(other, { [DISCLOSURE]: undefined })
  expect(await liveOf(appOf([hidden]))).toMatchObject(unmet('failed', 'no served release pins'))
  const [old] = honest.facts.releases
  const renewed = Object({ ...old, id: 1n, release: { ...old?.release, encryptedEnv: 'aa' } })
  expect(await liveOf({ releases: [Object(old), renewed], served: [renewed] })).toMatchObject(
    unmet('failed', 'secrets of release 0'),
  )
})

describe('the CAA record', () => {
  const url = 'https://ca.test/acct/1'
  const withAccount = (more = {}): Visit => {
    const text = JSON.stringify({
      ...visit.document,
      acmeAccounts: [{ generation: 0, url }],
      ...more,
    })
    return { ...visit, document: parseWellKnown(Buffer.from(text)) ?? expect.unreachable() }
  }
  const { releases } = appOf([envOf(initdata), envOf(other)])

  test('is labelled as needed and not checked', async () => {
    expect((await rowsOf({ visit: withAccount() }))[1]?.details).toEqual([
      ['ACME account', `${url} (key generation 0)`],
      [
        'CAA record (needed, not checked)',
        `localhost. CAA 0 issue "DOMAIN-OF-THE-CA; accounturi=${url}"`,
      ],
    ])
  })

  test.each<[string, string, Partial<LiveInput>]>([
    ['a proxy’s key', 'failed', { visit: { ...withAccount(), spki: new Uint8Array(91) } }],
    ['a proxy that drops the proofs', 'unknown', { visit: withAccount({ proofs: [] }) }],
    ['an app that only the server names', 'passed', { isAppClaimed: true }],
    ['the previous release', 'passed', { facts: { releases, served: releases.toReversed() } }],
    [
      'an account with a quote',
      'passed',
      { visit: withAccount({ acmeAccounts: [{ generation: 0, url: `${url}"` }] }) },
    ],
  ])('is not shown for %s, where Connection is %s', async (_, result, changes) => {
    const rows = await rowsOf({ visit: withAccount(), ...changes })
    expect(rows[1]?.result).toBe(result)
    expect(JSON.stringify(rows)).not.toContain(url)
  })

  test('is not shown for the derived TLS key, once the pod has an imported mnemonic', async () => {
    const value = `${'abandon '.repeat(11)}about`
    const environment = new Map([['MNEMONIC', { value, sealed: true }]])
    const { nonce, document } = await visitOf(podOn(amd, { environment }))
    const relayed = { ...withAccount({ attestation: document.attestation }), nonce }
    const rows = await rowsOf({ visit: relayed })
    expect(JSON.stringify(rows)).not.toContain(url)
    expect(rows.slice(0, 2)).toMatchObject([{ result: 'passed' }, says('failed', 'no longer uses')])
  })
})

test('an app that proves no key passes neither Connection nor Wallet', async () => {
  const silent = { ...visit, document: { ...visit.document, proofs: [] } }
  expect(await resultsOf({ visit: silent })).toEqual(['passed', 'unknown', 'unknown'])
})

test('a pod of the previous release passes in its window, with a warning', async () => {
  const { releases } = appOf([envOf(initdata), envOf(other)])
  const [live] = await rowsOf({ facts: { releases, served: releases.toReversed() } })
  expect(live).toMatchObject({ result: 'passed', warnings: [expect.stringContaining('previous')] })
})

test('Live compares the attested environment with the release', async () => {
  const [own, changed] = [envOf(initdata), envOf(initdata, { PAYOUT: 'users' })]
  const liveOf = async (...history: (typeof own)[]) => (await rowsOf({ facts: appOf(history) }))[0]
  expect(await liveOf(own, changed)).toMatchObject(says('failed', 'secrets of release 0'))
  expect(await liveOf(changed)).toMatchObject(says('failed', 'not those of any release'))
  const again = envOf(initdata, { EIGENX_TEE_PREVIOUS_RELEASE: '1=2027-01-01T00:00:00Z' })
  expect(await liveOf(own, again)).toMatchObject(says('passed', 'release 1'))
  const { environment: _, ...attestation } = visit.document.attestation
  const silent = { ...visit, document: { ...visit.document, attestation } }
  expect((await rowsOf({ visit: silent }))[0]).toMatchObject(says('unknown', 'does not say'))
})

test('an image without hardened_boot gets a warning, and fails where it is refused', async () => {
  const measurements = [{ ...SIMULATED_IMAGES.snp, enforces_initdata: true }]
  const verify = verifierOf({ measurements })
  const env = envOf(initdata, { EIGENX_TEE_REFUSE_MARKS: 'unhardened-boot' })
  const pod = podOn(amd, { environmentSha256: claimOf(env) })
  const refusing = { facts: appOf([env]), visit: await visitOf(pod) }
  expect((await rowsOf(refusing))[0]).toMatchObject({ result: 'passed', warnings: [] })
  expect((await rowsOf({ verify }))[0]).toMatchObject({
    result: 'passed',
    warnings: [expect.stringContaining('hardened_boot')],
  })
  expect((await rowsOf({ verify, ...refusing }))[0]).toMatchObject(
    says('failed', 'release 0 requires'),
  )
  const requiring = verifierOf({ measurements, require_hardened_boot: true })
  expect((await rowsOf({ verify: requiring }))[0]).toMatchObject(says('failed', 'network requires'))
})

test('a proxy with another key fails, even with that key attested by the app', async () => {
  const proxied = await visitOf(client, foreignTls)
  expect((await rowsOf({ visit: proxied }))[1]).toMatchObject(says('failed', 'proxy'))
  const key = tlsProofKey('localhost', proxied.spki)
  const { signature } = await client.attest(key)
  const proofs = [signature, ...visit.document.proofs.map((proof) => proof.signature)].map(
    (one) => ({ kind: 'tls', key: bytesToHex(key), signature: one }),
  )
  const forged = { ...proxied, document: { ...proxied.document, proofs } }
  expect((await rowsOf({ visit: forged }))[1]?.result).toBe('failed')
})

test('a TLS key counts only for its domain, and without a CA only with --app', async () => {
  expect((await resultsOf({ visit: { ...visit, host: 'bank.example' } }))[1]).toBe('failed')
  const untrusted = { ...visit, certificateProblem: 'DEPTH_ZERO_SELF_SIGNED_CERT' }
  expect((await resultsOf({ visit: untrusted, isAppClaimed: true }))[1]).toBe('unknown')
  expect((await resultsOf({ visit: untrusted }))[1]).toBe('passed')
})

test('the TLS key and wallet of an imported mnemonic fail', async () => {
  const value = `${'abandon '.repeat(11)}about`
  const environment = new Map([['MNEMONIC', { value, sealed: true }]])
  const imported = says('failed', 'imported mnemonic')
  const rows = await rowsOf({ visit: await visitOf(podOn(amd, { environment })) })
  expect(rows).toMatchObject([{ result: 'passed' }, imported, imported])
})

test('a missing VCEK is fetched, else Live is unknown', async () => {
  const bare = await createAmd(now, 'kds')
  const changes = { visit: await visitOf(podOn(bare)) }
  expect((await rowsOf(changes))[0]).toMatchObject(says('unknown', 'VCEK'))
  for (const [path, der] of bare.vceks) vendors.lists.set(path, der)
  expect((await resultsOf(changes))[0]).toBe('passed')
})

test('a required CRL is requested, and without it Live is unknown', async () => {
  const verify = verifierOf({ require_crl: true, crl_dir: 'crl' })
  expect((await resultsOf({ verify }))[0]).toBe('unknown')
  expect(vendors.requests).toContain('/vcek/v1/Milan/crl')
})

test('missing DCAP collateral is fetched, else Live is unknown', async () => {
  const changes = { visit: await visitOf(podOn(intel, {}, 'tdx')) }
  expect((await rowsOf(changes))[0]).toMatchObject(says('unknown', 'collateral'))
  vendors.platforms.set(bytesToHex(SIM_PCK.fmspc).toUpperCase(), intel.collateral)
  expect((await resultsOf(changes))[0]).toBe('passed')
})

test.each<[string, RequestListener, string]>([
  ['a redirect', (_, out) => out.writeHead(302, { location: '/next' }).end(), 'not followed'],
  ['404', (_, out) => out.writeHead(404).end(), 'HTTP 404'],
  ['429', (_, out) => out.writeHead(429).end(), 'HTTP 429'],
  ['over 2 MiB', (_, out) => out.end(Buffer.alloc(2 * 1024 * 1024 + 1)), 'more than'],
  ['garbage', (_, out) => out.end('{"version":1}'), 'unknown format'],
  ['a body that never ends', (_, out) => out.write('{'), 'did not answer'],
])('reports an unusable response from the app: %s', async (name, handler, reason) => {
  const server = createServer(foreignTls, (request, response) => {
    expect(request.url).not.toBe('/next')
    handler(request, response)
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  onTestFinished(() => server.close().closeAllConnections())
  const url = new URL(`https://127.0.0.1:${Object(server.address()).port}`)
  expect(await visitApp(url, { timeoutMs: name.includes('never') ? 100 : undefined })).toContain(
    reason,
  )
})

describe('the handler', () => {
  const path = 'https://app.example/.well-known/eigenx-tee'
  const request = new Request(`${path}?nonce=${'ab'.repeat(32)}`)

  test('leaves other paths alone, and refuses bad requests', async () => {
    const handle = wellKnown(client)
    expect([handle(new Request(`${path}/x`)), handle({ url: '//' })]).toEqual([
      undefined,
      undefined,
    ])
    expect((await handle(new Request(`${path}?nonce=ab`)))?.status).toBe(400)
    expect((await handle({ url: request.url, method: 'POST' }))?.status).toBe(405)
  })

  test('attests once a second, never the bare nonce, and proves its keys once', async () => {
    vi.useFakeTimers({ toFake: ['performance'] })
    onTestFinished(() => void vi.useRealTimers())
    const proveKey = vi.fn(client.proveKey)
    const handle = wellKnown({ ...client, proveKey }, { domain: 'app.example' })
    const { attestation } = Object(await (await handle(request))?.json())
    expect(Buffer.from(attestation.data, 'hex').toString()).toBe(
      `eigenx-tee/well-known/v1 ${'ab'.repeat(32)}`,
    )
    expect((await handle(request))?.status).toBe(429)
    vi.advanceTimersByTime(1000)
    expect((await handle(request))?.status).toBe(200)
    expect(proveKey).toHaveBeenCalledTimes(3)
  })

  test('the handler reveals no details of a failure to the client', async () => {
    const response = await wellKnown({
      ...client,
      attest: () => Promise.reject(new Error('secret')),
    })(request)
    expect([response?.status, await response?.json()]).toEqual([503, { error: 'INTERNAL' }])
  })
})

describe('a host that passes only in a grace period gets a warning', () => {
  const dayOf = (daysAgo: number) =>
    new Date(1000 * (now - 86_400 * daysAgo)).toISOString().slice(0, 10)
  const warned = { result: 'passed', warnings: [expect.stringContaining('grace period')] }

  test('on SEV-SNP', async () => {
    const liveWith = async (microcode: number, grace_days: number) => {
      const floor = { since: dayOf(10), grace_days, reason: 'a fix', microcode }
      const tcb_floors = ['Milan', 'Genoa'].map((product) => ({ product, ...floor }))
      return (await rowsOf({ verify: verifierOf({ tcb_floors }) }))[0]
    }
    expect(await liveWith(255, 30)).toMatchObject(warned)
    expect(await liveWith(255, 0)).toMatchObject({ result: 'failed' })
    expect(await liveWith(1, 30)).toMatchObject({ result: 'passed', warnings: [] })
  })

  test('on TDX', async () => {
    const original = structuredClone(collateral)
    const dated = JSON.parse(JSON.stringify(collateral), (key, value) =>
      key === 'tcbDate' ? `${dayOf(10)}T00:00:00Z` : value,
    )
    const [level] = dated.tcbInfo.tcbLevels
    dated.tcbInfo.tcbLevels = [
      { ...level, tcb: { ...level.tcb, pcesvn: 99 } },
      { ...level, tcbStatus: 'OutOfDate' },
    ]
    Object.assign(collateral, dated)
    const old = await createIntel(now).finally(() => Object.assign(collateral, original))
    vendors.platforms.set(bytesToHex(SIM_PCK.fmspc).toUpperCase(), old.collateral)
    onTestFinished(() => vendors.platforms.clear())
    const visit = await visitOf(podOn(old, {}, 'tdx'))
    const measurements = [{ ...SIMULATED_IMAGES.tdx, enforces_initdata: true, hardened_boot: true }]
    const liveWith = async (grace_days: number) =>
      (
        await rowsOf({
          visit,
          verify: verifierOf({ tdx: { measurements, grace_days } }, old.anchors),
        })
      )[0]
    expect(await liveWith(30)).toMatchObject(warned)
    expect(await liveWith(0)).toMatchObject({ result: 'failed' })
  })
})
