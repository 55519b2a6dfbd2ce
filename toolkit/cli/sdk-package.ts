/** `sdk`: copies out the SDK's tarball, which the build puts into this package. @module */
import { isAbsolute, join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { VERSION } from '../../sdk/version.ts'
import { type Io, makeOutputFolder, UsageError, writeOutput } from '../io.ts'

const TARBALL = { field: 'the SDK package', maxBytes: 16 * 1024 * 1024 }

export async function writeSdkPackage(io: Io, folder: string): Promise<void> {
  const name = `eigenx-tee-sdk-${VERSION}.tgz`
  const built = fileURLToPath(new URL(`../../${name}`, import.meta.url))
  const bytes = await io.readFile(built, TARBALL).catch(() => {
    throw new UsageError(
      'this copy has no SDK package: in a checkout, run "npm run build" and then "npx --no eigenx-tee sdk"',
    )
  })
  const path = join(folder, name)
  await makeOutputFolder(io, folder)
  await writeOutput(io, path, bytes)
  // npm would parse `vendor/name` as a Git repository.
  io.out(isAbsolute(path) || path.startsWith('../') ? path : `./${path}`)
}
