/**
 * Finds out whether this JavaScript runtime enforces the checks of `https.ts`. A runtime that
 * imitates `node:https` can accept a hook and never call it, and no API reports that.
 * @module
 */
import { once } from 'node:events'
import { get } from 'node:https'
import type { AddressInfo } from 'node:net'
import { isNode } from '../environment.ts'
import {
  type Credentials,
  createVerifyingAgent,
  createVerifyingServer,
  type Verify,
} from './https.ts'

const TIMEOUT_MS = 30_000

/**
 * Sends three requests to a server on loopback. The client refuses the first, the server refuses the
 * third, and only the second may arrive. Node.js needs no test.
 * @param verifyOwn - Accepts the certificate of `credentials`.
 */
export async function enforcesPeerChecks(
  credentials: Credentials,
  verifyOwn: Verify,
): Promise<boolean> {
  if (isNode()) return true
  const arrived: unknown[] = []
  const refuse: Verify = () => {
    throw new Error('refused by the self-test')
  }
  let serverCheck = verifyOwn
  const server = createVerifyingServer(
    credentials,
    (socket) => serverCheck(socket),
    (request, response) => {
      arrived.push(request.url)
      response.end()
    },
  )
  const send = (path: string, clientCheck: Verify): Promise<unknown> => {
    const { port } = server.address() as AddressInfo
    const agent = createVerifyingAgent(credentials, clientCheck)
    const signal = AbortSignal.timeout(TIMEOUT_MS)
    return new Promise((resolve) => {
      get({ host: '127.0.0.1', port, path, agent, signal }, resolve).on('error', resolve)
    }).finally(() => agent.destroy())
  }
  try {
    await once(server.listen(0, '127.0.0.1'), 'listening')
    await send('/refused-by-client', refuse)
    // A whole exchange, so that a leaked first request arrives while the server still accepts it.
    await send('/accepted', verifyOwn)
    serverCheck = refuse
    await send('/refused-by-server', verifyOwn)
    return arrived.join() === '/accepted'
  } finally {
    server.close()
  }
}
