/** Input and output of `release rotate`. @module */
import { printable } from '../../sdk/node/printable.ts'
import type { ChainOptions } from '../chain/app-chain.ts'
import { type Io, readTextInput, UsageError } from '../io.ts'
import { MOVE_GUIDE } from '../release/env/new-network.ts'
import { rotateKey } from '../release/env/rotate.ts'
import type { NewWallet, SecretsFiles } from '../secrets/edit.ts'

const WORDS = { field: 'a mnemonic', maxBytes: 4096 }

type Options = SecretsFiles &
  ChainOptions & {
    to?: number
    network?: string
    mnemonicFile?: string
    deriveMnemonic?: boolean
    keepMnemonic?: boolean
    json: boolean
  }

export async function rotate(io: Io, options: Options): Promise<void> {
  const wallet = await readWallet(io, options)
  // The words have ended standard input, so no answer can follow.
  const ended = io.ask && options.mnemonicFile === '-' && { ask: async () => undefined }
  const { ignoredFile, ...rotation } = await rotateKey({ ...io, ...ended }, { ...options, wallet })
  if (options.json) return io.out(JSON.stringify(rotation, null, 2))
  const { generations, exposed, volume, network } = rotation
  if (network !== undefined)
    io.out(
      `The app MOVES to the network of ${printable(network.file)}, with the master public key ${network.masterPublicKey.slice(0, 16)}….`,
    )
  io.out(`${printable(options.config)}: key_generations = [${generations.join(', ')}]`)
  const advice = ignoredFile ? '' : '. Replace each at its source, then run "secrets set"'
  if (exposed.length > 0) io.out(`The old key still opens these secrets on chain${advice}:`)
  for (const name of exposed) io.out(`  ${printable(name)}`)
  if (network !== undefined) return printMove(io, volume)
  if (volume !== undefined)
    io.out(
      `The old key still opens the disks of the volume ${volume}. Keep its generation listed until you have restored a dump into a new volume.`,
    )
  io.out(
    ignoredFile
      ? `The app has NOT moved to the network of ${printable(ignoredFile)}. If the present master key has leaked, stop here: that key also opens the new generation.`
      : 'Next: "eigenx-tee deploy --change-wallet", which also replaces the pods that hold the old key.',
  )
}

function printMove(io: Io, volume: string | undefined): void {
  io.out('New pods get none of the old keys. Move the funds and dump the data BEFORE you deploy.')
  if (volume !== undefined)
    io.out(`The disks of the volume ${volume} will not open, so the volume needs a new claim.`)
  const flag = volume === undefined ? '' : ` --remove-volume ${volume}`
  io.out(`Next: "eigenx-tee deploy --change-wallet${flag}". See ${MOVE_GUIDE}.`)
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
