import { mkdir, mkdtemp, readFile, rename, rm, symlink, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, describe, expect, it } from 'vitest'
import { type ApplyOptions, applyNetwork } from '../../../kms/commands/apply.ts'
import { END_LINE } from '../../../kms/commands/apply-section.ts'
import { serve } from '../../../kms/commands/serve.ts'
import { createReloader, readVersion } from '../../../kms/commands/watch-config.ts'
import { loadKmsConfig } from '../../../kms/config/load.ts'
import { listen } from '../../helper/kit.ts'
import { A, B, floor, OWN, SHARED } from '../config/policy-kit.ts'

let folder: string
let config: string
beforeEach(async () => {
  folder = await mkdtemp(join(tmpdir(), 'eigenx-apply-'))
  config = join(folder, 'operator.toml')
})
afterEach(() => rm(folder, { recursive: true }))

const BASE = OWN + SHARED
const NETWORK = `[network]\nversion = 1\nmaster_public_key = "${'ab'.repeat(96)}"\n${SHARED}`

const addressOf = (digit: string): string => `0x${digit.repeat(40)}`
/** One digit for each operator, and one for each signing key. */
const listOf = (operators: string, keys = operators): string =>
  [...operators]
    .map(
      (one, i) =>
        `\n[[epoch.exact_members]]\noperator = "${addressOf(one)}"\nsigning_key = "${addressOf(keys.charAt(i))}"\n`,
    )
    .join('')

