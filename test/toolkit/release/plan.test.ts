/** Plans of real release folders against a chain in memory. */

import { describe, expect, it } from 'vitest'
import type { ReleaseContent } from '../../../sdk/chain/app-releases.ts'
import { formatPreviousPin } from '../../../sdk/chain/previous-release.ts'
import type { Release } from '../../../sdk/chain/types.ts'
import { type Change, missingFlags } from '../../../toolkit/chain/changes.ts'
import { pendingWindow } from '../../../toolkit/chain/delay.ts'
import { declaredEnv } from '../../../toolkit/chain/release-info.ts'
import { setKeyGenerations } from '../../../toolkit/eigenx-toml.ts'
import { readReleaseFolder } from '../../../toolkit/release/folder/folder.ts'
import { checkNeighbours, findNeighbours } from '../../../toolkit/release/folder/neighbours.ts'
import { exposedGenerations } from '../../../toolkit/release/plan/history.ts'
import { planPublication, planRollback } from '../../../toolkit/release/plan/plan-app.ts'
import { makeRelease } from '../../kms/kit.ts'
import {
  APP,
  type Checkout,
  capitals,
  checkout,
  committed,
  configOf,
  podOf,
  readerOf,
  WORDS,
} from './kit.ts'
import { flagsOf } from './team-kit.ts'
import { dropIndex } from './unsigned.ts'

const SIGNS = { add: '+', remove: '-', change: '~', unknown: '?' }
const WEAKEN = '--weaken-pin EIGENX_TEE_KEY_GENERATIONS'
const { files: prepared } = await checkout().prepare()

type Planned = { release: Release; flags: string[]; text: string }

function show({ content, changes }: { content: object; changes: readonly Change[] }): Planned {
  const lines = changes.map(({ action, subject, name, detail }) =>
    [SIGNS[action], subject, name, detail].filter(Boolean).join(' '),
  )
  return {
    release: makeRelease(content),
    flags: flagsOf(changes).sort(),
    text: lines.join('\n'),
  }
}

async function plan(
  from: Checkout,
  current?: Release,
  pending?: Release,
  earlier?: Release[],
): Promise<Planned> {
  const folder = await readReleaseFolder(readerOf(from.files), 'release')
  return show(
    planPublication({ status: current ? 'STARTED' : 'NONE', current, pending }, folder, earlier),
  )
}

const publish = async (from: Checkout, current?: Release) => (await plan(from, current)).release
const rollBack = (current: Release, target: Release, pending?: Release) =>
  show(planRollback({ current, pending }, target))
const withoutRecord = (release: Release): Release => ({
  ...release,
  publicEnv: declaredEnv(release),
})

/** A copy of a checkout, with its key, after these commands. `NAME=value` sets an app-only secret. */
async function edit(from: Checkout | undefined, ...commands: string[]): Promise<Checkout> {
  const copy = checkout(from?.files ?? Object.fromEntries(prepared))
  for (const command of commands) {
    const [name, value] = command.split('=')
    const line = value === undefined ? `secrets ${command}` : `secrets set ${name} --app-only`
    expect((await copy.run(line, value ?? 'value')).code, command).toBe(0)
  }
  return copy
}

async function prepare(
  version: number,
  top = '',
  options = '',
  yaml = podOf(version),
): Promise<Checkout> {
  const app = checkout({ 'eigenx.toml': top + configOf(APP), 'pod.yaml': yaml })
  expect((await app.prepare(options)).code).toBe(0)
  return app
}

const base = await edit(undefined, 'A=1', 'B=1')
const first = await publish(base)
const [changedA, removedA] = [await edit(base, 'A=2'), await edit(base, 'rm A')]
const [second, withoutA] = [await publish(changedA, first), await publish(removedA, first)]
const empty = await edit(undefined)

it.each([
  ['--remove-secret A', { removeSecret: ['A'] }],
  [WEAKEN, { weakenPin: ['key_generations'] }],
  ['--confirm-app-id 0xAB', { confirmAppId: '0xAB' }],
  ['--change-wallet', { changeWallet: true }],
  ['--replace-secrets', { replaceSecrets: true }],
  ['--replace-app', { replaceApp: true }],
  ['--allow-stale', { allowStale: true }],
])('%s approves its own change and no other', (flag, approvals) => {
  const changes = [flag, '--remove-secret B'].map(
    (requires): Change => ({ subject: 'folder', action: 'change', requires }),
  )
  expect(missingFlags(changes, approvals)).toEqual(['--remove-secret B'])
})

