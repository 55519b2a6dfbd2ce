/** Findings as an app's users read them: without the remedies that only its owner can apply. Pure. @module */
import type { FINDING_TEXTS } from '../../policy/finding-texts.ts'
import { originOf } from '../../policy/findings.ts'
import type { Finding } from '../../policy/types.ts'

type Texts = typeof FINDING_TEXTS

const blankVolume = (): string => 'The host can start the app on an empty volume.'

const USER_TEXTS: { [Kind in keyof Texts]?: Texts[Kind]['message'] } = {
  BLANK_VOLUME: blankVolume,
  'BLANK_VOLUME:served': blankVolume,
  RULES_SUPERSEDED: (title, gap) => `The rules are ${title}. ${gap}`,
  RULES_UNKNOWN: (hash) =>
    `This version does not know the rules (SHA-256 ${hash}…). A newer eigenx-tee may know them.`,
  RULES_WITHDRAWN: (title, reason) => `The rules are ${title}, which were withdrawn. ${reason}`,
}

export function rewordForUsers(found: Finding): Finding {
  const origin = originOf(found)
  const text = origin && USER_TEXTS[origin.kind]
  return text ? { ...found, message: Reflect.apply(text, undefined, origin.values) } : found
}
