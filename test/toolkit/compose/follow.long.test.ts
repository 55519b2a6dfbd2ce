// biome-ignore-all lint/suspicious/noTemplateCurlyInString: Compose's syntax
/** An app follows its Compose file, and the files that the Compose file names. */
import { describe, expect, it } from 'vitest'
import { fingerprint } from '../../../toolkit/chain/release-info.ts'
import { appOf, converted, IMPORT, INIT, LOCK, PREPARE, SETTINGS } from './follow-kit.ts'

const SOURCES = {
  'compose.yaml': `services:
  app:
    image: registry.example.com/app:\${TAG}
    ports: ["80:3000"]
    env_file: app.env
    environment:
      LOG_LEVEL: info
      URL: postgres://app:\${DB_PASSWORD:-postgres}@db/app
      ACCOUNTS: admin:\${LOGIN}
      ADMIN: \${ADMIN:-admin}
    volumes: [files:/srv/files, ./list.txt:/etc/list.txt, ./conf:/etc/conf]
    secrets: [session]
  db:
    image: registry.example.com/db:17
    environment: { POSTGRES_PASSWORD: "\${DB_PASSWORD:-postgres}" }
secrets: { session: { file: ./session.txt } }
volumes: { files: {} }
`,
  '.env': 'TAG=1\nDB_PASSWORD=example-first\nLOGIN=example+leaked=\n',
  'app.env': 'PAYMENT_KEY=example-payment\nCOPY=x/${DB_PASSWORD}\n',
  'list.txt': 'one\n',
  'conf/a.conf': 'a = 1\n',
  'conf/tls.key': 'example-private\n',
  'session.txt': 'example-session\n',
}
const PRIVATE = ['.env', 'app.env', 'session.txt', 'conf/tls.key']

/** Converting takes longer than copying its result. */
const first = converted(SOURCES)
const newApp = async () => appOf({ ...(await first).files })

