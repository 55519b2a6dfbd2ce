import { expect, test } from 'vitest'
import { reviewCmdlineHardening } from '../../../toolkit/image/extension/hardening.ts'

const OPTIONS = ' 2 panic_on_corruption panic_on_error'
const table = (options: string): string =>
  `"dm-verity,,,ro,0 8000 verity 1 PARTUUID=0a0b0c0d-01 /dev/vda2 4096 4096 1000 0 sha256 ${'ab'.repeat(32)} cd${options}"`
const ROOT = `root=/dev/dm-0 dm-mod.create=${table(OPTIONS)}`
const ACPI = 'initcall_blacklist=acpi_init,erst_init'
const COCO = 'kata.extension.coco.verity_params=root_hash=00'
const DISK = 'eigenx.disk_errors=panic'
const BOTH = `${ROOT} ${ACPI}`

test.each([
  ['both', BOTH, true, true],
  ['nothing', '', false, false],
  ['only the table', ROOT, true, false],
  ['our disk', `${BOTH} ${COCO} ${DISK}`, true, true],
  ['an earlier or stock disk', `${BOTH} ${COCO}`, false, true],
  ['a further disk', `${BOTH} ${COCO} ${DISK} kata.extension.gpu.verity_params`, false, true],
  ['a disk after --', `${BOTH} -- ${COCO}`, false, true],
  ['no options', BOTH.replace(OPTIONS, ''), false, true],
  ['one option', BOTH.replace(OPTIONS, ' 1 panic_on_corruption'), false, true],
  ['a wrong count of options', BOTH.replace(' 2 panic', ' 1 panic'), false, true],
  ['a second device', BOTH.replace(OPTIONS, `${OPTIONS};b,,0,ro,0 8 linear 8:0 0`), false, true],
  ['a first device', BOTH.replace('"dm-v', '"b,,0,ro,0 8 linear 8:0 0;dm-v'), false, true],
  ['a writable table', BOTH.replace(',ro,', ',rw,'), false, true],
  ['no table', `root=/dev/dm-0 ${ACPI}`, false, true],
  ['no root', BOTH.replace('root=/dev/dm-0 ', ''), false, true],
  ['a disk that ignores errors', `${BOTH} ${COCO} ${DISK}s`, false, true],
  ['a longer function', `${BOTH}_x`, true, false],
  ['a later table', `${BOTH} dm_mod.create=${table('')}`, false, true],
  ['a later root', `${BOTH} root=/dev/vda1`, false, true],
  ['a later root in quotes', `${BOTH} "root=/dev/vda1"`, false, false],
  ['arguments of init', `quiet -- ${BOTH}`, false, false],
  ['a quoted --', `"--" ${BOTH}`, false, false],
  ['the value of another parameter', `${ROOT} x="y ${ACPI} z"`, true, false],
  ['an open quote', `x=" ${ACPI}`, false, false],
  ['another function', BOTH.replace('acpi_init', 'acpi-init'), true, false],
  ['one function', BOTH.replace(',erst_init', ''), true, false],
  ['lists that add up', 'initcall-blacklist=erst_init initcall_blacklist="acpi_init"', false, true],
  ['a NUL', `quiet\0 ${BOTH}`, false, false],
  ['an end that the kernel cuts off', `${'x'.repeat(2040)} ${BOTH}`, false, false],
])(
  'detects the hardening of a kernel command line with %s',
  (_, line, stopsOnFailedRead, blocksAcpiBytecode) => {
    expect(reviewCmdlineHardening(line)).toEqual({ stopsOnFailedRead, blocksAcpiBytecode })
  },
)
