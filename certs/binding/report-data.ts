/**
 * REPORT_DATA: the 64 bytes with which a guest ties its evidence to one request.
 *
 * Version 1 is what Go operators compute: 64 ASCII characters,
 *   hex(SHA-256(RSA key as PEM || extra data)[0..16]) || hex(SHA-384(initdata as received)[0..16]).
 * It binds neither the app nor the operators, and keeps only 16 bytes of each digest.
 *
 * Version 2 is 64 raw bytes:
 *   [0..32]  SHA-256 of ten fields, each behind its length as 4 big-endian bytes, in this order:
 *            1. the domain tag `eigenx-tee/report-data/v2`, ASCII
 *            2. TEE type, ASCII: `snp` or `tdx`
 *            3. attestation method name, ASCII, e.g. `eigenx-snp`
 *            4. SubjectPublicKeyInfo of the RSA key, DER
 *            5. app id as the request spells it, UTF-8
 *            6. chain id, 8 bytes big-endian
 *            7. address of the AVS, 20 bytes
 *            8. operator set id, 8 bytes big-endian
 *            9. hash of the freshness block, 32 bytes
 *            10. extra data, possibly empty
 *   [32..64] the first 32 bytes of SHA-384(decoded initdata TOML)
 * The TEE type and method under the hash stop evidence of one kind from being accepted as another;
 * the freshness block stops evidence from being made in advance.
 *
 * Version 3 is an operator's, for the other operators: SHA-512 of the domain tag
 * `eigenx-tee/operator/v1`, chain id, epoch log, AVS, operator set id, the operator's address, its
 * encryption key and the hash of the freshness block, in this order and framed as above.
 *
 * Version 4 is an app's, for its own clients: SHA-512 of the domain tag
 * `eigenx-tee/attestation/v1`, app id, algorithm and digest of the initdata, and the app's data,
 * framed as above. Operators give no key for it.
 * @module
 */
import { createHash } from 'node:crypto'
import { sha256, sha512 } from '@noble/hashes/sha2.js'
import {
  bytesToHex,
  concatBytes,
  equalBytes,
  frame,
  parseHex,
  uintBE,
  utf8ToBytes,
} from '../../sdk/bytes.ts'
import type { Address, Hash32 } from '../../sdk/chain/types.ts'
import { EigenxError, requestInvalid } from '../../sdk/errors.ts'
import type { Domain } from '../../sdk/protocol/types.ts'
import { type CheckLog, createCheckLog } from '../evidence/checks.ts'
import type { Check } from '../evidence/types.ts'

export const REPORT_DATA_DOMAIN = 'eigenx-tee/report-data/v2'
export type ReportDataVersion = 1 | 2 | 3 | 4

export type ReportDataV1 = {
  /** The RSA public key exactly as sent: PEM bytes. */
  rsaPem: Uint8Array
  extraData: Uint8Array
  /** The initdata exactly as sent, compressed or not. */
  initdataReceived: Uint8Array
}

export type ReportDataV2 = {
  tee: 'snp' | 'tdx'
  method: string
  rsaSpkiDer: Uint8Array
  appId: string
  chainId: number | bigint
  avs: Address
  operatorSetId: number
  freshnessBlock: Hash32
  extraData: Uint8Array
  /** SHA-384 of the decoded TOML, 48 bytes. */
  initdataSha384: Uint8Array
}

export function reportDataV1(input: ReportDataV1): Uint8Array {
  const key = createHash('sha256').update(input.rsaPem).update(input.extraData).digest()
  const initdata = createHash('sha384').update(input.initdataReceived).digest()
  return utf8ToBytes(bytesToHex(key.subarray(0, 16)) + bytesToHex(initdata.subarray(0, 16)))
}

