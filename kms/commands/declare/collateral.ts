/** `kms collateral`. @module */
import type { Command } from '@commander-js/extra-typings'
import { help, JSON_OPTION } from '../../../sdk/node/commands.ts'
import { CONFIG, show } from './shared.ts'

const handlers = () => import('../collateral-actions.ts')

export function addCollateralCommands(kms: Command): void {
  const collateral = kms
    .command('collateral')
    .description('manage Intel’s DCAP collateral and AMD’s CRLs and VCEKs')
  const command = (name: string, description: string) =>
    collateral
      .command(name)
      .description(description)
      .requiredOption(...CONFIG)
      .option(...JSON_OPTION)

  command('fetch', 'download, verify and store DCAP collateral and CRLs')
    .option('--fmspc <hex...>', 'further TDX platform FMSPCs, 12 hex digits each')
    .addHelpText(
      'after',
      help(
        'Downloads from the URLs in [collateral] into attestation.tdx.collateral_dir and attestation.crl_dir. Each file is verified up to the embedded roots and replaced atomically; an older or invalid one changes nothing. A running operator loads it at its next poll. Exit code 1 if any download fails.',
        '$ eigenx-tee kms collateral fetch --config operator.toml --fmspc 00806f050000',
      ),
    )
    .action(async (options) => show((await handlers()).fetchCollateral(options)))

  command('import', 'verify and store VCEKs for SEV-SNP hosts that pass none to their guests')
    .argument('<paths...>', 'VCEK certificates (DER or PEM), or folders of them')
    .addHelpText(
      'after',
      help(
        'Works offline. Each certificate is verified up to the embedded AMD roots and stored in attestation.vcek_dir, where a running operator finds it at once. Exit code 1 if any file is refused; the others are still imported.',
        '$ eigenx-tee kms collateral import --config operator.toml vcek.pem',
      ),
    )
    .action(async (paths, options) => show((await handlers()).importCollateral(paths, options)))

  command('list', 'list stored collateral with its dates and numbers')
    .addHelpText(
      'after',
      help(
        'Each file is verified as of now: good, expired, bad (with the error code), or missing although configured.',
        '$ eigenx-tee kms collateral list --config operator.toml',
      ),
    )
    .action(async (options) => show((await handlers()).listCollateral(options)))

  command('check', 'exit code 1 if collateral is missing, invalid, expired or expires soon')
    .option(
      '--days <n>',
      'fail if collateral expires within this many days (default: collateral.warn_days)',
    )
    .addHelpText(
      'after',
      help(
        'For a cron job or a monitor. Reads only local files.',
        '$ eigenx-tee kms collateral check --config operator.toml --days 14',
      ),
    )
    .action(async (options) => show((await handlers()).checkCollateral(options)))
}