it('a manifest stays stale after several later releases, and the plan shows both values of a pin', async () => {
  const later = await publish(
    await prepare(2),
    await publish(await prepare(1), await publish(empty)),
  )
  expect(await plan(empty, later)).toMatchObject({
    flags: ['--allow-stale'],
    text: expect.stringMatching(/SHA384 \w{96} -> \w{96}/),
  })
  expect((await plan(empty, later)).text).toMatch(/"secrets rm".*otherwise pull/)
})

describe('secrets', () => {
  it('the secrets of an unreadable release are replaced only with --replace-secrets', async () => {
    const folder = await readReleaseFolder(readerOf(base.files), 'release')
    const app = { status: 'STARTED', current: undefined, pending: undefined } as const
    expect(show(planPublication(app, folder))).toMatchObject({
      flags: ['--replace-secrets'],
      text: expect.stringContaining('+ image'),
    })
  })

  it('a container secret removed by "secrets rm" of 30861f9 needs no flag, unless the chain is newer', async () => {
    const variable = await edit(undefined, 'set V')
    const [old, removed] = [await edit(variable), await edit(variable, 'rm V')]
    for (const one of [old, removed]) await dropIndex(one)
    expect(await plan(removed, await publish(old))).toMatchObject({ flags: [], text: '- secret V' })
    expect((await plan(removed, await publish(variable))).flags).toEqual([
      '--remove-secret V',
      '--replace-secrets',
    ])
    // Two jobs convert the same old vault, and neither commits it.
    const head = await publish(await edit(old, 'A=1', 'rm A'))
    for (const command of ['B=1', 'V=1'])
      expect((await plan(await edit(old, command), head)).flags).toEqual([])
  })

  it('changes made by "secrets set" and "secrets rm" need no flag', async () => {
    expect(await plan(changedA, first)).toMatchObject({ flags: [], text: '~ secret A app-only' })
    expect(await plan(removedA, first)).toMatchObject({ flags: [], text: '- secret A app-only' })
    expect(await plan(base, first)).toMatchObject({ flags: [], text: '' })
    expect((await plan(base)).text).toMatch(
      /^\+ image .*\n\+ pin [\s\S]*\+ secret B app-only\n\+ wallet derived/,
    )
  })

  it('secrets are not reverted, restored or dropped by a checkout that lacks a later change', async () => {
    const other = await edit(base, 'B=2')
    expect(await plan(other, second)).toMatchObject({
      flags: ['--allow-stale'],
      text: expect.stringMatching(/later changes of A$/),
    })
    expect((await plan(other, withoutA)).flags).toEqual(['--allow-stale'])
    expect((await plan(base, await publish(await edit(base, 'C=1'), first))).flags).toEqual([
      '--remove-secret C',
    ])
    // Each of these was changed before the other's change was made.
    expect((await plan(changedA, withoutA)).flags).toEqual(['--allow-stale'])
    expect((await plan(removedA, await publish(await edit(base, 'A=3'), first))).flags).toEqual([
      '--remove-secret A',
    ])
  })

  it('a job that commits nothing can set or remove secrets repeatedly without a flag', async () => {
    expect((await plan(await edit(base, 'A=3'), second)).flags).toEqual([])
    expect((await plan(await edit(base, 'rm A'), second)).flags).toEqual([])
    expect(await plan(await edit(base, 'rm A'), withoutA)).toMatchObject({
      flags: [],
      text: expect.stringContaining('same values'),
    })
    // A teammate's addition that is older than the job's release.
    const teammate = await edit(base, 'C=1', 'rm A')
    expect((await plan(teammate, await publish(await edit(base, 'rm A'), withoutA))).flags).toEqual(
      [],
    )
  })

  it('an unrelated vault needs a flag for each secret that it drops or delivers differently', async () => {
    expect((await plan(await edit(undefined, 'A=2', 'B=2'), first)).flags).toEqual([])
    expect((await plan(await edit(undefined, 'set A'), first)).flags).toEqual([
      '--remove-secret A',
      '--remove-secret B',
    ])
    const moved = await edit(base, 'set A --no-app-only')
    expect((await plan(moved, first)).flags).toEqual([])
    const { flags } = await plan(moved, await publish(await edit(base, 'B=2', 'B=1'), first))
    expect(flags).toEqual(['--allow-stale'])
  })

  it('secrets stay removed after a release without any', async () => {
    const emptied = await plan(empty, second)
    expect(emptied.flags).toEqual(['--remove-secret A', '--remove-secret B'])
    expect((await plan(base, emptied.release)).flags).toEqual(['--allow-stale'])
  })

  it('the plan of a rollback says that it restores older secret values', () => {
    expect(rollBack(second, first)).toMatchObject({
      flags: [],
      text: '~ secret A restores the value of the earlier release',
    })
    expect(rollBack(first, withoutA)).toMatchObject({ flags: [], text: '- secret A app-only' })
    expect(rollBack(second, withoutRecord(first))).toMatchObject({
      flags: [],
      text: expect.stringMatching(/restores .* all secrets/),
    })
    expect(rollBack(withoutRecord(first), withoutRecord(first)).text).toBe('')
  })

  it('secrets in the format of 30861f9 replace equally old ones without a flag, with or without the key', async () => {
    const [old, changed, removed] = [await edit(base), await edit(changedA), await edit(removedA)]
    for (const one of [old, changed, removed]) await dropIndex(one)
    const keyless = checkout(committed(changed))
    const [unrecorded, recorded] = [withoutRecord(first), await publish(old)]
    for (const head of [unrecorded, recorded, await publish(empty)])
      for (const folder of [changed, keyless]) expect((await plan(folder, head)).flags).toEqual([])
    expect((await plan(changed, recorded)).text).toContain('? secret A its value may differ')
    expect((await plan(removed, recorded)).flags).toEqual(['--remove-secret A'])
    const converted = await edit(changed, 'C=1')
    expect((await plan(converted, unrecorded)).flags).toEqual([])
    // Once the chain has a vault with a history, such a folder is known to be older.
    expect((await plan(keyless, first)).flags).toEqual(['--replace-secrets'])
    expect((await plan(await edit(old, 'C=2'), await publish(converted))).flags).toEqual([
      '--allow-stale',
    ])
    for (const folder of [empty, changedA])
      expect((await plan(folder, unrecorded)).flags).toEqual(['--replace-secrets'])
  })

  it('a ciphertext from "encrypt" needs a flag only if it replaces recorded secrets', async () => {
    const external = checkout({ ...empty.files, 'release/encryptedEnv.hex': 'aabb' })
    expect((await plan(external, withoutRecord(first))).flags).toEqual([])
    expect((await plan(external, first)).flags).toEqual(['--replace-secrets'])
  })
})

