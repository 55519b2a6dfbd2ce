/** A laptop has no domain: the app signs its certificate itself. */

import { once } from 'node:events'
import { createServer, get } from 'node:https'
import type { AddressInfo } from 'node:net'
import { expect, test } from 'vitest'
import { createKeyPair } from '../../../sdk/node/key-pair.ts'
import { getTlsCertificate } from '../../../sdk/tls.ts'

test('an app serves https at localhost without an authority', async () => {
  const pair = createKeyPair('ec', { namedCurve: 'P-256' })
  const privateKey = String(pair.privateKey.export({ type: 'pkcs8', format: 'pem' }))
  const origin = { appId: '', masterPublicKey: '', threshold: 2, operators: 3 }
  const getTlsKey = async () => ({ kind: 'tls' as const, privateKey, publicKey: '', origin })
  const tls = await getTlsCertificate({ getTlsKey }, { domain: 'localhost' })
  const server = createServer(tls, (_, response) => response.end('hello')).listen(0, 'localhost')
  await once(server, 'listening')
  const { port } = server.address() as AddressInfo
  const [response] = await once(get(`https://localhost:${port}`, { ca: tls.cert }), 'response')
  expect(String(await response.toArray())).toBe('hello')
  server.close()
})
