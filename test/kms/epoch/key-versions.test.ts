import { describe, expect, it } from 'vitest'
import { createKeyService } from '../../../kms/epoch/key-versions.ts'
import { toHex } from '../../../sdk/bytes.ts'
import { partialSign } from '../../../sdk/crypto/bls.ts'
import { outputHash } from '../../../sdk/protocol/output.ts'
import { importRoot } from '../../../sdk/protocol/terms.ts'
import type { CertifiedOutput } from '../../../sdk/protocol/types.ts'
import { DOMAIN, GENESIS, successorOf } from '../../sdk/protocol/kit.ts'

const certified = (output: typeof GENESIS): CertifiedOutput => ({
  output,
  hash: outputHash(DOMAIN, output),
  certificate: { signatures: [] },
})
const first = certified(GENESIS)
const second = certified(successorOf(GENESIS))
const third = certified(successorOf(second.output))

const serviceAt = (
  seconds: number,
  outputs = [first, second],
  without: CertifiedOutput[] = [],
  retainedSince = 0,
) =>
  createKeyService({
    keyRing: () => ({
      outputs,
      retainedSince,
      shares: new Map(
        outputs
          .filter((output) => !without.includes(output))
          .map(({ hash }, i) => [hash, BigInt(i + 1)]),
      ),
    }),
    clock: () => seconds * 1000 + 999,
  })

describe('the key service', () => {
  it('serves the version that is active at the requested time', () => {
    const service = serviceAt(5_000)
    expect(service.at(1_300)).toMatchObject({
      version: 1_300,
      epoch: 0,
      hash: first.hash,
    })
    expect(service.at(2_299).version).toBe(1_300)
    expect(service.at(2_300)).toMatchObject({ version: 2_300, epoch: 1 })
    expect(service.active()?.version).toBe(2_300)
  })

  it('returns no share', () => {
    const service = serviceAt(5_000)
    const results = [service.at(0), service.active(), service.sign(0, 'app')]
    const values = results.flatMap((result) => Object.values(result ?? {}))
    expect(values.filter((value) => typeof value === 'bigint')).toEqual([])
  })

  it('signs with the share of the requested version, before and after an epoch', () => {
    let now = 2_299
    const shares = new Map([first, second].map(({ hash }, i) => [hash, BigInt(i + 1)]))
    const service = createKeyService({
      keyRing: () => ({ outputs: [first, second], retainedSince: 0, shares }),
      clock: () => now * 1000,
    })
    const sign = (time: number, appId = 'app') => toHex(service.sign(time, appId).partial)
    const [old, next] = [1n, 2n].map((share) => toHex(partialSign(share, 'app')))
    service.sign(0, 'app').partial.fill(0)
    expect([sign(0), sign(0)]).toEqual([old, old])
    now = 2_300
    expect([sign(0), sign(0), sign(1_300), sign(0)]).toEqual([next, next, old, next])
    expect(sign(0, 'another')).toBe(toHex(partialSign(2n, 'another')))
  })

  it('treats a missing or future time as now', () => {
    const service = serviceAt(2_299)
    for (const time of [0, -1, 2_300, 99_999]) expect(service.at(time).version).toBe(1_300)
    expect(serviceAt(2_300).at(0).version).toBe(2_300)
  })

  it('has no key before the first activation', () => {
    for (const service of [serviceAt(1_299), serviceAt(5_000, [])]) {
      expect(service.active()).toBeUndefined()
      expect(service.activeOutput()).toBeUndefined()
      expect(() => service.at(0)).toThrow(expect.objectContaining({ code: 'KEY_NOT_READY' }))
    }
  })

  it('has no version for a time before the DKG, and maps other old times to the oldest retained one', () => {
    expect(() => serviceAt(5_000).at(1_299)).toThrow(
      expect.objectContaining({
        code: 'KEY_VERSION_NOT_FOUND',
        details: { attestationTime: 1_299 },
      }),
    )
    expect(serviceAt(5_000, [second, third], [], 2_300).at(1_299).version).toBe(2_300)
  })

  it('refuses a time whose version it should still have, instead of serving the next version', () => {
    const service = serviceAt(5_000, [second, third], [], 2_299)
    expect(() => service.at(2_298)).toThrow(
      expect.objectContaining({ code: 'KEY_VERSION_NOT_FOUND' }),
    )
    expect(service.at(2_300).version).toBe(2_300)
  })

  it('gives an imported key for times before the import', () => {
    const imported = certified({ ...GENESIS, prev: importRoot(GENESIS.mpk) })
    expect(serviceAt(5_000, [imported]).at(1).version).toBe(1_300)
  })

  it('refuses instead of serving another version when its share is missing', () => {
    const service = serviceAt(5_000, [first, second], [second])
    expect(() => service.at(0)).toThrow(
      expect.objectContaining({ code: 'KEY_SHARE_MISSING', details: { version: 2_300 } }),
    )
    expect(service.active()).toBeUndefined()
    expect(service.activeOutput()?.hash).toBe(second.hash)
    expect(service.at(1_500).version).toBe(1_300)
  })
})
