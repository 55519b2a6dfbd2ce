/** Whether a pod's guest can pull its images, also tomorrow. No finding quotes a login. Pure. @module */
import { makeFinding, quote } from '../../policy/findings.ts'
import { parseImageReference, repositoryOf } from '../../policy/image.ts'
import type { ImageConfig } from '../../policy/prepare/container.ts'
import {
  credentialsUri,
  namedPlatform,
  REGISTRY_CREDENTIALS,
} from '../../policy/prepare/guest-config.ts'
import { ADAPTOR_USER_DATA, isLocalVm, MAX_USER_DATA } from '../../policy/prepare/limits.ts'
import type { Manifest } from '../../policy/prepare/pod.ts'
import { allContainers } from '../../policy/prepare/pod-spec.ts'
import { asRecord } from '../../policy/prepare/resources.ts'
import type { Finding, Initdata } from '../../policy/types.ts'
import { DOCKER_REGISTRY, hostOf, type Logins, parseLogins } from './accounts.ts'

const GUIDE = 'docs/how-to/seal-secrets.md#private-registries'
const PULL_SECRETS = 'pod.yaml#spec.imagePullSecrets'
const RUNTIME_HANDLER = 'io.containerd.cri.runtime-handler'
/** ECR Public has another name. */
const ECR = /^\d{12}\.dkr[.-]ecr[.-]/
/** The lifetime of the clouds' access tokens, by the user name that goes with them. */
const LIFETIMES: ReadonlyMap<string, string> = new Map([
  ['AWS', '12 hours'],
  ['oauth2accesstoken', 'one hour'],
  ['_dcgcloud_token', 'one hour'],
  ['00000000-0000-0000-0000-000000000000', 'three hours'],
])
const SHORT_TOKENS = [DOCKER_REGISTRY, 'ghcr.io', 'quay.io', 'registry.gitlab.com']
/** Bytes of user data. ECR's passwords and Google's JSON keys are the long ones. */
const LOGIN_BYTES = { short: 300, long: 3750 }
/** The Adaptor's cloud-config entry around auth.json. */
const AUTH_FILE_BYTES = 55

export type PullInput = {
  manifest: Manifest
  imageConfigs: Readonly<Record<string, ImageConfig>>
  data: Initdata['data']
  annotation: string
  /** The sealed auth.json, if the release has one and the user's key opens it. */
  sealed: string | undefined
}

type PodImages = Pick<PullInput, 'manifest' | 'imageConfigs'>
type Image = ImageConfig & { name: string; host: string }
/** `logins` is absent if they cannot be read here. */
type Source = { path: string; logins: Logins | undefined }

export function checkPulls(input: PullInput): Finding[] {
  const { manifest, data, sealed } = input
  const images = listImages(input)
  const ofCluster = readPullSecrets(manifest)
  // The CDH prefers its own setting. Only the Adaptor hands imagePullSecrets to a guest.
  const ofGuest = credentialsUri(data)
    ? { path: REGISTRY_CREDENTIALS, logins: sealed === undefined ? undefined : parseLogins(sealed) }
    : isLocalVm(manifest.pod)
      ? undefined
      : ofCluster
  return [
    ...images.flatMap((image) => [
      ...checkLogin(image, ofGuest, manifest),
      ...checkEncrypted(image, manifest),
    ]),
    ...checkLayers(input),
    ...(ofCluster && namedPlatform(data)?.cloud === 'AWS' ? [checkRoom(input, ofCluster)] : []),
  ]
}

function listImages({ manifest: { pod }, imageConfigs }: PodImages): Image[] {
  const configs = new Map(
    Object.entries(imageConfigs).map(([image, config]) => [repositoryOf(image), config]),
  )
  const names = allContainers(pod).map(({ image }) => repositoryOf(image))
  return [...new Set(names)].map((name) => ({
    ...configs.get(name),
    name,
    host: hostOf(parseImageReference(name)?.domain ?? DOCKER_REGISTRY),
  }))
}

function readPullSecrets({ pod, secrets, neighbours }: Manifest): Source | undefined {
  const account = neighbours.find(
    ({ value }) =>
      value.kind === 'ServiceAccount' &&
      asRecord(value.metadata).name === (pod.serviceAccountName ?? 'default'),
  )
  const files = [account?.value.imagePullSecrets ?? [], pod.imagePullSecrets ?? []]
    .flat()
    .map((one) => secrets.get(String(asRecord(one).name))?.['.dockerconfigjson'])
  if (files.length === 0) return undefined
  const isKnown = files.every((file) => file !== undefined)
  return {
    path: PULL_SECRETS,
    logins: isKnown ? new Map(files.flatMap((file) => [...parseLogins(file)])) : undefined,
  }
}

