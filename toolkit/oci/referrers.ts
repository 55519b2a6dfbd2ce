/**
 * Finds the Sigstore bundles that are attached to an image. Source: OCI distribution specification
 * 1.1, "Listing Referrers" and "Referrers Tag Schema".
 * @module
 */
import * as z from 'zod'
import type { ImageReference } from '../../policy/image.ts'
import {
  faultOf,
  isDenial,
  isNetworkFailure,
  isOutage,
  openRegistry,
  type Registry,
  statusOf,
} from './client.ts'

export const SLSA_PROVENANCE = 'https://slsa.dev/provenance/v1'
const BUNDLE_TYPE = 'application/vnd.dev.sigstore.bundle'
/** In an index under the fallback tag, cosign gives the type of the manifest's empty configuration. */
const EMPTY_TYPE = 'application/vnd.oci.empty.v1+json'
const MAX_REFERRERS = 32
const MAX_BUNDLES = 8
/** Registries without the referrers API respond with one of these. */
const NO_API = [400, 404, 405, 406]

const Typed = z.looseObject({
  artifactType: z.string().nullish(),
  annotations: z.record(z.string(), z.string()).nullish(),
})
const Descriptor = Typed.extend({
  digest: z.string().regex(/^sha256:[0-9a-f]{64}$/),
  mediaType: z.string().nullish(),
})
const Index = z.looseObject({ manifests: z.array(z.unknown()) })
const Manifest = Typed.extend({ layers: z.array(Descriptor) })
type Typed = z.infer<typeof Typed>
type Descriptor = z.infer<typeof Descriptor>

export type Attached = {
  /** Parsed JSON, unverified. */
  bundles: unknown[]
  /** Why the list may be incomplete. */
  fault?: string
  /** The fault is no response about the image. Unlike an outage it may last, as with a registry on a private network. */
  isUnread?: true
  /** A rate limit, a server error or a broken connection, which may have hidden a bundle. */
  outage?: string
}

/**
 * The reader makes one request at a time for an image. Images of one repository share its token,
 * and a repository whose registry never responded is not tried again.
 */
export function createProvenanceReader(): (
  reference: ImageReference & { digest: string },
) => Promise<Attached> {
  const sessions = new Map<string, { registry: Registry; unreachable?: string }>()
  return async (reference) => {
    const name = `${reference.domain}/${reference.path}`
    const session = sessions.get(name) ?? { registry: openRegistry(reference) }
    sessions.set(name, session)
    const { registry, unreachable } = session
    if (unreachable !== undefined) return { bundles: [], fault: unreachable, isUnread: true }
    try {
      return await readBundles(registry, await listCandidates(registry, reference.digest))
    } catch (error) {
      const isUnreachable = isNetworkFailure(error) && !registry.hasResponded()
      if (!isUnreachable) return { bundles: [], ...classifyFailure(error) }
      session.unreachable = faultOf(error)
      return { bundles: [], fault: session.unreachable, isUnread: true }
    }
  }
}

function classifyFailure(error: unknown): Omit<Attached, 'bundles'> {
  const fault = faultOf(error)
  if (isOutage(error)) return { outage: fault }
  return isDenial(error) ? { fault } : { fault, isUnread: true }
}

/** Those that the index calls bundles come first. */
async function listCandidates(registry: Registry, digest: string): Promise<Descriptor[]> {
  const list = async (resource: string, absent: readonly number[]): Promise<Descriptor[]> => {
    const index = Index.safeParse(await readIfThere(registry, resource, absent)).data
    const entries = (index?.manifests ?? [])
      .flatMap((entry) => Descriptor.safeParse(entry).data ?? [])
      .filter(mayBeProvenance)
    return [
      ...entries.filter(({ artifactType }) => isBundle(artifactType)),
      ...entries.filter(({ artifactType }) => (artifactType || EMPTY_TYPE) === EMPTY_TYPE),
    ]
  }
  const listed = await list(`referrers/${digest}`, NO_API)
  // What was pushed before a registry had the API may be only under the tag.
  return listed.length > 0 ? listed : list(`manifests/${digest.replace(':', '-')}`, [404])
}

/** A referrer that was deleted or cannot be read does not hide the others. */
async function readBundles(registry: Registry, candidates: Descriptor[]): Promise<Attached> {
  const attached: Attached = { bundles: [] }
  for (const [at, entry] of candidates.entries()) {
    if (at === MAX_REFERRERS || attached.bundles.length === MAX_BUNDLES)
      return { ...attached, fault: 'it has too many attachments, so give its bundle with --bundle' }
    try {
      const bundle = await readBundle(registry, entry)
      if (bundle !== undefined) attached.bundles.push(bundle)
    } catch (error) {
      Object.assign(attached, classifyFailure(error))
    }
  }
  return attached
}

async function readBundle(registry: Registry, entry: Descriptor): Promise<unknown> {
  const found = await readIfThere(registry, `manifests/${entry.digest}`, [404])
  const manifest = Manifest.safeParse(found).data
  const [layer] = manifest?.layers ?? []
  if (manifest === undefined || layer === undefined || !mayBeProvenance(manifest)) return undefined
  if (![entry.artifactType, manifest.artifactType, layer.mediaType].some(isBundle)) return undefined
  return (await registry.json(`blobs/${layer.digest}`)).value
}

const isBundle = (type: string | null | undefined): boolean =>
  type?.startsWith(BUNDLE_TYPE) === true

const mayBeProvenance = ({ annotations }: Typed): boolean =>
  (annotations?.['dev.sigstore.bundle.predicateType'] ?? SLSA_PROVENANCE) === SLSA_PROVENANCE

/** @param absent - The HTTP statuses that mean that there is no such resource. */
async function readIfThere(
  registry: Registry,
  resource: string,
  absent: readonly number[],
): Promise<unknown> {
  try {
    return (await registry.json(resource)).value
  } catch (error) {
    if (absent.includes(statusOf(error) ?? 0)) return undefined
    throw error
  }
}
