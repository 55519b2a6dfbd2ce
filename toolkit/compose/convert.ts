/**
 * Converts a Compose file into `pod.yaml`. Each key is converted, named as a difference, or named
 * as an obstacle. Pure. Source: the Compose specification, and compose-go.
 * @module
 */
import type { ImageConfig } from '../../policy/prepare/container.ts'
import { describeLargeParts } from '../../policy/prepare/large-parts.ts'
import type { PodContainer } from '../../policy/prepare/pod-spec.ts'
import type { Notice } from '../notices.ts'
import { convertCommand, convertHealthCheck, convertHooks } from './commands.ts'
import { checkScripts, programOf } from './contents.ts'
import { reportDataKeys } from './data-keys.ts'
import { describeDifferences, LASTING } from './differences.ts'
import { convertHostname } from './hostname.ts'
import { convertHosts } from './hosts.ts'
import { convertImage } from './images.ts'
import { formatManifest, ifAny, protocolOf } from './manifest.ts'
import { convertPorts, isBehindSidecar, type Published } from './ports.ts'
import { loadPrivateFiles } from './private-files.ts'
import type { Earlier, Project } from './project.ts'
import { type Obstacle, Reader } from './reader.ts'
import { type Reading, readingOf } from './reading.ts'
import { assignNames, type NamedSecret } from './secret-names.ts'
import { listServices, type Service } from './services.ts'
import {
  addPodSettings,
  convertResources,
  convertSecurity,
  type PodSettings,
  refuseHostAccess,
} from './settings.ts'
import { listOverrideFiles, SIMULATOR_KEY, variableOrigin } from './sources.ts'
import { orderDependencies, reportOrder, reportRestarts } from './start.ts'
import { listUnanswered, markPrograms, type Unanswered } from './unanswered.ts'
import { formatVariables, importDotenv, loadDotenv, readVariables } from './variables.ts'
import { checkStraySecrets, sealCopies } from './visibility.ts'
import { convertVolumes, mountsClaim } from './volumes.ts'
import { MERGE_FIRST, parseYaml, SyntaxFault } from './yaml.ts'

export type Conversion = {
  /** The Deployment's name. */
  name: string
  manifest: string
  /** One message for each way in which the pod differs from the Compose file. */
  differences: Notice[]
  /** Those of them that are printed whenever they apply, such as that the pod lacks a part of a file. */
  lasting: Notice[]
  /** Those that the pod gets, and the other variables of `.env`. */
  secrets: NamedSecret[]
  hasExecProbes: boolean
  /** As in the lock file. */
  imageVolumes: string[]
  /** Values of `deploy --image`, for the images that are still to be built. */
  imageFlags: string[]
}

export type Attempt = {
  reading: Reading
  /** Present if these files are the only obstacles. */
  unanswered?: Unanswered
} & (Conversion | { obstacles: Obstacle[] })
type Draft = Omit<Conversion, 'secrets' | 'differences' | 'lasting'>

const NOTHING_EARLIER: Earlier = {
  locked: [],
  sealed: new Map(),
  sealedFiles: [],
  mounts: [],
  dataFolderOf: () => undefined,
  mayPublish: true,
}
const TOP_KEYS = [
  'version',
  'name',
  'services',
  'networks',
  'volumes',
  'configs',
  'secrets',
  'include',
  'models',
] as const
/** Compressed bytes that a pod's own settings can add to the smallest pod's user data on AWS, in the short form. */
const AWS_ROOM = 10_000

/** @returns The obstacles in the order of their lines, if there are any. */
export function convertCompose(project: Project): Attempt {
  const { earlier = NOTHING_EARLIER } = project
  // A secret's name depends on all other secrets, so a first pass collects them.
  const first = new Reader(project)
  const isRefused = attempt(first) === undefined
  const { sealedFiles, sources } = first.findings
  // One mount may have pinned a file that a later mount seals.
  if ([...sources.values()].some(({ id, fingerprint }) => fingerprint && sealedFiles.has(id)))
    return convertCompose({ ...project, earlier: { ...earlier, sealedFiles: [...sealedFiles] } })
  if (isRefused) return refusalOf(first)
  const unanswered = listUnanswered(first)
  for (const file of unanswered?.files ?? [])
    first.refuse(file, `List ${file.written} under "secrets" or "configs".`)
  if (unanswered) return { ...refusalOf(first), unanswered }
  const secrets = assignNames([...first.secrets.named.values()], earlier)
  const names = secrets.flatMap(({ name, origins }) => origins.map((one) => [one, name] as const))
  const root = new Reader(project, new Map(names))
  const draft = attempt(root)
  if (draft === undefined) return refusalOf(root)
  for (const { name, value, origins, source } of secrets)
    if (value !== undefined && !origins.includes(variableOrigin(name)))
      root.differ('sealed', `${name} (${source})`)
  const differences = describeDifferences(root.findings.differences)
  const lasting = describeDifferences(root.findings.differences, LASTING)
  return { ...draft, secrets, differences, lasting, reading: readingOf(root) }
}

function attempt(root: Reader): Draft | undefined {
  try {
    const draft = convert(root)
    return root.findings.obstacles.length > 0 ? undefined : draft
  } catch (fault) {
    if (!(fault instanceof SyntaxFault)) throw fault
    return root.refuse(fault, fault.message)
  }
}

