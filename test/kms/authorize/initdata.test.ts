/** Initdata is parsed only after its hash has passed. Text that is no TOML shows whether it was. */
import { createHash } from 'node:crypto'
import { expect, it } from 'vitest'
import { reportDataV1 } from '../../../certs/binding/report-data.ts'
import { parseInitdata } from '../../../policy/initdata/parse.ts'
import { judgePolicy } from '../../../policy/judge/judge.ts'
import { releaseDemand } from '../../../policy/judge/release.ts'
import { toBase64, utf8ToBytes } from '../../../sdk/bytes.ts'
import type { Release } from '../../../sdk/chain/types.ts'
import { authorityOf } from '../../kit/snp-authority.ts'
import { annotated, makeBody, makeInitdata, makeRelease, makeRsa } from '../kit.ts'
import { honestChain, KNOWN_IMAGE, makeWorld, PROBLEM, post, WIDE_LIMITS } from '../world.ts'

const rsa = makeRsa()
const authority = await authorityOf()
const NO_TOML = utf8ToBytes('no TOML')
const digest = (name: string, bytes: Uint8Array) => createHash(name).update(bytes).digest()
const pinning = (toml: Uint8Array) =>
  makeRelease({ publicEnv: { EIGENX_TEE_INITDATA_SHA384: digest('sha384', toml).toString('hex') } })

async function bodyOf(toml: Uint8Array, launched: Uint8Array = digest('sha256', toml)) {
  const reportData = reportDataV1({
    rsaPem: rsa.pem,
    extraData: new Uint8Array(),
    initdataReceived: toml,
  })
  const report = { reportData, hostData: launched.subarray(0, 32) }
  const body = await makeBody(authority, { rsa, reportDataVersion: 1, report })
  return { ...body, cc_init_data: toBase64(toml) }
}

async function codeOf(body: Record<string, unknown>, release = makeRelease(), previous?: Release) {
  const honest = honestChain(release)
  const decideApp: typeof honest.decideApp = async (app) => ({
    ...(await honest.decideApp(app)),
    previous: async () => previous,
  })
  const world = await makeWorld({ toml: WIDE_LIMITS, chain: { decideApp } })
  return (await (await post(world, '/secrets', body, PROBLEM)).json()).code ?? 'granted'
}

it.each([1, 2] as const)('REPORT_DATA version %i is compared before parsing', async (version) => {
  const body = await makeBody(authority, { rsa, reportDataVersion: version })
  expect(await codeOf({ ...body, cc_init_data: toBase64(NO_TOML) })).toBe('REPORT_DATA_MISMATCH')
})

it('the launch is compared before parsing', async () => {
  expect(await codeOf(await bodyOf(NO_TOML, new Uint8Array(32).fill(1)))).toBe('INITDATA_MISMATCH')
  expect(await codeOf(await bodyOf(NO_TOML, new Uint8Array(32)))).toBe('BINDING_TOO_WEAK')
})

it('the pins of the current and the previous release are compared before parsing', async () => {
  const [body, other] = [await bodyOf(NO_TOML), pinning(makeInitdata())]
  expect(await codeOf(body, other, other)).toBe('RELEASE_MISMATCH')
  expect(await codeOf(body, pinning(NO_TOML))).toBe('INITDATA_INVALID')
  expect(await codeOf(body)).toBe('INITDATA_INVALID')
})

it('initdata above 512 KiB is parsed and served only if the release pins it', async () => {
  const padded = (length: number) =>
    Buffer.alloc(length, '#').fill(makeInitdata(), 0, makeInitdata().length)
  const [fits, large] = [padded(512 * 1024), padded(512 * 1024 + 1)]
  expect(await codeOf(await bodyOf(fits))).toBe('granted')
  expect(await codeOf(await bodyOf(large))).toBe('POLICY_TOO_PERMISSIVE')
  expect(await codeOf(await bodyOf(large), pinning(large))).toBe('granted')
  expect(await codeOf(await bodyOf(large), makeRelease(), pinning(large))).toBe('granted')
  expect(await codeOf(await bodyOf(Buffer.alloc(large.length, '=')))).toBe('POLICY_TOO_PERMISSIVE')
  const demand = releaseDemand(makeRelease())
  const verdict = judgePolicy({ initdata: parseInitdata(large), demand, allowDigestOnly: true })
  expect(verdict).toMatchObject({ allowed: false })
})

it('the launch must hold the digest by the declared algorithm, wherever that is declared', async () => {
  const toml = Buffer.concat([Buffer.from(`#${'-'.repeat(2000)}\n`), makeInitdata()])
  for (const release of [makeRelease(), pinning(toml)]) {
    expect(await codeOf(await bodyOf(toml), release)).toBe('granted')
    for (const other of ['sha384', 'sha512'])
      expect(await codeOf(await bodyOf(toml, digest(other, toml)), release)).toBe(
        'INITDATA_MISMATCH',
      )
  }
})

const LARGE = annotated(new Uint8Array(2 * 1024 * 1024).fill(0x23))
it.each([
  ['an ordinary request', {}, 200],
  ['large initdata', { cc_init_data: toBase64(LARGE) }, 429],
  ['large initdata that is cut off', { cc_init_data: toBase64(LARGE.subarray(0, -8)) }, 429],
  ['a large body', { padding: ' '.repeat(2_000_000) }, 429],
])('the rate limit weighs %s', async (_name, changes, next) => {
  const world = await makeWorld({
    toml: `[limits.secrets]\nper_second = 1\nburst = 5\n${KNOWN_IMAGE}`,
  })
  const body = await makeBody(authority, { rsa })
  expect((await post(world, '/secrets', { ...body, ...changes })).status).not.toBe(429)
  expect((await post(world, '/secrets', body)).status).toBe(next)
})

it.each([
  ['the largest bodies', 2 * 1024 * 1024, 19],
  ['ordinary bodies', 384 * 1024, 30],
])(
  'the default burst of one address, with %s (%i bytes), admits %i of 30',
  async (_, size, count) => {
    const world = await makeWorld({ toml: '' })
    const statuses: number[] = []
    for (let sent = 0; sent < 30; sent++)
      statuses.push((await post(world, '/secrets', '!'.repeat(size))).status)
    expect(statuses).toEqual([...Array(count).fill(400), ...Array(30 - count).fill(429)])
  },
)

it('a request with more than 1,024 members is refused', async () => {
  const members = Object.fromEntries(Array.from({ length: 1024 }, (_, index) => [`m${index}`, 0]))
  const body = await makeBody(authority, { rsa })
  expect(await codeOf({ ...body, ...members })).toBe('INPUT_TOO_LARGE')
})

it('compressed initdata may fill a pod’s annotations, and not twice that room', async () => {
  const body = await makeBody(authority, { rsa })
  const padded = (length: number) =>
    toBase64(Buffer.from(`${Buffer.from(annotated(makeInitdata()))}`.padEnd(length, '\n')))
  expect(await codeOf({ ...body, cc_init_data: padded(256 * 1024) })).toBe('granted')
  expect(await codeOf({ ...body, cc_init_data: padded(512 * 1024) })).toBe('INPUT_TOO_LARGE')
})
