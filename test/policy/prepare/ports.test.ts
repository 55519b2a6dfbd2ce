/** Which ports a release opens, and what `release prepare` says about the others. */
import { describe, expect, it } from 'vitest'
import { ContainerGuardSchema } from '../../../helper/config/container-guard.ts'
import { parseInitdata } from '../../../policy/initdata/parse.ts'
import { MAX_OPEN_PORTS, readOpenPorts } from '../../../policy/open-ports.ts'
import type { PrepareInput } from '../../../policy/prepare/prepare.ts'
import { parseImageConfig } from '../../../toolkit/oci/image-config.ts'
import { container, type Manifest, podYaml, prepare } from './kit.ts'

const ON = { guardedStart: true, declaredPortsOnly: true }
const DB = `docker.io/library/postgres@sha256:${'cd'.repeat(32)}`
const APP = container({ ports: [{ name: 'web', containerPort: 3000 }] })
const podWith = (db: Manifest): string =>
  podYaml({}, [APP, container({ name: 'db', image: DB, ...db })])

function release(db: Manifest, input: Partial<PrepareInput> = ON, exposed = ['5432/tcp']) {
  const ExposedPorts = Object.fromEntries(exposed.map((port) => [port, {}]))
  const { initdataToml, findings } = prepare({
    podYaml: podWith(db),
    imageConfigs: { [String(APP.image)]: {}, [DB]: parseImageConfig({ ExposedPorts }, 'db') },
    ...input,
  })
  return {
    open: readOpenPorts(parseInitdata(Buffer.from(initdataToml)).data),
    said: findings
      .filter(({ code }) => /(?:^|_)PORTS?(?:_|$)/.test(code))
      .map(({ severity, code, path, message }) => `${severity} ${code} ${path} ${message}`),
  }
}

describe('without declared_ports_only', () => {
  it('prepare warns of the exposed ports that no container declares', () => {
    expect(release({}, {}, ['5432', '5432/tcp', '3000/tcp', '3000/UDP', '\x1b[2J'])).toEqual({
      open: undefined,
      said: [
        expect.stringMatching(/^warn PORT_SHARED \S+ app and db use 3000\/tcp/),
        expect.stringMatching(/^warn PORT_UNDECLARED \S+db.ports .* 5432\/tcp, 3000\/udp, which/),
      ],
    })
  })

  it('a long list is shortened', () => {
    const range = Array.from({ length: 1000 }, (_, index) => `${10_000 + index}/udp`)
    expect(release({}, {}, range).said[0]).toContain('10015/udp and 984 more')
  })

  it('any ports are accepted', () => {
    const ports = [{ containerPort: 5432 }, { containerPort: 1, protocol: 'SCTP' }, 'text']
    expect(release({ ports }, {}).said).toEqual([])
  })
})

