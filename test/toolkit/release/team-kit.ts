/** People with keys, and plans against a chain in memory. @module */
import { expect } from 'vitest'
import type { Release } from '../../../sdk/chain/types.ts'
import { applyStrictness, type Change, missingFlags } from '../../../toolkit/chain/changes.ts'
import { readReleaseFolder } from '../../../toolkit/release/folder/folder.ts'
import { planPublication } from '../../../toolkit/release/plan/plan-app.ts'
import { makeRelease } from '../../kms/kit.ts'
import { type Checkout, checkout, committed, type Files, readerOf } from './kit.ts'
import { VAULT } from './unsigned.ts'

const SEALED = 'release/encryptedEnv.hex'
const prepared = Object.fromEntries((await checkout().prepare()).files)

/** A prepared checkout without secrets, on a machine with a new key. */
export async function person(): Promise<Checkout & { key: string }> {
  const own = checkout(prepared)
  return { ...own, key: (await own.run('secrets public-key')).text }
}

export const homeOf = ({ files }: Checkout): Files =>
  Object.fromEntries(Object.entries(files).filter(([path]) => path.startsWith('/')))

export const textOf = ({ files }: Checkout): string => String(files[VAULT])

/** A copy of a checkout after these `secrets` commands. `NAME=value` sets an app-only secret. */
export async function afterSecrets(from: Checkout, ...commands: string[]): Promise<Checkout> {
  const copy = checkout(from.files)
  for (const command of commands) {
    const [name, value] = command.split('=')
    const line = value === undefined ? command : `set ${name} --app-only`
    const { code, said } = await copy.run(`secrets ${line}`, value ?? 'value')
    expect(code, `${command}: ${said}`).toBe(0)
  }
  return copy
}

/** The commits of `from` on the machine of `who`. Several are merged as git does. */
export function pull(who: Checkout, ...from: [Checkout, ...Checkout[]]): Checkout {
  const union = (path: string) => from.map(({ files }) => files[path] ?? '').join('')
  return checkout({
    ...committed(from[0]),
    [VAULT]: union(VAULT),
    [SEALED]: union(SEALED),
    ...homeOf(who),
  })
}

/** A copy of a checkout whose secrets are this text. */
export const withText = ({ files }: Checkout, text: string): Checkout =>
  checkout({ ...files, [VAULT]: text, [SEALED]: '' })

export const keyless = (from: Checkout): Checkout => checkout(committed(from))

/** What a script with `strict = true` needs. `teammates.long.test.ts` has the confirmations of 0.7. */
export const flagsOf = (changes: readonly Change[]): string[] =>
  missingFlags(applyStrictness(changes, { strict: '0.6', optIns: ['deploy'] }, {}).changes, {})

export async function plan({ files }: Checkout, current?: Release, pending?: Release) {
  const folder = await readReleaseFolder(readerOf(files), 'release')
  const app = { status: current ? 'STARTED' : 'NONE', current, pending } as const
  const { content, changes } = planPublication(app, folder)
  const lines = changes.map(({ action, subject, name, detail }) =>
    [action, subject, name, detail].filter(Boolean).join(' '),
  )
  return { release: makeRelease(content), flags: flagsOf(changes), changes, lines }
}
