import { expect, it } from 'vitest'
import { mergeSaved } from '../../../kms/custody/restore.ts'
import { DOMAIN } from '../epoch/sim-chain.ts'

it('backups from before and after a key was renumbered restore that key once', () => {
  const key = (sequence: number, byte: number) => ({
    sequence,
    secret: new Uint8Array(32).fill(byte),
  })
  const backups = [9, 5].map((sequence) => ({
    domain: DOMAIN,
    encryptionKeys: [key(1, 1), key(sequence, 2)],
    shares: [],
    imported: undefined,
  }))
  expect(mergeSaved(DOMAIN, backups).encryptionKeys).toEqual([key(1, 1), key(9, 2)])
})
