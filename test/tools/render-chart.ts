/** A step of `npm run generate`: renders the operator's chart for the unit tests, which run without Helm. @module */
import { execFileSync, spawnSync } from 'node:child_process'
import { writeFileSync } from 'node:fs'

const RENDERED = 'test/kms/deploy/rendered.yaml'
const TEMPLATE: readonly string[] = [
  ...['template', 'operator', 'kms/deploy/chart'],
  ...['--set-file', 'config=test/kms/deploy/operator.toml'],
  ...['--set', `image=registry.example.com/eigenx-tee@sha256:${'0'.repeat(64)}`],
  ...['--set', 'ingress.host=operator.example', '--set', 'monitoring=true'],
]

const hasHelm = spawnSync('helm', ['version']).error === undefined
if (hasHelm) writeFileSync(RENDERED, execFileSync('helm', TEMPLATE))
else process.stderr.write(`Skipped ${RENDERED}. If you changed the chart, install Helm.\n`)
