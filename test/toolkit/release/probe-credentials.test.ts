/** A finding quotes the command of a probe, but never a credential in it. */
import { sha256, toHex } from 'viem'
import { privateKeyToAddress } from 'viem/accounts'
import { expect, test } from 'vitest'
import { createPlanPrinter } from '../../../toolkit/cli/deploy-plan.ts'
import type { Io } from '../../../toolkit/io.ts'
import { parseReleaseSettings } from '../../../toolkit/settings/settings.ts'
import { checkout, podOf } from './kit.ts'

/** What `release prepare` prints, the findings of `--json`, and what `deploy` prints while the probe has no line in the plan. */
async function outputsOf(...command: string[]): Promise<string[]> {
  const probe = `      livenessProbe: ${JSON.stringify({ exec: { command } })}\n`
  const app = checkout({ 'pod.yaml': podOf(0) + probe, 'eigenx.release.toml': 'disclose = true' })
  const { text, said } = await app.prepare('--allow-exec-probes')
  const { findings } = JSON.parse((await app.prepare('--allow-exec-probes --json')).text)
  const deploy = (isBrief: boolean): string => {
    const lines: string[] = []
    const io = { isBrief, err: (line: string) => void lines.push(line) } as Partial<Io> as Io
    const flags = { json: false, verbose: !isBrief }
    const standing = isBrief ? { has: () => false, save: async () => {} } : undefined
    const printer = createPlanPrinter(io, flags, parseReleaseSettings('', ''), standing)
    printer.onFindings(findings)
    printer.onPlan([])
    return lines.join('\n')
  }
  return [`${text}\n${said}`, JSON.stringify(findings), deploy(true), deploy(false)]
}

test.each([
  ['whole', 'horse7battery'],
  ['shortened', `horse${'x9'.repeat(120)}`],
])('no finding prints the credential in a %s probe', async (_, password) => {
  for (const output of await outputsOf('psql', `db://u:${password}@db/app`)) {
    expect(output).toContain('EXEC_ALLOWED')
    expect(output).not.toContain('horse')
  }
})

test('no finding prints the private key of an account that the pod names', async () => {
  const key = sha256(toHex('an example key'))
  for (const output of await outputsOf('/check', privateKeyToAddress(key), key))
    expect(output).not.toContain(key.slice(2, 34))
})

test('a finding quotes a harmless probe', async () => {
  for (const output of await outputsOf('pg_isready')) expect(output).toContain('pg_isready')
})
