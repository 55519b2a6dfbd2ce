/** `network status` on four operators that run the file's policy, without a chain or sockets. */
import { afterAll, expect, test, vi } from 'vitest'
import { hashPolicy, publishPolicy } from '../../../kms/config/published-policy.ts'
import { parseTable } from '../../../kms/network/file.ts'
import * as health from '../../../kms/peer/health.ts'
import * as peerPolicy from '../../../kms/peer/policy.ts'
import * as peerProbe from '../../../kms/peer/probe.ts'
import * as epochLog from '../../../sdk/chain/follow-log.ts'
import * as operatorSet from '../../../sdk/chain/operators.ts'
import { status } from '../../../toolkit/cli/network.ts'
import * as open from '../../../toolkit/network/open.ts'
import { A, configOf, ENTRIES, NOW } from '../../kms/config/policy-kit.ts'
import { probeOf } from '../release/service-kit.ts'

afterAll(() => void vi.restoreAllMocks())

const MIXED = `[attestation]\nmethods = ["eigenx-snp", "eigenx-tdx"]\nrequire_crl = true\ncrl_dir = "crls"\n${A}${ENTRIES.tdx('b')}`
const [SNP, TDX] = ['aaaa', 'bbbb']
const URLS = ['https://a.example', 'http://127.0.0.1:1', 'http://c.example', '']

async function run(guest: string, collateral: health.Health['collateral']) {
  const config = configOf(MIXED)
  const policy = publishPolicy(config)
  const operators = URLS.map((socket, at) => ({ address: `0x${String(at).repeat(40)}`, socket }))
  vi.spyOn(open, 'readNetwork').mockResolvedValue({
    config,
    document: parseTable(MIXED, ''),
  } as never)
  vi.spyOn(open, 'withNetworkChain').mockImplementation((network, _, work) =>
    work({ network, config, reader: {} } as never),
  )
  vi.spyOn(operatorSet, 'readOperatorSet').mockResolvedValue({
    operators,
    block: { number: 1n },
  } as never)
  vi.spyOn(epochLog, 'followLog').mockResolvedValue({ log: { winners: [] } } as never)
  vi.spyOn(peerPolicy, 'fetchPolicy').mockResolvedValue(policy)
  vi.spyOn(health, 'fetchHealth').mockResolvedValue({ operator: '', finality: null, collateral })
  const probe = probeOf()
  if (probe.kind !== 'report') throw new Error('expected a report')
  probe.report.policyHash = hashPolicy(policy)
  vi.spyOn(peerProbe, 'probePeer').mockResolvedValue(probe)
  const lines: string[] = []
  const print = (line: string): void => void lines.push(line)
  const io = { out: print, err: print, now: () => new Date(1000 * NOW) }
  const code = await status(io as never, { guest: [guest], minTolerance: 0, json: true } as never)
  return { code, text: lines.join('\n') }
}

test('without an AMD CRL, a mixed network serves only its TDX guest', async () => {
  expect((await run(SNP, [{ kind: 'amd-crl', name: 'Genoa vcek', expiresAt: NOW }])).code).toBe(0)
  expect((await run(TDX, [])).code).toBe(0)
  expect(await run(SNP, [])).toEqual({ code: 1, text: expect.stringContaining('AMD CRL') })
})

test('an operator whose URL has no TLS gets a warning', async () => {
  const { text } = await run(TDX, [])
  expect(text.match(/^warning: .*TLS/gm)).toEqual([expect.stringContaining('0x2222')])
})
