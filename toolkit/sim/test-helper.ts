/**
 * The helper's real API over a public test key, without a chain, operators or attestation.
 * @module
 */
import { once } from 'node:events'
import { rm } from 'node:fs/promises'
import { join } from 'node:path'
import { createAppServer } from '../../helper/http.ts'
import { createIdentityCache } from '../../helper/identity/cache.ts'
import { openEnvironment } from '../../helper/identity/environment.ts'
import type { AppIdentity } from '../../helper/identity/identity.ts'
import { createRsaKeys } from '../../helper/keys/rsa-keys.ts'
import { createHelperApp, type HelperAppDeps } from '../../helper/socket/app.ts'
import { listenOnLoopback } from '../../helper/socket/loopback-port.ts'
import { createClient } from '../../sdk/client/client.ts'
import { partialSign, publicShareOf } from '../../sdk/crypto/bls.ts'
import { hashEnvironment } from '../../sdk/crypto/environment-claim.ts'
import { startMcl } from '../../sdk/crypto/mcl.ts'
import { configInvalid, EigenxError } from '../../sdk/errors.ts'
import { VERSION } from '../../sdk/version.ts'
import { makeTemporarySocketFolder } from './socket-path.ts'
import type { TestHelper, TestHelperOptions } from './testing-types.ts'

/** Users keep snapshots of the derived keys in their tests, so these two values never change. */
const PUBLIC_MASTER_KEY = 0x7e57n
const DEFAULT_APP_ID = `0x${'7e57'.repeat(10)}`

const NOT_A_POD = 'this is a test helper: its keys are public, and it cannot attest'

/** See `createTestHelper` in `testing.ts`. */
export async function startTestHelper(options: TestHelperOptions): Promise<TestHelper> {
  await startMcl()
  const identity = testIdentity(options)
  const identityCache = createIdentityCache({ obtain: async () => identity })
  const rsa = createRsaKeys()
  const serve = (carrier: HelperAppDeps['carrier']) =>
    createAppServer(
      createHelperApp({
        identity: identityCache,
        rsa,
        attest: refuseToAttest,
        requestSession: refuseToAttest,
        doctor: async () => ({
          healthy: false,
          findings: [{ subject: 'attestation', state: 'bad', text: NOT_A_POD }],
        }),
        allowSocketGet: false,
        version: VERSION,
        carrier,
        hubRefusals: [],
        log: ignore,
      }),
    )
  const [socket, loopback] = [serve('socket'), serve('loopback')]
  const folder = await makeTemporarySocketFolder('eigenx-test-')
  const endpoint = join(folder, 'eigenx.sock')
  const stop = async (): Promise<void> => {
    identityCache.stop()
    rsa.stop()
    for (const server of [socket, loopback]) server.close().closeAllConnections()
    await rm(folder, { recursive: true, force: true })
  }
  try {
    await once(socket.listen(endpoint), 'listening')
    const { port } = options
    const bound = port === undefined ? port : await listenOnLoopback(loopback, { port }, ignore)
    const url = bound === undefined ? undefined : `http://127.0.0.1:${bound}`
    return { client: createClient({ endpoint }), endpoint, url, stop, [Symbol.asyncDispose]: stop }
  } catch (error) {
    await stop()
    throw error
  }
}

function testIdentity({ appId = DEFAULT_APP_ID, secrets = {} }: TestHelperOptions): AppIdentity {
  if (!/^0x[0-9a-fA-F]{40}$/.test(appId))
    throw configInvalid('appId', 'appId must be 0x and 40 hex digits')
  for (const [name, value] of Object.entries(secrets))
    if (typeof value !== 'string') throw configInvalid('secrets', `secret ${name} is not a string`)
  const appKey = partialSign(PUBLIC_MASTER_KEY, appId)
  // Parsed like a release's environment, so that the same limits apply.
  const publicEnv = JSON.stringify(secrets)
  const values = openEnvironment({ appId, appKey, encryptedEnv: '', publicEnv })
  return {
    appId,
    appKey,
    masterPublicKey: publicShareOf(PUBLIC_MASTER_KEY),
    environment: new Map([...values].map(([name, { value }]) => [name, { value, sealed: true }])),
    environmentSha256: hashEnvironment({ encryptedEnv: '', publicEnv: '' }),
    threshold: 0,
    operators: 0,
    epoch: undefined,
    keyVersion: undefined,
    used: [],
    refusals: [],
    marks: ['test-helper'],
    receipts: [],
    reportDataVersion: 2,
    initdataSha384: new Uint8Array(48),
  }
}

function refuseToAttest(): Promise<never> {
  const hint = 'Use createSimulator to test attestation.'
  return Promise.reject(new EigenxError('NOT_IN_TEE', NOT_A_POD, {}, { hint }))
}

const ignore = (): undefined => undefined