/** @throws REQUEST_INVALID when an address, hash, number or digest has another size than stated. */
export function reportDataV2(input: ReportDataV2): Uint8Array {
  if (input.initdataSha384.length !== 48) throw invalid('initdata')
  const bound = sha256(
    frame(
      [
        utf8ToBytes(REPORT_DATA_DOMAIN),
        utf8ToBytes(input.tee),
        utf8ToBytes(input.method),
        input.rsaSpkiDer,
        utf8ToBytes(input.appId),
        u64(input.chainId, 'chain_id'),
        fixed(input.avs, 20, 'avs_address'),
        u64(input.operatorSetId, 'operator_set_id'),
        fixed(input.freshnessBlock, 32, 'freshness_block'),
        input.extraData,
      ],
      4,
    ),
  )
  return concatBytes(bound, input.initdataSha384.subarray(0, 32))
}

export type ReportDataV3 = {
  operator: Address
  /** ristretto255, 32 bytes. */
  encryptionKey: Uint8Array
  freshnessBlock: Hash32
}

/** @throws REQUEST_INVALID as {@link reportDataV2} */
export function reportDataV3(domain: Domain, input: ReportDataV3): Uint8Array {
  return sha512(
    frame(
      [
        utf8ToBytes('eigenx-tee/operator/v1'),
        u64(domain.chainId, 'chain_id'),
        fixed(domain.epochLog, 20, 'epoch_log'),
        fixed(domain.avs, 20, 'avs_address'),
        u64(domain.operatorSetId, 'operator_set_id'),
        fixed(input.operator, 20, 'operator'),
        input.encryptionKey,
        fixed(input.freshnessBlock, 32, 'freshness_block'),
      ],
      4,
    ),
  )
}

export type ReportDataV4 = {
  appId: string
  /** The digest is by the declared algorithm over the decoded TOML. */
  initdata: { algorithm: string; digest: Uint8Array }
  data: Uint8Array
}

export function reportDataV4({ appId, initdata, data }: ReportDataV4): Uint8Array {
  const domain = 'eigenx-tee/attestation/v1'
  const names = [domain, appId, initdata.algorithm].map(utf8ToBytes)
  return sha512(frame([...names, initdata.digest, data], 4))
}

/**
 * Compares all 64 bytes; there is no padding and no prefix rule.
 * @throws REPORT_DATA_MISMATCH
 */
export function checkReportData(
  actual: Uint8Array,
  expected: Uint8Array,
  version: ReportDataVersion,
  trace: Check[] = [],
): readonly Check[] {
  const log: CheckLog = createCheckLog(trace)
  log.expect(
    {
      name: 'report-data',
      source: `docs/explanation/protocol.md, REPORT_DATA, version ${version}`,
    },
    expected.length === 64 && equalBytes(actual, expected),
    {
      actual,
      expected,
      differs: difference(actual, expected),
    },
    () =>
      new EigenxError(
        'REPORT_DATA_MISMATCH',
        'the evidence was made for another request',
        { version },
        {
          hint: `The pod and this operator disagree on ${difference(actual, expected)} of the report data.`,
        },
      ),
  )
  return log.checks
}

/** Both versions have the initdata in the second half, so the error can say which input differs. */
function difference(actual: Uint8Array, expected: Uint8Array): string {
  const first = equalBytes(actual.subarray(0, 32), expected.subarray(0, 32))
  const second = equalBytes(actual.subarray(32), expected.subarray(32))
  if (first && second) return 'nothing'
  if (first) return 'the initdata half'
  return second ? 'the request half' : 'both halves'
}

function fixed(hex: string, length: number, path: string): Uint8Array {
  const bytes = parseHex(hex, length)
  if (bytes === undefined) throw invalid(path)
  return bytes
}

function u64(value: number | bigint, path: string): Uint8Array {
  if (typeof value === 'number' && !Number.isSafeInteger(value)) throw invalid(path)
  if (value < 0 || BigInt(value) >= 1n << 64n) throw invalid(path)
  return uintBE(value, 8)
}

const invalid = (path: string) =>
  requestInvalid(path, `report data cannot be computed: bad ${path}`)
