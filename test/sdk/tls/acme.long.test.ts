/** Certificates from Pebble, the ACME test server of Let's Encrypt, set to require EAB. */
import { execFile } from 'node:child_process'
import { randomBytes, X509Certificate } from 'node:crypto'
import { once } from 'node:events'
import { mkdtemp, rm, symlink, writeFile } from 'node:fs/promises'
import { createServer as createHttpServer } from 'node:http'
import { Agent, createServer, get } from 'node:https'
import type { AddressInfo } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { promisify } from 'node:util'
import acme from 'acme-client'
import { afterAll, beforeAll, describe, test, vi } from 'vitest'
import { readEnvironment } from '../../../sdk/environment.ts'
import { selfSign } from '../../../sdk/node/self-signed.ts'
import { openAcme } from '../../../sdk/tls/acme.ts'
import {
  getAcmeAccountUrl,
  getTlsCertificate,
  type TlsCertificate,
  type TlsCertificateOptions,
} from '../../../sdk/tls.ts'
import { findFreePorts } from '../../../toolkit/sim/operators.ts'
import { type Program, startProgram } from '../../../toolkit/sim/program.ts'
import { createTestHelper } from '../../../toolkit/sim/testing.ts'
import { ROOT } from '../../kit/child.ts'
import { bundleExample } from '../../kit/examples.ts'
import { canFilter } from '../../kit/namespaces.ts'
import { startSeaweed } from '../../kit/seaweedfs.ts'
import { runsWith } from '../../kit/system-programs.ts'
import { visitFilteredSidecar } from './filtered-sidecar.ts'
import { certificateFor, createApp, tlsKeyOf } from './kit.ts'

const PATIENCE = { timeout: 50_000, interval: 100 }

