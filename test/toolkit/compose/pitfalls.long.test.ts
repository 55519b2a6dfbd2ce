// biome-ignore-all lint/suspicious/noTemplateCurlyInString: Compose's syntax
/** Ways in which a later conversion could leak a secret, ignore an edit, or move a name. */
import { describe, expect, it } from 'vitest'
import { warnOfUnread } from '../../../toolkit/release/deploy/unread.ts'
import { appOf, converted, IMPORT, INIT, ioOf, LOCK, PREPARE } from './follow-kit.ts'

const one = (body: string) => `services:\n  app:\n    image: registry.example.com/app:1\n${body}`

describe('secrecy', () => {
  it.each([
    ['after a $', '.env', 'DB_PASSWORD=x$ExampleTail9Qz7\n'],
    ['after a $', 'app.env', 'ADMIN_HASH="$argon2id$v=19$m=65540$c2FsdA$ExampleTail9Qz7"\n'],
    ['on a line of its own', 'app.env', 'API_KEY=example-head\nExampleTail9Qz7\n'],
  ])('the lock file has no text that stands %s in %s', async (_, path, text) => {
    const compose = one('    env_file: app.env\n    environment: { PW: "${DB_PASSWORD:-}" }\n')
    const app = appOf({ 'compose.yaml': compose, '.env': '', 'app.env': '', [path]: text })
    expect((await app.run(INIT)) + app.committed()).not.toContain('ExampleTail9Qz7')
  })

  it('a file that the user has sealed in pod.yaml stays out of the lock file and of messages', async () => {
    const app = await converted({
      'compose.yaml': one('    volumes: [./users.acl:/etc/users.acl]\n'),
      '.env': '',
      'users.acl': 'user admin on >example-first',
    })
    await app.run('secrets set USERS', app.text('users.acl'))
    app.edit('pod.yaml', /users\.acl: .*example-first.*/, 'users.acl: sealed.USERS')
    app.edit('users.acl', 'first', 'second')
    expect(await app.refused(IMPORT)).toContain('compose.yaml gives "sealed.USERS_ACL_FILE"')
    app.edit('pod.yaml', 'sealed.USERS', 'sealed.USERS_ACL_FILE')
    expect((await app.run(IMPORT)) + app.committed()).not.toMatch(/example-(?:first|second)/)
  })

  it('a folder of the volume does not become public when "docker compose up" has filled it', async () => {
    const app = await converted({
      'compose.yaml': one('    volumes: [./etc-app:/etc/app]\n'),
      '.env': '',
    })
    const before = app.pod()
    app.files['etc-app/cli_pw'] = 'example-generated'
    await app.run(IMPORT)
    expect(app.committed()).not.toContain('example-generated')
    expect(app.pod()).toEqual(before)
  })
})

describe('passwords', () => {
  it('a stale env_file does not bring a replaced value back under a new name', async () => {
    const app = await converted({
      'compose.yaml':
        'services:\n  a: { image: a, env_file: a.env }\n  b: { image: b, env_file: b.env }',
      '.env': '',
      'a.env': 'API_KEY=example-leaked',
      'b.env': 'API_KEY=example-leaked',
    })
    Object.assign(app.files, { 'a.env': 'API_KEY=example-new', 'b.env': 'API_KEY=example-new' })
    await app.run(IMPORT)
    app.files['b.env'] = 'API_KEY=example-leaked'
    expect(await app.refused(IMPORT)).toContain('b.env has an old value of API_KEY_2,')
  })

  it('a sealed password does not give way to its default when its service returns', async () => {
    const admin =
      '  admin:\n    image: admin\n    profiles: [ops]\n    environment: { ADMIN_PASSWORD: "${ADMIN_PASSWORD:-admin}" }\n'
    const app = await converted({
      'compose.yaml': one(admin),
      '.env': 'ADMIN_PASSWORD=example-strong\n',
    })
    app.files['.env'] = ''
    app.edit('compose.yaml', '    profiles: [ops]\n', '')
    expect(await app.refused(IMPORT)).toContain('.env lacks ADMIN_PASSWORD')
  })

  it('an import warns of the default of a renamed variable', async () => {
    const app = await converted({
      'compose.yaml': one('    environment: { POSTGRES_PASSWORD: "${DB_PASS:-postgres}" }\n'),
      '.env': 'DB_PASS=example-strong\n',
    })
    app.edit('compose.yaml', 'DB_PASS', 'DB_PASSWORD')
    expect(await app.run(IMPORT)).toContain('so any default applies: DB_PASSWORD')
  })

  it('secrets set of a variable that was empty warns that defaults still apply', async () => {
    const app = await converted({
      'compose.yaml': one(
        '    environment:\n      CLIENT: ${CACHE_PASSWORD}\n      URL: redis://:${CACHE_PASSWORD}@cache\n      SERVER: ${CACHE_PASSWORD:-changeme}\n',
      ),
      '.env': 'CACHE_PASSWORD=\n',
    })
    const said = await app.run('secrets set CACHE_PASSWORD', 'example-strong')
    expect(said).toContain('only through a conversion')
  })

  it('an import names a value that loses its text after a $', async () => {
    const app = appOf({
      'compose.yaml': one('    environment: { PW: "${PW}" }\n'),
      '.env': 'PW=development\n',
      'prod.env': 'PW=ab$cdefghijkl\n',
    })
    await app.run('init --compose compose.yaml')
    const said = await app.run('secrets import prod.env')
    expect(said).toContain('is dropped from .env, line 1')
  })
})

