/**
 * Key generations: an app has one independent key for each number from 0 to 2^32 - 1. Generation 0
 * is the key that eigenx-kms-go derives.
 * @module
 */
export const MAX_GENERATION = 0xffffffff
/** How many generations one pod can hold. */
export const MAX_GENERATIONS = 4
/** What a pod holds if its release lists none. */
export const DEFAULT_GENERATIONS: readonly number[] = [0]
/** In `features` of an operator's `/v2/info`. */
export const GENERATIONS_FEATURE = 'key-generations'

export const isGeneration = (value: unknown): value is number =>
  typeof value === 'number' && Number.isInteger(value) && value >= 0 && value <= MAX_GENERATION

/** One to four distinct generations. The first is the active one. */
export const isGenerationList = (value: unknown): value is readonly number[] =>
  Array.isArray(value) &&
  value.length >= 1 &&
  value.length <= MAX_GENERATIONS &&
  value.every(isGeneration) &&
  new Set(value).size === value.length

export const activeGeneration = (list: readonly number[] | undefined): number => list?.[0] ?? 0
