/** Builds the SEV-SNP firmware from Debian's source of edk2. @module */
import { execFile } from 'node:child_process'
import * as fs from 'node:fs'
import { availableParallelism } from 'node:os'
import { join } from 'node:path'
import { BOOT_MANAGER, changeSource, PLATFORM } from './changes.ts'

/** The upstream tarball of Debian 13's source package. It does not change with Debian's revisions. */
export const SOURCE = {
  url: 'http://deb.debian.org/debian/pool/main/e/edk2/edk2_2025.02.orig.tar.xz',
  sha256: 'b63b6053d6d89c74d9291f9e96fde1584be99e6fb9c169ba9511505129d6b049',
  bytes: 29_646_336,
}

export const PACKAGES = 'gcc binutils libc6-dev uuid-dev make nasm python3 xz-utils'

/** The programs that decide the firmware's bytes, in Debian 12's versions for amd64. */
const TOOLCHAIN = [
  { program: 'gcc', expected: /^gcc \(Debian 12\.2\.0-14\b/, name: 'gcc 12.2.0-14' },
  { program: 'ld', expected: /for Debian\) 2\.40$/, name: 'binutils 2.40' },
  { program: 'nasm', expected: /^NASM version 2\.16\.01\b/, name: 'nasm 2.16.01' },
]

/** Nothing of the user's environment reaches the build. */
const ENVIRONMENT = { PATH: '/usr/bin:/bin', LC_ALL: 'C.UTF-8', TZ: 'UTC' }

export type Result = { isOk: boolean; output: string }
export type Run = (
  command: readonly [string, ...string[]],
  options?: { cwd?: string; env?: NodeJS.ProcessEnv },
) => Promise<Result>

/** @param signal - Ends the running program. */
export const runner =
  (signal: AbortSignal): Run =>
  ([program, ...args], { cwd, env = ENVIRONMENT } = {}) =>
    new Promise((resolve) => {
      execFile(program, args, { cwd, env, signal, maxBuffer: 2 ** 26 }, (error, out, err) =>
        resolve({ isOk: error === null, output: `${out}${err}` || (error?.message ?? '') }),
      )
    })

export async function inspectToolchain(
  run: Run,
): Promise<{ missing: string[]; differences: string[] }> {
  const missing: string[] = []
  const differences: string[] = []
  for (const program of [
    ...TOOLCHAIN.map((tool) => tool.program),
    'make',
    'python3',
    'tar',
    'xz',
  ]) {
    const { isOk, output } = await run([program, '--version'])
    const [version = ''] = output.split('\n')
    const tool = TOOLCHAIN.find((tool) => tool.program === program)
    if (!isOk) missing.push(program)
    else if (tool?.expected.test(version) === false)
      differences.push(`"${version}" instead of ${tool.name}`)
  }
  return { missing, differences }
}

/**
 * @param tarball - Already compared with `SOURCE`.
 * @param folder - Empty. Its path must be one that make can handle.
 * @returns The firmware, or the result of the step that failed.
 */
export async function compile(run: Run, tarball: string, folder: string): Promise<Buffer | Result> {
  const unpacked = await run(['tar', '-xf', tarball, '--strip-components=1', '--no-same-owner'], {
    cwd: folder,
  })
  if (!unpacked.isOk) return unpacked
  prepare(folder)
  const tools = join(folder, 'BaseTools')
  const env = {
    ...ENVIRONMENT,
    PATH: `${tools}/BinWrappers/PosixLike:${ENVIRONMENT.PATH}`,
    WORKSPACE: folder,
    EDK_TOOLS_PATH: tools,
    CONF_PATH: join(folder, 'Conf'),
    PYTHON_COMMAND: 'python3',
    PYTHONHASHSEED: '1',
    SOURCE_DATE_EPOCH: '0',
  }
  const jobs = String(availableParallelism())
  const needed = ['APPLICATIONS=GenFfs GenFv GenFw GenSec LzmaCompress', 'VFRAUTOGEN=']
  const platform = ['-p', `${PLATFORM}.dsc`, '-a', 'X64', '-t', 'GCC5', '-b', 'RELEASE']
  for (const command of [
    ['make', '-s', '-j', jobs, '-C', 'BaseTools/Source/C', ...needed],
    ['build', '-s', '-n', jobs, ...platform],
  ] as const) {
    const result = await run(command, { cwd: folder, env })
    if (!result.isOk) return result
  }
  return fs.readFileSync(join(folder, 'Build/AmdSev/RELEASE_GCC5/FV/OVMF.fd'))
}

export function prepare(folder: string): void {
  const at = (...path: string[]): string => join(folder, ...path)
  for (const [file, text] of changeSource((file) => fs.readFileSync(at(file), 'latin1')))
    fs.writeFileSync(at(file), text, 'latin1')
  for (const file of BOOT_MANAGER.files)
    fs.copyFileSync(new URL(file, import.meta.url), at(BOOT_MANAGER.folder, file))
  for (const name of ['target', 'tools_def', 'build_rule'])
    fs.copyFileSync(at(`BaseTools/Conf/${name}.template`), at(`Conf/${name}.txt`))
}
