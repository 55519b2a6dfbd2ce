import { mkdir, mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { describeMissingVectors, sharedVectors } from './shared-vectors.ts'

test('EIGENX_TEE_VECTORS must name an existing folder with the requested subfolder', async () => {
  const root = await mkdtemp(join(tmpdir(), 'eigenx-vectors-'))
  try {
    expect(() => sharedVectors('evidence', join(root, 'typo'))).toThrow(/EIGENX_TEE_VECTORS/)
    await mkdir(join(root, 'evidence'))
    expect(sharedVectors('evidence', root)).toBe(join(root, 'evidence'))
    expect(() => sharedVectors('policy', root)).toThrow(/there is no folder .*policy/)
    expect(describeMissingVectors(root)).toEqual([
      expect.stringContaining('LEFT OUT: no genuine policy, measure, nitrotpm, gcp-vtpm in'),
    ])
    expect(() => sharedVectors('evidence', '')).toThrow(/EIGENX_TEE_VECTORS/)
  } finally {
    await rm(root, { recursive: true })
  }
})
