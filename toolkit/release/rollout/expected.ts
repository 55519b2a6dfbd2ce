/** What `deploy` expects to run, and how it tells a pod of this release from others. Pure. @module */
import { parseStoredEigenxToml } from '../../../helper/config/eigenx-toml.ts'
import { INITDATA_ANNOTATION, parseInitdata } from '../../../policy/initdata/parse.ts'
import type { Manifest } from '../../../policy/prepare/pod.ts'
import { asRecord } from '../../../policy/prepare/resources.ts'
import { bytesToHex, utf8ToBytes } from '../../../sdk/bytes.ts'
import { isEigenxError } from '../../../sdk/errors.ts'
import { shellWord } from '../../../sdk/node/shell.ts'
import { SECRETS_ANNOTATION } from '../folder/sources.ts'

/** Old and new pods of a rollout have two. Other apps in the namespace have more. */
const MAX_CACHED = 256

/** `earlier`: any other release of the app. `foreign`: another app's pod, or one without initdata. */
export type Origin = 'current' | 'earlier' | 'foreign'

export type Expected = {
  kind: string
  name: string
  /** The manifest's, if it has that field. */
  replicas?: unknown
  /** The guest encrypts the containers' output. */
  hasLogRecipient?: boolean
  originOf: (annotations: Readonly<Record<string, unknown>>) => Origin
  /** A command line for the user, with the deployment's context and namespace. */
  kubectl: (args: string) => string
}

/** @param scope - kubectl's flags for the context and the namespace. */
export function expectManifest(
  { kind, name, workload, annotations: wanted }: Manifest,
  scope: readonly string[],
): Expected {
  const cache = new Map<unknown, Identity | undefined>()
  const identify = (annotation: unknown): Identity | undefined => {
    if (cache.size >= MAX_CACHED) cache.clear()
    if (!cache.has(annotation)) cache.set(annotation, readIdentity(annotation))
    return cache.get(annotation)
  }
  const own = identify(wanted[INITDATA_ANNOTATION])
  return {
    kind,
    name,
    replicas: asRecord(workload.value.spec).replicas,
    hasLogRecipient: own?.hasLogRecipient === true,
    originOf(annotations) {
      const its = identify(annotations[INITDATA_ANNOTATION])
      if (its === undefined || its.app !== own?.app) return 'foreign'
      const hasSecrets = annotations[SECRETS_ANNOTATION] === wanted[SECRETS_ANNOTATION]
      return its.hash === own.hash && hasSecrets ? 'current' : 'earlier'
    },
    kubectl: (args) =>
      ['kubectl', args, ...scope.map((flag) => flag.replace(/(?<==).*/s, shellWord))].join(' '),
  }
}

export function isSameInitdata(a: unknown, b: unknown): boolean {
  const hash = readIdentity(a)?.hash
  return hash !== undefined && hash === readIdentity(b)?.hash
}

/**
 * By hash, because two versions of zlib may compress one initdata differently. The short form is not
 * expanded: it must replace a pod whose full form was too large to start.
 */
type Identity = { app: string; hash: string; hasLogRecipient: boolean }

function readIdentity(annotation: unknown): Identity | undefined {
  if (typeof annotation !== 'string') return undefined
  try {
    const { data, sha384 } = parseInitdata(utf8ToBytes(annotation))
    const { appId, containerGuard } = parseStoredEigenxToml(data['eigenx.toml'] ?? '')
    const hasLogRecipient = Boolean(containerGuard?.logsTo?.length)
    return { app: appId.toLowerCase(), hash: bytesToHex(sha384), hasLogRecipient }
  } catch (error) {
    if (isEigenxError(error)) return undefined
    throw error
  }
}
