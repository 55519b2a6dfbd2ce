/** Opens the audit log, and starts the timer that signs its head and sends it to peers. @module */
import { hostname } from 'node:os'
import { lowerHex } from '../../sdk/bytes.ts'
import { type AuditLog, openAuditLog } from '../audit/audit-log.ts'
import { servingSince } from '../audit/coverage.ts'
import type { SignerPort } from '../epoch/ports.ts'
import type { Chain } from './chain.ts'
import type { Context } from './context.ts'
import type { Keys } from './keys.ts'

export const PUBLISH_HEAD_MS = 60_000

export async function startAudit(
  { log, now, cleanup }: Context,
  { chain, keys, signer }: { chain: Chain; keys: Keys; signer: SignerPort },
): Promise<AuditLog> {
  const { domain, storeFor, peerClient, hasReplicas, outputs } = keys.apps
  const audit = await openAuditLog({
    domain,
    log,
    store: storeFor('audit-log'),
    signer,
    membership: chain.membership,
    peers: peerClient,
    clock: now,
    servingSince: () => servingSince({ outputs: outputs() }, lowerHex(signer.operator), now()),
    replica: hasReplicas ? hostname() : undefined,
  })
  cleanup.add(audit.close)
  const publishing = setInterval(audit.publishHead, PUBLISH_HEAD_MS)
  cleanup.add(() => clearInterval(publishing))
  await audit.publishHead()
  return audit
}