describe('the wallet', async () => {
  const imported = await edit(base, `MNEMONIC=${WORDS[0]}`)
  const withWords = await publish(imported, first)

  it('the wallet changes without a flag after "secrets set MNEMONIC" or "secrets rm MNEMONIC"', async () => {
    expect(await plan(imported, first)).toMatchObject({
      flags: [],
      text: expect.stringMatching(/^~ wallet derived mnemonic -> imported/),
    })
    expect((await plan(await edit(imported, 'rm MNEMONIC'), withWords)).flags).toEqual([])
  })

  it('a wallet change needs --change-wallet if no command named MNEMONIC, or the folder never had the published one', async () => {
    const fromFile = await edit(base)
    await fromFile.run('secrets import -', `MNEMONIC=${WORDS[0]}`)
    expect((await plan(fromFile, first)).flags).toEqual(['--change-wallet'])
    for (const folder of [base, await edit(base, `MNEMONIC=${WORDS[1]}`)])
      expect((await plan(folder, withWords)).flags).toEqual(['--change-wallet'])
  })

  it('a rollback to another wallet needs --change-wallet, and so does the next upgrade', async () => {
    const { flags, release } = rollBack(withWords, first)
    expect(flags).toEqual(['--change-wallet'])
    expect((await plan(imported, release)).flags).toEqual(['--change-wallet'])
    const another = await publish(await edit(base, 'MNEMONIC_1='.concat(WORDS[0])), first)
    expect(rollBack(another, first).flags).toEqual(['--remove-secret MNEMONIC_1'])
  })

  it('the wallet depends on the spelling of app_id', async () => {
    const spelled = checkout({ 'eigenx.toml': configOf(capitals(APP)) })
    await spelled.prepare()
    const head = await publish(empty)
    const own = withoutRecord(await publish(spelled))
    expect((await plan(await edit(spelled, 'A=1'), own)).flags).toEqual([])
    expect((await plan(spelled, head)).flags).toEqual(['--change-wallet'])
    expect((await plan(spelled, withoutRecord(head))).flags).toEqual([
      `--confirm-app-id ${capitals(APP)}`,
    ])
  })
})

