/** Which AMD processors each attestation method admits. Pure. @module */
import { usesCloudTpm } from '../../sdk/wire/platforms.ts'
import type { SnpProduct } from '../evidence/types.ts'
import type { CloudPolicies } from './types.ts'
import { cloudPolicyOf, verifierOf } from './verifiers.ts'

type Products = readonly SnpProduct[]

/** @param common - `attestation.products`. @param own - The `products` of the method's own section. */
export function chooseProducts<List>(method: string, common: List, own?: List): List | Products {
  return usesCloudTpm(method) ? (own ?? verifierOf(method).ownProducts ?? common) : common
}

export function productsOf(method: string, common: Products, policies: CloudPolicies): Products {
  const own = usesCloudTpm(method) ? cloudPolicyOf(method, policies).products : undefined
  return chooseProducts(method, common, own)
}
