import { expect, it } from 'vitest'
import { createUrlWatch } from '../../../kms/start/url-watch.ts'
import { Dependency } from '../../../kms/telemetry/fields.ts'
import { assessRegisteredUrl } from '../../../kms/telemetry/registered-url.ts'
import { captureLog, OPERATOR } from '../audit/kit.ts'

const OWN = 'https://kms.example'
const OTHER = 'https://other.example'
const at = (number: bigint, socket?: string) => ({
  block: { number, hash: '0x' as const, timestamp: 0 },
  operators:
    socket === undefined
      ? []
      : [{ address: OPERATOR, socket, signingKey: { curve: 'ecdsa' as const, address: OPERATOR } }],
})

it.each([
  ['is spelled differently', at(9n, 'https://KMS.example:443'), at(1n, OWN), ['ok']],
  ['moved in the latest block', at(9n, OTHER), at(1n, OWN), ['critical']],
  ['moved in a newer final block', at(1n, OWN), at(9n, OTHER), ['critical']],
  ['moved, and the latest block is unread', undefined, at(1n, OTHER), ['critical']],
  ['moved, and was then deregistered', at(9n), at(1n, OTHER), ['critical']],
  ['moved, and back again', at(9n, OWN), at(1n, OTHER), ['warning']],
  ['has lost its TLS', at(9n, 'http://kms.example'), at(1n, OWN), ['critical']],
  ['has gained a long path', at(9n, `${OWN}/${'a'.repeat(490)}`), at(1n, OWN), ['critical']],
  ['is unusable', at(9n, ''), at(1n, OWN), ['critical']],
  ['does not exist yet', at(9n), at(1n), []],
])('the state of a registered URL that %s', (_, latest, final, states) => {
  const found = assessRegisteredUrl({ latest, final }, OPERATOR, `${OWN}/`)
  expect(found.map((one) => Dependency.parse(one).state)).toEqual(states)
})

it('a move is logged once in each view, even after a deregistration, and alarms without a public_url', () => {
  const { log, lines } = captureLog()
  const views = { latest: at(2n, OWN), final: at(1n, OWN) }
  const watch = createUrlWatch({ address: OPERATOR, publicUrl: undefined }, () => views, log)
  const changes = [{}, { latest: at(3n) }, { latest: at(4n, OTHER) }, { final: at(4n, OTHER) }, {}]
  const steps = changes.map((change) => {
    Object.assign(views, change)
    watch.logChanges()
    return `${watch.assess()[0]?.state} ${lines.length}`
  })
  expect(steps).toEqual(['ok 0', 'ok 0', 'critical 1', 'critical 2', 'critical 2'])
  expect(JSON.parse(lines[0] ?? '')).toMatchObject({ peer: OPERATOR, from: OWN, to: OTHER })
})
