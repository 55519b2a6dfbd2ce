import { expect, it } from 'vitest'
import { isWeaker, pinName } from '../../../toolkit/chain/pins.ts'

it.each([
  ['machines', 'aws', undefined],
  ['measurements', '0xAA', 'aa, bb'],
  ['min_binding', 'launch', undefined],
  ['min_binding', undefined, 'report_data'],
  ['allow_logs', undefined, 'true'],
  ['refuse_marks', 'a,b', 'b'],
  ['initdata_sha384', 'aa', 'bb,aa'],
  ['minimum_snp_tcb', 'Milan=bl4.snp24', 'Milan=snp24'],
  ['minimum_snp_tcb', 'Milan=snp24', 'Milan=snp24,Turin=snp3'],
])('%s: %s is stronger than %s', (name, strong, weak) => {
  const pin = pinName(name)
  expect([isWeaker(pin, strong, weak), isWeaker(pin, weak, strong)]).toEqual([true, false])
})
