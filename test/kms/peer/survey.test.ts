import { describe, expect, it } from 'vitest'
import { hashPolicy, type PublishedPolicy } from '../../../kms/config/published-policy.ts'
import { learnKeysMs } from '../../../kms/epoch/driver.ts'
import { fetchPolicy } from '../../../kms/peer/policy.ts'
import { briefOf, probePeer } from '../../../kms/peer/probe.ts'
import { createSurvey, surveyOnce } from '../../../kms/peer/survey.ts'
import { roundPauseMs } from '../../../kms/start/monitor.ts'
import { SetView } from '../../../kms/telemetry/set-view.ts'
import { utf8ToBytes } from '../../../sdk/bytes.ts'
import { EigenxError } from '../../../sdk/errors.ts'
import { A, B, ENTRIES, floor, METHODS, NOW, PLATFORMS, policyOf } from '../config/policy-kit.ts'
import { REPORT } from '../telemetry/sources.ts'

const address = (index: number) => `0x${(index + 1).toString(16).padStart(40, '0')}`
const PLATFORM = { chainId: 1, contract: address(99) }
const DELEGATION = `1/${PLATFORM.contract}`
const TIMEOUT = new EigenxError('TIMEOUT', 'late', { what: 'it', afterMs: 5000 })

type Reply =
  | { status?: number; retryAfter?: number; body?: unknown; headers?: Record<string, string> }
  | 'hang'
const refusal = (detail = '') => ({
  status: 400,
  body: { type: 'urn:eigenx-tee:error:REQUEST_INVALID', detail },
})

/** `n` operators behind a fake HTTP exchange, on a clock that only the test and timeouts advance. */
function setUp(n = 4, threshold = 3) {
  const peers = Array.from({ length: n }, (_, i) => ({
    address: address(i),
    socket: `http://${i}`,
  }))
  const keyAt = (epoch: number) => ({ epoch, outputHash: `0x${epoch}`, threshold, participants: n })
  const reportOf = (index: number, changes: object = {}) => ({
    body: {
      ...{ operator: address(index), status: 'ready', reasons: [], shareHeld: true, ...keyAt(7) },
      platforms: [{ ...PLATFORM, ...keyAt(2), shareHeld: true }],
      ...changes,
    },
  })
  const world = {
    ms: 0,
    epoch: 7 as number | undefined,
    members: peers.map((peer) => peer.address),
    requests: [] as string[],
    replies: new Map<number, (path: string) => Reply>(),
    /** To POST requests, by their URLs. */
    routes: new Map<string, Reply>(),
  }
  const deps = {
    clock: () => world.ms,
    sleep: async (ms: number) => {
      world.ms += ms
    },
    probe: (peer: (typeof peers)[0], options: { withRoutes: boolean }) =>
      probePeer(peer, options, async ({ method, url, timeoutMs }) => {
        world.requests.push(url)
        const index = peers.indexOf(peer)
        const reply: Reply =
          method === 'POST'
            ? (world.routes.get(url) ?? refusal())
            : (world.replies.get(index)?.(url.slice(peer.socket.length)) ?? reportOf(index))
        if (reply !== 'hang')
          return { status: 200, ...reply, body: utf8ToBytes(JSON.stringify(reply.body ?? '')) }
        world.ms += timeoutMs
        throw TIMEOUT
      }),
  }
  const keys = () => [
    {
      key: 'master',
      active:
        world.epoch === undefined ? undefined : { ...keyAt(world.epoch), members: world.members },
    },
    { key: DELEGATION, active: { ...keyAt(2), members: world.members } },
  ]
  const survey = createSurvey(deps)
  const round = async (pauseMs = 12_000) => {
    world.ms += pauseMs
    return SetView.parse(await survey.round(peers, keys))
  }
  const tell = (index: number, changes: object) =>
    world.replies.set(index, () => reportOf(index, changes))
  const once = () => surveyOnce(peers, keys(), deps)
  return { world, peers, keyAt, reportOf, round, tell, once, deps, keys }
}

