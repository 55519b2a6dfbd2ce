// biome-ignore-all lint/suspicious/noTemplateCurlyInString: Compose's syntax
import { expect, it } from 'vitest'
import { app, convert, obstaclesOf } from './kit.ts'

const SHOP = `services:
  app:
    image: app:1
    ports: ["80:3000", "127.0.0.1:9229:9229", "53:53/udp"]
    volumes: [uploads:/srv/uploads, $PWD/cache:/cache]
    depends_on: { migrate: { condition: service_completed_successfully } }
  migrate:
    image: app:1
    depends_on: { my_db: { condition: service_healthy } }
  my_db:
    image: db:1
    healthcheck: { test: pg_isready, interval: 10s }
    volumes: [db:/db]
volumes: { uploads: {}, db: }
`

it('dependencies start first, and only published ports open', () => {
  const { pod, container, object, hasExecProbes, said } = convert(SHOP)
  expect(pod.initContainers).toMatchObject([
    { name: 'my-db', restartPolicy: 'Always' },
    { name: 'migrate' },
  ])
  expect([container('migrate').restartPolicy, container('my-db').ports]).toEqual([
    undefined,
    undefined,
  ])
  expect(container('my-db').startupProbe.exec.command).toEqual(['/bin/sh', '-c', 'pg_isready'])
  expect(pod.hostAliases).toEqual([{ ip: '127.0.0.1', hostnames: ['my_db', 'migrate', 'app'] }])
  expect(container().ports).toEqual([
    { containerPort: 3000 },
    { containerPort: 53, protocol: 'UDP' },
  ])
  expect(object('Service').spec.ports[0]).toMatchObject({ port: 80, targetPort: 3000 })
  expect(container().volumeMounts).toMatchObject([
    { subPath: 'uploads' },
    { subPath: '@local/cache' },
  ])
  expect(hasExecProbes).toBe(true)
  expect(said).toMatch(
    /stay closed: app:9229.*localhost.*encrypted volume.*own hosts.*ignore that order.*allow_exec_probes/s,
  )
  expect(convert(SHOP, {}, { isOwnHosts: true }).said).toContain('warning: your own hosts')
})

it('two listeners on one port are named, also by EXPOSE and the guest’s ports', () => {
  const images = { 'db:1': { exposedPorts: ['3000/tcp', '8010/tcp'] } }
  expect(convert(SHOP, {}, { images }).said).toContain(
    '3000/tcp (my_db, app), 8010/tcp (my_db, the guest)',
  )
})

it('files are pinned with their exact text, and keys are sealed', () => {
  const text = ' a: $TOKEN\r\n---\n\u2028'
  const { object, secrets, manifest } = convert(
    app(
      'configs: [site]\nsecrets: [pw]\nvolumes: [./conf:/etc/app, ./.env:/app/.env, ./data:/data]',
      'configs: { site: { content: "Bearer $TOKEN\\n" } }\nsecrets: { pw: { file: p } }',
    ),
    {
      ...{ '.env': 'TOKEN=hidden-token\n', p: 'hidden-password\n', 'data/rows': 'hidden-rows' },
      ...{ 'conf/a.conf': text, 'conf/tls/a.key': 'hidden-key', 'conf/b': '${sealed.length}' },
    },
  )
  expect(object('ConfigMap')).toMatchObject({
    data: {
      site: 'Bearer ${sealed.TOKEN}\n',
      'a.conf': text,
      pw: 'sealed.PW',
      '.env': 'sealed.ENV_FILE',
    },
    binaryData: { b: btoa('${sealed.length}') },
  })
  expect([...secrets.values()].sort()).toEqual([
    'TOKEN=hidden-token\n',
    'hidden-key',
    'hidden-password\n',
  ])
  expect(manifest).not.toContain('hidden')
})

it('one run names every obstacle with its service and line', () => {
  const text = `include: [other.yaml]
services:
  a:
    image: a
    privileged: true
    network_mode: host
    ports: ["80:80"]
    volumes:
      - /var/run/docker.sock:/s
      - /srv/data:/data
      - ../beside:/beside
  b:
    image: b
    ports: ["81:80"]
    gpus: all
    enviroment: {}
    healthcheck: { tset: x }
    extends: a
`
  expect(obstaclesOf(text)).toEqual(
    [
      ...[/^1 : include.*--no-interpolate/, /^5 a: A privileged/, /^6 a: .*host’s network/],
      ...[/^9 a: .*Docker’s socket/, /^10 a: .*path of the host/, /^11 a: .*path of the host/],
      ...[/^14 b: a publishes its port 80/, /^15 b: gpus/, /^16 b: The key enviroment/],
      ...[/^17 b: The key tset/, /^18 b: extends.*--no-interpolate/],
    ].map((pattern) => expect.stringMatching(pattern)),
  )
})

