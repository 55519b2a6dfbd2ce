// biome-ignore-all lint/suspicious/noTemplateCurlyInString: Compose's syntax
import { describe, expect, it } from 'vitest'
import type { Files } from '../release/kit.ts'
import { converted, IMPORT, INIT, LOCK, PREPARE, pasteOf, strictApp } from './follow-kit.ts'
import { attempt, app as composeOf } from './kit.ts'

const VALUE = 'Xq7madeUp4Tz9Lw2Rb6Vn'
/** The detector does not know PgBouncer's format. */
const USERS = `"app" "${VALUE}"\n`
const RECOGNISED = `password: "${VALUE}"\n`
const mounting = (files: Files, keys = '', top = '') =>
  strictApp({
    'compose.yaml': composeOf(`volumes: ["./conf:/etc/app:ro"]\n${keys}`, top),
    ...files,
  })

async function withNewFile(path = 'conf/users') {
  const app = mounting({ 'conf/a.ini': 'level = 1' })
  await app.answer(INIT, 'public')
  app.files[path] = USERS
  return app
}

it('the converter gives no manifest while a file has no answer', () => {
  const result = attempt(
    composeOf('volumes: [./a:/a]'),
    { a: USERS },
    { answerOf: () => undefined },
  )
  expect(result).not.toHaveProperty('manifest')
})

