import { createHash } from 'node:crypto'
import * as fs from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { buffer } from 'node:stream/consumers'
import { gzipSync } from 'node:zlib'
import { parse } from 'smol-toml'
import tar from 'tar-stream'
import { afterEach, beforeEach, describe, expect, test } from 'vitest'
import { deniesEverything } from '../../../toolkit/image/agent-config.ts'
import { checkCmdline } from '../../../toolkit/image/extension/cmdline.ts'
import { addHelperFiles } from '../../../toolkit/image/extension/contents.ts'
import { writeDisk } from '../../../toolkit/image/extension/disk.ts'
import { encodeErofs } from '../../../toolkit/image/extension/erofs.ts'
import { parseKataConfig } from '../../../toolkit/image/extension/kata-config.ts'
import { readTree } from '../../../toolkit/image/extension/read-tree.ts'
import { compareRecipes, parseRecipe } from '../../../toolkit/image/extension/recipe.ts'
import { buildExtension } from '../../../toolkit/image/extension/run.ts'
import { Tree } from '../../../toolkit/image/extension/tree.ts'
import type { Io } from '../../../toolkit/io.ts'
import { FIRMWARE, hasFirmware } from '../../boot/measured-boot.ts'
import { makeFirmware, makeKernel } from '../../certs/launch/kit.ts'
import { runCli } from '../../kit/cli.ts'
import {
  BASE_HASH,
  COCO,
  cmdlineOf,
  KATA_CONFIG,
  MANIFEST,
  MANIFEST_PATH,
} from './extension-kit.ts'
import { BIN, type Files, makeElf, writeFiles } from './kit.ts'

let folder: string
const at = (name: string): string => join(folder, name)
const read = (name: string): string => fs.readFileSync(at(name), 'utf8')
const recipe = () => JSON.parse(read('out/recipe.json'))
const inCoco = (files: Files): Files =>
  Object.fromEntries(Object.entries(files).map(([path, content]) => [`/coco${path}`, content]))
const manifest = (from: string | RegExp, to: string): Files =>
  inCoco({ [MANIFEST_PATH]: MANIFEST.replace(from, to) })
const extension = (name: string): string =>
  `[[hypervisor.qemu.guest_extension_images]]\nname = "${name}"\npath = "/${name}.img"\n`
const setting = (line: string): Files => ({
  '/kata.toml': KATA_CONFIG.replace('\n', `\n${line}\n`),
})

beforeEach(() => {
  folder = fs.mkdtempSync(join(tmpdir(), 'eigenx-extension-test-'))
  writeFiles(folder, { ...inCoco(COCO), '/node': makeElf(), '/kata.toml': KATA_CONFIG })
})
afterEach(() => fs.rmSync(folder, { recursive: true }))

/** With a stand-in for the helper, whose bundling takes a second. */
async function build(options: Partial<Parameters<typeof buildExtension>[1]> = {}) {
  const lines: string[] = []
  const io = { out: (line) => void lines.push(line), err: (line) => void lines.push(line) } as Io
  const paths = { coco: at('coco'), node: at('node'), kataConfig: at('kata.toml'), out: at('out') }
  const code = await buildExtension(io, { ...paths, ...options }, async () => Buffer.from('helper'))
  return { code, text: lines.join('\n') }
}

async function expectRefusal(message: RegExp, options = {}) {
  const error = await build(options).catch((thrown) => thrown)
  expect(error.code).toBe('CONFIG_INVALID')
  expect(`${error.shortMessage} ${error.hint}`).toMatch(message)
  expect(fs.existsSync(at('out'))).toBe(false)
}

/** In reverse order, with an owner, a time and other modes, and without folder entries. */
async function archive(...extra: tar.Headers[]): Promise<Buffer> {
  const pack = tar.pack()
  for (const [path, content] of Object.entries(COCO).reverse()) {
    const mode = path.startsWith(BIN) ? 0o700 : 0o600
    pack.entry({ name: `.${path}`, mode, uid: 1000, mtime: new Date(1e12) }, String(content))
  }
  for (const header of extra) pack.entry(header, '')
  pack.finalize()
  return await buffer(pack)
}

