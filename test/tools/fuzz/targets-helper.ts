import { gzipSync } from 'node:zlib'
import { parseAgentEvidence, readSignedFields } from '../../../certs/agent/evidence.ts'
import { parseBytesMessage, parseTtrpcResponse } from '../../../certs/agent/ttrpc-messages.ts'
import { carrierOf } from '../../../certs/platforms.ts'
import {
  encodeMessage,
  HEADER_BYTES,
  OciProcess,
  parseBody,
  parseHeader,
} from '../../../helper/containers/messages.ts'
import { Refusal } from '../../../helper/containers/refusal.ts'
import { parseUnsealRequest } from '../../../helper/unseal/unseal.ts'
import { readGuardTable } from '../../../policy/guard-table.ts'
import { utf8ToBytes } from '../../../sdk/bytes.ts'
import { parseProblem } from '../../../sdk/client/problem.ts'
import {
  parseInfo,
  parseKey,
  parseMnemonic,
  parseSecret,
  parseStorageKey,
  parseTlsKey,
} from '../../../sdk/client/responses.ts'
import { parseDisclosedFiles } from '../../../toolkit/chain/disclosed-files.ts'
import { encodeAzureSnpJson, encodeAzureTdxJson } from '../../kit/azure-evidence.ts'
import { encodeField, encodeResponse } from '../../kit/ttrpc-agent.ts'
import { azureSnp, azureTdx, snp, tdx } from './issued.ts'
import {
  JSON_TOKENS,
  json,
  ofJson,
  ofText,
  type Target,
  TOML_TOKENS,
  textual,
  total,
} from './kit.ts'

const APP = `0x${'12'.repeat(20)}`
const responseTarget = (
  name: string,
  values: readonly unknown[],
  parse: (value: unknown) => unknown,
): Target => ({
  name: `answer-${name}`,
  seeds: () => values.map(json),
  dictionary: JSON_TOKENS,
  prepare: () => total(ofJson(parse)),
  cost: 1,
})

const ORIGIN = { appId: APP, masterPublicKey: 'aa', threshold: 2, operators: 3, epoch: 1 }

export const HELPER_TARGETS: readonly Target[] = [
  {
    name: 'agent-evidence',
    seeds: async () => [
      ...(await tdx()).map(({ aaJson }) => utf8ToBytes(aaJson())),
      ...(await snp()).map(({ aaJson }) => utf8ToBytes(aaJson())),
      utf8ToBytes(encodeAzureSnpJson(await (await azureSnp()).issue())),
      utf8ToBytes(encodeAzureTdxJson(await (await azureTdx()).issue())),
    ],
    dictionary: [
      ...JSON_TOKENS,
      '"quote":',
      '"hcl_report":',
      '"attestation_report":',
      '"cc_eventlog":',
    ],
    prepare: () =>
      total(
        ofText(parseAgentEvidence),
        (evidence) =>
          carrierOf(evidence.tee) === 'vtpm' || readSignedFields(evidence).reportData.length === 64,
      ),
    cost: 4,
  },
  {
    name: 'agent-message',
    seeds: () => [encodeMessage({ args: ['/app', '"\\'], env: ['A='], rlimits: [2 ** 63] })],
    dictionary: JSON_TOKENS,
    prepare: () =>
      total((bytes) => {
        try {
          parseHeader(Buffer.from(bytes.subarray(0, HEADER_BYTES)))
          return parseBody(OciProcess, bytes.subarray(HEADER_BYTES))
        } catch (error) {
          if (error instanceof Refusal) return undefined
          throw error
        }
      }),
    cost: 1,
  },
  textual(
    'guard-table',
    [
      '[[container_guard.containers.app.mounts]]\ndestination = "/a"\ngroup = 0\nfiles = [{ path = "b/c", mode = 0o400, secret = "A" }]\n',
    ],
    (text) => readGuardTable({ 'eigenx.toml': text })?.get('app'),
    ({ mounts }) =>
      mounts.every(({ files }) => files.every(({ path }) => !`/${path}/`.includes('/../'))),
    [...TOML_TOKENS, '../'],
    4,
  ),
  textual(
    'disclosed-files',
    [gzipSync('["a","b"]').toString('base64')],
    parseDisclosedFiles,
    undefined,
    ['=', 'AAAA'],
    4,
  ),
  {
    name: 'ttrpc-response',
    seeds: () => [
      encodeResponse(encodeField(Uint8Array.of(1, 2, 3))),
      encodeResponse(new Uint8Array(), 13, 'no'),
    ],
    dictionary: [Uint8Array.of(0x0a, 0), Uint8Array.of(0x12, 0x7f), Uint8Array.of(0x0b, 0x0c)],
    prepare: () =>
      total(
        (bytes) => {
          const payload = parseTtrpcResponse(bytes)?.payload
          return payload === undefined ? undefined : parseBytesMessage(payload)
        },
        (value, bytes) => value === undefined || value.length < Math.max(1, bytes.length),
      ),
    cost: 1,
  },
  {
    name: 'unseal-stdin',
    seeds: () => [
      json({ key: 'DB_PASSWORD', app_id: APP }),
      json({ key: 'a', kms_url: 'http://x' }),
    ],
    dictionary: [...JSON_TOKENS, '"key":', '"stack_id":', '"rpc_url":'],
    prepare: () => total(parseUnsealRequest, ({ key }) => key !== ''),
    cost: 1,
  },
  responseTarget(
    'mnemonic',
    [
      {
        mnemonic: Array(12).fill('abandon').join(' '),
        words: 12,
        source: 'derived',
        origin: ORIGIN,
      },
    ],
    parseMnemonic,
  ),
  responseTarget(
    'key',
    [
      { algorithm: 'raw', path: 'a', scope: 'app', privateKey: '11'.repeat(32), origin: ORIGIN },
      {
        algorithm: 'rsa-2048',
        path: 'a',
        scope: 'app',
        privateKey: `30${'11'.repeat(1000)}`,
        publicKey: `30${'11'.repeat(290)}`,
        origin: ORIGIN,
      },
    ],
    (value) => {
      const { wipe: _, ...key } = parseKey(value)
      return key
    },
  ),
  responseTarget(
    'tls',
    [
      {
        kind: 'tls',
        privateKey: '-----BEGIN PRIVATE KEY-----',
        publicKey: 'p',
        version: 1,
        origin: ORIGIN,
      },
    ],
    parseTlsKey,
  ),
  responseTarget('storage-key', [{ key: '11'.repeat(32) }], parseStorageKey),
  responseTarget(
    'secret',
    [{ names: ['a'] }, { name: 'a', value: 'b', sealed: true }],
    parseSecret,
  ),
  responseTarget(
    'info',
    [
      {
        version: '1',
        origin: ORIGIN,
        initdataSha384: 'aa',
        reportDataVersion: 2,
        quorum: ['a'],
        environmentSha256: 'ee',
        refusals: [{ operator: 'a', code: 'b', message: 'c' }],
        marks: [],
      },
    ],
    parseInfo,
  ),
  {
    ...responseTarget('problem', [], () => undefined),
    seeds: () => [
      json({ code: 'SECRET_NOT_FOUND', message: 'm', stage: 'key', details: { name: 'a' } }),
      json({ code: 'x' }),
    ],
    // An unusable error response must become an error value, and never throw.
    prepare: () => total(ofText((text) => ({ code: parseProblem(502, text).code }))),
  },
]
