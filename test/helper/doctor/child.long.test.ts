import { execFile } from 'node:child_process'
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { expect, onTestFinished, test, vi } from 'vitest'
import { inChildProcess } from '../../../helper/doctor/child.ts'
import { diagnoseEvidence } from '../../../helper/doctor/evidence.ts'
import { parseInitdata } from '../../../policy/initdata/parse.ts'
import { bundleGuest, bundleVerifier } from '../../../scripts/bundle.ts'
import { utf8ToBytes } from '../../../sdk/bytes.ts'
import { extensionUnits, HELPER_UNIT, helperUnits } from '../../../toolkit/image/helper-units.ts'
import { genuineFolder, readVerifying } from '../../certs/amd/genuine.ts'
import { startAttestationAgent } from '../../kit/attestation-agent.ts'
import { authorityOf } from '../../kit/snp-authority.ts'
import { initdataToml, makeCluster, singleOperatorToml } from '../kit.ts'

const cluster = makeCluster(1)
const tomlFor = (aaUrl: string) =>
  initdataToml(singleOperatorToml({ kmsUrl: 'http://127.0.0.1:1', aaUrl, cluster }))
const initdata = parseInitdata(utf8ToBytes(tomlFor('http://127.0.0.1:1')))

test('the doctor in the guest bundle refuses evidence from an untrusted vendor', async () => {
  const folder = await mkdtemp(join(tmpdir(), 'eigenx-doctor-'))
  onTestFinished(() => rm(folder, { recursive: true }))
  const authority = await authorityOf()
  const agent = await startAttestationAgent({
    getEvidence: async (reportData) => (await authority.issue({ reportData })).aaJson(),
  })
  onTestFinished(agent.stop)
  const [helper, path] = [join(folder, 'helper.mjs'), join(folder, 'initdata')]
  await Promise.all([bundleGuest(helper), writeFile(path, tomlFor(agent.url))])
  const args = [helper, 'doctor', '--json', '--initdata', path]
  const { stdout } = await promisify(execFile)(process.execPath, args).catch((error) => error)
  expect(JSON.parse(stdout).findings).toContainEqual(
    expect.objectContaining({
      subject: 'evidence',
      state: 'bad',
      text: expect.stringMatching(/^EVIDENCE_INVALID/),
    }),
  )
})

test.skipIf(genuineFolder === undefined)(
  'the child process has the same findings for a genuine report',
  async () => {
    const verify = inChildProcess((await bundleVerifier()).program)
    const { evidence, now } = readVerifying()[0] ?? expect.unreachable()
    const request = [{ tee: 'snp', ...evidence }, initdata, now] as const
    const findings = await verify(...request)
    expect(findings).toEqual(diagnoseEvidence(...request))
    expect(findings[0]).toMatchObject({ state: 'ok', text: expect.stringMatching(/^genuine/) })
  },
)

const run = (program: string) =>
  inChildProcess(program)({ tee: 'tdx', quote: new Uint8Array() }, initdata, 0)
const print = (text: string) =>
  `console.log(JSON.stringify([{ subject: 'x', state: 'ok', text: ${text} }]))`

test.each([
  ['process.exit(3)', '3', /report/],
  [`${print('"a"')};process.exitCode = 1`, '1', /report/],
  ['process.kill(process.pid, "SIGKILL")', 'SIGKILL', /memory/],
  ['console.log("[]")', 'no findings', /report/],
])('a verifier that ends with %s is a failed check', async (program, cause, hint) => {
  expect(await run(program)).toMatchObject([
    {
      state: 'bad',
      text: expect.stringContaining(`(${cause})`),
      hint: expect.stringMatching(hint),
    },
  ])
})

test('the child process gets no variable that may be a secret', async () => {
  onTestFinished(() => void vi.unstubAllEnvs())
  vi.stubEnv('DB_PASSWORD', 'unsealed')
  vi.stubEnv('MALLOC_ARENA_MAX', '2')
  const text = 'process.env.DB_PASSWORD + " " + process.env.MALLOC_ARENA_MAX'
  expect(await run(print(text))).toMatchObject([{ text: 'undefined 2' }])
})

test('the helper’s unit keeps running if the kernel kills the child process', () => {
  const node = { path: '/usr/bin/node' }
  const all = [
    helperUnits('kata', node),
    helperUnits('podvm', node),
    extensionUnits('/e', [], '24.1.0'),
  ]
  for (const units of all) expect(units[HELPER_UNIT]).toContain('\nOOMPolicy=continue\n')
})
