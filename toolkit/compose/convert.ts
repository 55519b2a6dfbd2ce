/**
 * Converts a Compose file into `pod.yaml`. Each key is converted, named as a difference, or named
 * as an obstacle. Pure. Source: the Compose specification, and compose-go.
 *
 * The way from the user's files to `pod.yaml`. `release/env/compose/follow.ts` runs these steps, and
 * its folder does their I/O:
 *
 * 1. `earlier.ts` collects what must stay as it is: names, data folders, and which files are sealed.
 * 2. `convertCompose` reads the Compose file (`yaml.ts`), `.env` (`dotenv.ts`) and the mounted files
 *    (`files.ts`). Its caller repeats it until every file and image that it asks for has been loaded.
 * 3. Each service becomes a container. A `Reader` collects the obstacles and differences, and a
 *    marker stands for each secret (`secrets.ts`) until `sealing.ts` writes the secret's name.
 * 4. `manifest.ts` builds the Kubernetes objects, and `format.ts` writes them as YAML.
 * 5. `merge-manifest.ts` merges that text into `pod.yaml`, and keeps the user's edits.
 * 6. The caller seals the secrets, and writes the lock.
 *
 * Terms:
 *
 * - The *lock* is the committed record of the last conversion: what it read, and the manifest that it
 *   produced. That manifest is the base of the next merge (`lock.ts`).
 * - A *source* is a local file or folder that a conversion reads, such as `conf/app.ini`. A command
 *   that does not convert compares the sources with the lock, to notice edits (`sources.ts`).
 * - An *answer* says whether a mounted file is sealed or public. The user gives it at a prompt, or
 *   lists the file under `secrets` or `configs`. The lock keeps it (`visibility.ts`).
 * - An *adoption* is the conversion of an app that has a `pod.yaml` but no lock. The merge then has
 *   no recorded base, so `adoption.ts` constructs one.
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
import type { ReadImage } from './image-volumes.ts'
import { convertImage, type Image } from './images.ts'
import { formatManifest, ifAny, protocolOf } from './manifest.ts'
import { convertPorts, isBehindSidecar, type Published } from './ports.ts'
import { loadPrivateFiles } from './private-files.ts'
import type { Earlier, Project } from './project.ts'
import { type Fields, type Obstacle, Reader } from './reader.ts'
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
import { convertVolumes, mountsClaim, type Storage } from './volumes.ts'
import { MERGE_FIRST, type Node, parseYaml, SyntaxFault } from './yaml.ts'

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
type Images = ReadonlyMap<Service, Image & ReadImage>
type Containers = ReadonlyMap<Service, object>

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
  const names = secrets.flatMap(({ name, origins }) =>
    origins.map((origin) => [origin, name] as const),
  )
  const root = new Reader(project, new Map(names))
  const draft = attempt(root)
  if (draft === undefined) return refusalOf(root)

  for (const { name, value, origins, source } of secrets)
    if (value !== undefined && !origins.includes(variableOrigin(name)))
      root.reportDifference('sealed', `${name} (${source})`)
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
  const distinct = new Map(
    root.findings.obstacles.map((obstacle) => [JSON.stringify(obstacle), obstacle]),
  )
  const obstacles = [...distinct.values()].sort((a, b) => a.line - b.line)
  return { obstacles, reading: readingOf(root) }
}

/** A refusal is recorded in `root`, and the conversion goes on, so that one run names all obstacles. */
function convert(root: Reader): Draft | undefined {
  const { project } = root
  const file = parseYaml(project.text)
  const top = readTopLevel(root, file)
  if (top === undefined) return undefined

  loadPrivateFiles(root, top)
  const services = listServices(root, root.entries(top.services))
  // `include` has been refused already, and may hold the services.
  if (services.length === 0 && !top.include)
    root.refuse(top.services ?? file, 'No service would run.')
  const name = project.nameOf(root.findings.projectName)
  const images = convertImages(project, services)

  // What the services share comes first, because their containers refer to it.
  const ports = convertPorts(root, services, top.networks, (service) => images.get(service)?.config)
  const hostAliases = convertHosts(root, services, top.networks)
  const storage = convertVolumes(root, images, top, name)
  const hostname = convertHostname(root, services, storage)
  const { containers, settings } = convertContainers(images, ports, storage)

  // These steps need the mounted files and the secrets of all services.
  checkPrograms(containers, images)
  sealCopies(root)
  checkStraySecrets(root)
  reportOrder(services)
  reportLargeUserData(root, containers, storage)
  importDotenv(root)

  const toContainers = (list: readonly Service[]): object[] =>
    list.flatMap((service) => containers.get(service) ?? [])
  const manifest = formatManifest({
    name,
    hostname,
    hostAliases,
    settings,
    storage,
    ports: ports.filter((port) => !isBehindSidecar(root, port)),
    isOwnHosts: project.isOwnHosts,
    hasDotenv: root.dotenv.size > 0,
    containers: toContainers(services.filter(({ role }) => role === 'main')),
    initContainers: toContainers(orderDependencies(services)),
  })
  return {
    name,
    manifest,
    hasExecProbes: root.findings.differences.has('exec'),
    imageVolumes: storage.imageVolumes,
    imageFlags: [...images.values()].flatMap(({ flag }) => flag ?? []),
  }
}