describe('an import', () => {
  it('gives the pod an edit of each kind of source', async () => {
    const app = await newApp()
    app.edit('compose.yaml', 'LOG_LEVEL: info', 'LOG_LEVEL: debug')
    app.files['.env'] = 'TAG=2\nDB_PASSWORD=example#second\nLOGIN=example+fresh=\nADMIN=root\n'
    app.edit('app.env', 'example-payment', 'example-rotated')
    Object.assign(app.files, { 'list.txt': 'two\n', 'session.txt': 'new\n', 'conf/b.conf': 'b\n' })
    delete app.files['conf/a.conf']
    await app.run(IMPORT)
    expect(app.pod().app).toEqual({
      image: 'registry.example.com/app:2',
      PAYMENT_KEY: 'example-rotated',
      COPY: 'x/example#second',
      LOG_LEVEL: 'debug',
      URL: 'postgres://app:example#second@db/app',
      ACCOUNTS: 'admin:example+fresh=',
      ADMIN: 'root',
      '/srv/files': 'volume files',
      '/etc/list.txt': 'two\n',
      '/etc/conf/b.conf': 'b\n',
      '/etc/conf/tls.key': 'example-private\n',
      '/run/secrets/session': 'new\n',
    })
    await app.run(PREPARE)
  })

  it('changes no file, and prints no note again, if no source has changed', async () => {
    const app = await newApp()
    const before = { ...app.files }
    expect(await app.run(IMPORT)).not.toMatch(/note:|warning:|secrets rm/)
    expect(app.files).toEqual(before)
  })

  it('commits no value of a private file, and no hash of one', async () => {
    const app = await newApp()
    const texts = [...PRIVATE.map(app.text), ...Object.values(app.secrets())]
    for (const text of texts.filter((one) => one.length > 1))
      for (const form of [text.trim(), fingerprint(text), fingerprint(text.trim())])
        expect(app.committed()).not.toContain(form)
  })

  it('removes a text that is no longer sealed whole, and only suggests removing an unused secret', async () => {
    const app = await newApp()
    app.edit('.env', 'example+leaked=', 'example-word')
    app.edit('compose.yaml', '    secrets: [session]\n', '')
    expect(await app.run(IMPORT)).toMatch(/still sealed for the app: SESSION\. /)
    expect(app.text('pod.yaml')).toContain('admin:${sealed.LOGIN}')
    expect(Object.values(app.secrets()).join()).not.toContain('leaked')
  })

  it('returns to an earlier text of the Compose file, but not to a replaced value of an env_file', async () => {
    const app = await newApp()
    app.edit('compose.yaml', 'admin:${LOGIN}', 'root:${LOGIN}')
    app.edit('app.env', 'example-payment', 'example-rotated')
    await app.run(IMPORT)
    app.files['compose.yaml'] = SOURCES['compose.yaml']
    await app.run(IMPORT)
    expect(app.pod().app?.ACCOUNTS).toBe('admin:example+leaked=')
    app.files['app.env'] = SOURCES['app.env']
    expect(await app.refused(IMPORT)).toContain('app.env has an old value of PAYMENT_KEY')
  })

  it('does not make a sealed value public, and init does', async () => {
    const app = await newApp()
    app.edit('.env', /$/, 'SITE=hidden-name\n')
    await app.run(IMPORT)
    app.edit('compose.yaml', '    ports:', '    working_dir: /${SITE}\n    ports:')
    expect(await app.refused(IMPORT)).toContain('now needs SITE where no secret can stand')
    expect(await app.run(INIT)).toContain('must be public')
  })

  it('adds the setting that a new health check needs', async () => {
    const app = await newApp()
    app.edit(
      'compose.yaml',
      '    ports:',
      '    depends_on: { db: { condition: service_healthy } }\n    ports:',
    )
    app.edit('compose.yaml', 'db:17\n', 'db:17\n    healthcheck: { test: [CMD, pg_isready] }\n')
    await app.run(IMPORT)
    expect(app.text('eigenx.release.toml')).toContain('allow_exec_probes = true')
  })

  it('keeps the HTTPS port unpublished, and stops if the app leaves that port', async () => {
    const https = `${SETTINGS}https = "app.example.com"\nhttps_port = 3000\n`
    const app = await converted({ ...SOURCES, 'eigenx.release.toml': https })
    app.edit('compose.yaml', '"80:3000"', '"80:3000", "22:22"')
    await app.run(IMPORT)
    expect(app.text('pod.yaml').match(/targetPort: \d+/g)).toEqual(['targetPort: 22'])
    app.edit('compose.yaml', '80:3000', '80:4000')
    expect(await app.refused(IMPORT)).toContain('Set https_port')
  })

  it('reads --env-file in place of .env, also as an env_file, and takes an empty file', async () => {
    const text = 'services: { app: { image: app, env_file: [.env, own.env] } }'
    const app = appOf({ 'compose.yaml': text, '.env': 'A=dev', 'own.env': 'B=one', 'prod.env': '' })
    await app.run('init --compose compose.yaml --env-file prod.env')
    app.files['own.env'] = 'B=two'
    await app.run('secrets import prod.env')
    expect(app.pod().app).toEqual({ image: 'app', B: 'two' })
  })
})

describe('names', () => {
  it('stay with their origins when the services change their order, or .env gains the name', async () => {
    const app = await converted({
      'compose.yaml':
        'services:\n  a: { image: a, env_file: a.env }\n  b: { image: b, env_file: b.env }',
      '.env': '',
      'a.env': 'TOKEN=of-a',
      'b.env': 'TOKEN=of-b',
    })
    app.edit('compose.yaml', 'image: a,', 'image: a, depends_on: [b],')
    app.files['.env'] = 'TOKEN=of-env'
    await app.run(IMPORT)
    expect(app.secrets()).toEqual({ TOKEN: 'of-a', TOKEN_2: 'of-b', TOKEN_3: 'of-env' })
  })

  it('of a secret that the user has set are not taken for a file’s value', async () => {
    const app = await newApp()
    await app.run('secrets set EXTRA', 'for-the-sdk')
    app.edit('app.env', /$/, 'EXTRA=of-the-file\n')
    await app.run(IMPORT)
    expect([app.secrets().EXTRA, app.pod().app?.EXTRA]).toEqual(['for-the-sdk', 'of-the-file'])
  })

  it('of the workload and its claim do not follow the project’s name', async () => {
    const app = await newApp()
    const before = app.text('pod.yaml')
    app.edit('compose.yaml', /^/, 'name: other\n')
    await app.run(IMPORT)
    expect(app.text('pod.yaml')).toBe(before)
  })
})