describe('the host’s access', async () => {
  const plain = await publish(empty)
  const probes = (...names: string[]) =>
    podOf(0) +
    ['liveness', 'readiness']
      .slice(0, names.length)
      .map((kind, at) => `      ${kind}Probe: { exec: { command: [${names[at]}] } }\n`)
      .join('')

  it('the plan lists granted and revoked host access to logs, and needs no flag', async () => {
    const logs = await plan(await prepare(0, '', '--allow-logs'), plain)
    expect(logs).toMatchObject({
      flags: [],
      text: expect.stringMatching(/\n\+ host The host may read the output[^\n]*$/),
    })
    expect(rollBack(logs.release, plain).text).toContain('- host The host may read the output')
    expect((await plan(await prepare(1, '', '--allow-logs'), logs.release)).text).not.toContain(
      'host',
    )
    expect((await plan(await prepare(1, '', '--allow-logs'), withoutRecord(plain))).text).toContain(
      '? host The host may read',
    )
    expect(rollBack(logs.release, withoutRecord(plain)).text).toContain(
      '? host That release does not record',
    )
  })

  it('names each new command and variable, which the chain does not learn', async () => {
    const one = await publish(await prepare(0, '', '--allow-exec-probes', probes('/live')))
    const { text, release } = await plan(
      await prepare(0, '', '--allow-exec-probes', probes('/live', '/ready')),
      one,
    )
    expect(text.match(/. host.*/g)).toEqual([
      expect.stringMatching(/^\+ host Container 1: .*\/ready/),
    ])
    expect(JSON.stringify(release.publicEnv)).not.toContain('/ready')
    const open = podOf(0, '{ name: NODE, valueFrom: { fieldRef: { fieldPath: spec.nodeName } } }')
    expect((await plan(await prepare(0, '', '', open), plain)).text).toMatch(/\+ host .*NODE/)
  })
})

describe('a pending release', () => {
  it('confirming a pending release shows its changes, and needs no second approval', async () => {
    const pending = await publish(empty, first)
    expect(await plan(empty, first, pending)).toMatchObject({
      flags: [],
      text: expect.stringMatching(/^~ release .*confirmation.*\n- secret A.*\n- secret B/),
    })
    expect(rollBack(second, first, first).text).toMatch(/^~ release .*\n~ secret A restores/)
    expect((await plan(base, first, first)).text).toBe('')
  })

  it('a pending release is named when it is replaced, and the plan shows the change from the current one', async () => {
    expect(await plan(await edit(changedA, 'B=2'), first, second)).toMatchObject({
      flags: [],
      text: expect.stringMatching(/^- release .*\n~ secret A.*\n~ secret B[^\n]*$/),
    })
    expect((await plan(base, first, second)).flags).toEqual(['--allow-stale'])
    expect((await plan(empty, first, second)).text.match(/- secret \w/g)?.sort()).toEqual([
      '- secret A',
      '- secret B',
    ])
    expect(rollBack(first, first, second)).toMatchObject({
      flags: [],
      text: expect.stringMatching(/^- release[^\n]*$/),
    })
  })

  it('secret removals in a pending release count as approved only if this tool published it', async () => {
    const [pending, next] = [await publish(empty, first), await prepare(1)]
    expect((await plan(next, first, pending)).flags).toEqual([])
    expect((await plan(next, first, withoutRecord(pending))).flags).toEqual([
      '--remove-secret A',
      '--remove-secret B',
    ])
  })

  it('a copy of a pending release inherits its window, and any replacement inherits a zero window', () => {
    const at = second.block.timestamp
    const windowOf = (until: number, pending: Release, content: Release) => {
      const publicEnv = {
        ...pending.publicEnv,
        EIGENX_TEE_PREVIOUS_RELEASE: formatPreviousPin({ block: 1n, until }),
      }
      return pendingWindow(
        { current: first, pending: { ...pending, publicEnv }, timelock: undefined },
        content,
      )
    }
    expect([windowOf(at, second, second), windowOf(at, second, withoutA)]).toEqual([0, 0])
    expect([windowOf(at + 7190, second, second), windowOf(at + 7190, second, withoutA)]).toEqual([
      2,
      undefined,
    ])
    expect(windowOf(at, first, second)).toBeUndefined()
  })
})

