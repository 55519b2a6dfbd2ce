/** The token methods from request to response, including replay protection. */
import { beforeAll, expect, it } from 'vitest'
import { parseJwks, type TokenKey } from '../../../certs/tokens/jwks.ts'
import type { ChainQueries, TokenDeps } from '../../../kms/authorize/types.ts'
import { createTokenUses } from '../../../kms/tokens/uses.ts'
import { toBase64 } from '../../../sdk/bytes.ts'
import type { Release } from '../../../sdk/chain/types.ts'
import { EigenxError } from '../../../sdk/errors.ts'
import { createMemoryMedium, openMemoryStore } from '../../kit/memory-store.ts'
import {
  changed,
  type IssuerKey,
  type Json,
  makeClaims,
  makeIssuerKey,
  makeJwks,
  PROJECT,
  signToken,
  TOKEN_IMAGE,
} from '../../kit/token-issuer.ts'
import { APP, FRESH_BLOCK, makeRelease, makeRsa, TEST_TIME } from '../kit.ts'
import { honestChain, makeWorld, PROBLEM, post, WIDE_LIMITS } from '../world.ts'

const rsa = makeRsa()
let issuer: IssuerKey
let keys: readonly TokenKey[]

beforeAll(async () => {
  issuer = makeIssuerKey('google')
  keys = await parseJwks(makeJwks(issuer))
})

type Setup = {
  provider?: 'gcp' | 'intel'
  release?: Partial<Release>
  /** Of the token, as paths. */
  claims?: [path: string, value: Json][]
  body?: Record<string, unknown>
  tokens?: Partial<TokenDeps>
  isReady?: boolean
}

/** One token, which is presented as often as there are chains. */
async function ask(setup: Setup, ...chains: Partial<ChainQueries>[]) {
  const { provider = 'gcp' } = setup
  const missed: string[] = []
  const uses = createTokenUses(openMemoryStore(createMemoryMedium()))
  const tokens: TokenDeps = {
    keys: () => keys,
    missed: (name) => void missed.push(name),
    uses,
    ...setup.tokens,
  }
  const honest = makeClaims({ provider, appId: APP, rsaPem: rsa.pem, now: TEST_TIME })
  const claims = (setup.claims ?? []).reduce(
    (all, [path, value]) => changed(all, path, value),
    honest,
  )
  const token = await signToken(issuer, claims)
  const answers: unknown[] = []
  for (const chain of chains.length === 0 ? [{}] : chains) {
    const release = makeRelease({ imageDigest: TOKEN_IMAGE, ...setup.release })
    const world = await makeWorld({
      anchors: new Map(),
      toml: `${WIDE_LIMITS}\n[attestation]\nmethods = ["gcp", "intel"]
gcp.project_id = "${PROJECT}"
intel.project_id = "${PROJECT}"`,
      ...(setup.isReady === false ? {} : { tokens }),
      chain: { ...honestChain(release), ...chain },
    })
    const body = {
      ...{ app_id: APP, attestation_method: provider, attestation: toBase64(token) },
      ...{ rsa_pubkey_tmp: toBase64(rsa.pem), attestation_time: 0, ...setup.body },
    }
    const answer = await post(world, '/secrets', body, PROBLEM)
    const { code, marks }: Record<string, unknown> = await answer.json()
    answers.push(code ?? marks)
  }
  return { answers, missed }
}

const MARKS = ['confidential-space']
const demanding = (publicEnv: Release['publicEnv']): Setup => ({ release: { publicEnv } })

