/** The form of the entries of docs/reference/findings.md, and the remedies that several share. @module */

/** Markdown, by the finding's code. */
export type Entries = Readonly<Record<string, readonly [meaning: string, remedy: string]>>

export const GENERATE = 'Generate the agent policy with `release prepare`, and do not edit it.'
export const NEEDS_PIN =
  'None is needed if the release pins its initdata. Otherwise operators refuse the pod.'
