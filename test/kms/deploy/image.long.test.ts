import { execFileSync, spawnSync } from 'node:child_process'
import {
  chmodSync,
  chownSync,
  cpSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join, resolve } from 'node:path'
import { fileURLToPath } from 'node:url'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { startProgram } from '../../../toolkit/sim/program.ts'

const ROOT = fileURLToPath(new URL('../../..', import.meta.url))
const folder = mkdtempSync(join(tmpdir(), 'eigenx-image-'))
afterAll(() => rmSync(folder, { recursive: true, force: true }))

const dockerfile = readFileSync(join(ROOT, 'kms/deploy/Dockerfile'), 'utf8')
const all = (instruction: string) => dockerfile.match(RegExp(`(?<=^${instruction} ).*`, 'gm')) ?? []
const [command = '', flag = '', main = ''] = JSON.parse(all('ENTRYPOINT')[0] ?? '')
/** Providers that are not there: the operator has to respond all the same. */
let nextPort = 1

/** Runs the Dockerfile's instructions. The root of each target is a folder of its name. */
beforeAll(() => {
  const build = join(folder, 'src')
  const ignored = readFileSync(join(ROOT, 'kms/deploy/Dockerfile.dockerignore'), 'utf8')
    .trim()
    .split('\n')
  const isSent = (path: string) => !ignored.includes(path.slice(ROOT.length))
  cpSync(ROOT, build, { recursive: true, verbatimSymlinks: true, filter: isSent })
  const [install, ...steps] = all('RUN')
  expect(install).toBe('npm ci')
  // This checkout has the very packages already.
  symlinkSync(join(ROOT, 'node_modules'), join(build, 'node_modules'))
  for (const step of steps) execFileSync('sh', ['-c', step], { cwd: build, stdio: 'pipe' })
  const copies = [...dockerfile.matchAll(/AS (\w+)\nCOPY --from=build (\S+) (\S+)/g)]
  // The last target is the default.
  expect(copies.map(([, target]) => target)).toEqual(['cli', 'manager', 'operator'])
  for (const [, target = '', from = '', to = ''] of copies)
    cpSync(join(folder, from), join(folder, target, to), { recursive: true })
  rmSync(build, { recursive: true })
}, 240_000)

function runIn(target: string, file: string, ...args: string[]) {
  const path = join(folder, target, dirname(main), file)
  return spawnSync(command, [flag, path, ...args], { encoding: 'utf8' })
}

test('the operator’s image has at most 30 MB, and no package but libsql’s', () => {
  const app = join(folder, 'operator/app')
  const names = readdirSync(app, { recursive: true, encoding: 'utf8' })
  const bytes = names.reduce((sum, name) => sum + statSync(join(app, name)).size, 0)
  expect(bytes).toBeLessThan(30e6)
  expect(readdirSync(join(app, 'node_modules')).sort()).toEqual([
    '@libsql',
    '@neon-rs',
    'detect-libc',
    'libsql',
  ])
  const notices = readFileSync(join(app, 'THIRD-PARTY-NOTICES.txt'), 'utf8')
  for (const name of ['libsql', 'mcl-wasm', 'hono', 'pg']) expect(notices).toContain(`\n${name}@`)
})

test('the operator’s image has kms-server and every kms command, with the same exit codes', () => {
  expect(runIn('operator', 'kms-server.js', '--version').stdout).toMatch(/^kms-server version/)
  for (const line of ['kms --help', 'kms status --nothing', 'kms join --config /nowhere']) {
    const [slim, full] = ['operator', 'cli'].map((target) => {
      const { status, stdout, stderr } = runIn(target, 'main.js', ...line.split(' '))
      return { status, stdout, stderr }
    })
    expect(slim).toEqual(full)
  }
})

test.each([
  ['main.js', ['delegation', 'serve', '--port'], 2],
  ['main.js', ['verify', 'evidence.json'], 2],
  ['kms-client.js', [], 1],
])('in the operator’s image, %s %j names the other target', (file, args, status) => {
  const stderr = expect.stringContaining('--target cli')
  expect(runIn('operator', file, ...args)).toMatchObject({ status, stderr })
  expect(runIn('cli', file, ...args.slice(0, 1), '--help')).toMatchObject({ status: 0 })
})

test('the manager’s image has "delegation serve" as in the full command line, and no other command', () => {
  for (const line of ['--help', '1:0x12', `1:0x${'c0'.repeat(20)} --port 65536`]) {
    const [slim, full] = ['manager', 'cli'].map((target) => {
      const { status, stdout, stderr } = runIn(
        target,
        'main.js',
        'delegation',
        'serve',
        ...line.split(' '),
      )
      return { status, stdout, stderr }
    })
    expect(slim).toEqual(full)
  }
  expect(runIn('manager', 'main.js', 'kms', 'status').status).toBe(2)
  expect(readdirSync(join(folder, 'manager/app'))).not.toContain('node_modules')
})

test('the operator’s image opens a store and serves, without root', async () => {
  const program = join(folder, 'operator', main)
  const operator = join(folder, 'data')
  execFileSync(command, [program, 'kms', 'init', operator, '--network', 'sepolia'])
  const toml = join(operator, 'operator.toml')
  const config = readFileSync(toml, 'utf8')
    .replace(/port = \d+/g, 'port = 0')
    .replace(/https:\/\/…/g, () => `http://127.0.0.1:${nextPort++}`)
  writeFileSync(toml, config)
  chmodSync(folder, 0o755)
  const asNobody = process.getuid?.() === 0
  if (asNobody) {
    execFileSync('chown', ['-R', '65532:65532', operator])
    // As systemd hands out credentials: the mask of their ACL stands where the group's rights do.
    for (const key of ['signing.key', 'store.key']) {
      chownSync(join(operator, key), 65532, 0)
      chmodSync(join(operator, key), 0o440)
    }
  }

  const lower = 'process.setgroups([]);process.setgid(65532);process.setuid(65532)'
  const node = startProgram({
    name: 'operator',
    command,
    args: [
      ...(asNobody ? ['--import', `data:text/javascript,${lower}`] : []),
      ...[program, 'kms', 'serve', '--config', toml],
    ],
    cwd: operator,
  })
  try {
    const url = await node.waitFor((line) => /"url":"(http:[^"]+)"/.exec(line)?.[1], 30_000)
    const answer = await fetch(`${url}/health/ready`)
    expect(answer.status).toBe(503)
    expect(await answer.json()).toMatchObject({ status: 'waiting' })
    const store = /^path = "(.+\.db)"/m.exec(config)?.[1] ?? 'no store'
    expect(statSync(resolve(operator, store)).size).toBeGreaterThan(0)
  } finally {
    await node.stop()
  }
}, 240_000)
