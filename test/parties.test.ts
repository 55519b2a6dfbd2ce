/** Every row of the tables of parties in SECURITY.md has a scenario with that party's powers. */
import { readFileSync } from 'node:fs'
import { expect, it } from 'vitest'

const read = (path: string) => readFileSync(new URL(path, import.meta.url), 'utf8')

const REQUESTS = 'kms/parties.test.ts'
const EPOCHS = 'kms/epoch/parties.long.twin.test.ts'
const REGISTRAR = 'kms/epoch/registrar.long.twin.test.ts'

/** The start of a row, a test file, and the start of a title in it. */
const SCENARIOS: readonly (readonly [row: string, file: string, title: string])[] = [
  ['Pod host', REQUESTS, 'the pod host gets no key'],
  ['Fewer than t operators', EPOCHS, 'fewer than t operators learn nothing'],
  ['Fewer than t operators', 'sdk/crypto/recombine.test.ts', 'scenario 44'],
  ['t colluding operators', EPOCHS, 't colluding operators'],
  ['A team that [started alone]', EPOCHS, 't colluding operators'],
  ['Host of an [attested operator]', EPOCHS, 'the host of an attested operator'],
  ['Registrar of the operator set', REGISTRAR, 'the registrar alone'],
  ['Registrar alone | stop', REGISTRAR, 'stops all reshares'],
  ['Registrar alone | obtain', REGISTRAR, 'obtains the master key once its operators'],
  ['Registrar and k < n/3', REGISTRAR, 'the registrar and fewer than a third'],
  ['Registrar and k ≥ 1 members | withhold', REGISTRAR, 'can withhold the key'],
  ['Registrar and k ≥ 1 members | destroy', 'kms/epoch/false-urls.long.twin.test.ts', 'false URLs'],
  ['Registrar and k ≥ n/3', REGISTRAR, 'the registrar and a third'],
  ['Administrators of EigenLayer', 'kms/epoch/member-list.long.twin.test.ts', 'a key registry'],
  ['App owner or admin', REQUESTS, 'an app’s admin'],
  ['App owner or admin', REQUESTS, 'whoever makes the app registry report a release'],
  ['Administrator of', REQUESTS, 'whoever makes the app registry report a release'],
  ['RPC providers', 'sdk/chain/reader.long.test.ts', 'decide while one %s'],
  ['RPC providers', 'sdk/chain/reader.long.test.ts', 'accept what two of them forge'],
  ['Certificate authorities', 'sdk/client/trust.test.ts', 'accepts only the pinned CAs'],
  ['Bootstrap server', 'helper/quorum/discovery.long.test.ts', 'a server that %s is named'],
  ['Network', 'helper/quorum/with-operators.long.test.ts', 'a man in the middle'],
  ['Network', EPOCHS, 'the network between operators'],
  ['CPU vendor', REQUESTS, 'the CPU vendor'],
  ['Microsoft', REQUESTS, 'Microsoft gets any key'],
  ['AWS', 'kms/authorize/aws.test.ts', 'AWS gets any key'],
  ['Google, with', 'kms/authorize/gcp.test.ts', 'Google gets any key'],
  ['Token issuers', REQUESTS, 'whoever controls a token issuer’s JWKS'],
]

const parties = read('../SECURITY.md')
  .split('\n## ')
  .find((part) => part.startsWith('Parties\n'))
/** Without the header of each table. */
const rows = (parties ?? '')
  .split('\n\n')
  .filter((block) => block.startsWith('|'))
  .flatMap((table) => table.split('\n').slice(2))
  .map((row) => row.slice('| '.length))

it('every party has a scenario, and every scenario a party', () => {
  expect(rows.filter((row) => !SCENARIOS.some(([start]) => row.startsWith(start)))).toEqual([])
  expect(SCENARIOS.filter(([start]) => !rows.some((row) => row.startsWith(start)))).toEqual([])
})

it('every scenario is a test that runs', () => {
  const isTest = (file: string, title: string) =>
    read(file)
      .split('\n')
      .some((line) => line.includes(`('${title}`) && !/\.(skip|todo)\b/.test(line))
  expect(SCENARIOS.filter(([, file, title]) => !isTest(file, title))).toEqual([])
})
