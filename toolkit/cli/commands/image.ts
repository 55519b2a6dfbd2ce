/** `image`. @module */
import { type Command, Option } from '@commander-js/extra-typings'
import { help } from '../../../sdk/node/commands.ts'
import { CLOUD_NAMES } from '../../image/podvm/clouds.ts'
import type { Context } from './context.ts'

const ANCHORS = ['host_data', 'mr_config_id', 'pcr8'] as const

export function addImageCommands(program: Command, { io, exit }: Context): void {
  const image = program.command('image').description('build, modify and check guest images')

  image
    .command('extension')
    .description('build a reproducible disk with the helper, which Kata boots beside its own image')
    .requiredOption(
      '--coco <source>',
      'the coco-extension container image: a folder, a tar archive, or docker://REFERENCE',
    )
    .requiredOption('--node <file>', 'Node.js binary for the guest')
    .requiredOption('--kata-config <file>', 'Kata’s configuration for the RuntimeClass')
    .requiredOption('--out <folder>', 'for eigenx-coco.img, 50-eigenx.toml and recipe.json')
    .option(
      '--add <path=file>',
      'add a file to the disk, such as dmsetup or a library for Node.js; repeatable',
      (pair: string, earlier: string[] = []) => [...earlier, pair],
    )
    .option('--firmware <file>', 'SEV-SNP: the output of "image firmware", for the drop-in to name')
    .option('--allow-acpi', 'keep ACPI hot plug; the host can then run its own code in the guest')
    .option('--install-path <file>', 'the disk’s path on the nodes; by default its path here')
    .option('--expect <recipe>', 'fail unless the disk is the one of this recipe.json')
    .option(
      '--kata-version <version>',
      'SEV-SNP: also compute the measurements, from the kernel and base image that --kata-config names',
    )
    .option('--vcpus <n...>', 'vCPU counts to measure (default: 1 2 3 5 9)')
    .option('--features <bits>', 'SEV_FEATURES of the guest (default: 0x1); 0x21 with DebugSwap')
    .option('--runtime-class <name>', 'the guest’s RuntimeClass (default: as kata-deploy names it)')
    .option(
      '--preflight <image>',
      'write a Helm chart that confirms the measurements on your hardware, with this BusyBox image',
    )
    .addHelpText(
      'after',
      help(
        'The same inputs give the same disk on any machine. Needs neither root nor Docker.',
        '$ eigenx-tee image extension --coco coco.tar --node node-v24/bin/node --add eigenx/bin/dmsetup=dmsetup --firmware eigenx-snp.fd --kata-config configuration-qemu-snp-runtime-rs.toml --out guest/',
      ),
    )
    .action(async (options) =>
      exit(await (await import('../../image/extension/run.ts')).buildExtension(io, options)),
    )

  image
    .command('podvm')
    .description('build a reproducible, hardened podVM for peer pods from the published one')
    .argument(
      '<base>',
      'the Cloud API Adaptor’s podVM image for amd64, as qcow2 or raw, or a tar archive of it; it stays unchanged',
    )
    .addOption(
      new Option('--cloud <cloud>', 'where the podVM runs')
        .choices(CLOUD_NAMES)
        .makeOptionMandatory(),
    )
    .requiredOption('--node <file>', 'Node.js binary for the guest')
    .option(
      '--attestation-agent <file>',
      'the Attestation Agent with the cloud’s attester, or its .tar.xz; only Azure needs one',
    )
    .addOption(
      new Option(
        '--processor <name>',
        'selects the instance types and the hardware policy; Milan by default, but choose Genoa on Azure',
      ).choices(['Milan', 'Genoa'] as const),
    )
    .requiredOption(
      '--out <folder>',
      'for podvm.raw, measurements.toml, values.yaml and recipe.json',
    )
    .option(
      '--library <file>',
      'a library that Node.js needs, such as libstdc++.so.6; repeatable',
      (file: string, earlier: string[] = []) => [...earlier, file],
    )
    .option('--nitro-tpm-attest <file>', 'AWS: this program of NitroTPM-Tools')
    .option(
      '--preflight <image>',
      'write a Helm chart that confirms the PCRs in your cloud, with this BusyBox image',
    )
    .option('--expect <recipe>', 'fail unless the podVM is the one of this recipe.json')
    .addHelpText(
      'after',
      help(
        'The same inputs give the same disk on any machine. Needs neither root nor Docker. You trust the base image’s kernel and programs. See docs/reference/podvm.md.',
        '$ eigenx-tee image podvm podvm.tar.xz --cloud azure --processor Genoa --node node-v24/bin/node --library libstdc++.so.6 --attestation-agent attestation-agent.tar.xz --out guest/',
      ),
    )
    .action(async (base, options) =>
      exit(await (await import('../../image/podvm/run.ts')).runImagePodVm(io, base, options)),
    )

  image
    .command('firmware')
    .description('build the reproducible SEV-SNP firmware, which starts only the measured kernel')
    .requiredOption('--out <folder>', 'for eigenx-snp.fd')
    .option('--source <file>', 'Debian’s edk2_2025.02.orig.tar.xz; by default it is downloaded')
    .addHelpText(
      'after',
      help(
        'Needs the compilers of Debian 12 for amd64, but not root. Exit code 0: the result is the released firmware, byte for byte. See docs/how-to/your-own-hosts.md#build-the-firmware.',
        '$ eigenx-tee image firmware --out guest/',
      ),
    )
    .action(async (options) =>
      exit(await (await import('../firmware.ts')).buildFirmware(io, options)),
    )

  image
    .command('add-helper')
    .description('install the helper into a Kata or podVM image, and harden the image')
    .argument('<rootfs>', 'folder with the image’s root file system')
    .option('--node <file>', 'Node.js binary for the guest, if the image has none')
    .addOption(
      new Option(
        '--anchor <anchor>',
        'podVM: the initdata anchor to enforce; by default the one that the image is set up for, pcr8 in a stock image',
      ).choices([...ANCHORS, 'none'] as const),
    )
    .option(
      '--nitro-tpm-attest <file>',
      'podVM on AWS: install this program, and anchor the initdata in the NitroTPM',
    )
    .addHelpText(
      'after',
      help(
        'Repack the image afterwards. Its launch measurement changes: see "eigenx-tee measure".',
        '$ eigenx-tee image add-helper ./rootfs --node ./node-v26/bin/node',
      ),
    )
    .action(async (rootfs, options) =>
      exit(await (await import('../add-helper.ts')).addHelper(io, rootfs, options)),
    )

  image
    .command('check')
    .description('check that an image, or a kernel command line, enforces initdata')
    .argument('[rootfs]', 'folder or tar archive with the image’s root file system')
    .addOption(
      new Option('--anchor <anchor>', 'fail unless this anchor is enforced').choices([
        ...ANCHORS,
        'nitro_tpm',
      ] as const),
    )
    .option('--extension <rootfs>', 'Kata: folder or tar archive of the CoCo extension disk')
    .addOption(
      new Option(
        '--cmdline <file>',
        'the kernel command line of a podVM or, without <rootfs>, of a guest from "image extension"',
      ).conflicts('extension'),
    )
    .option('--recipe <file>', 'with --cmdline: recipe.json of your own build')
    .option('--kata-config <file>', 'with --cmdline: your own copy of Kata’s configuration')
    .option(
      '--firmware <file>',
      'with --cmdline: the guest’s firmware, to check whether it is hardened',
    )
    .addHelpText(
      'after',
      help(
        'Exit code 0: operators may list its measurement with enforces_initdata = true for the anchors shown as enforced. That also depends on the kernel command line, which is not in the image: see docs/how-to/custom-guests.md.',
        '$ eigenx-tee image check ./rootfs --anchor host_data',
      ),
    )
    .action(async (rootfs, options, command) => {
      const { cmdline, recipe, kataConfig, firmware } = options
      if (rootfs === undefined && cmdline !== undefined && options.anchor === undefined)
        return exit(
          (await import('../../image/extension/run.ts')).runCmdlineCheck(io, cmdline, options),
        )
      if (rootfs === undefined || (recipe ?? kataConfig ?? firmware) !== undefined)
        return command.error(
          'error: pass either <rootfs>, or --cmdline, --recipe and --kata-config',
        )
      exit(await (await import('../check-image.ts')).runImageCheck(io, rootfs, options))
    })
}