describe.runIf(runsWith('pebble')).concurrent('with Pebble', async () => {
  const [acmePort, management, httpPort = 0, tlsPort, dnsPort, records, closed] =
    await findFreePorts(7)
  const directoryUrl = `https://localhost:${acmePort}/dir`
  const externalAccountBinding = { kid: 'kid-1', hmacKey: randomBytes(32).toString('base64url') }
  const over = new AbortController()
  const programs: Program[] = []
  /** Where the load balancer sends each domain's HTTP-01 challenges. */
  const routes = new Map<string, number>()
  const balancer = createHttpServer(async ({ url, headers: { host = '' } }, response) => {
    const port = routes.get(host.replace(/:\d+$/, ''))
    response.end(await (await fetch(`http://127.0.0.1:${port}${url}`)).text())
  })
  let folder = ''
  let root = ''

  const post = (path: string, body: object) =>
    fetch(`http://127.0.0.1:${records}/${path}`, { method: 'POST', body: JSON.stringify(body) })
  const dns = {
    set: (name: string, value: string) => post('set-txt', { host: `${name}.`, value }),
    remove: (name: string) => post('clear-txt', { host: `${name}.` }),
  }
  const optionsFor = (domain: string, more: Partial<TlsCertificateOptions> = {}) => ({
    ...{ domain, directoryUrl, externalAccountBinding, signal: over.signal },
    store: new Map<string, string>(),
    ...more,
  })

  /** The serial number that a client sees, which trusts Pebble's root. */
  async function serialServedBy(tls: TlsCertificate, servername: string): Promise<string> {
    const server = createServer(tls, (_, response) => response.end()).listen(0, '127.0.0.1')
    await once(server, 'listening')
    const { port } = server.address() as AddressInfo
    const request = get({ host: '127.0.0.1', port, ca: root, servername, agent: false })
    const [response] = await once(request, 'response')
    const { serialNumber } = response.socket.getPeerCertificate()
    await text(response)
    server.close()
    return serialNumber
  }

  beforeAll(async () => {
    folder = await mkdtemp(join(tmpdir(), 'acme-'))
    const key = await tlsKeyOf(createApp()(), 'localhost')
    const ca = await selfSign(key, { type: 'dns', value: 'localhost' })
    const pebble = {
      listenAddress: `127.0.0.1:${acmePort}`,
      managementListenAddress: `127.0.0.1:${management}`,
      ...{ certificate: 'cert.pem', privateKey: 'key.pem', httpPort, tlsPort },
      externalAccountBindingRequired: true,
      externalAccountMACKeys: { 'kid-1': externalAccountBinding.hmacKey },
    }
    await writeFile(join(folder, 'cert.pem'), ca)
    await writeFile(join(folder, 'key.pem'), key.export({ type: 'pkcs8', format: 'pem' }))
    await writeFile(join(folder, 'config.json'), JSON.stringify({ pebble }))
    const env = { PEBBLE_VA_NOSLEEP: '1', PEBBLE_AUTHZREUSE: '0' }
    const resolver = ['-dnsserver', `127.0.0.1:${dnsPort}`]
    const start = (command: string, args: string[]) =>
      programs.push(startProgram({ name: command, command, args, cwd: folder, env }))
    start('pebble', ['-config', 'config.json', ...resolver])
    start('pebble-challtestsrv', [
      ...[...resolver, '-management', `127.0.0.1:${records}`],
      ...['defaultIPv6', 'http01', 'https01', 'tlsalpn01', 'doh'].map((flag) => `-${flag}=`),
    ])
    await once(balancer.listen(httpPort, '127.0.0.1'), 'listening')
    acme.axios.defaults.httpsAgent = new Agent({ ca })
    await vi.waitFor(async () => {
      await dns.remove('ready.test')
      await acme.axios.get(directoryUrl)
      root = (await acme.axios.get(`https://localhost:${management}/roots/0`)).data
    }, PATIENCE)
  })
  afterAll(async () => {
    over.abort()
    balancer.close()
    acme.axios.defaults.httpsAgent = undefined
    await Promise.all(programs.map((program) => program.kill()))
    await rm(folder, { recursive: true, force: true })
  })

  test('replicas order once, and any of them answers the challenge', async ({ expect }) => {
    const pod = createApp()()
    const [asked = 0, other] = await findFreePorts(2)
    const options = optionsFor('replicas.example.test')
    routes.set(options.domain, asked)
    const [first, second] = await Promise.all([
      getTlsCertificate(pod, { ...options, port: asked }),
      getTlsCertificate(pod, { ...options, port: other }),
    ])
    expect(first.cert).toBe(second.cert)
    const { serialNumber } = new X509Certificate(first.cert)
    expect(await serialServedBy(first, options.domain)).toBe(serialNumber)
    expect((await getTlsCertificate(pod, { ...options, dns })).cert).toBe(first.cert)
  })

  test.runIf(runsWith('weed'))(
    'the example sidecar serves an app with a trusted certificate, and a restart orders none',
    { timeout: 300_000 },
    async ({ expect, onTestFinished }) => {
      const s3 = await startSeaweed()
      onTestFinished(s3.stop)
      const helper = await createTestHelper({
        secrets: {
          S3_ACCESS_KEY_ID: s3.config.credentials.accessKeyId,
          S3_SECRET_ACCESS_KEY: s3.config.credentials.secretAccessKey,
          ACME_EAB_KEY: externalAccountBinding.hmacKey,
        },
      })
      onTestFinished(helper.stop)
      const app = createHttpServer((_, response) => response.end('from the app'))
      await once(app.listen(0, '127.0.0.1'), 'listening')
      onTestFinished(() => void app.close())
      await symlink(join(ROOT, 'node_modules'), join(folder, 'node_modules'))
      await bundleExample('https-sidecar/sidecar.mjs', folder)
      const [challengePort = 0] = await findFreePorts(1)
      const env = {
        DOMAIN: 'sidecar.example.test',
        APP_PORT: String((app.address() as AddressInfo).port),
        HTTP_PORT: String(challengePort),
        HTTPS_PORT: '0',
        S3_ENDPOINT: s3.config.endpoint,
        S3_BUCKET: s3.bucket,
        ACME_DIRECTORY: directoryUrl,
        ACME_EAB_KID: externalAccountBinding.kid,
        AWS_EC2_METADATA_DISABLED: 'true',
        EIGENX_SIMULATOR_ENDPOINT: helper.endpoint,
        NODE_EXTRA_CA_CERTS: join(folder, 'cert.pem'),
      }
      routes.set(env.DOMAIN, challengePort)
      const startAndVisit = async (): Promise<string[]> => {
        const args = [join(folder, 'https-sidecar/sidecar.mjs')]
        const sidecar = startProgram({ name: 'sidecar', command: process.execPath, args, env })
        try {
          const port = await sidecar.waitFor((line) => /Listening on port (\d+)/.exec(line)?.[1])
          const target = { host: '127.0.0.1', port, servername: env.DOMAIN }
          const url = await getAcmeAccountUrl(helper.client, { directoryUrl })
          await vi.waitFor(async () => {
            const path = `/.well-known/eigenx-tee?nonce=${'0'.repeat(64)}`
            const [proof] = await once(get({ ...target, path, ca: root, agent: false }), 'response')
            expect(JSON.parse(await text(proof)).acmeAccounts).toEqual([{ generation: 0, url }])
          }, PATIENCE)
          const [response] = await once(get({ ...target, ca: root, agent: false }), 'response')
          return [response.socket.getPeerCertificate().serialNumber, await text(response)]
        } finally {
          await sidecar.stop()
        }
      }
      const first = await startAndVisit()
      expect(first).toEqual([expect.stringMatching(/^[0-9A-F]+$/), 'from the app'])
      expect(await startAndVisit()).toEqual(first)
      if (canFilter || readEnvironment('CI'))
        expect(await visitFilteredSidecar(folder, env, root)).toEqual([
          'plain, TLS: from the app',
          'TLS: from the app',
        ])
    },
  )

  test('a wildcard needs DNS-01, and a wrong record gives the CA’s reason', async ({ expect }) => {
    const pod = createApp()()
    const wrong = { ...dns, set: (name: string) => dns.set(name, 'something else') }
    const [tls, failure] = await Promise.all([
      getTlsCertificate(pod, optionsFor('*.example.test', { dns })),
      getTlsCertificate(pod, optionsFor('*.wrong.test', { dns: wrong })).catch((error) => error),
    ])
    expect(await serialServedBy(tls, 'any.example.test')).toMatch(/^[0-9A-F]+$/)
    expect(failure).toMatchObject({
      code: 'TLS_CERTIFICATE_UNAVAILABLE',
      message: expect.stringContaining('DNS challenge'),
    })
  })

  test('an account needs the right binding once, and none afterwards', async ({ expect }) => {
    const pod = createApp()()
    await expect(getAcmeAccountUrl(pod, { directoryUrl })).rejects.toMatchObject({
      hint: expect.stringContaining('externalAccountBinding'),
    })
    const wrong = { kid: 'kid-1', hmacKey: randomBytes(32).toString('base64url') }
    const refused = { directoryUrl, externalAccountBinding: wrong }
    await expect(getAcmeAccountUrl(pod, refused)).rejects.toThrow(/external account binding/i)
    const email = 'admin@example.test'
    const url = await getAcmeAccountUrl(pod, { directoryUrl, externalAccountBinding, email })
    expect(url).toContain(`https://localhost:${acmePort}/`)
    expect(await getAcmeAccountUrl(pod, refused)).toBe(url)
  })

  test('a certificate is replaced early when ARI says so', async ({ expect }) => {
    const pod = createApp()()
    const options = optionsFor('ari.example.test', { dns })
    const { domain } = options
    const stopped = new AbortController()
    const { cert } = await getTlsCertificate(pod, { ...options, signal: stopped.signal })
    stopped.abort()
    const ca = await openAcme((await pod.getTlsKey({ kind: 'acme-account' })).privateKey, options)
    const { window, retryAfterMs } = await ca.advise(cert)
    expect([(window?.start ?? 0) > Date.now(), retryAfterMs]).toEqual([true, 6 * 3_600_000])

    const suggestedWindow = { start: '2020-01-01T00:00:00Z', end: '2020-01-02T00:00:00Z' }
    await acme.axios.post(`https://localhost:${management}/set-renewal-info/`, {
      Certificate: cert,
      ARIResponse: JSON.stringify({ suggestedWindow, explanationURL: 'https://ca.test/incident' }),
    })
    // The first order's turn has passed.
    const store = options.store as Map<string, string>
    for (const name of store.keys()) if (name.endsWith('/turn')) store.delete(name)
    const onRenewal = vi.fn()
    const tls = await getTlsCertificate(pod, { ...options, onRenewal })
    expect(tls.cert).toBe(cert)
    const [renewal] = await vi.waitUntil(() => onRenewal.mock.lastCall, PATIENCE)
    expect(renewal.explanationUrl).toBe('https://ca.test/incident')
    expect(await serialServedBy(tls, domain)).toBe(new X509Certificate(renewal.cert).serialNumber)
    expect(programs[0]?.lines().join('\n')).toMatch(/ARI: order .* is a replacement of/)
    // The CA answers alreadyReplaced, and the order is placed without `replaces`.
    const key = await tlsKeyOf(pod, domain)
    expect(await ca.order({ domain, key, dns, previous: cert })).toContain('BEGIN CERTIFICATE')
  }, 120_000)

  test('an entry of an earlier release is replaced, and is a fallback if trusted', async ({
    expect,
  }) => {
    const pod = createApp()()
    const domain = 'legacy.example.test'
    const foreign = await certificateFor(await tlsKeyOf(pod, domain), domain)
    const store = new Map([[`tls/${domain}`, foreign]])
    const { cert, key } = await getTlsCertificate(pod, optionsFor(domain, { dns, store }))
    expect(new X509Certificate(cert).issuer).toContain('Pebble')
    expect(store.get(`tls/${domain}`)).toBe(foreign)

    // A root is trusted only from the start of a process.
    await writeFile(join(folder, 'root.pem'), root)
    const script = `
      import { getTlsCertificate } from '${new URL('../../../sdk/tls.ts', import.meta.url)}'
      const [domain, directoryUrl, privateKey, cert] = JSON.parse(process.argv[1])
      const store = new Map([['tls/' + domain, cert]])
      const pod = { getTlsKey: async () => ({ privateKey }) }
      process.stdout.write((await getTlsCertificate(pod, { domain, directoryUrl, store, dns: {} })).cert)`
    const input = JSON.stringify([domain, `http://127.0.0.1:${closed}/`, key.toString(), cert])
    const { stdout, stderr } = await promisify(execFile)(
      process.execPath,
      ['--import', 'tsx', '--input-type=module', '-e', script, input],
      { env: { NODE_EXTRA_CA_CERTS: join(folder, 'root.pem') } },
    )
    expect(stdout).toBe(cert)
    expect(stderr).toMatch(/cannot renew the certificate .*: the CA cannot be reached/)
  })

  test('an old pod serves the ACME challenge of a newer key generation, but not the reverse', async ({
    expect,
  }) => {
    const podWith = createApp()
    const [oldPort = 0, newPort = 0, thirdPort] = await findFreePorts(3)
    const options = optionsFor('rotation.example.test')
    routes.set(options.domain, oldPort)
    const old = await getTlsCertificate(podWith(0, 1), { ...options, port: oldPort })
    const next = await getTlsCertificate(podWith(1, 0), { ...options, port: newPort })
    expect(next.cert).not.toBe(old.cert)
    expect((await getTlsCertificate(podWith(0), { ...options, dns })).cert).toBe(old.cert)

    // Another domain, because Pebble reuses one in a hundred valid authorizations even if told not to.
    const other = optionsFor('reverse.example.test')
    routes.set(other.domain, newPort)
    await expect(getTlsCertificate(podWith(0), { ...other, port: thirdPort })).rejects.toThrow(
      /key authorization/i,
    )
  }, 120_000)
})
