/** `image`. @module */
import { type Command, Option } from '@commander-js/extra-typings'
import { help } from '../../../sdk/node/commands.ts'
import type { Context } from './context.ts'

const ANCHORS = ['host_data', 'mr_config_id', 'pcr8'] as const

export function addImageCommands(program: Command, { io, exit }: Context): void {
  const image = program
    .command('image')
    .description('modify and check the root file system of a guest image')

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
    .description('check which initdata anchors an image enforces, and that its helper will start')
    .argument('<rootfs>', 'folder or tar archive with the image’s root file system')
    .addOption(
      new Option('--anchor <anchor>', 'fail unless this anchor is enforced').choices([
        ...ANCHORS,
        'nitro_tpm',
      ] as const),
    )
    .option('--extension <rootfs>', 'Kata: folder or tar archive of the CoCo extension disk')
    .addHelpText(
      'after',
      help(
        'Exit code 0: operators may list its measurement with enforces_initdata = true for the anchors shown as enforced. That also depends on the kernel command line, which is not in the image: see docs/how-to/build-a-guest-image.md.',
        '$ eigenx-tee image check ./rootfs --anchor host_data',
      ),
    )
    .action(async (rootfs, options) =>
      exit(await (await import('../check-image.ts')).runImageCheck(io, rootfs, options)),
    )
}
