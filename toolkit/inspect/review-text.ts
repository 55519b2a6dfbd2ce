/** What a reader sees of the strict review. No hash depends on this file. Pure. @module */
import { KNOWN_RULE_SETS } from '../../policy/rule-sets/known.ts'
import { linesOf, type Section } from '../assessment/differences.ts'
import type { Line } from '../assessment/labels.ts'
import { type Detail, uniqueLines, withoutLines } from '../assessment/verdict.ts'
import type { Step } from './history.ts'

/** The distinct settings that a release admits. With several, the host chooses among them. */
export type Choices = readonly (readonly Section[])[]

/** Settings with other containers than before, or with another order of them, are listed in full. */
export function describeStep({ release, cause }: Step, before: Choices, after: Choices): Detail[] {
  const again = release === cause ? '' : `, because release ${cause.id} makes it valid again`
  const title = (text: string): Detail => ['release', `${release.id} ${text}${again}`]
  const [[old], [next = [], ...others]] = [before, after]
  if (old && before.length === 1 && others.length === 0 && haveSameHeadings(old, next))
    return [title('changes the settings above'), ...listChanges(old, next)]
  return [
    ...(old ? [title('has these settings instead')] : []),
    ...next.flatMap(show),
    ...others.flatMap((one) => [
      title('also lets the host choose these settings'),
      ...one.flatMap(show),
    ]),
  ]
}

function haveSameHeadings(before: readonly Section[], after: readonly Section[]): boolean {
  const [old, next = []] = [before, after].map((all) => all.map(({ heading }) => heading))
  return uniqueLines(next).length === next.length && JSON.stringify(old) === JSON.stringify(next)
}

function listChanges(before: readonly Section[], after: readonly Section[]): Detail[] {
  return after.flatMap((section, at): Detail[] => {
    const [old, next] = [show(before[at] ?? section), show(section)]
    const lines = [
      ...withoutLines(old, next).map((line): Detail => ['-', line.join(': ')]),
      ...withoutLines(next, old).map((line): Detail => ['+', line.join(': ')]),
    ]
    return lines.length === 0 ? [] : [section.heading, ...lines]
  })
}

const show = (section: Section): Detail[] =>
  withoutLines(linesOf(section), section.repeats).map(explain)

export function explain([label, value]: Line): Detail {
  if (label === 'eigenx.toml' && value === 'container_guard.hosts = []')
    return [label, `${value} (the host cannot redirect localhost)`]
  if (label !== 'rule set') return [label, value]
  const rules = KNOWN_RULE_SETS.find(
    ({ shape, version }) => shape === 'eigenx' && version === value,
  )
  return [label, `${value}, whose rules are superseded. ${rules?.superseded}`]
}
