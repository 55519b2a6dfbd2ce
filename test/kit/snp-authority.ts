/** Throw-away SNP authorities for tests. @module */
import type { SnpProduct } from '../../certs/evidence/types.ts'
import { createSnpAuthority, makeSnpKeys, type SnpAuthority, type SnpKeys } from './evidence/snp.ts'

/** 2026-06-01T00:00:00Z: the authorities' certificates begin a day earlier. */
export const NOW = 1_780_272_000

type KeySet = 'default' | 'look-alike'

const keySets = new Map<KeySet, Promise<SnpKeys>>()
const authorities = new Map<string, Promise<SnpAuthority>>()

/**
 * @param keySet - Another name gives an authority with the same certificate names and other keys.
 */
export function authorityOf(
  product: SnpProduct = 'Milan',
  kind: 'VCEK' | 'VLEK' = 'VCEK',
  keySet: KeySet = 'default',
): Promise<SnpAuthority> {
  const name = `${product}-${kind}-${keySet}`
  const keys = keySets.get(keySet) ?? makeSnpKeys(keySet === 'default' ? 0 : 1)
  keySets.set(keySet, keys)
  const making =
    authorities.get(name) ??
    keys.then((made) => createSnpAuthority({ product, kind, now: NOW, keys: made }))
  authorities.set(name, making)
  return making
}
