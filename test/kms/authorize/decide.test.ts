/** A decision runs every check: each case makes one of them fail for a valid pod. */
import { expect, it } from 'vitest'
import type { ChainQueries } from '../../../kms/authorize/types.ts'
import { EigenxError } from '../../../sdk/errors.ts'
import { authorityOf } from '../../kit/snp-authority.ts'
import {
  container,
  makeBody,
  makeInitdata,
  makePolicy,
  makeRelease,
  makeRsa,
  type PodOptions,
} from '../kit.ts'
import { honestChain, KNOWN_IMAGE, makeWorld, PROBLEM, post, WIDE_LIMITS } from '../world.ts'

const rsa = makeRsa()
const stale = async () => {
  throw new EigenxError('METHOD_NOT_READY', 'asked about the block', { method: '' })
}

it.each<[string, Record<string, string>, Partial<PodOptions>, object, unknown]>([
  ['a release without environment', {}, {}, {}, ''],
  ['a release with one', { B: '<', A: '1' }, {}, {}, '{"A":"1","B":"\\u003c"}'],
  ['a block that may be old', {}, {}, { requireFresh: stale }, 'METHOD_NOT_READY'],
  ['no block', {}, { reportDataVersion: 1 }, { requireFresh: stale }, ''],
  ['initdata that only the pod vouches for', {}, { anchored: false }, {}, 'BINDING_TOO_WEAK'],
])(
  'returns the expected public environment or error for %s',
  async (_name, publicEnv, pod, chain, expected) => {
    const world = await makeWorld({
      toml: `${WIDE_LIMITS}\n[attestation]\nallow_self_asserted_initdata = true\n${KNOWN_IMAGE}`,
      chain: { ...honestChain(makeRelease({ publicEnv })), ...chain },
    })
    const body = await makeBody(await authorityOf(), { rsa, ...pod })
    const answer = await post(world, '/secrets', body, PROBLEM)
    const { code, public_env }: Record<string, unknown> = await answer.json()
    expect(code ?? public_env).toBe(expected)
  },
)

it('a pod of the previous release gets that release’s environment, and a mark', async () => {
  const other = makeRelease({ imageDigest: `sha256:${'22'.repeat(32)}`, publicEnv: { A: 'new' } })
  const honest = honestChain(other)
  const previous = async () => makeRelease({ publicEnv: { A: 'old' } })
  const ask = async (chain: ChainQueries) => {
    const world = await makeWorld({ toml: WIDE_LIMITS, chain })
    return await (
      await post(world, '/secrets', await makeBody(await authorityOf(), { rsa }), PROBLEM)
    ).json()
  }
  expect(await ask(honest)).toMatchObject({ code: 'RELEASE_MISMATCH' })
  const decideApp: ChainQueries['decideApp'] = async (app) => ({
    ...(await honest.decideApp(app)),
    previous,
  })
  expect(await ask({ ...honest, decideApp })).toMatchObject({
    public_env: '{"A":"old"}',
    marks: ['previous-release'],
  })
})

it('a cached policy verdict applies only to its own initdata and release', async () => {
  let release = makeRelease()
  const honest = honestChain()
  const decideApp: ChainQueries['decideApp'] = async (app) => ({
    ...(await honest.decideApp(app)),
    release,
  })
  const world = await makeWorld({ toml: WIDE_LIMITS, chain: { decideApp } })
  const ask = async (pod: Partial<PodOptions> = {}) => {
    const body = await makeBody(world.authority, { rsa, ...pod })
    const { code }: Record<string, unknown> = await (
      await post(world, '/secrets', body, PROBLEM)
    ).json()
    return code
  }
  const shell = makePolicy({ containers: [container({ args: ['/bin/sh'] })] })
  expect([await ask(), await ask()]).toEqual([undefined, undefined])
  expect(await ask({ initdata: makeInitdata(shell) })).toBe('POLICY_TOO_PERMISSIVE')
  release = makeRelease({ imageDigest: `sha256:${'22'.repeat(32)}` })
  expect(await ask()).toBe('RELEASE_MISMATCH')
  release = makeRelease({ publicEnv: { EIGENX_TEE_METHODS: 'eigenx-tdx' } })
  expect(await ask()).toBe('EVIDENCE_NOT_ALLOWED')
})
