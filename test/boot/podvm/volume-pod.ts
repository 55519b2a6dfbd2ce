/**
 * Creates the pause container through the guard, or a container of the volume, and prints the reason of
 * a refusal. It runs in the guest. Arguments: the path that the agent would execute again, and for a
 * container of the volume the source of its mount.
 * @module
 */
import { markerOf } from '../../../policy/container-guard.ts'
import { describeSpec, startProcess } from '../container-agent.ts'
import { startMarkedProcess } from '../marked-agent.ts'

const [agent = '', source] = process.argv.slice(2)
const bundle = '/run/kata-containers/bundle'

if (source === undefined) {
  const annotations = { 'io.katacontainers.pkg.oci.container_type': 'pod_sandbox' }
  const spec = describeSpec(bundle, [], { annotations })
  await (await startProcess({ agent, bundle, spec, command: 'true', mayRead: true })).wait()
} else {
  const spec = {
    process: { args: [markerOf('app'), 'true'], env: [] },
    mounts: [{ source, destination: '/data', options: [] }],
    annotations: {},
  }
  await startMarkedProcess({ agent, bundle, spec }).catch(({ message }) =>
    process.stdout.write(message),
  )
}
