/**
 * Sealed values with `provider = "eigenx"`. The CDH of our guests has no such provider, so with guarded
 * start the guard supplies the secret, as it does for `sealed.NAME`.
 * @module
 */
import { makeFinding } from '../../../policy/findings.ts'
import { nameOfPlaceholder, type SecretNamer } from '../../../policy/prepare/marker.ts'
import { readPodPolicy } from '../../../policy/read/policy-data.ts'
import type { Finding, Initdata } from '../../../policy/types.ts'
import { splitVariable } from '../../../policy/variable.ts'
import type { Io } from '../../io.ts'
import { isMnemonicName, MNEMONIC } from '../../secrets/entries.ts'
import { nameInEnvelope, secretForGuard } from '../../secrets/references.ts'
import { OPT_IN } from '../folder/unfilled.ts'
import { readEarlierInitdata } from './output.ts'

type Data = Initdata['data']

export type Envelopes = {
  secretOf: SecretNamer
  /** Call it after the pod is prepared with `secretOf`. */
  review: (data: Data, isGuarded: boolean) => Finding[]
}

/**
 * @param folder - A release folder that the pod has to match. If that leaves its envelopes to a CDH with
 *   the plugin, the pod must too, or it would get no key.
 */
export async function openEnvelopes(io: Io, folder: string | undefined): Promise<Envelopes> {
  const released =
    folder === undefined ? undefined : (await readEarlierInitdata(io, folder)).initdata?.data
  const isLeftToCdh = released !== undefined && listEnvelopes(released).length > 0
  const names = new Set<string | undefined>()
  return {
    secretOf: (value) => {
      names.add(nameInEnvelope(value))
      return (isLeftToCdh ? nameOfPlaceholder : secretForGuard)(value)
    },
    review: (data, isGuarded) => {
      const left = listEnvelopes(data)
      if ([...names, ...left.map(({ name }) => name)].some((name) => isMnemonicName(name ?? ''))) {
        const message = `A sealed value with the provider eigenx names the app’s mnemonic. Only the value sealed.${MNEMONIC} may request the wallet, because a reviewer can read that value.`
        return [makeFinding('refuse', 'SEALED_VALUE_UNKNOWN', 'spec.containers', message)]
      }
      const remedy = isGuarded ? 'write sealed.NAME' : `write ${OPT_IN}`
      const message = `This value has the provider eigenx, so it needs a guest whose CDH has the plugin. For a guest of "image podvm" or "image extension", ${remedy}.`
      return left.map(({ path }) => makeFinding('warn', 'CDH_PLUGIN_NEEDED', path, message))
    },
  }
}

/** The envelopes that the agent policy passes to the CDH. */
const listEnvelopes = (data: Data): { path: string; name: string }[] =>
  (readPodPolicy(data)?.containers ?? []).flatMap((container) =>
    container.env.map(splitVariable).flatMap(([variable, value]) => {
      const name = nameInEnvelope(value)
      return name === undefined ? [] : { path: `${container.name}.env.${variable}`, name }
    }),
  )
