import { expect, it } from 'vitest'
import { parseDotenv } from '../../../toolkit/compose/dotenv.ts'

it.each(['$BIG', '"$BIG"'])('the value %s that exceeds the limit is named by its line', (value) => {
  const big = 'a'.repeat(2 ** 16)
  let expansions = 0
  const outer = () => {
    expansions++
    return big
  }

  expect(() => parseDotenv(`A=${value}\n`.repeat(1000), { outer })).toThrow(
    expect.toSatisfy(({ line, message }) => line === expansions && /grow beyond/.test(message)),
  )
})
