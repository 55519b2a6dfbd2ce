/** The CAA record that lets only an app's ACME account get certificates (RFC 8657). Pure. @module */
import type { Detail } from '../assessment/verdict.ts'

const LETS_ENCRYPT = /^https:\/\/[\w.-]+\.letsencrypt\.org\//

/** Each other CA documents the domain by which CAA records name it. */
export function describeCaaRecord(domain: string, accountUrl: string): Detail {
  const issuer = LETS_ENCRYPT.test(accountUrl) ? 'letsencrypt.org' : 'DOMAIN-OF-THE-CA'
  return ['CAA record', `${domain}. CAA 0 issue "${issuer}; accounturi=${accountUrl}"`]
}