describe('members that do not count as serving', () => {
  const { reportOf } = setUp()
  const waiting = { status: 'waiting', reasons: ['the chain cannot be read'] }
  it.each<[string, Reply, string, RegExp]>([
    ['hangs', 'hang', 'unreachable', /no response within 5 s/],
    ['is a proxy’s error page', { status: 502, body: '<html>' }, 'unreachable', /status 502/],
    ['sends garbage', { body: { epoch: 'x' } }, 'unreachable', /no health report/],
    ['has the URL of another operator', reportOf(2), 'unreachable', /leads to operator/],
    ['is behind a cache', reportOf(1, { policyHash: '0x', nonce: 'old' }), 'unreachable', /cached/],
    [
      'is older, and behind a cache',
      { ...reportOf(1), headers: { age: '9' } },
      'unreachable',
      /cached/,
    ],
    ['lost its share', reportOf(1, { shareHeld: false }), 'no-share', /no share/],
    ['is not ready', { ...reportOf(1, waiting), status: 503 }, 'not-ready', /cannot be read/],
    ['refuses every pod', reportOf(1, { refusesAll: 'no image' }), 'not-ready', /no image/],
    ['has no key', reportOf(1, { epoch: null, outputHash: null }), 'other-epoch', /no active/],
    ['is on a fork', reportOf(1, { outputHash: '0xff' }), 'other-epoch', /has epoch 7/],
    [
      'sends escape sequences',
      reportOf(1, { refusesAll: '\u001b[2J'.repeat(999), version: '\n' }),
      'not-ready',
      /^refuses every pod: \ufffd.{0,150}$/,
    ],
  ])('a member does not count when it %s', async (_, reply, state, problem) => {
    const { world, round } = setUp()
    expect(await round()).toMatchObject({ state: 'ok', tolerance: 1 })
    world.replies.set(1, () => reply)
    const view = await round()
    expect(view).toMatchObject({ state: 'warning', tolerance: 0 })
    expect(view.operators[1]).toMatchObject({
      shares: { master: state },
      problem: expect.stringMatching(problem),
    })
  })

  it.each<[string, string, Reply, RegExp]>([
    ['master', '/secrets', { status: 403 }, /status 403/],
    ['master', '/secrets', { status: 400, body: 'Bad Request' }, /status 400/],
    ['master', '/secrets', 'hang', /no response/],
    ['master', '/secrets', refusal(`operator ${address(2)}`), /leads to operator/],
    [DELEGATION, '/v2/delegate', { status: 404 }, /status 404/],
  ])(
    'a member is not ready for key %s if a probe of %s yields %j',
    async (key, path, reply, problem) => {
      const { world, round } = setUp()
      world.routes.set(`http://1${path}`, reply)
      expect((await round()).operators[1]).toMatchObject({
        shares: { master: 'serving', [DELEGATION]: 'serving', [key]: 'not-ready' },
        problem: expect.stringMatching(problem),
      })
    },
  )

  it.each([
    [null, null],
    [3, '0x3'],
  ])(
    'a member with an empty store at epoch %s does not count, even right after the observer starts',
    async (epoch, outputHash) => {
      const { world, round, tell } = setUp()
      for (const index of [1, 2, 3]) tell(index, { epoch, outputHash, shareHeld: false })
      world.epoch = undefined
      await round()
      world.epoch = 7
      expect((await round(1000)).keys[0]?.serving).toBe(1)
    },
  )

  it('neither a deregistered member nor a non-member that claims a share counts', async () => {
    const { world, round } = setUp()
    world.members = [...world.members.slice(1), address(50)]
    const view = await round()
    expect(view.operators.map(({ shares }) => shares.master)).toEqual([
      ...['not-member', 'serving', 'serving', 'serving', 'unregistered'],
    ])
    expect(view.tolerance).toBe(0)
  })
})

it('the summary reports the key with the lowest tolerance', async () => {
  const { round, tell } = setUp()
  for (const index of [1, 2]) tell(index, { platforms: [] })
  const view = await round()
  expect(view.keys.map(({ tolerance }) => tolerance)).toEqual([1, -1])
  expect(view.state).toBe('critical')
  expect(view.summary).toMatch(/^BELOW THRESHOLD.*2 of 4 serve the delegation key 1\/0x/)
})

it('counts earlier releases: a full report without a version, or only /health', async () => {
  const { world, round, reportOf, keyAt } = setUp()
  world.replies.set(1, () => ({ body: { ...REPORT, operator: address(1), ...keyAt(7) } }))
  world.replies.set(2, (path) => (path.startsWith('/health?brief') ? reportOf(2) : { status: 404 }))
  const view = await round()
  expect(view.keys[0]?.serving).toBe(4)
  expect(view.operators[1]).toMatchObject({ version: null, reachable: true })
})

it('ignores one lost connection, and load shedding for up to 30 s', async () => {
  const { world, round, reportOf } = setUp()
  await round()
  const replies: Reply[] = ['hang']
  world.replies.set(1, () => replies.pop() ?? reportOf(1))
  world.replies.set(2, () => ({ status: 503, retryAfter: 1 }))
  expect((await round()).tolerance).toBe(1)
  expect((await round(20_000)).operators[2]?.problem).toMatch(/overloaded/)
})

