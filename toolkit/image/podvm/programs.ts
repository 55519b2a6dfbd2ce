/** The programs that `image podvm` adds, and whether they can run in a podVM. @module */
import { quote } from '../../../policy/findings.ts'
import { configInvalid } from '../../../sdk/errors.ts'
import { type Elf, parseElf } from '../elf.ts'
import { checkVersion } from '../node-runtime.ts'

export type Programs = {
  /** The helper as a single-file bundle. */
  helper: Buffer
  node: Buffer
  /** For Node.js, sorted by file name. */
  libraries: ReadonlyMap<string, Buffer>
  /** Without one, the helper gets its reports from the kernel. */
  attestationAgent: Buffer | undefined
  nitroTpmAttest: Buffer | undefined
}

const EM_X86_64 = 62
const LOADER = '/lib64/ld-linux-x86-64.so.2'
/** glibc and libgcc, which every base has. */
const BASE_LIBRARY = /^(?:ld-linux-x86-64|lib(?:c|m|dl|rt|pthread|util|resolv|gcc_s))\.so\.\d$/

/** @throws EigenxError CONFIG_INVALID */
export function checkPrograms({
  node,
  libraries,
  attestationAgent,
  nitroTpmAttest,
}: Programs): void {
  const attesters = {
    '--attestation-agent': attestationAgent,
    '--nitro-tpm-attest': nitroTpmAttest,
  }
  for (const [flag, bytes] of Object.entries(attesters))
    if (bytes !== undefined && bytes.toString('latin1', 0, 2) !== '#!') readElf(flag, bytes)
  const [tooOld] = checkVersion(node)
  if (tooOld !== undefined) throw configInvalid('podvm', tooOld)
  for (const name of libraries.keys())
    if (!/^lib[\w.+-]{1,200}$/.test(name) || BASE_LIBRARY.test(name))
      throw configInvalid('podvm', `--library ${quote(name)} is not a library that a podVM lacks`)

  for (const [name, bytes] of [['--node', node] as const, ...libraries])
    for (const [needed, versions] of readElf(name, bytes).libraries) {
      if (BASE_LIBRARY.test(needed)) continue
      const library = libraries.get(needed)
      if (library === undefined || versions.some((one) => !library.includes(`${one}\0`)))
        throw configInvalid('podvm', `${name} needs ${library ? 'a newer ' : ''}${quote(needed)}`, {
          hint: 'Pass it with --library. Debian and Ubuntu have it in /usr/lib/x86_64-linux-gnu; their release must not be newer than the base image’s.',
        })
    }
}

function readElf(name: string, bytes: Buffer): Elf {
  const elf = parseElf(bytes)
  if (elf?.machine === EM_X86_64 && (elf.interpreter ?? LOADER) === LOADER) return elf
  throw configInvalid('podvm', `${name} is not a complete Linux binary for x86-64 and glibc`)
}
