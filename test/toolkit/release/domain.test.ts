/** The DNS records at the end of `deploy`. No test here opens a connection. */
import { expect, test } from 'vitest'
import { bytesToHex } from '../../../sdk/bytes.ts'
import { signKeyProof, tlsProofKey } from '../../../sdk/crypto/key-proof.ts'
import { formatCaaRecord } from '../../../toolkit/live/caa.ts'
import type { Visit } from '../../../toolkit/live/response.ts'
import { describeDomain } from '../../../toolkit/release/deploy/domain.ts'
import { APP_ID, AVS, makeCluster } from '../../helper/kit.ts'
import { configOf } from './kit.ts'

const DOMAIN = 'app.example.com'
const ACCOUNT = 'https://ca.test/acct/'
const SPKI = new Uint8Array(91).fill(1)
const cluster = makeCluster(1)
const CONFIG = configOf(APP_ID).replace(
  /(?<=master_public_key = ")\w+/,
  bytesToHex(cluster.masterPublicKey),
)

function visitOf({
  kind = 'tls',
  domain = DOMAIN,
  generations = [0],
  appKey = cluster.appKey,
} = {}): Visit {
  const key = tlsProofKey(domain, SPKI)
  const signature = bytesToHex(signKeyProof({ appKey, appId: APP_ID, kind, key }))
  const proofs = [{ kind, key: bytesToHex(key), signature }]
  const acmeAccounts = generations.map((generation) => ({ generation, url: ACCOUNT + generation }))
  return Object({ host: domain, spki: SPKI, document: { appId: APP_ID, proofs, acmeAccounts } })
}
const honest = visitOf()

type Attempt = { ingress?: object[]; visit?: Visit | string; service?: object }

/** The wait ends after the last attempt. */
async function deploy(attempts: Attempt[], config = CONFIG) {
  const initdata = { data: { 'eigenx.toml': config } }
  const release = { options: { https: DOMAIN }, initdata } as never
  const [visited, causes]: [string[], string[]] = [[], []]
  const lines = await describeDomain(release, {
    name: 'web',
    kubectl: (text) => `kubectl ${text}`,
    run: async () => {
      const { ingress = [{ ip: '192.0.2.1' }], service } = attempts[causes.length] ?? {}
      const out = JSON.stringify({ status: { loadBalancer: { ingress } }, ...service })
      return { isOk: true, out, err: '' }
    },
    visit: async (url) => {
      visited.push(url.host)
      return attempts[causes.length]?.visit ?? honest
    },
    retry: async (cause) => causes.push(cause) < attempts.length,
  })
  const records = lines.map((line) => line.trim()).filter((line) => line.startsWith(`${DOMAIN}. `))
  return { text: lines.join('\n'), records, visited, causes }
}

test.each([
  [{ ip: '192.0.2.1' }, '192.0.2.1', 'A 192.0.2.1'],
  [{ ip: '2001:db8::1' }, '[2001:db8::1]', 'AAAA 2001:db8::1'],
  [{ hostname: 'lb.example.net' }, 'lb.example.net', 'ALIAS lb.example.net.'],
])('the CAA record comes before the address %j', async (address, host, record) => {
  const { records, visited, text } = await deploy([{ ingress: [address] }])
  expect(visited).toEqual([host])
  expect(records).toEqual([formatCaaRecord(DOMAIN, `${ACCOUNT}0`), `${DOMAIN}. ${record}`])
  expect(text.includes('not a CNAME')).toBe('hostname' in address)
})

test.each([
  { hostname: 'a.example\nCAA 0 issue "forged"' },
  { hostname: 'a.example:22' },
  { ip: 'fe80::1%forged' },
  {},
])('the address %j is neither visited nor printed', async (address) => {
  const { visited, text } = await deploy([{ ingress: [address] }])
  expect(visited).toEqual([])
  expect(text).toMatch(/no address yet.*kubectl describe service\/web-https/s)
})

const IMPORTS = `mnemonic = "imported"\n${CONFIG}`
test.each<[string, Visit, string?]>([
  ['a proxy that relays the app’s proof', { ...honest, spki: new Uint8Array(91) }],
  ['a response without proofs', { ...honest, document: { ...honest.document, proofs: [] } }],
  ['another app', honest, CONFIG.replace(APP_ID, AVS)],
  ['another network', visitOf({ appKey: makeCluster(1).appKey })],
  ['another domain', visitOf({ domain: 'other.example.com' })],
  [
    'an older key generation',
    visitOf({ generations: [0, 1] }),
    `key_generations = [1, 0]\n${CONFIG}`,
  ],
  ['another kind of proof', visitOf({ kind: 'tls-peer' })],
  ['a mnemonic that is no longer imported', visitOf({ kind: 'tls-imported' })],
  ['the mnemonic from before an import', honest, IMPORTS],
])('no record is printed for %s', async (_, visit, config) => {
  const { records, text } = await deploy([{ visit }], config)
  expect(records).toEqual([])
  expect(text).toMatch(/The server’s TLS key.*"eigenx-tee deploy" again before/s)
})

test('an app that imports its mnemonic gets its record, with a caution', async () => {
  const { text } = await deploy([{ visit: visitOf({ kind: 'tls-imported' }) }], IMPORTS)
  expect(text).toMatch(/accounturi=.*knows a mnemonic/s)
})

test('deploy waits for the address, the connection, and the account of each listed generation', async () => {
  const complete = visitOf({ generations: [0, 1, 2] })
  const { records, causes } = await deploy(
    [{ ingress: [] }, { visit: 'Refused.' }, {}, { visit: complete }],
    `key_generations = [0, 1]\n${CONFIG}`,
  )
  expect(causes.join()).toMatch(/no address.*Refused.*no account/)
  expect(records.join().match(/acct\/\d/g)).toEqual(['acct/0', 'acct/1'])
})

test('deploy does not wait for a Service of another type', async () => {
  const { causes, text } = await deploy([{ service: { spec: { type: 'NodePort' } } }])
  expect([causes, text]).toEqual([[], expect.stringContaining('has no load balancer')])
})

test('deploy says how to make an unreachable load balancer of AWS public', async () => {
  const { text } = await deploy([{ ingress: [{ hostname: 'a.elb.amazonaws.com' }], visit: 'No.' }])
  expect(text).toMatch(/kubectl annotate .*-scheme=internet-facing/)
})

test('the CAA record names Let’s Encrypt only for its own accounts', () => {
  const recordOf = (host: string) => formatCaaRecord(DOMAIN, ['https:/', host, '1'].join('/'))
  expect(recordOf('acme.letsencrypt.org')).toContain('CAA 0 issue "letsencrypt.org; accounturi=')
  expect(recordOf('letsencrypt.org.example')).toContain('"DOMAIN-OF-THE-CA;')
})

test('the check of the CAA record is a step before the address record', async () => {
  const { text } = await deploy([{}])
  expect(text).toMatch(/^2\. Check that "dig CAA .*\n.*records of its own.*\n3\. .*address/m)
})
