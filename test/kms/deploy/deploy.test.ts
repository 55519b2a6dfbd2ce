import { readFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import { parse, parseAllDocuments } from 'yaml'
import * as z from 'zod'
import { parseKmsConfig } from '../../../kms/config/operator-toml.ts'
import { OPERATOR_API } from '../../../kms/http/api.ts'

const read = (path: string) => readFileSync(new URL(`../../../${path}`, import.meta.url), 'utf8')

/** The chart with the operator.toml of this folder, as `npm run generate` renders it. */
const rendered = parseAllDocuments(read('test/kms/deploy/rendered.yaml')).map((document) =>
  z
    .looseObject({ kind: z.string(), data: z.record(z.string(), z.string()).optional() })
    .parse(document.toJSON()),
)
const mounted = (name: string) => rendered.map(({ data }) => data?.[name]).find(Boolean) ?? ''

const probe = z.looseObject({ httpGet: z.object({ path: z.string(), port: z.string() }) })
const Container = z.looseObject({
  ports: z.array(z.object({ name: z.string(), containerPort: z.number() })),
  startupProbe: probe,
  livenessProbe: probe,
  readinessProbe: probe,
  securityContext: z.looseObject({ readOnlyRootFilesystem: z.literal(true) }),
})
const StatefulSet = z.looseObject({
  spec: z.looseObject({
    replicas: z.literal(1),
    // One by one, Kubernetes replaces no pod that has never been ready.
    podManagementPolicy: z.literal('Parallel'),
    template: z.looseObject({
      spec: z.looseObject({
        terminationGracePeriodSeconds: z.number(),
        securityContext: z.looseObject({ runAsNonRoot: z.literal(true) }),
        containers: z.tuple([Container]),
      }),
    }),
  }),
})

test('the pod of the chart fits the configuration that it runs with', () => {
  const config = parseKmsConfig(mounted('operator.toml'))
  const { spec } = StatefulSet.parse(rendered.find(({ kind }) => kind === 'StatefulSet')).spec
    .template
  const [{ ports, startupProbe, livenessProbe, readinessProbe }] = spec.containers
  expect(ports).toEqual([
    { name: 'http', containerPort: config.listen.port },
    { name: 'metrics', containerPort: config.metrics?.port },
  ])
  for (const { httpGet } of [startupProbe, livenessProbe, readinessProbe]) {
    expect(OPERATOR_API.routes.map(({ path }) => path)).toContain(httpGet.path)
    expect(httpGet.port).toBe('http')
  }
  // A Service leads only to what is ready, and who joins gets its share through one.
  expect(readinessProbe.httpGet.path).toBe('/health/live')
  expect(spec.terminationGracePeriodSeconds * 1000).toBeGreaterThan(config.limits.shutdownMs + 5000)
})

test('the systemd unit reloads the current configuration, and its stop timeout lets requests finish', () => {
  const unit = read('kms/deploy/eigenx-tee-kms.service')
  expect(unit).toMatch(/^ExecReload=kill -HUP \$MAINPID$/m)
  const [, folder] = /^BindReadOnlyPaths=-\/etc\/eigenx-tee\/config:(\S+)$/m.exec(unit) ?? []
  expect(unit).toContain(` --watch ${folder}/operator.toml\n`)
  // Without that folder, the service sees a copy of the file.
  expect(unit).toMatch(/^RefreshOnReload=credentials\nLoadCredential=operator.toml:/m)
  const { limits } = parseKmsConfig(mounted('operator.toml'))
  const seconds = Number(/^TimeoutStopSec=(\d+)$/m.exec(unit)?.[1])
  expect(seconds * 1000).toBeGreaterThan(limits.shutdownMs + 5000)
})

test('the rendered chart holds the alerts and the dashboard as they are now (npm run generate)', () => {
  const rules = rendered.find(({ kind }) => kind === 'PrometheusRule')
  expect(rules?.spec).toEqual(parse(read('kms/deploy/chart/alerts.yaml')))
  const dashboard = JSON.parse(mounted('eigenx-tee-operator.json'))
  expect(dashboard).toEqual(JSON.parse(read('kms/deploy/chart/dashboard.json')))
})
