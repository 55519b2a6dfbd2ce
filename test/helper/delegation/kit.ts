/**
 * A platform with four operators in this process, and a manager before them: the real decisions,
 * messages and answers, without sockets and without a chain.
 */
import { privateKeyToAccount } from 'viem/accounts'
import { createSnpRevocationMemory } from '../../../certs/amd/crl.ts'
import { createDelegations, type DelegationTenant } from '../../../kms/authorize/delegation.ts'
import type { DecisionDeps } from '../../../kms/authorize/types.ts'
import { parseKmsConfig } from '../../../kms/config/operator-toml.ts'
import { decisionSettings } from '../../../kms/config/to-policy.ts'
import type { KeyVersion } from '../../../kms/epoch/key-versions.ts'
import { withoutShare } from '../../../kms/epoch/key-versions.ts'
import { type Hex, toHex, tryJson, utf8ToBytes } from '../../../sdk/bytes.ts'
import type { TenantSettings } from '../../../sdk/chain/nox-compute.ts'
import type { Address } from '../../../sdk/chain/types.ts'
import { EigenxError, isEigenxError, type OperatorRefusal } from '../../../sdk/errors.ts'
import type { HttpExchange } from '../../../sdk/http/node-http.ts'
import { type DelegateRequest, SESSION_PATH } from '../../../sdk/wire/delegation.ts'
import { SESSION_LABEL } from '../../../sdk/wire/limits.ts'
import { decryptOaep } from '../../../sdk/wire/rsa-oaep.ts'
import { parseSecretsRequest } from '../../../sdk/wire/secrets.ts'
import { createManagerApp } from '../../../toolkit/manager/app.ts'
import { createDelegator } from '../../../toolkit/manager/round.ts'
import { createSessions } from '../../../toolkit/manager/sessions.ts'
import { authorityOf } from '../../kit/snp-authority.ts'
import {
  APP,
  DOMAIN,
  keyServiceOf,
  makeBody,
  makeRelease,
  makeRsa,
  TEST_TIME,
} from '../../kms/kit.ts'
import { honestChain, KNOWN_IMAGE, operatorToml } from '../../kms/world.ts'
import { shareAmong } from '../../sdk/delegation-kit.ts'
import nox from '../../vectors/nox/delegate.json' with { type: 'json' }

export const CONTRACT: Address = `0x${'c0'.repeat(20)}`
export const VERSION = 1_700_000_000

export const pad = (point: Uint8Array): Uint8Array => {
  const bytes = new Uint8Array(96)
  bytes.set(point)
  return bytes
}

export type Behaviour =
  | 'honest'
  | 'wrong share'
  | 'old answer'
  | 'a byte more'
  | 'started anew'
  | 'refusing'
  | 'down'
  | 'garbage'
  | 'silent'

export type NoxWorld = Awaited<ReturnType<typeof createNoxWorld>>

const rsa = makeRsa()

