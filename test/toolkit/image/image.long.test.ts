import { execFileSync } from 'node:child_process'
import { mkdtempSync, readdirSync, readFileSync, rmSync, statSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { rootCertificates } from 'node:tls'
import { afterEach, beforeEach, describe, expect, test } from 'vitest'
import { DISTRUSTED_ROOTS } from '../../../sdk/http/distrusted-roots.ts'
import { checkImage, checkRootfs } from '../../../toolkit/image/check.ts'
import { type InstallOptions, installHelper } from '../../../toolkit/image/install.ts'
import { detectLayout } from '../../../toolkit/image/layout.ts'
import { REQUIRED_PARAMETERS } from '../../../toolkit/image/podvm/launcher.ts'
import { Rootfs } from '../../../toolkit/image/rootfs.ts'
import { readUnit } from '../../../toolkit/image/systemd.ts'
import { runCli } from '../../kit/cli.ts'
import {
  ALLOW,
  BIN,
  DENY,
  enable,
  FILTER_PROGRAMS,
  type Files,
  makeElf,
  STOCK_KATA,
  STOCK_PODVM,
  UNITS,
  writeFiles,
} from './kit.ts'

const BASE = { '/usr/lib/systemd/systemd': makeElf(), '/usr/bin/node': makeElf() }
const POLICY = '/etc/kata-opa/allow-all.rego'
const CONFIG = '/etc/agent-config.toml'
const CMDLINE = REQUIRED_PARAMETERS.join(' ')
const NO_ANCHOR = 'ANCHOR_NOT_ENFORCED'

let folder: string
let image: string
let root: Rootfs
beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'eigenx-rootfs-'))
  image = join(folder, 'root')
  root = new Rootfs(image)
  writeFiles(image, BASE)
})
afterEach(() => rmSync(folder, { recursive: true }))

function install(files: Files, options: Partial<InstallOptions> = {}) {
  writeFiles(image, files)
  return installHelper(root, { program: Buffer.from('helper'), ...options })
}
function check(files: Files = {}) {
  writeFiles(image, files)
  const cmdline = detectLayout(root) === 'podvm' ? CMDLINE : undefined
  const { findings, anchors, helper } = checkRootfs(root, undefined, undefined, cmdline)
  const enforced = Object.entries(anchors).flatMap(([name, problem]) => (problem ? [] : name))
  return { codes: findings.map(({ code }) => code), enforced, ...helper }
}
const dropIn = (unit: string, text: string): Files => ({
  [`${UNITS}/${unit}.service.d/z.conf`]: text,
})
const snapshot = () =>
  readdirSync(image, { recursive: true, encoding: 'utf8' })
    .sort()
    .map((path) => [path, root.text(path)])

test.each([
  ['v22.20.0', false],
  ['v26.1.0', true],
])('with Node.js %s, the unit leaves optimization to Maglev: %s', (version, isLeft) => {
  install(STOCK_KATA, { node: makeElf({ text: `/download/release/${version}/` }) })
  expect(root.text(`${UNITS}/eigenx-helper.service`)?.includes(' --no-opt ')).toBe(isLeft)
})

describe('support for volumes', () => {
  const PROGRAMS: Files = Object.fromEntries(
    ['sbin/dmsetup', 'sbin/mke2fs', 'bin/mount', 'bin/umount', 'bin/sync', 'bin/rm'].map((path) => [
      `/usr/${path}`,
      '#!',
    ]),
  )

  test.each<[Files, string[]]>([
    [{}, []],
    [{ '/usr/sbin/dmsetup': undefined }, ['the image lacks dmsetup']],
    [{ '/usr/sbin/mke2fs': undefined }, ['the image lacks mke2fs']],
    [{ [`${UNITS}/eigenx-volume.service`]: undefined }, [expect.stringMatching(/does not start/)]],
    [
      { [`${UNITS}/kata-containers.target.wants/eigenx-volume.path`]: undefined },
      [expect.stringMatching(/does not start/)],
    ],
  ])('volume support is reported, and never disqualifies a Kata image (%#)', (files, problems) => {
    install({ ...STOCK_KATA, ...PROGRAMS })
    expect(check(files)).toMatchObject({ codes: [], problems: [] })
    expect(checkRootfs(root).volumeProblems).toEqual(problems)
  })

  test('a podVM gets the volume’s units and udev rule, and needs three more programs', () => {
    const { report } = install({ ...STOCK_PODVM, ...PROGRAMS, '/usr/bin/nsenter': '#!' })
    expect(report?.volumeProblems).toEqual(['the image lacks perl, modprobe'])
    expect(root.text(`${UNITS}/eigenx-volume.service`)).toContain('nsenter --net=/run/netns/podns')
    expect(root.has(`${UNITS}/multi-user.target.wants/eigenx-volume.service`)).toBe(false)
    expect(root.has('/etc/udev/rules.d/56-eigenx-volume.rules')).toBe(true)
  })
})

