/** `delegation`. @module */
import type { Command } from '@commander-js/extra-typings'
import type { Address } from '../../../sdk/chain/types.ts'
import { help } from '../../../sdk/node/commands.ts'
import { addServeCommand, TENANT } from '../../manager/command.ts'
import { addressArgument } from './address.ts'
import type { Context } from './context.ts'
import { RPC_URL } from './release-options.ts'
import { FROM, KEY_FILE, WEB3SIGNER, WEB3SIGNER_KEY } from './signer-options.ts'

const RPC = [
  '--rpc <url...>',
  'RPC providers of the tenant’s chain; a majority must agree',
] as const

const handlers = () => import('../delegation.ts')

export function addDelegationCommands(program: Command, { io, exit }: Context): void {
  const delegation = program
    .command('delegation')
    .description('threshold ECIES decryption for a tenant, such as a Nox deployment')
  const command = (name: string, description: string) =>
    delegation
      .command(name)
      .description(description)
      .argument(
        '<folder>',
        'release folder of the delegation manager, which names the operator set',
      )
      .argument('<platform>', TENANT)
      .option(...RPC_URL)

  addServeCommand(delegation, io)

  command('split', 'split an existing private key among the operators')
    .requiredOption('--out <file>', 'input for "kms import", one file for all operators')
    .option(
      '--operator <address>',
      'a recipient, in place of the master key’s committee; repeatable',
      (text, earlier: Address[] = []) => [...earlier, addressArgument('--operator')(text)],
    )
    .addHelpText(
      'after',
      help(
        'Reads the key (64 hex digits) from standard input. Run it on the machine that holds the key. The shares go to the certified committee of the master key, or to at least four operators that you name, and each is encrypted to its operator. The command prints them: two thirds of them can rebuild the key from the file. Operators must be running with the tenant in operator.toml. Any surviving copy of the key decrypts all data forever; resharing does not change that.',
        '$ eigenx-tee delegation split release/ 421614:0x… --out split.json < ecc_key',
      ),
    )
    .action(async (folder, platform, options) =>
      exit(
        await (await import('../delegation-split.ts')).split(io, { folder, platform, ...options }),
      ),
    )

  command('publish', 'set the operators’ public key in the tenant’s contract, as its owner')
    .requiredOption(...RPC)
    .option(...KEY_FILE)
    .option(...WEB3SIGNER)
    .option(...WEB3SIGNER_KEY)
    .option(...FROM)
    .addHelpText(
      'after',
      help(
        'The key comes from the certified EpochLog. If the contract already has another key, nothing is sent, because existing data is encrypted to it. Import that key instead.',
        '$ eigenx-tee delegation publish release/ 421614:0x… --rpc https://… --key-file owner.key',
        '$ eigenx-tee delegation publish release/ 421614:0x… --rpc https://… --from 0x… > batch.json',
      ),
    )
    .action(async (folder, platform, options) =>
      exit(await (await handlers()).publish(io, { folder, platform, ...options })),
    )

  command('check', 'check that contract, EpochLog and operators agree on a tenant’s key')
    .requiredOption(...RPC)
    .addHelpText(
      'after',
      help(
        'Exit code 1 if decryption would fail: another key in the contract, no gateway, too few operators, or a manager whose app is not started or whose eigenx.toml cannot serve. It does not contact the manager’s pod.',
        '$ eigenx-tee delegation check release/ 421614:0x… --rpc https://… https://…',
      ),
    )
    .action(async (folder, platform, options) =>
      exit(await (await handlers()).check(io, { folder, platform, ...options })),
    )
}
