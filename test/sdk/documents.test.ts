import { bech32 } from '@scure/base'
import { describe, expect, it } from 'vitest'
import * as z from 'zod'
import { parseSnpRoots } from '../../certs/amd/anchors.ts'
import { parseWireTdxEvidence } from '../../certs/intel/wire.ts'
import { describeKeystoreProblem } from '../../kms/custody/keystore.ts'
import { refuseDamagedSplitKey } from '../../kms/epoch/import/split-key.ts'
import { describeWrongRecipient, splitRecipients } from '../../sdk/node/age-recipient.ts'
import { readJsonDocument } from '../../sdk/node/documents.ts'
import { parseKataConfig } from '../../toolkit/image/extension/kata-config.ts'
import { parseEarlier } from '../../toolkit/inspect/since.ts'

describe('a refused document', () => {
  const schema = z.strictObject({ version: z.literal(1), keys: z.array(z.string().length(2)) })

  it.each([
    [' \n', 'invalid JSON (it is empty)'],
    ['{"keys": [\n"s3cret",\n]}', 'invalid JSON (line 3, column 1: a trailing comma)'],
    ['{ // s3cret\n}', 'invalid JSON (line 1, column 3: a comment)'],
    ["{'s3cret': 1}", 'invalid JSON (line 1, column 2: a quotation mark other than ")'],
    ['{"keys": ["s3cret', 'invalid JSON (line 1, column 18: the text ends too early)'],
    ['{} s3cret', 'invalid JSON (line 1, column 4: text behind the JSON value)'],
    ['s3cret', 'invalid JSON (line 1, column 1: a syntax error)'],
    ['[]', 'the document is an array, expected object'],
    ['{"version": 2}', 'version is 2, expected 1'],
    ['{"version": "s3cret"}', 'version is a string, expected 1'],
    ['{"version": 1}', 'keys is missing'],
    ['{"version": 1, "key\\u001b": []}', 'key\ufffd is an unknown member'],
    ['{"version": 1, "keys": [12345678]}', 'keys.0 is a number, expected string'],
  ])('%j is described without its values', (text, problem) => {
    expect(readJsonDocument(schema, text)).toEqual({ problem })
  })

  const evidence = (text: string) => parseWireTdxEvidence(Buffer.from(text))
  it.each<[string, () => unknown]>([
    ['unknown member "vm?settings"', () => evidence('{"vm\\nsettings": 1}')],
    ['the key "quote" twice', () => evidence('{"quote": "", "quote": ""}')],
    ['a trailing comma', () => evidence('{"quote": "",}')],
    ['not an integer', () => evidence('{"quote": 1.5}')],
    ['"milan" does not fit', () => parseSnpRoots('{"milan": []}')],
    ['version is 2, expected 1', () => parseEarlier('{"version": 2}', 'old.json')],
    ['chainId is missing', () => refuseDamagedSplitKey('{"shares": {}}')],
    ['(line 2)', () => parseKataConfig('a = 1\nb =')],
  ])('is refused by its reader with %j', (cause, read) => {
    expect(read).toThrow(cause)
  })

  it('names the invalid field of a keystore', () => {
    expect(describeKeystoreProblem('{"Crypto": {"kdf": "argon2"}}')).toContain('Crypto.kdf')
  })
})

describe('an age recipient', () => {
  const [a, b] = [1, 2].map((byte) => bech32.encodeFromBytes('age', Buffer.alloc(32, byte)))

  it.each([
    [`\ufeff\t${a} \r\n`, [a]],
    [`Public key: ${a}`, [a]],
    [`# public key: ${a}\n`, [a]],
    [`# public key: ${b}\n${a}`, [a]],
    [`${a}, ${b}`, [a, b]],
    [`# Alice, laptop\r\n${a}\r\n\r\n${b}\r\n`, [a, b]],
    ['# nobody', ['']],
  ])('is read from %j', (given, recipients) => {
    expect(splitRecipients(given)).toEqual(recipients)
  })

  it.each([
    ['', 'no key'],
    [`age1pq1${'q'.repeat(60)}`, 'post-quantum'],
    [`age1tag1${'q'.repeat(60)}`, 'hardware key'],
    [`age1se1${'q'.repeat(60)}`, 'age plugin'],
    [`${a}`.toUpperCase(), 'upper-case'],
    [`${a}`.slice(0, -1), 'incomplete'],
    [`"${a}"`, 'quotation marks'],
    ['keys/alice.txt', 'file name'],
    ['{"storage":"00"}', 'must not be shared'],
  ])('explains what is wrong with the age recipient %j', (text, found) => {
    expect(describeWrongRecipient(text)).toContain(found)
  })
})
