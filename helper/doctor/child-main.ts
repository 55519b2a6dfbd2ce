/** The program that `child.ts` starts. @module */
import { deserialize } from 'node:v8'
import type { VerifierRequest } from './child.ts'
import { diagnoseEvidence } from './evidence.ts'

/** Serialized, in base64. The parent writes it before this program's text. */
declare const REQUEST: string

const request: VerifierRequest = deserialize(Buffer.from(REQUEST, 'base64'))
process.stdout.write(JSON.stringify(diagnoseEvidence(...request)))