describe('edits', () => {
  const LEVEL = { 'compose.yaml': one('    environment: { SIGNUP: closed }\n'), '.env': '' }

  it.each(['pod.yaml', LOCK])('a %s of another commit is noticed', async (path) => {
    const app = await converted(LEVEL)
    const old = app.text(path)
    app.edit('compose.yaml', 'closed', 'open')
    await app.run(IMPORT)
    app.files[path] = old
    if (path === LOCK) app.edit('compose.yaml', 'open', 'closed')
    for (const line of [INIT, PREPARE])
      expect(await app.run(line)).toContain(
        'differs from the Compose file at app.env[SIGNUP].value',
      )
  })

  it('a changed tag wins over a digest that has no tag', async () => {
    const app = await converted(LEVEL)
    app.edit('pod.yaml', 'app:1', `app@sha256:${'ab'.repeat(32)}`)
    app.edit('compose.yaml', 'app:1', 'app:latest')
    await app.run(IMPORT)
    expect(app.pod().app?.image).toContain('app:latest')
  })

  it('a renamed service names the image of --image that it loses', async () => {
    const app = await converted(LEVEL)
    app.edit('pod.yaml', 'app:1', `app:2@sha256:${'ab'.repeat(32)}`)
    app.edit('compose.yaml', '  app:', '  web:')
    expect(await app.run(IMPORT)).toMatch(/warning: \S+app:2/)
  })

  it('prepare names a new override file', async () => {
    const app = await converted(LEVEL)
    app.files['compose.override.yaml'] = 'services: { app: { environment: { SIGNUP: open } } }'
    expect(await app.run(PREPARE)).toContain('compose.override.yaml')
  })

  it('prepare says that it cannot follow a pipe', async () => {
    const app = appOf(LEVEL)
    await app.run('init --compose -', LEVEL['compose.yaml'])
    app.edit('compose.yaml', 'closed', 'open')
    expect(await app.run(PREPARE)).toContain('came from a pipe')
  })

  it('deploy warns in a staging folder without a lock file', async () => {
    const app = await converted(LEVEL)
    const [said, manifest] = [[] as string[], app.text('pod.yaml')]
    const io = ioOf({ 'pod.yaml': manifest }, said)
    await warnOfUnread(io, { config: 'eigenx.toml', envFile: undefined, manifest })
    expect(said.join()).toContain('init --compose')
  })

  it('a conversion in a CRLF checkout passes in an LF checkout', async () => {
    const compose = one('    volumes: [./run.sh:/etc/run.sh]\n')
    const app = await converted({ 'compose.yaml': compose, '.env': '', 'run.sh': 'a\r\nb\r\n' })
    app.files['run.sh'] = 'a\nb\n'
    expect(await app.run(PREPARE)).toContain('run.sh with other line ends')
  })

  it('an unchanged env_file that uses an earlier one is not called edited', async () => {
    const app = await converted({
      'compose.yaml': one('    env_file: [common.env, app.env]\n'),
      '.env': '',
      'common.env': 'HOST=db\n',
      'app.env': 'URL=http://${HOST}/x\n',
    })
    expect(await app.run(PREPARE)).not.toContain('differs')
  })
})

