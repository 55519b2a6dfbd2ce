/** The pods of `test/fixtures/kubelet`: their recorded requests, and their releases. */
import { readFileSync } from 'node:fs'
import { gunzipSync } from 'node:zlib'
import { prepareRelease } from '../../../policy/prepare/prepare.ts'
import { parseImageConfig } from '../../../toolkit/oci/image-config.ts'
import type { Fields } from './agent-requests.ts'

export const read = (path: string) =>
  readFileSync(new URL(`../../fixtures/kubelet/${path}`, import.meta.url))
const RECORDED: { pod: string; kind: string; expected: boolean; request: Fields }[] = gunzipSync(
  read('requests.jsonl.gz'),
)
  .toString()
  .trim()
  .split('\n')
  .map((line) => JSON.parse(line))
export const PODS = [...new Set(RECORDED.map(({ pod }) => pod))]
const IMAGE = /registry\.example\.com\/\w+@sha256:\w+/g

export const imageOf = (reference: string) =>
  JSON.parse(read(`images/${/\/(\w+)@/.exec(reference)?.[1]}.json`).toString())
export const requestsOf = (name: string) => RECORDED.filter(({ pod }) => pod === name)
export const creationsOf = (name: string) =>
  requestsOf(name).flatMap(({ request }) => {
    const { OCI } = Object(request)
    const container = OCI?.Annotations['io.kubernetes.cri.container-name']
    return container === undefined ? [] : [{ container, OCI, request }]
  })

export function release(pod: string) {
  const podYaml = read(`pods/${pod}.yaml`).toString()
  const helperImage = creationsOf(pod).find(({ container }) => container === 'eigenx-helper')?.OCI
    .Annotations['io.kubernetes.cri.image-name']
  const images = `${podYaml} ${helperImage}`.match(IMAGE) ?? []
  return prepareRelease({
    podYaml,
    files: { 'eigenx.toml': read('eigenx.toml').toString() },
    imageConfigs: Object.fromEntries(
      images.map((one) => [one, parseImageConfig(imageOf(one), '')]),
    ),
    ...{ allowLogs: true, allowExecProbes: true, allowImageSwap: true },
    ...(helperImage && { helperImage }),
  })
}
