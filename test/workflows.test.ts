/** Our GitHub workflows and `.ci/run`. actionlint runs in examples.long.test.ts. */
import { spawnSync } from 'node:child_process'
import { cpSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { parse } from 'yaml'
import { ROOT } from '../scripts/contents.ts'

type Job = {
  needs?: string
  permissions?: Record<string, string>
  steps: { uses?: string; run?: string }[]
}

const FOLDER = join(ROOT, '.github/workflows')
const jobs = readdirSync(FOLDER).flatMap((name): Job[] =>
  Object.values(parse(readFileSync(join(FOLDER, name), 'utf8')).jobs),
)

test('every action is pinned to a commit', () => {
  for (const action of jobs.flatMap(({ steps }) => steps.flatMap(({ uses }) => uses ?? [])))
    expect(action).toMatch(/@[0-9a-f]{40}$/)
})

test('the one job that may publish runs no code of the repository or its dependencies', () => {
  const publishers = jobs.filter(({ permissions }) => permissions?.['id-token'] === 'write')
  expect(publishers).toHaveLength(1)
  const steps = JSON.stringify(publishers[0]?.steps)
  expect(steps).toContain('--provenance')
  expect(steps).not.toMatch(/checkout|npm (ci|install|run)|npx/)
})

test('the release gets its files even if npm refuses a package', () => {
  const attach = jobs.find(({ steps }) => JSON.stringify(steps).includes('gh release create'))
  expect(attach?.needs).toBe('build')
  expect(JSON.stringify(attach)).not.toContain('npm publish')
})

test('a tag is built only after the whole of .ci/run', () => {
  const workflow = parse(readFileSync(join(FOLDER, 'publish.yml'), 'utf8')).jobs
  expect(workflow.publish.needs).toBe('build')
  expect(workflow[workflow.build.needs].steps).toContainEqual({ run: '.ci/run' })
})

/** Runs the script with an `npm` that prints its tiers and command, and fails at `failing`. */
function runCi(tiers: string[], failing = 'nothing') {
  const folder = mkdtempSync(join(tmpdir(), 'eigenx-ci-'))
  onTestFinished(() => rmSync(folder, { recursive: true }))
  cpSync(join(ROOT, '.ci/run'), join(folder, '.ci/run'))
  writeFileSync(
    join(folder, '.ci/install-example'),
    `[ ${failing} != install ] || exit 8\necho "> install"`,
  )
  writeFileSync(join(folder, '.ci/install-generators'), 'echo "> generators"')
  writeFileSync(join(folder, '.ci/as-user'), 'echo "> as another user: $1"')
  const npm = `#!/bin/sh\ncase $EIGENX_TEE_TEST_NODE in /opt/*) on='on the new Node' ;; esac\necho ">" $EIGENX_TEE_TEST_TIERS $1 $2 $on\n[ "$2" != ${failing} ] || exit 7\n`
  writeFileSync(join(folder, 'npm'), npm, { mode: 0o700 })
  const env = { PATH: `${folder}:/usr/bin:/bin` }
  const script = join(folder, '.ci/run')
  const { status, stdout } = spawnSync('bash', [script, ...tiers], { env, encoding: 'utf8' })
  return { status, stdout, calls: stdout.match(/(?<=^> ).*/gm) ?? [] }
}

test('.ci/run without arguments runs every tier but the extended one', () => {
  expect(runCi([])).toMatchObject({
    status: 0,
    calls: [
      ...['ci', 'run lint', 'run typecheck', 'run unused', 'test', 'install'],
      'simulation run test:delegation',
      'simulation,devnet,system run test:long on the new Node',
      'unit,simulation,devnet,system run test:long',
      'as another user: npm ci && npm test',
    ],
  })
})

test('.ci/run names a failed installation, and starts no long test', () => {
  const { status, stdout, calls } = runCi(['system'], 'install')
  expect([status, calls]).toEqual([8, ['ci']])
  expect(stdout).toContain('.ci/install-example (failed)')
})

test('.ci/run runs only the tiers that it is given, and refuses an unknown one', () => {
  expect(runCi(['devnet']).calls).toEqual(['ci', 'devnet run test:long'])
  expect(runCi(['extended']).calls).toEqual(['ci', 'install', 'generators', 'run test:extended'])
  expect(runCi(['devnet', 'uint'])).toMatchObject({ status: 2, calls: [] })
})

test('.ci/run stops at a failed step with its exit code, and prints the times so far', () => {
  const { status, stdout, calls } = runCi([], 'typecheck')
  expect([status, calls.at(-1)]).toEqual([7, 'run typecheck'])
  expect(stdout).toMatch(/\d s {2}lint\n +\d+ s {2}types \(failed\)\n +\d+ s {2}in total\n$/)
})
