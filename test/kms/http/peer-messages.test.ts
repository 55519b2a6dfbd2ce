import { expect, it } from 'vitest'
import { messageHandler } from '../../../kms/http/v2.ts'

/** The codec's version, and the kind of message. */
const [KEY_RECORD, SIGNATURE] = [Uint8Array.of(2, 1), Uint8Array.of(2, 7)]

it('limits the CPU time of one address’s key records, and still takes its other messages', async () => {
  let busyMs = 0
  const receive = async () => {
    busyMs += 100
    return 'accepted' as const
  }
  const peers = { receive, blob: async () => undefined, encryptionKey: async () => KEY_RECORD }
  const handle = messageHandler(
    { peers: () => peers },
    10,
    () => 60_000,
    () => busyMs,
  )
  const send = (body: Uint8Array, arrivedMs = 60_000) =>
    handle({ get: () => 'id' } as never, { body, caller: 'one', arrivedMs, isGone: () => false })
  for (let count = 0; count < 11; count++) await send(KEY_RECORD)
  // A request that began a minute ago does not reset the limit.
  await expect(send(KEY_RECORD, 1)).rejects.toMatchObject({ code: 'RATE_LIMITED' })
  for (let count = 0; count < 20; count++) expect((await send(SIGNATURE)).status).toBe(200)
})
