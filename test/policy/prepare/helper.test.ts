/** Pods that bring their helper along, because the guest's image has none. */
import { createHash } from 'node:crypto'
import { dirname } from 'node:path'
import { expect, it, test } from 'vitest'
import { parse, parseAllDocuments } from 'yaml'
import { INITDATA_PATHS } from '../../../helper/config/find-initdata.ts'
import type { JsonObject } from '../../../policy/json.ts'
import { HELPER_SOCKET } from '../../../sdk/client/endpoint.ts'
import {
  appRequest,
  type Fields,
  mount,
  PATH,
  pullStorage,
  scratchStorage,
  sharedFile,
} from '../rule-sets/agent-requests.ts'
import { loadAgent } from '../rule-sets/rules-engine.ts'
import { container, dataOf, FILES, podYaml, prepare } from './kit.ts'

const helperImage = `registry.example.com/helper@sha256:${'cd'.repeat(32)}`
const ANNOTATION = 'io.katacontainers.config.hypervisor.cc_init_data'

test('a pod with the helper sidecar is not refused, and its findings name the required settings', () => {
  const { findings, policyRego, imageDigest } = prepare({ helperImage })
  expect(findings.filter(({ severity }) => severity === 'refuse')).toEqual([])
  expect(findings.map(({ message }) => message).join()).toMatch(
    /guest_components_rest_api=attestation.*MIN_BINDING=report_data/s,
  )
  expect(imageDigest).not.toContain('cdcd')
  expect(dataOf(policyRego)).toMatchObject({
    containers: [
      { name: 'app' },
      {
        name: 'eigenx-helper',
        stage: 'sidecar',
        capabilities: [],
        no_new_privileges: true,
        readonly_root: true,
      },
    ],
  })
})

test('the prepared manifest mounts the socket in the app and the initdata in the helper', () => {
  const own = { name: 'v', mountPath: '/v' }
  const init = container({ name: 'migrate', volumeMounts: [own] })
  const volumes = [{ name: 'v', emptyDir: {} }]
  const made = prepare({ helperImage, podYaml: podYaml({ volumes, initContainers: [init] }) })
  const { metadata, spec } = parse(made.podYaml)
  expect(metadata).toEqual({ name: 'demo', annotations: { [ANNOTATION]: made.annotation.value } })

  const [helper, migrate] = spec.initContainers
  const [socket, document] = helper.volumeMounts
  expect(socket).toEqual({ name: 'eigenx-helper', mountPath: dirname(HELPER_SOCKET) })
  expect(migrate.volumeMounts).toEqual([own, { ...socket, readOnly: true }])
  expect(spec.containers[0].volumeMounts).toEqual([{ ...socket, readOnly: true }])
  expect(document.readOnly).toBe(true)
  expect(spec.volumes).toContainEqual(volumes[0])

  const volume = spec.volumes.find(({ name }: { name: string }) => name === document.name)
  const [{ path, fieldRef }] = volume.downwardAPI.items
  expect(`${document.mountPath}/${path}`).toBe(INITDATA_PATHS[0])
  expect(fieldRef.fieldPath).toBe(`metadata.annotations['${ANNOTATION}']`)
})

it('refuses sealed values: the CDH cannot reach a helper in a container', () => {
  const env = [{ name: 'DB_PASSWORD', value: 'sealed.a.b.c' }]
  expect(() => prepare({ helperImage, podYaml: podYaml({}, [container({ env })]) })).toThrow(
    expect.objectContaining({
      details: { path: 'app.env.DB_PASSWORD' },
      hint: expect.stringContaining('--app-only'),
    }),
  )
})

it('refuses images with encrypted layers, unless the CDH has another KBS', () => {
  const imageConfigs = { [String(container().image)]: { isEncrypted: true } }
  const { initdataToml } = prepare({ imageConfigs, files: {} })
  expect(initdataToml.split('http://127.0.0.1:8009')).toHaveLength(3)
  expect(() => prepare({ helperImage, imageConfigs, files: {} })).toThrow(
    expect.objectContaining({ details: { path: 'app.image' } }),
  )
  expect(prepare({ helperImage, imageConfigs }).findings).toBeDefined()
})

test('the prepared manifest preserves the YAML 1.1 meaning of the original values', () => {
  const yaml = `# Kubernetes reads YAML 1.1
apiVersion: v1
kind: ConfigMap
metadata: { name: settings }
data: { flag: "on", mode: "0400", at: 12:30 }
---
apiVersion: apps/v1
kind: Deployment
metadata: { name: web }
spec:
  template:
    metadata:
      annotations:
    spec:
      containers:
        - name: web
          image: ${helperImage}
          command: [/web]
          volumeMounts: [{ name: keys, mountPath: /keys }]
      volumes:
        - name: keys
          secret: { secretName: keys, defaultMode: 0400 }
`
  const made = prepare({ podYaml: yaml }).podYaml
  const [, web] = parseAllDocuments(made, { version: '1.1' }).map((one) => one.toJS())
  expect(made).toContain('data: { flag: "on", mode: "0400", at: 12:30 }')
  const { metadata, spec } = web.spec.template
  expect(metadata.annotations).toEqual({ [ANNOTATION]: expect.any(String) })
  expect(spec.volumes[0].secret.defaultMode).toBe(0o400)
})

test('our rules let Kata start the helper, with its socket in memory and its document as a file', async () => {
  const { policyRego } = prepare({ helperImage })
  const memory = '/run/kata-containers/sandbox/ephemeral/eigenx-helper'
  const request = appRequest() as {
    storages: Fields[]
    OCI: { Annotations: Fields; Process: Fields; Root: Fields; Mounts: Fields[] }
  } & Fields
  const { Annotations, Process, Root } = request.OCI
  Annotations['io.kubernetes.cri.container-name'] = 'eigenx-helper'
  Annotations['io.kubernetes.cri.image-name'] = helperImage
  Object.assign(Process, {
    Args: ['node', '/usr/local/lib/eigenx-tee/helper.mjs', 'serve', '--socket-mode', '666'],
    Env: [
      PATH,
      `EIGENX_CONFIG_SHA256=${createHash('sha256').update(FILES['eigenx.toml']).digest('hex')}`,
    ],
    Cwd: '/',
    User: { UID: 65532, GID: 65532, AdditionalGids: [65532], Username: '' },
    Capabilities: {},
  })
  Root.Readonly = true
  request.storages = [
    pullStorage(String(request.container_id), helperImage, Annotations),
    { ...scratchStorage(), driver: 'ephemeral', source: 'tmpfs', fstype: 'tmpfs' },
  ]
  Object.assign(request.storages[1] ?? {}, { mount_point: memory, options: [] })
  request.OCI.Mounts = [
    ...request.OCI.Mounts.filter(({ destination }) => !/data|config/.test(String(destination))),
    mount('/run/eigenx', memory, 'bind', ['rbind', 'rw']),
    mount('/run/peerpod', sharedFile('peerpod'), 'bind', ['rbind', 'ro']),
  ]
  const agent = (await loadAgent())(dataOf(policyRego) as JsonObject)
  expect(agent.reason(request)).toBe('container eigenx-helper is not as released: ')
  expect(agent.ask('CreateContainerRequest', request)).toBe(true)
  const path = `${sharedFile('peerpod')}/..2026_01_01/initdata`
  expect(agent.ask('CopyFileRequest', { path, file_mode: 0o100644 })).toBe(true)
})
