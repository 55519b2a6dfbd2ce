/** The key generations that a release pins, and those that a pod's eigenx.toml lists. @module */
import { DEFAULT_GENERATIONS, isGenerationList } from '../../sdk/crypto/generation.ts'
import type { Initdata } from '../types.ts'
import { readHelperConfig } from './helper-config.ts'

export const GENERATIONS_PIN = 'EIGENX_TEE_KEY_GENERATIONS'

/** @returns `undefined` if the text is not a valid list. */
export function parseGenerationsPin(text: string): readonly number[] | undefined {
  const list = text.split(',').map((item) => (/^\s*(0|[1-9]\d{0,9})\s*$/.test(item) ? +item : -1))
  return isGenerationList(list) ? list : undefined
}

/** @returns `undefined` without the pin. `releaseDemand` refuses a malformed one. */
export function pinnedGenerations(
  publicEnv: Readonly<Record<string, string>>,
): readonly number[] | undefined {
  const text = publicEnv[GENERATIONS_PIN]
  return text === undefined ? undefined : parseGenerationsPin(text)
}

/**
 * Reads only `key_generations`. A pod without a readable eigenx.toml, such as one with another
 * helper, lists generation 0.
 * @returns An empty list, which no release pins, if the value is invalid.
 */
export function listedGenerations({ data }: Pick<Initdata, 'data'>): readonly number[] {
  const { key_generations: list = DEFAULT_GENERATIONS } = readHelperConfig({ ...data })
  return isGenerationList(list) ? list : []
}
