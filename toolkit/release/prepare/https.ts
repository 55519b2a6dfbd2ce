/** The setting `https`: puts the HTTPS sidecar in front of the app's port. @module */
import type { EigenxConfig } from '../../../helper/config/eigenx-toml.ts'
import { makeFinding } from '../../../policy/findings.ts'
import { type Claim, listClaims, specOf } from '../../../policy/prepare/claims.ts'
import type { ImageConfig } from '../../../policy/prepare/container.ts'
import { DISK_SERVER_IMAGE } from '../../../policy/prepare/disk-server.ts'
import { isPeerPod } from '../../../policy/prepare/persistent-volume.ts'
import { type Manifest, parsePod } from '../../../policy/prepare/pod.ts'
import { allContainers, type Pod } from '../../../policy/prepare/pod-spec.ts'
import { asRecord } from '../../../policy/prepare/resources.ts'
import type { Finding } from '../../../policy/types.ts'
import { writeNewYaml } from '../../../policy/yaml/write.ts'
import { configInvalid } from '../../../sdk/errors.ts'
import { readHttpsSidecar } from '../../built/programs.ts'
import { isDevnet } from '../../secrets/known-mnemonics.ts'
import type { SourceOptions } from '../../settings/prepare-options.ts'
import {
  CERTIFICATE_FOLDER,
  makeClaim,
  makeContainer,
  makeProgram,
  makeServices,
  nameProgram,
  nameService,
  PROGRAM_VOLUME,
  SIDECAR,
  selectorOf,
} from './https-objects.ts'
import { chooseAppPort, closePort } from './https-port.ts'
import { isSimulatedClass } from './volume.ts'

/** Without the tag, which the app's own image may have with another digest. */
export const SIDECAR_IMAGE: string = DISK_SERVER_IMAGE.replace(/:[^:@]+@/, '@')
/** No guest runs the simulator's pod, so the simulator needs no registry for Node's image. */
const SIMULATED_IMAGE: ImageConfig = { cmd: ['node'] }
/** The pod's volume, if the sidecar brings it. */
const OWN_VOLUME = 'https-data'
const KINDS: readonly string[] = ['Deployment', 'StatefulSet', 'ReplicaSet', 'Pod']
const USE_BUCKET =
  'Build the sidecar that keeps its certificate in a bucket: docs/how-to/https.md#several-replicas-or-your-own-hosts'

export type HttpsPlan = {
  /** The manifest, followed by the sidecar's objects. Its own lines keep their numbers. */
  podYaml: string
  editPod: (pod: Pod) => Pod
  imageConfigs: Readonly<Record<string, ImageConfig>>
  findings: readonly Finding[]
}