describe('kms apply', () => {
  let printed: string[]
  async function apply(own: string, network: string, options: Partial<ApplyOptions> = {}) {
    await writeFile(config, own)
    await writeFile(join(folder, 'network.toml'), network)
    printed = []
    const all = { config, wait: false, timeout: '0', ...options }
    const said = await applyNetwork(join(folder, 'network.toml'), all, (line) =>
      printed.push(line),
    ).catch(String)
    return { said, text: await readFile(config, 'utf8') }
  }

  it.each(['\n', '\r\n'])('rewrites only [attestation], with line ends %j', async (end) => {
    const own = '[attestation] # old\nvcek_dir = "vceks"\ntdx.collateral_dir = "dcap"\n'
    const middle = '\n# Only ours.\n[policy]\nallowed_apps = ["""\n[attestation]\n"""]\n\n'
    const withEnds = (text: string) => text.replaceAll('\n', end)
    const shared = `[attestation]\nvcek_dir = "/theirs"\ncrl_dir = "/theirs"\n${A}${B}`
    const { text } = await apply(
      withEnds(`# Mine.\n${BASE}${own}${middle}${A}`),
      NETWORK + shared,
      {
        yes: true,
      },
    )
    expect(text.startsWith(withEnds(`# Mine.\n${BASE}`))).toBe(true)
    expect(text.endsWith(withEnds(`${middle}${END_LINE}\n`))).toBe(true)
    expect(text).not.toContain('theirs')
    expect((await loadKmsConfig(config)).attestation).toMatchObject({
      vcekDir: join(folder, 'vceks'),
      tdx: { collateralDir: join(folder, 'dcap') },
      measurements: { length: 2 },
    })
  })

  it('keeps stricter settings about which the network file is silent, also the second time', async () => {
    const own = `[attestation]\nchip_ids = ["${'cd'.repeat(64)}"]\nminimum_tcb.Genoa = { snp = 30, microcode = 9 }\n`
    const shared = `${NETWORK}[attestation]\nminimum_tcb.Genoa.snp = 20\n`
    const first = await apply(BASE + own + A, shared + A + B, { yes: true })
    const { text } = await apply(first.text, shared + B)
    expect(text.split(END_LINE)).toHaveLength(2)
    expect((await loadKmsConfig(config)).attestation).toMatchObject({
      chipIds: { length: 1 },
      minimumTcb: { Genoa: { snp: 20, microcode: 9 } },
      measurements: { length: 1 },
    })
  })

  it('applies a stricter policy without confirmation, and names a change that needs a restart', async () => {
    const own = `${BASE}[attestation]\nmethods = ["eigenx-snp", "eigenx-tdx"]\n${A}${B}`
    const { said, text } = await apply(own, NETWORK + B + floor('2027-01-01'))
    expect(said).toMatch(/attestation.methods needs a restart/)
    expect(text).toMatch(/tcb_floors/)
  })

  it.each([
    ['a removed guest', A, /admits less/, /nothing was changed\.$/],
    [
      'a new member',
      A + B + listOf('12345'),
      /adds +member 0x5{40}\n.*3 of 4 -> 4 of 5\n.*ZERO/,
      /need --yes/,
    ],
    [
      'a replaced signing key',
      A + B + listOf('1234', '1239'),
      /removes +member 0x4{40}\nadds .* SIGNING KEY 0x9{40}/,
      /need --yes/,
    ],
  ])('a dry run shows %s and writes nothing, even with --yes', async (_, shared, shown, said) => {
    const own = BASE + A + B + listOf('1234')
    expect(await apply(own, NETWORK + shared, { dryRun: true, yes: true })).toEqual({
      said: expect.stringMatching(said),
      text: own,
    })
    expect(printed.join('\n')).toMatch(shown)
  })

  it.each(['', listOf('12345')])(
    'writes a member list, also one without this operator (%#)',
    async (before) => {
      const own = `${BASE}[epoch] # Mine.\npoll_ms = 77\n${before}${A}`
      const { said, text } = await apply(own, NETWORK + A + B + listOf('5432'), { yes: true })
      expect(said).not.toContain('restart')
      expect(text).toContain('# Mine.')
      expect(await loadKmsConfig(config)).toMatchObject({
        epoch: {
          pollMs: 77,
          exactMembers: [...'2345'].map((one) => ({ operator: addressOf(one) })),
        },
        attestation: { measurements: { length: 2 } },
      })
    },
  )

  it.each([
    ['no list', ''],
    ['the same list in another order', listOf('A321')],
  ])('keeps the member list if the network file has %s', async (_, shared) => {
    const own = BASE + A + listOf('123a')
    expect(await apply(own, NETWORK + A + shared)).toEqual({
      said: expect.stringMatching(/^Not checked/),
      text: own,
    })
  })

  it.each([
    [
      'a shorter list without --yes',
      BASE + listOf('12345'),
      NETWORK + listOf('1234'),
      /changes the member list/,
      false,
    ],
    [
      'a first list without --yes',
      BASE,
      NETWORK + listOf('1234'),
      /changes the member list/,
      false,
    ],
    ['a repeated member', BASE, NETWORK + listOf('1233', '1234'), /listed twice/, true],
    ['one key for two members', BASE, NETWORK + listOf('1234', '1233'), /listed twice/, true],
    [
      'an empty list',
      BASE + listOf('1234'),
      `${NETWORK}[epoch]\nexact_members = []`,
      /exact_members/,
      true,
    ],
    ['more without --yes', BASE + A, NETWORK + A + B, /admits more/, false],
    ['another chain', BASE, NETWORK.replace('chain_id = 1', 'chain_id = 2') + B, /chain_id/, true],
    [
      'another contract',
      BASE,
      NETWORK.replace('avs = "0x1', 'avs = "0x2') + B,
      /contracts.avs/,
      true,
    ],
    [
      'another key',
      `${BASE}[epoch]\nmaster_public_key = "${'cd'.repeat(96)}"`,
      NETWORK + B,
      /master_public_key/,
      true,
    ],
    [
      'what the operator could not load',
      BASE,
      `${NETWORK}[attestation]\nrequire_crl = true\ncrl_dir = "c"`,
      /crl_dir/,
      true,
    ],
    [
      'an inline section',
      `attestation = { allow_smt = true }\n${BASE}`,
      NETWORK + B,
      /cannot be rewritten/,
      true,
    ],
  ])('refuses %s, and changes nothing', async (_, own, network, said, yes) => {
    expect(await apply(own, network, { yes })).toEqual({
      said: expect.stringMatching(said),
      text: own,
    })
  })

  it('takes a founder’s key from the node, and fails while that does not report the policy', async () => {
    let key = 'cd'
    const { url, stop } = await listen((_, response) => {
      const masterPublicKey = Buffer.from(key.repeat(96), 'hex').toString('base64')
      response.end(JSON.stringify({ operator: `0x${'11'.repeat(20)}`, key: { masterPublicKey } }))
    })
    const run = async () => (await apply(BASE + A + B, NETWORK + B, { wait: true, url })).said
    expect(await run()).toMatch(/master_public_key is not this operator's/)
    key = 'ab'
    expect(await run()).toMatch(/does not report the new policy/)
    await stop()
  })
})

describe('a running operator', () => {
  async function watch() {
    const events: unknown[] = []
    const load = () => loadKmsConfig(config)
    const reloader = createReloader({
      file: config,
      load,
      initial: { version: await readVersion(config), config: await load() },
      operator: {
        reload: ({ attestation }) => void events.push(attestation.measurements.length),
        reportReload: (problem) => void events.push(problem),
      },
      log: { error: () => {}, warn: () => {} },
    })
    const settle = async () => {
      for (let i = 0; i < 3; i++) await reloader.poll()
      return events.splice(0)
    }
    return { reloader, settle }
  }
  const replace = (text: string) =>
    writeFile(`${config}.new`, `${text}\n${END_LINE}\n`).then(() => rename(`${config}.new`, config))

  it('reloads a complete file once, and reports one that is invalid, empty of guests or gone', async () => {
    await replace(BASE + A)
    const { settle } = await watch()
    expect(await settle()).toEqual([])
    await replace(BASE + A + B)
    expect(await settle()).toEqual([2])
    await replace(`${BASE}${A}untl = 1`)
    expect(await settle()).toEqual([{ kind: 'failed', field: 'attestation.measurements.0.untl' }])
    await replace(BASE)
    expect(await settle()).toEqual([{ kind: 'held' }])
    await rm(config)
    expect(await settle()).toEqual([{ kind: 'failed', field: '' }])
  })

  it('does not treat a new inode or an unchanged policy as proof that the file is complete', async () => {
    await replace(`${BASE}${A}until = "2020-01-01"\n[attestation]\nfetch_vceks = false`)
    const { settle } = await watch()
    await rename(config, `${config}.old`)
    await settle()
    for (const part of [A, `${A}until = "2020-01-01"`]) {
      await writeFile(config, BASE + part)
      expect(await settle()).toEqual([{ kind: 'held' }])
    }
  })

  it('does not start if the file that it would watch is not the one that it was given', async () => {
    await Promise.all([writeFile(config, BASE + A), writeFile(`${config}.watched`, BASE + B)])
    await expect(serve(config, false, `${config}.watched`)).rejects.toThrow('--watch differ')
  })

  it('follows the symlinks of a ConfigMap', async () => {
    const mount = async (name: string, text: string) => {
      await mkdir(join(folder, name))
      await writeFile(join(folder, name, 'operator.toml'), text)
      await symlink(name, join(folder, '..data_tmp'))
      await rename(join(folder, '..data_tmp'), join(folder, '..data'))
    }
    await mount('..1', BASE + A)
    await symlink('..data/operator.toml', config)
    const { settle } = await watch()
    await mount('..2', BASE + A + B)
    expect(await settle()).toEqual([2])
  })

  it('applies no part of a file that is written in place, unless told to by SIGHUP', async () => {
    const whole = `${BASE}${A}${B}until = "2020-01-01"\n${floor('2027-01-01')}[policy]\nallowed_apps = []\n`
    await writeFile(config, whole)
    const { settle, reloader } = await watch()
    for (const { index } of whole.matchAll(/^(\[\[?[ap]|until|allowed)/gm)) {
      await writeFile(config, whole.slice(0, index))
      expect(await settle(), whole.slice(index)).toEqual([{ kind: 'held' }])
    }
    await writeFile(config, whole.replace(A, `${A}until = "2030-01-01"\n`))
    expect(await settle()).toEqual([2])
    await writeFile(config, BASE + B)
    await reloader.force()
    expect(await settle()).toEqual([1])
  })
})
