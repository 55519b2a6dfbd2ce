/** The secrets that the containers of a manifest get, before it is prepared. Pure. @module */
import { listPlaceholders } from '../../../policy/placeholders.ts'
import { parseManifestFile } from '../../../policy/prepare/pod.ts'
import { asRecord, isSealed, readResources } from '../../../policy/prepare/resources.ts'
import { unlessRefused } from '../../../sdk/errors.ts'
import { secretNamedBy } from '../../secrets/references.ts'
import { listSealedNames } from '../prepare/deployment.ts'

/** As or inside a variable or a file, directly or through a ConfigMap or Secret. A template is only searched. */
export const listUsedSecrets = (yaml: string): Set<string> =>
  unlessRefused(() => listInPods(yaml)) ?? listSealedNames(yaml)

/** @param source - The imported file. */
export const describeUnused = (source: string, names: readonly string[]): string =>
  `these secrets are still sealed for the app: ${names.join(', ')}. They are not in ${source}, and no container gets them. Unless code with the SDK reads such a secret, remove it with "secrets rm ${names[0]}".`

function listInPods(yaml: string): Set<string> {
  const { documents, workloads } = parseManifestFile(yaml)
  const texts = new Set(workloads.flatMap(({ template }) => listTexts(template.spec)))
  const values = documents.map(({ value }) => value)
  const inherited = [...new Set(workloads.map(({ namespace }) => namespace))].flatMap(
    (namespace) => {
      const { configMaps, secrets } = readResources(values, namespace)
      return [...configMaps, ...secrets].flatMap(([name, data]) =>
        texts.has(name) ? Object.values(data) : [],
      )
    },
  )
  return new Set(
    [...texts, ...inherited].flatMap((text) =>
      isSealed(text) ? secretNamedBy(text.trim()) : listPlaceholders(text),
    ),
  )
}

function listTexts(value: unknown): string[] {
  if (typeof value === 'string') return [value]
  return Object.values(asRecord(value)).flatMap(listTexts)
}
