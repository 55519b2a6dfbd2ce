import { expect, it } from 'vitest'
import { addLastingUrls, replaceOperatorUrls } from '../../../toolkit/network/bootstrap-urls.ts'
import { describeProbe } from '../../../toolkit/release/publish/bootstrap-probe.ts'

it('an update replaces the operators’ URLs and keeps every other one', () => {
  const network = { bootstrap_urls: ['gone', 'lasting', 'stays'], operator_urls: ['gone', 'stays'] }
  expect(replaceOperatorUrls({ network }, ['stays', 'new'])).toEqual({
    bootstrap_urls: ['lasting', 'stays', 'new'],
    operator_urls: ['stays', 'new'],
  })
})

it('a file without operator_urls loses no URL', () => {
  const network = addLastingUrls({ network: { bootstrap_urls: ['by hand', 'stays'] } }, ['named'])
  expect(replaceOperatorUrls({ network }, ['stays'])).toEqual({
    bootstrap_urls: ['named', 'by hand', 'stays'],
    operator_urls: ['stays'],
  })
})

it('a lasting bootstrap URL outlives the operator that registered it, and is never evicted', () => {
  const thirty = Array.from({ length: 30 }, (_, index) => String(index))
  let network = addLastingUrls({ network: {} }, ['29'])
  network = replaceOperatorUrls({ network }, thirty)
  expect(network.bootstrap_urls).toEqual(['29', ...thirty.slice(0, 15)])
  expect(replaceOperatorUrls({ network }, ['new']).bootstrap_urls).toEqual(['29', 'new'])
})

it('a probe warns from the first URL that fails', () => {
  expect(describeProbe([{ url: 'a' }])).toEqual([])
  expect(describeProbe([{ url: 'a' }, { url: 'b', problem: 'refused' }])).toEqual([
    expect.stringContaining('Only 1 of the 2'),
    '  b: refused',
  ])
})
