/** Edits of pod.yaml in the layouts that yq, yamlfmt and people leave. */
import { expect, test } from 'vitest'
import { parse } from 'yaml'
import { parseManifestFile } from '../../../policy/prepare/pod.ts'
import { addVariables, removeVariable } from '../../../toolkit/release/env/variable-list.ts'
import { END_OF_VARIABLES, SET_AND_RM } from '../../../toolkit/release/prepare/deployment.ts'
import { editManifest } from '../../../toolkit/release/prepare/manifest-edit.ts'
import { checkout, podOf } from './kit.ts'

const podWith = (containers: string): string =>
  `kind: Pod\nmetadata: { name: app }\nspec:\n  containers:\n${containers}`
    .replace('MARK', END_OF_VARIABLES)
    .replace('HEADER', SET_AND_RM)
const APP = '  - name: app\n    image: app\n'
const DB = '  - name: db\n    image: db\n    env:\n    - { name: Z, value: z }\n'
const OLD = '{ name: OLD, value: sealed.OLD }'
const NEW = { name: 'NEW', value: 'sealed.NEW' }

type Container = { name: string; env?: object[] | null }
const containersOf = (text: string): Container[] =>
  parse(text.split('---\n').at(-1) ?? '', { merge: true }).spec.containers

test.each([
  ['the comment at column 0', `${APP}    env:\nMARK\n`],
  ['the comment deeper than the list', `${APP}    env:\n    - ${OLD}\n        MARK\n`],
  ['the comment above the list', `${APP}    env:\n      MARK\n      - ${OLD}\n`],
  ['the comment below another container', `${APP}    env:\n${DB}MARK\n`],
  ['a renamed container', `${DB}  - name: web\n    HEADER\n    env:\nMARK\n`],
  ['null', `${APP}    env: null # why\n    args: [a]\nMARK`],
  ['an empty flow list', `${APP}    env: []\n    MARK\n`],
  ['a flow list', `${APP}    env: [\n      ${OLD}, # why\n    ]\n    MARK\n`],
  ['a flow container', `  - { name: app, image: app, env: [${OLD}] }\nMARK\n`],
  ['a flow container without env', '  - { name: app, image: app }\nMARK\n'],
  ['no env, and no final line end', `MARK\n${DB}${APP}`.trimEnd()],
  ['a literal text', `${APP}    env:\n    - name: A\n      value: |\n        # text\nMARK\n`],
  ['an alias', `${DB.replace('- { name: Z', '- &z { name: Z')}${APP}    env:\n    - *z\nMARK\n`],
])('with %s, only the app gets the variable', (_, containers) => {
  const text = `kind: Service\n---\n${podWith(containers)}`
  const { text: edited, added } = addVariables(text, ['NEW'])
  const withEntries = (...entries: object[]) =>
    containersOf(text).map((one) =>
      one.name === 'db' ? one : { ...one, env: [...(one.env ?? []), ...entries] },
    )
  const sorted = (list: Container[]) => list.map((one) => ({ ...one, env: new Set(one.env) }))
  expect([added, sorted(containersOf(edited))]).toEqual([['NEW'], sorted(withEntries(NEW))])
  expect(edited.match(/#.*/g)).toEqual(text.match(/#.*/g))
  expect(addVariables(edited, ['NEW']).text).toBe(edited)
  expect(sorted(containersOf(removeVariable(edited, 'NEW')))).toEqual(sorted(withEntries()))
})

test('a comment that the user moved into another container’s list chooses that list', () => {
  const { text } = addVariables(podWith(`${APP}    env:\n${DB}    MARK\n`), ['NEW'])
  expect(containersOf(text).map(({ env }) => env?.at(-1))).toEqual([undefined, NEW])
})

test.each([
  ['quoted keys', '    env:\n    - { "name":   "NEW", "value": "x" }\n'],
  ['another order', '    env:\n    - value: x\n      name:\n        NEW\n'],
  ['a comment', '    env:\n    # - { name: NEW, value: sealed.NEW }\n'],
  ['envFrom', '    envFrom: [{ configMapRef: { name: all } }]\n    env:\n'],
])('an entry with %s is not added again', (_, env) => {
  const all = 'kind: ConfigMap\nmetadata: { name: all }\ndata: { NEW: sealed.NEW }\n'
  const text = `${all}---\n${podWith(`${APP}${env}MARK\n`)}`
  expect(addVariables(text, ['NEW'])).toEqual({ text, added: [] })
})

const appWith = (manifest: string) =>
  checkout({ 'pod.yaml': manifest, 'eigenx.release.toml': '[prepare]\nguarded_start = true\n' })

test.each([
  ['the user’s own', podOf(0), 'NEW. For a variable'],
  ['invalid', podWith(`${APP}   env: [\nMARK\n`), 'not valid YAML'],
  ['ambiguous', podWith(`${DB}${DB.replaceAll('db', 'web')}MARK\n`), 'in no container’s env'],
  [
    'another container’s list',
    podWith(`${DB.replace('env:', 'env: &all')}${APP}    env: *all\nMARK\n`),
    'cannot be extended',
  ],
])('a manifest that is %s stays, and import names what is missing', async (_, text, cause) => {
  const app = appWith(text)
  const { code, said } = await app.run('secrets import -', 'MNEMONIC=\nNEW=1')
  expect([code, app.files['pod.yaml']]).toEqual([0, text])
  expect(said).toContain('warning: no container in pod.yaml gets MNEMONIC, NEW.')
  expect(said).toContain(cause)
})

test('a secret counts as used under another name, but not in a comment or an unused ConfigMap', async () => {
  const spare = 'kind: ConfigMap\nmetadata: { name: spare }\ndata: { C: sealed.C }\n'
  const pod = podOf(0, '{ name: SEED, value: sealed.MNEMONIC }, { name: A, value: plain }')
  const app = appWith(`${pod.trimEnd()} # sealed.B\n---\n${spare}`)
  const { said } = await app.run('secrets import -', 'MNEMONIC=\nA=1\nB=1\nC=1')
  expect(said).toContain('no container in pod.yaml gets A, B, C.')
})

test('prepare warns of an entry that a script has added again', async () => {
  const app = checkout({ 'pod.yaml': podOf(0, `${OLD}, ${OLD}`) })
  await app.run('secrets set OLD', '1')
  expect((await app.prepare()).text.match(/VARIABLE_TWICE/g)).toHaveLength(1)
})

test('an edit that changes another value too is discarded', () => {
  const text = 'a: 1\nb: 2\n'
  const file = parseManifestFile(text)
  const a = file.documents[0]?.tree.entries?.get('a')?.tree ?? expect.unreachable()
  const edit = (end: number) =>
    editManifest({ text, file }, [{ start: 3, end, text: '3' }], new Map([[a, 3]]))
  expect([edit(4), edit(9)]).toEqual(['a: 3\nb: 2\n', undefined])
})
