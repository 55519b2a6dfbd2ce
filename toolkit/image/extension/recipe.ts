/** `recipe.json`: what an extension disk was built from, and its dm-verity parameters. @module */

import { z } from 'zod'
import { quote } from '../../../policy/findings.ts'
import { readJsonDocument } from '../../../sdk/node/documents.ts'
import { formatVerity } from './disk.ts'
import { invalidInput } from './tree.ts'

const Sha256 = z.string().regex(/^[0-9a-f]{64}$/)
const Recipe = z.object({
  format: z.literal(1),
  version: z.string(),
  /** `helper`, `coco`, `node`, `add:PATH` for each added file, and `coco:PATH` for each copy from `coco`. */
  inputs: z.record(z.string(), Sha256),
  /** It affects only the drop-in. */
  kata_config: Sha256,
  /** The firmware that the drop-in names, if it names one. */
  firmware: Sha256.optional(),
  verity: z.object({
    root_hash: Sha256,
    salt: Sha256,
    data_blocks: z.number().int().positive(),
    data_block_size: z.number().int().positive(),
    hash_block_size: z.number().int().positive(),
  }),
  kernel_params: z.array(z.string()),
})

export type Recipe = z.infer<typeof Recipe>

/** @throws EigenxError CONFIG_INVALID */
export function parseRecipe(text: string, name: string): Recipe {
  const { data, problem } = readJsonDocument(Recipe, text)
  if (data !== undefined) return data
  throw invalidInput(`${name} is not a recipe.json of "image extension", format 1: ${problem}`)
}

/** @returns The first difference that affects the disk or the firmware. */
export function compareRecipes(ours: Recipe, theirs: Recipe): string | undefined {
  if (ours.version !== theirs.version)
    return `the version of eigenx-tee differs: ${ours.version} here, ${quote(theirs.version)} expected`
  for (const name of Object.keys({ ...ours.inputs, ...theirs.inputs })) {
    const [here = 'none', expected = 'none'] = [ours.inputs[name], theirs.inputs[name]]
    if (here !== expected)
      return `the input ${quote(name)} differs: ${here} here, ${expected} expected`
  }
  if (formatVerity(ours.verity) !== formatVerity(theirs.verity))
    return 'the inputs are the same, but the expected disk was not built from them'
  if (ours.firmware !== theirs.firmware)
    return `the firmware differs: ${ours.firmware ?? 'none'} here, ${theirs.firmware ?? 'none'} expected`
  if (ours.kernel_params.join(' ') !== theirs.kernel_params.join(' '))
    return 'the required kernel parameters differ'
  return undefined
}
