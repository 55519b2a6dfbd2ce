/** Small manifests of each kind, whose annotations name a release. runc runs them. @module */
import { stringify } from 'smol-toml'
import { encodeInitdata, INITDATA_ANNOTATION } from '../../../../policy/initdata/parse.ts'
import { WAIT } from '../../../cluster/images.ts'
import { REGISTRY } from '../../../cluster/registry.ts'
import { APP, configOf } from '../kit.ts'

export const KINDS = ['Deployment', 'StatefulSet', 'DaemonSet', 'Job', 'CronJob', 'Pod'] as const
export type Kind = (typeof KINDS)[number] | 'ReplicaSet'
export const IMAGE = `${REGISTRY}/shell:latest`

export type Variant = {
  name?: string
  /** Default: `new`. */
  release?: 'old' | 'new'
  appId?: string
  /** Tables to append to eigenx.toml. */
  tables?: string
  script?: string
  labels?: object
  container?: object
  pod?: object
  spec?: object
}

function initdataOf(release: string, appId: string, tables = ''): string {
  const data = { 'eigenx.toml': configOf(appId) + tables, 'policy.rego': `# ${release}` }
  return encodeInitdata(Buffer.from(stringify({ algorithm: 'sha384', version: '0.1.0', data })))
}

export function manifestOf(kind: Kind, variant: Variant = {}): object {
  const { name = 'app', release = 'new', appId = APP, script = WAIT } = variant
  const isJob = kind.endsWith('Job')
  const template = {
    metadata: {
      labels: { app: 'app', release, ...variant.labels },
      annotations: { [INITDATA_ANNOTATION]: initdataOf(release, appId, variant.tables) },
    },
    spec: {
      automountServiceAccountToken: false,
      ...(isJob && { restartPolicy: 'Never' }),
      containers: [
        { name: 'app', image: IMAGE, command: ['sh', '-c', script], ...variant.container },
      ],
      ...variant.pod,
    },
  }
  const head = { kind, metadata: { name } }
  if (kind === 'Pod')
    return { apiVersion: 'v1', kind, ...template, metadata: { name, ...template.metadata } }
  const job = { template, backoffLimit: 0 }
  if (kind === 'Job') return { apiVersion: 'batch/v1', ...head, spec: { ...job, ...variant.spec } }
  if (kind === 'CronJob') {
    const spec = { schedule: '0 0 29 2 *', jobTemplate: { spec: job } }
    return { apiVersion: 'batch/v1', ...head, spec }
  }
  const selector = { matchLabels: { app: 'app' } }
  return { apiVersion: 'apps/v1', ...head, spec: { selector, template, ...variant.spec } }
}

export const toYaml = (...objects: object[]): string =>
  objects.map((one) => `---\n${JSON.stringify(one)}\n`).join('')
