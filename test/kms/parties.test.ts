/**
 * The parties of SECURITY.md that act on a key request. Each scenario gives a party exactly the
 * powers of its row, and shows what it gets and where it stops.
 */
import { privateKeyToAddress } from 'viem/accounts'
import { expect, it } from 'vitest'
import { parseJwks } from '../../certs/tokens/jwks.ts'
import type { ChainQueries } from '../../kms/authorize/types.ts'
import { createTokenUses } from '../../kms/tokens/uses.ts'
import { lowerHex, toBase64, toHex } from '../../sdk/bytes.ts'
import { partialSign } from '../../sdk/crypto/bls.ts'
import { createMemoryMedium, openMemoryStore } from '../kit/memory-store.ts'
import {
  makeClaims,
  makeIssuerKey,
  makeJwks,
  PROJECT,
  signToken,
  TOKEN_IMAGE,
} from '../kit/token-issuer.ts'
import { ask, azureBody, azureWorld } from './azure-kit.ts'
import {
  APP,
  annotated,
  container,
  makeBody,
  makeInitdata,
  makePolicy,
  makeRelease,
  makeRsa,
  openPartial,
  type SecretsBody,
  signedByOwner,
  TEST_TIME,
} from './kit.ts'
import { honestChain, makeWorld, PROBLEM, post, WIDE_LIMITS, type World } from './world.ts'

/** The party's own RSA key. */
const rsa = makeRsa()
const OWN_IMAGE = `sha256:${'66'.repeat(32)}`
/** Initdata that runs the party's own image. */
const ownInitdata = annotated(
  makeInitdata(makePolicy({ containers: [container({ digest: OWN_IMAGE })] })),
)

/** @returns `key` if the party can decrypt the app's partial key, or else the refusal's code. */
async function outcomeOf(world: World, body: SecretsBody): Promise<string> {
  const response = await (await post(world, '/secrets', body, PROBLEM)).json()
  if (response.code !== undefined) return response.code
  expect(openPartial(rsa, response)).toEqual(
    partialSign(world.sharing.shares.get(world.operator) ?? 0n, APP),
  )
  return 'key'
}

// Threat model: P1
it('the pod host gets no key, whichever initdata it launches or request it rewrites', async () => {
  const world = await makeWorld()
  // The release's guest makes its own RSA key. Only a guest with the host's image uses the host's.
  const genuine = await makeBody(world.authority, { rsa: world.rsa })
  const own = await makeBody(world.authority, { rsa, initdata: ownInitdata })
  const hostData = new Uint8Array(32).fill(6)
  const requests = [
    own,
    { ...own, cc_init_data: genuine.cc_init_data },
    await makeBody(world.authority, { rsa, report: { hostData } }),
    await makeBody(world.authority, { rsa, anchored: false }),
    { ...genuine, rsa_pubkey_tmp: toBase64(rsa.pem) },
  ]
  for (const request of requests) expect(await outcomeOf(world, request)).not.toBe('key')
  const replayed = await (await post(world, '/secrets', genuine)).json()
  expect(openPartial(world.rsa, replayed)).toHaveLength(48)
  expect(() => openPartial(rsa, replayed)).toThrow()
})

// Threat model: P8
it('an app’s admin gets its key without a TEE only where operator and release allow it', async () => {
  const privateKey = new Uint8Array(32).fill(5)
  const admin = lowerHex(privateKeyToAddress(toHex(privateKey)))
  const request = signedByOwner({ privateKey, appId: APP, rsaPem: rsa.pem })
  const outcome = async (method: string, chain: Partial<ChainQueries>) => {
    const toml = `${WIDE_LIMITS}\n[attestation]\nmethods = ["${method}"]`
    return outcomeOf(await makeWorld({ anchors: new Map(), toml, chain }), request)
  }
  const own = { adminsOf: async () => [admin] }
  const excluded = honestChain(makeRelease({ publicEnv: { EIGENX_TEE_METHODS: 'eigenx-snp' } }))
  expect(await outcome('ecdsa', own)).toBe('key')
  expect(await outcome('eigenx-snp', own)).toBe('METHOD_DISABLED')
  expect(await outcome('ecdsa', { ...excluded, ...own })).toBe('EVIDENCE_NOT_ALLOWED')
  expect(await outcome('ecdsa', {})).toBe('NOT_APP_CREATOR')
})

// Threat model: P8, P9
it('whoever makes the app registry report a release gets the key with a genuine guest', async () => {
  const world = await makeWorld()
  const request = await makeBody(world.authority, { rsa, initdata: ownInitdata })
  expect(await outcomeOf(world, request)).not.toBe('key')
  const chain = honestChain(makeRelease({ imageDigest: OWN_IMAGE }))
  expect(await outcomeOf(await makeWorld({ chain }), request)).toBe('key')
})

// Threat model: P14
it('the CPU vendor gets any key by signing evidence, from operators that trust its root', async () => {
  const world = await makeWorld()
  const request = await makeBody(world.authority, { rsa })
  expect(await outcomeOf(world, request)).toBe('key')
  expect(await outcomeOf(await makeWorld({ anchors: new Map() }), request)).not.toBe('key')
})

// Threat model: P15
it('Microsoft gets any key by making vTPM quotes, from operators that enable its methods', async () => {
  const request = await azureBody('snp', {})
  expect((await ask(await azureWorld({}), request)).code).toBeUndefined()
  expect(await outcomeOf(await makeWorld(), request)).toBe('METHOD_DISABLED')
})

// Threat model: P18
it('whoever controls a token issuer’s JWKS gets any key, from operators that enable its method', async () => {
  const [own, genuine] = [makeIssuerKey('own'), makeIssuerKey('genuine')]
  const claims = makeClaims({ provider: 'gcp', appId: APP, rsaPem: rsa.pem, now: TEST_TIME })
  const request = {
    app_id: APP,
    attestation_method: 'gcp',
    attestation: toBase64(await signToken(own, claims)),
    rsa_pubkey_tmp: toBase64(rsa.pem),
    attestation_time: 0,
  }
  const withJwksOf = async (issuer: typeof own) => {
    const keys = await parseJwks(makeJwks(issuer))
    const uses = createTokenUses(openMemoryStore(createMemoryMedium()))
    return makeWorld({
      anchors: new Map(),
      toml: `${WIDE_LIMITS}\n[attestation]\nmethods = ["gcp"]\ngcp.project_id = "${PROJECT}"`,
      tokens: { keys: () => keys, missed: () => undefined, uses },
      chain: honestChain(makeRelease({ imageDigest: TOKEN_IMAGE })),
    })
  }
  expect(await outcomeOf(await withJwksOf(own), request)).toBe('key')
  expect(await outcomeOf(await withJwksOf(genuine), request)).not.toBe('key')
  expect(await outcomeOf(await makeWorld(), request)).toBe('METHOD_DISABLED')
})
