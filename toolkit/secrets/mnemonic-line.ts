/**
 * The line `mnemonic = "derived"` of eigenx.toml. Pods enforce it, so while it stands no ciphertext
 * can replace the wallet. Importing one changes the line, where a reviewer sees it.
 * @module
 */

import { parseStoredEigenxToml } from '../../helper/config/eigenx-toml.ts'
import { UsageError } from '../io.ts'
import { setTomlValue } from '../toml-edit.ts'

const NOTE = '# "eigenx-tee secrets" keeps this line up to date.'
const LINE = /^[ \t]*(["']?)mnemonic\1[ \t]*=[ \t]*(["'])(?:derived|imported)\2(.*)$/m

const sourceOf = (isImported: boolean): string => (isImported ? 'imported' : 'derived')

/** As `init` writes it. */
export const formatMnemonicLine = (isImported: boolean): string =>
  `mnemonic = "${sourceOf(isImported)}" ${NOTE}`

/** The line names the wallet's source, and holds no mnemonic. */
export const withoutMnemonicLine = (toml: string): string => toml.replace(LINE, '$3')

/** Whether `init` wrote the line. One that the user wrote changes only if they name MNEMONIC. */
export const followsSecrets = (toml: string): boolean => LINE.exec(toml)?.[3]?.trim() === NOTE

/** Leaves a text without the line as it is. @throws UsageError */
export function setMnemonicLine(toml: string, isImported: boolean): string {
  const source = sourceOf(isImported)
  if ((parseStoredEigenxToml(toml).mnemonic ?? source) === source) return toml
  const edited = setTomlValue(toml, ['mnemonic'], source)
  if (edited !== undefined) return edited
  throw new UsageError(
    `eigenx.toml cannot be edited in place: write mnemonic = "${source}" yourself`,
  )
}