/** @param path - Of the release settings. @throws EigenxError CONFIG_INVALID */
export async function planHttps(
  podYaml: string,
  options: SourceOptions,
  config: EigenxConfig | undefined,
  path: string,
): Promise<HttpsPlan> {
  const { https: domain, httpsImage: image = SIDECAR_IMAGE, acmeDirectory } = options
  const refusal = (cause: string): Error => configInvalid(path, `${path}: prepare.https: ${cause}`)
  if (domain === undefined) {
    if ((options.httpsPort ?? options.httpsImage ?? acmeDirectory) !== undefined)
      throw refusal('https_port, https_image and acme_directory need the domain: https = "…"')
    return { podYaml, editPod: (pod) => pod, imageConfigs: {}, findings: [] }
  }
  if (options.guardedStart !== true || options.declaredPortsOnly !== true)
    throw refusal(
      'set guarded_start = true and declared_ports_only = true too, or the host reaches the app’s port without TLS',
    )
  const manifest = parsePod(podYaml, options.workload, () => {})
  const runtimeClassName = options.runtimeClass ?? manifest.pod.runtimeClassName
  const isSimulated = config !== undefined && isDevnet(config) && isSimulatedClass(runtimeClassName)
  const isServed = isSimulated || isPeerPod({ ...manifest.pod, runtimeClassName })
  const obstacle = findHttpsObstacle(manifest, isServed)
  if (obstacle !== undefined) throw refusal(obstacle)
  const appPort = chooseAppPort(manifest.pod, options.httpsPort, (port) => `https_port = ${port}`)
  if (typeof appPort === 'string') throw refusal(appPort)

  const program = await readHttpsSidecar()
  const name = nameService(manifest.name)
  const claim = findMountedClaim(manifest)
  const volume = claim?.volume ?? OWN_VOLUME
  const whole = allContainers(manifest.pod).filter(({ volumeMounts = [] }) =>
    volumeMounts.some((mount) => mount.name === volume && !mount.subPath && !mount.readOnly),
  )
  const needsRoot = whole.length > 0 && manifest.pod.securityContext?.runAsNonRoot !== true
  const sidecar = makeContainer({ image, domain, appPort, acmeDirectory, volume, needsRoot })
  const volumes = [
    { name: PROGRAM_VOLUME, configMap: { name: nameProgram(manifest.name, program) } },
    ...(claim ? [] : [{ name: volume, persistentVolumeClaim: { claimName: name } }]),
  ]
  // The user's own object of that name wins, for a load balancer's annotations or a storage class.
  const lacks = (kind: string): boolean =>
    !manifest.neighbours.some(
      ({ value }) => value.kind === kind && asRecord(value.metadata).name === name,
    )
  const closed = closePort(manifest.pod, appPort)
  const objects = [
    // Not public: version 0.8.0 wrote this Service too, and a controller may have made it internal.
    ...(lacks('Service') ? makeServices({ ...manifest, pod: closed.pod }, false) : []),
    ...(!claim && lacks('PersistentVolumeClaim') ? [makeClaim(manifest, !isServed)] : []),
    makeProgram(manifest, program),
  ]
  return {
    podYaml: [podYaml.replace(/(?<!\n)$/, '\n'), ...objects.map(writeNewYaml)].join('---\n'),
    editPod: (written) => {
      const { pod } = closePort(written, appPort)
      const containers = [...pod.containers, sidecar]
      return { ...pod, containers, volumes: [...(pod.volumes ?? []), ...volumes] }
    },
    imageConfigs: isSimulated ? { [SIDECAR_IMAGE]: SIMULATED_IMAGE } : {},
    findings: [
      ...closed.findings,
      ...whole.map((container) => reportWholeMount(container.name)),
      makeFinding(
        'info',
        'APPLY_TOO_LARGE',
        'pod.yaml',
        'The HTTPS sidecar’s ConfigMap is too large for client-side apply. Use "deploy", or "kubectl apply --server-side".',
      ),
    ],
  }
}

/** @param isServed - A disk server has the pod's volume, so several containers can mount the volume. */
export function findHttpsObstacle(manifest: Manifest, isServed: boolean): string | undefined {
  const { pod, kind, workload } = manifest
  if (!KINDS.includes(kind)) return `the sidecar needs one of ${KINDS.join(', ')}, not a ${kind}`
  if (Number(asRecord(workload.value.spec).replicas ?? 1) > 1)
    return `replicas cannot share the volume that keeps the certificate. ${USE_BUCKET}`
  const claim = findMountedClaim(manifest)
  if (claim && (!isServed || specOf(claim).volumeMode === 'Block'))
    return `on your own hosts only one container can mount the volume, so the sidecar cannot keep its certificate there. ${USE_BUCKET}`
  if (allContainers(pod).some(({ name }) => name === SIDECAR))
    return `the pod has a container named ${SIDECAR} already: delete or rename that container`
  const taken = pod.volumes?.find(({ name }) => name === PROGRAM_VOLUME || name === OWN_VOLUME)
  if (taken) return `the pod has a volume named ${taken.name} already: rename that volume`
  if (Object.keys(selectorOf(manifest)).length === 0)
    return 'give the pod a label, by which the Service can select it'
  return undefined
}

function findMountedClaim(manifest: Manifest): Claim | undefined {
  const claims = listClaims(manifest)
  const mounts = allContainers(manifest.pod).flatMap(({ volumeMounts = [] }) => volumeMounts)
  return mounts.map(({ name }) => claims.get(name)).find((claim) => claim !== undefined)
}

const reportWholeMount = (container: string): Finding =>
  makeFinding(
    'warn',
    'VOLUME_NOT_EMPTY',
    `pod.yaml#${container}.volumeMounts`,
    `This container mounts the whole volume, and so sees the HTTPS sidecar’s folder ${CERTIFICATE_FOLDER}. A new database may refuse a folder that is not empty. If the volume has no data yet, give the mount a subPath.`,
  )
