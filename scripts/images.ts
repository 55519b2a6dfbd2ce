/** Assembles the folder /app of each target of kms/deploy/Dockerfile, which only copies it. @module */
import { cpSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import manifest from '../package.json' with { type: 'json' }
import { bundleCli, bundleManager, bundleOperator } from './bundle.ts'
import { distinct, libsqlBinary, libsqlPackages, ROOT } from './contents.ts'
import { NOTICES_FILE, noticesOf } from './notices.ts'

const BUNDLERS = { operator: bundleOperator, manager: bundleManager, cli: bundleCli }
export type ImageTarget = keyof typeof BUNDLERS

const NO_KMS_CLIENT = `console.error('kms-client is not in the operator’s image. Install the package eigenx-tee, or build the image with "docker build --target cli -f kms/deploy/Dockerfile ."')
process.exitCode = 1
`

/** Replaces the folder `app`. */
export async function assembleImage(target: ImageTarget, app: string): Promise<void> {
  rmSync(app, { recursive: true, force: true })
  const programs = join(app, 'dist/helper/cli')
  const bundled = await BUNDLERS[target](programs)
  if (target === 'operator') writeFileSync(join(programs, 'kms-client.js'), NO_KMS_CLIENT)
  const installed = target === 'manager' ? [] : [...libsqlPackages(), libsqlBinary()]
  for (const { folder } of installed)
    cpSync(join(ROOT, folder), join(app, folder), { recursive: true, dereference: true })
  const { name, version, license, type } = manifest
  const content = JSON.stringify({ name, version, license, type }, null, 2)
  writeFileSync(join(app, 'package.json'), `${content}\n`)
  cpSync(join(ROOT, 'LICENSE'), join(app, 'LICENSE'))
  rmSync(join(programs, NOTICES_FILE))
  writeFileSync(join(app, NOTICES_FILE), noticesOf(distinct([...bundled.packages, ...installed])))
}
