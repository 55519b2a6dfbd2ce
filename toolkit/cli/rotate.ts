/** Input and output of `release rotate`. @module */
import { printable } from '../../sdk/node/printable.ts'
import type { ChainOptions } from '../chain/app-chain.ts'
import { type Io, readTextInput, UsageError } from '../io.ts'
import { rotateKey } from '../release/env/rotate.ts'
import type { NewWallet, SecretsFiles } from '../secrets/edit.ts'

const WORDS = { field: 'a mnemonic', maxBytes: 4096 }

type Options = SecretsFiles &
  ChainOptions & {
    to?: number
    mnemonicFile?: string
    deriveMnemonic?: boolean
    keepMnemonic?: boolean
    json: boolean
  }

export async function rotate(io: Io, options: Options): Promise<void> {
  const rotation = await rotateKey(io, { ...options, wallet: await readWallet(io, options) })
  if (options.json) return io.out(JSON.stringify(rotation, null, 2))
  const { generations, exposed, volume } = rotation
  io.out(`${printable(options.config)}: key_generations = [${generations.join(', ')}]`)
  if (exposed.length > 0)
    io.out(
      'The old key still opens these secrets on chain. Replace each at its source, then run "secrets set":',
    )
  for (const name of exposed) io.out(`  ${printable(name)}`)
  if (volume !== undefined)
    io.out(
      `The old key still opens the disks of the volume ${volume}. Keep its generation listed until you have restored a dump into a new volume.`,
    )
  io.out(
    'Next: "eigenx-tee deploy --change-wallet", which also replaces the pods that hold the old key.',
  )
}

async function readWallet(io: Io, options: Options): Promise<NewWallet | undefined> {
  const { mnemonicFile, deriveMnemonic, keepMnemonic } = options
  if ([mnemonicFile, deriveMnemonic, keepMnemonic].filter((one) => one !== undefined).length > 1)
    throw new UsageError(
      '--mnemonic-file, --derive-mnemonic and --keep-mnemonic exclude each other',
    )
  if (mnemonicFile !== undefined) return { words: await readTextInput(io, mnemonicFile, WORDS) }
  return deriveMnemonic ? 'derive' : keepMnemonic ? 'keep' : undefined
}
