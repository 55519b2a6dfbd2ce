/** The key that signs a release, in the places from which it would reach the cluster, git or the chain. */
import { createHash } from 'node:crypto'
import { entropyToMnemonic, wordlists } from 'bip39'
import { afterEach, beforeEach, expect, test, vi } from 'vitest'
import { evmAccount } from '../../../sdk/crypto/wallets.ts'
import { holdsKeyOf } from '../../../toolkit/secrets/account-keys.ts'
import { holdsCredential } from '../../../toolkit/secrets/detector.ts'
import { devKey } from '../../../toolkit/sim/contracts/deploy.ts'
import { selectVariants } from '../../kit/variants.ts'
import { type FakeChain, fakeChain } from './chain-kit.ts'
import { deployFiles, manifestOf } from './deploy-kit.ts'
import { checkout } from './kit.ts'

let chain: FakeChain
beforeEach(() => {
  chain = fakeChain()
})
afterEach(() => {
  vi.restoreAllMocks()
  vi.unstubAllEnvs()
})

const phraseOf = (byte: number, length: number) =>
  entropyToMnemonic(createHash('sha256').update(`${byte}`).digest().subarray(0, length))

test.each(
  selectVariants<[number, number, string]>(
    [
      [32, 2, ','],
      [32, 3, ' '],
      [16, 3, ';'],
      [16, 4, '" "'],
    ],
    ([, , gap]) => gap === ' ' || gap === ';',
  ),
)('a phrase is found among others: %i bytes, %i phrases, between them %j', (size, count, gap) => {
  const phrases = Array.from({ length: count }, (_, at) => phraseOf(at, size))
  const text = `wallet ${phrases.join(gap)} end`
  expect(holdsCredential('WALLETS', text)).toBe(true)
  expect(holdsKeyOf(text, [evmAccount(phrases[1] ?? '', 0).address])).toBe(true)
})

test('a phrase holds the keys of its first 10 accounts', () => {
  const phrase = phraseOf(0, 16)
  const found = [9, 10].map((at) => holdsKeyOf(phrase, [evmAccount(phrase, at).address]))
  expect(found).toEqual([true, false])
})

test('the word list is no phrase, and hides none', () => {
  const list = (wordlists.english ?? []).join(' ')
  expect(holdsCredential('', list)).toBe(false)
  expect(holdsCredential('', `${list} ${phraseOf(0, 16)}`)).toBe(true)
})

/** The account of `fakeChain`. */
const KEY = '07'.repeat(32)
const neighbour = (kind: string, fields: string) =>
  `${manifestOf()}---\napiVersion: v1\nkind: ${kind}\nmetadata: { name: keys }\n${fields}\n`

test.each([
  ['the variable app.env.SIGNER', manifestOf({ SIGNER: KEY })],
  ['the Secret keys', neighbour('Secret', `stringData: { signer.key: "0x${KEY}" }`)],
  ['the Secret keys', neighbour('Secret', `data: { key: ${btoa(`KEY=0x${KEY}\n`)} }`)],
  ['the Secret keys', neighbour('Secret', `data: { key: ${btoa('\x07'.repeat(32))} }`)],
  ['the ConfigMap keys', neighbour('ConfigMap', `data: { key: "\\x30${KEY.slice(1)}" }`)],
  ['the text of the manifest', `${manifestOf()}# signer: ${KEY}\n`],
])('deploy shows the cluster no manifest with the signer’s key in %s: %#', async (place, yaml) => {
  const { files } = checkout({ 'pod.yaml': yaml })
  const target = { check: () => expect.unreachable('the cluster got the manifest') }
  const error = await deployFiles(files, {}, {}, target).catch((one) => one)
  expect(error.message).toContain(`${place} holds the key`)
  expect(error.message).not.toContain(KEY)
  expect([chain.current, files['release/pod.yaml']]).toEqual([undefined, undefined])
})

test('release prepare writes no manifest with the owner’s key, but one with another key', async () => {
  const secretWith = (key: string) => neighbour('Secret', `stringData: { key: "${key}" }`)
  const app = checkout({ 'pod.yaml': secretWith(KEY) })
  expect((await app.run('release prepare')).said).toContain('the Secret keys holds the key')
  expect(app.files['release/pod.yaml']).toBeUndefined()
  app.files['pod.yaml'] = secretWith(devKey(4))
  await app.prepare()
  expect(app.files['release/pod.yaml']).toContain(devKey(4))
})

test('release publish refuses a folder whose Secret holds the signer’s key', async () => {
  const app = checkout({ 'pod.yaml': neighbour('Secret', `stringData: { key: "${KEY}" }`) })
  vi.stubEnv('ECLOUD_PRIVATE_KEY', undefined)
  await app.prepare()
  vi.stubEnv('ECLOUD_PRIVATE_KEY', KEY)
  expect((await app.run('release publish --no-probe')).said).toContain('Secret keys holds the key')
  expect(chain.current).toBeUndefined()
})
