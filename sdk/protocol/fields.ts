/**
 * The kinds of fields that protocol messages are made of, each with its encoder and parser:
 * fixed-width big-endian numbers, bytes and counted lists.
 * @module
 */
import { concatBytes, fromUintBE, type Hex, parseHex, toHex, uintBE } from '../bytes.ts'
import type { Address, Hash32 } from '../chain/types.ts'

/** Operator signatures are 65 bytes (secp256k1) or 64 (BN254). */
export const MAX_SIGNATURE_BYTES = 128

/** Takes the next bytes of a message. */
type Take = (length: number) => Uint8Array

/** The encoder and parser of one field type. */
export type Field<T> = {
  /** @throws RangeError if the value does not fit, which is a bug in the caller. */
  write(value: T): Uint8Array
  read(take: Take): T
}

/** Thrown by `read` for malformed input. */
export class Malformed extends Error {}

/** Big-endian; exact up to 2^53. */
const numberOf = (digits: Uint8Array): number => digits.reduce((sum, byte) => sum * 256 + byte, 0)

export const u8: Field<number> = {
  write: (value) => uintBE(value, 1),
  read: (take) => numberOf(take(1)),
}

/** At most 2^53 - 1: epochs and seconds. */
export const u64: Field<number> = {
  write: (value) => uintBE(value, 8),
  read: (take) => {
    const value = numberOf(take(8))
    if (value > Number.MAX_SAFE_INTEGER) throw new Malformed('number too large')
    return value
  },
}

export const bigU64: Field<bigint> = {
  write: (value) => uintBE(value, 8),
  read: (take) => fromUintBE(take(8)),
}

/** Bytes of a fixed width. */
export function bytes(length: number): Field<Uint8Array> {
  return {
    write: (value) => {
      if (value.length !== length) throw new RangeError(`field must have ${length} bytes`)
      return value
    },
    read: (take) => take(length),
  }
}

function hex(length: number): Field<Hex> {
  return {
    write: (text) => {
      const value = parseHex(text, length)
      if (value === undefined) throw new RangeError(`field must be ${length} bytes of hex`)
      return value
    },
    read: (take) => toHex(take(length)),
  }
}

export const address: Field<Address> = hex(20)
export const hash: Field<Hash32> = hex(32)

/** Bytes with a two-byte length prefix. The parser accepts up to `max`. */
export function counted(max: number): Field<Uint8Array> {
  return {
    write: (value) => concatBytes(uintBE(value.length, 2), value),
    read: (take) => {
      const length = numberOf(take(2))
      if (length > max) throw new Malformed('field too long')
      return take(length)
    },
  }
}

export const signature: Field<Uint8Array> = counted(MAX_SIGNATURE_BYTES)

/** A list with a one-byte count. The parser accepts up to `max` items. */
export function list<T>(max: number, item: Field<T>): Field<readonly T[]> {
  return {
    write: (items) => concatBytes(u8.write(items.length), ...items.map(item.write)),
    read: (take) => {
      const length = u8.read(take)
      if (length > max) throw new Malformed('list too long')
      return Array.from({ length }, () => item.read(take))
    },
  }
}

export type Fields<T> = { readonly [K in keyof T]-?: Field<T[K]> }

/** Concatenates fields in the order of the object's keys. */
export function record<T extends object>(fields: Fields<T>): Field<T> {
  const names = Object.keys(fields) as (keyof T)[]
  return {
    write: (value) => concatBytes(...names.map((name) => fields[name].write(value[name]))),
    read: (take) => {
      const value = {} as T
      for (const name of names) value[name] = fields[name].read(take)
      return value
    },
  }
}