describe('while an epoch activates', () => {
  it.each([
    ['the peers are first', 7, [8, 8, 8, 7]],
    ['we are first', 8, [8, 7, 7, 7]],
    ['the set is split in half', 7, [7, 7, 8, 8]],
  ])('there is no alarm when %s', async (_, own, epochs) => {
    const { world, round, tell, keyAt } = setUp()
    await round()
    world.epoch = own
    for (const [index, epoch] of epochs.entries()) tell(index, keyAt(epoch))
    expect([(await round()).tolerance, (await round()).tolerance]).toEqual([1, 1])
  })

  it('a newcomer counts before it has switched, and a member that was down does not', async () => {
    const { world, round, tell, keyAt } = setUp()
    const all = world.members
    world.members = all.slice(0, 3)
    tell(2, { shareHeld: false })
    tell(3, { shareHeld: false, status: 'waiting' })
    await round()
    Object.assign(world, { epoch: 8, members: all })
    for (const index of [0, 1]) tell(index, keyAt(8))
    const states = (await round()).operators.map(({ shares }) => shares.master)
    expect(states).toEqual(['serving', 'serving', 'other-epoch', 'activating'])
  })

  it('a member that stays behind stops counting, also for a command', async () => {
    const { round, tell, keyAt, once } = setUp()
    tell(1, keyAt(6))
    const seen = [await round(), await round(), await round(), await round()]
    expect(seen.map(({ tolerance }) => tolerance)).toEqual([1, 1, 0, 0])
    expect((await once()).operators[1]?.shares.master).toBe('other-epoch')
  })
})

it('takes the epoch from most operators if the observer has none, but never from a few', async () => {
  const { world, round, tell, keyAt } = setUp()
  world.epoch = undefined
  expect((await round()).keys[0]).toMatchObject({ epoch: 7, tolerance: 1 })
  for (const index of [0, 1]) world.replies.set(index, () => 'hang')
  for (const index of [2, 3]) tell(index, { ...keyAt(9), threshold: 1 })
  expect(await round()).toMatchObject({ state: 'unknown', tolerance: null })
})

it.each([4, 30, 64])('finds a hung peer among %i in a minute, at a bounded rate', async (n) => {
  const { world, round } = setUp(n)
  await round(0)
  const pauseMs = roundPauseMs(6000, n)
  // A health report and two key routes for each.
  expect(world.requests).toHaveLength(3 * n)
  expect(n / (pauseMs / 1000)).toBeLessThan(n <= 30 ? 1.01 : 2.2)
  world.replies.set(1, () => 'hang')
  expect((await round(pauseMs)).keys[0]?.serving).toBe(n - 1)
  expect(world.ms).toBeLessThan(60_000)
})

it('keeps the brief report small, whatever the size of the set', () => {
  const members = Array.from({ length: 64 }, (_, index) => address(index))
  expect(JSON.stringify(briefOf({ ...REPORT, members, dealers: members })).length).toBeLessThan(400)
})

