import { expect, test } from 'vitest'
import { parseProblem } from '../../../sdk/client/problem.ts'
import { ERRORS } from '../../../sdk/errors.ts'

const EXAMPLES = {
  string: 'text',
  number: 1,
  boolean: true,
  refusals: [{ operator: '0x1', code: 'RELEASE_MISMATCH', message: 'other image' }],
  findings: [{ code: 'command', path: 'containers[0]', message: 'another command' }],
}

test.each(Object.entries(ERRORS))(
  'the error %s round-trips, and malformed details give AGENT_PROTOCOL',
  (code, row) => {
    const [stage, , fields] = row
    const details = Object.fromEntries(
      Object.entries(fields).map(([name, kind]) => [name, EXAMPLES[kind]]),
    )
    const answer = { code, message: 'm', stage, details }
    const parse = (told: object) =>
      parseProblem(502, JSON.stringify({ ...answer, ...told })).toJSON()
    expect(parse({})).toEqual(answer)
    for (const name of Object.keys(fields))
      expect(parse({ details: { ...details, [name]: [1] } }).code).toBe('AGENT_PROTOCOL')
  },
)
