/** Root file systems with the unit graphs of stock Kata 4.1 and cloud-api-adaptor v0.22 images. @module */
import { mkdirSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'

export type Files = Readonly<Record<string, string | Uint8Array | { link: string } | undefined>>

export const UNITS = '/etc/systemd/system'
export const BIN = '/usr/local/bin'
export const DENY = 'package agent_policy\n'
export const ALLOW = `${DENY}default CreateContainerRequest := true\n`
export const AA_SOCKET = '/run/confidential-containers/attestation-agent/attestation-agent.sock'
export const CDH_SOCKET = '/run/confidential-containers/cdh.sock'
const AGENT = '…/etc/kata-opa/default-policy.rego…'
const COMPONENTS: Files = {
  [`${BIN}/attestation-agent`]: '#!',
  [`${BIN}/confidential-data-hub`]: '#!',
  [`${BIN}/api-server-rest`]: '#!',
}

export const service = (name: string, unit: string, ...lines: string[]): Files => ({
  [`${UNITS}/${name}.service`]: `[Unit]\n${unit}\n[Service]\n${lines.join('\n')}\n`,
})
export const enable = (name: string, target = 'multi-user'): Files => ({
  [`${UNITS}/${target}.target.wants/${name}`]: { link: `../${name}` },
})
const onPath = (name: string, path: string): Files => ({
  [`${UNITS}/${name}.path`]: `[Path]\nPathExists=${path}\n`,
  ...enable(`${name}.path`),
})
const ONESHOT = 'Type=oneshot\nRemainAfterExit=yes'
const PROVISIONED = 'After=process-user-data.service'

/** Not among the stock files, which boot tests write over a real root file system. */
export const FILTER_PROGRAMS: Files = {
  '/usr/bin/nsenter': '#!',
  '/usr/sbin/iptables-restore': '#!',
  '/usr/sbin/ip6tables-restore': '#!',
}

export const STOCK_KATA: Files = {
  ...COMPONENTS,
  '/usr/bin/kata-agent': AGENT,
  '/etc/kata-opa/allow-all.rego': ALLOW,
  '/etc/kata-opa/default-policy.rego': { link: 'allow-all.rego' },
  [`${UNITS}/kata-containers.target`]:
    '[Unit]\nRequires=basic.target tmp.mount kata-agent.service\nAfter=basic.target\nAllowIsolate=yes\n',
  ...service(
    'kata-agent',
    'FailureAction=poweroff',
    'StandardOutput=tty',
    'ExecStart=/usr/bin/kata-agent',
  ),
}

export const STOCK_PODVM: Files = {
  ...COMPONENTS,
  [`${BIN}/kata-agent`]: AGENT,
  '/etc/agent-config.toml': 'guest_components_procs = "none"\n',
  '/etc/kata-opa/allow-all.rego': ALLOW,
  '/etc/kata-opa/default-policy.rego': { link: '/run/peerpod/policy.rego' },
  '/etc/tmpfiles.d/policy.conf':
    'C /run/peerpod/policy.rego - - - - /etc/kata-opa/allow-all.rego\n',
  ...service(
    'netns@',
    '',
    ONESHOT,
    'ExecStart=ip netns add %i',
    'ExecStart=ip -n %i link set lo up',
  ),
  ...service('process-user-data', '', ONESHOT, `ExecStart=${BIN}/process-user-data`),
  ...enable('process-user-data.service'),
  '/usr/lib/systemd/system/process-user-data.service.d/10-override.conf':
    "[Service]\nExecStartPost=-/bin/sh -c 'tpm2_pcrextend 8:sha256=$(cut -c-64 /run/peerpod/initdata.digest)'\n",
  ...service(
    'attestation-agent',
    PROVISIONED,
    `ExecStart=${BIN}/attestation-agent -c /run/peerpod/aa.toml`,
    'Restart=always\nRestartSec=1',
  ),
  ...onPath('attestation-agent', '/run/peerpod/aa.toml'),
  ...service(
    'confidential-data-hub',
    PROVISIONED,
    'Environment=CDH_DEFAULT_IMAGE_AUTHENTICATED_REGISTRY_CREDENTIALS=file:///run/peerpod/auth.json',
    `ExecStart=${BIN}/confidential-data-hub -c /run/peerpod/cdh.toml`,
  ),
  ...onPath('confidential-data-hub', AA_SOCKET),
  ...service(
    'kata-agent',
    'BindsTo=netns@podns.service\nAfter=netns@podns.service',
    `ExecStart=${BIN}/kata-agent --config /etc/agent-config.toml`,
  ),
  ...onPath('kata-agent', CDH_SOCKET),
  ...service('api-server-rest', '', `ExecStart=${BIN}/api-server-rest --features all`),
}

const OVERRIDE = '/usr/lib/systemd/system/process-user-data.service.d/10-override.conf'

/** With the units that act on the launcher's disks and requests. */
export const FULL_PODVM: Files = {
  ...STOCK_PODVM,
  [OVERRIDE]: `${STOCK_PODVM[OVERRIDE]}ExecStartPre=-/bin/mount -o ro LABEL=cidata /media/cidata\n`,
  ...service('scratch-storage', '', ONESHOT, `ExecStart=${BIN}/setup-scratch-storage`),
  ...onPath('scratch-storage', '/run/peerpod/scratch-space.marker'),
  ...service(
    'agent-protocol-forwarder',
    'DefaultDependencies=no',
    `ExecStart=${BIN}/agent-protocol-forwarder`,
  ),
  ...onPath('agent-protocol-forwarder', '/run/kata-containers/agent.sock'),
  ...onPath('api-server-rest', CDH_SOCKET),
}

/** Replaces files; `undefined` removes one. */
export function writeFiles(root: string, files: Files): void {
  for (const [path, content] of Object.entries(files)) {
    const file = join(root, path)
    rmSync(file, { force: true })
    if (content === undefined) continue
    mkdirSync(dirname(file), { recursive: true })
    if (typeof content === 'string' || content instanceof Uint8Array)
      writeFileSync(file, content, { mode: path.includes('/bin/') ? 0o755 : 0o644 })
    else symlinkSync(content.link, file)
  }
}

/** A little-endian ELF file that needs at most one library, with one symbol version. */
export function makeElf({ machine = 62, needs = '', version = 'V_1', text = 'V_1' } = {}): Buffer {
  const file = Buffer.alloc(0x300)
  const put = (at: number, ...words: number[]): void => {
    for (const [index, word] of words.entries()) file.writeUInt32LE(word, at + 8 * index)
  }
  file.write('\x7fELF\x02\x01')
  put(0x12, machine)
  put(0x20, 0x40, 0, 0, 2)
  put(0x40, 1, 0, 0, 0, file.length) // PT_LOAD
  put(0x78, 2, 0x100, 0x100, 0, 0x40) // PT_DYNAMIC
  if (needs !== '') put(0x100, 5, 0x200, 1, 0, 0x6ffffffe, 0x180)
  put(0x188, 0x10, 0, 0x40) // vn_aux, vna_name
  file.write(needs, 0x200)
  file.write(version, 0x240)
  file.write(text, 0x280)
  return file
}