describe('at a terminal', () => {
  it('each file or folder is one question, Enter seals, and no later command asks', async () => {
    const app = strictApp({
      'compose.yaml': `${composeOf('volumes: [./users:/users, ./conf/:/etc/app, ./empty:/empty]')}  b: { image: b, volumes: [./users:/u] }`,
      users: USERS,
      empty: '',
      'conf/a.ini': 'level = 1',
      'conf/d/run': '#!/bin/sh',
      'conf/tls.key': `${VALUE}-key`,
    })
    const said = await app.answer(INIT, '', 'yes', ' Public ', '')
    expect(said).toContain('app mounts ./users\n')
    expect(said).toMatch(/new files:\n {2}\.\/conf\/a\.ini\n {2}\.\/conf\/d\/run \(a program/)
    app.edit('conf/a.ini', '1', '2')
    app.edit('users', 'app', 'other')
    for (const command of [IMPORT, INIT, PREPARE]) await app.answer(command)
    expect(app.pod()).toMatchObject({ app: { '/empty': '' }, b: { '/u': app.text('users') } })
    expect(app.committed()).toContain('level = 2')
    expect(said + app.committed()).not.toContain(VALUE)
  })

  it('a later file in a public folder is a new question', async () => {
    const app = await withNewFile()
    expect(await app.answer(IMPORT, '')).toMatch(/new files:\n {2}\.\/conf\/users\n(?! )/)
    expect(app.committed()).not.toContain(VALUE)
  })

  it('the end of the input is no answer, and --json asks nothing', async () => {
    const app = await withNewFile()
    await expect(app.answer(IMPORT, undefined)).rejects.toThrow('no answer')
    await expect(app.answer(`${IMPORT} --json`)).rejects.toThrow('secrets:')
    expect(app.committed()).not.toContain('users')
  })

  it('secrets and configs are answers, but a key file stays sealed', async () => {
    const app = mounting(
      { 'conf/a': 'level = 1', 'conf/b': '', 'conf/tls.key': VALUE },
      '',
      'secrets: { b: { file: conf/b } }\nconfigs: { a: { file: conf/a }, b: { file: conf/b }, c: { file: conf/tls.key } }',
    )
    expect(await app.answer(INIT)).toMatch(/under "configs" are sealed.*tls\.key/)
    expect(app.secrets()).toMatchObject({ B_FILE: '', TLS_KEY_FILE: VALUE })
    expect(app.committed()).toContain('level = 1')
  })
})

describe('without a terminal', () => {
  it.each([
    ['secrets', false],
    ['configs', true],
  ] as const)('an import stops, and its lines for %s can be pasted', async (key, isPublic) => {
    const app = await withNewFile('conf/$a #1, "é"')
    app.edit('compose.yaml', /$/, pasteOf(await app.refused(IMPORT), key))
    await app.run(IMPORT)
    expect(Object.values(app.pod().app ?? {})).toContain(USERS)
    expect(app.committed().includes(VALUE)).toBe(isPublic)
  })

  it('init seals a recognised credential, and names the files that become public', async () => {
    const app = mounting({ 'conf/db.yaml': RECOGNISED, 'conf/a.ini': 'level = 1' })
    expect(await app.run(INIT)).toMatch(/warning: .*become public: \.\/conf\/a\.ini\. /)
    app.files['conf/db.yaml'] = USERS
    app.edit('conf/a.ini', '1', '2')
    expect(await app.run(IMPORT)).not.toContain('become public')
    expect(app.committed()).toContain('level = 2')
    expect(app.committed()).not.toContain(VALUE)
  })

  it('init leaves programs public, and the files for which the secrets have no room', async () => {
    const large = (name: string) => `${RECOGNISED}${`# ${name}\n`.repeat(14_000)}`
    const app = mounting(
      {
        'conf/a': large('a'),
        'conf/b': large('b'),
        'conf/run': `#!/bin/sh\n${RECOGNISED}`,
        'conf/main.py': RECOGNISED,
      },
      'command: python /etc/app/main.py',
    )
    expect(await app.run(INIT)).toContain('credentials: ./conf/b, ./conf/main.py, ./conf/run.')
    expect(app.secrets().A_FILE).toBe(large('a'))
  })
})

describe('an answer', () => {
  it('under secrets may name a folder, and stops an import if it names nothing', async () => {
    const app = mounting({ 'conf/users': 'none' })
    await app.answer(INIT, 'public')
    app.edit('compose.yaml', /$/, 'secrets: { a: { file: ./users } }')
    expect(await app.run(IMPORT)).toContain('seals nothing')
    app.files['conf/users'] = USERS
    expect(await app.refused(IMPORT)).toContain('seals nothing')
    app.edit('compose.yaml', './users', './conf')
    await app.run(IMPORT)
    expect(app.committed()).not.toContain(VALUE)
  })

  it('under secrets gets a warning if it names another file than the mounted one', async () => {
    const app = mounting({ 'conf/users': 'none', 'conf/a': 'a', users: 'other' })
    await app.run(INIT)
    app.edit('compose.yaml', /$/, 'secrets: { a: { file: ./users } }')
    for (const command of [IMPORT, INIT])
      expect(await app.run(command)).toContain('mounted by no service')
    app.edit('compose.yaml', './users', './conf/users')
    app.files['conf/a'] = 'b'
    expect(await app.run(IMPORT)).not.toContain('mounted by no service')
  })

  it('under secrets seals a folder with an older strict too', async () => {
    const compose = composeOf('volumes: ["./conf:/etc/app:ro"]', 'secrets: { a: { file: ./conf } }')
    const app = await converted({ 'compose.yaml': compose, '.env': '', 'conf/users': USERS })
    expect(app.committed()).not.toContain(VALUE)
  })

  it('that is lost with the lock file lets no conflict quote the file', async () => {
    const app = mounting({ 'conf/users': 'none' })
    await app.answer(INIT, 'public')
    Reflect.deleteProperty(app.files, LOCK)
    app.files['conf/users'] = USERS
    const said = await app.refused(INIT)
    expect(said).toContain('the mounted file has another text')
    expect(said).not.toContain(VALUE)
  })

  it('that seals a file seals its copy too', async () => {
    const app = mounting(
      { 'conf/a': USERS, 'conf/b': USERS },
      '',
      'configs: { b: { file: conf/b } }',
    )
    await app.answer(INIT, '')
    expect(app.committed()).not.toContain(VALUE)
  })

  it('that seals a file outlasts another spelling of its path', async () => {
    const compose = composeOf('volumes: ["./${FILE}:/etc/a"]')
    const app = strictApp({ 'compose.yaml': compose, '.env': 'FILE=a', a: 'a' })
    await app.answer(INIT, '')
    Object.assign(app.files, { 'compose.yaml': composeOf('volumes: [./a:/etc/b]'), a: USERS })
    await app.run(INIT)
    expect(app.committed()).not.toContain(VALUE)
  })

  it.each(['.env', 'secrets set'])('does not pass to the file that %s names later', async (way) => {
    const compose = composeOf('volumes: ["./${FILE}:/etc/a"]')
    const app = strictApp({ 'compose.yaml': compose, '.env': 'FILE=a', a: 'a', users: USERS })
    await app.answer(INIT, 'public')
    if (way !== '.env') await app.run('secrets set FILE', 'users')
    app.files['.env'] = 'FILE=users'
    expect(await app.refused(IMPORT)).toContain('{ file: "./${FILE}" }')
  })

  it('outlasts a time without the mount, if the file is unchanged', async () => {
    const app = mounting({ 'conf/a': 'a' })
    await app.answer(INIT, 'public')
    app.edit('compose.yaml', 'volumes', 'x-volumes')
    await app.run(IMPORT)
    app.edit('compose.yaml', 'x-volumes', 'volumes')
    app.files['conf/a'] = USERS
    await app.refused(IMPORT)
    app.files['conf/a'] = 'a'
    await app.run(IMPORT)
    expect(app.pod().app?.['/etc/app/a']).toBe('a')
  })

  it('changes to public only by the steps of the guide', async () => {
    const app = mounting({ 'conf/a': 'level = 1' })
    await app.answer(INIT, '')
    app.edit('compose.yaml', /$/, 'configs: { a: { file: conf/a } }')
    await app.run(IMPORT)
    expect(app.committed()).not.toContain('level = 1')
    app.edit(LOCK, /"sealedFiles": \[[^\]]*\]/, '"sealedFiles": []')
    await app.run(INIT)
    await app.run('secrets rm A_FILE')
    expect(await app.run(PREPARE)).not.toContain('also public')
    expect(app.committed()).toContain('level = 1')
  })

  it.each(['with', 'without'])('is not needed for a folder %s an older lock file', async (kind) => {
    const app = mounting({ 'conf/a': 'a', 'conf/db.yaml': RECOGNISED })
    app.edit('eigenx.release.toml', '0.10', '0.9')
    await app.answer(INIT)
    const before = app.text('pod.yaml')
    if (kind === 'without') delete app.files[LOCK]
    app.edit('eigenx.release.toml', '0.9', '0.10')
    await app.answer(INIT)
    expect(app.text('pod.yaml')).toBe(before)
  })
})

it.each([0, 1])('after a merge, lock file %i keeps the edits of both branches', async (side) => {
  const app = mounting({ 'conf/a': 'a' }, 'environment: { LEVEL: info }')
  await app.run(INIT)
  const other = strictApp({ ...app.files })
  other.edit('compose.yaml', 'info', 'debug')
  await other.run(IMPORT)
  app.files['conf/users'] = USERS
  app.edit('pod.yaml', 'replicas: 1', 'replicas: 1\n  minReadySeconds: 7')
  await app.answer(IMPORT, '')
  const locks = [app.text(LOCK), other.text(LOCK)]
  for (const path of ['compose.yaml', 'pod.yaml']) app.edit(path, 'info', 'debug')
  const merged = app.text('pod.yaml')
  app.files[LOCK] = `<<<<<<< ours\n${locks.join('=======\n')}>>>>>>> theirs\n`
  expect(await app.refused(IMPORT)).toContain('keep the merged pod.yaml')
  app.files[LOCK] = locks[side] ?? ''
  await app.run(IMPORT)
  expect(app.text('pod.yaml')).toBe(merged)
})
