import { expect, it } from 'vitest'
import { checkNetwork, formatNetwork, parseTable } from '../../../kms/network/file.ts'
import { lastingUrls } from '../../../toolkit/network/bootstrap-urls.ts'
import {
  formatNetworkFile,
  formatWithinLimit,
  isOutdated,
  parseNetworkFile,
} from '../../../toolkit/network/file-text.ts'

const [LASTING, OPERATOR] = ['https://kms.example', 'https://a.example/"\u007f']
const address = `0x${'a5'.repeat(20)}`
const names = ['allocation_manager', 'key_registrar', 'app_controller', 'epoch_log', 'avs']
const networkWith = (operatorUrls: string[]) =>
  checkNetwork(
    {
      network: { version: 1, bootstrap_urls: [LASTING, OPERATOR], operator_urls: operatorUrls },
      chain: { chain_id: 31337 },
      contracts: { operator_set_id: 0, ...Object.fromEntries(names.map((one) => [one, address])) },
    },
    'n',
  )
const network = networkWith([OPERATOR])
const text = formatNetworkFile(network)
const lastingOf = (file: string) => lastingUrls(parseNetworkFile(file, 'n').document)

it.each([[[OPERATOR]], [[]]])('[network] has only keys of 0.2.0, and %j is read back', (urls) => {
  const written = formatNetworkFile(networkWith(urls))
  expect(Object.keys(Object(parseTable(written, 'n').network))).toEqual([
    'version',
    'bootstrap_urls',
  ])
  expect(parseNetworkFile(written, 'n').document).toEqual(networkWith(urls).document)
})

it('the comment is read with CRLF, and no URL is lost if it is damaged', () => {
  expect(lastingOf(text.replaceAll('\n', '\r\n'))).toEqual([LASTING])
  expect(lastingOf(text.replace('URLs: [', 'URLs: '))).toEqual([LASTING, OPERATOR])
})

it('the key that 0.3 wrote is read, and is a reason to rewrite the file', () => {
  const earlier = formatNetwork(network)
  expect(lastingOf(earlier)).toEqual([LASTING])
  expect(isOutdated(earlier, network, 'n')).toBe(true)
  expect(isOutdated(`# mine\n${text}`, network, 'n')).toBe(false)
  expect(isOutdated(text, networkWith([]), 'n')).toBe(true)
})

it('a file that would be too large to read is not written', () => {
  const vcpus = Object.fromEntries(
    Array.from({ length: 2600 }, (_, i) => [String(i).padStart(96, '0'), 1]),
  )
  const large = checkNetwork({ ...network.document, network: { version: 1, vcpus } }, 'n')
  expect(() => formatWithinLimit(large, 'n')).toThrow('n would be larger than 256 KiB')
  expect(formatWithinLimit(network, 'n')).toBe(text)
})

it('a TOML date is read and written as the quoted one, and must exist', () => {
  const until = (date: string) =>
    parseNetworkFile(
      `${text}[[attestation.measurements]]\nvalue = "${'ab'.repeat(48)}"\nenforces_initdata = true\nuntil = ${date}`,
      'n',
    )
  for (const end of ['', '\r\n', ' # last day\n'])
    expect(until(`2027-05-01${end}`)).toEqual(until('"2027-05-01"'))
  for (const wrong of ['2027-02-30', '2027-05-01 12:00:00Z'])
    expect(() => until(wrong)).toThrow('expected a date')
  expect(parseTable('a = "b = 2027-05-01, c"\nd = { e = 2027-05-01 }', 'n')).toEqual({
    a: 'b = 2027-05-01, c',
    d: { e: '2027-05-01' },
  })
})
