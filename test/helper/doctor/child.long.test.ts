import { execFile } from 'node:child_process'
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { expect, onTestFinished, test } from 'vitest'
import { inChildProcess } from '../../../helper/doctor/child.ts'
import { diagnoseEvidence } from '../../../helper/doctor/evidence.ts'
import { parseInitdata } from '../../../policy/initdata/parse.ts'
import { bundleGuest, bundleVerifier } from '../../../scripts/bundle.ts'
import { utf8ToBytes } from '../../../sdk/bytes.ts'
import { genuineFolder, readVerifying } from '../../certs/amd/genuine.ts'
import { startAttestationAgent } from '../../kit/attestation-agent.ts'
import { authorityOf } from '../../kit/snp-authority.ts'
import { initdataToml, makeCluster, singleOperatorToml } from '../kit.ts'

const cluster = makeCluster(1)
const tomlFor = (aaUrl: string) =>
  initdataToml(singleOperatorToml({ kmsUrl: 'http://127.0.0.1:1', aaUrl, cluster }))
const initdata = parseInitdata(utf8ToBytes(tomlFor('http://127.0.0.1:1')))

test('the guest’s one file verifies evidence, and refuses that of another vendor', async () => {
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

test.each([
  ['process.exit(3)', '3'],
  ['process.kill(process.pid, "SIGKILL")', 'SIGKILL'],
  ['console.log("[]")', 'no findings'],
])('a verifier that ends with %s is a failed check', async (program, cause) => {
  const findings = await inChildProcess(program)(
    { tee: 'tdx', quote: new Uint8Array() },
    initdata,
    0,
  )
  expect(findings).toMatchObject([{ state: 'bad', text: expect.stringContaining(`(${cause})`) }])
})
