/** `image`. @module */
import type { Command } from '@commander-js/extra-typings'
import { help } from '../../../sdk/node/commands.ts'
import { printable } from '../../../sdk/node/printable.ts'
import type { Context } from './context.ts'

export function addImageCommands(program: Command, { io, exit }: Context): void {
  const image = program
    .command('image')
    .description('modify and check the root file system of a guest image')

  image
    .command('add-helper')
    .description('install the helper into a guest image as a systemd service')
    .argument('<rootfs>', 'folder with the image’s root file system')
    .option('--node <file>', 'Node.js binary for the guest, if the image has none')
    .addHelpText(
      'after',
      help(
        'Repack the image afterwards. Its launch measurement changes: see "eigenx-tee measure".',
        '$ eigenx-tee image add-helper ./rootfs --node ./node-v26/bin/node',
      ),
    )
    .action(async (rootfs, { node }) => {
      const added = await (await import('../add-helper.ts')).addHelper(rootfs, node)
      for (const { path, bytes } of Object.values(added))
        io.out(`${path}  ${(bytes / 1e6).toFixed(1)} MB`)
    })

  image
    .command('check')
    .description('check that an image denies everything until valid initdata is applied')
    .argument('<rootfs>', 'folder or tar archive with the image’s root file system')
    .addHelpText(
      'after',
      help(
        'Exit code 0: operators may list its measurement with enforces_initdata = true. That also depends on the kernel command line, which is not in the image: see docs/how-to/build-a-guest-image.md.',
        '$ eigenx-tee image check ./rootfs',
      ),
    )
    .action(async (rootfs) => {
      const findings = await (await import('../check-image.ts')).checkImage(rootfs)
      for (const { code, path, message } of findings)
        io.out(`${code}  ${printable(path)}\n  ${printable(message)}`)
      if (findings.length > 0) exit(1)
      else io.out('Nothing runs in this image before valid initdata is applied.')
    })
}
