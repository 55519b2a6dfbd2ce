/** The trusted programs, and the committed lists of what they contain. @module */
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import {
  bundleGuest,
  bundleHttpsSidecar,
  bundleManager,
  bundleOperator,
  contentsOfModules,
} from './bundle.ts'
import { type Contents, idOf, withLibsql } from './contents.ts'
import { HTTPS_SIDECAR } from './https-sidecar.ts'

const SHARE_CORE = 'kms/epoch'
/** The modules through which the operator reaches its shares. */
const SHARE_CORE_ENTRIES = [
  ...['driver', 'replica', 'key-versions'].map((name) => `kms/epoch/${name}.ts`),
  ...['share', 'split-key', 'go-export'].map((name) => `kms/epoch/import/${name}.ts`),
  ...['open-store', 'auto-backup', 'backup', 'restore', 'recover'].map(
    (name) => `kms/custody/${name}.ts`,
  ),
  'kms/chain/epoch-log-port.ts',
]

/** The folder of each program's entry point, and that of the operator's share core. */
export const TRUSTED_PROGRAMS = [
  'helper',
  'kms',
  'toolkit/manager',
  HTTPS_SIDECAR,
  SHARE_CORE,
] as const
export type TrustedProgram = (typeof TRUSTED_PROGRAMS)[number]

/** Bundles the program as a release does, and keeps only the list. */
export async function measureContents(program: TrustedProgram): Promise<Contents> {
  const folder = await mkdtemp(join(tmpdir(), 'eigenx-tee-contents-'))
  try {
    if (program === 'helper') return await bundleGuest(join(folder, 'helper.mjs'))
    if (program === 'toolkit/manager') return await bundleManager(folder)
    if (program === HTTPS_SIDECAR) return (await bundleHttpsSidecar()).contents
    const { files, packages } = await (program === SHARE_CORE
      ? contentsOfModules(SHARE_CORE_ENTRIES)
      : bundleOperator(folder))
    return { files, packages: withLibsql(packages) }
  } finally {
    await rm(folder, { recursive: true, force: true })
  }
}

export const listPath = (program: TrustedProgram): string => `${program}/contents.txt`

export function formatList(program: TrustedProgram, contents: Contents): string {
  const entry = `${program}/main.ts`
  const subject = program === SHARE_CORE ? 'the share core of kms/main.ts' : `the program ${entry}`
  const own = linesOf(contents)
  const ofChild = contents.child ? linesOf(contents.child).filter((one) => !own.includes(one)) : []
  return [
    `# Everything in ${subject}. Written by \`npm run generate\`.`,
    ...own,
    ...(contents.child ? ['# Only in the child process of the doctor, which gets no key.'] : []),
    ...ofChild.map((line) => `child-${line}`),
    '',
  ].join('\n')
}

const linesOf = ({ files, packages }: Contents): string[] => [
  ...files.map((file) => `file ${file}`),
  ...packages.map((one) => `package ${idOf(one)} ${one.license}`),
]
