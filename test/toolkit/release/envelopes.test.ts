/** Sealed values with the provider eigenx. */
import { gunzipSync } from 'node:zlib'
import { expect, test } from 'vitest'
import { parse } from 'yaml'
import { nameInEnvelope, secretNamedBy } from '../../../toolkit/secrets/references.ts'
import { type Checkout, checkout, podOf } from './kit.ts'

const GUARDED = '[prepare]\nguarded_start = true\n'
const IMAGE = `registry.example.com/app@sha256:${'0'.repeat(64)}`

const unsigned = (name: string, annotations?: unknown): string => {
  const payload = { version: '0.1.0', type: 'vault', name, provider: 'eigenx', annotations }
  return `sealed.fakejwsheader.${Buffer.from(JSON.stringify(payload)).toString('base64url')}.fakesignature`
}

/** As eigenx-kms-go has it. */
const ofGo = (key: string): string => unsigned(`0x${'a1'.repeat(20)}`, { key })

const asVariable = (value: string): string => podOf(0, `{ name: A, value: ${value} }`)
const asFile = (
  value: string,
): string => `${podOf(0)}      volumeMounts: [{ name: own, mountPath: /own }]
  volumes: [{ name: own, configMap: { name: own } }]
---
kind: ConfigMap
metadata: { name: own }
data: { key: ${value} }
`
const fromSecret = (
  value: string,
): string => `${podOf(0)}      envFrom: [{ secretRef: { name: own } }]
---
kind: Secret
metadata: { name: own }
data: { A: ${Buffer.from(value).toString('base64')} }
`

const app = checkout({
  'eigenx.release.toml': GUARDED,
  'image.json': '{"config":{"Cmd":["/app"]}}',
})
const printed = await app.run('secrets set PASSWORD --provider eigenx', 'correct horse')
const ENVELOPE: string = parse(printed.text)[0].value

async function prepare(pod: string, files: Checkout['files'] = {}, mode = '--out release') {
  const folder = checkout({ ...app.files, 'pod.yaml': pod, ...files })
  const result = await folder.run(
    `release prepare pod.yaml --config eigenx.toml --image-config ${IMAGE}=image.json ${mode}`,
  )
  return { ...result, all: folder.files, initdata: String(folder.files['release/initdata.toml']) }
}

test('secrets set prints the envelope, also with guarded start', () => {
  expect(ENVELOPE).toMatch(/^sealed\.eyJ[\w-]+\.eyJ[\w-]+\.[\w-]+$/)
})

test.each([asVariable, asFile, fromSecret])(
  'an envelope, signed or not, gives the release of sealed.NAME (%#)',
  async (podWith) => {
    const expected = await prepare(podWith('sealed.PASSWORD'))
    expect(expected.initdata).toMatch(/secret = ."PASSWORD/)
    for (const value of [ENVELOPE, unsigned('PASSWORD'), ofGo('PASSWORD')]) {
      const { code, initdata, text } = await prepare(podWith(value))
      expect([code, initdata]).toEqual([0, expected.initdata])
      expect(text).not.toContain('CDH_PLUGIN_NEEDED')
    }
  },
)

test.each([
  ['OTHER', 'no secret for sealed.OTHER'],
  ['MNEMONIC', 'names the app’s mnemonic'],
  ['MNEMONIC_1', 'names the app’s mnemonic'],
])('an envelope of %s is refused', async (name, cause) => {
  for (const value of [unsigned(name), ofGo(name), unsigned('PASSWORD', { key: name })]) {
    const { code, text } = await prepare(asVariable(value))
    expect([code, text.replace(/\s+/g, ' ')]).toEqual([1, expect.stringContaining(cause)])
    const inFile = await prepare(asFile(value))
    expect([inFile.code > 0, inFile.files.size]).toEqual([true, 0])
  }
})

test('an envelope that leaves the mnemonic to the CDH is refused too', async () => {
  const { text } = await prepare(asVariable(ofGo('MNEMONIC')), { 'eigenx.release.toml': '' })
  expect(text.replace(/\s+/g, ' ')).toContain('names the app’s mnemonic')
})

test.each([null, {}, [], 'key', { key: 1 }, { other: 'B' }])(
  'with the annotations %j, the name is the secret',
  (annotations) => expect(nameInEnvelope(unsigned('A', annotations))).toBe('A'),
)

test('annotations do not count for the provider kbs', () => {
  const payload = { name: 'kbs:///eigenx/env/A', provider: 'kbs', annotations: { key: 'B' } }
  const encoded = Buffer.from(JSON.stringify(payload)).toString('base64url')
  expect(secretNamedBy(`sealed.header.${encoded}.signature`)).toBe('A')
})

test('an image’s envelope requests nothing from the guard', async () => {
  const image = JSON.stringify({ config: { Cmd: ['/app'], Env: [`A=${ENVELOPE}`] } })
  expect((await prepare(podOf(0), { 'image.json': image })).initdata).not.toContain('secret = ')
})

test('without guarded start, prepare says that the value needs the plugin', async () => {
  const { code, text, initdata } = await prepare(asVariable(ENVELOPE), {
    'eigenx.release.toml': '',
  })
  expect([code, text]).toEqual([0, expect.stringContaining('CDH_PLUGIN_NEEDED')])
  expect(initdata).toContain(ENVELOPE)
})

test('a guarded release that leaves its envelope to the CDH still passes --check', async () => {
  const plain = await prepare(asVariable(ENVELOPE), { 'eigenx.release.toml': '' })
  const released = { 'release/initdata.toml': plain.initdata }
  // Without --out, the folder decides, so this is the initdata of 0.6.0.
  const { text } = await prepare(asVariable(ENVELOPE), released, '--json')
  const [annotation = ''] = /H4sI[\w+/=]+/.exec(JSON.parse(text).podYaml) ?? []
  const toml = gunzipSync(Buffer.from(annotation, 'base64')).toString()
  const earlier = { 'release/initdata.toml': toml }
  expect(toml).toMatch(/container_guard.*sealed\.eyJ/s)
  expect((await prepare(asVariable(ENVELOPE), earlier, '--check release')).code).toBe(0)
  expect((await prepare(asVariable(ENVELOPE), earlier)).initdata).not.toContain(ENVELOPE)
})
