/**
 * What a coalition can compute from the keys that it holds and the messages that it has seen.
 *
 * Every public point of the key's group (commitment, public share, master public key) is an unknown:
 * its discrete logarithm. Equal points are one unknown, so reused randomness needs no rule. Every
 * ciphertext that the coalition can open, and every output's table, is a linear equation. A secret
 * has leaked when elimination gives a value whose public point is the secret's, so a report is
 * always a working attack. Nothing here knows a rule of the protocol.
 */
import { equalBytes, toHex } from '../../../sdk/bytes.ts'
import type { Address } from '../../../sdk/chain/types.ts'
import type { Group } from '../../../sdk/crypto/group.ts'
import { sharingOver } from '../../../sdk/crypto/shamir.ts'
import { type Dealing, openShare } from '../../../sdk/protocol/dealing.ts'
import type { Output } from '../../../sdk/protocol/types.ts'

/** Σ row[point]·log(point) = 0. The key `ONE` stands for the number 1. */
type Row = Map<string, bigint>
const ONE = ''

export type Knowledge = ReturnType<typeof createKnowledge>

export function createKnowledge(group: Group) {
  const { Fn, operatorX, publicShareOf } = group
  /** In reduced row echelon form, by pivot. */
  const rows = new Map<string, Row>()

  const addTo = (row: Row, other: Iterable<readonly [string, bigint]>, factor: bigint): Row => {
    for (const [point, weight] of other) {
      const sum = Fn.create((row.get(point) ?? 0n) + weight * factor)
      if (sum === 0n) row.delete(point)
      else row.set(point, sum)
    }
    return row
  }

  /** One step of Gauss-Jordan elimination. */
  const equate = (terms: readonly (readonly [string, bigint])[], value: bigint): void => {
    const row = addTo(new Map(), [...terms, [ONE, -value]], 1n)
    for (const [point, weight] of [...row]) addTo(row, rows.get(point) ?? [], -weight)
    const [pivot, weight] = [...row].find(([point]) => point !== ONE) ?? []
    if (pivot === undefined || weight === undefined) return
    const unit = addTo(new Map(), row, Fn.inv(weight))
    for (const other of rows.values()) {
      const factor = other.get(pivot)
      if (factor !== undefined) addTo(other, unit, -factor)
    }
    rows.set(pivot, unit)
  }

  const names = new WeakMap<Dealing, readonly string[]>()

  return {
    learnScalar: (scalar: bigint): void => equate([[toHex(publicShareOf(scalar)), 1n]], scalar),
    /** Tries a Diffie-Hellman value on a ciphertext of the dealing. @returns Whether it opens. */
    open: (
      dealing: Dealing,
      recipient: Address,
      sealed: Uint8Array,
      shared: Uint8Array,
    ): boolean => {
      const value = openShare(group, shared, { ...dealing, recipient }, sealed)
      if (value === undefined) return false
      const points = names.get(dealing) ?? dealing.commitment.map(toHex)
      names.set(dealing, points)
      const x = operatorX(recipient)
      equate(
        points.map((point, k) => [point, Fn.pow(x, BigInt(k))]),
        value,
      )
      return true
    },
    /** Each run of t public shares interpolates to the master public key. */
    learnTable: ({ members, publicShares, threshold, mpk }: Output): void => {
      const points = publicShares.map(toHex)
      for (let from = 0; from + threshold <= members.length; from++) {
        const xs = members.slice(from, from + threshold).map(({ address }) => operatorX(address))
        const weights = sharingOver(group).lagrangeAtZero(xs)
        const run = weights.map((weight, i) => [points[from + i] as string, weight] as const)
        equate([...run, [toHex(mpk), -1n]], 0n)
      }
    },
    /** Whether the coalition can compute the discrete logarithm of this point. */
    knows: (point: Uint8Array): boolean => {
      const row = rows.get(toHex(point))
      const value = row?.size === 2 ? row.get(ONE) : undefined
      return value !== undefined && equalBytes(publicShareOf(Fn.neg(value)), point)
    },
  }
}
