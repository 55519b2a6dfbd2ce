import { describe, expect, it } from 'vitest'
import type { Check } from '../../../certs/evidence/types.ts'
import { INTEL_ANCHORS } from '../../../certs/intel/anchors.ts'
import {
  createCachePerAnchors,
  createVerificationCache,
} from '../../../certs/x509/verification-cache.ts'

describe('the verification cache', () => {
  it('evicts the least recently used entry', () => {
    const remembered = createVerificationCache<string>(2)
    const built: string[] = []
    const get = (key: string) =>
      remembered.get(key, [], () => {
        built.push(key)
        return key
      })
    for (const key of ['a', 'b', 'a', 'c', 'a', 'b']) get(key)
    expect(built).toEqual(['a', 'b', 'c', 'b'])
  })

  it('does not cache a failed verification', () => {
    const remembered = createVerificationCache<string>(2)
    const fail = () => {
      throw new Error('refused')
    }
    expect(() => remembered.get('a', [], fail)).toThrow('refused')
    expect(remembered.get('a', [], () => 'good')).toBe('good')
  })

  it('each set of trust anchors has its own cache', () => {
    const per = createCachePerAnchors<string>(2)
    const [one, other] = [{ ...INTEL_ANCHORS }, { ...INTEL_ANCHORS }]
    per(one).get('a', [], () => 'old')
    expect(per(one).get('a', [], () => 'new')).toBe('old')
    expect(per(other).get('a', [], () => 'new')).toBe('new')
  })

  it('a cache hit adds the original checks to the trace', () => {
    const remembered = createVerificationCache<string>(2)
    const check: Check = { name: 'x', result: 'passed', inputs: {}, source: 's' }
    const build = (trace: Check[]) => {
      trace.push(check)
      return 'value'
    }
    for (let round = 0; round < 2; round++) {
      const trace: Check[] = []
      remembered.get('a', trace, build)
      expect(trace).toEqual([check])
    }
  })
})
