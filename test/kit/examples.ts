/** Runs the programs of docs/examples without installing the SDK. @module */
import { join } from 'node:path'
import { build, type Plugin } from 'esbuild'
import { ROOT } from './child.ts'

export const EXAMPLES: string = join(ROOT, 'docs/examples')

const sdkFromSource: Plugin = {
  name: 'sdk',
  setup: (bundler) =>
    bundler.onResolve({ filter: /^eigenx-tee-sdk/ }, ({ path }) => ({
      path: join(ROOT, `sdk/${path.split('/')[1] ?? 'index'}.ts`),
    })),
}

/** Writes an example with the SDK to the same path in `folder`, which needs a `node_modules`. */
export async function bundleExample(path: string, folder: string): Promise<void> {
  await build({
    entryPoints: [join(EXAMPLES, path)],
    outfile: join(folder, path),
    ...{ bundle: true, format: 'esm', platform: 'node', packages: 'external' },
    plugins: [sdkFromSource],
  })
}
