import { expect, test } from 'vitest'
import { parseAllDocuments } from 'yaml'
import { makeLoadBalancers } from '../../toolkit/load-balancers.ts'
import { app, convert } from './compose/kit.ts'

const AWS = 'service.beta.kubernetes.io/aws-load-balancer'
const PORT = { name: 'web', port: 80, targetPort: 3000 }
const WEB = { name: 'web', selector: {}, ports: [PORT], pod: { containers: [{}] }, isPublic: true }

test('a Compose file gets a public load balancer for each protocol', () => {
  const { manifest, name } = convert(app('ports: ["443:443/udp", "80:80", "443:443"]'))
  const [tcp, udp] = parseAllDocuments(manifest)
    .map((one) => one.toJS())
    .filter(({ kind }) => kind === 'Service')
  const annotations = { [`${AWS}-scheme`]: 'internet-facing' }
  expect(tcp.metadata).toEqual({ name, annotations })
  expect(tcp.spec.ports).toMatchObject([{ name: 'tcp-80' }, { name: 'tcp-443' }])
  expect(udp).toMatchObject({
    metadata: { name: `${name}-udp`, annotations: { ...annotations, [`${AWS}-type`]: 'nlb' } },
    spec: { externalTrafficPolicy: 'Local', ports: [{ port: 443, protocol: 'UDP' }] },
  })
})

test('the name of a UDP Service fits into a DNS label', () => {
  const ports = [{ ...PORT, protocol: 'UDP' }]
  expect(makeLoadBalancers({ ...WEB, name: 'a'.repeat(63), ports })).toMatchObject([
    { metadata: { name: `${'a'.repeat(59)}-udp` } },
  ])
})

test.each([
  [{ containers: [{}], initContainers: [{}] }, undefined],
  [{ containers: [{}], initContainers: [{ restartPolicy: 'Always' }] }, true],
  [{ containers: [{}, {}] }, true],
  [{ containers: [{ readinessProbe: {} }, {}] }, undefined],
])('the Service of the pod %j ignores readiness: %s', (pod, publishNotReadyAddresses) => {
  expect(makeLoadBalancers({ ...WEB, pod })).toMatchObject([{ spec: { publishNotReadyAddresses } }])
})
