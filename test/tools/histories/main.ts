/** `npm run histories -- [STEPS] [OWNER...]`: tries every history of a team, and exits 1 on a fault. @module */
import { FAULTS, type Fault } from './model.ts'
import { createRules } from './rules.ts'
import { search } from './search.ts'
import { OWNERS } from './steps.ts'

const [depth = '5', ...named] = process.argv.slice(2)
const owners = OWNERS.filter((owner) => named.length === 0 || named.includes(owner))
if (!/^[1-9]$/.test(depth) || owners.length < Math.max(1, named.length))
  throw new Error(`expected a number of steps, and any of ${OWNERS.join(', ')}`)

for (const owner of owners) {
  const { states, steps, faults } = search(createRules('0.9'), owner, Number(depth))
  const lines = Object.entries(faults).map(
    ([fault, { count, history }]) =>
      `  ${count} times, ${FAULTS[fault as Fault]}: ${history.join('; ')}`,
  )
  const verdict = lines.length === 0 ? 'no fault' : `\n${lines.join('\n')}`
  process.stdout.write(`${owner}: ${steps} steps from ${states} states: ${verdict}\n`)
  if (lines.length > 0) process.exitCode = 1
}
