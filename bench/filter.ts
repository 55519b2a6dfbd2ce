/**
 * What the packet filter adds to a pod's start, in private network namespaces. Needs root and iptables.
 *
 * The time omits the kernel modules that a podVM loads.
 * @module
 */
import { mkdtempSync, readdirSync, readlinkSync, realpathSync, rmSync, symlinkSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { NETWORK_FILE } from '../helper/containers/paths.ts'
import { MAX_OPEN_PORTS } from '../policy/open-ports.ts'
import { bundleGuest } from '../scripts/bundle.ts'
import { createCleanup } from '../sdk/node/cleanup.ts'
import { describeSpec } from '../test/boot/container-agent.ts'
import { createGuest } from '../test/helper/containers/kit.ts'
import { canFilter, createNamespace, type Namespace } from '../test/kit/namespaces.ts'
import { container, podYaml, prepare } from '../test/policy/prepare/kit.ts'
import { BUDGETS } from './budgets.ts'
import { treeCpuSeconds } from './cpu.ts'
import type { Row } from './row.ts'

const RUNS = 20
const PAUSE = { annotations: { 'io.katacontainers.pkg.oci.container_type': 'pod_sandbox' } }

export async function filterRows(): Promise<Row[]> {
  if (!canFilter) return []
  const cleanup = createCleanup()
  const folder = realpathSync(mkdtempSync(join(tmpdir(), 'filter-')))
  cleanup.add(async () => rmSync(folder, { recursive: true }))
  const program = join(folder, 'helper.mjs')
  const ports = Array.from({ length: MAX_OPEN_PORTS }, (_, index) => ({ containerPort: index + 1 }))
  const release = { podYaml: podYaml({}, [container({ ports })]), guardedStart: true }

  const measurePauseMs = async (pod: Namespace, declaredPortsOnly: boolean): Promise<number> => {
    const { initdataToml } = prepare({ ...release, declaredPortsOnly })
    const guest = createGuest(mkdtempSync(join(folder, 'guest-')), program, initdataToml)
    symlinkSync(pod.path, guest.path(NETWORK_FILE))
    const spec = describeSpec(guest.path('container-0'), [], PAUSE)
    const first = treeCpuSeconds()
    await (await guest.create({ command: 'true', spec })).wait()
    return 1000 * (treeCpuSeconds() - first)
  }
  try {
    await bundleGuest(program)
    let [before, after, processes] = [0, 0, 0]
    for (let run = 0; run < RUNS; run++) {
      const pod = await createNamespace(cleanup)
      before += (await measurePauseMs(pod, false)) / RUNS
      after += (await measurePauseMs(pod, true)) / RUNS
      await pod.sh('iptables -S INPUT | grep -qx -e "-P INPUT DROP"')
      processes += countProcesses(pod, folder)
    }
    const note = `once per pod, with ${MAX_OPEN_PORTS} ports; the pause container takes ${Math.round(before)} ms without the filter`
    return [
      {
        name: 'packet filter, added CPU time',
        value: after - before,
        unit: 'ms',
        budget: BUDGETS.filterAddedMs,
        note,
      },
      {
        name: 'packet filter, lasting processes',
        value: processes,
        unit: 'processes',
        budget: BUDGETS.filterProcesses,
      },
    ]
  } finally {
    await cleanup.run()
  }
}

/** Those in the pod's namespace or in the guard's working directory, apart from the namespace's holder. */
function countProcesses(pod: Namespace, folder: string): number {
  const network = readlinkSync(pod.path)
  return readdirSync('/proc').filter((pid) => {
    try {
      const link = (name: string): string => readlinkSync(`/proc/${pid}/${name}`)
      return (
        Number(pid) !== pod.pid && (link('ns/net') === network || link('cwd').startsWith(folder))
      )
    } catch {
      return false
    }
  }).length
}
