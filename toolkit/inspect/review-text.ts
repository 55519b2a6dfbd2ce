/** What a reader sees of the strict review. No hash depends on this file. Pure. @module */
import { KNOWN_RULE_SETS } from '../../policy/rule-sets/known.ts'
import { linesOf, listAmbiguousNames, type Section } from '../assessment/differences.ts'
import type { Label, Line } from '../assessment/labels.ts'
import { type Detail, uniqueLines, withoutLines } from '../assessment/verdict.ts'
import { diff } from './diff.ts'
import type { Step } from './history.ts'

/** As in `diff -u`: what a line of a file does depends on the lines around it. */
const CONTEXT_LINES = 3
/** The owner chooses the order of these lines. Every other line has a fixed place, or a number. */
export const UNSORTED_LABELS: readonly (string | undefined)[] = [
  ...(['pinned mount', 'pinned file', 'undisclosed file', 'sealed file'] as const),
  ...(['wallet in variable', 'wallet in file', 'RPC provider'] as const),
] satisfies Label[]

/** The distinct settings that a release admits. With several, the host chooses among them. */
export type Choices = readonly (readonly Section[])[]

/** Settings with other containers than before, or with another order of them, are listed in full. */
export function describeStep(step: Step, before: Choices, after: Choices): Detail[] {
  const title = (text: string): Detail => titleOf(step, text)
  const [[old], [next = [], ...others]] = [before, after]
  if (old && before.length === 1 && others.length === 0 && haveSameHeadings(old, next))
    return [
      title('changes the settings above'),
      ...next.flatMap((one, at) => compareSections(old[at], one)),
    ]
  return [
    ...(old ? [title('has these settings instead')] : []),
    ...next.flatMap(show),
    ...others.flatMap((one) => [
      title('also lets the host choose these settings'),
      ...one.flatMap(show),
    ]),
  ]
}

/** For a reader who has accepted `before`, and so does not need an unchanged container again. */
export function describeChange(step: Step, before: Choices, after: Choices): Detail[] {
  const [old, next] = [before, after].map(indexByHeading)
  if (!old || !next) return describeStep(step, before, after)
  const keys = [...new Set([...old.keys(), ...next.keys()])]
  const lines = keys.flatMap((key) => compareSections(old.get(key), next.get(key)))
  const [oldNames, names] = [listContainers(old), listContainers(next)]
  if (oldNames !== names) lines.unshift(['-', oldNames], ['+', names])
  return [titleOf(step, 'changes these settings'), ...lines]
}

function titleOf({ release, cause }: Step, text: string): Detail {
  const again = release === cause ? '' : `, because release ${cause.id} makes it valid again`
  return ['release', `${release.id} ${text}${again}`]
}

/** @returns `undefined` if the host has a choice, or if two containers have one name. */
function indexByHeading([sections = [], ...others]: Choices): Map<string, Section> | undefined {
  const index = new Map(sections.map((one) => [String(one.heading), one]))
  return others.length === 0 && index.size === sections.length ? index : undefined
}

function listContainers(index: ReadonlyMap<string, Section>): string {
  const names = [...index.values()].flatMap(({ container, heading }) =>
    container ? heading[1] : [],
  )
  return `containers: ${JSON.stringify(names)}`
}

function haveSameHeadings(before: readonly Section[], after: readonly Section[]): boolean {
  const [old, next = []] = [before, after].map((all) => all.map(({ heading }) => heading))
  return uniqueLines(next).length === next.length && JSON.stringify(old) === JSON.stringify(next)
}

function compareSections(before: Section | undefined, after: Section | undefined): Detail[] {
  const [old = [], next = []] = [before, after].map((one) => one && show(one).slice(1))
  const edits = diff(old, next, keyOf)
  const isNearChangedContent = (at: number): boolean =>
    edits
      .slice(Math.max(0, at - CONTEXT_LINES), at + CONTEXT_LINES + 1)
      .some(([sign, [label]]) => sign !== '=' && label === 'content')
  const placesInsertion = (at: number, [label]: Detail): boolean => {
    const [sign, inserted] = edits[at + 1] ?? []
    const isAmongUnsorted = [...UNSORTED_LABELS, 'content', 'file with secrets'].includes(label)
    return isAmongUnsorted && sign === '+' && UNSORTED_LABELS.includes(inserted?.[0])
  }
  const lines = edits.flatMap(([sign, line], at): Detail[] => {
    if (sign !== '=') return [[sign, line.join(': ')]]
    const isContext =
      (line[0] === 'content' && isNearChangedContent(at)) || placesInsertion(at, line)
    return isContext ? [['', line.join(': ')]] : []
  })
  const heading = (after ?? before)?.heading
  return heading && lines.length > 0 ? [heading, ...lines] : []
}

/** Without the number of a file's line, so that one inserted line does not change all that follow. */
const keyOf = ([label, value]: Detail): string =>
  `${label}: ${label === 'content' ? value.replace(/:\d+: /, '\0') : value}`

/** A repeated line is left out only if the other lines leave no doubt about it. */
function show(section: Section): Detail[] {
  const names = section.container ? listAmbiguousNames(section.container) : []
  const ofImage = new Set(section.ofImage?.map(String))
  return [
    ...withoutLines(linesOf(section), names.length === 0 ? section.repeats : []).map(
      (line): Detail => (ofImage.has(String(line)) ? ['image variable', line[1]] : explain(line)),
    ),
    ...names.map((name): Detail => ['exact name', JSON.stringify(name)]),
  ]
}

export function explain([label, value]: Line): Detail {
  if (label === 'eigenx.toml' && value === 'container_guard.hosts = []')
    return [label, `${value} (the host cannot redirect localhost)`]
  if (label !== 'rule set') return [label, value]
  const rules = KNOWN_RULE_SETS.find(
    ({ shape, version }) => shape === 'eigenx' && version === value,
  )
  return [label, `${value}, whose rules are superseded. ${rules?.superseded}`]
}
