/**
 * `npm run release`: tests the commit with the genuine evidence samples, and builds the files of a
 * release in dist/release. `--build` only builds them, and `--verify SHA256SUMS` also compares them
 * with published sums. Neither needs the samples. The script publishes nothing.
 * @module
 */
import { spawnSync } from 'node:child_process'
import { existsSync, mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { parseArgs } from 'node:util'
import manifest from '../package.json' with { type: 'json' }
import { readEnvironment } from '../sdk/environment.ts'
import { ROOT } from './contents.ts'
import { collectRelease } from './release-files.ts'

const SAMPLE_FOLDERS = ['evidence', 'policy', 'measure', 'nitrotpm', 'gcp-vtpm']

try {
  const options = { verify: { type: 'string' }, build: { type: 'boolean' } } as const
  const { values } = parseArgs({ options })
  if (values.verify !== undefined) verify(values.verify)
  else if (values.build) build()
  else release()
} catch (error) {
  process.stderr.write(`${error instanceof Error ? error.message : error}\n`)
  process.exitCode = 1
}

function release(): void {
  requireSamples()
  const status = spawnSync('git', ['status', '--porcelain'], { cwd: ROOT, encoding: 'utf8' })
  if (status.status !== 0 || status.stdout !== '')
    throw new Error('A release needs a git checkout without uncommitted changes.')
  npm('test')
  build()
}

function verify(file: string): void {
  // npm runs scripts in the package's folder, and names the caller's here.
  const published = readFileSync(resolve(readEnvironment('INIT_CWD') ?? '', file), 'utf8')
  const known = new Set(published.split(/\r?\n/))
  const different = build()
    .split('\n')
    .filter((line) => line !== '' && !known.has(line))
    .map((line) => line.split('  ')[1])
  if (different.length > 0)
    throw new Error(
      `Different from ${file}: ${different.join(', ')}. Use the release's commit, its versions of Node and npm, and the repository that its notes name.`,
    )
  process.stdout.write(`Every file matches ${file}.\n`)
}

/** With the variable set, the tests fail instead of skipping what needs the samples. */
function requireSamples(): void {
  const root = readEnvironment('EIGENX_TEE_VECTORS')
  const hasFiles = (folder: string) => existsSync(folder) && readdirSync(folder).length > 0
  const missing = SAMPLE_FOLDERS.filter((name) => !root || !hasFiles(resolve(ROOT, root, name)))
  if (missing.length > 0)
    throw new Error(
      `A release must be tested with the genuine evidence samples. Set EIGENX_TEE_VECTORS to their folder (see test/README.md). Missing: ${missing.join(', ')}.`,
    )
}

function build(): string {
  const packed = mkdtempSync(join(tmpdir(), 'eigenx-tee-release-'))
  try {
    npm('pack', '--silent', '--pack-destination', packed)
    const tarball = join(packed, `eigenx-tee-${manifest.version}.tgz`)
    const sums = collectRelease(tarball, join(ROOT, 'dist'), join(ROOT, 'dist/release'))
    const tools = readEnvironment('npm_config_user_agent') ?? process.version
    process.stdout.write(`dist/release, built with ${tools}:\n${sums}`)
    return sums
  } finally {
    rmSync(packed, { recursive: true, force: true })
  }
}

function npm(command: string, ...args: string[]): void {
  if (spawnSync('npm', [command, ...args], { cwd: ROOT, stdio: 'inherit' }).status !== 0)
    throw new Error(`npm ${command} failed, so there is no release.`)
}
