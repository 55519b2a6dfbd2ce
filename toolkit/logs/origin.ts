/** The time, pod and container of a record, by the field names of common log stores. Pure. @module */

/** Field names in order of preference, in lower case without punctuation: `pod.name` matches `podname`. */
const NAMES = {
  time: ['time', 'timestamp', 'timegenerated', 'timegeneratedutc', 'timeunixnano', 'ts', 'date'],
  pod: ['podname', 'pod', 'logstreamname', 'logstream'],
  container: ['containername', 'container'],
  message: ['log', 'message', 'textpayload', 'logmessage', 'line'],
} as const
type Part = keyof typeof NAMES
type Field = { part: Part; rank: number }
export type Origin = Partial<Record<Part, { value: string; rank: number }>>

const PARTS = Object.keys(NAMES) as Part[]
const FIELDS: ReadonlyMap<string, Field> = new Map(
  PARTS.flatMap((part) => NAMES[part].map((name, rank) => [name, { part, rank }] as const)),
)
const MAX_NAME = 256
/** RFC 3339, or Unix time in seconds, milliseconds, microseconds or nanoseconds. */
const DATE = /^\d{4}-\d\d-\d\d[T ][\d:.Z+-]{8,30}$/
const UNIX_TIME = /^(\d{10})(?:\.(\d{1,9})|((?:\d{3}){0,3}))$/

/** @param path - Such as `kubernetes.pod.name`, `k8s_pod_name` or `@timestamp`. */
export function fieldOf(path: string): Field | undefined {
  const words =
    path
      .slice(-MAX_NAME)
      .toLowerCase()
      .match(/[a-z0-9]+/g) ?? []
  const field = FIELDS.get(words.slice(-2).join('')) ?? FIELDS.get(words.at(-1) ?? '')
  // `timestamp` is better than `response_time`.
  return field && { ...field, rank: field.rank + (field.part === 'time' ? 10 * words.length : 0) }
}

export const isTime = (value: string): boolean => DATE.test(value) || UNIX_TIME.test(value)

export function addField(origin: Origin, path: string, value: string): void {
  const { part, rank = 0 } = fieldOf(path) ?? {}
  if (part !== undefined && value !== '' && (part === 'message' || value.length <= MAX_NAME))
    mergeOrigin(origin, { [part]: { value, rank } })
}

export function mergeOrigin(origin: Origin, other: Origin): void {
  for (const part of PARTS) {
    const found = other[part]
    if (found && found.rank < (origin[part]?.rank ?? Number.POSITIVE_INFINITY)) origin[part] = found
  }
}

/** As `kubectl logs --prefix --timestamps` writes it: `[pod/wallet-0/app] 2027-01-15T08:00:00Z `. */
export function formatOrigin({ time, pod, container }: Origin): string {
  const place = pod ? `[pod/${pod.value}${container ? `/${container.value}` : ''}] ` : ''
  return `${place}${time ? `${formatTime(time.value)} ` : ''}`.replace(/[\r\n]/g, ' ')
}

function formatTime(value: string): string {
  const [, seconds, decimals, digits] = UNIX_TIME.exec(value) ?? []
  if (seconds === undefined) return value
  const fraction = decimals ?? digits
  return new Date(1000 * Number(seconds))
    .toISOString()
    .replace('.000', fraction ? `.${fraction}` : '')
}
