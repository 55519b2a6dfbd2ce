/** Data that Compose keeps: under a host name, and in an image's VOLUME. */
import { describe, expect, test } from 'vitest'
import type { ImageConfig } from '../../../policy/prepare/container.ts'
import { converted, IMPORT, INIT, LOCK, PREPARE, SETTINGS } from './follow-kit.ts'
import { convert } from './kit.ts'

const DATA = { volumes: ['data:/named'] }
const IMAGES: Record<string, ImageConfig> = {
  'plain:1': {},
  'blog:1': { volumes: ['/www/', '/tmp', '/run/blog'] },
  'nested:1': { volumes: ['/www', '/www/files'] },
  'web:1': { cmd: ['nginx'], exposedPorts: ['80/tcp'], stopSignal: 'SIGQUIT' },
}
const BLOG = { image: 'blog:1' }

function composeOf(services: Record<string, object>): string {
  const entries = Object.entries(services).map(([name, one]) => [
    name,
    { image: 'plain:1', restart: 'always', ...one },
  ])
  const configs = { ini: { content: 'a' } }
  return JSON.stringify({ services: Object.fromEntries(entries), volumes: { data: {} }, configs })
}
const fresh = (services: Record<string, object>, world = {}) =>
  convert(composeOf(services), {}, { images: IMAGES, ...world })

async function existing(services: Record<string, object>, strict = '0.10', unpushed = new Set()) {
  const app = await converted(
    {
      'compose.yaml': composeOf(services),
      '.env': 'UNUSED=value\n',
      'eigenx.release.toml': SETTINGS.replace(/0\.\d+/, strict),
    },
    {
      readImage: async ({ path, tag, digest = `sha256:${'ee'.repeat(32)}` }) => {
        const volumes = path.endsWith('blog') ? ['/www'] : []
        const config = { cmd: ['/app'], volumes, filledVolumes: volumes }
        return unpushed.has(tag) ? undefined : { digest, config }
      },
    },
  )
  return {
    ...app,
    raiseStrict: () => app.edit('eigenx.release.toml', strict, '0.10'),
    hostname: () => / hostname: (.*)/.exec(app.text('pod.yaml'))?.[1],
    change(next: Record<string, object>) {
      app.files['compose.yaml'] = composeOf(next)
      return app.run(IMPORT)
    },
  }
}

describe('hostname', () => {
  test.each([
    [{ hostname: 'my-rabbit' }, {}, 'my-rabbit', undefined],
    [{ hostname: 'Rabbit' }, { hostname: 'rabbit' }, 'rabbit', undefined],
    [{ hostname: 'web' }, { hostname: 'mq', ...DATA }, 'mq', 'a'],
    [{ hostname: 'web' }, { hostname: 'mq', ...BLOG }, 'mq', 'a'],
    [{ hostname: 'web' }, { hostname: 'mq' }, undefined, 'a, b'],
    [{ hostname: 'db', ...DATA }, { hostname: 'mq', ...DATA }, undefined, 'a, b'],
    [{ hostname: 'cache', ...BLOG }, { hostname: 'mq', ...DATA }, 'mq', 'a'],
    [{ hostname: 'mq.example' }, {}, undefined, 'a'],
    [{ hostname: 'my_mq' }, {}, undefined, 'a'],
    [{ hostname: 'a'.repeat(64) }, {}, undefined, 'a'],
  ])('of %j and %j is %s', (a, b, hostname, warned) => {
    const { pod, said } = fresh({ a, b })
    expect(pod.hostname).toBe(hostname)
    expect(/^warning: the hostname of (.*) is not applied/m.exec(said)?.[1]).toBe(warned)
  })

  test('needs strict 0.10, as each import says', async () => {
    const app = await existing({ mq: { hostname: 'mq', ...DATA } }, '0.9')
    expect(await app.run(IMPORT)).toContain('Write strict = "0.10"')
    expect(app.hostname()).toBeUndefined()
    app.raiseStrict()
    await app.run(IMPORT)
    await app.run(PREPARE)
    expect(app.text('release/pod.yaml')).toContain('hostname: mq\n')
  })

  test('stays beside a further service, and changes only with a warning', async () => {
    const [mq, db] = [
      { hostname: 'mq', ...DATA },
      { hostname: 'db', ...DATA },
    ]
    const app = await existing({ mq })
    await app.change({ db, mq })
    expect(app.hostname()).toBe('mq')
    expect(await app.change({ db, mq: DATA })).toContain('no longer mq')
  })

  test('is missed in each import while a service with a volume has none', () => {
    expect(JSON.stringify(fresh({ mq: { hostname: 'mq.example', ...DATA } }).lasting)).toContain(
      'hostname',
    )
  })

  test('of pod.yaml is never replaced', async () => {
    const app = await existing({ mq: { hostname: 'mq', ...DATA } }, '0.9')
    app.edit(
      'pod.yaml',
      '      enableServiceLinks',
      '      hostname: own\n      enableServiceLinks',
    )
    app.raiseStrict()
    expect(await app.refused(IMPORT)).toContain('hostname')
  })
})