describe('the tolerance of a guest', () => {
  /** `undefined` is an older operator. */
  async function survey(
    file: string,
    texts: (string | undefined)[],
    isNetworkFile = true,
    isReadable = true,
  ) {
    const { world, peers, keys, deps, reportOf } = setUp()
    const policies = texts.map((text) => (text === undefined ? undefined : policyOf(text)))
    for (const [index, policy] of policies.entries())
      world.replies.set(index, (path) =>
        reportOf(index, { policyHash: policy && hashPolicy(policy), nonce: path.split('=')[1] }),
      )
    const policy = policyOf(file)
    const view = await surveyOnce(peers, keys(), {
      ...deps,
      now: () => 1000 * NOW,
      reference: () => ({ policy, hash: hashPolicy(policy), isNetworkFile }),
      readPolicy: async (peer) =>
        isReadable ? policies[peers.findIndex((one) => one.address === peer.address)] : undefined,
    })
    return [SetView.parse(view).tolerance, ...(view.guests ?? []).map(({ serving }) => serving)]
  }
  const raised = (level: number) => `[attestation]\nminimum_tcb.Genoa.snp = ${level}\n${A}`
  const [dated, inGrace] = [A + floor('2026-12-01'), A + floor('2026-12-01', 90)]

  it.each(PLATFORMS)('is below the threshold if the lists for %s are split', async (name) => {
    const [a, b] = [METHODS[name] + ENTRIES[name]('a'), METHODS[name] + ENTRIES[name]('b')]
    expect(await survey(a + ENTRIES[name]('b'), [a, a, b, b])).toEqual([-1, 2, 2])
  })

  it.each([
    ['a guest that is being introduced', A + B, [A + B, A, A, A], [1, 4, 1]],
    ['one that has just reached the threshold', A + B, [A + B, A + B, A + B, A], [0, 4, 3]],
    ['one that two have retired', A, [A, A, ...Array(2).fill(`${A}until = "2020-01-01"`)], [-1, 2]],
    ['older operators', A, [B, undefined, undefined, undefined], [0, 3]],
    ['a floor that two have raised', A, [A, A, raised(9), raised(9)], [-1, 2]],
    ['floors at two heights', A, [raised(5), raised(5), raised(9), raised(9)], [-1, 2]],
    ['a floor that all have raised', A, Array(4).fill(raised(9)), [1, 4]],
    ['a floor that two have not applied yet', raised(9), [A, A, raised(9), raised(9)], [1, 4]],
    ['a floor that all but one have raised', A, [A, ...Array(3).fill(raised(9))], [1, 4]],
    ['a new floor at its first operator', raised(9), [A, A, A, raised(9)], [1, 4]],
    ['a dated floor at two', A, [A, A, dated, dated], [-1, 2]],
    ['the same in its grace period', A, [A, A, inGrace, inGrace], [1, 4]],
  ])('computes the tolerance for %s', async (_, file, texts, expected) => {
    expect(await survey(file, texts)).toEqual(expected)
  })

  it('counts TDX floors only for TDX guests', async () => {
    const both = (line: string) =>
      `[attestation]\nmethods = ["eigenx-snp", "eigenx-tdx"]\n${line}\n${A}${ENTRIES.tdx('a')}`
    const [usual, strict] = [both(''), both('tdx.minimum_evaluation_number = 20')]
    expect(await survey(usual, [usual, usual, strict, strict])).toEqual([1, 4, 2])
  })

  it('the tolerance does not depend on the observer’s own TCB floor', async () => {
    for (const own of [A, raised(9)]) {
      expect(await survey(own, [A, A, raised(9), raised(9)], false)).toEqual([0, 3])
      expect(await survey(own, [A, raised(9), raised(9), raised(9)], false)).toEqual([1, 4])
    }
  })

  it('an operator with a different, unreadable policy is not assumed to serve the guest', async () => {
    expect(await survey(A, [A, A, B, B], true, false)).toEqual([-1, 2])
    expect(await survey(A, [A, A, B, B], false, false)).toEqual([0, 3])
  })

  it('applies the lists of RTMRs, and the PCRs that an entry implies', async () => {
    const tdx = `${METHODS.tdx}tdx.rtmr1 = ["${'a'.repeat(96)}"]\n${ENTRIES.tdx('a')}${ENTRIES.tdx('b')}`
    expect(await survey(tdx, Array(4).fill(tdx))).toEqual([1, 4, 0])
    for (const [name, register] of [
      ['aws', `pcr12 = "${'c'.repeat(96)}"`],
      ['azure', `pcr13 = "${'c'.repeat(64)}"`],
    ] as const) {
      const own = METHODS[name] + ENTRIES[name]('b')
      expect(await survey(own + register, Array(4).fill(own))).toEqual([-3, 0])
    }
  })

  it('takes a policy only from its operator, and only in the known form', async () => {
    const policy: PublishedPolicy = policyOf(A)
    const read = (changes: object) =>
      fetchPolicy({ address: address(0), socket: 'http://0' }, undefined, async () => ({
        status: 200,
        body: utf8ToBytes(JSON.stringify({ operator: address(0), ...policy, ...changes })),
      }))
    expect(await read({})).toEqual(policy)
    for (const changes of [
      { operator: address(1) },
      { settings: { '\u001b': 1 } },
      { guests: [1] },
    ])
      expect(await read(changes)).toBeUndefined()
  })
})

it('probes the key routes of a large set in turns, and a blocked one in every round', async () => {
  const { world, round } = setUp(30, 20)
  await round()
  const servingAfter = async () => {
    world.requests.length = 0
    return (await round()).keys[0]?.serving
  }
  expect(await servingAfter()).toBe(30)
  expect(world.requests.filter((url) => url.endsWith('/secrets'))).toHaveLength(8)
  world.routes.set('http://1/secrets', { status: 403 })
  const serving = []
  for (let i = 0; i < 6; i++) serving.push(await servingAfter())
  expect(serving).toEqual([30, 30, 30, 29, 29, 29])
  world.routes.clear()
  expect(await servingAfter()).toBe(30)
})

it('polls the encryption keys less often in a large set, and at least once a minute', () => {
  expect([0, 10, 11, 30, 128].map(learnKeysMs)).toEqual([15_000, 15_000, 30_000, 60_000, 60_000])
})
