/**
 * Puts on the extension disk what its programs need and Kata's base image lacks: dmsetup, and libraries
 * such as libstdc++. Each comes from `--add`, else from the `--coco` image.
 * Source: Kata 4.1, `tools/osbuilder/rootfs-builder/ubuntu/config.sh`.
 * @module
 */
import { posix } from 'node:path'
import { quote } from '../../../policy/findings.ts'
import { parseElf } from '../elf.ts'
import { checkVersion } from '../node-runtime.ts'
import { DMSETUP, MOUNT_POINT } from './start.ts'
import { type Content, chunksOf, invalidInput, type Tree } from './tree.ts'

/** glibc and libgcc, and the libraries that Kata's veritysetup shares with dmsetup. */
const BASE_LIBRARY =
  /^(?:ld-linux[\w-]*\.so\.\d|lib(?:c|m|dl|rt|pthread|util|resolv|gcc_s|selinux|udev)\.so\.\d|libdevmapper\.so\.1\.02\.1)$/
const COCO_LIBRARIES = ['usr/local/lib', 'usr/lib', 'usr/lib/x86_64-linux-gnu']
const COCO_PROGRAMS = ['usr/sbin', 'usr/local/sbin', 'usr/bin', 'usr/local/bin']
const NODE_HINT = 'Pass an official Linux binary of Node.js 20.19 or newer with --node.'
const UBUNTU_HINT = 'Take the files from the Ubuntu release of Kata’s base image.'

/**
 * @param tree - It already has the added files.
 * @param machine - The ELF machine of the guest components.
 * @returns The guest's folders with libraries that the programs load.
 * @throws EigenxError CONFIG_INVALID
 */
export function addDependencies(
  tree: Tree,
  node: Buffer,
  machine: number,
  added: ReadonlyMap<string, Content>,
): string[] {
  const [tooOld] = checkVersion(node)
  if (tooOld !== undefined) throw invalidInput(tooOld, NODE_HINT)
  const missing = new Set<string>()
  /** Copies single files, so that upstream's other libraries stay out of the helper. */
  const provide = (path: string, sources: readonly string[]): Buffer | undefined => {
    const found = [path, ...sources.map((folder) => `${folder}/${posix.basename(path)}`)]
      .map((source) => tree.find(source))
      .find((entry) => entry?.type === 'file')
    if (found === undefined) return void missing.add(path)
    if (!tree.has(path)) tree.add(path, { ...found, isExecutable: true })
    return Buffer.concat([...chunksOf(found.content)])
  }

  const folders = new Set<string>()
  const loaded = new Map<string, Buffer | undefined>([
    ['--node', node],
    ['dmsetup', provide(DMSETUP, COCO_PROGRAMS)],
  ])
  for (const [name, bytes] of loaded) {
    if (bytes === undefined) continue
    for (const [library, versions] of librariesOf(name, bytes, machine)) {
      if (BASE_LIBRARY.test(library)) continue
      const path =
        [...added.keys()].find((one) => posix.basename(one) === library) ?? `eigenx/lib/${library}`
      if (!/^[\w./+-]+$/.test(path))
        throw invalidInput(`the path ${quote(path)} may have only letters, digits and ./+-_`)
      if (!loaded.has(library)) loaded.set(library, provide(path, COCO_LIBRARIES))
      folders.add(posix.join(MOUNT_POINT, posix.dirname(path)))
      const lacking = versions.find((one) => loaded.get(library)?.includes(`${one}\0`) === false)
      if (lacking !== undefined)
        throw invalidInput(`${name} needs a newer ${library}, with ${quote(lacking)}`, UBUNTU_HINT)
    }
  }
  if (missing.size > 0)
    throw invalidInput(
      `the disk needs ${[...missing].map((path) => posix.basename(path)).join(' and ')}, which neither Kata’s base image nor --coco has`,
      `Pass ${[...missing].map((path) => `--add ${path}=FILE`).join(' ')}. ${UBUNTU_HINT}`,
    )
  return [...folders].sort()
}

/** @returns The files that `addDependencies` has copied from the `--coco` image, by their new path. */
export function copiedFiles(tree: Tree, added: ReadonlyMap<string, Content>): [string, Content][] {
  return ['eigenx/bin', 'eigenx/lib'].flatMap((path) => {
    const folder = tree.find(path)
    return [...(folder?.type === 'folder' ? folder.children : [])].flatMap<[string, Content]>(
      ([name, entry]) =>
        entry.type === 'file' && !added.has(`${path}/${name}`)
          ? [[`${path}/${name}`, entry.content]]
          : [],
    )
  })
}

/** @returns By library, the symbol versions that the file needs. */
function librariesOf(name: string, bytes: Buffer, machine: number): Map<string, string[]> {
  const hint = name === '--node' ? NODE_HINT : UBUNTU_HINT
  const elf = parseElf(bytes)
  if (elf === undefined) throw invalidInput(`${name} is not a complete 64-bit Linux binary`, hint)
  if (elf.machine !== machine)
    throw invalidInput(`${name} is for another CPU architecture than the guest components`, hint)
  if (elf.interpreter !== undefined && !BASE_LIBRARY.test(posix.basename(elf.interpreter)))
    throw invalidInput(`${name} is not built for glibc`, hint)
  return elf.libraries
}
