/** The requests that cost an operator most, for `costly.ts`. Each is as large as its limit allows. @module */
import { randomBytes } from 'node:crypto'
import { constants, deflateRawSync, gzipSync } from 'node:zlib'
import { MAX_COMPRESSED_INITDATA } from '../kms/authorize/initdata.ts'
import { markerOf } from '../policy/container-guard.ts'
import { stringifyInitdata } from '../policy/initdata/parse.ts'
import type { JsonObject } from '../policy/json.ts'
import { splitPolicy } from '../policy/read/rego.ts'
import type { Initdata } from '../policy/types.ts'
import { toBase64, utf8ToBytes } from '../sdk/bytes.ts'
import { encodeSecretsRequest, type SecretsRequest } from '../sdk/wire/secrets.ts'

export type CostlyRequest = { name: string; path: string; body: string }

const HEAD = 'version = "0.1.0"\nalgorithm = "sha512"\n[data]\n'
const MIB = 1024 * 1024

const times = <T>(length: number, make: (index: number) => T): T[] =>
  Array.from({ length }, (_, index) => make(index))

/** Documents by name. Those with a policy are variants of `model`. */
export function listCostlyInitdata(model: Initdata): Record<string, string> {
  const parts = splitPolicy(model.data['policy.rego'] ?? '')
  if (parts?.data.ok !== true) throw new RangeError('the model has a policy')
  const { rules, data } = parts
  const [first] = data.value.containers as readonly JsonObject[]
  const names = times(64, (index) => `c${index}`)
  const pins = times(16, (index) => `{destination="/m${index}",group=0,files=[]}`)
  const table = names.map((name) => `[container_guard.containers.${name}]\nmounts=[${pins}]\n`)
  const pod = (count: number, fields: JsonObject): string => {
    const containers = names
      .slice(0, count)
      .map((name) => ({ ...first, name, args: [markerOf(name)], ...fields }))
    const files = {
      'policy.rego': `${rules}\npolicy_data := ${JSON.stringify({ ...data.value, containers })}\n`,
      'eigenx.toml': `${model.data['eigenx.toml']}\n${table.join('')}`,
    }
    return stringifyInitdata({ algorithm: 'sha512', data: { ...model.data, ...files } })
  }
  const mounts = (count: number, prefix = ''): JsonObject => ({
    mounts: times(count, (index) => ({
      destination: `${index < 16 ? '' : prefix}/m${index}`,
      read_only: true,
      ...(index < count / 2 ? { kind: 'files' } : { kind: 'scratch', volume: 'v' }),
    })),
  })
  const rego = (text: string): string =>
    stringifyInitdata({ algorithm: 'sha512', data: { ...model.data, 'policy.rego': text } })
  return {
    'TOML escapes': `${HEAD}file = "${'a\\n'.repeat(2_790_000)}"\n`,
    'TOML quotes': `${HEAD}file = """${'a"'.repeat(4_190_000)}a"""\n`,
    'TOML number': `${HEAD}file = ${'1_'.repeat(4_000_000)}1\n`,
    'raw DEL': rego('<DEL>').replace('<DEL>', '\x7f'.repeat(8_000_000)),
    'escaped DEL': rego('\x7f'.repeat(1_390_000)),
    'policy lines': rego('\n'.repeat(4_180_000)),
    'policy defaults': rego('default ExecProcessRequest := true\n'.repeat(119_000)),
    'policy escapes': pod(4, { env: times(16, (index) => `V${index}=${'"'.repeat(32_000)}`) }),
    'many variables': pod(64, { env: times(1500, (index) => `V${index}=sealed.x`) }),
    'unknown keys': pod(1, {
      mounts: times(4096, (mount) =>
        Object.fromEntries(times(23, (key) => [`k${mount}.${key}`, 0])),
      ),
    }),
    'many mounts': pod(5, mounts(4096)),
    'invalid mounts': pod(23, { mounts: times(4096, () => ({})) }),
    'deep mounts': pod(4, mounts(256, '/a'.repeat(2000))),
  }
}

/** Each block has its own Huffman tables, which the decoder must build. */
function makeTinyBlocks(): Uint8Array {
  const options = { strategy: constants.Z_HUFFMAN_ONLY, finishFlush: constants.Z_SYNC_FLUSH }
  const block = deflateRawSync('a'.repeat(20), options)
  const blocks = Buffer.alloc(0.75 * MAX_COMPRESSED_INITDATA - 12, block)
  return utf8ToBytes(toBase64(Buffer.concat([gzipSync('').subarray(0, 10), blocks])))
}

/** Malformed requests, some with the copied evidence of `model`, to every route with a body. */
export function listAnonymousRequests(model: SecretsRequest): CostlyRequest[] {
  const edited = (changes: Partial<SecretsRequest>): string =>
    encodeSecretsRequest({ ...model, ...changes })
  const owner = {
    attestationMethod: 'ecdsa',
    challenge: utf8ToBytes(`${Math.floor(Date.now() / 1000)}-${'a'.repeat(64)}`),
    attestation: randomBytes(65),
    publicKey: randomBytes(65),
  }
  const secrets = {
    'invalid base64': `{"attestation":"${'A'.repeat(2 * MIB - 99)}!"}`,
    'padded initdata': edited({
      ccInitData: utf8ToBytes(`H4sI${'A\n'.repeat(MAX_COMPRESSED_INITDATA / 2 - 2)}`),
    }),
    'tiny gzip blocks': edited({ ccInitData: makeTinyBlocks() }),
    'upper-case key': `{"${'A'.repeat(2 * MIB - 99)}":1}`,
    'non-ASCII key': `{"${'\u017f'.repeat(MIB - 99)}":1}`,
    'many keys': `{${times(32_000, (index) => `"${'K'.repeat(50)}${index}":1`)}}`,
    'repeated field': `{${times(32_000, () => `"attestation":"${toBase64(randomBytes(33))}"`)}}`,
    'long number': `{"attestation_time":${'9'.repeat(2 * MIB - 99)}}`,
    'long app id': edited({ ...owner, appId: 'a'.repeat(1.9 * MIB) }),
    'long RSA key': edited({ rsaPubkeyTmp: randomBytes(1.4 * MIB) }),
    'dense evidence': edited({ attestation: utf8ToBytes(`{"a":[${'0,'.repeat(131_000)}0]}`) }),
    'version 1': edited({
      reportDataVersion: 1,
      ccInitData: randomBytes(MIB),
      extraData: randomBytes(0.45 * MIB),
    }),
  }
  const list = (bytes: number): string => `{"requests":[${'{},'.repeat(bytes / 3 - 9)}{}]}`
  const others = {
    '/app/sign': `{"AppID":"${'a'.repeat(16_000)}"}`,
    '/v2/delegate': list(128 * 1024),
    '/v2/delegate/session': secrets['many keys'],
    '/v2/grants': list(8 * 1024),
    '/v2/peer/messages': list(64 * 1024),
  }
  return [
    ...Object.entries(secrets).map(([name, body]) => ({ name, path: '/secrets', body })),
    ...Object.entries(others).map(([path, body]) => ({ name: path, path, body })),
  ]
}
