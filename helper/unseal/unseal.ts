/**
 * The stdin/stdout contract of the Go helper (eigenx-kms-go `cmd/kmsCDHHelper`). The Confidential
 * Data Hub starts one process for each sealed variable.
 *
 * stdin is one JSON object with `key`, the variable's name, and `app_id` or `stack_id`. stdout is
 * the raw value, without a line break. Errors go to stderr, with a non-zero exit code. Fields that
 * name operators, a chain or an app are ignored, because the initdata is attested and stdin is not.
 *
 * The guest unseals every variable that begins with `sealed.`, including one that the host or an
 * attacker set. So no name returns the mnemonic, and none returns the app key, unlike the Go
 * helper's reserved name.
 * @module
 */
import { createHash } from 'node:crypto'
import { isRecord, tryJson } from '../../sdk/bytes.ts'
import { EigenxError, inputTooLarge, requestInvalid } from '../../sdk/errors.ts'
import type { FoundInitdata } from '../config/find-initdata.ts'
import { isMnemonicName } from '../identity/mnemonic-secret.ts'
import { type OpenedEnvironment, openEnvCache } from './cache.ts'

export const MAX_UNSEAL_BYTES = 64 * 1024
const MAX_NAME = 512

export type UnsealRequest = {
  key: string
  /** The app id on stdin. It is only compared with the initdata's, for a warning. */
  appId: string | undefined
  /** The fields of `REDIRECTING` that were present. */
  ignored: readonly string[]
}

/** Request fields of the Go helper that would redirect it to other operators or another chain. */
const REDIRECTING: readonly string[] = [
  'kms_url',
  'avs_address',
  'operator_set_id',
  'rpc_url',
  'operator_address',
]

export type UnsealDeps = {
  findInitdata: () => Promise<readonly FoundInitdata[]>
  /** Parses these documents and attests. */
  obtain: (found: readonly FoundInitdata[]) => Promise<OpenedEnvironment>
  /** Undefined switches the cache off. */
  cacheDir: string | undefined
  warn: (message: string) => void
}

/**
 * Unknown fields are ignored: the calling plugin may be older or newer than the helper.
 * @throws EigenxError REQUEST_INVALID, INPUT_TOO_LARGE
 */
export function parseUnsealRequest(bytes: Uint8Array): UnsealRequest {
  if (bytes.length > MAX_UNSEAL_BYTES)
    throw inputTooLarge(
      'request',
      'stdin',
      MAX_UNSEAL_BYTES,
      `the request on stdin is larger than ${MAX_UNSEAL_BYTES} bytes`,
    )
  const fields = tryJson(bytes)
  const refuse = (path: string) =>
    requestInvalid(path, 'stdin: expected a JSON object with the strings key and app_id')
  if (!isRecord(fields)) throw refuse('')
  const textOf = (name: string): string | undefined => {
    const value = fields[name]
    if (value === undefined || typeof value === 'string') return value
    throw refuse(name)
  }
  const key = textOf('key') ?? ''
  if (key === '' || key.length > MAX_NAME) throw refuse('key')
  const ignored = REDIRECTING.filter((name) => Object.hasOwn(fields, name))
  return { key, appId: textOf('app_id') ?? textOf('stack_id'), ignored }
}

/**
 * @returns What goes to stdout.
 * @throws EigenxError SECRET_NOT_FOUND, and any error of `obtainIdentity`
 */
export async function unseal(deps: UnsealDeps, input: Uint8Array): Promise<string> {
  const request = parseUnsealRequest(input)
  if (request.ignored.length > 0)
    deps.warn(`stdin's ${request.ignored.join(', ')} ignored: initdata decides`)
  if (isMnemonicName(request.key))
    throw new EigenxError(
      'SECRET_NOT_FOUND',
      'the mnemonic is never served to the CDH',
      { name: request.key },
      { hint: 'The app reads it with getMnemonic().' },
    )
  const { appId, values } = await readEnvironment(deps, await deps.findInitdata())
  if (request.appId !== undefined && request.appId !== appId)
    deps.warn("stdin's app id ignored: it is not the one in initdata")
  return pick(values, request.key)
}

async function readEnvironment(
  { cacheDir, obtain }: UnsealDeps,
  found: readonly FoundInitdata[],
): Promise<OpenedEnvironment> {
  if (cacheDir === undefined) return await obtain(found)
  const cache = await openEnvCache({ folder: cacheDir, initdata: hashOf(found) })
  return (
    (await cache.read()) ??
    (await cache.locked(async () => {
      const cached = await cache.read()
      if (cached !== undefined) return cached
      const environment = withoutMnemonic(await obtain(found))
      await cache.write(environment)
      return environment
    }))
  )
}

function withoutMnemonic({ appId, values }: OpenedEnvironment): OpenedEnvironment {
  return { appId, values: new Map([...values].filter(([name]) => !isMnemonicName(name))) }
}

/** Hashes the raw bytes, so that a cache hit does not have to parse the initdata. */
function hashOf(found: readonly FoundInitdata[]): string {
  const hash = createHash('sha384')
  for (const { bytes } of found) hash.update(`${bytes.length}\n`).update(bytes)
  return hash.digest('hex')
}

/** A missing name is an error, never an empty secret. */
function pick(values: ReadonlyMap<string, string>, name: string): string {
  const value = values.get(name)
  if (value !== undefined) return value
  throw new EigenxError(
    'SECRET_NOT_FOUND',
    `the release has no value of that name (it has ${values.size})`,
    { name },
  )
}
