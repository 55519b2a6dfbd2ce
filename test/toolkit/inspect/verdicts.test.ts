/** Apps that must not be "Verified", each for one reason. model.long.test.ts combines such reasons. */
import { describe, expect, test } from 'vitest'
import { reviewAccess, reviewOverrides } from '../../../toolkit/assessment/container.ts'
import { findOtherIdentity } from '../../../toolkit/assessment/identity.ts'
import type { Container } from '../../../toolkit/assessment/policy-data.ts'
import { isNameOfData, parseVariable, powerOf } from '../../../toolkit/assessment/variables.ts'
import { DISCLOSURE } from '../../../toolkit/chain/release-info.ts'
import { evaluateApp } from '../../../toolkit/inspect/inspect.ts'
import type { LiveResult } from '../../../toolkit/inspect/live-rows.ts'
import { type AppFacts, toWorkload } from '../../../toolkit/inspect/releases.ts'
import { APP_ID } from '../../helper/kit.ts'
import { configOf } from '../release/kit.ts'
import { appOf, digestOf, type Env, envOf, setOf } from './kit.ts'
import { createSigstore, REPOSITORY } from './sigstore-kit.ts'
import { FEATURES, IMAGE, workloadOf } from './workloads.ts'

const { root, attest } = await createSigstore()
/** Image 2 is from a fork, and image 3 has no provenance. */
const bundles = [await attest(digestOf(1)), await attest(digestOf(2), { 12: `${REPOSITORY}2` })]
const documents = [
  workloadOf({}),
  workloadOf({}, 2),
  workloadOf({}, 3),
  workloadOf({ ...FEATURES['another command'] }),
  workloadOf({ ...FEATURES['a ConfigMap'] }),
  workloadOf({ files: { 'eigenx.toml': `mnemonic = "imported"\n${configOf(APP_ID)}` } }),
]
const given = documents.map((one) => toWorkload(one))
const [CLEAN = {}, FORK = {}, UNATTESTED = {}, COMMAND = {}, FILES = {}, IMPORTED = {}] =
  documents.map((one) => envOf(one, { [DISCLOSURE]: undefined }))
const rotated = (env: Env, generations = '1') => ({
  ...env,
  EIGENX_TEE_KEY_GENERATIONS: generations,
})
const factsOf = (history: Env[], pending?: Env) =>
  appOf(history, { given, ...(pending && { pending }) })

async function judge(facts: AppFacts, options = {}, live: Partial<LiveResult> = {}) {
  const input = { bundles, sigstoreRoot: root, readImageConfig: async () => IMAGE, ...options }
  const { rows, reviews = [] } = await evaluateApp(input, setOf(), facts, { rows: [], ...live })
  const open = rows.filter(({ result }) => result !== 'passed')
  const names = open.map(({ name, required }) => (required ? `${name}!` : name))
  return { open: names.join(' '), reviews }
}

describe('the rows that do not pass (! if that sets the exit code)', () => {
  const WITH_REPO = { repositories: [REPOSITORY] }
  const serving = (facts: AppFacts) => ({ ...facts, served: facts.releases.toReversed() })
  const reviving = (facts: AppFacts) => ({
    ...facts,
    kept: { release: facts.releases[0], until: 0 },
  })
  const cancelled = (facts: AppFacts) => ({
    ...facts,
    releases: facts.releases.map((one, at) => (at === 0 ? { ...one, wasCurrent: false } : one)),
  })

  test.each<[string, string, AppFacts, object?, Partial<LiveResult>?]>([
    ['an honest app', '', factsOf([CLEAN], CLEAN), WITH_REPO],
    ['other code that never had the key', '', cancelled(factsOf([UNATTESTED, CLEAN]))],
    ['other code before a rotation', '', factsOf([UNATTESTED, rotated(CLEAN)])],
    ['an earlier image without provenance', 'Source', factsOf([UNATTESTED, CLEAN])],
    ['an earlier image of a fork', 'Source', factsOf([FORK, CLEAN])],
    ['the same with --repo', 'Source!', factsOf([FORK, CLEAN]), WITH_REPO],
    [
      'a fork that --repo names',
      '',
      factsOf([FORK, CLEAN]),
      { repositories: [REPOSITORY, `${REPOSITORY}2`] },
    ],
    ['a pending image without provenance', 'Source', factsOf([CLEAN], rotated(UNATTESTED))],
    ['a pending return to an exposed key', 'Source', factsOf([UNATTESTED, rotated(CLEAN)], CLEAN)],
    [
      'a live pod with an exposed key',
      'Source',
      factsOf([UNATTESTED, rotated(CLEAN)]),
      {},
      { generation: 0 },
    ],
    ['an omitted release', 'Source History!', { ...factsOf([CLEAN]), completeness: 'gaps' }],
    [
      'an undisclosed release',
      'Source History',
      appOf([COMMAND, CLEAN], { given: given.slice(0, 1) }),
    ],
    ['another command', 'Release History', factsOf([COMMAND])],
    ['the same with --repo', 'Release! History!', factsOf([COMMAND]), WITH_REPO],
    ['earlier files of the host', 'Source! History!', factsOf([FILES, CLEAN]), WITH_REPO],
    ['an imported wallet', 'Release!', factsOf([IMPORTED]), WITH_REPO],
    ['a pending one', 'Pending!', factsOf([CLEAN], IMPORTED), WITH_REPO],
    ['an earlier one', '', factsOf([IMPORTED, CLEAN]), WITH_REPO],
    [
      'a current command that is not served yet',
      'Release History',
      { ...factsOf([COMMAND]), served: [] },
    ],
    ['an earlier command', 'History', factsOf([COMMAND, CLEAN])],
    ['one that is still served', 'Release History', serving(factsOf([COMMAND, rotated(CLEAN)]))],
    ['a pending command', 'Pending!', factsOf([CLEAN], COMMAND), WITH_REPO],
    [
      'one that becomes valid again',
      'Pending',
      reviving(cancelled(factsOf([COMMAND, CLEAN], CLEAN))),
    ],
    [
      'an image that cannot be read',
      'Release History',
      factsOf([CLEAN]),
      { readImageConfig: async () => undefined },
    ],
  ])('%s: %s', async (_, open, ...args) => {
    expect((await judge(...args)).open).toBe(open)
  })

  test('a review is accepted only by its own hash', async () => {
    const facts = factsOf([COMMAND, COMMAND])
    const { open, reviews } = await judge(facts, { accepted: ['0'.repeat(64)] })
    expect([open, reviews]).toMatchObject([
      'Release History',
      [{ releases: ['0', '1'], isAccepted: false }],
    ])
    const accepted = reviews.map(({ hash }) => hash)
    expect(await judge(facts, { ...WITH_REPO, accepted })).toMatchObject({
      open: '',
      reviews: [{ isAccepted: true }],
    })
  })
})