describe('names', () => {
  it('a volume’s folder stays when .env spells out the default path', async () => {
    const app = await converted({
      'compose.yaml': one('    volumes: ["${DATA_DIR:-./data}:/var/lib/app"]\n'),
      '.env': '',
    })
    const before = app.pod()
    app.files['.env'] = 'DATA_DIR=./data\n'
    await app.run(IMPORT)
    expect(app.pod()).toEqual(before)
  })

  it('a mount of pod.yaml keeps its secret when the services change their order', async () => {
    const app = await converted({
      'compose.yaml': `services:
  a: { image: a, secrets: [{ source: reader, target: password }] }
  b: { image: b, secrets: [{ source: admin, target: password }] }
secrets: { reader: { file: reader.txt }, admin: { file: admin.txt } }
`,
      '.env': '',
      'reader.txt': 'example-reader',
      'admin.txt': 'example-admin',
    })
    app.edit(
      'pod.yaml',
      '      containers:\n',
      '      containers:\n        - { name: metrics, image: m, volumeMounts: [{ name: password, mountPath: /pw, subPath: password }] }\n',
    )
    expect(app.pod().metrics?.['/pw']).toBe('example-reader')
    app.edit('compose.yaml', 'image: a,', 'image: a, depends_on: [b],')
    await app.run(IMPORT)
    expect(app.pod().metrics?.['/pw']).toBe('example-reader')
  })
})

describe('a local run makes nothing public', () => {
  it('through a read-only mount of a part of a data folder', async () => {
    const app = await converted({
      'compose.yaml': one(
        '    volumes: [./data:/var/lib/app]\n  web: { image: web, volumes: ["./data/shared:/shared:ro"] }\n',
      ),
      '.env': '',
    })
    const before = app.pod()
    expect(before.web?.['/shared']).toBe('volume @local/data/shared')
    app.files['data/shared/cookie'] = 'example-generated'
    await app.run(IMPORT)
    expect(app.committed()).not.toContain('example-generated')
    expect(app.pod()).toEqual(before)
  })

  it('when its service is switched off and on', async () => {
    const app = await converted({
      'compose.yaml': one('  dns:\n    image: dns\n    volumes: [./etc-dns:/etc/dns]\n'),
      '.env': '',
    })
    app.files['etc-dns/cli_pw'] = 'example-generated'
    app.edit('compose.yaml', 'image: dns\n', 'image: dns\n    profiles: [off]\n')
    await app.run(IMPORT)
    app.edit('compose.yaml', '    profiles: [off]\n', '')
    await app.run(IMPORT)
    expect(app.committed().includes('example-generated')).toBe(false)
  })
})

describe('a replaced password', () => {
  it('a password that the user took out of a pinned file in pod.yaml stays out of messages', async () => {
    const app = await converted({
      'compose.yaml': one('    volumes: [./users.acl:/etc/users.acl]\n'),
      '.env': '',
      'users.acl': 'user admin on >example-first',
    })
    await app.run('secrets set ADMIN', 'example-first')
    app.edit('pod.yaml', 'example-first', '${sealed.ADMIN}')
    await app.run(IMPORT)
    await app.run('secrets set ADMIN', 'example-second')
    app.edit('users.acl', 'first', 'second')
    expect(await app.refused(IMPORT)).not.toContain('example-second')
  })

  it.each([['a new service', '  b: { image: b }', '  b: { image: b, env_file: b.env }']])(
    'a stale env_file of %s does not bring a replaced value back',
    async (_, old, now) => {
      const app = await converted({
        'compose.yaml': 'services:\n  a: { image: a, env_file: a.env }\n  b: { image: b }',
        '.env': '',
        'a.env': 'API_KEY=example-leaked',
        'b.env': 'API_KEY=example-leaked',
      })
      app.files['a.env'] = 'API_KEY=example-new'
      await app.run(IMPORT)
      app.edit('compose.yaml', old, now)
      expect(await app.refused(IMPORT)).toContain('old value of API_KEY')
    },
  )
})

