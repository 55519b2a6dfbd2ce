import { privateKeyToAddress } from 'viem/accounts'
import { describe, expect, it } from 'vitest'
import { parseJwks } from '../../../certs/tokens/jwks.ts'
import type { ChainQueries } from '../../../kms/authorize/types.ts'
import { createTokenUses } from '../../../kms/tokens/uses.ts'
import { parseInitdata } from '../../../policy/initdata/parse.ts'
import { bytesToHex, lowerHex, toBase64, toHex } from '../../../sdk/bytes.ts'
import type { Release } from '../../../sdk/chain/types.ts'
import { partialSign } from '../../../sdk/crypto/bls.ts'
import { createMemoryMedium, openMemoryStore } from '../../kit/memory-store.ts'
import { authorityOf } from '../../kit/snp-authority.ts'
import {
  makeClaims,
  makeIssuerKey,
  makeJwks,
  PROJECT,
  signToken,
  TOKEN_IMAGE,
} from '../../kit/token-issuer.ts'
import {
  APP,
  makeBody,
  makeInitdata,
  makeRelease,
  makeRsa,
  openPartial,
  type PodOptions,
  signedByOwner,
  TEST_TIME,
} from '../kit.ts'
import {
  honestChain,
  KNOWN_IMAGE,
  makeWorld,
  PROBLEM,
  post,
  WIDE_LIMITS,
  type World,
} from '../world.ts'

const rsa = makeRsa()
const podListing = (list?: string) =>
  makeInitdata(undefined, { 'eigenx.toml': list === undefined ? '' : `key_generations = ${list}` })
const OLD = podListing()
const NEW = podListing('[1, 0]')

function releaseOf(pin: string | undefined, pods: Uint8Array[], more = {}): Release {
  const hashes = pods.map((pod) => bytesToHex(parseInitdata(pod).sha384)).join()
  return makeRelease({
    encryptedEnv: `sealed to ${pin}`,
    publicEnv: {
      ...(pods.length > 0 && { EIGENX_TEE_INITDATA_SHA384: hashes }),
      ...(pin !== undefined && { EIGENX_TEE_KEY_GENERATIONS: pin }),
      ...more,
    },
  })
}

function worldOf(release: Release, previous?: Release): Promise<World> {
  const honest = honestChain(release)
  const decideApp: ChainQueries['decideApp'] = async (app) => ({
    ...(await honest.decideApp(app)),
    previous: async () => previous,
  })
  return makeWorld({
    toml: `${WIDE_LIMITS}\n[routes]\napp_sign = true\n[attestation]\nallow_self_asserted_initdata = true\n${KNOWN_IMAGE}`,
    chain: { decideApp },
  })
}

const partialOf = (world: World, generation: number) =>
  bytesToHex(partialSign(world.sharing.shares.get(world.operator) ?? 0n, APP, generation))

/** The code of a refusal, or the generations whose partial keys came, and the sealed environment. */
async function ask(world: World, initdata: Uint8Array, pod: Partial<PodOptions> = {}, more = {}) {
  const body = await makeBody(await authorityOf(), { rsa, initdata, ...pod })
  const answer = await (await post(world, '/secrets', { ...body, ...more }, PROBLEM)).json()
  if (answer.code !== undefined) return answer.code
  const generations = [answer.encrypted_partial_sig, ...(answer.other_partial_sigs ?? [])]
    .map((sig) => bytesToHex(openPartial(rsa, { encrypted_partial_sig: sig })))
    .map((partial) => [0, 1, 2, 7].find((generation) => partialOf(world, generation) === partial))
  return [generations, answer.encrypted_env]
}

it.each([[[1, 0]], [[0, 1]], [[7]], [[0]], [[7, 2, 0, 1]]])(
  'a pod gets the key generations %j in order',
  async (list) => {
    const pod = podListing(JSON.stringify(list))
    expect(await ask(await worldOf(releaseOf(list.join(), [pod])), pod)).toEqual([
      list,
      `sealed to ${list}`,
    ])
  },
)

describe('a pod from before the rotation', () => {
  it.each([
    ['whose initdata is not pinned', [NEW]],
    ['whose initdata is still pinned', [NEW, OLD]],
  ])('%s gets only its own release, while that has a window', async (_, pods) => {
    const rotated = releaseOf('1,0', pods)
    expect(await ask(await worldOf(rotated), OLD)).toBe('RELEASE_MISMATCH')
    const world = await worldOf(rotated, releaseOf(undefined, [OLD]))
    expect(await ask(world, OLD)).toEqual([[0], 'sealed to undefined'])
  })
})

