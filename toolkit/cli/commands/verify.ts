/** `verify`. @module */

import { type Command, Option } from '@commander-js/extra-typings'
import { help, JSON_OPTION } from '../../../sdk/node/commands.ts'
import { between, type Context } from './context.ts'
import { addCloudRoots, CLOUD_ROOTS_OPTIONS } from './roots.ts'

export function addVerifyCommand(program: Command, { io, exit }: Context): void {
  const command = program
    .command('verify')
    .description('verify evidence, initdata, or an app’s attestation or key proof')
    .argument(
      '<files...>',
      'evidence (JSON, binary, hex or base64), initdata (TOML or base64), or both',
    )
    .option('--certificate <file...>', 'certificates of a binary report (DER or PEM)')
    .option('--report-data <hex>', 'require these 64 bytes of REPORT_DATA')
    .option('--vmpl <level>', 'required VMPL, 0 to 3', between('--vmpl', 'a number', 0, 3), 0)
    .option('--at <date>', 'verify as of this ISO 8601 date (default: now)')
    .option(
      '--collateral <path...>',
      'DCAP collateral for a TDX quote: JSON bundles, or folders of them',
    )
    .option(
      '--crl <path...>',
      'AMD CRLs for an SNP report (such as vcek-milan.crl), or folders of them',
    )
    .addOption(
      new Option(
        '--config <file>',
        'appraise evidence or request files as an operator with this operator.toml would',
      ).conflicts([
        'certificate',
        'explain',
        'vmpl',
        'reportData',
        'collateral',
        'crl',
        'eventLog',
        'snpRoots',
        'tdxRoots',
        ...CLOUD_ROOTS_OPTIONS,
        'app',
        'network',
        'masterPublicKey',
        'generation',
      ]),
    )
    .option('--app <id>', 'the app that must have made an attestation or a key proof')
    .option('--network <file>', 'network file with the master public key of the app’s operators')
    .addOption(
      new Option('--master-public-key <hex>', 'that key itself, 192 hex digits').conflicts(
        'network',
      ),
    )
    .option(
      '--generation <n>',
      'the app’s key generation that you trust (default: 0)',
      between('--generation', 'a number', 0, 2 ** 32 - 1),
    )
    .option('--event-log <file>', 'CC event log (CCEL) that must replay to the quote’s RTMRs')
    .option('--snp-roots <file>', 'trust these roots INSTEAD of AMD’s: for devnets only')
    .option('--tdx-roots <file>', 'trust these roots INSTEAD of Intel’s: for devnets only')
    .option(...JSON_OPTION)
    .addOption(new Option('--eat', 'deprecated').conflicts(['json', 'config', 'app']).hideHelp())
    .option('--explain', 'show each check’s full inputs and the source of its rule', false)
    .addHelpText(
      'after',
      help(
        'Works offline: the roots of AMD, Intel and the clouds are embedded. Evidence and initdata are recognised by content. If you pass initdata, the report must anchor it.',
        'Evidence is the Attestation Agent’s JSON in any of its forms (Azure included), the JSON of a /secrets request, a 1184-byte SNP report with --certificate, or a TDX quote. On Azure, --report-data requires the nonce derived from these bytes.',
        'The JSON of the SDK’s attest() or proveKey() needs --app, and --network or --master-public-key. An attestation is only as fresh as your nonce in its data.',
        'A NitroTPM attestation document is verified alone, or together with its SNP report. It expires after three hours, so older ones need --at.',
        'A TDX quote needs DCAP collateral, in the evidence or from --collateral. An event log must replay to the RTMRs. CRLs in SNP evidence are applied. With --crl, one of the files must be a current CRL for the report’s certificate.',
        'With --config the operator’s reference values, collateral and roots apply. A request (the body of POST /secrets) gets every check that needs no chain; bare evidence is checked for authenticity and an allowed platform. Exit code 1 if any file is refused.',
        '$ eigenx-tee verify evidence.json',
        '$ eigenx-tee verify evidence.json initdata.toml',
        '$ eigenx-tee verify report.bin --certificate vcek.der --certificate ask.pem --at 2026-05-01',
        '$ eigenx-tee verify evidence.json --crl crl/ --explain',
        '$ eigenx-tee verify quote.bin --collateral collateral/ --at 2026-05-01',
        '$ eigenx-tee verify quote.bin --collateral collateral/ --event-log ccel.bin',
        '$ eigenx-tee verify attestation.json --app 0x… --network network.toml',
        '$ eigenx-tee verify document.cbor --at 2026-02-03T10:12:02Z',
        '$ eigenx-tee verify --config operator.toml kept/*.json',
        `$ eigenx-tee verify evidence.json --json | jq '.checks[] | select(.result == "failed")'`,
      ),
    )
    .action(async (files, { config, eat, ...options }) => {
      const input = { files, ...options }
      if (eat) exit(await (await import('../deprecated/eat.ts')).printEat(io, input))
      else if (config === undefined)
        exit(await (await import('../verify.ts')).verifyFiles(io, input))
      else
        exit(await (await import('../verify-config.ts')).verifyAsOperator(io, { ...input, config }))
    })
  addCloudRoots(command)
}
