/**
 * Every setting of a release that is not its attested images' own. No name exempts a setting. Pure.
 * @module
 */

import { VARIABLES } from '../../helper/broker/resources.ts'
import { repositoryOf } from '../../policy/image.ts'
import { resolvePath, resolveSteps } from '../../policy/mount-path.ts'
import type { ImageConfig } from '../../policy/prepare/container.ts'
import { ALWAYS_OF_HOST } from '../../policy/prepare/host-scripts.ts'
import { tryJson } from '../../sdk/bytes.ts'
import { isPin } from '../chain/pins.ts'
import { declaredEnv } from '../chain/release-info.ts'
import {
  DEFAULT_CAPABILITIES,
  describeMount,
  hasOwnCommand,
  hasOwnDirectory,
  hostMounts,
  lineOf,
  listAccess,
  ownVariables,
  type PodContext,
  shapeOf,
  usesBootValue,
} from './container.ts'
import { findWallets, listWalletVariables, variablesOf } from './guarded.ts'
import { type Label, type Line, PHRASES } from './labels.ts'
import type { Container } from './policy-data.ts'
import { type Assessed, SECRETS_LINE } from './release.ts'
import { isCommit, type Variable } from './variables.ts'
import { uniqueLines, withoutLines } from './verdict.ts'
import type { Workload } from './workload.ts'

/** What `listAccess` says under these labels, the comparison says in more detail. */
const COMPARED: readonly Label[] = ['sealed', 'file of the host', 'files of the host']

/** An image with verified provenance. `config` is absent if its registry did not return it. */
export type AttestedImage = { repository: string; commit: string; config: ImageConfig | undefined }
export type AttestedImages = ReadonlyMap<string, AttestedImage>

/** The settings of one container or, without `container`, of the whole pod. */
export type Section = {
  container?: Container
  heading: Line
  image: Line[]
  lines: Line[]
  /** Those of `lines` that only repeat another line. The hash covers them, and the reader is spared them. */
  repeats: Line[]
  /** Those of `lines` that are variables of the image. The hash tells them only by their place. */
  ofImage?: Line[]
}

export const linesOf = ({ heading, image, lines }: Section): Line[] => [heading, ...image, ...lines]

/** Whether the pod is one attested image that runs exactly as it was built. */
export const runsAsBuilt = (sections: readonly Section[]): boolean =>
  sections.length === 1 && sections[0]?.lines.length === 0

export function listDifferences(
  { release, reviews }: Assessed,
  { containers, pod, settings }: Workload,
  images: AttestedImages,
): Section[] {
  const values = Object.entries(release ? declaredEnv(release) : {})
    .filter(([name]) => !isPin(name))
    .map(([name, value]): Line => {
      const shown = name.includes('=') ? JSON.stringify(name) : name
      const commits = containers.map(({ image }) => images.get(image)?.commit)
      return commits.some((commit) => isCommit(value, commit))
        ? ['public value set to the commit', describeCommit(shown, value)]
        : ['public value', `${shown}=${value}`]
    })
  const lines = uniqueLines([
    ...settings,
    ...reviews.identity.flatMap((review): Line[] => [['wallet', review.question], ...review.lines]),
    ...values.sort(),
    ...(release?.encryptedEnv ? [SECRETS_LINE] : []),
  ])
  const sections = containers.map((one) => compareContainer(one, pod, images.get(one.image)))
  if (lines.length > 0)
    sections.push({ heading: ['pod', PHRASES.wholePod], image: [], lines, repeats: [] })
  return sections
}

/** Without `attested`, no setting counts as the image's own, and the image's digest is a setting too. */
export function compareContainer(
  container: Container,
  pod: PodContext,
  attested?: AttestedImage,
): Section {
  const { name, stage, image, args, cwd } = container
  const config = attested?.config
  const { guarded } = container
  const unguarded = guarded ? { ...container, guarded: { ...guarded, lines: [] } } : container
  const candidates: (Line | false)[] = [
    !hasOwnCommand(container, config) && ['command', JSON.stringify(args)],
    !hasOwnDirectory(container, config) && ['directory', normalise(cwd)],
    ...compareVariables(container, pod, attested).sort(),
    ...compareMounts(container, config).sort(),
    ...comparePrivileges(container, config),
  ]
  const compared = candidates.filter((line) => line !== false)
  // The strict review replaces the default one, so it must not show less.
  const access = listAccess(unguarded, pod)
    .filter(([label]) => label !== 'host sets')
    .sort()
  const further = withoutLines(access, compared)
  const origin = attested
    ? `${repositoryOf(image)} (built from ${attested.repository.toLowerCase()})`
    : `${image} (${PHRASES.sourceUnknown})`
  return {
    container,
    heading: ['container', stage === 'main' ? name : `${name} (${stage})`],
    image: [['image', origin]],
    // The guard's lines are unsorted, so that a file's lines keep their order.
    lines: uniqueLines([...compared, ...access, ...(guarded?.lines ?? [])]),
    repeats: [
      ...further.filter(([label]) => COMPARED.includes(label)),
      ...findWallets(container).map((wallet): Line => ['sealed', describeSealed(wallet)]),
    ],
    ofImage: further.filter(([label]) => label === 'variable'),
  }
}

