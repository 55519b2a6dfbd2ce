/** The section `[backup]` of `operator.toml`. @module */

import * as z from 'zod'
import { count } from '../../certs/evidence/appraisal.ts'
import {
  cleanRecipient,
  describeWrongRecipient,
  isX25519Recipient,
} from '../../sdk/node/age-recipient.ts'
import { path } from './fields.ts'

const recipient = z
  .string()
  .overwrite(cleanRecipient)
  .refine(isX25519Recipient, {
    error: ({ input }) =>
      `expected an X25519 age recipient (age1…)${describeWrongRecipient(String(input))}`,
  })

export const backupSection = z.strictObject({
  path,
  recipients: z.array(recipient).min(1).max(16),
  keepEpochs: count(2, 1000).default(64),
})
