/** A step of `npm run generate`: rewrites the lists of the trusted programs, their totals, and the HTTPS sidecar's hash and example. @module */
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { bundleHttpsSidecar } from './bundle.ts'
import { ROOT } from './contents.ts'
import { compileExample } from './https-example.ts'
import { recordSidecar } from './https-sidecar.ts'
import { formatList, listPath, measureContents, TRUSTED_PROGRAMS } from './trusted-programs.ts'

const page = join(ROOT, 'docs/reference/trusted-programs.md')
const countLines = (file: string) => readFileSync(join(ROOT, file), 'utf8').split('\n').length - 1

for (const program of TRUSTED_PROGRAMS) {
  const contents = await measureContents(program)
  writeFileSync(join(ROOT, listPath(program)), formatList(program, contents))
  const { files, packages } = contents
  const sources = files.filter((file) => file.endsWith('.ts'))
  const lines = sources.reduce((sum, file) => sum + countLines(file), 0)
  const totals = [files.length, `${Math.ceil(lines / 1000)},000`, packages.length].join(' | ')
  const row = new RegExp(`(?<=\\| \`${listPath(program)}\` \\| ).*`)
  writeFileSync(page, readFileSync(page, 'utf8').replace(row, `${totals} |`))
}
recordSidecar((await bundleHttpsSidecar()).program)
for (const [path, text] of await compileExample()) writeFileSync(join(ROOT, path), text)
