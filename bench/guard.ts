/**
 * What guarded start adds to a container, below a stand-in for kata-agent.
 *
 * The added time is the median difference of alternating starts. The CDH is a stand-in too.
 * @module
 */
import { mkdtempSync, readdirSync, readFileSync, realpathSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { placeholderOf } from '../policy/placeholders.ts'
import { bundleGuest } from '../scripts/bundle.ts'
import { startMarkedProcess } from '../test/boot/marked-agent.ts'
import { createGuest } from '../test/helper/containers/kit.ts'
import { PROXY_IMAGE, specOf, startMarkedGuest } from '../test/helper/containers/marked-kit.ts'
import { container, podYaml, prepare } from '../test/policy/prepare/kit.ts'
import { BUDGETS } from './budgets.ts'
import { treeCpuSeconds } from './cpu.ts'
import type { Row } from './row.ts'
import { median } from './statistics.ts'

const RUNS = 15
const URL = `postgres://app:${placeholderOf('PASSWORD')}@localhost/app`
const ENV = [
  { name: 'API_TOKEN', value: 'sealed.TOKEN' },
  { name: 'URL', value: URL },
]
const POD = podYaml({}, [container({ env: ENV }), container({ name: 'proxy', image: PROXY_IMAGE })])

type Start = () => Promise<{ guardExited: Promise<unknown> }>

function specWithUrl(args: string[]): ReturnType<typeof specOf> {
  const spec = specOf(args)
  spec.process.env.push(`URL=${URL}`)
  return spec
}

export async function guardRows(): Promise<Row[]> {
  const folder = realpathSync(mkdtempSync(join(tmpdir(), 'guard-')))
  const program = join(folder, 'helper.mjs')
  await bundleGuest(program)
  const plain = createGuest(join(folder, 'plain'), program, prepare().initdataToml)
  const marked = await startMarkedGuest(join(folder, 'marked'), program, {
    allowLogs: true,
    podYaml: POD,
  })
  marked.state.environment.set('PASSWORD', { value: 'example-value', sealed: true })
  try {
    const spec = specWithUrl(['/bin/true'])
    const startPlain: Start = () =>
      startMarkedProcess({
        agent: plain.path('agent'),
        bundle: plain.path('bundle'),
        spec: { ...spec, process: { args: ['/bin/true'], env: [] } },
      })
    const runs: Record<'plain' | 'guarded' | 'probe', number>[] = []
    while (runs.length < RUNS)
      runs.push({
        plain: await measureCpuMs(startPlain),
        guarded: await measureCpuMs(() => marked.start(spec)),
        probe: await measureCpuMs(() => marked.start(spec, { exec: spec.process })),
      })

    const running = await marked.start(specWithUrl(['/bin/sleep', '2']))
    await sleep(1000)
    const kept = anonymousMibOf(program)
    await running.output
    const note = `a secret, a placeholder and a second pull; ${Math.round(median(runs.map((run) => run.plain)))} ms without guarded start`
    return [
      {
        name: 'guarded start, added CPU time',
        value: median(runs.map((run) => run.guarded - run.plain)),
        unit: 'ms',
        budget: BUDGETS.guardAddedMs,
        note,
      },
      {
        name: 'guarded start, CPU time of an exec probe',
        value: median(runs.map((run) => run.probe)),
        unit: 'ms',
      },
      {
        name: 'guarded start, anonymous memory kept',
        value: kept,
        unit: 'MiB',
        budget: BUDGETS.guardKeptMib,
        note: 'all processes of the guard, a second after the container started',
      },
    ]
  } finally {
    await marked.stop()
    rmSync(folder, { recursive: true })
  }
}

/** The CPU time of this process, which serves the secrets, and of its children. */
async function measureCpuMs(start: Start): Promise<number> {
  const before = treeCpuSeconds()
  await (await start()).guardExited
  return 1000 * (treeCpuSeconds() - before)
}

function anonymousMibOf(program: string): number {
  let kib = 0
  for (const pid of readdirSync('/proc').filter((name) => /^\d+$/.test(name)))
    try {
      if (readFileSync(`/proc/${pid}/cmdline`, 'utf8').includes(program))
        kib += Number(
          /RssAnon:\s+(\d+)/.exec(readFileSync(`/proc/${pid}/status`, 'utf8'))?.[1] ?? 0,
        )
    } catch {
      // The process has ended.
    }
  return kib / 1024
}
