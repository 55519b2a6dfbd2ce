/** The CAA record that lets only an app's ACME account get certificates (RFC 8657). Pure. @module */

const LETS_ENCRYPT = /^https:\/\/[\w.-]+\.letsencrypt\.org\//
/** Each other CA documents the domain by which CAA records name it. */
export const OTHER_ISSUER = 'DOMAIN-OF-THE-CA'

export function formatCaaRecord(domain: string, accountUrl: string): string {
  const issuer = LETS_ENCRYPT.test(accountUrl) ? 'letsencrypt.org' : OTHER_ISSUER
  return `${domain}. CAA 0 issue "${issuer}; accounturi=${accountUrl}"`
}