it('a sealed file stays sealed with another .env, and under another name', async () => {
  const app = await converted({
    'compose.yaml': 'services: { app: { image: app, volumes: [./a.ini:/etc/a.ini] } }',
    '.env': 'DB_PASSWORD=production-word',
    'a.ini': 'login production-word',
  })
  app.files['.env'] = 'DB_PASSWORD=development-word'
  await app.run(IMPORT)
  app.files['a.ini'] = 'login production-word, edited'
  await app.run(IMPORT)
  app.files['b.ini'] = 'login production-word, moved'
  app.edit('compose.yaml', './a.ini', './b.ini')
  await app.run(IMPORT)
  expect(app.pod().app?.['/etc/a.ini']).toBe('login production-word, moved')
  expect(app.committed()).not.toContain('production-word')
})

describe('a command that does not convert', () => {
  const job = async () => {
    const app = await newApp()
    for (const path of Object.keys(app.files))
      if (PRIVATE.includes(path) || path.startsWith('/')) delete app.files[path]
    return app
  }

  it('prepares what is committed, and lists what it has not read', async () => {
    const app = await job()
    expect(await app.run(PREPARE)).toMatch(
      /\.env, app\.env, conf\/tls\.key, session\.txt were not read/,
    )
    expect(app.pod().db?.POSTGRES_PASSWORD).toBe('example-first')
    expect(app.text('release/sources.json')).toMatch(/\.\.\/compose\.yaml.*\.\.\/list\.txt/s)
  })

  it.each([
    ['compose.yaml', `${SOURCES['compose.yaml']}name: x\n`],
    ['list.txt', 'two\n'],
    ['conf/b.conf', 'new\n'],
    ['conf/a.conf', undefined],
  ])('stops at an edit of %s', async (path, text) => {
    const app = await job()
    app.files['conf/tls.key'] = ''
    if (text === undefined) delete app.files[path]
    else app.files[path] = text
    expect(await app.refused(PREPARE)).toContain(`lacks the edits of ${path},`)
  })

  it('names the secrets of an edited private file', async () => {
    const app = await newApp()
    app.edit('app.env', 'example-payment', 'example-rotated')
    app.files['session.txt'] = 'new'
    expect(await app.run(PREPARE)).toMatch(
      /warning: app\.env .*PAYMENT_KEY.*session\.txt .*SESSION/s,
    )
  })
})

describe('an import that lacks something of the last conversion', () => {
  it('seals its values, rebuilds whole texts, and names the secrets that stay', async () => {
    const app = await newApp()
    app.files['.env'] = 'LOGIN=example+fresh=\n'
    const said = await app.run(IMPORT)
    expect(said).toMatch(/\.env lacks DB_PASSWORD, TAG.*keep their old values: .*DB_PASSWORD/)
    expect(app.pod().app).toMatchObject({
      ACCOUNTS: 'admin:example+fresh=',
      URL: 'postgres://app:example-first@db/app',
    })
  })

  it.each(['compose.yaml', 'app.env', 'list.txt', 'session.txt', 'conf/tls.key'])(
    'leaves the pod as it is without %s',
    async (path) => {
      const app = await newApp()
      const before = app.pod()
      delete app.files[path]
      app.edit('.env', 'example-first', 'example-second')
      expect(await app.run(IMPORT)).toMatch(
        new RegExp(`old value of DB_PASSWORD is still in COPY.*${path} is missing`, 's'),
      )
      expect(app.pod().app).toEqual({ ...before.app, URL: 'postgres://app:example-second@db/app' })
    },
  )

  it.each([
    ['compose.yaml', 'info', 'debug', 'compose.yaml'],
    ['app.env', 'example-payment', 'example-rotated', 'app.env (PAYMENT_KEY)'],
    ['app.env', /^COPY.*/m, '', 'app.env (COPY)'],
    ['.env', 'TAG=1', 'TAG=2', 'TAG in .env'],
    ['.env', /$/, 'ADMIN=root\n', 'ADMIN in .env'],
  ])('stops at an edit of %s', async (path, old, now, named) => {
    const app = await newApp()
    app.files['/offline'] = ''
    app.edit(path, old, now)
    expect(await app.refused(IMPORT)).toContain(`lacks the edits of ${named},`)
  })
})

