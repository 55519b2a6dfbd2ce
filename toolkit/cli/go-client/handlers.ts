/** What the commands of `kms-client` do. Scripts parse their standard output, so it is Go's. @module */
import { stat } from 'node:fs/promises'
import { resolve } from 'node:path'
import type { Given } from '../../../kms/compat/flags.ts'
import { parsePrivateKey } from '../../../kms/compat/private-key.ts'
import type { Terminal } from '../../../kms/compat/terminal.ts'
import { readKeyFile } from '../../../kms/custody/key-file.ts'
import { usage } from '../../../kms/errors.ts'
import { bytesToHex, parseHex, toHex, utf8ToBytes } from '../../../sdk/bytes.ts'
import { hashToG1, serializeG1 } from '../../../sdk/crypto/bls.ts'
import { isGeneration, MAX_GENERATION } from '../../../sdk/crypto/generation.ts'
import {
  decryptWithAppKey,
  encryptForApp,
  generationOfEnvelope,
  MAX_IBE_PLAINTEXT_BYTES,
} from '../../../sdk/crypto/ibe.ts'
import { startMcl } from '../../../sdk/crypto/mcl.ts'
import { isEigenxError } from '../../../sdk/errors.ts'
import { readTextFileBounded, writePrivateFile } from '../../../sdk/node/files.ts'
import { systemReason } from '../../io.ts'
import { noteUser, warnUser } from '../../notices.ts'
import { requestAppKey } from './app-key.ts'
import type { CLIENT_COMMANDS } from './flags.ts'
import { type Connection, readOperators } from './operators.ts'

type Options<Name extends keyof typeof CLIENT_COMMANDS> = Given<
  (typeof CLIENT_COMMANDS)[Name]['flags']
> & { 'app-id': string }

const CIPHERTEXT = { field: '--encrypted-data', maxBytes: 2 * (MAX_IBE_PLAINTEXT_BYTES + 4096) }
const OUTPUT_NOTE = 'output file written with mode 0600 (owner read/write only)'

export async function encrypt(
  terminal: Terminal,
  connection: Connection,
  { 'app-id': appId, data, output, generation = 0 }: Options<'encrypt'> & { data: string },
): Promise<void> {
  checkAppId(terminal, appId)
  checkOutput(output)
  if (data === '') throw usage('data to encrypt is required')
  if (!isGeneration(generation)) throw usage(`--generation: at most ${MAX_GENERATION}`)
  // Node has replaced what was not UTF-8 by the time the program runs.
  if (data.includes('\ufffd'))
    throw usage('--data is not valid UTF-8. Encrypt binary data with "eigenx-tee encrypt FILE"')
  terminal.out(`🔐 Encrypting data for app: ${appId}`)
  await startMcl()
  const { masterPublicKey } = await readOperators(terminal, connection)
  const ciphertext = toHex(
    encryptForApp({ masterPublicKey, appId, generation, plaintext: utf8ToBytes(data) }),
  )
  await deliver(terminal, 'Encrypted', ciphertext, output)
}

export async function decrypt(
  terminal: Terminal,
  connection: Connection,
  options: Options<'decrypt'> & { 'encrypted-data': string },
): Promise<void> {
  const { 'app-id': appId, output, threshold = 0 } = options
  checkAppId(terminal, appId)
  checkOutput(output)
  const adminKey = await readAdminKey(terminal, options)
  terminal.out(`🔓 Decrypting data for app: ${appId}`)
  const ciphertext = await readCiphertext(terminal, options['encrypted-data'])
  await startMcl()
  const operators = await readOperators(terminal, connection)
  const appKey = await requestAppKey(operators, { appId, threshold, adminKey })
  await deliver(terminal, 'Decrypted', decryptWithAppKey({ appKey, appId, ciphertext }), output)
}

export async function getPubkey(
  terminal: Terminal,
  connection: Connection,
  appId: string,
): Promise<void> {
  checkAppId(terminal, appId)
  terminal.out(`🔑 Getting public key for app: ${appId}`)
  await startMcl()
  const { masterPublicKey } = await readOperators(terminal, connection)
  terminal.out(`✅ App Public Key (H_1(appID)):\n  ${bytesToHex(serializeG1(hashToG1(appId)))}`)
  terminal.out(`✅ Master Public Key:\n  ${bytesToHex(masterPublicKey)}`)
}

function checkAppId(terminal: Terminal, appId: string): void {
  if (appId === '') throw usage('app ID is required')
  if (/^0x[0-9a-f]{40}$/i.test(appId) && appId !== appId.toLowerCase())
    noteUser(
      terminal,
      'the app ID has capitals; pods that use the lower-case form have another key',
    )
}

function checkOutput(output = ''): void {
  if (output.endsWith('/')) throw usage(`invalid --output path: ${output} is a directory`)
}

async function readAdminKey(
  terminal: Terminal,
  options: Options<'decrypt'>,
): Promise<Uint8Array | undefined> {
  const { attestation = '', 'ecdsa-private-key': hex, 'ecdsa-private-key-file': file } = options
  if (attestation === '') {
    if (hex || file) warnUser(terminal, 'the ECDSA key is not used without --attestation ecdsa')
    return undefined
  }
  if (attestation !== 'ecdsa')
    throw usage('unsupported --attestation: supported values are "" (none) and "ecdsa"')
  if (hex && file)
    warnUser(terminal, '--ecdsa-private-key-file is not used beside --ecdsa-private-key')
  if (hex) return parsePrivateKey('ecdsa-private-key', hex)
  if (!file)
    throw usage(
      'an ECDSA private key is required for --attestation ecdsa: set --ecdsa-private-key or --ecdsa-private-key-file',
    )
  // The error would quote it as a path.
  if (/^(0x)?[0-9a-f]{64}$/i.test(file.trim()))
    throw usage('--ecdsa-private-key-file takes a path; pass a key with --ecdsa-private-key')
  const key = await readKeyFile(file, {
    what: 'the ECDSA private key',
    field: '--ecdsa-private-key-file',
    onExposed: () => warnUser(terminal, `${file} is readable by others: run chmod 600 on it`),
  })
  return parsePrivateKey('ecdsa-private-key-file', toHex(key))
}

async function readCiphertext(terminal: Terminal, input: string): Promise<Uint8Array> {
  const isFile = (await stat(input).catch(() => undefined)) !== undefined
  const text = isFile
    ? await readTextFileBounded(input, CIPHERTEXT).catch(asUsage(`cannot read ${input}`))
    : input
  const ciphertext = parseHex(text.trim().replace(/^0X/, ''))
  if (ciphertext === undefined || ciphertext.length === 0)
    throw usage(
      isFile
        ? `failed to decode hex data from file ${input}`
        : '--encrypted-data is neither an existing file nor hex',
    )
  if (generationOfEnvelope(ciphertext) !== 0)
    throw usage(
      'the ciphertext is for a later key generation, which only attested pods can decrypt',
    )
  if (!isFile) terminal.out(`Using encrypted input ${input}`)
  return ciphertext
}

async function deliver(
  terminal: Terminal,
  what: string,
  content: string | Uint8Array,
  output = '',
): Promise<void> {
  if (output === '') return terminal.out(`✅ ${what} data: `, content)
  const path = resolve(output)
  await writePrivateFile(path, content).catch(asUsage(`failed to write to file ${path}`))
  terminal.out(`✅ ${what} data written to: ${path}`)
  noteUser(terminal, OUTPUT_NOTE)
}

const asUsage =
  (problem: string) =>
  (error: unknown): never => {
    throw isEigenxError(error) ? error : usage(`${problem}: ${systemReason(error)}`)
  }
