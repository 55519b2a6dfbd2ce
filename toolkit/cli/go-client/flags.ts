/** The commands and flags of `kms-client`: those of eigenx-kms-go 0.4.3 and a few more. @module */
import { type Flags, HELP, VERSION_FLAG } from '../../../kms/compat/flags.ts'

export const CLIENT_FLAGS = {
  environment: {
    kind: 'text',
    aliases: ['e'],
    help: 'preset for --avs-address and --operator-set-id: sepolia',
  },
  'rpc-url': { kind: 'text', help: 'Ethereum RPC URL (default: http://localhost:8545)' },
  'avs-address': { kind: 'text', help: 'AVS address; required without --environment' },
  'operator-set-id': { kind: 'integer', help: 'operator set ID (default: 0)' },
  'master-public-key': { kind: 'text', help: 'fail unless the set has this key (192 hex digits)' },
  'epoch-log-address': { kind: 'text', help: 'EpochLog (default: version 1, then version 2)' },
  'allocation-manager-address': { kind: 'text', help: 'AllocationManager (default: detected)' },
  'key-registrar-address': { kind: 'text', help: 'KeyRegistrar (default: detected)' },
  help: HELP,
  version: VERSION_FLAG,
} as const satisfies Flags

const APP_ID = {
  kind: 'text',
  help: 'app ID, 5 to 255 bytes; letter case matters (required)',
} as const

export const CLIENT_COMMANDS = {
  encrypt: {
    help: 'encrypt data to an app with IBE',
    flags: {
      'app-id': APP_ID,
      data: { kind: 'text', help: 'text to encrypt (required)' },
      generation: { kind: 'integer', help: 'the app’s active key generation (default: 0)' },
      output: { kind: 'text', help: 'file for the ciphertext in hex, written with mode 600' },
      help: HELP,
    },
  },
  decrypt: {
    help: 'decrypt data with partial keys from the operators',
    flags: {
      'app-id': APP_ID,
      'encrypted-data': { kind: 'text', help: 'ciphertext in hex, or a file with it (required)' },
      threshold: {
        kind: 'integer',
        help: 'partial keys to collect (default: the set’s threshold)',
      },
      output: { kind: 'text', help: 'file for the plaintext, written with mode 600' },
      attestation: {
        kind: 'text',
        help: '"ecdsa" signs as an admin of the app; without it operators must enable /app/sign',
      },
      'ecdsa-private-key': { kind: 'text', help: 'the admin’s key in hex; wins over the file' },
      'ecdsa-private-key-file': { kind: 'text', help: 'file with that key, or a Web3 keystore' },
      help: HELP,
    },
  },
  'get-pubkey': {
    help: 'print the app’s IBE identity and the master public key',
    flags: { 'app-id': APP_ID, help: HELP },
  },
} as const satisfies Record<string, { help: string; flags: Flags }>
