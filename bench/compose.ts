/** What converting a Compose file again adds to `deploy`. The files are in memory, and the registry responds at once. @module */
import { converted, IMPORT, STRICT } from '../test/toolkit/compose/follow-kit.ts'
import { BUDGETS } from './budgets.ts'
import type { Row } from './row.ts'
import { median } from './statistics.ts'

const SERVICES = 10
const VARIABLES = 10
const RUNS = 5

export async function composeRows(): Promise<Row[]> {
  const names = Array.from({ length: SERVICES }, (_, at) => `s${at}`)
  const variablesOf = (prefix: string): string =>
    Array.from({ length: VARIABLES }, (_, at) => `${prefix}_${at}=value-${prefix}-${at}\n`).join('')
  const service = (name: string): string => `  ${name}:
    image: registry.example.com/${name}:1
    env_file: ${name}.env
    environment: { LEVEL: "0", URL: "postgres://app:\${SHARED_0}@s0/${name}" }
    volumes: [./${name}.conf:/etc/app.conf, /data]
`
  const app = await converted({
    ...STRICT,
    'compose.yaml': `services:\n${names.map(service).join('')}`,
    '.env': variablesOf('SHARED'),
    ...Object.fromEntries(names.map((name) => [`${name}.env`, variablesOf(name.toUpperCase())])),
    ...Object.fromEntries(names.map((name) => [`${name}.conf`, `${name} = 1\n`.repeat(100)])),
  })
  // With an edit of pod.yaml, each conversion is merged.
  app.edit('pod.yaml', '10Gi', '20Gi')
  const seconds: number[] = []
  for (let run = 1; run <= RUNS; run++) {
    app.edit('compose.yaml', /LEVEL: "\d"/, `LEVEL: "${run}"`)
    app.edit('.env', /SHARED_0=.*/, `SHARED_0=password-${run}`)
    const start = process.cpuUsage()
    await app.run(IMPORT)
    const { user, system } = process.cpuUsage(start)
    seconds.push((user + system) / 1e6)
  }
  const name = `convert, merge and seal ${SERVICES} services again`
  return [
    {
      name,
      value: median(seconds),
      unit: 's',
      budget: BUDGETS.composeSeconds,
      note: `CPU time, median of ${RUNS}`,
    },
  ]
}
