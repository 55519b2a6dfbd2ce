/** The section `[backup]` of `operator.toml`. @module */
import { bech32 } from '@scure/base'
import * as z from 'zod'
import { count } from '../../certs/evidence/appraisal.ts'
import { path } from './fields.ts'

/** The checksum catches a typing mistake, which would make every backup unreadable. */
function isRecipient(text: string): boolean {
  return /^age1[02-9a-z]{58}$/.test(text) && typeof bech32.decodeUnsafe(text) === 'object'
}

export const backupSection = z.strictObject({
  path,
  recipients: z
    .array(z.string().refine(isRecipient, 'expected an X25519 age recipient (age1…)'))
    .min(1)
    .max(16),
  keepEpochs: count(2, 1000).default(64),
})
