/** The files say what runs: digests, the secrets' version, plain values, and a folder's age. */
import { expect, test } from 'vitest'
import { parse } from 'yaml'
import { missingFlags } from '../../../toolkit/chain/changes.ts'
import type { Io } from '../../../toolkit/io.ts'
import { pinImages } from '../../../toolkit/release/deploy/pin-images.ts'
import { withDisclosure } from '../../../toolkit/release/folder/disclosure.ts'
import { readReleaseFolder } from '../../../toolkit/release/folder/folder.ts'
import { checkSources } from '../../../toolkit/release/folder/sources.ts'
import { planUpgrade } from '../../../toolkit/release/plan/plan.ts'
import { explainPod } from '../../../toolkit/release/plan/plan-pod.ts'
import { readEarlierOutput } from '../../../toolkit/release/prepare/output.ts'
import { preparePod } from '../../../toolkit/release/prepare/prepare.ts'
import { describePlan } from '../../../toolkit/release/publish/outcome-text.ts'
import { checkout, readerOf } from './kit.ts'

const [A, B, C] = ['a', 'b', 'c'].map((digit) => `sha256:${digit.repeat(64)}`) as [
  string,
  string,
  string,
]
const SETTINGS = '[prepare]\nresolve_tags = true\nguarded_start = true\n'
const manifestOf = (env = '') => `# Edit this file, which runs redis:7
apiVersion: apps/v1
kind: Deployment
metadata: { name: app }
spec:
  template:
    spec:
      runtimeClassName: kata-remote
      containers:
        - { name: app, image: "acme/app:1", env: [${env}] }
        - name: queue
          image: redis:7 # a third party's
`

function openProject(manifest = manifestOf(), settings = SETTINGS, imageEnv: string[] = []) {
  const { files, run } = checkout({ 'pod.yaml': manifest, 'eigenx.release.toml': settings })
  const tags: Record<string, string> = { 1: A, 2: C, 7: B }
  const write: Io['writeFile'] = async (path, content) => {
    files[path] = content
  }
  const io: Io = {
    ...readerOf(files),
    err: () => {},
    writeFile: write,
    rewriteFile: write,
    makeFolder: async () => {},
    withLock: (_, work) => work(),
    readImage: async ({ path, tag = '', digest = tags[tag] ?? '' }) => ({
      digest,
      config: { cmd: ['/run'], env: path === 'acme/app' ? imageEnv : [] },
    }),
  }
  const text = () => String(files['pod.yaml'])
  return {
    ...{ files, run, tags, io, text },
    edit: (from: string, to: string) => write('pod.yaml', text().replace(from, to)),
    prepare: async (code = '') => {
      const flags = { config: 'eigenx.toml', pod: 'pod.yaml', out: 'release' }
      const { findings, isRefused } = await preparePod(io, flags, text())
      expect(isRefused).toBe(false)
      return findings.filter((one) => one.code === code && one.severity === 'warn')
    },
    pin: async (requested: string[] = [], released?: string[]) => {
      const earlier = await readEarlierOutput(io, 'release')
      await pinImages(io, {
        path: 'pod.yaml',
        workload: undefined,
        requested,
        earlier,
        readReleased: async () => released,
      })
      return text().match(/[\w./:]{1,64}@sha256:\w/g)
    },
    // As if an earlier version had prepared the folder since.
    forgetTags: () =>
      write(
        'release/sources.json',
        String(files['release/sources.json']).replace(/\w{96}/, 'other'),
      ),
    check: async () => checkSources(io, 'release', await readReleaseFolder(io, 'release')),
  }
}

test('prepare follows a moved tag and names it, but not a tag that the developer changed', async () => {
  const { prepare, tags, edit, files, forgetTags } = openProject()
  await prepare()
  tags[7] = C
  await edit('app:1', 'app:2')
  const keeping = (digest: string) => [
    { path: 'redis:7', message: expect.stringContaining(`redis:7@${digest}`) },
  ]
  expect(await prepare('TAG_MOVED')).toMatchObject(keeping(B))
  expect(files['release/pod.yaml']).toContain(`redis@${C}`)
  await forgetTags()
  tags[7] = B
  expect(await prepare('TAG_MOVED')).toMatchObject(keeping(C))
})

test('deploy keeps the digest of a moved tag, and changes nothing else in the manifest', async () => {
  const manifest = manifestOf().replaceAll('\n', '\r\n')
  const { prepare, tags, pin, text } = openProject(manifest)
  await prepare()
  tags[7] = C
  await pin()
  expect(text()).toBe(manifest.replace('app:1', `app:1@${A}`).replace('7 #', `7@${B} #`))
  expect(await pin(['acme/app:2'])).toEqual(['acme/app:2@sha256:c', 'redis:7@sha256:b'])
  expect((await pin(['docker.io/library/redis:7']))?.[1]).toBe('docker.io/library/redis:7@sha256:c')
})

test('without a record of its tags, deploy accepts only digests that are on chain', async () => {
  const { prepare, tags, pin, forgetTags, text } = openProject()
  await prepare()
  await forgetTags()
  tags[7] = C
  await expect(pin([], [A, B])).rejects.toThrow(`write redis:7@${B} in pod.yaml`)
  expect(text()).toBe(manifestOf())
  expect(await pin(['redis:7'], [A, B])).toEqual(['acme/app:1@sha256:a', 'redis:7@sha256:c'])
})

test('deploy does not release the digest to which prepare has followed a moved tag', async () => {
  const { prepare, tags, pin, text } = openProject()
  await prepare()
  tags[7] = C
  await prepare()
  await expect(pin([], [A, B])).rejects.toThrow('--image queue=redis:7')
  expect(text()).toBe(manifestOf())
  expect(await pin([], [A, C])).toEqual(['acme/app:1@sha256:a', 'redis:7@sha256:c'])
})

