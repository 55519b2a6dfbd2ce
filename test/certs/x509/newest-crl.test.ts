import { expect, it } from 'vitest'
import { parseCrl } from '../../../certs/x509/crl.ts'
import { createCrlMemory } from '../../../certs/x509/newest-crl.ts'
import { makeList } from './crl-kit.ts'

const read = parseCrl(await makeList())
const list = (number: bigint, thisUpdate: number) => ({ ...read, number, thisUpdate })
const key = (byte: number) => Uint8Array.of(byte)

it('picks an issuer’s newest CRL by number, then by date', () => {
  const lists = [list(1n, 100), list(1n, 200), list(2n, 50)]
  for (const [a, one] of lists.entries())
    for (const [b, other] of lists.entries()) {
      const memory = createCrlMemory()
      memory.newest(key(1), one)
      expect(memory.newest(key(1), other)).toBe(a >= b ? one : other)
      expect(memory.newest(key(2), lists[0] ?? one)).toBe(lists[0])
    }
})

it('caches the CRLs of at most 16 issuers, and still updates them when full', () => {
  const memory = createCrlMemory()
  const [old, middle, next] = [list(1n, 0), list(2n, 0), list(3n, 0)]
  for (let issuer = 0; issuer <= 16; issuer++) memory.newest(key(issuer), middle)
  expect(memory.newest(key(15), old)).toBe(middle)
  expect(memory.newest(key(16), old)).toBe(old)
  memory.newest(key(15), next)
  expect(memory.newest(key(15), middle)).toBe(next)
})
