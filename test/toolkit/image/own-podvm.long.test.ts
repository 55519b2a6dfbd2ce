/** What `add-helper` and `image check` do about the inputs of a podVM's launcher. */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, expect, test } from 'vitest'
import { checkImage } from '../../../toolkit/image/check.ts'
import { type InstallOptions, installHelper } from '../../../toolkit/image/install.ts'
import { REQUIRED_PARAMETERS } from '../../../toolkit/image/podvm/launcher.ts'
import { checkLauncherInputs, closeLauncherInputs } from '../../../toolkit/image/podvm/own-build.ts'
import { Rootfs } from '../../../toolkit/image/rootfs.ts'
import { readUnit } from '../../../toolkit/image/systemd.ts'
import { runCli } from '../../kit/cli.ts'
import {
  BIN,
  enable,
  FILTER_PROGRAMS,
  type Files,
  FULL_PODVM,
  makeElf,
  service,
  UNITS,
  writeFiles,
} from './kit.ts'

const GENERATORS = '/usr/lib/systemd/system-generators'
const CMDLINE = `console=ttyS0 ${REQUIRED_PARAMETERS.join(' ')}`

let image: string
beforeEach(() => {
  image = mkdtempSync(join(tmpdir(), 'eigenx-rootfs-'))
  writeFiles(image, {
    ...FULL_PODVM,
    [`${BIN}/kata-agent`]: 'initdata /etc/kata-opa/default-policy.rego',
    '/usr/bin/node': makeElf(),
    ...FILTER_PROGRAMS,
    '/usr/lib/systemd/systemd': makeElf(),
    '/usr/lib/systemd/system/systemd-repart.service': '[Service]',
    '/usr/lib/sysctl.d/55-magic-sysrq.conf': 'kernel.sysrq = 176',
    [`${GENERATORS}/systemd-gpt-auto-generator`]: '#!',
    [`${GENERATORS}/systemd-fstab-generator`]: '#!',
  })
})
afterEach(() => rmSync(image, { recursive: true }))

const install = (options: Partial<InstallOptions> = {}) =>
  installHelper(new Rootfs(image), { program: Buffer.from('helper'), ...options })
const refused = async (cmdline = CMDLINE): Promise<string[]> =>
  (await checkImage(image, { cmdline })).findings.flatMap(({ code, path }) =>
    /^(?:HOST|PARAMETER)_/.test(code) ? path : [],
  )
const openInputs = () => [...checkLauncherInputs(new Rootfs(image), true)].map(({ path }) => path)
const dropIn = (unit: string, line: string): Files => ({
  [`${UNITS}/${unit}.d/z.conf`]: `[Service]\n${line}`,
})

test('add-helper closes each input that the check finds, and installs the container guard', async () => {
  expect(await refused()).toEqual([
    'systemd-gpt-auto-generator',
    'scratch-storage.path',
    'scratch-storage.service',
    'systemd-repart.service',
    'kata-agent.service',
    'agent-protocol-forwarder.service',
    '/usr/lib/sysctl.d/55-magic-sysrq.conf',
  ])
  expect(install().changes).toContain('Added the container guard to kata-agent.service')
  expect(await checkImage(image, { cmdline: CMDLINE })).toMatchObject({
    findings: [],
    warnings: [],
  })
})

test('the check names a missing program of the packet filter', async () => {
  rmSync(join(image, 'usr/sbin/ip6tables-restore'))
  expect((await checkImage(image)).warnings.join()).toContain('lacks ip6tables-restore, so')
})

test('a podVM qualifies only with a command line that has every required parameter and no unknown one', async () => {
  install()
  writeFiles(image, { cmdline: `\ufeff${CMDLINE}\r\n` })
  expect(
    await runCli(['image', 'check', image, '--cmdline', join(image, 'cmdline')]),
  ).toMatchObject({ code: 0 })
  expect((await checkImage(image)).findings).toMatchObject([
    { message: expect.stringContaining('efi=noruntime') },
  ])
  for (const parameter of REQUIRED_PARAMETERS)
    expect(await refused(CMDLINE.replace(` ${parameter}`, ''))).toEqual(['kernel command line'])
  expect(await refused(`${CMDLINE} efi=runtime`)).toEqual(['"efi=runtime"'])
  expect(await refused(`${'quiet '.repeat(400)}${CMDLINE}`)).toEqual(['kernel command line'])
})

