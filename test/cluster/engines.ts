/** Docker and Podman in the private namespaces of a test cluster, beside this checkout's command line. @module */
import { existsSync, mkdirSync, realpathSync, symlinkSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { locateCli } from '../../scripts/checkout/programs.ts'
import { readEnvironment } from '../../sdk/environment.ts'
import type { Cleanup } from '../../sdk/node/cleanup.ts'
import { shellExports, shellWord } from '../../sdk/node/shell.ts'
import { ROOT } from '../kit/child.ts'
import { waitFor } from './cluster.ts'
import { openNamespaces, PROGRAMS, runsCluster } from './namespaces.ts'
import { enterNetwork } from './network.ts'
import { type Registry, startRegistry } from './registry.ts'

/** Where `.ci/install-engines` puts them. */
const ENGINES = '/opt/eigenx-tee/engines-1'
export const PODMAN_SOCKET = 'unix:///run/podman.sock'

export const runsEngines: boolean =
  Boolean(readEnvironment('CI')) || (runsCluster && existsSync(`${ENGINES}/bin`))

/** The namespaces have no systemd, and cannot raise a resource limit. */
const PODMAN_FILES = {
  'containers.conf': `[containers]
default_ulimits = ["nofile=1024:1024", "nproc=1024:1024"]
log_driver = "k8s-file"
[engine]
cgroup_manager = "cgroupfs"
events_logger = "file"
runtime = "runc"
[network]
network_backend = "cni"
cni_plugin_dirs = ["${PROGRAMS}/conda/lib/cni"]
`,
  'policy.json': '{ "default": [{ "type": "insecureAcceptAnything" }] }',
}

export type Engines = Registry & {
  /** The home folder, at the same path inside and outside. */
  home: string
  /** Runs shell code. @returns Its standard output. */
  run: (script: string) => Promise<string>
  /** Starts shell code in the background. Its output goes to `logs/NAME.log` in `home`. */
  start: (name: string, script: string) => void
}

export async function startEngines(cleanup: Cleanup): Promise<Engines> {
  const cli = await locateCli()
  const nodePrefix = dirname(dirname(realpathSync(process.execPath)))
  const node = await openNamespaces([ENGINES, ROOT, nodePrefix])
  cleanup.add(node.stop)
  const network = enterNetwork(`/proc/${node.pid}/ns/net`)
  cleanup.add(async () => network.close())
  const { push } = await startRegistry(network)

  const home = node.folder
  writeHome(home, cli)
  const exports = shellExports({
    PATH: `${home}/bin:${ENGINES}/bin:${PROGRAMS}/bin:/usr/sbin:/usr/bin`,
    PYTHONPATH: `${ENGINES}/debian/usr/lib/python3/dist-packages`,
  })
  const inShell = (script: string): string[] => ['bash', '-ec', exports + script]
  const run: Engines['run'] = (script) => node.runOnNode(inShell(script))
  const start: Engines['start'] = (name, script) => {
    writeFileSync(join(home, `${name}.sh`), exports + script)
    node.start(name, ['bash', '-e', `${name}.sh`])
  }

  await run('cp -r containers /etc; mkdir /var/tmp; chmod 1777 /tmp')
  start('docker', 'dockerd --iptables=false')
  start('podman', `podman system service --time 0 ${PODMAN_SOCKET}`)
  for (const flag of ['', `--host ${PODMAN_SOCKET}`])
    await waitFor('the engines', () => run(`docker ${flag} ps || { tail logs/*; false; }`))
  return { home, push, run, start }
}

function writeHome(home: string, cli: string): void {
  for (const name of ['bin', 'containers', '.docker/cli-plugins'])
    mkdirSync(join(home, name), { recursive: true })
  const launcher = `#!/bin/sh\nexec ${shellWord(process.execPath)} -- ${shellWord(cli)} "$@"\n`
  writeFileSync(join(home, 'bin/eigenx-tee'), launcher, { mode: 0o755 })
  symlinkSync(`${ENGINES}/bin/docker-compose`, join(home, '.docker/cli-plugins/docker-compose'))
  for (const [name, text] of Object.entries(PODMAN_FILES))
    writeFileSync(join(home, 'containers', name), text)
}
