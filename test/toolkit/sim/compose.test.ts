import { afterEach, expect, test, vi } from 'vitest'
import type { Lock } from '../../../toolkit/compose/lock.ts'
import * as locks from '../../../toolkit/release/folder/compose-lock.ts'
import { findComposeApp } from '../../../toolkit/sim/compose/app.ts'
import { formatComposeCommand, parseComposeCommand } from '../../../toolkit/sim/compose/command.ts'
import { createOverride } from '../../../toolkit/sim/compose/override.ts'
import { app, obstaclesOf } from '../compose/kit.ts'
import { readerOf } from '../release/kit.ts'

const CONTAINERS = [
  { name: 'my-app', secrets: { PASSWORD: 'of-the-app' }, socketFolder: '/state/pod' },
  { name: 'db', secrets: { PASSWORD: 'of-the-db' } },
]

afterEach(() => vi.restoreAllMocks())

test.each([
  ['docker compose logs -f app', 'docker compose logs -f app'],
  ['podman compose -p up --dry-run -f a up', 'podman compose --file a -p up --dry-run up'],
  ['/bin/docker-compose --file=a -fb up', '/bin/docker-compose --file a --file b up'],
  ['docker run compose', undefined],
  ['npm compose', undefined],
])('the command %s is read as %s', (given, expected) => {
  const command = parseComposeCommand(given.split(' '))
  expect(command && formatComposeCommand(command).join(' ')).toBe(expected)
})

test.each<[string, Record<string, string>, string[] | undefined]>([
  ['up', {}, ['compose.yml']],
  ['up', { 'compose.override.yml': '' }, ['compose.yml', 'compose.override.yml']],
  ['-f ./compose.yml -f b up', { 'compose.override.yml': '' }, ['./compose.yml', 'b']],
  ['-f other.yml up', {}, undefined],
  ['--project-directory other up', {}, undefined],
  ['up', { 'compose.yaml': '' }, undefined],
  ['up', { '.env': 'COMPOSE_FILE=other.yml' }, undefined],
])('docker compose %s beside %j runs the app from %j', async (args, files, expected) => {
  vi.spyOn(locks, 'readAppLock').mockResolvedValue({ file: 'compose.yml' } as Lock)
  const err = vi.fn()
  const io = { ...readerOf({ 'compose.yml': app(''), ...files }), err }
  const command = parseComposeCommand(`docker compose ${args}`.split(' ')) ?? expect.unreachable()
  expect((await findComposeApp(io, command))?.files).toEqual(expected)
  expect(err.mock.calls.join()).toMatch(expected ? /^$/ : /-f\s+compose\.yml/)
})

test('the override has no value, and mounts the socket only in a listed service', () => {
  const { text, variables } = createOverride(['My_App', 'inactive', 'db'], CONTAINERS)
  expect(text).not.toContain('of-the-')
  const filled = text.replace(/\$\{(\w+)\}/g, (_, name) => variables[name] ?? '')
  expect(JSON.parse(filled).services).toEqual({
    My_App: {
      environment: { PASSWORD: 'of-the-app' },
      volumes: [{ type: 'bind', source: '/state/pod', target: '/run/eigenx', read_only: true }],
    },
    db: { environment: { PASSWORD: 'of-the-db' } },
  })
})

test('a container that could be either of two services goes to neither', () => {
  expect(() => createOverride(['my_app', 'my.app'], CONTAINERS)).toThrow('rename one')
})

test('a Compose file that includes the override is not converted', () => {
  const override = JSON.parse(createOverride([], []).text)
  const merged = JSON.stringify({ ...override, services: { app: { image: 'app:1' } } })
  expect(obstaclesOf(merged)).toEqual([expect.stringContaining('without "sim run"')])
})
