/** `kms backup`, `restore`, `recover` and `import`. @module */
import type { Command } from '@commander-js/extra-typings'
import { help } from '../../../sdk/node/commands.ts'
import { CONFIG, show } from './shared.ts'

const PASSPHRASE_FILE = [
  '--passphrase-file <file>',
  'passphrase on the first line, mode 600',
] as const
const KEY_FILE = ['--key-file <file>', 'key of 64 hex digits, mode 600'] as const

const IDENTITY_FILE = [
  '--identity-file <file>',
  'age identity for automatic backups, mode 600',
] as const

const handlers = () => import('../membership-actions.ts')

export function addCustodyCommands(kms: Command): void {
  kms
    .command('backup')
    .description('write an encrypted backup of a stopped operator')
    .requiredOption(...CONFIG)
    .requiredOption('--out <file>', 'backup file')
    .option(...PASSPHRASE_FILE)
    .option(...KEY_FILE)
    .option('--custodians <n>', 'split a fresh key into this many parts, written beside the backup')
    .option('--threshold <n>', 'number of parts needed to restore')
    .addHelpText(
      'after',
      help(
        'Give one of --passphrase-file, --key-file, or --custodians with --threshold. Stop the operator first. No file is overwritten. A backup goes stale with the next reshare: use [backup] in operator.toml to back up every epoch of a running operator.',
        '$ eigenx-tee kms backup --config operator.toml --out operator.backup --passphrase-file passphrase.txt',
        '$ eigenx-tee kms backup --config operator.toml --out operator.backup --custodians 5 --threshold 3',
      ),
    )
    .action(async (options) => show((await handlers()).backup(options)))

  kms
    .command('restore')
    .description('restore a backup into an empty store')
    .requiredOption(...CONFIG)
    .requiredOption('--from <file>', 'backup file, or a folder of automatic backups')
    .option(...IDENTITY_FILE)
    .option(...PASSPHRASE_FILE)
    .option(...KEY_FILE)
    .option('--part-file <file...>', 'custodians’ parts')
    .option('--require-verified', 'exit code 1 also if the chain cannot be read')
    .addHelpText(
      'after',
      help(
        'The configuration must name the backup’s operator and set, and a new store. Each share is checked against its certified output. Exit code 1 if the backup lacks the latest epoch and too few peers hold it: see "kms recover". Exit code 1 also if the operator must replay the EpochLog, and the RPC providers have pruned its start.',
        '$ eigenx-tee kms restore --config operator.toml --from operator.backup --passphrase-file passphrase.txt',
        '$ eigenx-tee kms restore --config operator.toml --from operator.backup --part-file a.part b.part c.part',
      ),
    )
    .action(async (options) => show((await handlers()).restore(options)))

  kms
    .command('recover')
    .description('recover the master key from backups, after too many shares were lost')
    .requiredOption(...CONFIG)
    .requiredOption('--from <path...>', 'backup files, or folders of automatic backups')
    .option(...IDENTITY_FILE)
    .option(...PASSPHRASE_FILE)
    .option(...KEY_FILE)
    .option('--part-file <file...>', 'custodians’ parts')
    .option('--epoch <n>', 'offer only this epoch')
    .option('--force', 'request recovery even if enough peers report a share', false)
    .addHelpText(
      'after',
      help(
        'Stop the operator, run this with its own backups, and start it. The store may be empty or in use. Once a threshold of members have done so, they reshare the same master key from their newest common epoch. Exit code 0 means that the request is stored; "kms doctor" reports when the key is back.',
        '$ eigenx-tee kms recover --config operator.toml --from backups --identity-file identity.txt',
      ),
    )
    .action(async (options) => show((await import('../restore-actions.ts')).recover(options)))

  kms
    .command('import')
    .description('import a key share from eigenx-kms-go or from "delegation split"')
    .argument(
      '<file>',
      'the share exported for this operator address, or the output of "delegation split"; mode 600',
    )
    .requiredOption(...CONFIG)
    .addHelpText(
      'after',
      help(
        'Every operator of the old set imports its own export under its own address; then all start. The printed version and master public key must match everywhere. The first epoch reshares the key: destroy the old stores once it is active.',
        'For "delegation split", one operator at a time: run once with the tenant in operator.toml, stop, import, start.',
        '$ eigenx-tee kms import export.json --config operator.toml',
      ),
    )
    .action(async (file, { config }) => show((await handlers()).importFile(file, config)))
}
