/** An RPC provider's own words for a refusal, in a form that is safe to print. Pure. @module */

const MAX_READ = 1000
const MAX_SHOWN = 200
/** Shorter parts of a URL, such as `v2`, are no secrets, but occur in many messages. */
const URL_PARTS = /[A-Za-z0-9]{4,}/g
/** A provider may also quote an API key in another encoding. Addresses and amounts stay. */
const TOKEN = /^(?!0x)(?=.*\d)(?=.*[A-Za-z])[\w+/=-]{24}/

/**
 * A message may quote the API key, which can be any part of the provider's URL.
 * @returns The message without such words, and without control characters.
 */
export function redactReason(message: string, url: string): string {
  const { username, password, hostname, pathname, search } = new URL(url)
  const parts = [username, password, hostname, pathname, search].join(' ').replace(/%../g, ' ')
  // As in the request's Authorization header.
  const login = `${username}:${password}`.replace(/%([0-9a-f]{2})/gi, (_, hex: string) =>
    String.fromCharCode(Number.parseInt(hex, 16)),
  )
  const encoded = login === ':' ? '' : btoa(login)
  const secrets = `${parts} ${encoded}`.toLowerCase().match(URL_PARTS) ?? []
  const isSecret = (word: string): boolean =>
    word.includes('://') ||
    TOKEN.test(word) ||
    secrets.some((secret) => word.toLowerCase().includes(secret))
  const words = message.slice(0, MAX_READ).match(/[!-~]+/g) ?? []
  return words
    .map((word) => (isSecret(word) ? '[redacted]' : word))
    .join(' ')
    .slice(0, MAX_SHOWN)
}
