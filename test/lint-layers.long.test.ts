/** The import rules of both linters take effect: each layer is given imports that it may not make. */
import { spawnSync } from 'node:child_process'
import {
  appendFileSync,
  cpSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join, relative } from 'node:path'
import { fileURLToPath } from 'node:url'
import { afterAll, expect, test } from 'vitest'

type Row = readonly [layer: string, file: string, from: string]

const FORBIDDEN: readonly Row[] = [
  ['sdk imports certs', 'sdk/wire/a.ts', '../../certs/evidence/types.ts'],
  ['sdk imports policy', 'sdk/chain/a.ts', '../../policy/types.ts'],
  ['sdk imports kms', 'sdk/node/a.ts', '../../kms/http/app.ts'],
  ['sdk imports helper', 'sdk/chain/a.ts', '../../helper/socket/app.ts'],
  ['browser-safe sdk imports node:fs', 'sdk/crypto/a.ts', 'node:fs'],
  ['browser-safe sdk imports certs', 'sdk/crypto/a.ts', '../../certs/index.ts'],
  ['browser entry imports node:crypto', 'sdk/browser.ts', 'node:crypto'],
  ['the protocol imports kms', 'sdk/protocol/a.ts', '../../kms/epoch/key-versions.ts'],
  ['certs imports policy', 'certs/amd/a.ts', '../../policy/types.ts'],
  ['certs imports kms', 'certs/amd/a.ts', '../../kms/errors.ts'],
  ['policy imports certs', 'policy/a.ts', '../certs/roots/amd.ts'],
  ['policy imports kms', 'policy/a.ts', '../kms/http/app.ts'],
  ['kms imports helper', 'kms/http/a.ts', '../../helper/socket/app.ts'],
  ['kms imports the toolkit', 'kms/http/a.ts', '../../toolkit/cli/io.ts'],
  ['helper imports kms', 'helper/a.ts', '../kms/http/app.ts'],
  ['helper imports its simulator', 'helper/keys/a.ts', '../../toolkit/sim/devnet.ts'],
  ['helper imports the release logic', 'helper/keys/a.ts', '../../toolkit/release/plan/plan.ts'],
  ['helper imports the manager', 'helper/keys/a.ts', '../../toolkit/manager/app.ts'],
  ['the manager imports kms', 'toolkit/manager/a.ts', '../../kms/errors.ts'],
  ['the manager imports the release logic', 'toolkit/manager/a.ts', '../release/plan/plan.ts'],
  ['the simulator imports the CLI', 'toolkit/sim/a.ts', '../cli/secrets.ts'],
  ['the release logic imports the CLI', 'toolkit/release/a.ts', '../cli/io.ts'],
  ['the secrets file imports a release', 'toolkit/secrets/a.ts', '../release/folder/folder.ts'],
  ['a plan imports publish', 'toolkit/release/plan/a.ts', '../publish/publish.ts'],
  ['the simulator imports tests', 'toolkit/sim/a.ts', '../../test/kit/anvil.ts'],
  ['certs imports a twin of the tests', 'certs/a.ts', '../test/twin/bls.ts'],
  ['policy imports a twin', 'policy/a.ts', '../test/twin/bls.ts'],
  ['sdk imports a twin', 'sdk/crypto/a.ts', '../../test/twin/bls.ts'],
  [
    'the entry for tests of apps imports a twin',
    'toolkit/sim/testing.ts',
    '../../test/twin/bls.ts',
  ],
  ['kms imports a twin', 'kms/epoch/a.ts', '../../test/twin/secp256k1.ts'],
  ['helper imports a twin', 'helper/a.ts', '../test/twin/ristretto.ts'],
  ['the program imports a twin', 'toolkit/cli/a.ts', '../../test/twin/swap.ts'],
]

const ALLOWED: readonly Row[] = [
  ['policy imports sdk', 'policy/x/a.ts', '../../sdk/bytes.ts'],
  ['certs imports sdk', 'certs/amd/a.ts', '../../sdk/bytes.ts'],
  ['certs uses node:crypto', 'certs/amd/a.ts', 'node:crypto'],
  ['kms imports certs', 'kms/a.ts', '../certs/index.ts'],
  ['helper imports sdk', 'helper/a.ts', '../sdk/bytes.ts'],
  ['the simulator imports kms', 'toolkit/sim/a.ts', '../../kms/http/app.ts'],
]

const { HELPER, KMS }: Record<'HELPER' | 'KMS', string[][]> = await import(
  new URL('../.dependency-cruiser.mjs', import.meta.url).href
)
const LAYERS = { helper: HELPER, kms: KMS }
const PROGRAMS = ['helper', 'kms'] as const

const GLOBALS = ["Buffer.from('')", 'process.pid']

const folder = mkdtempSync(join(tmpdir(), 'eigenx-tee-lint-'))
afterAll(() => rmSync(folder, { recursive: true, force: true }))