it('dstack’s socket, a build and keys without effect are said aloud', () => {
  const { container, said, imageFlags } = convert(
    app('build: ./src\ntty: true\nvolumes: [/var/run/dstack.sock:/var/run/dstack.sock]'),
  )
  expect([container().volumeMounts, imageFlags]).toEqual([undefined, ['app=REGISTRY/app:TAG']])
  expect(said).toMatch(/app\.tty.*docker build .* src.*port-an-app\.md#from-dstack/s)
})

it('a pod that is large for AWS is told which part is', () => {
  const script = Array.from({ length: 2500 }, (_, at) => (at ** 5).toString(36)).join(' ')
  expect(convert(app(`command: ${script}`), {}, { isAws: true }).said).toContain(
    'largest parts are the command of app',
  )
})

const doubling = (line: (at: number) => string) =>
  Array.from({ length: 40 }, (_, at) => line(at + 1)).join('\n')

it.each([
  [
    'aliases',
    `x-0: &a0 [a]\n${doubling((at) => `x-${at}: &a${at} [*a${at - 1}, *a${at - 1}]`)}`,
    '',
    'aliases expand',
  ],
  ['variables', app(''), `A0=a\n${doubling((at) => `A${at}=$A${at - 1}$A${at - 1}`)}`, 'beyond'],
  ['brackets', '['.repeat(9999), '', 'nests'],
  ['a circle', app('depends_on: [app]'), '', 'circle'],
  ['a manifest', 'kind: Pod', '', 'not a Compose file'],
])('garbage is refused: %s', (_, text, dotenv, cause) => {
  expect(obstaclesOf(text, { '.env': dotenv })).toEqual([expect.stringContaining(cause)])
})

it.each([
  ['an env_file', 'env_file: conf/vars', '', { 'conf/vars': 'A=hidden\n' }],
  ['a secret', 'secrets: [db]', 'secrets: { db: { file: conf/db } }', { 'conf/db': 'hidden' }],
  ['a link to .env', '', '', { '.env': 'A=hidden\n', 'conf/vars': 'A=hidden\n' }],
  ['a folder of secrets', '', '', { 'conf/secrets/db': 'hidden' }],
  [
    'the env_file of a service that does not run',
    '',
    '  job: { image: job, profiles: [job], env_file: [{ path: conf/vars }] }',
    { 'conf/vars': 'A=hidden\n' },
  ],
  [
    'a copy of an env_file’s password',
    'env_file: db.env',
    '',
    { 'db.env': 'DB_PASSWORD=hiddenZq79Xw\n', 'conf/users': 'app hiddenZq79Xw\n' },
  ],
])('a mounted folder does not publish %s', (_, keys, top, files) => {
  const { manifest, object } = convert(app(`volumes: [./conf:/etc/app]\n${keys}`, top), {
    ...files,
    'conf/site': 'public',
  })
  expect(manifest).not.toContain('hidden')
  expect(object('ConfigMap').data.site).toBe('public')
})

it.each([
  ['[::1]', false],
  ['[0:0:0:0:0:0:0:1]', false],
  ['[::ffff:127.0.0.1]', false],
  ['[::ffff:7f00:1]', false],
  ['[::]', true],
  ['[2001:db8::1]', true],
])('a port on %s is open: %s', (address, isOpen) => {
  expect(convert(app(`ports: ["${address}:80:80"]`)).container().ports !== undefined).toBe(isOpen)
})

it.each([
  ['networks: [back]', false],
  ['networks: { back: { aliases: [db] } }', false],
  ['', false],
  ['network_mode: none', false],
  ['networks: [back, front]', true],
  ['network_mode: bridge', true],
])('as in Docker, a port with %j is open: %s', (keys, isOpen) => {
  const top = 'networks: { default: { internal: true }, back: { internal: true }, front: }'
  const { container, said } = convert(app(`ports: ["80:80"]\n${keys}`, top))
  expect(container().ports !== undefined).toBe(isOpen)
  expect(said.includes('only internal ones: app:80')).toBe(!isOpen)
})

it.each([
  ['ports: [{ target: 80, mode: host }]', '', 'app.ports.mode'],
  ['ports: [{ target: 80, name: web }]', '', 'app.ports.name'],
  ['ports: [{ target: 80, app_protocol: http }]', '', 'app.ports.app_protocol'],
  [
    'volumes: [{ type: bind, source: ./d, target: /d, bind: { recursive: disabled } }]',
    '',
    'app.recursive',
  ],
  ['healthcheck: { interval: 5s }', '', 'app.healthcheck'],
  ['', 'networks: { default: { driver: overlay } }', 'address: default'],
  ['', 'networks: { default: { external: true } }', 'address: default'],
])('a key without effect is named: %s%s', (keys, top, place) => {
  expect(convert(app(keys, top)).said).toContain(place)
})

it('the defaults that "docker compose config" adds get no note', () => {
  const text = app('ports: [{ target: 80, mode: ingress }]', 'networks: { default: { name: a } }')
  expect(convert(text).said).not.toContain('note:')
})

it('a file stays public if it only shares ordinary words with an env_file', () => {
  const script = 'psql -h localhost -p 5432 -U postgres --password || true # production\n'
  const { object } = convert(app('env_file: db.env\nvolumes: [./start.sh:/start.sh]'), {
    'db.env': 'HOST=localhost\nPORT=5432\nTLS=true\nMODE=production\nDB_PASSWORD=postgres\n',
    'start.sh': script,
  })
  expect(object('ConfigMap').data['start.sh']).toBe(script)
})

it('a sealed file may be empty, and one that no release can hold is an obstacle', () => {
  const text = app('volumes: [./a.key:/a.key]')
  expect([...convert(text, { 'a.key': '' }).secrets.values()]).toEqual([''])
  expect(obstaclesOf(text, { 'a.key': 'x'.repeat(128 * 1024) })).toEqual([
    expect.stringMatching(/^4 app: .*too large to seal/),
  ])
})