function checkLogin(
  { name, host, isPrivate }: Image,
  source: Source | undefined,
  { pod }: Manifest,
): Finding[] {
  const isEcr = ECR.test(host)
  const login = source?.logins?.get(host)
  if (source === undefined || (source.logins !== undefined && login === undefined)) {
    const seal = `eigenx-tee secrets set ${REGISTRY_CREDENTIALS} auth.json`
    const remedy = source
      ? `Add a login for ${host} to ${source.path}`
      : isLocalVm(pod)
        ? `Run "${seal}"`
        : `Add imagePullSecrets to the pod, or run "${seal}"`
    const message = `This image is private, and the guest has no credentials for it, so the pod will not start. A guest cannot use its node’s identity. ${isEcr ? 'ECR has no lasting login, so use another registry' : remedy} (${GUIDE}).`
    return isPrivate || isEcr ? [makeFinding('warn', 'IMAGE_PRIVATE', name, message)] : []
  }
  const message = describeExpiry(host, login?.user, source.path)
  return message ? [makeFinding('warn', 'REGISTRY_LOGIN_EXPIRES', name, message)] : []
}

/** @param path - Where the login is kept. @returns A warning, if the login is a cloud's access token. */
export function describeExpiry(
  host: string,
  user: string | undefined,
  path: string,
): string | undefined {
  const isEcr = ECR.test(host)
  const lifetime = LIFETIMES.get(isEcr ? 'AWS' : (user ?? ''))
  if (lifetime === undefined) return undefined
  return `The login for ${host} in ${path} expires after ${lifetime}. The guest keeps its first login, so containers cannot restart after that time. Use ${isEcr ? 'another registry with ' : ''}a lasting token (${GUIDE}).`
}

/** Bytes of user data that the pod's imagePullSecrets take, or may take if they cannot be read here. */
export function estimateLogins(input: PodImages): number {
  const source = readPullSecrets(input.manifest)
  if (source === undefined) return 0
  if (source.logins !== undefined) return measureLogins(source.logins)
  const images = listImages(input)
  const known = images.filter(({ isPrivate, host }) => isPrivate || ECR.test(host))
  const hosts = new Set((known.length > 0 ? known : images).map(({ host }) => host))
  return [...hosts].reduce(
    (sum, host) => sum + LOGIN_BYTES[SHORT_TOKENS.includes(host) ? 'short' : 'long'],
    0,
  )
}

function checkRoom(input: PullInput, { logins }: Source): Finding {
  const room = Math.max(0, MAX_USER_DATA.AWS - ADAPTOR_USER_DATA - input.annotation.length)
  const needed = estimateLogins(input)
  const size = logins
    ? `The pod’s logins take ${needed} bytes.`
    : `A short token takes up to ${LOGIN_BYTES.short} bytes, and an ECR login or a Google key up to ${LOGIN_BYTES.long}.`
  const message = `About ${room} bytes of AWS’s user data remain for imagePullSecrets, and EC2 creates no podVM if they take more. ${size} A sealed login is not part of the user data (${GUIDE}).`
  return makeFinding(needed > room ? 'warn' : 'info', 'PULL_SECRET_SIZE', PULL_SECRETS, message)
}

/** As the Adaptor writes them (`GetImagePullSecrets`). */
function measureLogins(logins: Logins): number {
  const auths = [...logins].map(([host, { user, secret }]) => [
    host,
    { auth: Buffer.from(`${user}:${secret}`).toString('base64') },
  ])
  return AUTH_FILE_BYTES + JSON.stringify({ auths: Object.fromEntries(auths) }).length
}

function checkEncrypted({ name, isEncrypted }: Image, { annotations, pod }: Manifest): Finding[] {
  if (!isEncrypted || annotations[RUNTIME_HANDLER] !== undefined) return []
  const message = `The node will try to unpack this image’s encrypted layers, and fail with ErrImagePull. The node needs the nydus snapshotter, which our cloud guides turn off, and the pod needs the annotation ${RUNTIME_HANDLER}: ${pod.runtimeClassName ?? 'RUNTIME_CLASS'}.`
  return [makeFinding('warn', 'IMAGE_ENCRYPTED', name, message)]
}

/** By digest, because two images of one repository have different layers. */
function checkLayers({ imageConfigs }: PodImages): Finding[] {
  return Object.entries(imageConfigs).flatMap(([image, { emptyPaxPath }]) => {
    if (emptyPaxPath === undefined) return []
    const message = `A guest with guest-components of August 2026 or later fails on this image with "Failed to unpack layer". In one layer, ${quote(emptyPaxPath)} has an empty PAX value, such as the attribute user.overlay.origin that rootless builders leave. Rebuild the image with another builder, or on a newer base image.`
    return [makeFinding('warn', 'IMAGE_LAYER_UNSUPPORTED', repositoryOf(image), message)]
  })
}