/** Also loads `.env`, to which the keys may refer. @returns `undefined` if the whole file is refused. */
function readTopLevel(root: Reader, file: Node): Fields<(typeof TOP_KEYS)[number]> | undefined {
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
  return top
}

function convertImages(project: Project, services: readonly Service[]): Images {
  return new Map(
    services.map((service) => {
      const { reader, node, fields, container } = service
      const image = convertImage(reader, node, fields, container)
      const withUsers = fields.user !== undefined
      const config = project.image(image.name, withUsers)
      return [service, { ...image, config }]
    }),
  )
}

/** `settings` are those that Compose gives to a service, and Kubernetes to the whole pod. */
function convertContainers(
  images: Images,
  ports: readonly Published[],
  storage: Storage,
): { containers: Containers; settings: PodSettings } {
  const settings: PodSettings = { sysctls: new Map(), groups: new Set() }
  const containers = new Map<Service, object>()
  for (const [service, { name: image, config }] of images) {
    addPodSettings(service.reader, service.fields, settings)
    reportDataKeys(service, config, mountsClaim(storage, service))

    const volumeMounts = ifAny(storage.volumeMounts.get(service) ?? [])
    const converted = convertService(service, config, ports)
    containers.set(service, { name: service.container, image, ...converted, volumeMounts })
  }
  return { containers, settings }
}

function checkPrograms(containers: Containers, images: Images): void {
  for (const [service, container] of containers) {
    const program = programOf(container as PodContainer, images.get(service)?.config)
    markPrograms(service.reader, program)
    checkScripts(service.reader, program)
  }
}

function reportLargeUserData(root: Reader, containers: Containers, storage: Storage): void {
  const { bytes, text } = describeLargeParts(
    [...containers.values()] as PodContainer[],
    (container) => storage.fileCounts.get(container) ?? 0,
  )
  if (root.project.isAws && bytes > AWS_ROOM) root.reportDifference('user-data', text)
}

function reportOverride(root: Reader): void {
  for (const name of listOverrideFiles(root.project.file))
    if (root.project.entry(root.resolve(name)).kind !== 'missing')
      root.reportDifference('override', name)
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
  if (service.mustBeHealthy && startupProbe === undefined) reader.reportDifference('image-health')
  // Kubernetes allows no hook in an init container.
  if (role === 'init') reader.ignore(fields.post_start, fields.pre_stop)
  const lifecycle = role === 'init' ? undefined : convertHooks(context, fields)

  const workingDir = (fields.working_dir && reader.forManifest(fields.working_dir)) || undefined
  if (fields.working_dir && workingDir && !workingDir.startsWith('/'))
    reader.refuse(fields.working_dir, 'working_dir must begin with /.')

  // A port that is published twice is one port of the container.
  const own = published.filter((port) => port.service === service)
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
