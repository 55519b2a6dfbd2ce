/** What the `[container_guard]` table of a pod's eigenx.toml means for the host and the team. @module */
import { GUARD_TABLE, MAX_LOG_RECIPIENTS } from '../container-guard.ts'
import { finding, quote } from '../findings.ts'
import type { Finding, Initdata } from '../types.ts'
import { readHelperConfig } from './helper-config.ts'

const PATH = `eigenx.toml#${GUARD_TABLE}`

/** With a longer or malformed list, no container starts and the helper requests no key. */
export function listLogRecipients(data: Initdata['data']): string[] {
  const { logs_to: listed } = Object(readHelperConfig(data)[GUARD_TABLE])
  const items: unknown[] = Array.isArray(listed) ? listed.slice(0, MAX_LOG_RECIPIENTS) : []
  return items.map((item) => (typeof item === 'string' ? item : ''))
}

/** The host could add itself as a recipient, so `judge.ts` refuses them in unpinned initdata. */
export function checkContainerGuard(data: Initdata['data']): Finding[] {
  if (readHelperConfig(data)[GUARD_TABLE] === undefined) return []
  return [
    finding('GUARD_REQUIRED', PATH),
    ...listLogRecipients(data).map((recipient) =>
      finding('LOG_RECIPIENT', `${PATH}.logs_to`, quote(recipient)),
    ),
  ]
}
