/**
 * A stand-in for a developer's Mac: the user of `other-user.sh` at an interactive zsh, in a deep
 * folder, with no address but 127.0.0.1. Needs root, `.ci/install-zsh` and `.ci/install-runtimes`.
 * @module
 */
import { copyFile, mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises'
import { basename, join } from 'node:path'
import { readEnvironment } from '../../sdk/environment.ts'
import { isRunning, ROOT } from './child.ts'
import { pack, run } from './installed.ts'
import { runsWith } from './system-programs.ts'
import { openTerminal, type Terminal } from './walkthrough.ts'

export const runsLaptop: boolean =
  Boolean(readEnvironment('CI')) ||
  (process.getuid?.() === 0 && ['zsh', '/opt/eigenx-tee/runtimes/npm'].every(runsWith))

export const PROJECT_PATH_BYTES = 150
/** Interactive, with zsh's default syntax, and without a prompt. */
export const ZSH = 'env PS1= PS2= zsh -f -i +o promptsp +o promptcr'

const ONLY_LOCALHOST = `ip link set lo up
ip address flush dev lo
ip address add 127.0.0.1/32 dev lo
exec "$@"`
const EXIT_PATIENCE_MS = 60_000

export type Laptop = {
  home: string
  /** Types a page's command that installs the packed package. Only this command reaches the registry. */
  install(command: string): Promise<void>
  openTerminal(): Promise<Terminal>
  close(): Promise<void>
}

/** @param project - The name of the folder that the page creates in the home folder. */
export async function createLaptop(project: string): Promise<Laptop> {
  const folder = await mkdtemp('/tmp/eigenx-laptop-')
  const shortHome = join(folder, 'Café Projects ')
  const padding = PROJECT_PATH_BYTES - Buffer.byteLength(join(shortHome, project))
  const home = shortHome + 'x'.repeat(padding)
  const tarball = readEnvironment('EIGENX_TEE_TEST_TARBALL') ?? (await pack(folder))
  const registry = (await run('npm', ['config', 'get', 'registry'], ROOT)).stdout.trim()

  await mkdir(join(home, 'bin'), { recursive: true })
  await copyFile(tarball, join(home, basename(tarball)))
  await writeFile(join(home, '.npmrc'), 'prefix=~/\naudit=false\nupdate-notifier=false\n')
  await writeFile(join(home, 'bin/kubectl'), '#!/bin/sh\nexit 1\n', { mode: 0o755 })

  const terminals: Terminal[] = []
  const openZsh = (...wrapper: string[]): Terminal => {
    const asUser = [join(ROOT, 'test/kit/other-user.sh'), folder, ...ZSH.split(' '), '-e']
    const env = { HOME: home, npm_config_registry: registry }
    const terminal = openTerminal(env, [...wrapper, ...asUser])
    terminals.push(terminal)
    return terminal
  }

  return {
    home,
    install: async (command) => {
      const terminal = openZsh()
      // Other tests use the checkout's build, so `npm pack` must not replace it.
      terminal.type(`${command.replace('npm pack --silent', `echo ${basename(tarball)}`)}\nexit\n`)
      if ((await terminal.ended) !== 0) throw new Error(`${command} failed: ${terminal.output()}`)
    },
    openTerminal: async () => {
      const terminal = openZsh('unshare', '--net', 'sh', '-ec', ONLY_LOCALHOST, 'sh')
      await terminal.run('export PATH="$HOME/bin:$PATH" SHELL=$(command -v zsh)')
      return terminal
    },
    close: async () => {
      await Promise.all(terminals.map(closeTerminal))
      await rm(folder, { recursive: true, force: true })
    },
  }
}

/** An interactive shell ignores Ctrl-C. One `exit` leaves the simulator's shell, and one the terminal's. */
async function closeTerminal(terminal: Terminal): Promise<void> {
  if (isRunning(terminal.pid)) terminal.type('exit\nexit\n')
  const timer = setTimeout(() => process.kill(-terminal.pid, 'SIGKILL'), EXIT_PATIENCE_MS)
  await terminal.ended
  clearTimeout(timer)
  terminal.remove()
}
