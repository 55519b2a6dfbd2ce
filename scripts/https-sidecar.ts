/** How the HTTPS sidecar becomes one file, and the record of that file's hashes. @module */
import { createHash } from 'node:crypto'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { BuildOptions, Plugin } from 'esbuild'
import { VERSION } from '../sdk/version.ts'
import { ROOT } from './contents.ts'

export const HTTPS_SIDECAR = 'helper/https'

/** acme-client's deprecated interface, multipart forms, and a terminal's colours. */
const UNUSED =
  /(acme-client\/src\/crypto\/forge|\/form-data\/lib\/form_data|\/supports-color\/index)\.js$/

export const withoutUnusedModules: Plugin = {
  name: 'without unused modules',
  setup: ({ onLoad }) => onLoad({ filter: UNUSED }, () => ({ contents: '' })),
}

/**
 * `inspect` knows the text by its hash, so the text must be all the code that runs. Its `require`
 * therefore loads only Node's own modules, and no file that a pod could mount beside it.
 */
const ONLY_BUILTINS =
  '"use strict";require=(name)=>{const found=process.getBuiltinModule(name);if(found)return found;throw new Error(name+" is not bundled")};'

export const SIDECAR_OPTIONS: BuildOptions = {
  entryPoints: [`${HTTPS_SIDECAR}/main.ts`],
  format: 'cjs',
  banner: { js: ONLY_BUILTINS },
  minify: true,
  lineLimit: 120,
  legalComments: 'none',
  write: false,
}

/** Earlier hashes stay, because apps were released with them. */
export function recordSidecar(program: string): void {
  const sha256 = createHash('sha256').update(program).digest('hex')
  const path = join(ROOT, 'toolkit/built/https-sidecars.json')
  const known: { sha256: string }[] = JSON.parse(readFileSync(path, 'utf8'))
  if (known.some((one) => one.sha256 === sha256)) return
  const text = JSON.stringify([...known, { version: VERSION, sha256 }], null, 2)
  writeFileSync(path, `${text}\n`)
}
