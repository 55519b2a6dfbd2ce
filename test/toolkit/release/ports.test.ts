/** The open ports in the plan and in `inspect`. */
import { expect, it } from 'vitest'
import type { Initdata } from '../../../policy/types.ts'
import { toWorkload } from '../../../toolkit/assessment/workload.ts'
import { missingFlags } from '../../../toolkit/chain/changes.ts'
import { findDrift } from '../../../toolkit/release/drift/check.ts'
import { type ReleaseFolder, readReleaseFolder } from '../../../toolkit/release/folder/folder.ts'
import { compareReleases, planUpgrade } from '../../../toolkit/release/plan/plan.ts'
import { container, podYaml } from '../../policy/prepare/kit.ts'
import { checkout, readerOf } from './kit.ts'

const podWith = (ports: number[]): string =>
  podYaml({}, [container({ ports: ports.map((containerPort) => ({ containerPort })) })])

async function folderOf(ports: number[], line = '', flags = ''): Promise<ReleaseFolder> {
  const app = checkout({
    'pod.yaml': podWith(ports),
    'eigenx.release.toml': `[prepare]\nguarded_start = true\n${line}`,
  })
  expect(await app.prepare(flags)).toMatchObject({ code: 0 })
  return await readReleaseFolder(readerOf(app.files), 'release')
}

const one = await folderOf([3000], 'declared_ports_only = true')
const two = await folderOf([3000, 5432], '', '--declared-ports-only')
const all = await folderOf([3000])
const first = planUpgrade(undefined, one)

it('the plan lists the open ports of a first release, and each change', () => {
  expect(first.changes.map(({ detail }) => detail)).toContain('Open ports: 3000/tcp (app).')
  expect(planUpgrade(first.content, two).changes.map(({ detail }) => detail)).toContain(
    'Open ports: 3000/tcp (app), 5432/tcp (app) (before: 3000/tcp).',
  )
})

it('an upgrade that loses the filter needs a flag, and a rollback names the loss', () => {
  const { changes, content } = planUpgrade(first.content, all)
  expect(missingFlags(changes, {})).toEqual(['--allow-host all-ports'])
  expect(missingFlags(changes, { allowHost: ['all-ports'] })).toEqual([])
  expect(compareReleases(first.content, content)).toContainEqual({
    subject: 'host',
    action: 'change',
    detail: 'Open ports: all (before: 3000/tcp).',
    shows: [['guard', 'open_ports']],
  })
})

it('the drift check finds a port that the release does not open', async () => {
  const { files, prepare } = checkout({ 'pod.yaml': podWith([3000]) })
  await prepare('--guarded-start --declared-ports-only')
  files['release/pod.yaml'] = String(files['release/pod.yaml']).replace('Port: 3000', 'Port: 3001')
  expect((await findDrift(readerOf(files), 'release', {})).findings).toMatchObject([
    { severity: 'refuse', message: expect.stringContaining('does not open this port') },
  ])
})

it('inspect lists ports only if the policy enforces the filter', () => {
  const listed = (initdata: Initdata, from = '', to = ''): string | undefined => {
    const policy = initdata.data['policy.rego']?.replace(from, to) ?? ''
    const { runs } = toWorkload({ ...initdata, data: { ...initdata.data, 'policy.rego': policy } })
    return runs.find(([label]) => label === 'open ports')?.[1]
  }
  expect(listed(two.initdata)).toBe('3000/tcp, 5432/tcp')
  expect(listed(all.initdata)).toBe('all')
  expect(listed(two.initdata, '"CAP_CHOWN"', '"CAP_NET_ADMIN"')).toBe('all')
  expect(listed(two.initdata, '/proc/eigenx-guard/2/app', '/bin/env')).toBe('all')
})