it.each<[string, Setup, unknown]>([
  ['from Google', {}, MARKS],
  ['from Intel', { provider: 'intel' }, MARKS],
  [
    'of another image',
    { release: { imageDigest: `sha256:${'22'.repeat(32)}` } },
    'RELEASE_MISMATCH',
  ],
  [
    'with a variable that the release does not list',
    { claims: [['submods.container.env_override', { MODE: 'x' }]] },
    'POLICY_TOO_PERMISSIVE',
  ],
  [
    'that has to name initdata',
    demanding({ EIGENX_TEE_MIN_BINDING: 'launch' }),
    'BINDING_TOO_WEAK',
  ],
  [
    'of a method that the release leaves out',
    demanding({ EIGENX_TEE_METHODS: 'intel' }),
    'EVIDENCE_NOT_ALLOWED',
  ],
  [
    'whose mark the release refuses',
    demanding({ EIGENX_TEE_REFUSE_MARKS: 'confidential-space' }),
    'EVIDENCE_NOT_ALLOWED',
  ],
  [
    'that does not tell the status of its platform',
    { claims: [['tdx', {}]], ...demanding({ EIGENX_TEE_TDX_STATUSES: 'UpToDate' }) },
    'EVIDENCE_NOT_ALLOWED',
  ],
  [
    'that tells another status than the release allows',
    {
      claims: [['tdx.gcp_attester_tcb_status', 'OutOfDate']],
      ...demanding({ EIGENX_TEE_TDX_STATUSES: 'UpToDate' }),
    },
    'EVIDENCE_NOT_ALLOWED',
  ],
  [
    'that says of its platform what those without a status have',
    {
      claims: [['tdx.gcp_attester_tcb_status', 'none']],
      ...demanding({ EIGENX_TEE_TDX_STATUSES: 'UpToDate' }),
    },
    'EVIDENCE_NOT_ALLOWED',
  ],
  ['of Google that tells it', demanding({ EIGENX_TEE_TDX_STATUSES: 'UpToDate' }), MARKS],
  [
    'of Google that tells it in a list, as documented',
    {
      claims: [['tdx', [{ gcp_attester_tcb_status: 'UpToDate' }]]],
      ...demanding({ EIGENX_TEE_TDX_STATUSES: 'UpToDate' }),
    },
    MARKS,
  ],
  [
    'that tells two',
    {
      claims: [
        ['tdx', [{ gcp_attester_tcb_status: 'UpToDate' }, { gcp_attester_tcb_status: 'Revoked' }]],
      ],
    },
    'EVIDENCE_MALFORMED',
  ],
  [
    'of Intel that tells it',
    { provider: 'intel', ...demanding({ EIGENX_TEE_TDX_STATUSES: 'UpToDate' }) },
    MARKS,
  ],
  ['that nobody can verify yet', { isReady: false }, 'METHOD_NOT_READY'],
  [
    'for another binding',
    { body: { report_data_version: 2, freshness_block: FRESH_BLOCK } },
    'REPORT_DATA_MISMATCH',
  ],
])('a token %s', async (_name, setup, expected) => {
  expect((await ask(setup)).answers).toEqual([expected])
})

it('a token is spent by a grant or by its pod’s fault, and by no other failure', async () => {
  const down = {
    decideApp: () => Promise.reject(new EigenxError('METHOD_NOT_READY', '', { method: '' })),
  }
  expect((await ask({}, down, down, {}, {})).answers).toEqual([
    'METHOD_NOT_READY',
    'METHOD_NOT_READY',
    MARKS,
    'EVIDENCE_REPLAYED',
  ])
  const weak = demanding({ EIGENX_TEE_MIN_BINDING: 'launch' })
  expect((await ask(weak, {}, {})).answers).toEqual(['BINDING_TOO_WEAK', 'EVIDENCE_REPLAYED'])
})

it('only an unknown signing key triggers a JWKS poll', async () => {
  expect(await ask({ tokens: { keys: () => [] } })).toEqual({
    answers: ['EVIDENCE_INVALID'],
    missed: ['gcp'],
  })
  const foreign = await ask({ claims: [['iss', 'https://issuer.invalid']] })
  expect(foreign).toEqual({ answers: [expect.stringMatching(/^EVIDENCE_/)], missed: [] })
})
