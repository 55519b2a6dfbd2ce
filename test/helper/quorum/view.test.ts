import { expect, onTestFinished, test, vi } from 'vitest'
import type { EigenxConfig } from '../../../helper/config/eigenx-toml.ts'
import { openPinnedOutput } from '../../../helper/quorum/view.ts'
import { toHex } from '../../../sdk/bytes.ts'
import { publicShareOf } from '../../../sdk/crypto/bls.ts'
import * as outputs from '../../../sdk/protocol/output.ts'
import { createAgedLog } from '../../kit/aged-log.ts'

const pinning = (secret: bigint) =>
  ({ operators: { masterPublicKey: toHex(publicShareOf(secret)) } }) as EigenxConfig
const bodyOf = (secret: bigint) => Buffer.from(createAgedLog({ secret }).winner(1).body)

test('equal outputs are verified once, and compared with the pin each time', () => {
  const body = bodyOf(71n)
  const verify = vi.spyOn(outputs, 'verifyOutput')
  onTestFinished(() => verify.mockRestore())

  for (let server = 0; server < 3; server++) openPinnedOutput(pinning(71n), Buffer.from(body))

  expect(verify).toHaveBeenCalledTimes(1)
  expect(() => openPinnedOutput(pinning(8n), body)).toThrow('another master public key')
})

test('a forged output is refused each time, even in the buffer of a verified one', () => {
  const body = bodyOf(72n)
  const [share = ''] = openPinnedOutput(pinning(72n), body).table.publicShares.values()

  body.set(publicShareOf(9n), body.indexOf(share))

  for (let server = 0; server < 2; server++)
    expect(() => openPinnedOutput(pinning(72n), body)).toThrow('wrong degree')
})
