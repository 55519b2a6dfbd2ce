/** The short forms of the release commands, and their output at a terminal. */
import { expect, test } from 'vitest'
import { parse } from 'yaml'
import { parseImageReference } from '../../../policy/image.ts'
import { findPlaceholder } from '../../../toolkit/oci/placeholder.ts'
import { addVariables } from '../../../toolkit/release/env/variable-list.ts'
import { formatDeployment } from '../../../toolkit/release/prepare/deployment.ts'
import { runCli } from '../../kit/cli.ts'
import { APP, checkout, configOf, podOf } from './kit.ts'

const variablesOf = (manifest: unknown) =>
  parse(String(manifest), { version: '1.1' }).spec.template.spec.containers[0].env

test('prepare defaults to pod.yaml, eigenx.toml and release/', async () => {
  const [short, long] = [checkout(), checkout()]
  expect([(await short.run('release prepare')).code, (await long.prepare()).code]).toEqual([0, 0])
  expect(short.files).toEqual(long.files)
})

test('prepare with a pod argument is a filter, and reads eigenx.toml too', async () => {
  const { files, text } = await checkout().run('release prepare pod.yaml')
  expect(files.size).toBe(0)
  expect(text).toBe((await checkout().run('release prepare pod.yaml --config eigenx.toml')).text)
})

test('prepare with another app’s configuration does not write this app’s folder', async () => {
  const project = checkout({
    'staging.toml': configOf(APP),
    'b/eigenx.toml': configOf(APP),
    'b/pod.yaml': podOf(1),
  })
  expect((await project.run('release prepare --config staging.toml')).said).toContain('--out')
  const { files } = await project.run('release prepare --config b/eigenx.toml')
  expect([files.has('b/release/pod.yaml'), 'release/pod.yaml' in project.files]).toEqual([
    true,
    false,
  ])
})

test('prepare before init writes nothing', async () => {
  const { code, err, files } = await runCli(['release', 'prepare'], { 'pod.yaml': podOf(0) })
  expect([code, err, files.size]).toEqual([2, [expect.stringContaining('eigenx-tee init')], 0])
})

test('at a terminal, prepare prints its warnings and the next step; --verbose prints all', async () => {
  const { files } = checkout({ 'pod.yaml': podOf(0).replace(/ +runtimeClassName.*\n/, '') })
  const print = async (isTerminal: boolean, ...flags: string[]) =>
    (await runCli(['release', 'prepare', ...flags], files, { isTerminal })).out.join('\n')
  const brief = await print(true)
  expect(brief).toMatch(/warning: .*\(RUNTIME_CLASS_MISSING\).*Next: eigenx-tee release publish/s)
  expect(brief).not.toMatch(/^info|publicEnv/m)
  expect(await print(true, '--verbose')).toBe(await print(false))
  expect(await print(false)).toContain('publicEnv')
})

test('prepare points to the porting guide for a Compose file', async () => {
  const { code, said } = await checkout({
    'pod.yaml': 'services:\n  app: { image: a }\n',
  }).prepare()
  expect([code, said]).toEqual([2, expect.stringContaining('docs/how-to/compose.md')])
})

test('a placeholder image is refused outside a devnet, and stands for no real digest', async () => {
  const pod = podOf(0).replace(
    /image: .*/,
    `image: simulator.invalid/app@sha256:${'51'.repeat(32)}`,
  )
  const config = configOf(APP).replace('31337', '1')
  const { code, text } = await checkout({ 'pod.yaml': pod, 'eigenx.toml': config }).prepare()
  expect([code, text]).toEqual([1, expect.stringContaining('IMAGE_PLACEHOLDER')])
  const real = parseImageReference(`simulator.invalid/app@sha256:${'ab'.repeat(32)}`)
  expect(findPlaceholder(real ?? expect.unreachable())).toBeUndefined()
})

test.each([
  ['localhost:5000/org/my_app:1.0', 'my-app'],
  [`no@sha256:${'ab'.repeat(32)}`, 'no'],
  ['org/2048', '2048'],
])('the Deployment of %s is named %s', (image, name) => {
  expect(parse(formatDeployment(image, []), { version: '1.1' }).metadata.name).toBe(name)
})

