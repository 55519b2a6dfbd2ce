/** `[prepare]` in eigenx.release.toml, and `release prepare --network`. */
import { Command } from '@commander-js/extra-typings'
import { generateIdentity, identityToRecipient } from 'age-encryption'
import { parse } from 'smol-toml'
import { describe, expect, it } from 'vitest'
import { parseStoredEigenxToml } from '../../../helper/config/eigenx-toml.ts'
import { checkNetwork, parseTable } from '../../../kms/network/file.ts'
import { addPrepareCommand } from '../../../toolkit/cli/commands/release-prepare.ts'
import { findForeignSettings } from '../../../toolkit/release/prepare/network-pins.ts'
import { PrepareTable } from '../../../toolkit/settings/prepare-options.ts'
import { setTomlValue } from '../../../toolkit/toml-edit.ts'
import { APP, checkout, configOf, MASTER_PUBLIC_KEY, podOf, readerOf } from './kit.ts'

const SETTINGS = 'eigenx.release.toml'
const CLASS = 'kata-qemu-snp-runtime-rs'
const RECIPIENT = await identityToRecipient(await generateIdentity())
const POD = podOf(0).replace('kata-qemu-snp', CLASS)
const IMAGE = /image: (.*)/.exec(POD)?.[1]

describe('[prepare]', () => {
  it('has a key for every option that is not about one run', () => {
    const release = new Command()
    addPrepareCommand(release, { io: readerOf({}), exit: () => {} })
    const ofOneRun = [
      'config',
      'out',
      'check',
      'json',
      'verbose',
      'key',
      'change_wallet',
      'network',
    ]
    const keys = release.commands[0]?.options.map((option) =>
      option.name().replace(/^no-/, '').replaceAll('-', '_'),
    )
    const withoutFlag = ['vcpus', 'disk_server_image', 'helper_access']
    const ofHttps = ['https', 'https_port', 'https_image', 'acme_directory']
    expect(new Set([...(keys ?? []), ...withoutFlag, ...ofHttps])).toEqual(
      new Set([...Object.keys(PrepareTable.shape), ...ofOneRun]),
    )
  })

  it('the lines that prepare suggests give a checkout the same release, also as a post-renderer', async () => {
    const files = {
      'pod.yaml': POD.replace('      command: [/app]\n', ''),
      'app/eigenx.toml': configOf(APP),
      'images/app.json': '{"architecture":"amd64","os":"linux","config":{"Cmd":["/given"]}}',
    }
    const prepare = 'release prepare pod.yaml --config app/eigenx.toml --out release'
    const flags = `--logs-to ${RECIPIENT} --image-config ${IMAGE}=images/app.json --runtime-class kata-x`
    const laptop = checkout(files)
    const { text } = await laptop.run(`${prepare} ${flags}`)
    const lines = /in app\/eigenx.release.toml: (.*)/.exec(text)?.[1]?.split(' and ') ?? []
    expect(lines).toContain(`image_config = ["${IMAGE}=../images/app.json"]`)

    const job = checkout({ ...files, [`app/${SETTINGS}`]: `[prepare]\n${lines.join('\n')}\n` })
    expect((await job.run(prepare)).code).toBe(0)
    for (const file of ['release/pod.yaml', 'release/release.json'])
      expect(job.files[file]).toEqual(laptop.files[file])
    const check = 'release prepare - --config app/eigenx.toml --check release'
    expect((await job.run(check, files['pod.yaml'])).code).toBe(0)
    expect((await job.run(`${prepare} ${flags}`)).text).not.toContain('OPTIONS_NOT_SAVED')
  })

  it('flags override it, and it overrides defaults', async () => {
    const app = checkout({
      [SETTINGS]: `[prepare]\nlogs_to = "${RECIPIENT}"\nresolve_tags = false`,
    })
    expect((await app.prepare('--allow-logs')).text).toContain('allow_logs = true')
    expect(String(app.files['release/initdata.toml'])).not.toContain(RECIPIENT)
    const filter = (flag: string) =>
      app.run(`release prepare - --config eigenx.toml ${flag}`, POD.replace(/@sha256.*/, ':1'))
    expect((await filter('')).code).not.toBe(0)
    expect((await filter('--resolve-tags')).code).toBe(0)
  })

  it.each(['allow_log = true', 'volume_create = "false"', 'aa = "-"', 'change_wallet = true'])(
    'refuses %s',
    async (line) => {
      const { code, said } = await checkout({ [SETTINGS]: `[prepare]\n${line}` }).prepare()
      expect([code > 0, said]).toEqual([true, expect.stringContaining(line.replace(/ .*/, ''))])
    },
  )

  it('warns of another RuntimeClass, in the manifest or in a flag', async () => {
    const settings = { [SETTINGS]: `[prepare]\nruntime_class = "${CLASS}"` }
    const [stock, right] = [checkout(settings), checkout({ ...settings, 'pod.yaml': POD })]
    expect((await stock.prepare()).text).toMatch(/warn +RUNTIME_CLASS_DIFFERS/)
    expect(String(stock.files['release/pod.yaml'])).toContain(CLASS)
    expect((await right.prepare()).text).not.toContain('RUNTIME_CLASS')
    expect((await right.prepare('--runtime-class kata')).text).toMatch(/warn +RUNTIME_CLASS_DIFF/)
  })

  it('says that logs are off, and how to get them for the team', async () => {
    expect((await checkout().prepare()).text).toMatch(/LOGS_DENIED.*\n.*--logs-to/)
  })
})

