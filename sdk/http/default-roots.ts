/**
 * The root certificates that this Node.js process trusts by default, as PEM texts. Node cannot list
 * them before 22.15, nor on any version when it uses OpenSSL's store.
 * @module
 */

/** Where builds of OpenSSL keep their default file. The first is relative to Node, as in conda. */
const OPENSSL_FILES = [
  '../ssl/cert.pem',
  '/etc/pki/tls/cert.pem',
  '/opt/homebrew/etc/openssl@3/cert.pem',
  '/usr/local/etc/openssl@3/cert.pem',
  '/etc/ssl/cert.pem',
]
const OPENSSL_FOLDER = '/etc/ssl/certs'
/** OpenSSL finds the certificates of a folder by these names only. */
const HASHED_NAME = /^[0-9a-f]{8}\.\d+$/

let last: { source: unknown; roots: readonly string[] } | undefined

/** @returns The same array until the defaults change. */
export function defaultRoots(): readonly string[] {
  const { env, config, getBuiltinModule } = globalThis.process
  const tls: { rootCertificates: readonly string[]; getCACertificates?(): readonly string[] } =
    getBuiltinModule('node:tls')
  const isOpenssl = usesOpensslStore()
  const listed = isOpenssl ? undefined : tls.getCACertificates?.()
  const source = listed ?? `${isOpenssl} ${env.NODE_EXTRA_CA_CERTS}`
  if (last?.source === source) return last.roots
  const roots = [
    // Set in the builds of some distributions.
    read(Object(config.variables).openssl_system_ca_path),
    ...(listed ?? [
      ...(isOpenssl ? opensslRoots() : tls.rootCertificates),
      read(env.NODE_EXTRA_CA_CERTS),
    ]),
  ]
  last = { source, roots }
  return roots
}

function usesOpensslStore(): boolean {
  const { env, execArgv, config } = globalThis.process
  const flags = `${env.NODE_OPTIONS} ${execArgv.join(' ')}`.replaceAll('_', '-')
  if (flags.includes('--use-openssl-ca')) return true
  const isDefault = config.target_defaults?.defines?.includes('NODE_OPENSSL_CERT_STORE') === true
  return isDefault && !flags.includes('--use-bundled-ca')
}

function opensslRoots(): string[] {
  const { env, execPath, getBuiltinModule } = globalThis.process
  const { existsSync, readdirSync } = getBuiltinModule('node:fs')
  const { delimiter, dirname, join, resolve } = getBuiltinModule('node:path')
  const file =
    env.SSL_CERT_FILE ??
    OPENSSL_FILES.map((path) => resolve(dirname(execPath), path)).find(existsSync)
  const hashed = (env.SSL_CERT_DIR ?? OPENSSL_FOLDER).split(delimiter).flatMap((folder) =>
    orElse(() => readdirSync(folder), [])
      .filter((name) => HASHED_NAME.test(name))
      .map((name) => join(folder, name)),
  )
  return [file, ...hashed].map(read)
}

function read(path: string | undefined): string {
  const { readFileSync } = globalThis.process.getBuiltinModule('node:fs')
  return path ? orElse(() => readFileSync(path, 'latin1'), '') : ''
}

/** Node, too, goes on without a source of roots that it cannot read. */
function orElse<T>(attempt: () => T, fallback: T): T {
  try {
    return attempt()
  } catch {
    return fallback
  }
}
