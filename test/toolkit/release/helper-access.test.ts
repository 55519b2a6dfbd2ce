/** `helper_access` in `init`, the plan, `inspect` and `deploy`. */
import { describe, expect, it } from 'vitest'
import { describePorts } from '../../../policy/open-ports.ts'
import { toWorkload } from '../../../toolkit/assessment/workload.ts'
import { missingFlags } from '../../../toolkit/chain/changes.ts'
import { type ReleaseFolder, readReleaseFolder } from '../../../toolkit/release/folder/folder.ts'
import { chooseHelperAccess } from '../../../toolkit/release/init/helper-access.ts'
import { compareReleases, planUpgrade } from '../../../toolkit/release/plan/plan.ts'
import { toPolicyOptions } from '../../../toolkit/release/prepare/policy-options.ts'
import type { Pod } from '../../../toolkit/release/rollout/objects.ts'
import { listPodObstacles } from '../../../toolkit/release/rollout/pods.ts'
import { container, podYaml } from '../../policy/prepare/kit.ts'
import { checkout, readerOf } from './kit.ts'

const WALLET = container({ name: 'my-wallet', env: [{ name: 'SEED', value: 'sealed.MNEMONIC' }] })
const podWith = (name: string): string => podYaml({}, [container({ name }), WALLET])

async function folderOf(line: string, name = 'storefront'): Promise<ReleaseFolder> {
  const app = checkout({
    'pod.yaml': podWith(name),
    'eigenx.release.toml': `[prepare]\nguarded_start = true\ndeclared_ports_only = true\n${line}`,
  })
  expect(await app.prepare()).toMatchObject({ code: 0 })
  return await readReleaseFolder(readerOf(app.files), 'release')
}

const listed = await folderOf('helper_access = ["storefront"]')
const unset = await folderOf('')

it('the HTTPS sidecar is listed, unless the setting is absent', () => {
  expect(toPolicyOptions({ https: 'example.com', helperAccess: [] }).helperAccess).toEqual([
    'https',
  ])
  expect(toPolicyOptions({ https: 'example.com' }).helperAccess).toBeUndefined()
})

describe('the plan', () => {
  const first = planUpgrade(undefined, listed)
  const lineOf = (changes: typeof first.changes) =>
    changes.find(({ detail }) => detail?.startsWith('Helper access'))?.detail

  it('shows who has access, and puts no container’s name on chain', async () => {
    expect(lineOf(first.changes)).toBe('Helper access: storefront.')
    expect(JSON.stringify(first.content.publicEnv)).not.toContain('storefront')
    expect(lineOf(planUpgrade(undefined, unset).changes)).toBeUndefined()
    expect(
      lineOf(planUpgrade(first.content, await folderOf('helper_access = []', 'web')).changes),
    ).toBe('Helper access: no container (before: 1 removed container).')
  })

  it('needs a flag to lose the setting, except in a rollback', () => {
    const { changes, content } = planUpgrade(first.content, unset)
    expect(lineOf(changes)).toContain('all containers (before: storefront)')
    expect(missingFlags(changes, {})).toEqual(['--allow-host helper-access'])
    expect(missingFlags(changes, { allowHost: ['helper-access'] })).toEqual([])
    const rollback = compareReleases(first.content, content)
    expect(lineOf(rollback)).toBe('Helper access: all containers (before: 1 container).')
    expect(missingFlags(rollback, {})).toEqual([])
  })
})

it('inspect counts a mnemonic variable as access, and believes only a list that the policy enforces', () => {
  const shown = ({ initdata }: ReleaseFolder, from = '', to = ''): string | undefined => {
    const policy = initdata.data['policy.rego']?.replace(from, to) ?? ''
    const { runs } = toWorkload({ ...initdata, data: { ...initdata.data, 'policy.rego': policy } })
    return runs.find(([label]) => label === 'helper access')?.[1]
  }
  expect(shown(listed)).toBe('storefront, my-wallet (is given the mnemonic)')
  expect(shown(unset)).toBeUndefined()
  for (const capability of ['MKNOD', 'NET_ADMIN', 'SYS_ADMIN'])
    expect(shown(listed, '"CAP_CHOWN"', `"CAP_${capability}"`)).toMatch(/^all containers/)
  expect(shown(listed, '/proc/eigenx-guard/2/my-wallet', '/bin/env')).toMatch(/^all containers/)
  expect(toWorkload(listed.initdata).settings).toContainEqual([
    'eigenx.toml',
    'container_guard.helper_access = ["storefront"]',
  ])
})

it.each(['MKNOD', 'NET_ADMIN', 'CAP_CAP_SYS_ADMIN', '"MKNOD"'])(
  'inspect believes neither the list nor the filter with the capability %s, which kata-agent also reads',
  (capability) => {
    const { initdata } = listed
    const policy = initdata.data['policy.rego']?.replace('"CAP_CHOWN"', JSON.stringify(capability))
    const { runs } = toWorkload({
      ...initdata,
      data: { ...initdata.data, 'policy.rego': policy ?? '' },
    })
    expect(Object.fromEntries(runs)).toMatchObject({
      'helper access': expect.stringMatching(/^all containers/),
      'open ports': describePorts(undefined),
    })
  },
)

it('deploy names the needed guest if an older guard refuses the pod', () => {
  const message = 'eigenx-tee: the container guard could not check this container'
  const status = {
    name: 'app',
    state: { waiting: { reason: 'RunContainerError', message } },
    lastState: {},
  }
  const pod = {
    metadata: { name: 'a' },
    status: { conditions: [], initContainerStatuses: [], containerStatuses: [status] },
  }
  expect(listPodObstacles(pod as unknown as Pod, [])[0]?.next).toContain(
    'guest of eigenx-tee 0.9.0',
  )
})

describe('init', () => {
  async function choose(
    options: Parameters<typeof chooseHelperAccess>[1],
    answers?: string[],
    name = 'app',
  ) {
    const said: string[] = []
    const io = {
      ...readerOf({ 'pod.yaml': podWith(name) }),
      err: (line: string) => void said.push(line),
      ...(answers && { ask: async () => answers.shift() }),
    }
    const table = await chooseHelperAccess(io, options, { folder: '.', hasImage: true }, undefined)
    return { list: table.helper_access, said: said.join('\n') }
  }

  it.each([
    [['none'], []],
    [
      ['app', 'My_Wallet'],
      ['app', 'my-wallet'],
    ],
    [
      ['app, my-wallet', 'app'],
      ['app', 'my-wallet'],
    ],
  ])('--helper-access %j lists %j', async (helperAccess, list) => {
    expect(await choose({ helperAccess })).toEqual({ list, said: '' })
  })

  it.each(['web', '', '*', 'none,app'])('--helper-access "%s" is refused', async (value) => {
    await expect(choose({ helperAccess: [value] })).rejects.toThrow('one or more of app, my-wallet')
  })

  it('does not guess between two services of similar names', async () => {
    await expect(choose({ helperAccess: ['my_wallet'] }, undefined, 'my-wallet-2')).rejects.toThrow(
      'could be',
    )
  })

  it('repeats its question until the answer is valid', async () => {
    expect((await choose({}, ['', 'yes', 'app'])).list).toEqual(['app'])
  })

  it.each([
    ['without a terminal', {}, undefined],
    ['with --json', { json: true }, ['app']],
    ['after "skip"', {}, ['skip']],
    ['at the end of the input', {}, []],
  ])('warns, and writes no setting, %s', async (_, options, answers) => {
    expect(await choose(options, answers)).toEqual({
      said: expect.stringContaining('warning: without --helper-access'),
    })
  })
})
