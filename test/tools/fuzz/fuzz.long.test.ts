import { describe, expect, it } from 'vitest'
import { EigenxError } from '../../../sdk/errors.ts'
import { canonical, type Run, stable, verifier } from './kit.ts'
import { createMutator, createRandom, MAX_INPUT } from './mutate.ts'
import { planted } from './planted.ts'
import { corpusNames, readCorpus, runTarget } from './run.ts'
import { TARGETS } from './targets.ts'

/** Divided by the target's cost. `npm run fuzz` makes as many as asked. */
const EXECUTIONS = 300
const SEED = 1

describe('fuzz targets on mutated inputs and the regression corpus', () => {
  it.each(TARGETS)(
    '$name rejects each input with a typed error, or handles it correctly',
    async (target) => {
      const report = await runTarget(target, { executions: EXECUTIONS, seed: SEED })
      expect(report.failures).toEqual([])
      expect(report.accepted).toBeGreaterThan(0)
      expect(report.refused + report.accepted).toBe(report.executions)
    },
  )

  it('target names are unique, and every corpus folder has a target', () => {
    const names = TARGETS.map(({ name }) => name)
    expect(new Set(names).size).toBe(names.length)
    expect(names).toEqual(expect.arrayContaining(corpusNames()))
  })
})

const refusal = new EigenxError('INPUT_TOO_LARGE', 'too large', { field: 'planted', limit: 4 })
const found = async (run: Run) =>
  (await runTarget(planted(run), { executions: 500, seed: SEED })).failures.map(
    ({ reason }) => reason,
  )
const copy = (bytes: Uint8Array) => Uint8Array.from(bytes)

describe('the runner', () => {
  it('finds a crash that depends on one byte', async () => {
    const reasons = await found((bytes) => {
      if (bytes.length > 4) throw refusal
      if (bytes[2] === 0) throw new TypeError('planted')
      return 'accepted'
    })
    expect(reasons).toContain('TypeError: planted')
  })

  it('does not report a typed error as a failure', async () => {
    expect(
      await found((bytes) => {
        if (bytes[3] !== 4) throw refusal
        return 'accepted'
      }),
    ).toEqual([])
  })

  it('finds a parser that ignores a byte, and one that modifies its input', async () => {
    const ignoring = canonical(
      (bytes) => (bytes.length === 4 ? bytes.subarray(0, 3) : undefined),
      (value) => Uint8Array.of(...value, 4),
    )
    expect(await found(ignoring)).toContainEqual(expect.stringContaining('re-encoded'))
    const writing = canonical((bytes) => bytes.fill(0), copy)
    expect(await found(writing)).toContainEqual(expect.stringContaining('changed its input'))
  })

  it('finds an encoder that loses data', async () => {
    const losing = stable(copy, (value) => value.subarray(0, 4))
    expect(await found(losing)).toContainEqual(expect.stringContaining('another one'))
  })

  it('finds a verifier that checks only the first byte', async () => {
    const sloppy = await verifier([Uint8Array.of(1, 2, 3, 4)], (bytes) => {
      if (bytes[0] !== 1) throw refusal
      return [...bytes]
    })
    expect(await found(sloppy)).toContainEqual(expect.stringContaining('nobody signed'))
  })

  it('reports a target that rejects its own seed input', async () => {
    expect(await found(() => 'refused')).toContain('seed 0 is refused')
  })

  it('reports a slow execution as a hang', async () => {
    const slow: Run = () => {
      // Work, not waiting: the processor's time is what counts.
      const start = process.cpuUsage()
      while (process.cpuUsage(start).user < 150_000);
      return 'accepted'
    }
    const report = await runTarget(planted(slow), { executions: 0, seed: SEED, hangs: true })
    expect(report.failures.map(({ kind }) => kind)).toEqual(['hang'])
  })
})

describe('mutations', () => {
  const seeds = [
    Uint8Array.from({ length: 64 }, (_, i) => i),
    new TextEncoder().encode('{"a":[1,23]}'),
  ]
  const draw = (seed: number) => {
    const next = createMutator(seeds, ['null'], createRandom(seed))
    return Array.from({ length: 500 }, next)
  }

  it('the seed determines the mutations', () => {
    expect(draw(7)).toEqual(draw(7))
    expect(draw(7)).not.toEqual(draw(8))
  })

  it('mutations are varied and bounded in size, and do not modify the seed inputs', () => {
    const before = seeds.map(copy)
    const drawn = draw(7)
    expect(new Set(drawn.map(String)).size).toBeGreaterThan(450)
    expect(Math.max(...drawn.map(({ length }) => length))).toBeLessThanOrEqual(MAX_INPUT)
    expect(seeds).toEqual(before)
  })

  it('mutating an empty input yields non-empty inputs', () => {
    const next = createMutator([new Uint8Array()], [], createRandom(1))
    const lengths = Array.from({ length: 20 }, () => next().length)
    expect(Math.max(...lengths)).toBeGreaterThan(0)
  })

  it('the corpus of an unknown target is empty', () => {
    expect(readCorpus('no such target')).toEqual([])
  })
})
