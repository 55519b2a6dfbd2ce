/**
 * Compiles the contracts of this folder with solc from npm and writes `artifacts.json` and
 * `registries.json`, a line for each contract.
 *
 * Run `npm run generate` after a change of a `.sol` file. The artifacts are
 * committed, so that nothing but this script and its test needs a compiler; the test compiles again
 * and compares.
 * @module
 */
import { readFileSync, writeFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { fileURLToPath } from 'node:url'
import * as z from 'zod'

const require = createRequire(import.meta.url)

export const ARTIFACTS = new URL('artifacts.json', import.meta.url)
/** Apart from the others, because only `network create` and the simulator load them. */
export const REGISTRIES = new URL('registries.json', import.meta.url)

export const REGISTRY_SOURCES = [
  'TimelockAppRegistry.sol',
  'AllowlistOperatorRegistry.sol',
  'TimelockAppRegistryV2.sol',
  'AllowlistOperatorRegistryV2.sol',
]
const SOURCES = [
  'EpochLog.sol',
  'EpochLogV2.sol',
  'KeyProof.sol',
  'devnet/AppRegistry.sol',
  'devnet/Multicall.sol',
  'devnet/OperatorRegistry.sol',
  'devnet/Platform.sol',
]

const SETTINGS = {
  evmVersion: 'cancun',
  optimizer: { enabled: true, runs: 200 },
  // Without it the bytecode ends in a hash of comments and white space.
  metadata: { appendCBOR: false, bytecodeHash: 'none' },
} as const

const complaints = z.object({
  errors: z
    .array(
      z.object({
        formattedMessage: z.string(),
        severity: z.string(),
        sourceLocation: z.object({ file: z.string() }).optional(),
      }),
    )
    .default([]),
})
const compiled = z.object({
  contracts: z.record(
    z.string(),
    z.record(
      z.string(),
      z.object({
        abi: z.array(z.unknown()),
        evm: z.object({ bytecode: z.object({ object: z.string().regex(/^([0-9a-f]{2})+$/) }) }),
      }),
    ),
  ),
})

type Solc = {
  compile(input: string, callbacks: { import(path: string): { contents: string } }): string
}

/**
 * @returns The text of an artifact file.
 * @throws Error with the compiler's own text on any error, or a warning about our sources.
 */
export function compileContracts(files: readonly string[] = SOURCES): string {
  const solc: Solc = require('solc')
  const sources = Object.fromEntries(
    files.map((source) => [
      source,
      { content: readFileSync(new URL(source, import.meta.url), 'utf8') },
    ]),
  )
  const outputSelection = Object.fromEntries(
    files.map((source) => [source, { '*': ['abi', 'evm.bytecode.object'] }]),
  )
  const input = {
    language: 'Solidity',
    sources,
    settings: { ...SETTINGS, outputSelection },
  }
  const output: unknown = JSON.parse(
    solc.compile(JSON.stringify(input), {
      import: (path) => ({ contents: readFileSync(require.resolve(path), 'utf8') }),
    }),
  )
  const errors = complaints
    .parse(output)
    .errors.filter(
      ({ severity, sourceLocation }) =>
        severity === 'error' || !sourceLocation?.file.startsWith('@openzeppelin/'),
    )
  if (errors.length > 0) throw new Error(errors.map((error) => error.formattedMessage).join('\n'))
  const { contracts } = compiled.parse(output)
  const lines = files.flatMap((source) =>
    Object.entries(contracts[source] ?? {}).map(([name, { abi, evm }]) => {
      const artifact = { abi, bytecode: `0x${evm.bytecode.object}` }
      return `${JSON.stringify(name)}:${JSON.stringify(artifact)}`
    }),
  )
  return `{\n${lines.join(',\n')}\n}\n`
}

if (process.argv[1] === fileURLToPath(import.meta.url)) {
  writeFileSync(ARTIFACTS, compileContracts())
  writeFileSync(REGISTRIES, compileContracts(REGISTRY_SOURCES))
}
