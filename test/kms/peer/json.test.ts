import { expect, it } from 'vitest'
import { fetchPolicy } from '../../../kms/peer/policy.ts'
import { probePeer } from '../../../kms/peer/probe.ts'

const PEER = { address: `0x${'11'.repeat(20)}`, socket: 'https://kms.example' }
const KEY = { epoch: 1, outputHash: '0x', threshold: 3, participants: 4, shareHeld: true }
const POLICY = { methods: [], guests: [], settings: {} }

it.each([
  [4000, 'report', POLICY],
  [19_000, 'failed', POLICY],
  [20_000, 'failed', undefined],
])(
  'the limits of a peer’s report and policy, with %i further values',
  async (count, kind, policy) => {
    const more = Array(count).fill(0)
    const json = { ...KEY, ...POLICY, operator: PEER.address, status: 'ready', more }
    const exchange = async () => ({ status: 200, body: Buffer.from(JSON.stringify(json)) })
    expect(await probePeer(PEER, { withRoutes: false }, exchange)).toMatchObject({ kind })
    expect(await fetchPolicy(PEER, undefined, exchange)).toEqual(policy)
  },
)