describe('image extension', () => {
  test('takes dmsetup and a library from --add, else from --coco, and lists them in the recipe', async () => {
    const [ours, theirs] = [makeElf({ text: 'V_1\0added' }), makeElf()]
    const sha256 = (bytes: Buffer) => createHash('sha256').update(bytes).digest('hex')
    writeFiles(folder, {
      '/node': makeElf({ needs: 'libstdc++.so.6' }),
      '/ours': ours,
      '/coco/usr/local/lib/libstdc++.so.6': theirs,
      '/coco/usr/local/lib/libother.so.1': theirs,
    })
    const paths = ['eigenx/bin/dmsetup', 'eigenx/lib/libstdc++.so.6']
    for (const [source, bytes] of [
      ['coco', theirs],
      ['add', ours],
    ] as const) {
      await build({ add: source === 'add' ? paths.map((path) => `${path}=${at('ours')}`) : [] })
      expect(Object.entries(recipe().inputs).slice(3)).toEqual(
        paths.map((path) => [`${source}:${path}`, sha256(bytes)]),
      )
      const disk = read('out/eigenx-coco.img')
      expect(disk).toContain('Environment=LD_LIBRARY_PATH=/run/kata-extensions/coco/eigenx/lib\n')
      expect(disk).toContain('PATH=/run/kata-extensions/coco/eigenx/bin:')
    }
  })

  test('the disk format is stable', () => {
    const tree = new Tree()
    tree.add('bin/run', { type: 'file', content: Buffer.alloc(5000, 1), isExecutable: true })
    tree.add('+empty', { type: 'file', content: Buffer.alloc(0), isExecutable: false })
    tree.add('é', { type: 'link', target: 'bin/run' })
    const disk = Buffer.alloc(3 << 20)
    const verity = writeDisk(encodeErofs(tree.root), (bytes, offset) => disk.set(bytes, offset))
    expect(verity.root_hash).toBe(
      'cfc33e3ce0dd0d0d9d405c8f459720a214710b0105425aefd60b7d3370a5c792',
    )
    expect(createHash('sha256').update(disk).digest('hex')).toBe(
      'fad2b21311bef3a36cc0370faf9cd08c87db9894205e90eb6e317552546faf29',
    )
  })

  test('a folder, an archive and a compressed archive give the same disk', async () => {
    fs.linkSync(at('coco/pause_bundle/config.json'), at('coco/hard'))
    writeFiles(folder, { '/coco/soft': { link: 'hard' } })
    await build()
    const bytes = await archive(
      { name: 'hard', type: 'link', linkname: './pause_bundle/config.json' },
      { name: 'soft', type: 'symlink', linkname: 'hard' },
      { name: './', type: 'directory' },
      { name: 'usr/', type: 'directory' },
    )
    for (const content of [bytes, gzipSync(bytes)]) {
      writeFiles(folder, { '/coco.tar': content })
      const again = { coco: at('coco.tar'), out: at('again'), expect: at('out/recipe.json') }
      expect(await build(again)).toEqual({ code: 0, text: expect.stringContaining('Reproduced') })
      const [first, second] = ['out', 'again'].map((out) => at(`${out}/eigenx-coco.img`))
      expect(fs.readFileSync(first ?? '').equals(fs.readFileSync(second ?? ''))).toBe(true)
    }
  })

  test.each([
    ['"coco"', inCoco({ '/pause_bundle/config.json': '{ }' }), []],
    ['"node"', { '/node': makeElf({ text: 'other' }) }, []],
    ['"add:x"', {}, ['x']],
  ])('--expect names the input %s if it differs', async (name, files, added) => {
    await build()
    writeFiles(folder, files)
    const add = added.map((path) => `${path}=${at('node')}`)
    const { code, text } = await build({ add, expect: at('out/recipe.json') })
    expect([code, text]).toEqual([1, expect.stringContaining(`the input ${name} differs`)])
  })

  test('--expect fails for a recipe with the right inputs and another root hash', async () => {
    await build()
    const forged = read('out/recipe.json').replaceAll(recipe().verity.root_hash, BASE_HASH)
    writeFiles(folder, { '/theirs.json': forged })
    const { code, text } = await build({ expect: at('theirs.json') })
    expect([code, text]).toEqual([1, expect.stringContaining('was not built from them')])
  })

  test('a disk is not "Reproduced" from other files, firmware or kernel parameters', async () => {
    await build()
    const theirs = { version: '0', firmware: BASE_HASH, kernel_params: ['init=/bin/sh'] }
    const inputs = { ...recipe().inputs, 'add:backdoor': BASE_HASH }
    for (const [key, value] of Object.entries({ ...theirs, inputs }))
      expect(compareRecipes(recipe(), { ...recipe(), [key]: value }), key).toMatch(/differ/)
    const file = (text: string, isExecutable = false) =>
      ({ type: 'file', content: Buffer.from(text), isExecutable }) as const
    const link = (target: string) => ({ type: 'link', target }) as const
    const digests = [file(''), file('x'), file('', true), link('x'), link('y')].flatMap((entry) =>
      ['a/x', 'a/y', 'b/x'].map((path) => {
        const tree = new Tree()
        tree.add(path, entry)
        return tree.digest()
      }),
    )
    expect(new Set(digests).size).toBe(15)
  })

  test('kata-agent launches our script last, and waits until it has hardened the guest', async () => {
    const tree = await readTree(at('coco'), at('spool'))
    const texts = { script: '#!/bin/sh', program: '\x7fELF', data: ' #!' }
    const added = new Map(Object.entries(texts).map(([name, text]) => [name, Buffer.from(text)]))
    addHelperFiles(tree, { node: makeElf(), program: Buffer.from('helper'), added })
    const ours = Object(parse(tree.text(MANIFEST_PATH) ?? '')).process.at(-1)
    expect(ours).toMatchObject({ id: 'eigenx', level: 1, path: 'eigenx/start' })
    const paths = ['start', 'node', 'bin/dmsetup', 'guard/install', 'deny.rego']
    expect(
      [...paths.map((path) => `eigenx/${path}`), ...added.keys()].filter(
        (path) => !Object(tree.find(path)).isExecutable,
      ),
    ).toEqual(['eigenx/deny.rego', 'data'])
    // test/boot runs the script. Here each step that protects the guest must precede the gate.
    const steps = [
      '^#!/bin/sh\nset -eu\n',
      "\ntrap '[^\n]*systemctl --force --force reboot' EXIT\n",
      'then \\[ ! -e /sys/firmware/acpi ]; fi\n',
      ' reload "\\$disk" --readonly [^\n]* 2 panic_on_corruption panic_on_error"\n',
      ' resume "\\$disk"',
      '/eigenx/guard/install\n',
      '\ncat "\\$disk" > /dev/null\n',
      `\n: > ${ours.wait_socket}\ntrap - EXIT\n$`,
    ]
    expect(tree.text(ours.path)).toMatch(new RegExp(steps.join('.*'), 's'))
  })

  test('the drop-in replaces a policy file and a CDI setting of the host’s configuration', async () => {
    const theirs =
      'systemd.setenv=KATA_AGENT_POLICY_FILE=/allow.rego agent.visible_cdi_devices=false'
    writeFiles(folder, { '/kata.toml': KATA_CONFIG.replace('=all', `=all ${theirs}`) })
    await build()
    expect(read('out/50-eigenx.toml')).not.toMatch(/allow\.rego|=false/)
  })

  test('the drop-in keeps existing parameters and extensions, and raises the overhead', async () => {
    const more = extension('more')
    writeFiles(folder, { '/kata.toml': `\ufeff${KATA_CONFIG}${more}`.replaceAll('\n', '\r\n') })
    expect((await build({ installPath: '/opt/e.img' })).text).toContain('further extensions')
    expect(Object(parse(read('out/50-eigenx.toml'))).hypervisor.qemu).toEqual({
      kernel_params:
        'cgroup_no_v1=all systemd.unified_cgroup_hierarchy=1 systemd.setenv=KATA_AGENT_POLICY_FILE=/run/kata-extensions/coco/eigenx/deny.rego agent.visible_cdi_devices=true systemd.import_credentials=no eigenx.disk_errors=panic initcall_blacklist=acpi_init,erst_init pci=lastbus=1 quiet',
      kernel_verity_params: expect.stringMatching(
        /^root_hash=(ab){32},salt=(cd){32} 2 panic_on_corruption panic_on_error,data_blocks=1000,/,
      ),
      overhead_memory: 512,
      guest_extension_images: [
        {
          name: 'coco',
          path: '/opt/e.img',
          verity_params: expect.stringContaining(recipe().verity.root_hash),
        },
        { name: 'more', path: '/more.img' },
      ],
    })
  })

  test('a configuration that already has the drop-in’s settings gives the same drop-in', async () => {
    await build()
    const dropIn = read('out/50-eigenx.toml')
    writeFiles(folder, {
      '/kata.toml': dropIn.replace('kernel_params', 'enable_annotations = [".*"]\n$&'),
    })
    await build()
    expect(read('out/50-eigenx.toml')).toBe(dropIn)
  })

  test('--allow-acpi leaves ACPI on and says what that costs; otherwise hot plug gets a warning', async () => {
    writeFiles(folder, setting('block_device_driver = "virtio-blk-pci"'))
    expect((await build()).text).toMatch(/block_device_driver .* relies on ACPI hot plug/)
    expect((await build({ allowAcpi: true })).text).toContain('can read its keys')
    expect(read('out/50-eigenx.toml')).not.toMatch(/acpi|lastbus/)
  })

  test('warns without our firmware, and refuses another one, or any for TDX', async () => {
    await expectRefusal(/not a known build/, { firmware: at('node') })
    expect((await build()).text).toContain('Without --firmware')
    fs.rmSync(at('out'), { recursive: true })
    writeFiles(folder, setting('tdx_quote_generation_service_socket_port = 4050'))
    await expectRefusal(/is for TDX/, { firmware: at('node') })
    expect((await build()).text).not.toContain('firmware')
  })

  test('the drop-in for the Go runtime has no overhead_memory', async () => {
    writeFiles(folder, { '/kata.toml': KATA_CONFIG.replace(/overhead_memory.*/, '') })
    await build()
    expect(read('out/50-eigenx.toml')).not.toContain('overhead_memory')
  })

  test('without initdata everything is denied: the drop-in names a deny-all policy on the disk', async () => {
    await build()
    const [, path = ''] =
      /KATA_AGENT_POLICY_FILE=\/run\/kata-extensions\/coco\/([^ "]+)/.exec(
        read('out/50-eigenx.toml'),
      ) ?? []
    const tree = await readTree(at('coco'), at('spool'))
    addHelperFiles(tree, { node: makeElf(), program: Buffer.from('helper'), added: new Map() })
    expect(deniesEverything(tree.text(path) ?? 'default CreateContainerRequest := true')).toBe(true)
  })

  test.each([
    ['v22.20.0', false],
    ['v24.0.0', true],
    ['unknown', false],
  ])('with Node.js %s, the units leave optimization to Maglev: %s', async (version, isLeft) => {
    writeFiles(folder, { '/node': makeElf({ text: `/download/release/${version}/` }) })
    await build()
    expect(read('out/eigenx-coco.img').includes(' --no-opt ')).toBe(isLeft)
  })

  test('an added library is put on the helper’s search path', async () => {
    writeFiles(folder, { '/node': makeElf({ needs: 'libatomic.so.1' }), '/lib': makeElf() })
    await build({ add: [`/opt/lib/libatomic.so.1=${at('lib')}`] })
    expect(read('out/eigenx-coco.img')).toContain(
      'LD_LIBRARY_PATH=/run/kata-extensions/coco/opt/lib\n',
    )
  })

  const CDH = `${BIN}/confidential-data-hub`
  const variant = '[process.variants.nvidia]\npath = "nv"\n$&'
  test.each<[string, Files, RegExp]>([
    ['no manifest', inCoco({ [MANIFEST_PATH]: undefined }), /has no .*components.toml/],
    ['another schema', manifest('version = 1', 'version = 2'), /schema_version/],
    ['a manifest with our entry', manifest('"api-server-rest"', '"eigenx"'), /already has/],
    ['a missing program', inCoco({ [CDH]: undefined }), /confidential-data-hub", which is missing/],
    [
      'a missing variant',
      manifest('[process.variants.default]', variant),
      /"nv", which is missing/,
    ],
    ['a missing named path', manifest('"pause_bundle"', '"gone"'), /"gone", which is missing/],
    ['a path with ..', manifest('"usr/local/bin/api', '"../api'), /api-server-rest" contains/],
    ['an absolute link', inCoco({ [CDH]: { link: `${BIN}/api-server-rest` } }), /leaves the disk/],
    [
      'a link above the root',
      inCoco({ [CDH]: { link: `../../../..${BIN}/api-server-rest` } }),
      /leaves/,
    ],
    ['a link to itself', inCoco({ [CDH]: { link: 'confidential-data-hub' } }), /is missing/],
    [
      'a program that is not executable',
      inCoco({ [CDH]: { link: '../../../pause_bundle/config.json' } }),
      /not an executable/,
    ],
    ['a folder as a program', manifest('bin/api-server-rest', 'bin'), /not an executable/],
    ['a process without a program', manifest(/path = ".*api-server-rest"/, ''), /has no path/],
    ['a file in place of ours', inCoco({ '/eigenx/deny.rego': '' }), /occurs twice/],
    ['an old Node.js', { '/node': makeElf({ text: '/download/release/v18.20.0' }) }, /older than/],
    ['Node.js for ARM', { '/node': makeElf({ machine: 183 }) }, /another CPU architecture/],
    ['guest components for ARM', inCoco({ [CDH]: makeElf({ machine: 183 }) }), /another CPU/],
    [
      'a library whose name would be run by the start script',
      { '/node': makeElf({ needs: 'lib$(x).so' }) },
      /may have only letters/,
    ],
    ['a script as Node.js', { '/node': '#!/bin/sh' }, /not a complete 64-bit/],
    [
      'a missing library',
      { '/node': makeElf({ needs: 'libatomic.so.1' }) },
      /--add \S+libatomic.so.1=/,
    ],
    [
      'a disk without libstdc++ and dmsetup',
      {
        '/node': makeElf({ needs: 'libstdc++.so.6' }),
        ...inCoco({ [`${BIN}/dmsetup`]: undefined }),
      },
      /--add eigenx\/bin\/dmsetup=FILE --add eigenx\/lib\/libstdc\+\+.so.6=FILE/,
    ],
    [
      'a library that is too old',
      {
        '/node': makeElf({ needs: 'libx.so', version: 'V_2' }),
        '/coco/usr/lib/libx.so': makeElf(),
      },
      /needs a newer libx.so, with "V_2"/,
    ],
    [
      'dmsetup for ARM',
      inCoco({ [`${BIN}/dmsetup`]: makeElf({ machine: 183 }) }),
      /dmsetup is for/,
    ],
    [
      'a library that dmsetup lacks',
      inCoco({ [`${BIN}/dmsetup`]: makeElf({ needs: 'libx.so' }) }),
      /needs libx.so/,
    ],
    ['a GPU extension', { '/kata.toml': KATA_CONFIG + extension('gpu') }, /GPU class/],
    ['a GPU image', setting('image = "/opt/kata-containers-nvidia-gpu.img"'), /GPU class/],
    [
      'a GPU parameter',
      { '/kata.toml': KATA_CONFIG.replace('=all', '=all nvrc.smi.srs=1') },
      /GPU class/,
    ],
    ['another hypervisor', { '/kata.toml': '[hypervisor.clh]' }, /only QEMU/],
    [
      'an unmeasured base image',
      { '/kata.toml': KATA_CONFIG.replace(BASE_HASH, '') },
      /not measured/,
    ],
    [
      'a class without initdata',
      { '/kata.toml': KATA_CONFIG.replace('cc_init', '') },
      /cc_init_data/,
    ],
  ])('refuses %s', async (_, files, message) => {
    writeFiles(folder, files)
    await expectRefusal(message)
  })

  test.each<[string, tar.Headers, RegExp]>([
    ['a device node', { name: 'null', type: 'character-device' }, /device node/],
    ['..', { name: 'usr/../../x' }, /contains "\.\."/],
    ['a duplicate', { name: 'pause_bundle//config.json' }, /occurs twice/],
    ['a file below a file', { name: 'pause_bundle/config.json/x' }, /below a file/],
    ['a hard link to nothing', { name: 'x', type: 'link', linkname: 'y' }, /hard link/],
    [
      'a folder in the place of a file',
      { name: 'pause_bundle/config.json', type: 'directory' },
      /twice/,
    ],
    ['a file in the place of a folder', { name: 'usr' }, /occurs twice/],
    [
      'a link that is not UTF-8',
      { name: 'x', type: 'symlink', linkname: '\ufffd' },
      /invalid target/,
    ],
    ['a path of 4,096 bytes', { name: 'abc/'.repeat(1024).replace(/.$/, 'd') }, /too long/],
    ['a name of 256 bytes', { name: `a/${'é'.repeat(128)}` }, /too long/],
  ])('refuses an archive with %s', async (_, header, message) => {
    writeFiles(folder, { '/coco.tar': await archive(header) })
    await expectRefusal(message, { coco: at('coco.tar') })
  })

  test('refuses a truncated archive, a missing input, an output in the input, and 4 GiB', async () => {
    writeFiles(folder, { '/coco.tar': (await archive()).subarray(0, 515), '/coco/big': '' })
    await expectRefusal(/complete tar archive/, { coco: at('coco.tar') })
    await expectRefusal(/gone: ENOENT/, { coco: at('gone') })
    await expectRefusal(/inside --coco/, { out: at('coco/out') })
    fs.truncateSync(at('coco/big'), 2 ** 32)
    await expectRefusal(/"big" has 4 GiB/)
  })

  test.each([
    ['does not pass the initdata', manifest(/optional_args.*/, '')],
    ['wait for the Attestation Agent', manifest(/wait_socket.*/, '')],
    ['launches no Attestation Agent', manifest('level = 1', 'level = 0')],
    ['request attestation reports', manifest(/"\S+rest_api_features\S"/, '"all"')],
    ['request attestation reports', manifest(/"\S+rest_api_features\S"/, '"attestation"')],
    [
      'request attestation reports',
      manifest(
        /args = \["--features".*/,
        'optional_args = [{ when = "a", args = [] }, { when = "b", args = ["--features", "all"] }]',
      ),
    ],
  ])('exits 1 without a disk: %s', async (message, files) => {
    writeFiles(folder, files)
    expect(await build()).toEqual({ code: 1, text: expect.stringContaining(message) })
    expect(fs.existsSync(at('out'))).toBe(false)
  })
})

describe('image check --cmdline', () => {
  let line: string
  let built: Files | undefined
  beforeEach(async () => {
    if (built === undefined) {
      await build()
      built = { '/out/recipe.json': read('out/recipe.json') }
      line = cmdlineOf(read('out/50-eigenx.toml'))
    }
    writeFiles(folder, built)
  })
  const check = (text: string): string[] =>
    checkCmdline(text, parseKataConfig(KATA_CONFIG).baseVerity, recipe().verity).map(
      ({ code, path }) => `${code.replace(/^\w+_/, '')} ${path}`,
    )
  const references = () => ['--recipe', at('out/recipe.json'), '--kata-config', at('kata.toml')]

  test('accepts the lines of both runtimes, and partitions named by PARTUUID', () => {
    const go =
      'tsc=reliable no_timer_check rcupdate.rcu_expedited=1 i8042.direct=1 i8042.dumbkbd=1 i8042.nopnp=1 i8042.noaux=1 noreplace-smp cryptomgr.notests net.ifnames=0 pci=lastbus=0 console=hvc1 quiet scsi_mod.scan=none'
    expect(check(line)).toEqual([])
    expect(check(`${go} ${line.replace('=ro', '=data=ordered,errors=remount-ro ro')}`)).toEqual([])
    expect(check(line.replaceAll('/dev/vda', 'PARTUUID=1a2b3c4d-0'))).toEqual([])
  })

  test('refuses each parameter with text before or after its value', () => {
    const more = 'agent.log=warn agent.guest_components_rest_api=resource pci=nocrs fips=1 iommu=pt'
    const parameters = [...(line.match(/(?:[^ "]|"[^"]*")+/g) ?? []), ...more.split(' ')]
    for (const parameter of parameters.filter((one) => one.includes('='))) {
      const refusal = `VALUE ${parameter.split('=')[0]}`
      expect(check(parameter)).not.toContain(refusal)
      for (const changed of [`${parameter};x`, parameter.replace('=', '=;=')])
        expect(check(changed)).toContain(refusal)
    }
  })

  test('refuses a line whose end the kernel would ignore', () => {
    expect(check(line.padStart(2048))).toEqual(['UNREADABLE command line'])
  })

  const COCO_KEY = 'kata.extension.coco.verity_params'
  test.each<[string | RegExp, string, string[]]>([
    [BASE_HASH, '00'.repeat(32), ['VALUE dm-mod.create']],
    ['panic_on_corruption', 'ignore_corruption', ['VALUE dm-mod.create']],
    [/ 2 panic[^"]*/, '', ['VALUE dm-mod.create']],
    [/ 2 panic[^"]*/, ' 1 panic_on_corruption', ['VALUE dm-mod.create']],
    [/ 2 panic[^"]*/, ' 1 panic_on_error', ['VALUE dm-mod.create']],
    ['systemd.import_credentials=no', '', ['MISSING systemd.import_credentials']],
    ['import_credentials=no', 'import_credentials=yes', ['VALUE systemd.import_credentials']],
    ['disk_errors=panic', 'disk_errors=ignore', ['VALUE eigenx.disk_errors']],
    ['cdcd', 'cdce', ['VALUE dm-mod.create']],
    [',,,ro,0', ',,,rw,0', ['VALUE dm-mod.create']],
    ['root=/dev/dm-0', '', ['MISSING root']],
    ['rootflags=ro', 'rootflags=rw', ['VALUE rootflags']],
    ['console=hvc0', 'console=ttyS0', ['VALUE console']],
    [' root=', '\troot=', ['UNREADABLE command line']],
    ['erst_init', 'dm_init_init', ['VALUE initcall_blacklist']],
    ['/dev/vda1', '/dev/vda1 agent.debug_console', ['VALUE dm-mod.create']],
    [/dm-mod.create=".*"/, '', ['MISSING dm-mod.create']],
    ['/dev/dm-0', '/dev/vda1', ['VALUE root']],
    [/root_hash=\w+/, `root_hash=${BASE_HASH}`, [`VALUE ${COCO_KEY}`]],
    [/verity_params=\S+/, 'verity_params=', [`VALUE ${COCO_KEY}`]],
    [/kata\.extension\S+/, '', [`MISSING ${COCO_KEY}`]],
    [/systemd.setenv\S+/, '', ['MISSING systemd.setenv']],
    ['deny.rego', 'deny-rego', ['VALUE systemd.setenv']],
    ['kata-containers.target', 'rescue.target', ['VALUE systemd.unit']],
    ['timeout=6', 'timeout=0', ['VALUE agent.launch_process_timeout']],
    ['timeout=6', 'timeout=00', ['VALUE agent.launch_process_timeout']],
    [/^/, '\ufeff', ['UNREADABLE command line']],
  ])('refuses %s replaced by %j', (from, to, findings) => {
    expect(check(line.replace(from, to))).toEqual(findings)
  })

  test.each([
    ['kata.extension.gpu.verity_params=root_hash=00', 'UNKNOWN'],
    ['agent.debug_console', 'UNKNOWN'],
    ['agent.config_file=/x', 'UNKNOWN'],
    ['agent.log_vport=1025', 'UNKNOWN'],
    ['init=/bin/sh', 'UNKNOWN'],
    ['KATA_AGENT_POLICY_FILE=/x', 'UNKNOWN'],
    ['dm_mod.create=x', 'UNKNOWN'],
    ['constructor', 'UNKNOWN'],
    ['--', 'UNKNOWN'],
    ['agent.log=debug', 'VALUE'],
    ['agent.log=trace', 'VALUE'],
    ['agent.guest_components_rest_api=attestation', 'VALUE'],
    ['agent.https_proxy="a agent.debug_console b"', 'VALUE'],
    ['rootwait=1', 'VALUE'],
    ['agent.guest_components_procs=none', 'VALUE'],
    ['agent.guest_components_rest_api=all', 'VALUE'],
    ['agent.secure_storage_integrity=false', 'VALUE'],
    ['agent.no_proxy="a agent.debug_console b"', 'VALUE'],
    ['systemd.mask=kata-extension-mount@coco.service', 'VALUE'],
    ['console=hvc0', 'REPEATED'],
    ['initcall_blacklist=acpi_init,erst_init', 'REPEATED'],
    ['selinux=1', 'REPEATED'],
    ['root=/dev/dm-0', 'REPEATED'],
  ])('refuses an added %s', (parameter, code) => {
    expect(check(`${line} ${parameter}`)).toEqual([`${code} ${parameter.split('=')[0]}`])
  })

  test('warns if the agent would ignore a volume’s CDI device', async () => {
    const warnings = async (text: string) => {
      writeFiles(folder, { '/cmdline': text })
      const args = ['image', 'check', '--cmdline', at('cmdline'), ...references()]
      const { code, err } = await runCli(args)
      expect(code).toBe(0)
      return err.join('\n')
    }
    expect(await warnings(line)).toBe('')
    for (const other of ['', 'agent.visible_cdi_devices=false'])
      expect(await warnings(line.replace('agent.visible_cdi_devices=true', other))).toMatch(
        /Without agent.visible_cdi_devices=true/,
      )
  })

  test('names each reason why the guest is not known to be hardened', async () => {
    const run = async (text: string, ...more: string[]) => {
      writeFiles(folder, { '/cmdline': text })
      const { code, out } = await runCli([
        'image',
        'check',
        '--cmdline',
        at('cmdline'),
        ...references(),
        ...more,
      ])
      return [code, ...out.slice(1)].join('\n')
    }
    expect(await run(line)).toMatch(/^0\nNot known to be hardened: .*pass --firmware\.$/)
    const weak = line.replace(/initcall\S+/, '').replace(/eigenx\.disk\S+/, '')
    expect(await run(weak, '--firmware', at('node'))).toMatch(
      /^0\n.*not a known build.*\n.*failed read.*\n.*ACPI bytecode runs in the guest\.$/,
    )
    // The line claims what an earlier disk does not do.
    writeFiles(folder, { '/out/recipe.json': JSON.stringify({ ...recipe(), kernel_params: [] }) })
    expect(await run(line)).toMatch(/^1\n/)
  })

  // It needs `.ci/install-firmware`.
  test.skipIf(!hasFirmware())(
    'with our firmware, the drop-in and the recipe name it, and the guest is hardened',
    async () => {
      fs.renameSync(at('out/recipe.json'), at('without.json'))
      const { text } = await build({
        firmware: FIRMWARE,
        installPath: '/opt/e.img',
        expect: at('without.json'),
      })
      expect(text).toContain(`the firmware differs: ${recipe().firmware} here, none expected`)
      expect(read('out/50-eigenx.toml')).toContain('firmware = "/opt/eigenx-snp.fd"')
      const args = [
        'image',
        'check',
        '--cmdline',
        at('cmdline'),
        '--firmware',
        at('out/eigenx-snp.fd'),
      ]
      for (const removed of ['', /initcall\S+/, /eigenx\.disk\S+/]) {
        writeFiles(folder, { '/cmdline': line.replace(removed, '') })
        const { out } = await runCli([...args, ...references()])
        expect(out.join().includes('the guest is hardened')).toBe(removed === '')
      }
    },
  )

  test('exits 0, or 1 with each finding, or 2 for wrong usage', async () => {
    const run = (text: string, ...args: string[]) => {
      writeFiles(folder, { '/cmdline': text })
      return runCli(['image', 'check', '--cmdline', at('cmdline'), ...args])
    }
    expect((await run(`${line}\n`, ...references())).code).toBe(0)
    const { code, out } = await run(`${line} debug init=/bin/sh`, ...references())
    expect([code, out.join('\n')]).toEqual([1, expect.stringMatching(/ debug\n.* init\n/s)])
    expect((await run(line, ...references().slice(0, 2))).code).toBe(2)
    expect((await run(line, ...references(), at('coco'))).code).toBe(2)
    expect((await runCli(['image', 'check'])).code).toBe(2)
  })

  test('names what is wrong with a recipe', () => {
    const { verity, ...rest } = recipe()
    const refusals = [
      [{ ...rest, verity: { ...verity, salt: undefined } }, 'verity.salt is missing'],
      [{ ...rest, verity, format: 2 }, 'format is 2, expected 1'],
    ] as const
    for (const [value, cause] of refusals)
      expect(() => parseRecipe(JSON.stringify(value), 'recipe.json')).toThrow(cause)
  })

  test('measure snp --recipe prints a measurement only for a line that passes', async () => {
    const files = { firmware: makeFirmware(), kernel: makeKernel() }
    const args = ['measure', 'snp', '--firmware', 'firmware', '--kernel', 'kernel', '--vcpus', '1']
    const measure = (...more: string[]) => runCli([...args, '--cmdline', ...more], files)
    const checked = await measure(line, ...references())
    expect([checked.code, checked.out]).toEqual([0, (await measure(line)).out])
    const { code, out, err } = await measure(`${line} agent.debug_console`, ...references())
    expect([code, out, err[0]]).toEqual([1, [], expect.stringContaining('agent.debug_console')])
  })
})