test.each<[string, Files]>([
  ['later-generator', { [`${GENERATORS}/later-generator`]: '#!' }],
  ['/etc/fstab', { '/etc/fstab': 'LABEL=swap none swap sw' }],
  ['dev-sdb.swap', { [`${UNITS}/dev-sdb.swap`]: '[Swap]', ...enable('dev-sdb.swap') }],
  ['/etc/fstab', { '/etc/fstab': 'LABEL=data /run/kata-containers ext4 nofail' }],
  ['/etc/fstab', { '/etc/fstab': '/dev/sdb /var' }],
  [
    'var.mount',
    { [`${UNITS}/var.mount`]: '[Mount]\nWhat=/dev/sdb', ...enable('var.mount', 'local-fs') },
  ],
  ['var.mount', { [`${UNITS}/var.mount`]: '[Mount]\nWhat=/dev/sdb' }],
  ...['RequiresMountsFor=/tmp /var/lib', 'WantsMountsFor="/var/lib/a"'].map(
    (line): [string, Files] => [
      'var-lib.mount',
      {
        [`${UNITS}/var-lib.mount`]: '[Mount]\nWhat=/dev/sdb\nWhere=/var/lib',
        [`${UNITS}/basic.target`]: `[Unit]\n${line}`,
      },
    ],
  ),
  [
    'var.automount',
    {
      [`${UNITS}/var.mount`]: '[Mount]\nWhat=/dev/sdb',
      [`${UNITS}/var.automount`]: '[Automount]',
      ...enable('var.automount'),
    },
  ],
  ['sshd.service', { ...service('sshd', ''), ...enable('sshd.service', 'default') }],
  [
    'sshd.service',
    {
      ...service('sshd', ''),
      ...enable('sshd.service', 'graphical'),
      [`${UNITS}/default.target`]: { link: 'graphical.target' },
      [`${UNITS}/graphical.target`]: '[Unit]',
    },
  ],
  ['ssh.service', { ...service('ssh', ''), ...enable('ssh.service') }],
  [
    'process-user-data.service',
    dropIn('process-user-data.service', 'ExecStartPre=mount /media/cidata'),
  ],
  ['kata-agent.service', dropIn('kata-agent.service', 'DeviceAllow=block-sd r')],
  [
    'agent-protocol-forwarder.service',
    dropIn('agent-protocol-forwarder.service', 'SystemCallFilter=@mount'),
  ],
  ['/etc/sysctl.d/zzz.conf', { '/etc/sysctl.d/zzz.conf': 'kernel/sysrq=1' }],
])('the check refuses a later change of %s', async (path, files) => {
  install()
  writeFiles(image, files)
  expect(await refused()).toEqual(path === 'var.automount' ? [path, 'var.mount'] : [path])
})

test('the root, bind mounts and file systems in memory may be mounted', async () => {
  install()
  writeFiles(image, {
    '/etc/fstab':
      '# comment\r\n\r\n/dev/mapper/root / squashfs ro\n/run/a /srv none ro,bind\ntmpfs /var tmpfs\r\n',
    [`${UNITS}/tmp.mount`]: '[Mount]\nWhat=tmpfs\nType=tmpfs',
    ...enable('tmp.mount'),
  })
  expect(await refused()).toEqual([])
})

test('a builder’s own unit stays enabled, and gets a warning', () => {
  writeFiles(image, { ...service('metrics', ''), ...enable('metrics.service') })
  expect(install().warnings).toContainEqual(expect.stringMatching(/masks them: metrics\.service$/))
})

test('the short form of initdata is expanded after it is written, and before PCR 8 is extended', () => {
  install({ anchor: 'pcr8' })
  const { values } = readUnit(new Rootfs(image), 'process-user-data.service')
  expect(['Service.ExecStart', 'Service.ExecStartPost'].flatMap(values)).toEqual([
    `${BIN}/process-user-data`,
    expect.stringMatching(/^\/usr\/bin\/node .*helper\.mjs expand$/),
    expect.stringContaining('tpm2_pcrextend'),
  ])
})

test('outside a cloud, user data may still come from a disk', async () => {
  install({ anchor: 'host_data' })
  const { values } = readUnit(new Rootfs(image), 'process-user-data.service')
  expect(values('Service.ExecStartPre')).toEqual([expect.stringContaining('cidata')])
  expect(await refused()).toEqual([])
})

test('the check finds each login service, each boot target and each folder of generators', () => {
  const targets = {
    dropbear: 'sockets',
    'debug-shell': 'swap',
    waagent: 'local-fs',
    walinuxagent: 'default',
    'amazon-ssm-agent': 'default',
    'google-guest-agent': 'default',
  }
  const prefixes = { own: '/etc', local: '/usr/local/lib', unmerged: '/lib' }
  for (const [name, target] of Object.entries(targets))
    writeFiles(image, { ...service(name, ''), ...enable(`${name}.service`, target) })
  for (const [name, prefix] of Object.entries(prefixes))
    writeFiles(image, { [`${prefix}/systemd/system-generators/${name}`]: '#!' })
  expect(openInputs()).toEqual(
    expect.arrayContaining([
      ...Object.keys(targets).map((name) => `${name}.service`),
      ...Object.keys(prefixes),
    ]),
  )
})

test.each<[string, Files]>([
  ['/etc/fstab', { '/etc/fstab': '/dev/sdb / swap' }],
  ['/etc/fstab', { '/etc/fstab': 'tmpfs /tmp tmpfs\nLABEL=a#b /var ext4\n' }],
  ['process-user-data.service', dropIn('process-user-data.service', 'ExecStartPre=/bin/true')],
  ['/usr/lib/sysctl.d/55-magic-sysrq.conf', { '/etc/sysctl.d/99.conf.off': 'kernel.sysrq=0' }],
  [
    'kata-agent.service',
    dropIn('kata-agent.service', 'DevicePolicy=closed\nDeviceAllow=char-* rwm'),
  ],
])('a setting that only looks safe does not hide %s', (path, files) => {
  writeFiles(image, files)
  expect(openInputs()).toContain(path)
})

test('add-helper does not overwrite a generator of the builder', () => {
  writeFiles(image, { '/etc/systemd/system-generators/own': '#!' })
  closeLauncherInputs(new Rootfs(image))
  expect(openInputs()).toContain('own')
})

test('a forwarder waits for kata-agent only if a path unit starts it later, and the check accepts both', () => {
  const conditions = (): string[] =>
    readUnit(new Rootfs(image), 'agent-protocol-forwarder.service').values(
      'Unit.ConditionPathExists',
    )
  install()
  expect([conditions(), openInputs()]).toEqual([['/run/kata-containers/agent.sock'], []])
  writeFiles(image, { [`${UNITS}/agent-protocol-forwarder.path`]: undefined })
  install()
  expect([conditions(), openInputs()]).toEqual([[], []])
})