describe('init in an existing app', () => {
  it('accepts a removed variable, but not a missing mount or an unreadable image', async () => {
    const app = await newApp()
    app.edit('app.env', /^COPY.*/m, '')
    expect(await app.run(INIT)).toContain('warning: app.env lacks COPY')
    expect(app.pod().app).not.toHaveProperty('COPY')
    delete app.files['list.txt']
    app.files['/offline'] = ''
    expect(await app.refused(INIT)).toMatch(/list\.txt is missing, and the image .* cannot be read/)
  })

  it('needs --env-file, and refuses a flag that differs from a setting', async () => {
    const app = await newApp()
    expect(await app.refused('init --compose compose.yaml')).toContain('pass --env-file')
    expect(await app.refused(`${INIT} --disclose`)).toContain('--disclose: the app exists')
    await app.run(`${INIT} --no-disclose`)
  })

  it('follows no pipe', async () => {
    const app = appOf(SOURCES)
    await app.run('init --compose - --env-file .env', SOURCES['compose.yaml'])
    expect(await app.run(IMPORT)).toContain('came from a pipe')
  })
})

describe('secrets set', () => {
  it('rebuilds the texts that have the secret, and names other copies', async () => {
    const app = await newApp()
    await app.run('secrets set LOGIN', 'other+word=')
    expect(app.pod().app?.ACCOUNTS).toBe('admin:other+word=')
    expect(await app.run('secrets set DB_PASSWORD', 'example-set')).toContain('still in COPY')
    expect(await app.refused(IMPORT)).toContain('.env has an old value of')
  })

  it('outlasts a stale env_file, until that file has a new value', async () => {
    const app = await newApp()
    await app.run('secrets set PAYMENT_KEY', 'example-set')
    for (const _ of [1, 2]) expect(await app.run(IMPORT)).toContain('PAYMENT_KEY keeps the value')
    expect(app.pod().app?.PAYMENT_KEY).toBe('example-set')
    app.edit('app.env', 'example-payment', 'example-rotated')
    await app.run(IMPORT)
    expect(app.pod().app?.PAYMENT_KEY).toBe('example-rotated')
  })

  it('says that a default still applies', async () => {
    const app = await newApp()
    expect(await app.run('secrets set ADMIN', 'root')).toContain('only through a conversion')
  })
})

it.each([
  ['merge conflict', (text: string) => `<<<<<<< HEAD\n${text}=======\n${text}>>>>>>> other\n`],
  ['not JSON', (text: string) => text.slice(0, 500)],
  ['not JSON', () => ''],
  ['secrets is invalid', (text: string) => text.replace('"name": "LOGIN"', '"name": "a b"')],
  ['manifest is invalid', (text: string) => text.replace('"kind: Deployment"', '"kind: ["')],
  ['newer version', (text: string) => text.replace('"version": 1', '"version": 2')],
])('a lock file with the fault "%s" stops every command', async (fault, damage) => {
  const app = await newApp()
  const [before, secrets] = [app.text('pod.yaml'), app.secrets()]
  app.files[LOCK] = damage(app.text(LOCK))
  for (const line of [IMPORT, INIT, PREPARE, 'secrets set LOGIN'])
    expect(await app.refused(line, 'value')).toMatch(new RegExp(`${LOCK} .*${fault}`))
  // The message's last resort.
  delete app.files[LOCK]
  await app.run(INIT)
  expect([app.text('pod.yaml'), app.secrets()]).toEqual([before, secrets])
})
