import { type Cleanup, withCleanup } from '../../sdk/node/cleanup.ts'
import type { Domain } from '../../sdk/protocol/types.ts'
import { loadKmsConfig } from '../config/load.ts'
import type { KmsConfig } from '../config/operator-toml.ts'
import { domainOf } from '../config/to-policy.ts'
import type { BackupOwner, DomainStore } from '../custody/backup.ts'
import { openStore, WIPE_FAILED } from '../custody/open-store.ts'
import { stopDeadlineMs } from '../start/context.ts'
import type { Store } from '../store/store.ts'

/** Opens the stores of all keys. For a shared store it takes the leader lease, if that is free. */
export async function withStores<T>(
  configFile: string,
  work: (store: Store, owner: BackupOwner, tenants: readonly DomainStore[]) => Promise<T>,
): Promise<T> {
  const config = await loadKmsConfig(configFile)
  const owner = { operator: config.operator.address, domain: domainOf(config) }

  return await withCleanup(stopDeadlineMs(config), async (cleanup) => {
    const store = await openAsLeader(config, owner.domain, cleanup)
    const tenants: DomainStore[] = []
    for (const domain of config.delegation.map((tenant) => domainOf(config, tenant)))
      tenants.push({ store: await openAsLeader(config, domain, cleanup), domain })
    return await work(store, owner, tenants)
  })
}

async function openAsLeader(config: KmsConfig, domain: Domain, cleanup: Cleanup): Promise<Store> {
  const owner = { operator: config.operator.address, domain }
  const warn = (): unknown => process.stderr.write(`warning: ${WIPE_FAILED}. Is the disk full?\n`)
  const { store, shared } = await openStore(config, owner, warn)
  cleanup.add(() => store.close())

  const lease = await shared?.lead(0)
  if (shared === undefined || !lease?.isOurs) return store
  cleanup.add(() => shared.resign(lease.term))
  return shared.in(lease.term)
}