test('import adds new variables to the Deployment once, and keeps its line ends', async () => {
  const project = checkout({
    'pod.yaml': formatDeployment('app', ['OLD']).replaceAll('\n', '\r\n'),
    'eigenx.release.toml': '[prepare]\nguarded_start = true\n',
    '.env': 'OLD=1\nNO=2\nMNEMONIC=\n',
    'private.env': 'PRIVATE=3\n',
  })
  for (const rest of ['.env', '.env', 'private.env --app-only'])
    expect((await project.run(`secrets import ${rest}`)).code).toBe(0)
  expect(variablesOf(project.files['pod.yaml'])).toEqual(
    ['OLD', 'NO', 'MNEMONIC'].map((name) => ({ name, value: `sealed.${name}` })),
  )
  expect(project.files['pod.yaml']).not.toMatch(/[^\r]\n/)
})

test('a manifest that the user wrote gets no variables', () => {
  expect(addVariables(podOf(0), ['TOKEN'])).toEqual({ text: podOf(0), added: [] })
})

test('a misspelled sim command starts no simulator', async () => {
  const { code, err } = await runCli(['sim', 'upgarde'])
  expect([code, err[0]]).toEqual([2, expect.stringContaining("unknown command 'upgarde'")])
})

test('a Deployment without variables can be prepared', async () => {
  const image = `registry.example.com/app@sha256:${'ab'.repeat(32)}`
  const project = checkout({
    'pod.yaml': formatDeployment(image, []),
    'image.json': '{"config":{"Cmd":["/app"]}}',
  })
  const { code, said } = await project.prepare(`--guarded-start --image-config ${image}=image.json`)
  expect(code, said).toBe(0)
})

test('prepare warns of sealed.NAME inside a longer value, which stays public text', async () => {
  const values: Record<string, string> = {
    URL: 'postgres://app:sealed.PASSWORD@db',
    PADDED: ' sealed.MNEMONIC',
    QUOTED: '"sealed.PASSWORD"',
    WHOLE: 'sealed.PASSWORD',
    FILE: '/data/sealed.json',
  }
  const image = `registry.example.com/app@sha256:${'ab'.repeat(32)}`
  const project = checkout({
    'pod.yaml': formatDeployment(image, Object.keys(values)).replace(
      /value: sealed\.(\w+)/g,
      (_, name) => `value: ${JSON.stringify(values[name])}`,
    ),
    'eigenx.release.toml': '[prepare]\nguarded_start = true\n',
    'image.json': '{"config":{"Cmd":["/app"]}}',
  })
  await project.run('secrets set PASSWORD', '1')
  const { code, text } = await project.prepare(`--image-config ${image}=image.json`)
  expect([code, text.match(/\w+(?= holds the public text)/g)]).toEqual([
    0,
    ['URL', 'PADDED', 'QUOTED'],
  ])
})

test('prepare warns of sealed.NAME in a command, which stays public text', async () => {
  const image = `registry.example.com/app@sha256:${'ab'.repeat(32)}`
  const project = checkout({
    'pod.yaml': formatDeployment(image, ['PASSWORD']).replace(
      /^( +)env:/m,
      '$1args: [/app, --requirepass, sealed.PASSWORD]\n$&',
    ),
    'eigenx.release.toml': '[prepare]\nguarded_start = true\n',
    'image.json': '{"config":{"Cmd":["/app"]}}',
  })
  await project.run('secrets set PASSWORD', '1')
  const { code, text } = await project.prepare(`--image-config ${image}=image.json`)
  expect([code, text]).toEqual([0, expect.stringContaining('The command holds the public text')])
})

test('import adds a variable whose name only another container or field has', () => {
  const manifest = `${formatDeployment('app', ['ABOVE'])}            - name: BELOW
              value: public
        - name: worker
          env: [{ name: TOKEN, value: sealed.TOKEN }]
`
  const names = ['app', 'ABOVE', 'BELOW', 'TOKEN']
  expect(addVariables(manifest, names).added).toEqual(['app', 'TOKEN'])
  const unindented = manifest.replaceAll(/^ {12}/gm, ' '.repeat(10))
  expect(addVariables(unindented, names).added).toEqual(['app', 'TOKEN'])
})
