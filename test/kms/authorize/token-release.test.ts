/** What of a Confidential Space container has to be as the release says, field by field. */
import { describe, expect, it } from 'vitest'
import type { TokenContainer } from '../../../certs/tokens/claims.ts'
import { enforceTokenBinding, isTokenMethod } from '../../../kms/authorize/token.ts'
import { evaluateTokenContainer } from '../../../kms/authorize/token-release.ts'
import { startTrail } from '../../../kms/authorize/trail.ts'
import type { ReleaseDemand } from '../../../policy/types.ts'
import { refusalOf } from '../../kit/errors.ts'
import { COMMAND, IMAGE } from '../kit.ts'

type Policy = ReleaseDemand['containerPolicy']
const EMPTY: Policy = { args: [], cmdOverride: [], env: {}, envOverride: {}, restartPolicy: '' }
const demandOf = (policy: Partial<Policy> = {}, change: Partial<ReleaseDemand> = {}) => ({
  imageDigest: IMAGE,
  additionalImages: [],
  initdataSha384: [],
  minBinding: undefined,
  containerPolicy: { ...EMPTY, ...policy },
  ...change,
})
const container: TokenContainer = {
  imageDigest: IMAGE,
  imageReference: '',
  args: COMMAND,
  cmdOverride: [],
  env: new Map([['PATH', '/bin']]),
  envOverride: new Map(),
  restartPolicy: 'Always',
}

describe('a container', () => {
  it.each<[string, Partial<TokenContainer>, Partial<Policy>, string]>([
    ['as the image starts it', {}, {}, 'image'],
    ['with the arguments of the release', {}, { args: COMMAND }, 'container-policy'],
    [
      'with what the release lets whoever starts it say',
      { cmdOverride: ['a'], envOverride: new Map([['A', '1']]) },
      { cmdOverride: ['a'], envOverride: { A: '1' } },
      'container-policy',
    ],
    [
      'with a variable that the release lists',
      { env: new Map([['A', '1']]), envOverride: new Map([['A', '1']]) },
      { env: { A: '1' } },
      'image',
    ],
    ['that restarts as the release says', {}, { restartPolicy: 'Always' }, 'image'],
  ])('%s is allowed', (_name, change, policy, pinnedBy) => {
    const verdict = evaluateTokenContainer({ ...container, ...change }, demandOf(policy), false)
    expect(verdict).toEqual({ allowed: true, pinnedBy, findings: [] })
  })

  it.each<[string, Partial<TokenContainer>, Partial<Policy>]>([
    ['IMAGE_NOT_IN_RELEASE', { imageDigest: `sha256:${'22'.repeat(32)}` }, {}],
    ['ARGS_DIFFER', {}, { args: [...COMMAND, 'more'] }],
    ['CMD_OVERRIDE_DIFFERS', { cmdOverride: ['b'] }, { cmdOverride: ['a'] }],
    ['ENV_DIFFERS', {}, { env: { PATH: '/tmp' } }],
    ['ENV_DIFFERS', {}, { envOverride: { A: '1' } }],
    ['RESTART_POLICY_DIFFERS', {}, { restartPolicy: 'Never' }],
  ])('is refused with %s, whatever the operator allows', (code, change, policy) => {
    for (const lenient of [false, true])
      expect(
        evaluateTokenContainer({ ...container, ...change }, demandOf(policy), lenient),
      ).toMatchObject({ allowed: false, pinnedBy: undefined, findings: [{ code }] })
  })

  it.each<[string, Partial<TokenContainer>, Partial<Policy>]>([
    ['COMMAND_NOT_PINNED', { cmdOverride: ['sh'] }, {}],
    ['ENV_NOT_IN_RELEASE', { envOverride: new Map([['A', '1']]) }, {}],
    ['ENV_NOT_IN_RELEASE', { envOverride: new Map([['A', '1']]) }, { args: COMMAND }],
  ])('is refused with %s, unless the operator sets allow_digest_only', (code, change, policy) => {
    const judge = (lenient: boolean) =>
      evaluateTokenContainer({ ...container, ...change }, demandOf(policy), lenient)
    expect(judge(false)).toMatchObject({ allowed: false, findings: [{ code }] })
    expect(judge(true)).toMatchObject({
      allowed: true,
      pinnedBy: 'digest-only',
      findings: [{ code, severity: 'warn' }],
    })
  })
})

it.each<[string, Partial<ReleaseDemand>, string | undefined]>([
  ['nothing', { layerRoots: { other: ['ab'] }, minBinding: 'report_data' }, undefined],
  ['one initdata', { initdataSha384: ['ab'] }, 'initdata pin'],
  ['layers of its image', { layerRoots: { [IMAGE]: ['ab'] } }, 'layer roots'],
  ['an anchor at launch', { minBinding: 'launch' }, 'launch'],
])(
  'a token is refused only if it cannot prove what the release requires: %s',
  (_name, change, required) => {
    const trail = startTrail()
    const details = { binding: 'confidential-space', required }
    expect(refusalOf(() => enforceTokenBinding(trail, demandOf({}, change)))).toEqual(
      required === undefined ? 'accepted' : { code: 'BINDING_TOO_WEAK', details },
    )
    expect(trail.checks[0]?.result).toBe(required === undefined ? 'passed' : 'failed')
  },
)

it('gcp and intel are token methods, and eigenx-snp is not', () => {
  expect(['gcp', 'intel', 'eigenx-snp', ''].map(isTokenMethod)).toEqual([true, true, false, false])
})
