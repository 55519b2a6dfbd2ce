/**
 * policy_data for the pods of `test/fixtures/agent-requests.jsonl.gz`, as `release prepare` makes
 * it from their manifests and images.
 */
import { readFileSync } from 'node:fs'
import { gunzipSync } from 'node:zlib'
import type { JsonObject } from '../../../policy/json.ts'
import type { ImageConfig } from '../../../policy/prepare/container.ts'
import { prepareRelease } from '../../../policy/prepare/prepare.ts'
import { splitPolicy } from '../../../policy/read/rego.ts'
import type { Fields } from './agent-requests.ts'

type Line = { recording: string; pod: string; kind: string; expected: boolean; request: Fields }

export const RECORDED: readonly Line[] = gunzipSync(
  readFileSync(new URL('../../fixtures/agent-requests.jsonl.gz', import.meta.url)),
)
  .toString()
  .trim()
  .split('\n')
  .map((text) => JSON.parse(text))

const PODS = readFileSync(new URL('../../fixtures/agent-pods.yaml', import.meta.url), 'utf8')

const PATH = 'PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin'
const IMAGES: Readonly<Record<string, ImageConfig>> = {
  app: {
    entrypoint: ['/bin/sh', '-c'],
    env: [PATH, 'FROM_IMAGE=1'],
    passwd: 'root:x:0:0::/:/bin/sh\nuser:x:1000:1000::/:/bin/sh\n',
    group: 'root:x:0:\nuser:x:1000:\n',
  },
  alp: {
    cmd: ['/bin/sh', '-c', 'id; sleep 600'],
    env: [PATH],
    workingDir: '/srv',
    passwd: 'root:x:0:0:root:/root:/bin/sh\n',
    group: 'root:x:0:root\nbin:x:1:root,bin,daemon\nwheel:x:10:root\n',
  },
  vol: {
    cmd: ['/bin/sh', '-c', 'echo d > /data/d; cat /data/d; grep data /proc/mounts; sleep 600'],
    env: [PATH],
    volumes: ['/data'],
  },
}

export function recordedPolicyData(pod: string): JsonObject {
  const podYaml = PODS.split('\n---\n').find((text) => text.includes(`metadata: { name: ${pod} }`))
  if (podYaml === undefined) throw new Error(`no manifest of ${pod}`)
  const [image = '', name = ''] = /127[^/]*\/(\w+)@\S+/.exec(podYaml) ?? []
  const config = IMAGES[name]
  if (config === undefined) throw new Error(`no image ${name}`)
  const { policyRego } = prepareRelease({ podYaml, files: {}, imageConfigs: { [image]: config } })
  const data = splitPolicy(policyRego)?.data
  if (data?.ok !== true) throw new Error('no data')
  return data.value
}
