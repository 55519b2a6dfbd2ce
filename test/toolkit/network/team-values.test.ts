import { expect, it } from 'vitest'
import {
  formatTeamValues,
  parseSeats,
  teamOperator,
  withoutSeat,
  withSeat,
} from '../../../toolkit/network/team-values.ts'

/** Keys that YAML would read as numbers. */
const seatOf = (number: number) => ({
  ...teamOperator(`https://kms-${number}.example`, {
    signingKey: `${number}e${'1'.repeat(62)}`,
    storeKey: `0${String(number).repeat(63)}`,
  }),
  number,
})
const { address, signingKey, storeKey, url } = seatOf(1)
const FROM_HELM = `config: |
  [store]
  path = "a"
monitoring: false
network: 1:0xab
operators:
  "1":
    address: ${address}
    signingKey: ${signingKey}
    storeKey: "${storeKey}"
    url: ${url}
  "2": null
replicas: 1
`
const parse = (text: string) => parseSeats(text, 'values.yaml', '1:0xab')

it('every version of team/values.yaml says once how secret it is', () => {
  const founded = formatTeamValues('1:0xab', [seatOf(1)])
  const older = founded.replace(/SECRET: .*/, 'SECRET: this file alone gives the master key')
  for (const text of [
    founded,
    withSeat(older, seatOf(5)),
    withSeat(founded, seatOf(5)),
    withoutSeat(FROM_HELM, seatOf(1)),
  ])
    expect(text.match(/SECRET: .* the master key.*\n.*Helm's Secrets/g)).toHaveLength(1)
})

it.each([
  ['as Helm prints them', FROM_HELM],
  ['with CRLF', FROM_HELM.replaceAll('\n', '\r\n')],
  ['with the heading of Helm’s default output', `USER-SUPPLIED VALUES:\n${FROM_HELM}`],
])('a new seat changes no other value: %s', (_, text) => {
  const added = withSeat(text, seatOf(5))
  expect(parse(added).seats).toEqual([seatOf(1), seatOf(5)])
  expect(added).toContain(`signingKey: "${seatOf(5).signingKey}"`)
  const removed = withoutSeat(added, seatOf(5))
  expect(removed.replace(/ {2}"?5"?:\n( {4}.*\n)+/, '')).toContain(FROM_HELM)
  expect(removed).not.toContain(seatOf(5).signingKey)
  expect(parse(removed)).toEqual({ seats: [seatOf(1)], lastNumber: 5 })
})

it('a seat’s account is the address in the values, also without quotes', () => {
  const { seats } = parse(FROM_HELM.replace(address, `0x${'0A'.repeat(20)}`))
  expect(seats).toEqual([{ ...seatOf(1), address: `0x${'0a'.repeat(20)}` }])
})

it.each([
  ['age-encryption.org/v1\n', "does not have a team's operators"],
  [FROM_HELM.replace(signingKey, signingKey.slice(1)), "does not have a team's operators"],
  [FROM_HELM.replace(address, address.slice(0, -1)), "does not have a team's operators"],
  [FROM_HELM.replace('1:0xab', '2:0xab'), 'another network'],
])('refuses other values: %#', (text, message) => {
  expect(() => parse(text)).toThrow(message)
})