describe('add-helper', () => {
  test.each([
    ['Kata', undefined, STOCK_KATA, ['host_data', 'mr_config_id']],
    ['podVM', undefined, STOCK_PODVM, ['pcr8']],
    ['podVM', 'host_data', STOCK_PODVM, ['host_data', 'mr_config_id']],
    ['podVM', 'none', STOCK_PODVM, []],
  ] as const)(
    'hardens %s with anchor %s; a second run changes nothing',
    (_, anchor, files, enforced) => {
      install(files, { anchor })
      const codes = anchor === 'none' ? ['PCR_8_OPTIONAL'] : []
      expect(check()).toEqual({ codes, enforced, installed: true, problems: [] })
      expect(root.text(`${POLICY}.orig`)).toBe(ALLOW)
      const first = snapshot()
      install({})
      expect(snapshot()).toEqual(first)
    },
  )

  test('keeps the other commands of a unit', () => {
    const own = '[Service]\nExecStartPost=/bin/mine\\\n# comment\n  --flag\n'
    install({ ...STOCK_PODVM, [`${UNITS}/process-user-data.service.d/20.conf`]: own })
    const commands = readUnit(root, 'process-user-data.service').values('Service.ExecStartPost')
    expect(commands).toEqual([expect.stringContaining('tpm2_pcrextend'), '/bin/mine --flag'])
  })

  test('extends PCR 8 only in a TPM device', () => {
    install(STOCK_PODVM)
    expect(readUnit(root, 'process-user-data.service').values('Service.Environment')).toEqual([
      'TPM2TOOLS_TCTI=device:/dev/tpmrm0',
    ])
  })

  test('repairs a Kata image of an earlier release', () => {
    const earlier = {
      '/usr/local/lib/eigenx-tee/helper.mjs': 'old',
      [`${UNITS}/eigenx-helper.service`]: '[Unit]\nBefore=kata-agent.service\n',
      ...enable('eigenx-helper.service'),
    }
    expect(check({ ...STOCK_KATA, ...earlier }).problems.join()).toMatch(
      /does not start.*ordered before/,
    )
    expect(install({}).report?.helper.problems).toEqual([])
  })

  const LIBRARY = '/usr/lib/x86_64-linux-gnu/libatomic.so.1'
  const node = makeElf({ needs: 'libatomic.so.1' })
  test.each<[RegExp, Files, Buffer | undefined]>([
    [/no systemd/, { '/usr/lib/systemd/systemd': undefined }, node],
    [/no Node.js/, { '/usr/bin/node': undefined }, undefined],
    [/needs libatomic.so.1/, {}, node],
    [/needs libatomic.so.1/, { '/usr/bin/node': node }, undefined],
    [/needs libatomic.so.1/, { [LIBRARY]: makeElf({ machine: 183 }) }, node],
    [/needs libc.so.6/, { [LIBRARY]: makeElf({ needs: 'libc.so.6' }) }, node],
    [
      /newer libatomic.so.1, with V_2/,
      { [LIBRARY]: makeElf() },
      makeElf({ needs: 'libatomic.so.1', version: 'V_2' }),
    ],
    [/architecture/, {}, makeElf({ machine: 183 })],
    [/20.18 is older/, {}, makeElf({ text: '/download/release/v20.18.1/' })],
    [/not a complete/, {}, node.subarray(0, 0x2f0)],
  ])('refuses with %s and writes nothing', (message, files, node) => {
    writeFiles(image, { ...STOCK_KATA, ...files })
    const before = snapshot()
    expect(() => install({}, { node })).toThrow(message)
    expect(snapshot()).toEqual(before)
  })

  test('installs a Node.js whose libraries are in the image', () => {
    writeFiles(image, { '/lib64/ld-linux-x86-64.so.2': makeElf() })
    install({ ...STOCK_KATA, [LIBRARY]: makeElf() }, { node })
    expect(root.bytes(`${BIN}/node`)).toEqual(node)
    expect(check({ [LIBRARY]: undefined }).problems.join()).toContain('libatomic')
  })

  test('never follows a link out of the image', () => {
    writeFiles(folder, { '/outside/policy': ALLOW })
    const outside = join(folder, 'outside')
    install({
      ...STOCK_KATA,
      '/usr/local/lib': { link: outside },
      [POLICY]: { link: '../../../outside/policy' },
    })
    expect(readdirSync(outside)).toEqual(['policy'])
    expect(readFileSync(join(outside, 'policy'), 'utf8')).toBe(ALLOW)
    expect(check().codes).toEqual(['DEFAULT_POLICY_UNKNOWN'])
  })
})

