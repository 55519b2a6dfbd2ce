/** What Helm makes of the chart's values. test/cluster/chart.long.test.ts installs it. */
import { execFileSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { describe, expect, test } from 'vitest'
import { parseAllDocuments } from 'yaml'
import { parseKmsConfig } from '../../../kms/config/operator-toml.ts'
import { ROOT } from '../../kit/child.ts'
import { runsWith } from '../../kit/system-programs.ts'

const CONFIG = readFileSync(new URL('operator.toml', import.meta.url), 'utf8')
const FILE_STORE = 'path = "/var/lib/eigenx-tee/operator.db"'
const DATABASE = 'postgres://eigenx@db.example/eigenx'

const statefulSetOf = (yaml: string) =>
  parseAllDocuments(yaml)
    .map((document) => document.toJSON())
    .find(({ kind }) => kind === 'StatefulSet').spec

function template(values: object, ...flags: string[]): string {
  const image = `registry.example.com/eigenx-tee@sha256:${'0'.repeat(64)}`
  const input = JSON.stringify({ image, config: CONFIG, ...values })
  const args = ['template', 'operator', 'kms/deploy/chart', '--values', '-', ...flags]
  return execFileSync('helm', args, { cwd: ROOT, input, encoding: 'utf8', stdio: 'pipe' })
}

const render = (values: object = {}) => statefulSetOf(template(values))

const member = (n: number, more: object = {}) => ({
  address: `0x${String(n).repeat(40)}`,
  url: `https://kms-${n}.example`,
  signingKey: `${n}1`.repeat(32),
  storeKey: `${n}2`.repeat(32),
  ...more,
})

describe.runIf(runsWith('helm'))('the operator chart', () => {
  test('renders the StatefulSet that the quick tests check (npm run generate)', () => {
    const recorded = readFileSync(new URL('rendered.yaml', import.meta.url), 'utf8')
    expect(render()).toEqual(statefulSetOf(recorded))
  })

  test.each([
    ['a file store', FILE_STORE],
    ['a database in a comment line', `${FILE_STORE}\n# url = "${DATABASE}"`],
    ['a database in a comment after the path', `${FILE_STORE} # url = "${DATABASE}"`],
    ['a file named after a database', `${FILE_STORE}\npassword_file = "postgres.password"`],
  ])('refuses several replicas with %s', (_, store) => {
    const config = CONFIG.replace(FILE_STORE, store)
    for (const replicas of [2, '3'])
      expect(() => render({ config, replicas })).toThrow('more than one needs a PostgreSQL')
    for (const replicas of [0, 1]) expect(render({ config, replicas }).replicas).toBe(replicas)
  })

  test.each([
    `url = "${DATABASE}"`,
    `  url='${DATABASE}' # primary\r`,
    `"url" = "${DATABASE.replace('postgres', 'postgresql')}"`,
  ])('runs several replicas with %j', (store) => {
    expect(render({ config: CONFIG.replace(FILE_STORE, store), replicas: 3 }).replicas).toBe(3)
  })

  test('passes pull secrets, scheduling constraints and variables to the pod', () => {
    const term = { topologyKey: 'zone', labelSelector: { matchLabels: { role: 'kms' } } }
    const forPod = {
      imagePullSecrets: [{ name: 'registry-login' }],
      nodeSelector: { dedicated: 'true' },
      tolerations: [{ key: 'dedicated', operator: 'Exists' }],
      affinity: { podAntiAffinity: { requiredDuringSchedulingIgnoredDuringExecution: [term] } },
    }
    const extraEnv = [
      { name: 'TEXT', value: 'no: {{ 1 }}\n# two' },
      { name: 'FROM_SECRET', valueFrom: { secretKeyRef: { name: 'other', key: 'value' } } },
    ]
    expect(render({ ...forPod, extraEnv }).template.spec).toMatchObject({
      ...forPod,
      containers: [{ env: extraEnv }],
    })
  })

  test('claims a volume for one pod by default, and never one that nodes share', () => {
    const modes = (accessMode: string | null) =>
      render({ storage: { accessMode } }).volumeClaimTemplates[0].spec.accessModes
    expect(modes(null)).toEqual(['ReadWriteOncePod'])
    expect(modes('ReadWriteOnce')).toEqual(['ReadWriteOnce'])
    expect(() => modes('ReadWriteMany')).toThrow('must be ReadWriteOncePod or ReadWriteOnce')
  })

  test('restarts the pod for every change, but with reloadGuests not for guests or TCB floors', () => {
    const checksum = (config: string, reloadGuests: boolean | null = true) =>
      render({ config, reloadGuests }).template.metadata.annotations
    const guests = `${CONFIG}\n[[attestation.measurements]]\nvalue = "5d"\n[attestation.minimum_tcb.Genoa]\nsnp = 30\n`
    expect(checksum(guests)).toEqual(checksum(CONFIG))
    expect(checksum(guests, null)).not.toEqual(checksum(CONFIG, null))
    for (const change of ['[attestation]\nmethods = ["eigenx-tdx"]', '[ "log" ]\nlevel = "debug"'])
      expect(checksum(`${guests}${change}\n`)).not.toEqual(checksum(CONFIG))
  })

  test('gives each operator of a team its own identity, behind one Ingress and one disruption budget', () => {
    const operators = {
      1: member(1),
      2: member(2, { maintenance: true }),
      3: null,
      4: member(4, { retired: 'true' }),
    }
    const objects = parseAllDocuments(template({ operators })).map((one) => one.toJSON())
    const all = (kind: string) => objects.filter((one) => one.kind === kind)
    expect(all('Secret').map(({ metadata, stringData }) => [metadata.name, stringData])).toEqual(
      [1, 2].map((n) => [
        `operator-${n}`,
        { 'signing.key': member(n).signingKey, 'store.key': member(n).storeKey },
      ]),
    )
    expect(all('ConfigMap').map(({ data }) => parseKmsConfig(data['operator.toml']))).toMatchObject(
      [1, 2].map((n) => ({
        operator: { address: member(n).address },
        listen: { publicUrl: member(n).url },
      })),
    )
    const pods = all('StatefulSet').map(({ spec }) => spec.template)
    expect(pods.map(({ spec }) => 'command' in spec.containers[0])).toEqual([false, true])
    // Of two files with one name, the last source wins.
    expect(pods[0].spec.volumes[0].projected.sources.at(-1)).toEqual({
      secret: { name: 'operator-1' },
    })
    expect(all('Ingress').map(({ spec }) => spec.tls[0].hosts)).toEqual([
      ['kms-1.example', 'kms-2.example'],
    ])
    const [budget, ...others] = all('PodDisruptionBudget')
    expect(others).toEqual([])
    for (const { metadata } of pods)
      expect(metadata.labels).toMatchObject(budget.spec.selector.matchLabels)
  })

  test.each([
    ['one database', CONFIG.replace(FILE_STORE, `url = "${DATABASE}"`), 'its own store'],
    ['no URL to replace', CONFIG.replace(/^public_url.*/m, ''), 'exactly one line public_url'],
  ])('refuses a team with %s', (_, config, message) => {
    expect(() => template({ config, operators: { 1: member(1) } })).toThrow(message)
  })

  test('refuses a team’s configuration without its operators, and keeps their Secrets', () => {
    const config = CONFIG.replace(/0x\w{40}/, `0x${'0'.repeat(40)}`)
    for (const values of [
      {},
      { operators: { 1: null } },
      { config: config.replaceAll('\n', '\r\n') },
    ])
      expect(() => template({ config, ...values })).toThrow('its operators are missing')
    const objects = parseAllDocuments(template({ config, operators: { 1: member(1) } }))
    const secret = objects.map((one) => one.toJSON()).find(({ kind }) => kind === 'Secret')
    expect(secret.metadata.annotations).toEqual({ 'helm.sh/resource-policy': 'keep' })
  })

  test('restarts no pod for a new member list', () => {
    const config = `${CONFIG}[[epoch.exact_members]]\noperator = "${member(1).address}"\n`
    expect(render({ config, reloadGuests: true })).toEqual(render({ reloadGuests: true }))
  })

  test('holds back only the named operators, and none in maintenance', () => {
    const operators = { 1: member(1), 2: member(2), 3: member(3, { maintenance: true }) }
    const partitions = (held: string | null) =>
      template({ operators, held }).match(/(?<=partition: )\d/g)
    expect(partitions('operator-12 operator-2 operator-3 ')).toEqual(['0', '1', '0'])
    expect(partitions(null)).toEqual(['0', '0', '0'])
  })

  const GROUP = 'monitoring.coreos.com/v1'
  const KINDS = ['apps/v1/StatefulSet', GROUP, `${GROUP}/ServiceMonitor`, `${GROUP}/PrometheusRule`]

  test.each([
    ['both kinds', KINDS, {}, true],
    ['a renderer that names only their group', [GROUP], {}, true],
    ['no Prometheus operator', [], {}, false],
    ['only ServiceMonitors', KINDS.slice(0, 3), {}, false],
    ['monitoring=false', KINDS, { monitoring: false }, false],
    ['no metrics', KINDS, { config: CONFIG.replace('[metrics]', '[other]') }, false],
  ])('installs its alerts if they can work: %s', (_, apis, values, isInstalled) => {
    const flags = apis.map((api) => `--api-versions=${api}`)
    const text = template({ ...values, monitoringLabels: { release: 'prometheus' } }, ...flags)
    const selected = parseAllDocuments(text)
      .map((one) => one.toJSON())
      .flatMap(({ kind, metadata }) => (metadata.labels.release === 'prometheus' ? kind : []))
    expect(selected.sort()).toEqual(isInstalled ? ['PrometheusRule', 'ServiceMonitor'] : [])
  })

  const offsite = { to: 'backups:bucket/kms/', config: '[backups]\ntype = s3\n' }
  const withBackups = `${CONFIG}[backup]\npath = "/var/lib/eigenx-tee/backups"\n`

  test('gives rclone only the backups, and does not run it beside a restore', () => {
    const podOf = (maintenance: boolean) =>
      render({ config: withBackups, offsite, maintenance }).template.spec
    const { env, volumeMounts } = podOf(false).containers[1]
    expect(env).toContainEqual({ name: 'REMOTE', value: 'backups:bucket/kms/operator' })
    expect(volumeMounts).toMatchObject([{ name: 'offsite' }, { name: 'store', subPath: 'backups' }])
    expect(podOf(true)).toMatchObject({
      containers: [{ name: 'operator' }],
      initContainers: [{ env, volumeMounts }],
    })
  })

  test.each([
    ['a local path', withBackups, { to: '/backups/copy' }, 'must name an rclone remote'],
    ['an empty destination', withBackups, { to: '' }, 'must name an rclone remote'],
    ['an undefined remote', withBackups, { to: 's3://bucket' }, 'needs the section [s3]'],
    ['no backups', withBackups.replace('[backup]\n', '# '), {}, 'nothing to copy'],
  ])('refuses an off-site copy with %s', (_, config, change, message) => {
    expect(() => template({ config, offsite: { ...offsite, ...change } })).toThrow(message)
  })

  test('stops all replicas for maintenance, and keeps one idle pod that no probe restarts', () => {
    const config = CONFIG.replace(FILE_STORE, `url = "${DATABASE}"`)
    const { replicas, template } = render({ config, replicas: 3, maintenance: true })
    const [container] = template.spec.containers
    expect(replicas).toBe(1)
    expect(container.command[0]).toBe('sh')
    expect(Object.keys(container).filter((key) => key.endsWith('Probe'))).toEqual([])
  })
})
