/** Compiles Vault.sol, for its deployment. The app itself needs no compiler. */
import { readFileSync } from 'node:fs'
import solc from 'solc'
import type { Abi, Hex } from 'viem'

export const VAULT_SOURCE: string = readFileSync(new URL('Vault.sol', import.meta.url), 'utf8')

export function compileVault(content: string): { abi: Abi; bytecode: Hex } {
  const settings = {
    evmVersion: 'cancun',
    optimizer: { enabled: true },
    outputSelection: { '*': { Vault: ['abi', 'evm.bytecode.object'] } },
  }
  const input = { language: 'Solidity', sources: { 'Vault.sol': { content } }, settings }
  const { contracts, errors } = JSON.parse(solc.compile(JSON.stringify(input)))
  if (contracts === undefined) throw new Error(JSON.stringify(errors, null, 2))
  const { abi, evm } = contracts['Vault.sol'].Vault
  return { abi, bytecode: `0x${evm.bytecode.object}` }
}
