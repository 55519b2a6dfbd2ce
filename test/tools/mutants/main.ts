/**
 * `npm run mutants -- FILE|FOLDER... [--sample N] [--seed S] [--tests PATH]... [--only]
 * [--name PATTERN]`: which small changes to these modules no test notices. It runs the quick tests in
 * the folder of the same name below `test`, and those that `--tests` names. With `--only` it runs just
 * the latter, long ones too. `--name` selects tests by title.
 * @module
 */
import { execFileSync } from 'node:child_process'
import { existsSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { basename, dirname, join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { createVitest, type TestSpecification } from 'vitest/node'
import { misuse, readArguments, wholeNumber } from '../../kit/flags.ts'
import config from '../../vitest.config.ts'
import { createRandom } from '../fuzz/mutate.ts'
import { instrument, type Mutant } from './mutate.ts'
import { type MutantState, stateFile } from './state.ts'

const ROOT = fileURLToPath(new URL('../../..', import.meta.url))
const { values, positionals } = readArguments({
  sample: { type: 'string', default: '100' },
  seed: { type: 'string', default: '1' },
  tests: { type: 'string', multiple: true, default: [] },
  only: { type: 'boolean', default: false },
  name: { type: 'string' },
})
const sample = wholeNumber('sample', values.sample, 1)
const random = createRandom(wholeNumber('seed', values.seed, 0))
const write = (text: string) => process.stdout.write(`${text}\n`)

const listed = execFileSync('git', ['ls-files', ...positionals], { encoding: 'utf8', cwd: ROOT })
const texts = new Map(
  listed
    .split('\n')
    .filter((file) => positionals.length > 0 && file.endsWith('.ts') && !file.startsWith('test/'))
    .map((file) => [file, readFileSync(join(ROOT, file), 'utf8')]),
)
if (texts.size === 0) misuse('name modules or folders of the package')
if (values.only && values.tests.length === 0) misuse('--only needs --tests')

const all: (Mutant & { file: string })[] = []
for (const [file, text] of texts) instrument(text, (mutant) => void all.push({ ...mutant, file }))
const chosen = new Set(
  all
    .map((_, id) => ({ id, order: random(2 ** 30) }))
    .sort((one, other) => one.order - other.order)
    .slice(0, sample)
    .map(({ id }) => id),
)
let next = 0
const choose = () => (chosen.has(next++) ? next - 1 : undefined)
const instrumented = new Map(
  [...texts].map(([file, text]) => [join(ROOT, file), instrument(text, choose)]),
)

/**
 * `test/certs/amd` for `certs/amd/policy.ts`; a folder without tests of its own is tested by those
 * of the one above.
 */
function testsOf(file: string): string {
  let folder = dirname(file)
  while (!existsSync(join(ROOT, 'test', folder))) folder = dirname(folder)
  return `test/${folder}/`
}

const folder = mkdtempSync(join(tmpdir(), 'eigenx-tee-mutants-'))
const is = (id: number, state: MutantState) => existsSync(stateFile(folder, id, state))
process.once('exit', () => rmSync(folder, { recursive: true }))
const total = () => {
  const noticed = readdirSync(folder).filter((name) => name.endsWith('.noticed')).length
  return `${noticed} of ${chosen.size} noticed`
}
const printed = new Set<number>()
const left = () =>
  [...chosen].filter((id) => !is(id, 'noticed') && !printed.has(id)).sort((a, b) => a - b)
/** The mutants that need a process of their own, and have had it. */
const triedAlone = new Set<number>()
const hintOf = (id: number): string => {
  if (is(id, 'loaded')) return triedAlone.has(id) ? '' : ' (not tried yet)'
  return is(id, 'missed') ? '' : ' (no test comes here)'
}
const printMutant = (id: number) => {
  const { file, line, was, is: now } = all[id] as (typeof all)[number]
  printed.add(id)
  write(`${file}:${line}${hintOf(id)}\n- ${was}\n+ ${now}\n`)
}
process.once('SIGTERM', () => {
  left().forEach(printMutant)
  write(`${total()} when it was stopped`)
  process.exit(1)
})
const runner = join(import.meta.dirname, 'runner.ts')
const vitest = await createVitest('test', {
  ...config.test,
  root: ROOT,
  config: false,
  watch: false,
  // The cache knows a module by its file, and would mistake one run's mutants for another's.
  experimental: { fsModuleCache: false },
  ...(values.name !== undefined && { testNamePattern: values.name }),
  reporters: [
    {
      onTestModuleEnd: ({ relativeModuleId }) => {
        write(`${total()} after ${relativeModuleId}`)
      },
    },
  ],
  dangerouslyIgnoreUnhandledErrors: true,
  projects: (config.test?.projects ?? []).map((project) => {
    if (typeof project !== 'object' || !('test' in project)) throw new Error('no inline project')
    const load = (id: string) => instrumented.get(id)
    return {
      ...project,
      plugins: [config.plugins, project.plugins, { name: 'mutants', enforce: 'pre', load }],
      // A mutant can corrupt module state, so each file is isolated.
      test: {
        ...project.test,
        runner,
        isolate: true,
        exclude: values.only ? [] : ['**/*.long.*'],
        execArgv: ['--no-warnings'],
      },
    }
  }),
})

/** Runs these tests with one mutant from the start: it is noticed where they cannot be loaded. */
async function runFromTheStart(id: number, tests: TestSpecification[]): Promise<void> {
  vitest.provide('mutants', { folder, fixed: id })
  // One file after the other: most mutants need no second one.
  for (const test of tests) {
    const { testModules } = await vitest.runTestSpecifications([test])
    if (testModules.some((module) => !module.ok()))
      writeFileSync(stateFile(folder, id, 'noticed'), '')
    if (is(id, 'noticed')) return
  }
}

try {
  const tests = await vitest.globTestSpecifications([
    ...new Set([...(values.only ? [] : [...texts.keys()].map(testsOf)), ...values.tests]),
  ])
  vitest.provide('mutants', { folder, fixed: undefined })
  const { testModules } = await vitest.runTestSpecifications(tests)
  const [failing] = testModules.filter((module) => !module.ok())
  if (failing !== undefined) {
    const [test] = failing.children.allTests('failed')
    const [error] = [...failing.errors(), ...(test?.result().errors ?? [])]
    throw new Error(`without any change ${failing.relativeModuleId} fails: ${error?.message}`)
  }
  for (const id of left()) if (!is(id, 'loaded')) printMutant(id)
  write(`${total()}; ${left().length} more need a process each; ${all.length} changes are possible`)
  for (const id of left()) {
    const name = basename(all[id]?.file ?? '', '.ts')
    const named = tests.filter(({ moduleId }) => basename(moduleId).startsWith(name))
    await runFromTheStart(id, named.length > 0 ? named : tests)
    triedAlone.add(id)
    if (!is(id, 'noticed')) printMutant(id)
  }
  write(`${total()}; ${all.length} changes are possible`)
} finally {
  await vitest.close()
}
