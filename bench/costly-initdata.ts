/**
 * The initdata that costs an operator most, for `costly.ts`. The cost grows with a document's bytes and
 * with its policy's JSON values, so most documents are near both limits. None fits the operator's cache.
 * @module
 */
import { markerOf } from '../policy/container-guard.ts'
import { stringifyInitdata } from '../policy/initdata/parse.ts'
import type { JsonObject } from '../policy/json.ts'
import { MAX_UNPINNED_INITDATA } from '../policy/judge/judge.ts'
import { prepareRelease } from '../policy/prepare/prepare.ts'
import { MAX_POLICY, splitPolicy } from '../policy/read/rego.ts'
import type { Initdata } from '../policy/types.ts'
import { times } from './costly-requests.ts'

const HEAD = 'version = "0.1.0"\nalgorithm = "sha512"\n[data]\n'
const NAMES = times(64, (index) => `c${index}`)
const PINS = times(16, (index) => `{destination="/m${index}",group=0,files=[]}`)
const TABLE = NAMES.map((name) => `[container_guard.containers.${name}]\nmounts=[${PINS}]\n`).join(
  '',
)
/** An argument of each container, which can be filled. It makes V8 use two bytes for every character. */
const WIDE = '\u0100'

const mounts = (count: number, prefix = ''): JsonObject => ({
  mounts: times(count, (index) => ({
    destination: `${index < 16 ? '' : prefix}/m${index}`,
    read_only: true,
    ...(index < count / 2 ? { kind: 'files' } : { kind: 'scratch', volume: 'v' }),
  })),
})

const unknownKeys = (count: number): JsonObject => ({
  mounts: times(count, (mount) =>
    Object.fromEntries(times(23, (key) => [(23 * mount + key).toString(36), 0])),
  ),
})

/** Documents by name. Those with a policy are variants of `model`. */
export function listCostlyInitdata(model: Initdata): Record<string, string> {
  const parts = splitPolicy(model.data['policy.rego'] ?? '')
  if (parts?.data.ok !== true) throw new RangeError('the model has a policy')
  const { rules, data } = parts
  const [first] = data.value.containers as readonly JsonObject[]
  const rego = (text: string, more: Initdata['data'] = {}): string => {
    const files = { 'policy.rego': text, 'eigenx.toml': `${model.data['eigenx.toml']}\n${TABLE}` }
    return stringifyInitdata({ algorithm: 'sha512', data: { ...model.data, ...files, ...more } })
  }
  const pod = (count: number, fields: JsonObject): string => {
    const containers = NAMES.slice(0, count).map((name) => ({
      ...first,
      name,
      args: [markerOf(name), WIDE],
      ...fields,
    }))
    return `${rules}\npolicy_data := ${JSON.stringify({ ...data.value, containers })}\n`
  }
  const large = (policy: string, filler = '\\"'): string => {
    const room = (MAX_POLICY - 2 * TABLE.length - policy.length) / filler.length
    return rego(policy.replace(WIDE, WIDE + filler.repeat(Math.min(room, 2_000_000))))
  }
  /** At the limit for a release without a pin. */
  const small = (policy: string, more: Initdata['data'] = {}): string => {
    const room = MAX_UNPINNED_INITDATA - Buffer.byteLength(rego(policy, { ...more, 'a.txt': '' }))
    return rego(policy, { ...more, 'a.txt': 'a'.repeat(room) })
  }
  const invalidMounts = pod(23, { mounts: times(4096, () => ({})) })
  return {
    'TOML escapes': `${HEAD}file = "${'a\\n'.repeat(2_790_000)}"\n`,
    'TOML quotes': `${HEAD}file = """${'a"'.repeat(4_190_000)}a"""\n`,
    'TOML quotes, unknown keys': `${HEAD}"policy.rego" = '''${pod(1, unknownKeys(4096))}'''\nfile = """${'a"'.repeat(3_600_000)}a"""\n`,
    'TOML number': `${HEAD}file = ${'1_'.repeat(4_000_000)}1\n`,
    'raw DEL': rego('<DEL>').replace('<DEL>', '\x7f'.repeat(8_000_000)),
    'escaped DEL': rego('\x7f'.repeat(1_380_000)),
    'policy lines': rego('\n'.repeat(4_150_000)),
    'policy defaults': rego('default ExecProcessRequest := true\n'.repeat(119_000)),
    'policy escapes': large(pod(1, {})),
    'many variables': large(pod(64, { env: times(1500, (index) => `V${index}=sealed.x`) })),
    'unknown keys': large(pod(1, unknownKeys(4096))),
    'invalid mounts': large(invalidMounts),
    'many mounts': large(pod(5, mounts(4096))),
    'many mounts, non-ASCII': large(pod(5, mounts(4096)), '\u0800'),
    'deep mounts': large(pod(4, mounts(256, '/a'.repeat(1900)))),
    'small, many variables': small(pod(20, { env: times(4096, () => '') })),
    'small, unknown keys': small(pod(1, unknownKeys(1800))),
    'small, invalid mounts': small(invalidMounts),
    'small, many mounts': small(pod(1, mounts(3300))),
    'small, invalid guard table': small(pod(1, {}), {
      'eigenx.toml': `[container_guard.containers.c0]\nmounts=[${times(80, () => `{files=[${'{},'.repeat(256)}]}`)}]`,
    }),
    'written by prepare': prepareLargePod(model, String(first?.image)),
  }
}

/** As many containers and mounts as a manifest may have, and a long variable in each container. */
function prepareLargePod({ data }: Initdata, image: string): string {
  const containers = NAMES.map((name) => ({
    name,
    image,
    command: ['/app'],
    env: [{ name: 'TEXT', value: '\u0800'.repeat(21_000) }],
    volumeMounts: times(256, (index) => ({ name: 'v', mountPath: `/m${index}` })),
  }))
  const spec = {
    runtimeClassName: 'kata-qemu-snp',
    initContainers: containers.slice(32),
    containers: containers.slice(0, 32),
    volumes: [{ name: 'v', emptyDir: { medium: 'Memory' } }],
  }
  const podYaml = JSON.stringify({
    apiVersion: 'v1',
    kind: 'Pod',
    metadata: { name: 'large' },
    spec,
  })
  const files = { 'eigenx.toml': data['eigenx.toml'] ?? '' }
  return prepareRelease({ podYaml, files, algorithm: 'sha512' }).initdataToml
}