describe('an image’s VOLUME', () => {
  const KEPT = '@anonymous/app/www'
  const OWN = { isOwnHosts: true }

  test.each<[string, Record<string, object>, string[], boolean, object?]>([
    ['alone', { app: BLOG }, [KEPT], false],
    ['with a mount', { app: { ...BLOG, volumes: ['data:/www'] } }, ['data'], false],
    ['with a tmpfs', { app: { ...BLOG, tmpfs: '/www' } }, [], false],
    ['around a volume', { app: { ...BLOG, volumes: ['data:/www/a'] } }, ['data'], true],
    [
      'around a file',
      { app: { ...BLOG, configs: [{ source: 'ini', target: '/www/a' }] } },
      [],
      true,
    ],
    ['around another', { app: { image: 'nested:1' } }, [`${KEPT}/files`], true],
    [
      'of volumes_from',
      { app: { ...BLOG, volumes_from: ['b'] }, b: BLOG },
      ['@anonymous/b/www'],
      false,
    ],
    ['with an older strict', { app: BLOG }, [], true, { strict: '0.9' }],
    ['on your own hosts', { app: BLOG }, [KEPT], false, OWN],
    ['there, beside a volume', { app: BLOG, b: DATA }, [], true, OWN],
    ['there, in a sidecar', { app: BLOG, b: { depends_on: ['app'] } }, [], true, OWN],
    ['there, with HTTPS', { app: BLOG }, [], true, { ...OWN, hasHttps: true }],
  ])('%s', (...[, services, folders, isWarned, world]) => {
    const { container, said } = fresh(services, world)
    const mounts: { name: string; subPath: string }[] = container().volumeMounts ?? []
    expect(mounts.flatMap((one) => (one.name === 'data' ? one.subPath : []))).toEqual(folders)
    expect(/^warning: .*VOLUME app:\/www\b/m.test(said)).toBe(isWarned)
  })

  test('stays through imports, other images and the loss of the lock file', async () => {
    const app = await existing({ app: BLOG }, '0.10', new Set(['2']))
    const manifest = app.text('pod.yaml')
    await app.run(IMPORT)
    await app.run(PREPARE)
    delete app.files[LOCK]
    await app.run(INIT)
    expect(app.text('pod.yaml')).toBe(manifest)
    for (const image of ['blog:2', 'plain:1']) {
      await app.change({ app: { image } })
      expect(app.pod().app?.['/www']).toBe(`volume ${KEPT}`)
    }
  })

  test('is shared with later services', async () => {
    const app = await existing({ app: BLOG, old: {} })
    const depends_on = { job: { condition: 'service_completed_successfully' } }
    const heir = { volumes_from: ['app'] }
    await app.change({ app: BLOG, old: { ...heir, depends_on }, job: heir })
    const kept = { '/www': `volume ${KEPT}` }
    expect(app.pod()).toMatchObject({ app: kept, old: kept, job: kept })
  })

  test('takes in no named volume', async () => {
    const app = await existing({ app: { ...BLOG, ...DATA } })
    const change = app.change({ app: { ...BLOG, volumes: ['data:/www/a'] } })
    await expect(change).rejects.toThrow('lies inside the volume')
  })

  test('is kept once its image is pushed, and for a new service', async () => {
    const unpushed = new Set(['1'])
    const services = { app: BLOG, inner: { ...BLOG, volumes: ['data:/www/a'] } }
    const app = await existing(services, '0.10', unpushed)
    unpushed.clear()
    await app.change({ ...services, later: BLOG })
    expect(app.pod()).toMatchObject({
      app: { '/www': `volume ${KEPT}` },
      inner: { '/www/a': 'volume data' },
      later: { '/www': 'volume @anonymous/later/www' },
    })
  })

  test('of an existing service gets advice that works, and no folder', async () => {
    const app = await existing({ app: BLOG }, '0.9')
    const manifest = app.text('pod.yaml')
    app.raiseStrict()
    expect(await app.run(INIT)).toContain('mount a named volume there')
    expect(app.text('pod.yaml')).toBe(manifest)
    const refusal = await app.refused(PREPARE)
    expect(refusal).toContain('a named volume')
    expect(refusal).not.toContain('emptyDir')
    await app.change({ app: { ...BLOG, volumes: ['data:/www'] } })
    await app.run(PREPARE)
  })
})

test.each([
  ['stop_signal', 'SIGINT', { image: 'web:1', stop_signal: 'QUIT' }],
  ['init', true, { init: true }],
  ['domainname', 'example', { domainname: 'example' }],
  ['oom_kill_disable', true, { oom_kill_disable: true }],
  ['logging', { driver: 'syslog' }, { logging: { driver: 'json-file' } }],
])('%s gets a warning only where it can lose data', (key, value, harmless) => {
  expect(fresh({ app: { ...DATA, [key]: value } }).said).toMatch(
    new RegExp(`^warning: .*${key}`, 'm'),
  )
  const { said } = fresh({ app: harmless })
  expect(said).toContain(`app.${key}`)
  expect(said).not.toContain('warning')
})

test('a service with another entrypoint does not share its image’s port', () => {
  const beside = (entrypoint: unknown) =>
    fresh({ web: { image: 'web:1' }, admin: { image: 'web:1', entrypoint } }).said.includes(
      '80/tcp',
    )
  expect(['sshd -D', ['sshd'], '/usr/sbin/nginx -q', undefined].map(beside)).toEqual([
    false,
    false,
    true,
    true,
  ])
})
