/**
 * A vitest reporter that ends a run with one plain line, "N passed, N failed, N skipped", for machines.
 *
 * A file that fails outside its tests (an import, a hook) counts as one failure: otherwise a run
 * could end with "0 failed" and exit code 1. Failures are named just before that line, because a CI
 * system may keep only the end of a log.
 * @module
 */
import type { Reporter, TestModule } from 'vitest/node'
import { describeMissingLinux } from './linux.ts'
import { describeMissingVectors } from './shared-vectors.ts'

export class CountReporter implements Reporter {
  /** Prints one dot for each file, to show progress. */
  onTestModuleEnd(): void {
    process.stdout.write('.')
  }

  onTestRunEnd(modules: readonly TestModule[], unhandledErrors: readonly unknown[] = []): void {
    const lines = [
      ...describeMissingVectors(),
      ...describeMissingLinux(),
      ...modules.flatMap(failureLines),
      countLine(modules, unhandledErrors.length),
    ]
    process.stdout.write(`\n${lines.join('\n')}\n`)
  }
}

const MAX_MESSAGE = 1500

function failureLines(module: TestModule): string[] {
  const parts = [
    { name: 'outside its tests', errors: module.errors() },
    ...[...module.children.allSuites()].map((one) => ({ name: one.name, errors: one.errors() })),
    ...[...module.children.allTests()].map((one) => ({ name: one.name, ...one.result() })),
  ]
  return parts.flatMap(({ name, errors = [] }) =>
    errors.slice(0, 1).map(({ message, stacks = [] }) => {
      const line = stacks.find(({ file }) => file === module.moduleId)?.line ?? '?'
      return `FAILED ${module.relativeModuleId}:${line} ${name}: ${message.slice(0, MAX_MESSAGE)}`
    }),
  )
}

function countLine(modules: readonly TestModule[], unhandled: number): string {
  let passed = 0
  let skipped = 0
  let failed = unhandled
  for (const module of modules) {
    const tests = [...module.children.allTests()]
    for (const test of tests) {
      const { state } = test.result()
      if (state === 'passed') passed++
      if (state === 'failed') failed++
      if (state === 'skipped') skipped++
    }
    const suites = [...module.children.allSuites()]
    failed += module.errors().length + suites.filter((suite) => suite.errors().length > 0).length
  }
  return `${passed} passed, ${failed} failed, ${skipped} skipped`
}
