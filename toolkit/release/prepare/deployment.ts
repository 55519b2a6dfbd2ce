/** The Deployment that `init --image` writes, and that `sim` uses for an app without a manifest. Pure. @module */
import { stringify } from 'yaml'
import { parseImageReference } from '../../../policy/image.ts'
import { UsageError } from '../../io.ts'
import { isMnemonicName, MNEMONIC } from '../../secrets/entries.ts'

export const DEFAULT_MANIFEST = 'pod.yaml'
export const DEFAULT_ENV_FILE = '.env'

/** Marks the list of variables that `secrets import` may extend. */
const END_OF_VARIABLES = '# "eigenx-tee secrets import" adds new variables above this line.'

/** Kubernetes reads YAML 1.1, in which a name such as `NO` or `1e3` is not a string. */
const scalar = (text: string): string => stringify(text, { version: '1.1', lineWidth: 0 }).trimEnd()

/**
 * @param variables - The names of the secrets that the container gets.
 * @throws UsageError if `image` is not an image reference
 */
export function formatDeployment(image: string, variables: readonly string[]): string {
  if (parseImageReference(image) === undefined)
    throw new UsageError('--image: expected a name such as registry.example.com/my-app:1.0')
  const name = scalar(nameOf(image))
  const manifest = `# Edit this file, and deploy the copy that "eigenx-tee release prepare" writes to release/.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: ${name}
spec:
  replicas: 1
  selector:
    matchLabels: { app: ${name} }
  template:
    metadata:
      labels: { app: ${name} }
    spec:
      # The host would choose the contents of both.
      automountServiceAccountToken: false
      enableServiceLinks: false
      containers:
        - name: app
          image: ${scalar(image)}
          # sealed.NAME is the secret NAME, and sealed.${MNEMONIC} is the app's wallet.
          env:
            ${END_OF_VARIABLES}
`
  return addVariables(manifest, variables).text
}

/** Adds the variables that the marked list does not have yet. A manifest without the mark stays as it is. */
export function addVariables(
  manifest: string,
  variables: readonly string[],
): { text: string; added: readonly string[] } {
  const lines = manifest.split('\n')
  const end = lines.findIndex((line) => line.trim() === END_OF_VARIABLES)
  if (end < 0) return { text: manifest, added: [] }
  const named = [...listAround(lines, end).matchAll(/\bname: ["']?([\w.-]+)/g)].map(
    ([, name]) => name,
  )
  const added = variables.filter(
    (name) =>
      /^\w+$/.test(name) && !named.includes(name) && (name === MNEMONIC || !isMnemonicName(name)),
  )
  const entries = added.map((name) =>
    (lines[end] ?? '').replace(
      END_OF_VARIABLES,
      `- { name: ${scalar(name)}, value: sealed.${name} }`,
    ),
  )
  return { text: lines.toSpliced(end, 0, ...entries).join('\n'), added }
}

/** The text of the YAML list that contains the line `at`, whose items are indented as that line is. */
function listAround(lines: readonly string[], at: number): string {
  const depth = lines[at]?.search(/\S/) ?? 0
  const isOutside = (line: string): boolean => {
    const start = line.search(/\S/)
    if (start < 0 || line[start] === '#') return false
    return start < depth || (start === depth && line[start] !== '-')
  }
  const end = lines.findIndex((line, index) => index > at && isOutside(line))
  return lines
    .slice(lines.slice(0, at).findLastIndex(isOutside) + 1, end < 0 ? undefined : end)
    .join('\n')
}

/** Returns the last part of the image's repository as a DNS label: `my-app` for `org/my_app:1.0`. */
function nameOf(image: string): string {
  const last = image.split('@')[0]?.split('/').at(-1)?.split(':')[0] ?? ''
  return (
    last
      .slice(0, 52)
      .match(/[a-z0-9]+/g)
      ?.join('-') ?? 'app'
  )
}