describe('NitroTPM', () => {
  const nitroTpmAttest = makeElf()
  const pcrUnit = (text: string): Files => dropIn('eigenx-pcr8', text)
  const helperUnit = (line: string): Files => dropIn('eigenx-helper', `[Service]\n${line}`)

  test('the NitroTPM anchor is enforced after add-helper, and kept by a run without the option', () => {
    const { warnings } = install(STOCK_PODVM, { nitroTpmAttest, anchor: 'none' })
    expect(warnings.join()).toMatch(/tpm2_pcrextend.*tpm2_pcrread/)
    expect(check()).toMatchObject({ codes: [], enforced: ['nitro_tpm'], problems: [] })
    expect(statSync(join(image, BIN, 'nitro-tpm-attest')).mode & 0o777).toBe(0o755)
    const first = snapshot()
    install({})
    expect(snapshot()).toEqual(first)
  })

  test('nitro-tpm-attest alone does not enforce the NitroTPM anchor', () => {
    install({ ...STOCK_PODVM, [`${BIN}/nitro-tpm-attest`]: nitroTpmAttest })
    expect(checkRootfs(root, 'nitro_tpm', undefined, CMDLINE).findings).toMatchObject([
      { code: NO_ANCHOR },
    ])
  })

  test.each<[RegExp, Files, Buffer]>([
    [/only a podVM/, STOCK_KATA, nitroTpmAttest],
    [/not a complete/, STOCK_PODVM, Buffer.from('<html>')],
    [/not a complete/, STOCK_PODVM, Buffer.alloc(0)],
    [/CPU architecture/, STOCK_PODVM, makeElf({ machine: 183 })],
    [/needs libtss2-esys.so.0/, STOCK_PODVM, makeElf({ needs: 'libtss2-esys.so.0' })],
  ])('add-helper refuses with %s and writes nothing', (message, files, program) => {
    writeFiles(image, files)
    const before = snapshot()
    expect(() => install({}, { nitroTpmAttest: program })).toThrow(message)
    expect(snapshot()).toEqual(before)
  })

  test.each<[RegExp, Files]>([
    [/attest is missing/, { [`${BIN}/nitro-tpm-attest`]: undefined }],
    [/missing or masked/, { [`${UNITS}/eigenx-pcr8.service`]: undefined }],
    [/missing or masked/, { [`${UNITS}/eigenx-pcr8.service`]: { link: '/dev/null' } }],
    [/was changed/, { '/usr/local/lib/eigenx-tee/extend-pcr8.sh': 'true' }],
    [/FailureAction/, pcrUnit('[Unit]\nFailureAction=none')],
    [/ConditionPathExists/, pcrUnit('[Unit]\nConditionPathExists=/dev/tpm0')],
    [/SuccessExitStatus/, pcrUnit('[Service]\nSuccessExitStatus=1')],
    [/RemainAfterExit/, pcrUnit('[Service]\nRemainAfterExit=no')],
    [/ExecStart/, pcrUnit('[Service]\nExecStart=\nExecStart=/bin/true')],
    [
      /kata-agent.service does not wait/,
      { [`${UNITS}/kata-agent.service.d/eigenx-helper.conf`]: undefined },
    ],
    [
      /also extends/,
      dropIn('process-user-data', '[Service]\nExecStartPost=tpm2_pcrextend 8:sha384=0'),
    ],
    [/cannot open/, helperUnit('PrivateDevices=yes')],
    [/cannot open/, helperUnit('DevicePolicy=closed')],
    [/replaces/, helperUnit('Environment=EIGENX_NITRO_TPM_ATTEST=/bin/other')],
  ])('check finds %s although another anchor is enforced', (problem, files) => {
    install(STOCK_PODVM, { nitroTpmAttest })
    expect(check(files).codes).toContain(NO_ANCHOR)
    expect(checkRootfs(root).anchors.nitro_tpm).toMatch(problem)
  })

  test('check accepts unrelated drop-ins', () => {
    install(STOCK_PODVM, { nitroTpmAttest })
    const files = {
      [`${UNITS}/service.d/10.conf`]: '[Service]\nTimeoutStopFailureMode=abort',
      ...helperUnit('DevicePolicy=closed\nDeviceAllow=/dev/tpm0 rw'),
    }
    expect(check(files)).toMatchObject({ codes: [], enforced: ['pcr8', 'nitro_tpm'] })
  })
})

