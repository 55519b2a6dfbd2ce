/** The directions of imports, as docs/explanation/architecture.md describes them. */

/** Layers, lowest first. An entry imports only from the layers below its own. */
const FOLDERS = [
  ['sdk'],
  ['certs', 'policy'],
  ['helper', 'kms'],
  ['toolkit'],
  ['bench', 'scripts', 'test'],
]

export const HELPER = [
  ['http.ts', 'https', 'logs', 'schemas.ts'],
  ['config'],
  ['containers', 'quorum'],
  ['identity'],
  ['broker'],
  ['keys'],
  ['doctor', 'unseal', 'volume'],
  ['socket'],
  ['commands.ts'],
  ['main.ts'],
]

export const KMS = [
  ['errors.ts', 'rate-limiter.ts', 'decision.ts'],
  ['config', 'contracts', 'store'],
  ['epoch'],
  ['chain', 'upgrade'],
  ['custody', 'network'],
  ['membership', 'telemetry'],
  ['audit', 'releases', 'tokens'],
  ['authorize'],
  ['collateral', 'peer'],
  ['http'],
  ['threads'],
  ['start'],
  ['node.ts'],
  ['commands', 'index.ts'],
  ['compat', 'deprecated'],
  ['main.ts'],
]

const TOOLKIT = [
  ['built', 'io.ts', 'terminal.ts'],
  ['notices.ts'],
  ['app-label.ts', 'ignore-files.ts', 'lock.ts', 'toml-edit.ts'],
  ['eigenx-toml.ts', 'live', 'load-balancers.ts', 'logs', 'manager', 'oci'],
  ['chain', 'image'],
  ['settings'],
  ['network', 'secrets'],
  ['assessment'],
  ['compose'],
  ['release'],
  ['inspect'],
  ['sim'],
  ['cli'],
]

const RELEASE = [
  ['folder', 'grants'],
  ['plan'],
  ['prepare', 'publish'],
  ['drift', 'env'],
  ['init', 'rollout'],
  ['deploy'],
]

const anyOf = (parent, entries) => `^${parent}(${entries.join('|').replaceAll('.', '\\.')})(/|$)`

/** Entries that no layer names count as the highest, so nothing can import them unnoticed. */
function downwardOnly(parent, layers) {
  return layers.flatMap((layer, rank) =>
    layer.map((entry) => ({
      name: `${parent}${entry} imports only from lower layers`,
      severity: 'error',
      from: { path: anyOf(parent, [entry]) },
      to: {
        path: parent === '' ? anyOf('', FOLDERS.flat()) : `^${parent}`,
        pathNot: anyOf(parent, [entry, ...layers.slice(0, rank).flat()]),
      },
    })),
  )
}

export default {
  forbidden: [
    // The highest folders are not part of the package, and may import anything.
    ...downwardOnly('', FOLDERS.slice(0, -1)),
    ...downwardOnly('helper/', HELPER),
    ...downwardOnly('kms/', KMS),
    ...downwardOnly('toolkit/', TOOLKIT),
    ...downwardOnly('toolkit/release/', RELEASE),
    {
      name: 'no import circles, not even of types',
      severity: 'error',
      from: {},
      to: { circular: true },
    },
    {
      name: 'the conversion of Compose files does no I/O',
      severity: 'error',
      from: { path: '^toolkit/compose/' },
      to: { path: '^(toolkit/io\\.ts|sdk/node/files\\.ts)$' },
    },
    {
      name: 'the delegation manager knows operators only by their wire protocol',
      severity: 'error',
      from: { path: '^toolkit/manager/' },
      to: { path: '^(kms|toolkit/built)/' },
    },
  ],
  options: {
    // dependency-cruiser cannot load TypeScript 7, which has no JavaScript API.
    parser: 'swc',
    // Imports of types count too.
    tsPreCompilationDeps: true,
    includeOnly: anyOf('', FOLDERS.flat()),
  },
}
