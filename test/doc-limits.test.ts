/** Each row of docs/reference/limits.md has the value of the constant that its comment names. */
import { readFileSync } from 'node:fs'
import { runInNewContext } from 'node:vm'
import { expect, it } from 'vitest'

const read = (path: string): string => readFileSync(new URL(`../${path}`, import.meta.url), 'utf8')
const ROW = /\| ([\d,]+) ?(\w*) <!-- (\S+) (\S+) --> \|$/
const UNITS: Readonly<Record<string, number>> = {
  KiB: 2 ** 10,
  MiB: 2 ** 20,
  GiB: 2 ** 30,
  h: 3600,
}

/**
 * Read from the source, since most limits are private to their module.
 * @param name - `CONSTANT`, `CONSTANT.member`, or a field of a schema, whose last `max` counts.
 */
function limitIn(source: string, name: string): number {
  const [constant, member] = name.split('.')
  const pattern = member
    ? `const ${constant}\\b[^}]*?\\b${member}: ([^,}\\n]+)`
    : /^[A-Z]/.test(name)
      ? `const ${name} = (.+)`
      : `\\b${name}(?:: | = )z(?:\\n(?<indent> +)[^]*?\\n\\k<indent>|.*)\\.max\\((\\w+)\\)`
  const expression = new RegExp(pattern).exec(source)?.at(-1) ?? 'NaN'
  return Number(runInNewContext(expression)) / (/(?:Ms|_MS)$/.test(name) ? 1000 : 1)
}

it('docs/reference/limits.md has the limits of the code', () => {
  const rows = read('docs/reference/limits.md').match(/^\| (?!Input \|).*/gm) ?? []
  const wrong = rows.flatMap((row) => {
    const [, number = '', unit = '', file = '', name = ''] = ROW.exec(row) ?? []
    const actual = file === '' ? Number.NaN : limitIn(read(file), name)
    return Number(number.replaceAll(',', '')) * (UNITS[unit] ?? 1) === actual
      ? []
      : `${row} ${actual}`
  })
  expect(rows.length).toBeGreaterThan(100)
  expect(wrong).toEqual([])
})
