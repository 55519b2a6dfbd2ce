import { expect, it } from 'vitest'
import { findNeighbours } from '../../../toolkit/release/folder/neighbours.ts'
import { APP, configOf, readerOf } from './kit.ts'

it.each(['..', '../..', '../../..'])(
  'finds a sibling app with the git root at %s',
  async (root) => {
    const io = readerOf({ [`${root}/.git/HEAD`]: '', '../production/eigenx.toml': configOf(APP) })
    expect(await findNeighbours(io, '.')).toMatchObject([{ folder: '../production' }])
  },
)