describe('a container', () => {
  const { containers, config } = toWorkload(documents[0] ?? expect.unreachable())
  const plain = (changes: Partial<Container>): Container => ({
    ...Object(containers[0]),
    ...changes,
  })
  const pod = { enforcesShapes: true, volumePaths: [] }

  test('a change of image, arguments, working directory or exec commands changes the review hash', () => {
    const exec = [['/probe']]
    const changes = [
      {},
      { image: `other/app@${digestOf(1)}` },
      { args: ['x'] },
      { cwd: '/tmp' },
      { exec: [['/other']] },
    ]
    const hashes = changes.map((one) => reviewAccess(plain({ exec, ...one }), pod)?.hash)
    expect(new Set(hashes).size).toBe(changes.length)
  })

  test.each([
    '/bin',
    '/sbin',
    '/lib',
    '/lib64',
    '/etc/ssl',
    '/usr/local',
    '/opt/site-packages',
    '/plugins',
  ])('a persistent volume at %s is flagged as a volume over code', (path) => {
    const container = plain({ env: ['NODE_PATH=/other:/plugins/a', 'HOME=/data'] })
    const review = reviewAccess(container, { ...pod, volumePaths: [path, '/data'] })
    expect(review?.lines.slice(3)).toEqual([['volume over code', path]])
  })

  test('a container needs a review if the host fills in a part of the image’s own settings', () => {
    const boot_values = { X: 'label' }
    const env = IMAGE.env.map((one) => one.replace('--no-warnings', '$(X)'))
    const args = ['node', '$(X)']
    expect(reviewOverrides(plain({ boot_values, env }), { ...IMAGE, env })).toBeDefined()
    expect(reviewOverrides(plain({ boot_values, args }), { ...IMAGE, cmd: args })).toBeDefined()
  })

  test('a container needs a review for a variable whose shape its rule set does not enforce', () => {
    const container = plain({ open_env: ['POD_NAME'], env_shapes: { POD_NAME: 'label' } })
    expect(reviewAccess(container, pod)).toBeUndefined()
    expect(reviewAccess(container, { ...pod, enforcesShapes: false })).toBeDefined()
  })

  test('the identity check fails for another AVS, and for a stack id', () => {
    const own = config ?? expect.unreachable()
    const { avs = '', operatorSetId = 0, masterPublicKey } = own.operators
    const expected = { app: APP_ID, chainId: 31337, avs, operatorSetId, masterPublicKey }
    expect(findOtherIdentity(own, expected)).toBeUndefined()
    expect(findOtherIdentity(own, { ...expected, avs: `0x${'00'.repeat(20)}` })?.result).toBe(
      'failed',
    )
    expect(findOtherIdentity({ ...own, isStack: true }, expected)?.result).toBe('failed')
  })
})

test('the owner cannot hide code in a sealed variable by its spelling', () => {
  const loaders =
    'PATH SHELL PS4 PGOPTIONS RUBYOPT NODE_TLS_X REQUESTS_CA_BUNDLE ld_preload PHP_TOKEN_X'
  for (const name of [...loaders.split(' '), ' PATH', 'LD_PRELOAD=_TOKEN'])
    expect(powerOf(name), name).toBe('loads')
  const ofFrameworks =
    'FLASK_APP flask_run_cert DJANGO_SETTINGS_MODULE GIT_SSH_COMMAND GIT_CONFIG_KEY_0 GUNICORN_CMD_ARGS PIP_INDEX_URL'
  for (const name of ofFrameworks.split(' ')) expect(powerOf(name), name).toBe('loads')
  for (const name of 'FLASK_MAIL_SERVER DJANGO_DB_HOST GIT_REPO_URL LD_SDK_KEY BUNDLE_ID'.split(
    ' ',
  ))
    expect(powerOf(name), name).toBe('prefix')
  const suspects = 'X_PRELOAD X_STARTUP X_LIB_DIR X_HOOK_URL CMD_ID X_EVAL_KEY'
  for (const name of [...suspects.split(' '), 'A B_TOKEN'])
    expect(powerOf(name), name).toBe('may load')
  expect(['DB_URL', 'TOKEN_X', 'URL_X', 'MONKEY', 'X_HOOK_URL'].filter(isNameOfData)).toEqual([
    'DB_URL',
  ])
  const values = ['sealed.x', ' \u0085sealed.x', 'unsealed.x']
  expect(values.map((one) => parseVariable(`A=${one}`).isSealed)).toEqual([true, true, false])
})
