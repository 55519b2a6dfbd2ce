import { expect, test } from 'vitest'
import { encodeEvidence, parseAgentEvidence } from '../../certs/agent/evidence.ts'
import { keepKnownMembers } from '../../certs/agent/known-members.ts'
import { parseWireEvidence } from '../../certs/kinds.ts'
import { createVendor } from '../../toolkit/sim/vendor.ts'

const SMALL = '"new_log":null,'
const LARGE = `"ratio":0.5,"constructor":1,"log":"${'A'.repeat(300_000)}","deep":${'['.repeat(20)}${']'.repeat(20)},`

test.each(['snp', 'tdx', 'azure', 'azure-tdx'] as const)(
  'the helper drops new members of %s evidence',
  async (tee) => {
    const launch = { digest: new Uint8Array(48), debug: false }
    const known = (await createVendor(tee)).attest(launch, new Uint8Array(64).fill(2, 0, 32))
    const sent = (text: string): string =>
      String(Buffer.from(encodeEvidence(parseAgentEvidence(text))))
    const everywhere = known.replaceAll('{', `{${SMALL}`)
    expect(sent(everywhere)).toBe(sent(known))
    expect(sent(known.replace('{', `{${LARGE}`))).toBe(sent(known))
    if (tee !== 'snp')
      expect(() =>
        parseWireEvidence(parseAgentEvidence(known).tee, Buffer.from(everywhere)),
      ).toThrow('member')
  },
)

test('a report’s 64-bit integers stay exact, and a repeated member is still refused', () => {
  const text = '{"attestation_report":{"policy":18446744073709551615}}'
  expect(keepKnownMembers('snp', text)).toBe(text)
  expect(() => parseAgentEvidence('{"quote":"","quote":""}')).toThrow('twice')
})
