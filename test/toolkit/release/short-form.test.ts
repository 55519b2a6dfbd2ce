/** Which pods get the short form of initdata, and the commands that read their annotation. */
import { createHash } from 'node:crypto'
import { expect, test } from 'vitest'
import { encodeInitdata, parseInitdata } from '../../../policy/initdata/parse.ts'
import { ADAPTOR_USER_DATA, MAX_USER_DATA } from '../../../policy/prepare/limits.ts'
import { findDrift } from '../../../toolkit/release/drift/check.ts'
import { isSameInitdata } from '../../../toolkit/release/rollout/expected.ts'
import { APP, checkout, configOf, podOf, readerOf } from './kit.ts'

const AWS = 'aws-snp-nitrotpm'
const STRICT = 'strict = "0.9"\n'
const PULL_SECRET = '  imagePullSecrets: [{ name: login }]\n'
/** Bytes of random values. Each adds about 1.6 bytes to the annotation. */
const [SMALL, NEAR, LARGE, TOO_LARGE] = [0, 1400, 3000, 10_000]
const ROOM = MAX_USER_DATA.AWS - ADAPTOR_USER_DATA - (await prepare(NEAR)).annotation.length
/** The pod fits only if the Adaptor adds little. */
const UNSURE = NEAR + Math.round((ROOM + 200) / 1.6)

async function prepare(size: number, { settings = '', method = AWS, spec = '' } = {}) {
  const values = createHash('shake256', { outputLength: size })
    .digest('hex')
    .match(/.{1,500}/g)
  const env = values?.map((value, at) => `{ name: V${at}, value: x${value} }`).join()
  const app = checkout({
    'eigenx.toml': `${configOf(APP)}[attestation]\nmethod = "${method}"\n`,
    'eigenx.release.toml': `${settings}[pins]\nmethods = ["${method}"]\n`,
    'pod.yaml': podOf(0, env).replace('kata-qemu-snp', 'kata-remote') + spec,
  })
  const { code, text, said } = await app.prepare()
  const [annotation = ''] = /H4sI[\w+/=]+/.exec(String(app.files['release/pod.yaml'])) ?? []
  return { app, code, annotation, output: text + said }
}

test.each([
  ['a small pod', SMALL, { settings: STRICT }, false],
  ['a large pod', LARGE, {}, true],
  ['a pod that may not fit, with strict', UNSURE, { settings: STRICT }, true],
  ['a pod that may not fit, without strict', UNSURE, {}, false],
  [
    'a pod whose login may not fit, with strict',
    SMALL,
    { settings: STRICT, spec: PULL_SECRET },
    true,
  ],
  ['a pod whose login may not fit, without strict', SMALL, { spec: PULL_SECRET }, false],
  ['a large pod on Azure', LARGE, { settings: STRICT, method: 'az-snp-vtpm' }, false],
])('the form of the initdata of %s', async (_, size, options, isShort) => {
  const { app, code, annotation, output } = await prepare(size, options)
  expect(code, output).toBe(0)
  const toml = Buffer.from(parseInitdata(Buffer.from(annotation)).toml).toString()
  expect(toml !== String(app.files['release/initdata.toml'])).toBe(isShort)
  expect(output.includes('This pod needs a podVM of eigenx-tee 0.9.0')).toBe(isShort)
  expect(/USER_DATA_TOO_LARGE.*\n.*strict = "0.9"/.test(output)).toBe(size === UNSURE && !isShort)
})

test('a pod that does not fit in the short form is refused with its largest part', async () => {
  const { code, output } = await prepare(TOO_LARGE)
  expect(code).not.toBe(0)
  expect(output).toMatch(/refuse USER_DATA_TOO_LARGE.*\n.*parts are the variables of app.*Azure/)
})

test('commands read the short form as the initdata of the release', async () => {
  const { app, annotation } = await prepare(LARGE)
  app.files.annotation = annotation
  const full = parseInitdata(Buffer.from(app.files['release/initdata.toml'] ?? ''))
  const hash = Buffer.from(full.sha384).toString('hex')
  expect(String(app.files['release/release.json'])).toContain(hash)
  expect((await app.run('policy explain annotation --json')).text).toContain(hash)
  expect(await app.run('release diff annotation release/initdata.toml')).toMatchObject({ code: 0 })
  expect((await findDrift(readerOf(app.files), 'release', {})).findings).toEqual([])
  // Otherwise `deploy` would keep a full form with which no VM starts.
  expect(isSameInitdata(annotation, encodeInitdata(full.toml))).toBe(false)
})