/** Adds a line to a file of the folder. @returns Its file and line number. */
function put(file: string, line: string): string {
  const path = join(folder, file)
  mkdirSync(dirname(path), { recursive: true })
  appendFileSync(path, `${line}\n`)
  return `${file}:${readFileSync(path, 'utf8').split('\n').length - 1}`
}

/** @returns How each linter would name this import. */
function putImport(file: string, from: string, statement = `import '${from}'`): string[] {
  const target = join(dirname(file), from)
  if (from.startsWith('.')) put(target, '')
  return [put(file, statement), `${file} -> ${target}`]
}

function lint(program: string, config: string, args: string[]) {
  cpSync(fileURLToPath(new URL(`../${config}`, import.meta.url)), join(folder, config))
  const path = fileURLToPath(new URL(`../node_modules/.bin/${program}`, import.meta.url))
  return JSON.parse(
    spawnSync(path, args, { cwd: folder, encoding: 'utf8', maxBuffer: 2 ** 26 }).stdout,
  )
}

function findViolations(): Set<string> {
  type Diagnostic = { category: string; location: { path: string; start: { line: number } } }
  const flags = ['lint', '--reporter=json', '--max-diagnostics=none']
  const diagnostics: Diagnostic[] = lint('biome', 'biome.json', flags).diagnostics
  const { summary } = lint('depcruise', '.dependency-cruiser.mjs', ['.', '--output-type=json'])
  const imports: { type: string; from: string; to: string }[] = summary.violations
  return new Set([
    ...diagnostics
      .filter(({ category }) => category.startsWith('lint/style/noRestricted'))
      .map(({ location }) => `${location.path}:${location.start.line}`),
    ...imports.map(({ type, from, to }) => `${type === 'cycle' ? 'circle: ' : ''}${from} -> ${to}`),
  ])
}

const withPlaces = ([layer, file, from]: Row) => ({ layer, places: putImport(file, from) })
const forbidden = [
  ...FORBIDDEN.map(withPlaces),
  ...[
    "import type { A } from '../kms/c.ts'",
    "export { a } from '../kms/c.ts'",
    "await import('../kms/c.ts')",
  ].map((layer, i) => ({ layer, places: putImport(`helper/c${i}.ts`, '../kms/c.ts', layer) })),
]
const allowed = ALLOWED.map(withPlaces)

/** Every import between two entries of a program, from the SDK, and from the other program. */
function putLayerImports(program: keyof typeof LAYERS, other: keyof typeof LAYERS) {
  const ranked = LAYERS[program].flatMap((names, rank) =>
    names.map((name) => ({
      file: `${program}/${name.endsWith('.ts') ? name : `${name}/b.ts`}`,
      rank,
    })),
  )
  return ranked.flatMap(({ file, rank }) =>
    [...ranked, { file: 'sdk/chain/b.ts', rank: -1 }, { file: `${other}/b.ts`, rank: 99 }]
      .filter((to) => to.file !== file)
      .map((to) => ({
        name: `${file} -> ${to.file}`,
        places: putImport(file, relative(dirname(file), to.file).replace(/^(?!\.)/, './')),
        isUpward: to.rank >= rank,
      })),
  )
}

const layerImports = {
  helper: putLayerImports('helper', 'kms'),
  kms: putLayerImports('kms', 'helper'),
}
const inBrowsers = GLOBALS.map((text) => put('sdk/wire/b.ts', text))
const elsewhere = GLOBALS.map((text) => put('sdk/chain/b.ts', text))
putImport('sdk/wire/c.ts', './d.ts', "import type { D } from './d.ts'")
putImport('sdk/wire/d.ts', './c.ts', "import type { C } from './c.ts'")
const violations = findViolations()
const isRefused = (places: string[]) => places.some((place) => violations.has(place))

test.each(forbidden)('$layer: the import is refused', ({ places }) => {
  expect(isRefused(places)).toBe(true)
})

test.each(allowed)('$layer: the import is allowed', ({ places }) => {
  expect(isRefused(places)).toBe(false)
})

test.each(PROGRAMS)('in %s every import upward or sideways is refused, and no other', (program) => {
  const wrong = layerImports[program].filter(
    ({ places, isUpward }) => isRefused(places) !== isUpward,
  )
  expect(wrong.map(({ name }) => name)).toEqual([])
})

test('an import cycle inside one layer is refused, even if it is type-only', () => {
  expect([...violations].filter((one) => one.startsWith('circle: sdk/wire/'))).not.toEqual([])
})

test.each(PROGRAMS)('every entry of %s with code has a layer', (program) => {
  const entries = readdirSync(new URL(`../${program}`, import.meta.url)).filter(
    (name) => !['deploy', 'contents.txt'].includes(name),
  )
  expect(entries.sort()).toEqual(LAYERS[program].flat().sort())
})

test('Buffer and process are refused in the browser-safe part of sdk only', () => {
  for (const place of inBrowsers) expect(violations).toContain(place)
  for (const place of elsewhere) expect(violations).not.toContain(place)
})
