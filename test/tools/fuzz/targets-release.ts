import { x25519 } from '@noble/curves/ed25519.js'
import { bech32 } from '@scure/base'
import { encryptAge, readRecipient } from '../../../helper/logs/age.ts'
import { parseKeystore } from '../../../kms/custody/keystore.ts'
import { parsePlace, storedReleaseName } from '../../../kms/releases/store.ts'
import { toBase64Url, tryJson, utf8ToBytes } from '../../../sdk/bytes.ts'
import { fingerprint, parseReleaseInfo, RELEASE_INFO } from '../../../toolkit/chain/release-info.ts'
import { createDecrypter } from '../../../toolkit/logs/decrypt.ts'
import { createEntryParser } from '../../../toolkit/logs/entries.ts'
import { parseImageConfig } from '../../../toolkit/oci/image-config.ts'
import { parseEnvFile } from '../../../toolkit/secrets/env-file.ts'
import { parseSecretsFile } from '../../../toolkit/secrets/file.ts'
import { signText } from '../../../toolkit/secrets/signature.ts'
import { changeTeam, scopeOf, startTeam } from '../../../toolkit/secrets/team.ts'
import { parseSettings } from '../../../toolkit/settings/settings.ts'
import { JSON_TOKENS, json, ofText, type Target, total } from './kit.ts'

const target = (name: string, seed: string | object, parse: (text: string) => unknown): Target => ({
  name,
  seeds: () => [typeof seed === 'string' ? utf8ToBytes(seed) : json(seed)],
  dictionary: [...JSON_TOKENS, "'", '`', '#', '=', '\n'],
  prepare: () => total(ofText(parse)),
  cost: 1,
})

function parseLogExport(text: string): unknown {
  const parser = createEntryParser()
  const segments = text.split('\n').map((line) => ({ text: line, isCut: line.endsWith('#') }))
  return [...segments.flatMap(parser.write), ...parser.end()]
}
const LOG_LINE = 'eigenx-log-v1:AAAA'

const summary = {
  revision: fingerprint('000000'),
  updatedAt: 1,
  entries: { A: '0' },
  mnemonic: 'bb',
}
const index = {
  version: 1,
  target: { appId: `0x${'12'.repeat(20)}`, masterPublicKey: 'aa'.repeat(96) },
  ciphertext: 'AAAA',
  summary,
  references: {},
  verificationKey: { kty: 'EC', crv: 'P-256', x: 'AA', y: 'AA' },
  createdAt: 1,
  history: ['cc'],
}
const secret = new Uint8Array(32).fill(1)
const signer = {
  identity: bech32.encodeFromBytes('AGE-SECRET-KEY-', secret).toUpperCase(),
  recipient: bech32.encodeFromBytes('age', x25519.getPublicKey(secret)),
}
const decryptLog = createDecrypter([signer.identity])
const ageFile = encryptAge(Buffer.from('a log line'), [readRecipient(signer.recipient)])
const members = [signer.recipient, bech32.encodeFromBytes('age', secret)]
const root = startTeam(scopeOf(index.target), [signer.recipient], 1)
const team = changeTeam([root], members, signer, 2)
const { version: _, verificationKey, ...common } = index
const lineage = { earlier: {}, settings: {}, conflicts: [] }
const payload = {
  index: { ...common, keys: { k: verificationKey }, lineage, unsigned: [] },
  values: 'AA',
}

function secretsFile(json: string): string {
  const body = `version by=${signer.recipient} team=${team.id} ${json}`
  const version = `${body} signature=${signText(signer, body)}`
  return [root.line, team.line, 'secret A 1970-01-01T00:00:00.000Z', version].join('\n')
}

const crypto = {
  cipher: 'aes-128-ctr',
  cipherparams: { iv: '01'.repeat(16) },
  ciphertext: '02'.repeat(32),
  mac: '03'.repeat(32),
  kdf: 'scrypt',
  kdfparams: { dklen: 32, salt: '04', n: 16, r: 8, p: 1 },
}

export const RELEASE_TARGETS: readonly Target[] = [
  target('env-file', `# a\nexport A=1 # b\nB="x\\"\ny"\nC='z'\n`, (text) =>
    parseEnvFile(text, '.env'),
  ),
  target(
    'release-place',
    storedReleaseName({ app: `0x${'ab'.repeat(20)}`, blockHash: `0x${'cd'.repeat(32)}` }),
    parsePlace,
  ),
  target('release-settings', '[pins]\nmethods = ["gcp"]\n[public_env]\nA = "1"\n', (text) =>
    parseSettings(text, 'file'),
  ),
  target(
    'release-info',
    { key: { appId: '0x12', operators: 'a' }, images: [], secrets: summary, superseded: [] },
    (text) => parseReleaseInfo({ publicEnv: { [RELEASE_INFO]: text }, encryptedEnv: '' }),
  ),
  target('vault-index', { eigenx: index }, (text) =>
    parseSecretsFile(`${toBase64Url(utf8ToBytes(text))}..AA.AA.${'A'.repeat(22)}`, 'file'),
  ),
  {
    ...target('secrets-file', secretsFile(JSON.stringify(payload)), (text) =>
      parseSecretsFile(text, 'file'),
    ),
    cost: 50,
  },
  // Signed after the mutation, to reach the code after the signature check.
  {
    ...target('secrets-version', payload, (text) => parseSecretsFile(secretsFile(text), 'file')),
    cost: 100,
  },
  target('image-config', { os: 'linux', config: { Cmd: ['a'], Volumes: { '/a': {} } } }, (text) =>
    parseImageConfig(tryJson(text), 'file'),
  ),
  target(
    'log-json',
    [{ time: 1800000000, pod: 'a', log: `{"log":"${LOG_LINE}"}` }],
    parseLogExport,
  ),
  target('log-csv', `time,message\n1800000000,"${LOG_LINE}"\n`, parseLogExport),
  target('log-age-file', ageFile.toString('latin1'), (text) =>
    decryptLog(Buffer.from(text, 'latin1')),
  ),
  target('keystore', { crypto }, parseKeystore),
]
