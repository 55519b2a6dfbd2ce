/** The command line of `kms-server`, up to the configuration that it yields. No chain is asked. */
import { mkdir, mkdtemp, readdir, readFile, rm, stat, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { secp256k1 } from '@noble/curves/secp256k1.js'
import { privateKeyToAddress } from 'viem/accounts'
import { afterAll, describe, expect, it } from 'vitest'
import { type Environment, parseFlags } from '../../../kms/compat/flags.ts'
import { SERVER_FLAGS } from '../../../kms/compat/server-flags.ts'
import { runServerProgram } from '../../../kms/compat/server-program.ts'
import { settingsOf } from '../../../kms/compat/server-settings.ts'
import { loadKmsConfig } from '../../../kms/config/load.ts'
import { readOperatorKeys } from '../../../kms/custody/signer.ts'
import { toHex } from '../../../sdk/bytes.ts'

const secret = new Uint8Array(32).fill(0xc5)
const KEY = toHex(secret)
const PUBLIC_KEY = toHex(secp256k1.getPublicKey(secret, false))
const OPERATOR = privateKeyToAddress(KEY)
const address = (byte: string): string => `0x${byte.repeat(20)}`
const MEASUREMENT = 'ab'.repeat(48)
const IDENTITY = `--operator-address ${OPERATOR} --avs-address ${address('a1')} --chain-id 1`
const REGISTRIES = `--allocation-manager-address ${address('a2')} --key-registrar-address ${address('a3')}`
const USUAL = `${IDENTITY} --ecdsa-private-key ${KEY}`
const REMOTE = `--use-remote-signer --web3signer-url https://signer.example --web3signer-public-key ${PUBLIC_KEY}`

const root = await mkdtemp(join(tmpdir(), 'kms-server-test-'))
afterAll(() => rm(root, { recursive: true, force: true }))

const parse = (line: string, environment?: Environment) =>
  parseFlags(SERVER_FLAGS, line.split(' ').filter(Boolean), environment).given

/** @param base - The text of `--config`. */
async function writeConfig(line: string, base?: string) {
  const folder = await mkdtemp(join(root, 'case-'))
  const [file, data] = [join(folder, 'operator.toml'), join(folder, 'data')]
  if (base !== undefined) await writeFile(join(folder, 'base.toml'), base)
  const config = base === undefined ? '' : `--config ${join(folder, 'base.toml')}`
  const result = await run(
    `${config} --persistence-data-path ${data} --write-config ${file} ${line}`,
  )
  return { ...result, folder, data, file, config: () => loadKmsConfig(file) }
}

async function run(line: string) {
  const lines: string[] = []
  const print = (text: unknown): void => void lines.push(String(text))
  const argv = `${REGISTRIES} ${line}`.split(' ').filter(Boolean)
  const code = await runServerProgram(argv, {}, { out: print, err: print })
  return { code, said: lines.join('\n') }
}

describe('flags', () => {
  it.each<[string, Environment, object]>([
    ['-port 81 --chain=0x1 -set-id=2', {}, { port: 81, 'chain-id': 1, 'operator-set-id': 2 }],
    ['-p 1 -p 2 --verbose', { KMS_PORT: 'tcp://10.0.0.1:80' }, { port: 2, verbose: true }],
    ['--verbose=F --rpc a=b', {}, { verbose: false, 'rpc-url': 'a=b' }],
    ['--app-allowlist a,b --app-allowlist c', {}, { 'app-allowlist': ['a', 'b', 'c'] }],
    ['', { KMS_EIGENX_SNP_MEASUREMENTS: 'a, b' }, { 'eigenx-snp-measurement': ['a', 'b'] }],
    ['', { KMS_VERBOSE: '', KMS_PORT: '', KMS_RPC_URL: '' }, { verbose: false }],
    ['', { KMS_WEB3SIGNER_CA_CERT: 'a' }, { 'web3signer-ca-cert': 'a' }],
  ])('"%s" with %j are read as in Go', (line, environment, given) => {
    expect(parse(line, environment)).toEqual(given)
  })

  const values = { text: address('b1'), list: MEASUREMENT, integer: '7', switch: 'true' }
  const handledOutside = /^(help|version|write-config|config|persistence-data-path)$/
  it.each(Object.entries(SERVER_FLAGS).filter(([name]) => !handledOutside.test(name)))(
    '--%s takes effect, is refused or is named in a warning',
    (name, { kind }) => {
      const outcome = (line: string) => {
        try {
          return settingsOf(parse(line), {}, '/data')
        } catch (error) {
          expect(error).toMatchObject({ code: 'CONFIG_INVALID' })
          return undefined
        }
      }
      const value = name === 'enable-eigenx-snp-attestation' ? 'false' : values[kind]
      const [before, after] = [outcome(USUAL), outcome(`${USUAL} --${name}=${value}`)]
      expect(before).toBeDefined()
      if (after?.warnings.some((text) => text.startsWith(`--${name} has no effect`))) return
      expect(after?.document).not.toEqual(before?.document)
    },
  )
})

describe('a command line of eigenx-kms-go', () => {
  it('yields the same settings, and no file or message holds its secrets', async () => {
    const { code, said, config, data, file } = await writeConfig(
      `${USUAL} --port 8080 --rpc-url https://rpc.example/k --operator-set-id 3 --verbose --app-controller-address ${address('a4')} --enable-eigenx-snp-attestation --eigenx-snp-measurement 0x${MEASUREMENT} --gcp-project-id p --attestation-provider intel --app-allowlist my-app --base-rpc-url https://base.example --redis-password ${KEY}`,
    )
    expect(code).toBe(0)
    expect(await config()).toMatchObject({
      operator: { address: OPERATOR.toLowerCase(), signingCurve: 'ecdsa' },
      listen: { host: '0.0.0.0', port: 8080 },
      chain: { chainId: 1, rpcUrls: ['https://rpc.example/k'] },
      contracts: { avs: address('a1'), operatorSetId: 3, appController: address('a4') },
      store: { path: join(data, 'operator.db') },
      epoch: { genesis: false },
      attestation: {
        methods: ['intel', 'eigenx-snp'],
        intel: { projectId: 'p' },
        measurements: [{ value: new Uint8Array(48).fill(0xab), enforcesInitdata: false }],
      },
      policy: { allowedApps: ['my-app'] },
      routes: { appSign: false },
      log: { level: 'debug' },
    })
    for (const named of [
      '--base-rpc-url has no',
      '--redis-password has no',
      '--genesis',
      'app-sign',
    ])
      expect(said).toContain(named)
    expect(await readdir(data)).toEqual(['store.key'])
    expect((await stat(file)).mode & 0o777).toBe(0o600)
    expect(said + (await readFile(file, 'utf8'))).not.toContain(KEY.slice(2))
  })

  it('signs with a BN254 key beyond the group order, which pays if it is the account key', async () => {
    const line = `${IDENTITY} --bn254-private-key ${KEY}`
    const { operator } = await (await writeConfig(line)).config()
    const keys = await readOperatorKeys(operator, settingsOf(parse(line), {}, '/data').keys)
    expect([keys.signingKey.curve, keys.account.address]).toEqual(['bn254', OPERATOR])
  })

  it('names a Web3Signer key in any encoding', async () => {
    const compressed = toHex(secp256k1.getPublicKey(secret, true))
    for (const key of [PUBLIC_KEY, PUBLIC_KEY.slice(4), compressed]) {
      const line = `${IDENTITY} ${REMOTE} --web3signer-public-key ${key} --web3signer-from-address ${OPERATOR}`
      const { operator } = await (await writeConfig(line)).config()
      expect(operator.web3signerPublicKey).toBe(`0x${PUBLIC_KEY.slice(4)}`)
    }
  })

  it('adds to --config, whose store, providers, methods and guest images stay', async () => {
    const { config, folder, said } = await writeConfig(
      `${USUAL} --port 1 --rpc-url https://c.example --enable-ecdsa-attestation --eigenx-snp-measurement ${MEASUREMENT}`,
      `\ufeff[listen]\r\nport = 2\nhost = "::1"\n[chain]\nrpc_urls = ["https://a.example", "https://b.example"]\n[store]\npath = "s.db"\nkey_file = "s.key"\n[[attestation.measurements]]\nvalue = "${MEASUREMENT}"\nenforces_initdata = true`,
    )
    expect(await config()).toMatchObject({
      listen: { host: '::1', port: 1 },
      chain: { quorum: 2 },
      store: { path: join(folder, 's.db') },
      attestation: { methods: ['ecdsa', 'eigenx-snp'], measurements: [{ enforcesInitdata: true }] },
    })
    expect(said).toContain('--persistence-data-path has no effect')
  })

  it.each<[string, RegExp]>([
    ['', /Required flags "operator-address, chain-id, avs-address" not set/],
    [IDENTITY, /No signing key/],
    [`${USUAL}0`, /--ecdsa-private-key: expected/],
    [`${IDENTITY} --ecdsa-private-key${KEY}`, /not defined\./],
    [`${IDENTITY} ${KEY}`, /unexpected argument/],
    [`${USUAL} --port ${KEY}`, /--port: expected a whole number/],
    [`${USUAL} --port 08000`, /leading zeros/],
    [`${USUAL} --verbose false`, /--name=false/],
    [`${USUAL} --port`, /needs an argument/],
    [`${USUAL} --addr ${address('b2')} --ecdsa= --bn254-private-key ${KEY}`, /cannot pay/],
    [`${IDENTITY} ${REMOTE} --web3signer-from-address ${address('b2')}`, /not the address/],
    [`${IDENTITY} ${REMOTE} --web3signer-key ${KEY}`, /neither PEM nor/],
    [`${USUAL} --persistence-type redis`, /store\.url/],
    [`${USUAL} --enable-gcp-attestation`, /needs --gcp-project-id/],
    [`${USUAL} --enable-tpm-attestation`, /tpm is refused/],
    [`${USUAL} --attestation-debug-mode`, /is refused/],
  ])(
    'an invalid command line is refused without writing a file or printing the key: %#',
    async (line, reason) => {
      const { code, said, folder } = await writeConfig(line)
      expect([code, said, await readdir(folder)]).toEqual([1, expect.stringMatching(reason), []])
      expect(said).not.toContain(KEY.slice(2, 12))
    },
  )

  it('--write-config creates the file’s folder', async () => {
    const file = join(root, 'operator', 'operator.toml')
    expect(await writeConfig(`${USUAL} --write-config ${file}`)).toMatchObject({ code: 0 })
    expect((await stat(file)).mode & 0o777).toBe(0o600)
  })

  it.each([
    ['', /kms import/],
    ['--genesis', /second master key/],
  ])('does not start "%s" beside a Badger store', async (flag, reason) => {
    const data = join(root, `badger${flag}`)
    await mkdir(data)
    await writeFile(join(data, 'MANIFEST'), 'Bdgr')
    const { code, said } = await run(
      `${USUAL} --host 127.0.0.1 --rpc-url http://127.0.0.1:1 --persistence-data-path ${data} ${flag}`,
    )
    expect([code, said, await readdir(data)]).toEqual([
      1,
      expect.stringMatching(reason),
      ['MANIFEST'],
    ])
  })
})
