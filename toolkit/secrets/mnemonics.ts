/** Imported mnemonics across key generations: MNEMONIC is the active one's, MNEMONIC_<g> another's. @module */
import type { EigenxConfig } from '../../helper/config/eigenx-toml.ts'
import { UsageError } from '../io.ts'
import { isMnemonicName, MNEMONIC, normaliseMnemonic } from './entries.ts'

/** The wallet of a new generation. */
export type NewWallet = 'keep' | 'derive' | { words: string }

type Values = Record<string, string>

const nameFor = (generation: number): string => `${MNEMONIC}_${generation}`

/**
 * Renames the secrets so that each generation keeps its wallet when the active one changes.
 * @throws UsageError if that would overwrite one
 */
export function moveMnemonics(values: Values, from: number, to: number): void {
  if (from === to) return
  const { [MNEMONIC]: outgoing, [nameFor(from)]: ignored, [nameFor(to)]: incoming } = values
  if (ignored !== undefined && ignored !== outgoing)
    throw new UsageError(
      `the secret ${nameFor(from)} is not the wallet of key generation ${from}: remove or rename it first`,
    )
  delete values[MNEMONIC]
  delete values[nameFor(to)]
  if (outgoing !== undefined) values[nameFor(from)] = outgoing
  if (incoming !== undefined) values[MNEMONIC] = incoming
}

/**
 * Sets the wallet of a new generation, after `moveMnemonics`.
 * @throws UsageError
 */
export function chooseWallet(
  values: Values,
  previous: number,
  wallet: NewWallet | undefined,
  required: EigenxConfig['mnemonic'],
): void {
  const old = values[nameFor(previous)]
  if (wallet === undefined && (old ?? values[MNEMONIC]) !== undefined)
    throw new UsageError(
      `the old key opens the imported ${MNEMONIC}: choose the new generation's wallet with --mnemonic-file FILE, --derive-mnemonic or --keep-mnemonic`,
    )
  const words = typeof wallet === 'object' ? normaliseMnemonic(wallet.words) : undefined
  if (words !== undefined && old !== undefined && words === normaliseMnemonic(old))
    throw new UsageError(
      `this is the unchanged ${MNEMONIC}: pass --keep-mnemonic if that is intended`,
    )
  const chosen = wallet === 'keep' ? old : words
  if (required !== undefined && (chosen === undefined) !== (required === 'derived'))
    throw new UsageError(`eigenx.toml has mnemonic = "${required}": change that line first`)
  if (chosen === undefined) delete values[MNEMONIC]
  else values[MNEMONIC] = chosen
}

/** A leaked master key opens the mnemonics of all generations. @throws UsageError */
export function requireUnusedWallet({ [MNEMONIC]: chosen, ...others }: Values): void {
  const same = Object.keys(others).find(
    (name) => isMnemonicName(name) && others[name]?.trim().split(/\s+/).join(' ') === chosen,
  )
  if (same !== undefined)
    throw new UsageError(
      `--mnemonic-file: these are the words of ${same}, which the old master key opens; generate new ones`,
    )
}
