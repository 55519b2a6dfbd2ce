/** The trusted programs, and the committed lists of what they contain. @module */
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { bundleGuest, bundleManager, bundleOperator } from './bundle.ts'
import { type Contents, idOf, withLibsql } from './contents.ts'

/** The folder of each program's `main.ts`. */
export const TRUSTED_PROGRAMS = ['helper', 'kms', 'toolkit/manager'] as const
export type TrustedProgram = (typeof TRUSTED_PROGRAMS)[number]

/** Bundles the program as a release does, and keeps only the list. */
export async function measureContents(program: TrustedProgram): Promise<Contents> {
  const folder = await mkdtemp(join(tmpdir(), 'eigenx-tee-contents-'))
  try {
    if (program === 'helper') return await bundleGuest(join(folder, 'helper.mjs'))
    if (program === 'toolkit/manager') return await bundleManager(folder)
    const { files, packages } = await bundleOperator(folder)
    return { files, packages: withLibsql(packages) }
  } finally {
    await rm(folder, { recursive: true, force: true })
  }
}

export const listPath = (program: TrustedProgram): string => `${program}/contents.txt`

export function formatList(program: TrustedProgram, { files, packages }: Contents): string {
  return [
    `# Everything in the program ${program}/main.ts. Written by \`npm run contents\`.`,
    ...files.map((file) => `file ${file}`),
    ...packages.map((one) => `package ${idOf(one)} ${one.license}`),
    '',
  ].join('\n')
}