describe('with declared_ports_only', () => {
  it('an exposed port stays closed', () => {
    expect(release({ ports: [{ containerPort: 53, protocol: 'UDP' }] })).toEqual({
      open: ['53/udp', '3000/tcp'],
      said: [
        expect.stringMatching(/^info OPEN_PORTS .* 53\/udp \(db\), 3000\/tcp \(app\)\./),
        expect.stringMatching(/^info PORT_CLOSED .* 5432\/tcp/),
      ],
    })
  })

  it('a pod without ports still has the filter', () => {
    expect(release({}, { ...ON, podYaml: podYaml() }).open).toEqual([])
  })

  it('probes and hooks open their ports, with a warning for each undeclared one', () => {
    const { open, said } = release({
      ports: [{ name: 'health', containerPort: 81 }],
      startupProbe: { httpGet: { port: 'health' } },
      readinessProbe: { tcpSocket: { port: 5432 } },
      livenessProbe: { grpc: { port: 82 } },
      lifecycle: {
        preStop: { httpGet: { port: 83 } },
        postStart: { httpGet: { host: 'elsewhere', port: 84 } },
      },
    })
    expect(open).toEqual(['81/tcp', '82/tcp', '83/tcp', '3000/tcp', '5432/tcp'])
    expect(said[0]).toContain('81/tcp (db, db.startupProbe), 82/tcp (db.livenessProbe)')
    expect(said.slice(1)).toEqual([
      expect.stringMatching(/^warn PROBE_PORT_OPEN \S+db.livenessProbe .* 82\/tcp/),
      expect.stringMatching(/^warn PROBE_PORT_OPEN \S+db.readinessProbe .* 5432\/tcp/),
      expect.stringMatching(/^warn PROBE_PORT_OPEN \S+db.lifecycle.preStop .* 83\/tcp/),
    ])
  })

  it('prepare warns of a closed port of the pod’s Service', () => {
    const service = (app: string, ports: string): string =>
      `---\napiVersion: v1\nkind: Service\nmetadata: { name: ${app} }\nspec: { selector: { app: ${app} }, ports: [${ports}] }\n`
    const yaml =
      podWith({}).replace('name: demo', '$&\n  labels: { app: own }') +
      service(
        'own',
        '{ port: 80, targetPort: 3000 }, { port: 81, targetPort: web }, { port: 82 }',
      ) +
      service('other', '{ port: 83 }')
    expect(release({}, { ...ON, podYaml: yaml }, []).said.slice(1)).toEqual([
      expect.stringMatching(/^warn SERVICE_PORT_CLOSED .* 82\/tcp/),
    ])
  })

  it('prepare warns if the app’s port is open beside the HTTPS sidecar', () => {
    const warnings = (value: string): string[] => {
      const env = [
        { name: 'DOMAIN', value: 'app.test' },
        { name: 'APP_PORT', value },
      ]
      return release({ env, ports: [{ containerPort: 8443 }] }, ON, []).said.slice(1)
    }
    expect(warnings('3000')).toEqual([expect.stringMatching(/^warn PORT_WITHOUT_TLS \S+app.ports/)])
    expect([...warnings('8000'), ...warnings('8443')]).toEqual([])
  })

  it('prepare does not suggest opening the port behind the HTTPS sidecar', () => {
    const env = [
      { name: 'DOMAIN', value: 'app.test' },
      { name: 'APP_PORT', value: '8000' },
    ]
    const exposed = ['8000/tcp', '9000/tcp']
    const beside = podYaml({}, [{ ...APP, env }, container({ name: 'db', image: DB })])
    expect(release({}, { ...ON, podYaml: beside }, exposed).said.slice(1)).toEqual([
      expect.stringMatching(/^info PORT_CLOSED .* exposes 9000\/tcp, which/),
    ])
    // An ordinary app may have both variables itself.
    expect(release({ env }, ON, exposed).said[1]).toContain('exposes 8000/tcp, 9000/tcp')
  })

  const many = Array.from({ length: MAX_OPEN_PORTS }, (_, index) => ({ containerPort: index + 1 }))
  it.each<[Manifest, Partial<PrepareInput>, string]>([
    [{}, { guardedStart: false }, 'needs guarded start'],
    [{}, { guardedStart: false, helperImage: DB }, 'a guest without the helper has no guard'],
    [{ securityContext: { capabilities: { add: ['cap_net_admin'] } } }, {}, 'could remove'],
    [{ ports: [{ containerPort: 1, protocol: 'SCTP' }] }, {}, 'only TCP and UDP'],
    [{ ports: [{ containerPort: 65_536 }] }, {}, 'from 1 to 65535'],
    [{ ports: ['80:80'] }, {}, 'from 1 to 65535'],
    [{ readinessProbe: { httpGet: { port: 'web' } } }, {}, 'from 1 to 65535'],
    [{ ports: many }, {}, 'at most 64 ports'],
  ])('refusal %#', (db, input, message) => {
    expect(() => release(db, { ...ON, ...input })).toThrow(message)
  })
})

it.each(['"80/tcp"', '["80"]', '["0/tcp"]', '["1:9/tcp"]', '["80/tcp\\n-F"]', '[80]'])(
  'a guest refuses open_ports = %s',
  (value) => {
    const data = { 'eigenx.toml': `[container_guard]\nopen_ports = ${value}` }
    expect(() => readOpenPorts(data)).toThrow('expected')
  },
)

it('a guest refuses open_ports without guarded start', () => {
  expect(() => ContainerGuardSchema.parse({ open_ports: [] })).toThrow('without guarded start')
})