describe('a key generation', async () => {
  const listing = (generations: number[], version: number) =>
    prepare(version, setKeyGenerations('', generations))
  const start = await publish(empty)
  const exposing = await listing([0, 1], 1)
  const exposed = await publish(exposing, start)
  const back = rollBack(exposed, start).release
  const rotated = await listing([1, 0], 2)

  it('reactivating a dropped key generation needs --weaken-pin, also if old releases are unreadable', async () => {
    const later = await publish(await prepare(3), back)
    for (const current of [
      back,
      later,
      rollBack(exposed, withoutRecord(start)).release,
      await publish(exposing, later),
    ])
      expect(await plan(rotated, current)).toMatchObject({
        flags: ['--change-wallet', WEAKEN],
        text: expect.stringContaining('have held key generation 1'),
      })
    expect(Math.max(...exposedGenerations([later]))).toBe(1)
    expect((await plan(await listing([2, 0], 2), back)).flags).toEqual(['--change-wallet'])
  })

  it('an exposed key generation is found in the earlier releases if an older tool rolled back', async () => {
    expect((await plan(rotated, start, undefined, [exposed])).flags).toContain(WEAKEN)
    expect((await plan(rotated, start)).text).not.toContain('have held')
  })

  it('activating a key generation as planned, or by undoing a rollback, needs only --change-wallet', async () => {
    const planned = await plan(rotated, exposed)
    expect(rollBack(planned.release, start).flags).toEqual(['--change-wallet', WEAKEN])
    expect(planned).toMatchObject({
      flags: ['--change-wallet'],
      text: expect.stringContaining('the current release have held'),
    })
    expect((await plan(rotated, rollBack(planned.release, start).release)).flags).toEqual([
      '--change-wallet',
    ])
  })
})

describe('another app with the same id', async () => {
  const made = (origin: string, version: number) =>
    prepare(version, `# eigenx-tee: origin=${origin}\n`)
  const production = await made('aa', 1)
  const head = await publish(production)

  it('another app with the same id replaces this one only with --replace-app', async () => {
    const staging = await made('bb', 2)
    for (const current of [head, withoutRecord(head)])
      expect((await plan(staging, current)).flags).toEqual(['--replace-app'])
    const adopted = await plan(await prepare(3), head)
    expect(adopted.flags).toEqual([])
    expect((await plan(await made('aa', 4), adopted.release)).flags).toEqual([])
    expect((await plan(production, adopted.release)).flags).toEqual(['--allow-stale'])
    const sameWorkload = await edit(production, 'A=1')
    expect((await plan(sameWorkload, withoutRecord(head))).flags).toEqual([])
  })

  it('an app with the same id in a sibling folder is detected, also without an origin', async () => {
    const within = (folder: string, { files }: Checkout) =>
      Object.fromEntries(Object.entries(files).map(([path, text]) => [`${folder}/${path}`, text]))
    const files = {
      ...within('production', production),
      ...within('staging', empty),
      'broken/eigenx.toml': '[',
    }
    const io = readerOf(files)
    expect(await findNeighbours(io, 'staging')).toEqual([{ folder: 'production', appId: APP }])
    const from = async (path: string) =>
      planPublication(
        { status: 'NONE', current: undefined, pending: undefined },
        await readReleaseFolder(io, path),
      ).content
    const [recorded, unrecorded] = [await from('production/release'), withoutRecord(head)]
    const count = async (path: string, current: ReleaseContent, mayBeNew = false, reader = io) =>
      missingFlags(await checkNeighbours(reader, path, { app: APP, head: current, mayBeNew }), {})
        .length
    expect(await count('staging/release', recorded)).toBe(1)
    expect(await count('staging/release', unrecorded, true)).toBe(1)
    expect(await count('staging/release', unrecorded)).toBe(0)
    for (const path of ['production/release', 'copy'])
      expect(await count(path, recorded, true)).toBe(0)
    // The simulator's folder, which a key file alone does not identify.
    const withKey = { ...files, 'production/developer-key.hex': '' }
    const simulator = { ...withKey, 'production/operator-1/operator.toml': '' }
    expect(await count('staging/release', recorded, true, readerOf(withKey))).toBe(1)
    expect(await count('staging/release', recorded, true, readerOf(simulator))).toBe(0)
    // A backup beside the folder, and another clone.
    const backup = readerOf({ ...files, ...within('old', production) })
    expect(await count('production/release', recorded, true, backup)).toBe(0)
    expect(
      await count('staging/release', recorded, true, readerOf({ ...files, 'staging/.git': '' })),
    ).toBe(0)
    const inside = { ...empty.files, ...within('../production', production) }
    expect(await count('release', recorded, false, readerOf({ ...inside, '../.git': '' }))).toBe(1)
    expect(await count('release', recorded, false, readerOf(inside))).toBe(0)
  })
})

it('a plan names both sides if a release has no single repository', async () => {
  const app = checkout(Object.fromEntries(prepared))
  const { text } = await plan(app, { ...(await publish(app)), registry: '' })
  expect(text).toContain('~ image (no single repository) -> ')
})
