/**
 * The variables that kubelet adds for each Service of the pod's namespace, such as `SHOP_PORT`.
 * Source: Kubernetes `pkg/kubelet/envvars/envvars.go`.
 * @module
 */

import { finding } from '../findings.ts'
import type { Finding } from '../types.ts'
import type { Manifest } from './pod.ts'

const SERVICE_LINK =
  /^([A-Z0-9][A-Z0-9_]{0,160})_(?:SERVICE_HOST|SERVICE_PORT(?:_[A-Z0-9_]+)?|PORT(?:_\d+_(?:TCP|UDP|SCTP)(?:_(?:PROTO|PORT|ADDR))?)?)$/
/** Longer than the names of a service and of its port together. */
const MAX_SERVICE_LINK = 160

/** Whether a Service could cause this variable. kubelet adds those of the API server in any case. */
export function isServiceLink({ pod }: Manifest, name: string): boolean {
  if (name.length > MAX_SERVICE_LINK || !SERVICE_LINK.test(name)) return false
  return pod.enableServiceLinks !== false || name.startsWith('KUBERNETES_')
}

/** A warning if the manifest's own file has a Service that would set the variable. */
export function reportRestated({ services }: Manifest, container: string, name: string): Finding {
  const found = finding('IMAGE_VARIABLE_RESTATED', `pod.yaml#${container}.env`, name)
  const prefixOf = (service: string): string => `${service.toUpperCase().replaceAll('-', '_')}_`
  const isSet = services.some((service) => name.startsWith(prefixOf(service)))
  return isSet ? { ...found, severity: 'warn' } : found
}