describe('--network', () => {
  const [A = '', B = '', C = '', D = ''] = [...'abcd'].map((digit) => digit.repeat(96))
  const guest = (value: string, more = '') =>
    `[[attestation.measurements]]\nvalue = "${value}"\nenforces_initdata = true\n${more}\n`
  const contracts = ['allocation_manager', 'key_registrar', 'app_controller', 'epoch_log', 'avs']
  const HEAD = `[network]
version = 1
master_public_key = "${MASTER_PUBLIC_KEY}"
runtime_class = "${CLASS}"
vcpus = { "${A}" = 2, "${B}" = 1, "${C}" = 3 }
[chain]
chain_id = 31337
[contracts]
operator_set_id = 0
${contracts.map((name) => `${name} = "${APP}"`).join('\n')}
`
  const EXPIRED = guest(A, 'until = "2026-01-01"')
  const NETWORK = HEAD + EXPIRED + guest(B) + guest(C, 'from = "2040-01-01"')
  const BEFORE = `# Ours.\n[pins]\nmeasurements = [\n  "${A}", # old\n  "${B}", # kept\n] # guests\n\n# Variables.\n[public_env]\nX = "#"\n`
  const appOf = (files = {}) =>
    checkout({ 'pod.yaml': POD, 'network.toml': NETWORK, [SETTINGS]: BEFORE, ...files })
  const FLAG = '--network network.toml'

  it('pins the unexpired guests in the file, so that a checkout prepares the same release', async () => {
    const app = appOf()
    expect((await app.prepare(FLAG)).text).toContain('1 added, 1 removed')
    expect(String(app.files[SETTINGS])).toBe(
      `# Ours.\n[pins]\nmeasurements = [\n  "${B}", # kept\n  "${C}",\n] # guests\n\n# Variables.\n[public_env]\nX = "#"\n\n[prepare]\nvcpus = [1, 3]\nruntime_class = "${CLASS}"\n`,
    )
    expect(String(app.files['release/release.json'])).toContain(`"${B},${C}"`)
    const job = appOf({ [SETTINGS]: app.files[SETTINGS] })
    await job.prepare()
    expect(job.files['release/release.json']).toEqual(app.files['release/release.json'])
    expect((await job.prepare(FLAG)).files.has(SETTINGS)).toBe(false)
  })

  it.each([
    ['1', 'warn'],
    ['2', 'info'],
  ])('a CPU limit of %s gives a %s', async (cpu, severity) => {
    const app = appOf({ 'pod.yaml': `${POD}      resources: { limits: { cpu: "${cpu}" } }\n` })
    expect((await app.prepare(FLAG)).text).toContain(`${severity}   GUEST_VCPUS`)
  })

  it('drops vcpus if the count of a guest is unknown', async () => {
    const app = appOf({ 'network.toml': NETWORK + guest(D), [SETTINGS]: '[prepare]\nvcpus = [1]' })
    await app.prepare(FLAG)
    expect(parse(String(app.files[SETTINGS]))).toEqual({
      prepare: { runtime_class: CLASS },
      pins: { measurements: [B, C, D] },
    })
  })

  it('pins unexpired TDX guests, only for the app’s methods, and overwrites no other pin', async () => {
    const rtmrs = [0, 1, 2].map((i) => `rtmr${i} = "${C}"\n`).join('')
    const tdx = (mrtd: string, more = '') =>
      `[[attestation.tdx.measurements]]\nmrtd = "${mrtd}"\n${rtmrs}enforces_initdata = true\n${more}\n`
    const network = HEAD + guest(B) + tdx(D) + tdx(A, 'until = "2026-01-01"')
    for (const [methods, measurements] of [
      [['eigenx-tdx', 'ecdsa'], [D]],
      [['eigenx-snp'], [B]],
    ]) {
      const settings = `[pins]\nmethods = ${JSON.stringify(methods)}`
      const app = appOf({ 'network.toml': network, [SETTINGS]: settings })
      await app.prepare(FLAG)
      expect(parse(String(app.files[SETTINGS])).pins).toEqual({ methods, measurements })
    }
  })

  it('names each contract of eigenx.toml that is not the network’s', () => {
    const own = ['allocation_manager', 'key_registrar', 'epoch_log']
    const lines = own.map((name) => `${name} = "0x${'cd'.repeat(20)}"\n`)
    const config = parseStoredEigenxToml(configOf(APP) + lines.join(''))
    const network = checkNetwork(parseTable(NETWORK, 'file'), 'file')
    expect(findForeignSettings(network, config)).toEqual(own.map((name) => `operators.${name}`))
  })

  it('pins nothing that would refuse a method of the app', async () => {
    const app = appOf({ [SETTINGS]: '[pins]\nmethods = ["az-snp-vtpm"]' })
    expect((await app.prepare(FLAG)).text).toContain('GUESTS_NOT_PINNED')
    expect(String(app.files[SETTINGS])).not.toContain('measurements')
  })

  it.each([
    ['chain.chain_id', { 'network.toml': NETWORK.replace('31337', '4242') }],
    ['app_controller', { 'network.toml': NETWORK.replace(/(controller = "0x)ab/, '$1cd') }],
    ['operator_set_id', { 'network.toml': NETWORK.replace('set_id = 0', 'set_id = 1') }],
    ['avs_address', { 'network.toml': NETWORK.replace(/(avs = "0x)ab/, '$1cd') }],
    ['master_public_key', { 'network.toml': NETWORK.replace(MASTER_PUBLIC_KEY, 'a'.repeat(192)) }],
    ['no unexpired guest', { 'network.toml': HEAD + EXPIRED }],
    ['cannot be edited', { [SETTINGS]: 'pins = { min_binding = "launch" }' }],
    ['pod is refused', { 'pod.yaml': podOf(0, '{ name: X, value: sealed.UNKNOWN }') }],
  ])('writes nothing: %s', async (cause, files) => {
    const { code, said, files: written } = await appOf(files).prepare(FLAG)
    expect([code > 0, written.size, said]).toEqual([true, 0, expect.stringContaining(cause)])
  })

  it('a rehearsal checks the pins and the RuntimeClass against the network file, and writes nothing', async () => {
    const app = appOf({
      [SETTINGS]: `[pins]\nmeasurements = "${D}"\n[prepare]\nruntime_class = "kata"`,
    })
    const { code, text, said, files } = await app.run(`release rehearse pod.yaml ${FLAG}`)
    expect([code, files.size]).toEqual([1, 0])
    expect(text).toContain(`uses "kata", but the network file names "${CLASS}"`)
    expect(said).toContain('would refuse this release')
  })

  it('writes nothing with --check', async () => {
    const app = appOf()
    await app.prepare()
    const check = `release prepare pod.yaml --config eigenx.toml --check release ${FLAG}`
    expect((await app.run(check)).files.size).toBe(0)
  })
})

it.each([
  ['[t]\r\nk = "a" # c\r\n', '[t]\r\nk = "b" # c\r\n'],
  ["t.k = 'a'", 't.k = "b"\n'],
  [
    '[u]\nk = """\n[t]\n"""\n[ "t" ] # c\n\n[v]',
    '[u]\nk = """\n[t]\n"""\n[ "t" ] # c\nk = "b"\n\n[v]\n',
  ],
  ['', '[t]\nk = "b"\n'],
])('an edit of %j keeps the rest', (before, after) => {
  expect(setTomlValue(before, ['t', 'k'], 'b')).toBe(after)
})
