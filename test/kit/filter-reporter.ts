/** Vitest ignores a filter that selects no file, as long as another filter selects one. @module */
import { resolve } from 'node:path'
import type { Reporter, TestSpecification, Vitest } from 'vitest/node'

/** @param paths - Absolute, of the files that will run. */
export function findIdleFilters(filters: readonly string[], paths: readonly string[]): string[] {
  return filters.filter((filter) => {
    const text = filter.replace(/:\d+$/, '')
    return !paths.some(
      (path) => path.toLowerCase().includes(text.toLowerCase()) || path.startsWith(resolve(text)),
    )
  })
}

export class FilterReporter implements Reporter {
  #vitest: (Vitest & { filenamePattern?: string[] }) | undefined

  onInit(vitest: Vitest): void {
    this.#vitest = vitest
  }

  onTestRunStart(files: readonly TestSpecification[]): void {
    const { config, filenamePattern = [] } = this.#vitest ?? {}
    if (config?.watch || config?.changed) return
    const paths = files.map(({ moduleId }) => moduleId)
    const idle = findIdleFilters(filenamePattern, paths)
    if (idle.length > 0) throw new Error(`no test file of this tier matches ${idle.join(', ')}`)
  }
}
