/**
 * The third layout: a base image with an allow-all policy and without Node.js, the helper or guest
 * components, and the disk of `image extension`. The mount unit and kata-agent are stand-ins.
 * @module
 */
import { mkdir, readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { formatVerity } from '../../toolkit/image/extension/disk.ts'
import {
  COCO,
  KATA_CONFIG,
  MANIFEST_PATH,
  parametersOf,
  saltOf,
} from '../toolkit/image/extension-kit.ts'
import {
  AA_SOCKET,
  BIN,
  CDH_SOCKET,
  enable,
  type Files,
  service,
  writeFiles,
} from '../toolkit/image/kit.ts'
import { ADDED, buildRootDisk, copyBase, type RootDisk } from './base.ts'
import { padded } from './faults.ts'
import { GATEWAY } from './qemu.ts'
import { eigenxTee } from './release.ts'
import { type Launch, runContainer, script, standIns } from './stand-ins.ts'

export const MOUNT_POINT = '/run/kata-extensions/coco'
export const INITDATA = '/run/confidential-containers/initdata/initdata.toml'
/** In the disk's file `NOTICE`. */
export const UNUSED = 'Nothing in the guest opens this file.'

const MOUNT = script(`\
disk=/dev/$(grep -l '^extension-coco$' /sys/block/*/serial | cut -d/ -f4)
eval "$(sed 's/.*kata.extension.coco.verity_params=//; s/ .*//; s/,/ /g' /proc/cmdline)"
veritysetup open \${disk}1 extension-coco \${disk}2 $root_hash --no-superblock --salt $salt \\
  --data-blocks $data_blocks --data-block-size $data_block_size --hash-block-size $hash_block_size
mkdir -p ${MOUNT_POINT}
mount -t erofs -o ro /dev/mapper/extension-coco ${MOUNT_POINT}`)

/**
 * As the genuine agent, it serves even if it has launched nothing because a path is missing.
 * @param writeInitdata - Commands that run first.
 * @param serve - Commands in place of the containers.
 */
export const agent = (writeInitdata: string, serve: string): string =>
  script(`\
policy=$(cat "\${KATA_AGENT_POLICY_FILE:-/etc/kata-opa/default-policy.rego}") ||
  { echo 'cannot read the default policy'; exit 1; }
[ "$policy" = 'package agent_policy' ] || echo 'default=allows' > /dev/ttyS1
mkdir -p "$(dirname ${INITDATA})"
${writeInitdata}
aa_attestation_socket=${AA_SOCKET} cdh_socket=${CDH_SOCKET}
plan=$(awk -F'"' '/^\\[\\[process/ { n++ } /^path =/ { p[n] = $2 } /^wait_socket/ { w[n] = $2 }
  END { for (i = 1; i <= n; i++) print p[i] ":" w[i] }' ${MOUNT_POINT}${MANIFEST_PATH}) || plan=
for entry in $plan; do [ -e "${MOUNT_POINT}/\${entry%:*}" ] || plan=; done
for entry in $plan; do
  "${MOUNT_POINT}/\${entry%:*}" --initdata-toml ${INITDATA} &
  eval "socket=\${entry#*:}"
  [ -z "$socket" ] || timeout 60 sh -c "until [ -e $socket ]; do sleep 0.1; done"
done
echo serving=yes > /dev/ttyS1
${serve}`)

const KILL_HELPER = `\
echo "trigger=$(systemctl is-active eigenx-volume.path)"
systemctl kill --signal KILL eigenx-helper
until [ "$(systemctl show -P NRestarts eigenx-helper)" = 1 ] && [ -S /run/eigenx/eigenx.sock ]; do sleep 0.5; done
DB_PASSWORD=$value node /launch/app.mjs | sed -n s/^mnemonic=/again=/p
echo "killed=$(systemctl show -P NRestarts eigenx-helper)"`

const FILL_RUN = `\
fallocate -l $(awk '/^MemTotal/ { print int($2 / 2) }' /proc/meminfo)KiB /run/image && echo 'image=fits'
rm -f /run/image`

/** A connection to this port of GATEWAY ends once the host has changed the disk. */
export const CHANGE_PORT = 3

const READ_CHANGED = `\
socat -u TCP:${GATEWAY}:${CHANGE_PORT} /dev/null
sleep 1
echo 1 > /proc/sys/vm/drop_caches
cat ${MOUNT_POINT}/NOTICE > /dev/null || true
echo 'changed=survived'`

/** @param files - The stand-ins, apart from the mount unit. */
export async function buildKataRoot(folder: string, files: Files): Promise<RootDisk> {
  const rootfs = join(folder, 'rootfs')
  await copyBase(rootfs)
  writeFiles(rootfs, {
    '/usr/bin/mount-extension': MOUNT,
    // Kata's unit also powers off when it fails. Without that, the test shows that the agent stops.
    ...service(
      'extension',
      'Before=kata-agent.service',
      'Type=oneshot',
      'ExecStart=mount-extension',
    ),
    ...enable('extension.service', 'kata-containers'),
    ...files,
  })
  return await buildRootDisk(rootfs, join(folder, 'root.img'))
}

/** Kata's configuration for this root disk. */
export function kataConfigOf({ verity }: RootDisk, parameters = ''): string {
  return KATA_CONFIG.replace(/root_hash=[^"]*/, formatVerity(verity)).replace(
    'kernel_params = "',
    `$&${parameters} `,
  )
}

/** What the runtime makes of a drop-in. */
export function applyDropIn(root: RootDisk, dropIn: string) {
  return { rootfs: { ...root, tableEnd: saltOf(dropIn) }, kernelOptions: parametersOf(dropIn) }
}

export type GuestOptions = {
  /** They replace files of the base image, such as `/usr/bin/kata-agent`. */
  files?: Files
  /** For `kernel_params` of Kata's configuration. */
  parameters?: string
  /** Further arguments of `image extension`. */
  args?: readonly string[]
}

export async function buildExtensionGuest(
  folder: string,
  launch: Launch,
  options: GuestOptions = {},
) {
  const at = (name: string): string => join(folder, name)
  const files = Object.entries(await standIns('kata', launch))
  const part = (isComponent: boolean): Files =>
    Object.fromEntries(files.filter(([path]) => path.startsWith(BIN) === isComponent))
  await mkdir(folder)
  const root = await buildKataRoot(folder, {
    ...part(false),
    // For the stand-ins of the CDH and the app.
    [`${BIN}/node`]: script(
      `LD_LIBRARY_PATH=${MOUNT_POINT}/eigenx/lib exec ${MOUNT_POINT}/eigenx/node "$@"`,
    ),
    '/usr/bin/kata-agent': agent(
      `base64 -d /launch/initdata | gzip -d > ${INITDATA}`,
      runContainer(launch, '', [KILL_HELPER, FILL_RUN, READ_CHANGED].join('\n')),
    ),
    ...options.files,
  })
  const libraries = await Promise.all(
    ADDED.libraries.map(async ({ name, file }) => [`/usr/local/lib/${name}`, await readFile(file)]),
  )
  writeFiles(at('coco'), {
    ...COCO,
    ...part(true),
    ...Object.fromEntries(libraries),
    [`${BIN}/api-server-rest`]: script(''),
    '/NOTICE': padded(UNUSED),
  })
  await writeFile(at('kata.toml'), kataConfigOf(root, options.parameters))
  await eigenxTee(
    launch.project,
    ...['image', 'extension', '--coco', at('coco'), '--node', process.execPath],
    ...['--add', `eigenx/bin/dmsetup=${ADDED.dmsetup}`, ...(options.args ?? [])],
    ...['--kata-config', at('kata.toml'), '--out', at('out')],
  )
  const dropIn = await readFile(at('out/50-eigenx.toml'), 'utf8')
  const firmware = /^firmware = "(.*)"/m.exec(dropIn)?.[1]
  return { folder, ...applyDropIn(root, dropIn), firmware, disk: at('out/eigenx-coco.img') }
}
