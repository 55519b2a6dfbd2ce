/** What a peer pod's guest and its disk server read from each other, from the host and from the claim. @module */
import { isIP } from 'node:net'
import { nameServer } from '../../../helper/volume/network/locate.ts'
import {
  encodeAnswer,
  encodeGreeting,
  encodeHello,
  MAX_DATA_BYTES,
  parseAnswer,
  parseGreeting,
  parseHello,
  parseRequest,
} from '../../../helper/volume/network/wire.ts'
import { encodeLease, noLease, parseLease } from '../../../helper/volume/server/lease.ts'
import { ServerRefusal } from '../../../helper/volume/server/refusal.ts'
import { DISK, encodeRequest, MIB, SIGNERS } from '../../helper/volume/network/kit.ts'
import { canonical, type Target, textual, total, verifier } from './kit.ts'

const COMMON = { dictionary: [Buffer.alloc(8, 0xff), Buffer.alloc(8)], cost: 1 }
const GREETING = encodeGreeting(DISK, Buffer.alloc(32, 1), { generation: 1 })

function hellos(): Buffer[] {
  return [...SIGNERS].map(([generation, { publicKey, privateKey }]) => {
    const session = Buffer.alloc(16, 2)
    const hello = { purpose: 'resume', session, counter: 7, generation, publicKey } as const
    return encodeHello(hello, GREETING, privateKey)
  })
}

function unlessRefused<T>(parse: () => T, isRefusal: (error: unknown) => boolean): T | undefined {
  try {
    return parse()
  } catch (error) {
    if (isRefusal(error)) return undefined
    throw error
  }
}

export const DISK_TARGETS: readonly Target[] = [
  {
    ...COMMON,
    name: 'disk-greeting',
    seeds: () => [GREETING],
    prepare: () =>
      total(
        (bytes) => parseGreeting(Buffer.from(bytes), DISK),
        (_, bytes) => GREETING.subarray(0, 40).equals(bytes.subarray(0, 40)),
      ),
  },
  {
    ...COMMON,
    name: 'disk-hello',
    cost: 10,
    seeds: hellos,
    prepare: (seeds) => verifier(seeds, (bytes) => parseHello(Buffer.from(bytes), GREETING)),
  },
  {
    ...COMMON,
    name: 'disk-answer',
    seeds: () => [encodeAnswer({ verdict: 'ok', counter: 7, bytes: MIB })],
    prepare: () => canonical((bytes) => parseAnswer(Buffer.from(bytes)), encodeAnswer),
  },
  {
    ...COMMON,
    name: 'disk-request',
    seeds: () => [encodeRequest({ isWrite: true, cookie: 7n, offset: MIB / 2, length: 4096 })],
    prepare: () =>
      total(
        (bytes) => parseRequest(Buffer.from(bytes), MIB),
        (request, bytes) =>
          request.length <= Math.min(MAX_DATA_BYTES, MIB - request.offset) &&
          encodeRequest(request).equals(bytes),
      ),
  },
  {
    ...COMMON,
    name: 'disk-holder',
    seeds: () => [encodeLease(noLease(MIB))],
    prepare: () =>
      canonical(
        (bytes) =>
          unlessRefused(
            () => parseLease(Buffer.from(bytes)),
            (error) => error instanceof ServerRefusal,
          ),
        encodeLease,
      ),
  },
  textual(
    'disk-host-files',
    ['db-1\nsearch team.svc.cluster.local svc.cluster.local\nnameserver 10.96.0.10\n'],
    (text) =>
      unlessRefused(
        () => {
          const files = { hostname: text.split('\n')[0] ?? '', resolvConf: text }
          return nameServer({ name: 'db-disk', perReplica: true }, files)
        },
        (error) => Object(error).constructor === Error,
      ),
    ({ host, resolvers }) =>
      /^db-disk-\d+\.db-disk\.[a-z0-9.-]+$/.test(host) &&
      resolvers.every((one) => isIP(one) !== 0 && !one.startsWith('127.')),
    ['search ', 'nameserver ', '127.0.0.1', '::1', '.svc.', '\n', '\r', '%'],
  ),
]