export async function createNoxWorld(secret = BigInt(nox.eccPrivateKey)) {
  const authority = await authorityOf()
  const sharing = shareAmong(4, secret)
  const { operators, shares, publicShares, publicKey, threshold } = sharing
  const platform: TenantSettings = {
    gateway: nox.gateway.toLowerCase() as Address,
    publicKey: toHex(publicKey),
  }
  const state = {
    platform: { ...platform } as Partial<TenantSettings>,
    managerRuns: true,
    release: makeRelease(),
    nowMs: TEST_TIME * 1000,
    behaviours: operators.map((): Behaviour => 'honest'),
    /** What the providers of one operator say in place of the truth. */
    told: new Map<Address, Partial<TenantSettings>>(),
    reads: 0,
    calls: 0,
  }
  const now = () => state.nowMs
  const output = {
    mpk: pad(publicKey),
    members: operators.map((address) => ({ address })),
    publicShares: publicShares.map(pad),
  } as unknown as KeyVersion['output']
  const chain = honestChain()
  const decision: DecisionDeps = {
    settings: decisionSettings(parseKmsConfig(operatorToml(DOMAIN, KNOWN_IMAGE))),
    anchors: authority.anchors,
    revocation: { lists: () => [], memory: createSnpRevocationMemory() },
    keys: keyServiceOf(),
    chain: {
      ...chain,
      decideApp: async (app) => {
        if (state.managerRuns) return { ...(await chain.decideApp(app)), release: state.release }
        const details = { appId: app, status: 'STOPPED' }
        throw new EigenxError('APP_NOT_RUNNING', 'The app is stopped.', details)
      },
    },
  }
  const tenants: DelegationTenant[] = []
  const nodes = operators.map((operator, i) => {
    const version = { version: VERSION, epoch: 1, hash: `0x${'0d'.repeat(32)}`, output } as const
    const keyOf = () =>
      withoutShare({
        ...version,
        share: state.behaviours[i] === 'wrong share' ? 5n : (shares[i] ?? 0n),
      })
    const key: DelegationTenant = {
      chainId: nox.chainId,
      contract: CONTRACT,
      managers: [APP],
      secretsPerMinute: 1000,
      keys: { at: keyOf, active: keyOf, activeOutput: () => undefined },
      read: async () => {
        state.reads++
        return state.told.get(operator) ?? state.platform
      },
    }
    tenants.push(key)
    return createDelegations({ operator, tenants: [key], decision, now })
  })
  const liars: OperatorRefusal[] = []
  const first = new Map<number, unknown>()
  const exchange: HttpExchange = async ({ url, body }) => {
    state.calls++
    const index = Number(new URL(url).port) - 9000
    const behaviour = state.behaviours[index]
    const answerWith = (status: number, value: unknown) => ({
      status,
      body: utf8ToBytes(typeof value === 'string' ? value : JSON.stringify(value)),
    })
    if (behaviour === 'down') throw new EigenxError('AGENT_UNREACHABLE', 'down', { endpoint: url })
    if (behaviour === 'garbage' && !url.endsWith(SESSION_PATH))
      return answerWith(200, '{"answers":"none"}')
    if (behaviour === 'silent') return new Promise(() => undefined)
    if (behaviour === 'refusing' && !url.endsWith(SESSION_PATH))
      return answerWith(401, { code: 'DELEGATION_REFUSED', message: 'not the gateway' })
    if (behaviour === 'started anew' && !url.endsWith(SESSION_PATH)) {
      state.behaviours[index] = 'honest'
      return answerWith(401, { code: 'PEER_UNAUTHENTICATED', message: 'no such session' })
    }
    const bytes = typeof body === 'string' ? utf8ToBytes(body) : (body ?? new Uint8Array())
    try {
      const node = nodes[index]
      if (url.endsWith(SESSION_PATH))
        return answerWith(200, await node?.openSession(parseSecretsRequest(bytes)))
      const answered = await node?.respond(tryJson(bytes) as DelegateRequest, bytes)
      if (!first.has(index)) first.set(index, answered?.response)
      const [sealed] = answered?.response.answers ?? []
      if (behaviour === 'a byte more' && sealed !== undefined) sealed.sealed += '00'
      return answerWith(200, behaviour === 'old answer' ? first.get(index) : answered?.response)
    } catch (error) {
      if (!isEigenxError(error)) throw error
      return answerWith(401, error.toJSON())
    }
  }
  const extraData = utf8ToBytes(SESSION_LABEL)
  const sessions = createSessions({
    exchange,
    attest: async () => ({
      body: utf8ToBytes(JSON.stringify(await makeBody(authority, { rsa, extraData }))),
      unwrap: (ciphertext) => decryptOaep(rsa.privateKey, ciphertext),
    }),
    now,
    logFailure: () => undefined,
  })
  const table = {
    version: VERSION,
    epoch: 1,
    threshold,
    publicShares: new Map(
      operators.map((operator, i) => [operator, pad(publicShares[i] ?? publicKey)]),
    ),
  }
  const delegator = createDelegator({
    exchange,
    chainId: nox.chainId,
    contract: CONTRACT,
    view: async () => ({
      operators: operators.map((address, i) => ({ address, url: `http://127.0.0.1:${9000 + i}` })),
      table,
    }),
    sessions,
    onFaultyOperator: (refusal) => void liars.push(refusal),
  })
  const account = privateKeyToAccount(nox.walletKey as Hex)
  const app = createManagerApp({
    delegators: new Map([[nox.chainId, delegator]]),
    account,
    logFailure: () => undefined,
  })
  return {
    ...sharing,
    state,
    platform,
    tenants,
    nodes,
    liars,
    exchange,
    sessions,
    delegator,
    app,
    account,
    table,
  }
}
