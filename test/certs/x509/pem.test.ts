import { describe, expect, it } from 'vitest'
import { encodeCertificatePem, parsePemChain } from '../../../certs/x509/pem.ts'

const der = (fill: number) => new Uint8Array(60).fill(fill)
const pem = (fill: number) => encodeCertificatePem(der(fill))

describe('a chain in PEM', () => {
  it('has up to a number of certificates, in their order', () => {
    expect(parsePemChain(`\n${pem(1)}\n${pem(2)}\0`, 2)).toEqual([der(1), der(2)])
    expect(parsePemChain(pem(1) + pem(2) + pem(3), 2)).toBeUndefined()
  })

  it.each([
    ['nothing', ''],
    ['text before it', `x${pem(1)}`],
    ['text in between', `${pem(1)}x\n${pem(2)}`],
    ['a block that is no base64', `${pem(1)}${pem(2).replace('A', '!')}`],
    ['an empty block', '-----BEGIN CERTIFICATE-----\n-----END CERTIFICATE-----\n'],
    ['a block in one line', pem(1).replaceAll('\n', '')],
  ])('parsePemChain returns undefined for a chain with %s', (_, text) => {
    expect(parsePemChain(text, 3)).toBeUndefined()
  })
})
