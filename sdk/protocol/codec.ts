/**
 * The canonical binary encoding of protocol messages: a version byte, a kind byte, then fixed-width
 * big-endian fields and counted lists. No field is optional and no value has two encodings, so
 * equal messages have equal bytes and a hash identifies a message.
 * @module
 */
import { concatBytes, lowerHex } from '../bytes.ts'
import type { Address } from '../chain/types.ts'
import { EigenxError } from '../errors.ts'
import * as field from './fields.ts'

const VERSION = 2

const KINDS = {
  encryptionKey: 1,
  proposal: 2,
  dealing: 3,
  acks: 4,
  complaint: 5,
  candidate: 6,
  signature: 7,
  certified: 8,
  output: 9,
  leave: 10,
  auditHead: 11,
  sealedPartial: 12,
  checkpoint: 13,
  recoveryOffer: 16,
  shareTable: 17,
  repudiation: 18,
} as const

export type MessageKind = keyof typeof KINDS

const KIND_OF = new Map(
  Object.entries(KINDS).map(([kind, code]) => [code as number, kind as MessageKind]),
)

/** The most members that an epoch can have; bounds every list but that of leaves. */
export const MAX_MEMBERS = 64
/** Registered operators that are considered; see `readOperatorSet`. */
export const MAX_OPERATORS = 128

/** @returns The kind that the header names; the rest is not checked. */
export function messageKind(bytes: Uint8Array): MessageKind | undefined {
  return bytes[0] === VERSION ? KIND_OF.get(bytes[1] ?? 0) : undefined
}

/** Whether the bytes claim to be a certified output in another version of this codec. */
export function isCertifiedInOtherVersion(bytes: Uint8Array): boolean {
  return bytes[0] !== VERSION && bytes[1] === KINDS.certified
}

/**
 * Returns an error factory for a peer's invalid message.
 * @param what - The expected kind.
 */
export const invalidPeerMessage =
  (what: string) =>
  (reason: string): EigenxError<'PEER_UNAUTHENTICATED'> =>
    new EigenxError(
      'PEER_UNAUTHENTICATED',
      `The message is not a valid ${what} of an operator: ${reason}.`,
      { reason },
    )

/**
 * The encoder and parser of one message kind. Fields are encoded in the order of `fields`.
 * @param fail - Builds the error that `parse` throws for any malformed input.
 */
export function message<T extends object>(
  kind: MessageKind,
  fail: (reason: string) => Error,
  fields: field.Fields<T>,
): { encode(value: T): Uint8Array; parse(bytes: Uint8Array): T } {
  const body = field.record(fields)
  return {
    encode: (value) => concatBytes(Uint8Array.of(VERSION, KINDS[kind]), body.write(value)),
    parse: (message) => {
      if (messageKind(message) !== kind) throw fail('another kind or version of message')
      let offset = 2
      try {
        const value = body.read((length) => {
          if (offset + length > message.length) throw new field.Malformed('too short')
          offset += length
          return message.slice(offset - length, offset)
        })
        if (offset === message.length) return value
      } catch (error) {
        throw error instanceof field.Malformed ? fail(error.message) : error
      }
      throw fail('bytes left over')
    },
  }
}

/** True when every address is greater than the one before: sorted and without repetition. */
export function isSorted(addresses: readonly Address[]): boolean {
  return addresses.every((address, i) => {
    const before = addresses[i - 1]
    return before === undefined || lowerHex(before) < lowerHex(address)
  })
}

/** A copy in the order of address bytes. */
export function sortByAddress<T>(items: readonly T[], addressOf: (item: T) => Address): T[] {
  const named = items.map((item) => ({ item, name: lowerHex(addressOf(item)) }))
  named.sort((a, b) => (a.name < b.name ? -1 : Number(a.name > b.name)))
  return named.map(({ item }) => item)
}
