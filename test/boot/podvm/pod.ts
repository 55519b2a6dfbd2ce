/**
 * Starts a pod's containers through the guard, as kata-agent does, and prints the output that the host
 * can read. It runs in the guest. Argument: the path that the agent would execute again.
 * @module
 */
import { readFileSync } from 'node:fs'
import { describeSpec, quote, startProcess } from '../container-agent.ts'
import { type Process, READY, startMarkedProcess } from '../marked-agent.ts'

const [agent = ''] = process.argv.slice(2)
const released: Process = JSON.parse(readFileSync('/run/test/process.json', 'utf8'))

const bundle = '/run/kata-containers/pause'
const annotations = { 'io.katacontainers.pkg.oci.container_type': 'pod_sandbox' }
const spec = describeSpec(bundle, [], { annotations })
await (await startProcess({ agent, bundle, spec, command: 'true', mayRead: true })).wait()

const app = await startMarkedProcess({
  agent,
  bundle: '/run/kata-containers/app',
  spec: {
    process: released,
    mounts: [],
    annotations: {},
    linux: { namespaces: [{ type: 'network', path: '/run/netns/podns' }] },
  },
  enter: (_, { env, args }) =>
    `${READY}; exec nsenter --net=/run/netns/podns env -i ${[...env, ...args].map(quote).join(' ')}`,
})
process.stdout.write(await app.output)
