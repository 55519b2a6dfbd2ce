/** The operator's threshold keys, the apps' and one per delegation tenant, and their epoch protocols. @module */
import { currentView } from '../../sdk/chain/current-view.ts'
import { readTenantSettings } from '../../sdk/chain/nox-compute.ts'
import type { ChainReader } from '../../sdk/chain/reader.ts'
import { startSecp256k1 } from '../../sdk/crypto/secp256k1-mcl.ts'
import { majorityOf, type TenantConfig } from '../config/operator-toml.ts'
import { runEpochNode } from '../epoch/driver.ts'
import { createForeground, type Foreground } from '../epoch/foreground.ts'
import type { SignerPort } from '../epoch/ports.ts'
import { errorFields } from '../telemetry/log.ts'
import { type Chain, openReader } from './chain.ts'
import type { Context } from './context.ts'
import { type KeyDeps, openKey } from './key.ts'
import type { Verifier } from './verifier.ts'

type Key = Awaited<ReturnType<typeof openKey>>
type TenantKey = TenantConfig &
  Key & {
    /** The routes' name for `peerHandler`. */
    peers: Key['peerHandler']
    read: () => ReturnType<typeof readTenantSettings>
    /** Of the tenant's own chain. */
    reader: ChainReader
    /** Rejects a block that is too old, as `read` does. */
    latestBlock: ChainReader['latestBlock']
  }

export type Keys = { apps: Key; tenants: readonly TenantKey[]; foreground: Foreground }

/** @throws EigenxError CONFIG_INVALID, STORE_CORRUPT, STORE_UNAVAILABLE */
export async function openKeys(
  context: Context,
  parts: { chain: Chain; verifier: Verifier; signer: SignerPort },
): Promise<Keys> {
  const { chain, verifier, signer } = parts
  const foreground = createForeground(() => performance.now())
  const deps: KeyDeps = {
    ...context,
    ...chain,
    signer,
    verifier: () => verifier.depsOf(context.current()),
    pause: foreground.pause,
  }
  const apps = await openKey(deps, undefined, chain.watch)
  // A tenant's broken store must not stop pods from getting their keys.
  const opened = context.config.delegation.map((tenant) =>
    openTenantKey(context, deps, tenant).catch((error: unknown) => {
      const fields = { ...errorFields(error), platform: tenant.contract }
      context.log.error(fields, 'a tenant’s key cannot be opened, and is not served')
    }),
  )
  const tenants = (await Promise.all(opened)).filter((tenant) => tenant !== undefined)
  return { apps, tenants, foreground }
}

/** @returns `failed` resolves on a fatal error of a protocol. */
export function runProtocols(
  { config, log }: Context,
  { apps, tenants }: Keys,
  { poster }: Chain,
): { failed: Promise<unknown>; stop: () => Promise<unknown> } {
  let fail: (reason: unknown) => void = () => undefined
  const failed = new Promise<unknown>((resolve) => {
    fail = resolve
  })
  const protocols = [apps, ...tenants].map(({ node, report }) =>
    runEpochNode(node, {
      pollMs: config.epoch.pollMs,
      report,
      abortPending: () => poster.close(),
      onFailure: (reason) => {
        log.error(errorFields(reason), 'the epoch protocol failed, and the operator must stop')
        fail(reason)
      },
    }),
  )
  return { failed, stop: () => Promise.all(protocols.map((protocol) => protocol.stop())) }
}

async function openTenantKey(
  context: Context,
  deps: KeyDeps,
  tenant: TenantConfig,
): Promise<TenantKey> {
  await startSecp256k1()
  const { config, now } = context
  const { chainId, contract, rpcUrls } = tenant
  const reader = openReader(context, {
    ...config.chain,
    chainId,
    rpcUrls,
    quorum: majorityOf(rpcUrls),
  })
  const view = () => currentView(reader, { ...context.current().chain, now })
  const key = await openKey(deps, tenant)
  return {
    ...tenant,
    ...key,
    peers: key.peerHandler,
    read: () => readTenantSettings(view(), contract),
    reader,
    latestBlock: () => view().latestBlock(),
  }
}
