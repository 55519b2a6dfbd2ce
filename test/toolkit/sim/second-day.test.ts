// biome-ignore-all lint/suspicious/noTemplateCurlyInString: the manifests have placeholders
import { describe, expect, it } from 'vitest'
import { parseEigenxToml } from '../../../helper/config/eigenx-toml.ts'
import { isManifestValid, readSource } from '../../../toolkit/sim/source.ts'
import {
  describeCopy,
  describeOtherFiles,
  describeReplaced,
  describeValues,
  digestVariable,
  listInherited,
  listOutdated,
} from '../../../toolkit/sim/whose-values.ts'
import { APP, checkout, configOf, MASTER_PUBLIC_KEY, podOf, readerOf } from '../release/kit.ts'

describe('the simulator’s own app', () => {
  const read = (env: string, files: Record<string, string> = { 'eigenx.toml': configOf(APP) }) => {
    const wallet = '{ name: MNEMONIC, value: sealed.MNEMONIC }'
    const io = readerOf({
      ...files,
      '.env': 'GIVEN=value',
      'pod.yaml': podOf(0, `${wallet}, ${env}`),
    })
    return readSource({ ...io, err: () => {} }, { project: '.' })
  }

  it.each([
    ['{ name: A, value: sealed.TOKEN }', ['TOKEN']],
    ['{ name: A, value: "postgres://app:${sealed.TOKEN}@localhost/app" }', ['TOKEN']],
    ['{ name: A, value: sealed.GIVEN }', []],
    ['{ name: GIVEN, value: sealed.TOKEN }', []],
  ])('with %s has the stand-ins %j', async (env, names) => {
    const { standIns, pod } = await read(env)
    expect(standIns).toEqual(names)
    expect(pod.secrets).toEqual({ GIVEN: 'value', ...(names.length > 0 && { TOKEN: 'stand-in' }) })
  })

  it('has a stand-in for a signed reference', async () => {
    const { text } = await checkout().run('secrets set TOKEN --provider eigenx', 'a-real-value')
    const [reference] = /sealed\.[\w.-]+/.exec(text) ?? []
    expect((await read(`{ name: A, value: ${reference} }`)).standIns).toEqual(['TOKEN'])
  })

  it.each([
    [true, podOf(0, '{ name: A, value: sealed.TOKEN }')],
    [false, 'spec: [unclosed'],
  ])('has a valid manifest (%s), whatever .env holds', async (isValid, yaml) => {
    const io = readerOf({ 'eigenx.toml': configOf(APP), '.env': 'A="unclosed', 'pod.yaml': yaml })
    expect(await isManifestValid(io, { project: '.' })).toBe(isValid)
  })

  it('needs every value before "init"', async () => {
    await expect(read('{ name: A, value: sealed.A }', {})).rejects.toThrow('A is a sealed variable')
  })
})

const POD = {
  appId: APP,
  masterPublicKey: MASTER_PUBLIC_KEY,
  isOwn: false,
  folder: '/worker',
  standIns: [],
  given: [digestVariable('OLD', 'secret'), digestVariable('LANG', 'C')],
}
const api = { folder: '..', config: parseEigenxToml(configOf(APP)) }

it.each([
  [{}, api, /^$/],
  [
    { appId: '0x01' },
    api,
    /^warning .*0x01 \(from \/worker\).*\n {2}\(cd \.\. && eigenx-tee deploy\)$/,
  ],
  [{ masterPublicKey: 'other' }, api, /^note .*another network\.$/],
  [{}, undefined, /^note .*from \/worker/],
  [{ isOwn: true }, undefined, /^$/],
  [{ isOwn: true, standIns: ['TOKEN'] }, undefined, /"stand-in" .*TOKEN$/],
])('sim run says whose values a command gets: %j', (pod, app, text) => {
  const notices = describeValues({ ...POD, ...pod }, app, false)
  expect(notices.map(({ level, text }) => `${level} ${text}`).join()).toMatch(text)
})

it('a copy of a project learns that both folders are one app', () => {
  expect(describeCopy(POD, APP, '/copy')[0]?.text).toMatch(/from \/worker.*the same app/)
  expect(describeCopy(POD, APP, '/worker')).toEqual([])
  expect(describeCopy(POD, '0x01', '/copy')).toEqual([])
})

it('deploy says that the earlier app’s programs now get another wallet', () => {
  const other = { ...POD, appId: '0x01' }
  expect(describeReplaced(POD, other)[0]?.text).toMatch(/app of \/worker.*SDK.*app 0x01/)
  expect(describeReplaced(POD, POD)).toEqual([])
  expect(describeReplaced({ ...POD, isOwn: true }, other)).toEqual([])
})

it('sim upgrade in another project says whose files it has released', () => {
  expect(describeOtherFiles(POD, '/api')[0]?.text).toContain('the files of /worker')
  expect(describeOtherFiles(POD, '/worker')).toEqual([])
  expect(describeOtherFiles({ ...POD, folder: '/worker/k8s' }, '/worker')).toEqual([])
  expect(describeOtherFiles(POD, undefined)).toEqual([])
})

it('only a shell of the simulator has outdated variables, and the user’s own are not among them', () => {
  const shell = { EIGENX_SIMULATOR_ENDPOINT: 'a', OLD: 'secret', LANG: 'de', SAME: '1' }
  const current = { EIGENX_SIMULATOR_ENDPOINT: 'b', NEW: 'secret', SAME: '1' }
  expect(listInherited(POD, shell)).toEqual(['OLD'])
  expect(listOutdated(POD, shell, current)).toEqual(['NEW', 'OLD'])
  expect(listOutdated(POD, { OLD: 'secret' }, current)).toEqual([])
})