describe('check', () => {
  test('refuses a stock podVM', () => {
    expect(check(STOCK_PODVM).codes).toEqual([
      'DEFAULT_POLICY_ALLOWS',
      'STARTS_WITHOUT_INITDATA',
      ...Array(3).fill('STARTS_BEFORE_INITDATA'),
      'EVIDENCE_FOR_EVERYBODY',
      'PCR_8_OPTIONAL',
    ])
  })

  test.each<[string, Files]>([
    ['DEFAULT_POLICY_ALLOWS', { [POLICY]: ALLOW }],
    ['DEFAULT_POLICY_ALLOWS', { [POLICY]: `${DENY}default SetPolicyRequest := true\n` }],
    ['DEFAULT_POLICY_ALLOWS', { [POLICY]: `${DENY}CreateContainerRequest if true\n` }],
    ['DEFAULT_POLICY_ALLOWS', { [CONFIG]: `policy_file = "${POLICY}.orig"` }],
    ['DEFAULT_POLICY_UNKNOWN', { [POLICY]: undefined }],
    ['AGENT_WITHOUT_POLICY', { '/usr/bin/kata-agent': 'ELF' }],
    ['HOST_SHELL', { [CONFIG]: 'debug_console = true' }],
    ['EVIDENCE_FOR_EVERYBODY', { [CONFIG]: 'guest_components_rest_api = "all"' }],
    [NO_ANCHOR, { [`${BIN}/attestation-agent`]: undefined }],
    [NO_ANCHOR, { [`${BIN}/api-server-rest`]: undefined }],
    [NO_ANCHOR, { [CONFIG]: 'guest_components_procs = "none"' }],
  ])('finds %s in a Kata image with %j', (code, files) => {
    install(STOCK_KATA)
    expect(check(files).codes).toEqual([code])
  })

  const provision = (lines: string) => dropIn('process-user-data', `[Service]\n${lines}\n`)
  const EXTEND =
    "ExecStartPost=sh -c 'tpm2_pcrextend 8:sha256=$(head -c64 /run/peerpod/initdata.digest)"
  test.each<[string, Files]>([
    [NO_ANCHOR, provision(`ExecStartPost=\n# ${EXTEND}'`)],
    [NO_ANCHOR, provision(`ExecStartPost=\n${EXTEND} || true'`)],
    [NO_ANCHOR, provision(`ExecStartPost=\n${EXTEND.replace('8:', '18:')}'`)],
    [NO_ANCHOR, provision(`${EXTEND}'`)],
    ['STARTS_WITHOUT_INITDATA', dropIn('process-user-data', '[Unit]\nFailureAction=none')],
    ['STARTS_WITHOUT_INITDATA', dropIn('process-', '[Service]\nExecStart=\nExecStart=-/bin/x')],
    ['AGENT_ENVIRONMENT', dropIn('kata-agent', '[Service]\nEnvironment=KATA_AGENT_POLICY_FILE=/x')],
    ['HOST_WRITES_FILES', { '/usr/bin/cloud-init': '#!' }],
    ['HOST_SHELL', dropIn('serial-getty@', '[Service]\nExecStart=agetty --autologin root')],
  ])('finds %s in a podVM with %j', (code, files) => {
    install(STOCK_PODVM)
    expect(check(files).codes).toEqual([code])
  })

  test('a comparison counts only if kata-agent waits for it', () => {
    install(STOCK_PODVM, { anchor: 'host_data' })
    expect(check(dropIn('kata-agent', '[Service]\nExecStartPre=')).enforced).toContain('host_data')
    expect(check(enable('kata-agent.service')).enforced).toEqual([])
  })

  test.each<Files>([
    { [`${UNITS}/multi-user.target.wants/eigenx-helper.service`]: undefined },
    { [`${UNITS}/eigenx-helper.socket`]: { link: '/dev/null' } },
    { '/usr/bin/node': undefined },
  ])('reports that the helper will not start with %j', (files) => {
    install(STOCK_PODVM)
    expect(check(files).problems).toHaveLength(1)
  })

  test('checks guest components on an extension disk by its manifest', async () => {
    install({ ...STOCK_KATA, [`${BIN}/attestation-agent`]: undefined })
    const extension = join(folder, 'extension')
    const lines = [
      'level = 1',
      'path = "aa"',
      `optional_args = [{ when = "initdata_toml_path", args = ["--initdata-toml", "\${initdata_toml_path}"] }]`,
      'wait_socket = "/run/aa.sock"',
      'timeout_secs = "6"',
    ]
    for (const omitted of [undefined, ...lines]) {
      const manifest = [
        '[[process]]',
        'id = "attestation-agent"',
        ...lines.filter((line) => line !== omitted),
      ]
      writeFiles(extension, {
        '/aa': '#!',
        '/etc/kata-extensions/components.toml': manifest.join('\n'),
      })
      expect((await checkImage(image, { extension })).findings).toHaveLength(omitted ? 1 : 0)
    }
  })

  test('reads a tar archive like a folder', async () => {
    install(STOCK_PODVM)
    execFileSync('tar', ['-cf', `${image}.tar`, '-C', image, '.'])
    expect(await checkImage(`${image}.tar`)).toEqual(await checkImage(image))
  })

  test('says why an input is not an image', async () => {
    await expect(checkImage(image)).rejects.toThrow(/no kata-agent/)
    await expect(checkImage(join(image, 'absent'))).rejects.toThrow(/does not exist/)
    await expect(checkImage(join(image, 'usr/bin/node'))).rejects.toThrow(/tar/)
    expect(() => check({ ...STOCK_KATA, [POLICY]: { link: POLICY } })).toThrow(/too many levels/)
  })
})

