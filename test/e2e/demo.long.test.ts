/** The demonstration, run exactly as the README says. */
import { afterAll, beforeAll, expect, test } from 'vitest'
import { type Child, isRunning, namedProcesses, startChild } from '../kit/child.ts'

let child: Child
let code: number | null
beforeAll(async () => {
  child = startChild('npm', ['run', 'demo'])
  code = await child.ended
}, 300_000)
afterAll(() => child.remove())

test('the demo exits with 0 and reports no failure', () => {
  expect(child.output()).not.toContain('FAILED')
  expect({ code, output: code === 0 ? '' : child.output() }).toEqual({ code: 0, output: '' })
})

test('the demo prints an EVM and a Solana address', () => {
  expect(child.output()).toMatch(/EVM address +0x[0-9a-fA-F]{40}\n/)
  expect(child.output()).toMatch(/Solana address +[1-9A-HJ-NP-Za-km-z]{32,44}\n/)
})

test('the demo prints the dealers, the attestation checks and each operator’s decision', () => {
  const output = child.output()
  expect(output).toMatch(/dealers +\d of 4/)
  expect(output).toContain('HOST_DATA')
  expect(output).toContain('snp.report-signature')
  for (const operator of [1, 2, 3, 4])
    expect(output).toMatch(new RegExp(`operator ${operator} +granted`))
})

test('each attack was refused by every operator, with its reason', () => {
  const output = child.output()
  for (const reason of ['INITDATA_MISMATCH', 'EVIDENCE_NOT_ALLOWED', 'APP_NOT_RUNNING'])
    expect(output.match(new RegExp(`operator \\d +${reason}`, 'g'))).toHaveLength(4)
})

test('a user verifies the running app', () => {
  for (const name of ['History', 'Live', 'Connection', 'Wallet'])
    expect(child.output()).toMatch(new RegExp(`✓\\S* ${name}: `))
})

test('the demo prints neither the mnemonic nor the sealed value', () => {
  expect(child.output()).not.toContain('correct horse')
  expect(child.output()).not.toMatch(/([a-z]{3,8} ){11}[a-z]{3,8}$/m)
})

test('the demo leaves no process or file behind', () => {
  const pids = namedProcesses(child.output())
  expect(pids.length).toBeGreaterThanOrEqual(5)
  expect(pids.filter(isRunning)).toEqual([])
  expect(child.leftFiles()).toEqual([])
})