describe('what a command cannot apply', () => {
  it.each([
    ['SIGNUP=${SIGNUP_MODE:-open}', 'SIGNUP=${SIGNUP_MODE:-closed}'],
    ['PASSWORD=example-leaked', 'PASSWORD=$Example9new'],
  ])('prepare names an env_file that went from %s to %s', async (before, after) => {
    const compose = one('    env_file: app.env\n')
    const app = await converted({ 'compose.yaml': compose, '.env': '', 'app.env': before })
    app.files['app.env'] = after
    expect(await app.run(PREPARE)).toContain('app.env')
  })

  it('a pod.yaml of another commit is noticed if the edit was a removal', async () => {
    const app = await converted({
      'compose.yaml': one('    environment: { A: b, SKIP_LOGIN: "1" }\n'),
      '.env': '',
    })
    const old = app.text('pod.yaml')
    app.edit('compose.yaml', ', SKIP_LOGIN: "1"', '')
    await app.run(IMPORT)
    app.files['pod.yaml'] = old
    expect((await app.run(IMPORT)) + (await app.run(PREPARE))).toContain('SKIP_LOGIN')
  })

  it('a configuration folder that was empty at first is named after each edit, until init pins it', async () => {
    const app = await converted({
      'compose.yaml': one('    volumes: [./conf.d:/etc/nginx/conf.d]\n'),
      '.env': '',
      'conf.d/.gitkeep': '',
    })
    app.files['conf.d/site.conf'] = 'allow all;'
    await app.run(IMPORT)
    app.files['conf.d/site.conf'] = 'deny all;'
    expect(await app.run(IMPORT)).toContain('none of the local files, for ./conf.d')
    app.edit('compose.yaml', 'nginx/conf.d', 'nginx/conf.d:ro')
    await app.run(IMPORT)
    expect(app.committed()).not.toContain('deny all')
    await app.run(INIT)
    await app.run(IMPORT)
    expect(app.pod().app?.['/etc/nginx/conf.d/site.conf']).toBe('deny all;')
  })

  it('deleting the two entries of sealedFiles makes a file public', async () => {
    const app = await converted({
      'compose.yaml': one('    volumes: [./app.ini:/etc/app.ini]\n'),
      '.env': 'DB_PASSWORD=example-strong',
      'app.ini': 'x example-strong',
    })
    app.files['app.ini'] = 'level = 3'
    await app.run(IMPORT)
    const lock = JSON.parse(app.text(LOCK))
    expect(lock.sealedFiles).toHaveLength(2)
    app.files[LOCK] = JSON.stringify({ ...lock, sealedFiles: [] })
    await app.run(INIT)
    expect(app.text('pod.yaml').includes('level = 3')).toBe(true)
  })

  it('a new mount below a kept data folder shares it', async () => {
    const app = await converted({
      'compose.yaml': one('    volumes: ["${DATA:-./data}:/data"]\n'),
      '.env': '',
    })
    app.files['.env'] = 'DATA=./data'
    await app.run(IMPORT)
    app.files['compose.yaml'] += '  web: { image: web, volumes: ["${DATA:-./data}/uploads:/up"] }\n'
    await app.run(IMPORT)
    expect(app.pod().web?.['/up']).toBe(`${app.pod().app?.['/data']}/uploads`)
  })
})

describe('a variable that was empty, and that a container gets whole', () => {
  const sources = {
    'compose.yaml': one('    environment: { API_KEY: "${API_KEY}" }\n'),
    '.env': 'API_KEY=\n',
  }

  it('can be imported into an app from a pipe', async () => {
    const app = appOf(sources)
    await app.run('init --compose -', sources['compose.yaml'])
    expect(app.text('pod.yaml')).toContain('sealed.API_KEY')
    app.files['.env'] = 'API_KEY=example-strong\n'
    await app.run(IMPORT)
  })

  it('needs no conversion after secrets set', async () => {
    const app = await converted(sources)
    const said = await app.run('secrets set API_KEY', 'example-strong')
    expect(app.pod().app?.API_KEY).toBe('example-strong')
    expect(said).not.toContain('only through a conversion')
  })
})

describe('an import that cannot convert', () => {
  async function fromPipe(body: string, dotenv: string) {
    const app = appOf({ '.env': dotenv })
    await app.run('init --compose - --env-file .env', one(body))
    return app
  }

  it('does not bring a replaced key back under another name', async () => {
    const app = await fromPipe(
      '    env_file: .env\n',
      'API_KEY=example-leaked\nJOB_KEY=example-job',
    )
    await app.run('secrets set API_KEY', 'example-new')
    app.files['.env'] = 'API_KEY=example-new\nJOB_KEY=example-leaked'
    expect(await app.refused(IMPORT)).toContain('old value of JOB_KEY')
  })

  it('does not empty a variable on which a text depends', async () => {
    const app = await fromPipe('    environment: { SKIP_LOGIN: "${DEMO:+yes}" }\n', 'DEMO=1')
    app.files['.env'] = 'DEMO='
    expect(await app.refused(`${IMPORT} --allow-empty`)).toContain('edits of DEMO in .env')
  })

  it('keeps a sealed file of a writable folder that is empty in this checkout', async () => {
    const app = await converted({
      'compose.yaml': one('    volumes: [./certs:/etc/certs]\n'),
      '.env': '',
      'certs/.gitkeep': '',
      'certs/tls.key': 'example-key',
    })
    delete app.files['certs/tls.key']
    await app.run(IMPORT)
    expect(app.pod().app?.['/etc/certs/tls.key']).toBe('example-key')
  })
})
