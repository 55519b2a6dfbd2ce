/** `measure`. @module */
import { type Command, Option } from '@commander-js/extra-typings'
import { help } from '../../../sdk/node/commands.ts'
import type { Context } from './context.ts'

const handlers = () => import('../measure.ts')

export function addMeasureCommands(program: Command, { io, exit }: Context): void {
  const measure = program
    .command('measure')
    .description('compute the launch measurement of a guest image')
  const command = (name: string, description: string) =>
    measure
      .command(name)
      .description(description)
      .requiredOption('--firmware <file>', 'OVMF image')
      .option('--kernel <file>', 'kernel, for direct boot')
      .option('--initrd <file>', 'initrd')
      .option(
        '--cmdline <text>',
        'kernel command line as the hypervisor passes it: the text, not a file',
      )
      .option(
        '--recipe <file>',
        'first check --cmdline, as "image check --cmdline" does; required for hardened_boot = true',
      )
      .option('--kata-config <file>', 'with --recipe: your own copy of Kata’s configuration')

  command('snp', 'MEASUREMENT of an AMD SEV-SNP guest')
    .requiredOption('--vcpus <n...>', 'vCPU counts; each has its own measurement')
    .option('--cpu <name>', 'QEMU CPU model, or its signature (0x800f12)', 'EPYC-v4')
    .option('--features <bits>', 'SEV_FEATURES of the guest; 0x21 if KVM adds DebugSwap', '0x1')
    .addOption(
      new Option('--hypervisor <name>', 'VMM that launches the guest')
        .choices(['qemu', 'ec2', 'gce'] as const)
        .default('qemu' as const),
    )
    .addHelpText(
      'after',
      help(
        '$ eigenx-tee measure snp --firmware OVMF.fd --kernel vmlinuz --cmdline "$(cat cmdline)" --vcpus 1 2 4',
      ),
    )
    .action(async (options) => exit(await (await handlers()).measureSnp(io, options)))

  command('tdx', 'MRTD, RTMR1 and RTMR2 of an Intel TDX guest')
    .option(
      '--rtmr0 <hex>',
      'RTMR0 of a boot whose ACPI tables you have reviewed; it is copied into the entry',
    )
    .option(
      '--initrd-last',
      'for firmware before edk2-stable202508, which puts initrd=initrd at the end of the line',
    )
    .addHelpText(
      'after',
      help(
        'For QEMU 10.1 and newer. RTMR0 depends on machine-specific tables: take it from a recorded event log.',
        '$ eigenx-tee measure tdx --firmware OVMF.fd --kernel vmlinuz --initrd initrd.img --cmdline "$(cat cmdline)"',
      ),
    )
    .action(async (options) => exit(await (await handlers()).measureTdx(io, options)))
}