/**
 * The names and paths for which a section's `repeats` do not follow from its other lines. For example,
 * a writable mount at `/a (read-only)` has the line of a read-only mount at `/a`.
 */
export function listAmbiguousNames(container: Container): string[] {
  const wallets = new Set(findWallets(container).map(({ name }) => name))
  return [
    ...variablesOf(container).flatMap(({ name, isSealed }) =>
      isSealed && !/^[\w.-]+$/.test(name) ? name : [],
    ),
    ...hostMounts(container)
      .filter((mount) => !isOfEveryPod(mount))
      .map(({ destination }) => destination)
      .filter((path) => !/^[\w./-]+$/.test(path) || path !== normalise(path)),
    ...listWalletVariables(container).filter((name) => !wallets.has(name)),
  ].sort()
}

const normalise = (path: string): string => `/${resolveSteps(path).join('/')}`

/** The value changes with every release, but provenance covers it. */
const describeCommit = (name: string, value: string): string => `${name} (${value.length} digits)`

function compareVariables(container: Container, pod: PodContext, image?: AttestedImage): Line[] {
  const own = ownVariables(image?.config)
  const variables = variablesOf(container)
  const counts = new Map<string, number>()
  for (const name of [...variables.map((one) => one.name), ...container.open_env])
    counts.set(name, (counts.get(name) ?? 0) + 1)
  const isOwn = ({ name, value }: Variable): boolean =>
    image?.config !== undefined &&
    own.get(name) === value &&
    counts.get(name) === 1 &&
    !usesBootValue(container, value)
  return [
    ...variables.flatMap((variable): Line[] => {
      const { name, value, isSealed } = variable
      if (isSealed) return [['sealed', describeSealed(variable)]]
      if (variable.isFilled) return [lineOf(variable)]
      if (isOwn(variable)) return []
      return isCommit(value, image?.commit)
        ? [['set to the commit', describeCommit(name, value)]]
        : [['variable', `${name}=${value}`]]
    }),
    ...[...own.keys()]
      .filter((name) => !counts.has(name))
      .map((name): Line => ['variable removed', name]),
    ...container.open_env.map(
      (name): Line => ['host sets', `${name} (${shapeOf(container, name, pod) ?? 'any word'})`],
    ),
    ...Object.keys(container.boot_values).map((name): Line => ['host fills in', `$(${name})`]),
  ]
}

/** Names the secret too, unless it is the variable's own. The reference's signature does not count. */
function describeSealed({ name, value }: Variable): string {
  const [, placeholder, payload = ''] = value.split('.')
  const fields = Object(tryJson(Buffer.from(payload, 'base64url')))
  const { name: secret = payload === '' ? placeholder : undefined, provider } = fields
  if (typeof secret !== 'string') return name
  // The CDH ignores the case of a provider.
  const isEnvelope = typeof provider === 'string' && provider.toLowerCase() === 'eigenx'
  const key: unknown = isEnvelope ? fields.annotations?.key : undefined
  // A plugin before 0.8.0 reads only `name`, so both names are shown.
  if (typeof key === 'string' && key !== secret) return `${name} (the secret ${key} of ${secret})`
  if (typeof provider === 'string' && !['kbs', 'eigenx'].includes(provider))
    return `${name} (the secret ${secret} of the provider ${provider})`
  const own = [name, `kbs:///${VARIABLES}${name}`, `kbs+eigenx:///${name}`]
  return own.includes(secret) ? name : `${name} (the secret ${secret})`
}

const isOfEveryPod = ({ volume, destination }: Container['mounts'][number]): boolean =>
  volume === undefined && ALWAYS_OF_HOST.includes(destination)

function compareMounts({ mounts }: Container, image?: ImageConfig): Line[] {
  const declared = image?.volumes?.map(resolvePath) ?? []
  return mounts
    .filter((mount) =>
      mount.kind === 'image_volume'
        ? mount.read_only || !declared.includes(resolvePath(mount.destination))
        : !isOfEveryPod(mount),
    )
    .map((mount) => describeMount({ ...mount, destination: normalise(mount.destination) }))
}

/** A user that the image gives by name is always listed, because only its layers have the ids. */
function comparePrivileges(container: Container, image?: ImageConfig): (Line | false)[] {
  const { user, capabilities } = container
  const ids = `${user.uid}:${[...new Set([user.gid, ...user.additional_gids])].join()}`
  const own = image && (['', '0', 'root'].includes(image.user ?? '') ? '0:0' : image.user)
  const added = capabilities.filter((name) => !DEFAULT_CAPABILITIES.includes(name))
  const dropped = DEFAULT_CAPABILITIES.filter((name) => !capabilities.includes(name))
  const limits = [
    container.readonly_root && 'read-only root',
    container.no_new_privileges && 'no new privileges',
    dropped.length === DEFAULT_CAPABILITIES.length
      ? 'no default capabilities'
      : dropped.map((name) => `no ${name}`).join(', '),
  ].filter(Boolean)
  return [
    ids !== own && ['user', ids],
    ...added.toSorted().map((name): Line => ['capability', name]),
    limits.length > 0 && ['restrictions', limits.join(', ')],
  ]
}