it.each<[string, string | undefined, string]>([
  ['a generation that the release does not pin', undefined, '[1, 0]'],
  ['another order', '1,0', '[0, 1]'],
  ['one more', '1,0', '[1, 0, 2]'],
  ['no list', '0', '"0"'],
])('a pod that lists %s is refused', async (_, pin, list) => {
  const pod = podListing(list)
  expect(await ask(await worldOf(releaseOf(pin, [pod])), pod)).toBe('RELEASE_MISMATCH')
})

it.each(['', '1,1', '01', '-1', '1.0', '4294967296', '4,3,2,1,0'])(
  'the pin "%s" is invalid',
  async (pin) => {
    expect(await ask(await worldOf(releaseOf(pin, [NEW])), NEW)).toBe('RELEASE_INVALID')
  },
)

it('the generations pin is invalid without the initdata pin', async () => {
  expect(await ask(await worldOf(releaseOf('1,0', [])), NEW)).toBe('RELEASE_INVALID')
})

it.each<[string, string, object, Partial<PodOptions>, object]>([
  [
    'self-asserted initdata',
    'BINDING_TOO_WEAK',
    { EIGENX_TEE_MIN_BINDING: 'report_data' },
    { anchored: false },
    {},
  ],
  ['REPORT_DATA version 1', 'REPORT_DATA_MISMATCH', {}, { reportDataVersion: 1 }, {}],
  ['a stack id', 'REQUEST_INVALID', {}, {}, { stack_id: APP }],
  [
    'a launch below the TCB floor',
    'TCB_TOO_OLD',
    { EIGENX_TEE_MINIMUM_SNP_TCB: 'Milan=snp2' },
    { report: { launchTcb: { bootloader: 1, tee: 0, snp: 1, microcode: 1 } } },
    {},
  ],
])('%s is refused with %s', async (_, code, pins, pod, body) => {
  expect(await ask(await worldOf(releaseOf('1,0', [NEW], pins)), NEW, pod, body)).toBe(code)
})

it.each([
  [undefined, OLD, [[0], 'sealed to undefined']],
  ['1,0', NEW, 'BINDING_TOO_WEAK'],
])(
  'a pod that binds its initdata only in REPORT_DATA gets no pinned generation (pin %s)',
  async (pin, pod, result) => {
    const release = releaseOf(pin, [pod], { EIGENX_TEE_MIN_BINDING: 'report_data' })
    const world = await makeWorld({
      toml: `${WIDE_LIMITS}\n${KNOWN_IMAGE}\nbinds_initdata = true`,
      chain: honestChain(release),
    })
    expect(await ask(world, pod, { anchored: false })).toEqual(result)
  },
)

it.each([
  [undefined, undefined],
  ['1,0', 'BINDING_TOO_WEAK'],
])('under the pin %s, the owner and a token get %s', async (pin, code) => {
  const privateKey = new Uint8Array(32).fill(5)
  const issuer = makeIssuerKey('google')
  const keys = await parseJwks(makeJwks(issuer))
  const release = releaseOf(pin, pin === undefined ? [] : [NEW])
  const world = await makeWorld({
    toml: `${WIDE_LIMITS}\n[attestation]\nmethods = ["ecdsa", "gcp"]\ngcp.project_id = "${PROJECT}"`,
    chain: {
      ...honestChain({ ...release, imageDigest: TOKEN_IMAGE }),
      adminsOf: async () => [lowerHex(privateKeyToAddress(toHex(privateKey)))],
    },
    tokens: {
      keys: () => keys,
      missed: () => {},
      uses: createTokenUses(openMemoryStore(createMemoryMedium())),
    },
  })
  const claims = makeClaims({ provider: 'gcp', appId: APP, rsaPem: rsa.pem, now: TEST_TIME })
  const token = {
    app_id: APP,
    attestation_method: 'gcp',
    attestation: toBase64(await signToken(issuer, claims)),
    rsa_pubkey_tmp: toBase64(rsa.pem),
  }
  for (const body of [signedByOwner({ privateKey, appId: APP, rsaPem: rsa.pem }), token])
    expect((await (await post(world, '/secrets', body, PROBLEM)).json()).code).toBe(code)
})

it('no app id for /app/sign yields or displaces a generation’s partial key', async () => {
  const world = await worldOf(releaseOf('1,0', [NEW]))
  const texts = [`1:${APP}`, `\0\0\0\x01${APP}`, `${APP}/generation/1`, `1${APP}`]
  for (const _cache of ['cold', 'warm']) {
    for (const AppID of texts) {
      const { PartialSignature } = await (await post(world, '/app/sign', { AppID })).json()
      const signed = Buffer.from(PartialSignature.CompressedBytes, 'base64').toString('hex')
      expect(signed).not.toBe(partialOf(world, 1))
    }
    expect(await ask(world, NEW)).toEqual([[1, 0], 'sealed to 1,0'])
  }
})
