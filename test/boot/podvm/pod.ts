/**
 * Starts a pod's containers through the guard, as kata-agent does, and prints the output that the host
 * can read. It runs in the guest. Arguments: the path that the agent would execute again, and then
 * `access` for the check of `access-pod.ts` in the running pod.
 * @module
 */
import { readFileSync } from 'node:fs'
import { checkHelperAccess, type Role } from '../access-pod.ts'
import { describeSpec, quote, startProcess } from '../container-agent.ts'
import { type MarkedRequest, type Process, READY, startMarkedProcess } from '../marked-agent.ts'

const NETWORK = '/run/netns/podns'
const [agent = '', scenario] = process.argv.slice(2)
const released: Record<Role, Process> = JSON.parse(readFileSync('/run/test/processes.json', 'utf8'))

const start = (role: Role, enter: Required<MarkedRequest>['enter']) =>
  startMarkedProcess({
    agent,
    bundle: `/run/kata-containers/${scenario ?? 'app'}-${role}`,
    spec: {
      process: released[role],
      mounts: [],
      annotations: {},
      linux: { namespaces: [{ type: 'network', path: NETWORK }] },
    },
    enter,
  })

if (scenario === 'access') {
  const access = await checkHelperAccess({ probe: '/run/test/probe.mjs', network: NETWORK, start })
  process.stdout.write(JSON.stringify(access))
} else {
  const bundle = '/run/kata-containers/pause'
  const annotations = { 'io.katacontainers.pkg.oci.container_type': 'pod_sandbox' }
  const spec = describeSpec(bundle, [], { annotations })
  await (await startProcess({ agent, bundle, spec, command: 'true', mayRead: true })).wait()
  const app = await start(
    'listed',
    (_, { env, args }) =>
      `${READY}; exec nsenter --net=${NETWORK} env -i ${[...env, ...args].map(quote).join(' ')}`,
  )
  process.stdout.write(await app.output)
}
