import { expect, test } from 'vitest'
import { parse } from 'yaml'
import type { Io } from '../../../toolkit/io.ts'
import { draftDeployment, safeSettings } from '../../../toolkit/release/init/image.ts'
import { describeLimits } from '../../../toolkit/release/init/limits.ts'
import {
  askDisclosure,
  warnOfEnvInGit,
  warnOfKeyInProject,
} from '../../../toolkit/release/init/prompts.ts'
import { formatDeployment } from '../../../toolkit/release/prepare/deployment.ts'
import { devAddress, devKey } from '../../../toolkit/sim/contracts/deploy.ts'
import { checkout, type Files, readerOf } from './kit.ts'

function world(files: Files = {}, answers: string[] = []) {
  const said: string[] = []
  const io: Io = {
    ...readerOf(files),
    err: (line) => void said.push(line),
    ask: async () => answers.shift(),
    readImage: async () => ({
      digest: '',
      config: { exposedPorts: ['80/tcp', '53/udp', '1-9/tcp'] },
    }),
  }
  return { io, said }
}

test('apps of one image get distinct, valid names and labels', () => {
  const names = [undefined, 'a-b', 'a.b', 'a_b', 'x'.repeat(62), 'x'.repeat(63)].map((app) => {
    const { metadata, spec } = parse(formatDeployment('my-app', [], { app }))
    expect([spec.selector.matchLabels.app, metadata.name]).toEqual([
      metadata.name,
      expect.stringMatching(/^[a-z][a-z0-9-]{0,50}[a-z0-9]$/),
    ])
    return metadata.name
  })
  expect([new Set(names).size, names[1]]).toEqual([6, 'my-app-a-b'])
})

test('the Deployment has the image’s ports, only real secrets, and no neighbour’s name', async () => {
  const { io, said } = world({
    'b/.env': `TOKEN=1\nPORT=12345\nPRIVATE_KEY=${devKey(1)}\nPYTHONUNBUFFERED=1\n`,
    'a/pod.yaml': formatDeployment('app', []),
  })
  const app = { image: 'app', name: undefined, owner: devAddress(1), neighbours: ['a'] }
  const { metadata, spec } = parse((await draftDeployment(io, 'b', app))?.text ?? '')
  expect([metadata.name, spec.template.spec.containers[0]]).toMatchObject([
    'app-b',
    {
      env: [{ name: 'TOKEN' }, { name: 'PORT' }],
      ports: [{ containerPort: 80 }, { containerPort: 53, protocol: 'UDP' }],
    },
  ])
  expect(said.join()).toMatch(/PRIVATE_KEY, PYTHONUNBUFFERED.*PORT in b\/.env/)
  expect(said.join()).toContain('is not one of the pod’s open ports')
})

test('init keeps the lowest of too many ports, and says so', async () => {
  const { io, said } = world()
  const exposedPorts = [...Array.from({ length: 99 }, (_, at) => `${10_000 + at}/udp`), '443/tcp']
  io.readImage = async () => ({ digest: '', config: { exposedPorts } })
  const app = { image: 'app', name: undefined, owner: undefined, neighbours: [] }
  const { spec } = parse((await draftDeployment(io, '.', app))?.text ?? '')
  const { ports } = spec.template.spec.containers[0]
  expect([ports.length, ports[0]]).toEqual([64, { containerPort: 443 }])
  expect(said.join()).toContain('warning: the image exposes 100 ports')
})

test('disclosure has no default answer', async () => {
  expect(await askDisclosure(world({}, ['', 'maybe', ' Yes']).io, false)).toBe(true)
  expect(await askDisclosure(world({}, ['', 'n']).io, false)).toBe(false)
  await expect(askDisclosure(world({}, ['']).io, false)).rejects.toThrow('--no-disclose')
  const { io, said } = world({}, ['yes'])
  expect([await askDisclosure(io, true), said]).toEqual([
    undefined,
    [expect.stringContaining('--disclose')],
  ])
})

test('a key in the project gets a warning, unless it is the simulator’s', async () => {
  const { io, said } = world({ 'sim/developer-key.hex': '', 'sim/operator-1/store.db': '' })
  for (const file of ['key.hex', 'sim/developer-key.hex']) await warnOfKeyInProject(io, file)
  expect(said).toEqual([expect.stringContaining('warning: key.hex')])
})

test('init says where a network file comes from', async () => {
  expect((await checkout().run('init app')).said).toContain('docs/how-to/production.md')
})

test('the safe settings close ports, and init speaks of no old guest', async () => {
  const { io, said } = world()
  const settings = await safeSettings(io, ['team'], true)
  expect([settings.declared_ports_only, said]).toEqual([true, []])
})

test('the Deployment names deploy, and init says once that files end with the pod', async () => {
  const { io, said } = world()
  const app = { image: 'app', name: undefined, owner: undefined, neighbours: [] }
  expect((await draftDeployment(io, '.', app))?.text).toMatch(
    /^# Edit this file.*"eigenx-tee deploy"/,
  )
  expect(said.filter((line) => line.includes('end with the pod'))).toHaveLength(1)
})

test.each([
  ['? .env\n', ['"git add -A" would commit']],
  ['H .env\n', ['git rm --cached .env']],
  ['', []],
])('init warns if git lists .env as %j', async (listed, expected) => {
  const { io, said } = world()
  await warnOfEnvInGit({ ...io, git: async () => listed }, '.env')
  expect(said).toEqual(expected.map((text) => expect.stringContaining(text)))
})

test.each([
  [true, ['TOKEN'], [], undefined],
  [true, ['MNEMONIC'], [], 'MNEMONIC'],
  [true, ['MNEMONIC_1'], [], 'MNEMONIC'],
  [true, [], ['app'], 'access to the helper'],
  [true, [], undefined, 'access to the helper'],
  [false, ['MNEMONIC'], ['app'], undefined],
])(
  'with a volume (%s), %j and helper_access %j, init warns of %s',
  (hasVolume, names, helperAccess, risk) => {
    const volume = hasVolume ? { path: '/data', isBlock: false } : undefined
    const manifest = formatDeployment('app', ['SECRET'], { volume }).replace(
      'sealed.SECRET',
      `sealed.${names[0] ?? 'SECRET'}`,
    )
    const notices = describeLimits(manifest, {
      hasHttps: false,
      helperAccess,
    })
    expect(notices.some(({ text }) => text.includes('read and replace'))).toBe(hasVolume)
    const warnings = notices.flatMap(({ level, text }) => (level === 'warning' ? text : []))
    expect(warnings).toEqual(risk ? [expect.stringContaining(risk)] : [])
  },
)
