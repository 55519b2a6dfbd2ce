/** The Deployment that `init --image` writes, and that `sim` uses for an app without a manifest. Pure. @module */
import { createHash } from 'node:crypto'
import { stringify } from 'yaml'
import { parseImageReference } from '../../../policy/image.ts'
import { UsageError } from '../../io.ts'
import { isMnemonicName, MNEMONIC } from '../../secrets/entries.ts'

export const DEFAULT_MANIFEST = 'pod.yaml'
export const DEFAULT_ENV_FILE = '.env'

/** Marks the list of variables that `secrets import` may extend. */
export const END_OF_VARIABLES = '# "eigenx-tee secrets import" adds new variables above this line.'
/** Without this line, those two commands leave the manifest alone. */
export const SET_AND_RM = '# "eigenx-tee secrets set" and "secrets rm" edit this list too.'
/** Leaves room in a label for the suffix that a StatefulSet adds. */
const MAX_NAME = 52

/** Kubernetes reads YAML 1.1, in which a name such as `NO` or `1e3` is not a string. */
const scalar = (text: string): string => stringify(text, { version: '1.1', lineWidth: 0 }).trimEnd()

/** A folder to keep. A guest on the node needs a block claim, and a peer pod an ordinary one. */
export type NewVolume = { path: string; isBlock: boolean; subPath?: string }

/**
 * @param variables - The names of the secrets that the container gets.
 * @param options.ports - Such as `3000/tcp`.
 * @param options.app - The app's name, which keeps two apps of one image apart in a cluster.
 * @throws UsageError if `image` is not an image reference
 */
export function formatDeployment(
  image: string,
  variables: readonly string[],
  {
    app,
    ports = [],
    volume,
  }: { app?: string | undefined; ports?: readonly string[]; volume?: NewVolume | undefined } = {},
): string {
  if (parseImageReference(image) === undefined)
    throw new UsageError('--image: expected a name such as registry.example.com/my-app:1.0')
  const label = withAppName(nameFromImage(image), app)
  const [name, claim] = [scalar(label), `${label}-data`]
  const ifVolume = (lines: string): string => (volume ? lines : '')
  const subPath = volume?.subPath ? `, subPath: ${volume.subPath}` : ''
  const entries = variables.filter(canBeVariable).map((one) => `- ${formatVariable(one)}`)
  return `# Edit this file, then run "eigenx-tee deploy", which applies a prepared copy from release/.
${volume ? formatClaim(claim, volume) : ''}apiVersion: apps/v1
kind: Deployment
metadata:
  name: ${name}
spec:
  replicas: 1${ifVolume('\n  # Only one pod can have the volume.\n  strategy: { type: Recreate }')}
  selector:
    matchLabels: { app: ${name} }
  template:
    metadata:
      labels: { app: ${name} }
    spec:
      # Off, because the host could forge the token and the variables of Services.
      automountServiceAccountToken: false
      enableServiceLinks: false${ifVolume(`\n      volumes: [{ name: data, persistentVolumeClaim: { claimName: ${claim} } }]`)}
      containers:
        - name: app
          image: ${scalar(image)}${ifVolume(`\n          volumeMounts: [{ name: data, mountPath: ${JSON.stringify(volume?.path)}${subPath} }]`)}
          # Only declared ports can be reached from outside the pod.
          ${ports.length > 0 ? `ports: [${ports.map(formatPort).join(', ')}]` : '# ports: [{ containerPort: 3000 }]'}
          # sealed.NAME is the secret NAME, and sealed.${MNEMONIC} is the app's wallet.
          ${SET_AND_RM}
          env:
            ${[...entries, END_OF_VARIABLES].join('\n            ')}
`
}

const formatClaim = (name: string, { isBlock }: NewVolume): string => `apiVersion: v1
kind: PersistentVolumeClaim
metadata: { name: ${name} }
spec:
  accessModes: [ReadWriteOnce]${isBlock ? '\n  volumeMode: Block' : ''}
  # For more room, raise this request and deploy again. A volume never shrinks.
  resources: { requests: { storage: 10Gi } }
---
`

const formatPort = (port: string): string =>
  `{ containerPort: ${Number.parseInt(port, 10)}${port.endsWith('/udp') ? ', protocol: UDP' : ''} }`

export const followsSetAndRm = (manifest: string): boolean => manifest.includes(SET_AND_RM)

/** The guard serves the active generation's wallet alone. */
export const canBeVariable = (name: string): boolean =>
  /^\w+$/.test(name) && (name === MNEMONIC || !isMnemonicName(name))

export const formatVariable = (name: string): string =>
  `{ name: ${scalar(name)}, value: sealed.${name} }`

/** The values of all `name` fields, including those in comments. */
export const listAllNames = (yaml: string): Set<string> =>
  new Set(yaml.match(/(?<=\bname: ["']?)[\w.-]+/g))

const dropComments = (yaml: string): string => yaml.replace(/^[ \t]*#.*/gm, '')

/** The values of the `name` fields in lines other than comments. */
export const listNames = (yaml: string): Set<string> => listAllNames(dropComments(yaml))

/** The secrets that lines other than comments name as `sealed.NAME`. */
export const listSealedNames = (yaml: string): Set<string> =>
  new Set(dropComments(yaml).match(/(?<=\bsealed\.)\w+/g))

/** A name that has to be changed into a DNS label gets a hash, so that `a.b` and `a_b` differ. */
export function withAppName(base: string, app: string | undefined): string {
  if (app === undefined || app === base) return base
  const name = `${base}-${app}`
  if (toLabel(name, MAX_NAME) === name) return name
  return `${toLabel(name, MAX_NAME - 9)}-${createHash('sha256').update(name).digest('hex').slice(0, 8)}`
}

const toLabel = (text: string, length: number): string =>
  text
    .slice(0, length)
    .match(/[a-z0-9]+/g)
    ?.join('-') ?? 'app'

/** Returns the last part of the image's repository as a DNS label: `my-app` for `org/my_app:1.0`. */
export function nameFromImage(image: string): string {
  const last = image.split('@')[0]?.split('/').at(-1)?.split(':')[0] ?? ''
  return toLabel(last, MAX_NAME)
}
