/** The pages with figures of `bench/results.json`. @module */
import { readFileSync } from 'node:fs'
import { formatFigures, formatHeadlines, replaceFigures } from '../../../bench/page.ts'
import type { Run } from '../../../bench/table.ts'

const RESULTS = 'bench/results.json'

/** @returns The function that writes each page, by the page's path. */
export function listFigurePages(root: URL): Record<string, () => string> {
  const read = (path: string): string => readFileSync(new URL(path, root), 'utf8')
  const run: Run = JSON.parse(read(RESULTS))
  const formats = { 'docs/reference/performance.md': formatFigures, 'README.md': formatHeadlines }
  return Object.fromEntries(
    Object.entries(formats).map(([path, format]) => [
      path,
      () => replaceFigures(read(path), format(run)),
    ]),
  )
}