test('deploy refuses a new tag in front of the old digest', async () => {
  const { prepare, pin, edit } = openProject()
  await pin()
  await prepare()
  await edit('app:1', 'app:2')
  await expect(pin()).rejects.toThrow('--image app=acme/app:2')
})

test('--image never guesses a container, nor moves one through a YAML alias', async () => {
  const { pin } = openProject()
  for (const image of ['valkey:2', 'cache=valkey:2'])
    await expect(pin([image])).rejects.toThrow('containers app, queue')
  expect(await pin(['queue=valkey:2'])).toEqual(['acme/app:1@sha256:a', 'valkey:2@sha256:c'])
  const shared = openProject(
    manifestOf().replace('"acme', '&own "acme').replace('redis:7 #', '*own #'),
  )
  expect(await shared.pin()).toEqual(['acme/app:1@sha256:a'])
  await expect(shared.pin(['queue=valkey:2'])).rejects.toThrow('its own line')
})

test('a changed secret changes the pod template but not the initdata, and outdates the folder', async () => {
  const { run, prepare, files, check } = openProject(manifestOf('{ name: PIN, value: sealed.PIN }'))
  const template = () => parse(String(files['release/pod.yaml'])).spec.template
  await run('secrets set PIN', 'leaked')
  await prepare()
  const [before, initdata] = [template(), files['release/initdata.toml']]
  await run('secrets set PIN', 'new')
  expect(await check()).toEqual({
    warning: expect.stringContaining('the secrets changed'),
    restartsPods: false,
  })
  await prepare()
  expect(await check()).toEqual({ warning: undefined, restartsPods: true })
  expect(template()).not.toEqual(before)
  expect(files['release/initdata.toml']).toBe(initdata)
  expect(files['release/pod.yaml']).toMatch(/^# Generated/)
})

test('a folder is older than an edited source, but not than a missing one or other line ends', async () => {
  const { prepare, files, check, text, edit } = openProject()
  await prepare()
  files['pod.yaml'] = text().replaceAll('\n', '\r\n')
  delete files['eigenx.toml']
  expect((await check()).warning).toBeUndefined()
  await edit('app:1', 'app:2')
  files['eigenx.release.toml'] = `disclose = true\n${SETTINGS}`
  expect((await check()).warning).toContain('pod.yaml, eigenx.release.toml changed')
})

test('prepare with a file argument says that it wrote no folder', async () => {
  expect((await checkout().run('release prepare pod.yaml')).said).toContain('add --out release')
})

test('before disclosure, prepare names the plain credentials of the manifest and the image', async () => {
  const env =
    '{ name: DB_PASSWORD, value: horse }, { name: DB, value: "pg://me:horse@db" }, { name: MAX_TOKENS, value: "99" }'
  const { prepare } = openProject(manifestOf(env), `disclose = true\n${SETTINGS}`, [
    'NPM_TOKEN=horse',
    'GPG_KEY=A035',
  ])
  const found = await prepare('PLAIN_CREDENTIAL')
  expect(found.map(({ path }) => path).sort()).toEqual([
    'app.env.DB',
    'app.env.DB_PASSWORD',
    'app.env.NPM_TOKEN',
  ])
  expect(JSON.stringify(found)).not.toContain('horse')
})

test('the plan names images, changed variables, and the values that become public', async () => {
  const { prepare, edit, io } = openProject(manifestOf('{ name: PORT, value: "80" }'), SETTINGS, [
    'NPM_TOKEN=horse',
  ])
  await prepare()
  const first = await readReleaseFolder(io, 'release')
  await edit('"80"', '"90"')
  await edit('app:1', 'app:2')
  await prepare()
  const second = await readReleaseFolder(io, 'release')
  const head = planUpgrade(undefined, first).content
  const plan = planUpgrade(head, second)
  const disclosed = { ...plan, content: withDisclosure(plan.content, second) }
  const print = (...input: Parameters<typeof explainPod>) =>
    describePlan(explainPod(...input).changes)

  const known = print(plan, head, [second, first])
  expect(known).toMatch(/- image +sha256:a+ +acme\/app:1\n.*\+ image +sha256:c+ +acme\/app:2\n/)
  expect(known).toMatch(/~ variable app.env.PORT +80 -> 90$/)
  expect(print(plan, head, [second])).toMatch(/\? variable .*not disclosed.*app.env.PORT/)
  expect(print(disclosed, withDisclosure(head, first), []).match(/.*\(public\)/g)).toEqual([
    '  ~ variable app.env.PORT  80 -> 90  (public)',
  ])
  const opening = print(disclosed, head, [second, first])
  expect(opening).toContain('app.env.NPM_TOKEN  [looks like a credential]  (public)')
  expect(opening).toContain('queue  ["/run"]  (public)')
})

test('a plan needs a flag to make a likely credential public, but not to keep it public', async () => {
  const { prepare, io } = openProject(manifestOf('{ name: DB_PASSWORD, value: horse }'))
  await prepare()
  const folder = await readReleaseFolder(io, 'release')
  const plan = planUpgrade(undefined, folder)
  const disclosed = { ...plan, content: withDisclosure(plan.content, folder) }
  for (const current of [undefined, plan.content]) {
    const { changes } = explainPod(disclosed, current, [folder])
    expect(missingFlags(changes, {})).toEqual(['--allow-plain-credentials'])
    expect(missingFlags(changes, { allowPlainCredentials: true })).toEqual([])
  }
  for (const { changes } of [
    explainPod(disclosed, disclosed.content, [folder]),
    explainPod(plan, undefined, [folder]),
  ])
    expect(missingFlags(changes, {})).toEqual([])
})
