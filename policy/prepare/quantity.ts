/** Kubernetes' notation for sizes. Source: apimachinery, `pkg/api/resource/quantity.go`. @module */

const QUANTITY = /^\+?(\d+(?:\.\d*)?|\.\d+)(?:([KMGTPE])i|([kMGTPE])|[eE]([-+]?\d+)|(m))?$/
const PREFIXES = ' KMGTPE'

/** `10Gi`, `500M` or `1e9` in bytes, rounded up. @returns `undefined` unless that is a safe integer. */
export function parseQuantity(value: unknown): number | undefined {
  const [, digits, binary, decimal, exponent = '0', milli] = QUANTITY.exec(String(value)) ?? []
  const powerOf = (prefix = ' '): number => PREFIXES.indexOf(prefix.toUpperCase())
  const tens = milli ? -3 : Number(exponent) + 3 * powerOf(decimal)
  const bytes = Math.ceil(Number(`${digits}e${tens}`) * 1024 ** powerOf(binary))
  return Number.isSafeInteger(bytes) ? bytes : undefined
}
