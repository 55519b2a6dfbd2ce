/** `recipe.json`: what a podVM was built from, and its PCRs. @module */
import { z } from 'zod'
import { quote } from '../../../policy/findings.ts'
import { configInvalid } from '../../../sdk/errors.ts'
import { readJsonDocument } from '../../../sdk/node/documents.ts'

const Digest = z.string().regex(/^[0-9a-f]{64,96}$/)
const PodVmRecipe = z.object({
  format: z.literal(1),
  version: z.string(),
  cloud: z.string(),
  /** SHA-256 of `base` as a raw disk, of each program, and of each `library:NAME`. */
  inputs: z.record(z.string(), Digest),
  root_hash: Digest,
  cmdline: z.string(),
  pcrs: z.record(z.string(), Digest),
})

export type PodVmRecipe = z.infer<typeof PodVmRecipe>

/** @throws EigenxError CONFIG_INVALID */
export function parsePodVmRecipe(text: string, name: string): PodVmRecipe {
  const { data, problem } = readJsonDocument(PodVmRecipe, text)
  if (data !== undefined) return data
  throw configInvalid(
    'podvm',
    `${name} is not a recipe.json of "image podvm", format 1: ${problem}`,
  )
}

/** @returns The first difference. Inputs come before results. */
export function comparePodVmRecipes(ours: PodVmRecipe, theirs: PodVmRecipe): string | undefined {
  const [here, expected] = [fieldsOf(ours), fieldsOf(theirs)]
  const name = [...here.keys(), ...expected.keys()].find(
    (one) => here.get(one) !== expected.get(one),
  )
  return (
    name &&
    `${name} differs: ${here.get(name) ?? 'none'} here, ${expected.get(name) ?? 'none'} expected`
  )
}

function fieldsOf(recipe: PodVmRecipe): Map<string, string> {
  const each = (kind: string, values: Record<string, string>): [string, string][] =>
    Object.entries(values).map(([name, value]) => [`the ${kind} ${quote(name)}`, value])
  return new Map([
    ['the version of eigenx-tee', recipe.version],
    ['the cloud', recipe.cloud],
    ...each('input', recipe.inputs),
    ['the root hash', recipe.root_hash],
    ['the command line', recipe.cmdline],
    ...each('register', recipe.pcrs),
  ])
}
