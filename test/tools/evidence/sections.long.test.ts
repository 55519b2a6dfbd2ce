/** A sample of the bits that `every-byte.long.test.ts` flips: one in 25 bytes. */
import { expect, it } from 'vitest'
import { GENUINE_SECTIONS } from './genuine-sections.ts'
import { MADE_SECTIONS } from './made-sections.ts'

/** Prime, so that neighbouring samples flip other bits of their bytes. */
const STRIDE = 199

it.each([...GENUINE_SECTIONS, ...MADE_SECTIONS])(
  '$name: sampled bit flips yield no wrong verdict',
  async ({ run }) => {
    expect(await run(STRIDE)).toMatchObject({ wrong: 0 })
  },
)