function refusalOf(root: Reader): Attempt {
  const distinct = new Map(root.findings.obstacles.map((one) => [JSON.stringify(one), one]))
  const obstacles = [...distinct.values()].sort((a, b) => a.line - b.line)
  return { obstacles, reading: readingOf(root) }
}

function convert(root: Reader): Draft | undefined {
  const { project } = root
  const file = parseYaml(project.text)
  if (!['services', 'include'].some((key) => file.entries?.has(key)))
    return root.refuse(
      file,
      'This is not a Compose file: it has no "services" at the start of a line.',
    )
  const simulatorMark = file.entries?.get(SIMULATOR_KEY)
  if (simulatorMark)
    return root.refuse(
      simulatorMark,
      'This file has the simulator’s settings, and may have its secrets. Merge your Compose files again, without "sim run".',
    )
  loadDotenv(root)
  const top = root.fields(file, TOP_KEYS)
  if (top.include) root.refuse(top.include, `include is not supported. ${MERGE_FIRST}`)
  root.ignore(top.models)
  if (top.name) root.findings.projectName = root.forManifest(top.name)
  reportOverride(root)
  loadPrivateFiles(root, top)
  const services = listServices(root, root.entries(top.services))
  if (services.length === 0 && !top.include)
    root.refuse(top.services ?? file, 'No service would run.')
  const name = project.nameOf(root.findings.projectName)
  const images = new Map(
    services.map((one) => {
      const image = convertImage(one.reader, one.node, one.fields, one.container)
      return [one, { ...image, config: project.image(image.name, one.fields.user !== undefined) }]
    }),
  )
  const ports = convertPorts(root, services, top.networks, (one) => images.get(one)?.config)
  const hostAliases = convertHosts(root, services, top.networks)
  const storage = convertVolumes(root, images, top, name)
  const hostname = convertHostname(root, services, storage)
  const settings: PodSettings = { sysctls: new Map(), groups: new Set() }
  const containers = new Map(
    services.map((one) => {
      const { name: image = '', config } = images.get(one) ?? {}
      addPodSettings(one.reader, one.fields, settings)
      reportDataKeys(one, config, mountsClaim(storage, one))
      const volumeMounts = ifAny(storage.mounts.get(one) ?? [])
      return [
        one,
        { name: one.container, image, ...convertService(one, config, ports), volumeMounts },
      ]
    }),
  )
  for (const [one, container] of containers) {
    const program = programOf(container as PodContainer, images.get(one)?.config)
    markPrograms(one.reader, program)
    checkScripts(one.reader, program)
  }
  sealCopies(root)
  checkStraySecrets(root)
  const toContainers = (list: readonly Service[]): object[] =>
    list.flatMap((one) => containers.get(one) ?? [])
  reportOrder(services)
  const { bytes, text } = describeLargeParts(
    [...containers.values()] as PodContainer[],
    (container) => storage.pinned.get(container) ?? 0,
  )
  if (project.isAws && bytes > AWS_ROOM) root.differ('user-data', text)
  importDotenv(root)
  return {
    name,
    manifest: formatManifest({
      name,
      hostname,
      hostAliases,
      settings,
      storage,
      ports: ports.filter((one) => !isBehindSidecar(root, one)),
      isOwnHosts: project.isOwnHosts,
      hasDotenv: root.dotenv.size > 0,
      containers: toContainers(services.filter(({ role }) => role === 'main')),
      initContainers: toContainers(orderDependencies(services)),
    }),
    hasExecProbes: root.findings.differences.has('exec'),
    imageVolumes: storage.imageVolumes,
    imageFlags: [...images.values()].flatMap(({ flag }) => flag ?? []),
  }
}

function reportOverride(root: Reader): void {
  for (const name of listOverrideFiles(root.project.file))
    if (root.project.entry(root.resolve(name)).kind !== 'missing') root.differ('override', name)
}

function convertService(
  service: Service,
  image: ImageConfig | undefined,
  published: readonly Published[],
): object {
  const { reader, fields, role } = service
  refuseHostAccess(reader, fields)
  const context = { reader, variables: readVariables(reader, fields) }
  const command = convertCommand(context, fields, image)
  const isAwaited = role === 'sidecar' && service.mustBeHealthy
  const startupProbe = convertHealthCheck(context, fields.healthcheck, isAwaited)
  if (service.mustBeHealthy && startupProbe === undefined) reader.differ('image-health')
  // Kubernetes allows no hook in an init container.
  if (role === 'init') reader.ignore(fields.post_start, fields.pre_stop)
  const lifecycle = role === 'init' ? undefined : convertHooks(context, fields)
  const workingDir = (fields.working_dir && reader.forManifest(fields.working_dir)) || undefined
  if (fields.working_dir && workingDir?.startsWith('/') === false)
    reader.refuse(fields.working_dir, 'working_dir must begin with /.')
  const own = published.filter((one) => one.service === service)
  const ports = new Map(
    own.map(({ target, protocol }) => [
      target + protocol,
      { containerPort: target, ...protocolOf(protocol) },
    ]),
  )
  reportRestarts(service, image)
  return {
    ...(role === 'sidecar' && { restartPolicy: 'Always' }),
    ...command,
    workingDir,
    ports: ifAny([...ports.values()]),
    env: ifAny(formatVariables(reader, context.variables)),
    startupProbe,
    lifecycle,
    securityContext: convertSecurity(reader, fields, image),
    resources: convertResources(reader, fields),
  }
}
