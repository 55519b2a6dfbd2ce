/** A breadth-first search over the distinct states of a team. @module */
import { createHash } from 'node:crypto'
import type { Fault, Rules } from './model.ts'
import { listSteps, type Owner, start, type World } from './steps.ts'

export type Findings = {
  states: number
  steps: number
  /** How many steps had each fault, and one of the shortest histories that end with such a step. */
  faults: Partial<Record<Fault, { count: number; history: string[] }>>
}

type Node = { world: World; text?: string; parent?: Node }

const idOf = (text: string): string => createHash('sha1').update(text).digest('hex')

const historyOf = ({ text, parent }: Node): string[] =>
  parent && text ? [...historyOf(parent), text] : []

/** The two developers are interchangeable, and a commit's id covers its files. */
function keyOf({ developers, origin, ...chain }: World): string {
  const checkouts = developers.map((one) => JSON.stringify({ ...one, head: one.head.id })).sort()
  return idOf(JSON.stringify([checkouts, origin[0]?.id, Object.entries(chain).sort()]))
}

/** A history ends at its first fault. */
export function search(rules: Rules, owner: Owner, depth: number): Findings {
  const setup = { rules, owner, idOf }
  const findings: Findings = { states: 0, steps: 0, faults: {} }
  let level: Node[] = [{ world: start(setup) }]
  const known = new Set(level.map(({ world }) => keyOf(world)))
  for (let left = depth; left > 0; left--) {
    const next: Node[] = []
    for (const parent of level)
      for (const { text, fault, world: reach } of listSteps(parent.world, {
        ...setup,
        isLast: left === 1,
      })) {
        findings.steps++
        if (fault) {
          findings.faults[fault] ??= { count: 0, history: [...historyOf(parent), text] }
          findings.faults[fault].count++
        } else if (reach && left > 1) {
          const world = reach()
          const size = known.size
          if (known.add(keyOf(world)).size > size) next.push({ world, text, parent })
        }
      }
    level = next
  }
  return { ...findings, states: known.size }
}
