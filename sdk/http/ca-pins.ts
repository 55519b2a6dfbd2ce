/** `https://rpc.example/key#ca=FINGERPRINT` trusts only that root CA for this URL. @module */

const FINGERPRINT = /^[0-9a-f]{64}$/

export const CA_PIN_SYNTAX =
  '"#ca=" takes the SHA-256 fingerprint of a root certificate (64 hex digits), in an https URL'

/** Lower-case hex; none if the URL pins nothing. A malformed pin matches no certificate. */
export function caPinsOf({ hash }: URL): string[] {
  const fields = [...new URLSearchParams(hash.slice(1).toLowerCase())]
  return fields.flatMap(([name, pin]) => (name === 'ca' ? pin.replaceAll(':', '') : []))
}

export function hasValidCaPins(url: URL): boolean {
  return caPinsOf(url).every((pin) => url.protocol === 'https:' && FINGERPRINT.test(pin))
}
