/** The code samples that need a CA, Redis or S3: Pebble, Redis and SeaweedFS on loopback. */
import { randomBytes } from 'node:crypto'
import { mkdtemp, rm, symlink, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest'
import { createKeyPair } from '../../sdk/node/key-pair.ts'
import { selfSign } from '../../sdk/node/self-signed.ts'
import { findFreePorts } from '../../toolkit/sim/operators.ts'
import { type ProgramOptions, startProgram } from '../../toolkit/sim/program.ts'
import { createTestHelper } from '../../toolkit/sim/testing.ts'
import { startSeaweed } from '../kit/seaweedfs.ts'
import { runsWith } from '../kit/system-programs.ts'
import { openReader, type Reader, readPage } from './kit.ts'

const TIMEOUT_MS = 1_200_000

let reader: Reader
beforeAll(async () => {
  reader = await openReader()
}, TIMEOUT_MS)
afterAll(() => reader?.close(), TIMEOUT_MS)

async function helperWith(secrets: Record<string, string>) {
  const helper = await createTestHelper({ secrets })
  onTestFinished(helper.stop)
  return { EIGENX_SIMULATOR_ENDPOINT: helper.endpoint }
}

async function serve(options: Omit<ProgramOptions, 'name'>, ready: string): Promise<void> {
  const program = startProgram({ name: options.command, ...options })
  onTestFinished(program.kill)
  await program.waitFor((line) => line.includes(ready) || undefined)
}

test.runIf(runsWith('pebble') && runsWith('redis-check-rdb'))(
  'the samples of https-with-the-sdk.md run after the installation that it describes',
  async () => {
    const cwd = await mkdtemp(join(tmpdir(), 'eigenx-tee-samples-ca-'))
    onTestFinished(() => rm(cwd, { recursive: true, force: true }))
    const [caPort, redisPort, challengePort] = await findFreePorts(3)
    const hmacKey = randomBytes(32).toString('base64url')
    const { privateKey } = createKeyPair('ec', { namedCurve: 'P-256' })
    const pebble = {
      listenAddress: `127.0.0.1:${caPort}`,
      certificate: 'cert.pem',
      privateKey: 'key.pem',
      externalAccountMACKeys: { KEY_ID: hmacKey },
    }
    const certificate = await selfSign(privateKey, { type: 'dns', value: 'localhost' })
    await writeFile(join(cwd, 'cert.pem'), certificate)
    await writeFile(join(cwd, 'key.pem'), privateKey.export({ type: 'pkcs8', format: 'pem' }))
    await writeFile(join(cwd, 'config.json'), JSON.stringify({ pebble }))
    // The CA then looks up no name, and requests no challenge.
    const env = { PEBBLE_VA_ALWAYS_VALID: '1', PEBBLE_VA_NOSLEEP: '1' }
    await serve({ command: 'pebble', args: ['-config', 'config.json'], cwd, env }, 'ACME directory')
    // Debian's redis-server is such a link.
    const redis = join(cwd, 'redis-server')
    await symlink('/usr/bin/redis-check-rdb', redis)
    const args = ['--bind', '127.0.0.1', '--port', String(redisPort), '--save', '']
    await serve({ command: redis, args, cwd }, 'Ready to accept connections')

    const directory = `https://localhost:${caPort}/dir`
    const ca = `directoryUrl: '${directory}'`
    const result = await reader.follow(readPage('docs/how-to/https-with-the-sdk.md'), {
      env: {
        ...(await helperWith({ EAB_HMAC_KEY: hmacKey })),
        NODE_EXTRA_CA_CERTS: join(cwd, 'cert.pem'),
      },
      given:
        'const stopping = []\nconst next = () => { stopping.at(-1)?.abort(); return stopping[stopping.push(new AbortController()) - 1].signal }',
      replace: [
        ['cache.internal', `127.0.0.1:${redisPort}`],
        ['listen(443)', "listen(0, '127.0.0.1')"],
        ["directoryUrl: 'https://acme.ca.example/directory',", ''],
        [/getTlsCertificate\(\w+, \{/g, `$& ${ca}, port: ${challengePort}, signal: next(),`],
        [/(getAcmeAccountUrl\(\w+)\)/g, `$1, { ${ca} })`],
      ],
      result: '[tls.cert, accountUrl]',
    })
    expect(result).toEqual([
      expect.stringContaining('BEGIN CERTIFICATE'),
      expect.stringContaining(`localhost:${caPort}/my-account/`),
    ])
  },
  TIMEOUT_MS,
)

test.runIf(runsWith('weed'))(
  'the samples of store-data.md run after the installation that it describes',
  async () => {
    const { config, bucket, stop } = await startSeaweed()
    onTestFinished(stop)
    const result = await reader.follow(readPage('docs/how-to/store-data.md'), {
      env: await helperWith({
        S3_ACCESS_KEY_ID: config.credentials.accessKeyId,
        S3_SECRET_ACCESS_KEY: config.credentials.secretAccessKey,
      }),
      replace: [
        ['https://s3.example.com', config.endpoint],
        ["'my-app'", `'${bucket}'`],
        // Another pod saves between two saves of this pod.
        [
          /^await save\(\).*/gm,
          `await save(); await save()
          await s3.putObject({ ...object, Body: await buffer(state.encrypt('app.db', db.serialize())) })
          globalThis.conflict = await save().catch(({ name }) => name)`,
        ],
      ],
      result: `[await text(await reports.get('2026/march.csv')), await sessions.get('alice'), csv,
        new Database(await buffer(state.decrypt('app.db', (await s3.getObject(object)).Body))).prepare('SELECT item FROM orders').get(),
        conflict]`,
    })
    expect(result).toEqual([
      'a,b\n',
      '{"cart":3}',
      'a,b\n',
      { item: 'bicycle' },
      'PreconditionFailed',
    ])
  },
  TIMEOUT_MS,
)