describe('outdated software', () => {
  const [emSign = '', aaa = ''] = DISTRUSTED_ROOTS
  const nodeOf = (version: string) => makeElf({ text: `/download/release/v${version}/` })
  const BUNDLE = '/etc/ssl/certs/ca-certificates.crt'

  test.each<[string, Files, RegExp[]]>([
    ['nothing', { [BUNDLE]: rootCertificates[0], '/usr/bin/node': nodeOf('24.22.3') }, []],
    ['Node.js', { '/usr/bin/node': nodeOf('20.20.2') }, [/Node.js 20.20.2 no longer gets/]],
    [
      'the library of Node.js',
      {
        '/usr/bin/node': makeElf({ needs: 'libnode.so.127' }),
        '/usr/lib/x86_64-linux-gnu/libnode.so.127': nodeOf('22.23.4'),
        '/lib64/ld-linux-x86-64.so.2': makeElf(),
      },
      [/Node.js 22.23.4 lacks/],
    ],
    [
      'both roots in a bundle',
      { [BUNDLE]: [rootCertificates[0], emSign, aaa].join('\n').replaceAll('\n', '\r\n') },
      [/emSign ECC Root CA - G3.*ca-certificates.crt/, /AAA Certificate Services/],
    ],
    ['a root in a file of its own', { '/etc/pki/tls/certs/ee64a828.0': aaa }, [/AAA.*ee64a828/]],
  ])('both commands warn of %s, and the image still qualifies', async (_what, files, patterns) => {
    const expected = patterns.map((pattern) => expect.stringMatching(pattern))
    expect(install({ ...STOCK_KATA, ...FILTER_PROGRAMS, ...files }).warnings).toEqual(expected)
    expect(await runCli(['image', 'check', image])).toMatchObject({ code: 0, err: expected })
  })
})
