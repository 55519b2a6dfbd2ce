/**
 * The store as a service outside the share core sees it: the records of one kind, and the lists,
 * which are public. The full store would decrypt the key shares for it.
 * @module
 */
import type { SecretName, Store, Write } from './store.ts'

/** The kinds of sealed records that hold no secret of the epoch protocol. */
export type ServiceKind = Extract<SecretName['kind'], 'audit-log' | 'release' | 'used-token'>

/** Every other access is a bug in the caller, and rejects with a RangeError. */
export function restrictStore(store: Store, kind: ServiceKind): Store {
  const deny = (): Promise<never> =>
    Promise.reject(new RangeError(`this service may use only records of the kind ${kind}`))
  const isAllowed = (write: Write): boolean =>
    write.type === 'append' || ('name' in write && write.name.kind === kind)
  return {
    commit: (writes) => (writes.every(isAllowed) ? store.commit(writes) : deny()),
    secret: (name) => (name.kind === kind ? store.secret(name) : deny()),
    secretNames: (named, before) => (named === kind ? store.secretNames(named, before) : deny()),
    listed: (list) => store.listed(list),
    head: deny,
    blob: deny,
    blobHashes: deny,
    close: deny,
  }
}
