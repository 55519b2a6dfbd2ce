import { parse } from 'smol-toml'
import { beforeAll, describe, expect, test } from 'vitest'
import { parse as parseYaml } from 'yaml'
import { type CliResult, runCli } from '../../kit/cli.ts'

const digest = `sha256:${'ab'.repeat(32)}`
const pod = (image: string) => `apiVersion: v1
kind: Pod
metadata: { name: wallet }
spec:
  containers:
    - name: wallet
      image: ${image}
      command: ["/usr/bin/wallet", "--serve"]
`
const address = `0x${'ab'.repeat(20)}`
const eigenxToml = `version = 1
app_id = "${address}"
[chain]
chain_id = 1
rpc_urls = ["https://a.example", "https://b.example"]
quorum = 2
[operators]
avs_address = "${address}"
operator_set_id = 0
allocation_manager = "${address}"
key_registrar = "${address}"
epoch_log = "${address}"
`
const files = {
  'pod.yaml': pod(`registry.example.com/wallet@${digest}`),
  'eigenx.toml': eigenxToml,
}

let prepared: CliResult
let written: Record<string, string>
beforeAll(async () => {
  prepared = await runCli(
    ['release', 'prepare', 'pod.yaml', '--config', 'eigenx.toml', '--out', 'release'],
    files,
  )
  written = Object.fromEntries([...prepared.files].map(([path, text]) => [path, String(text)]))
})

test('release prepare writes the initdata, the policy, the pod and the pins', () => {
  expect(prepared.code).toBe(0)
  expect(Object.keys(written).sort()).toEqual([
    'release/initdata.toml',
    'release/pod.yaml',
    'release/policy.rego',
    'release/release.json',
    'release/sources.json',
  ])
  expect(JSON.parse(written['release/release.json'] ?? '')).toMatchObject({
    imageDigest: digest,
    publicEnv: { EIGENX_TEE_INITDATA_SHA384: expect.stringMatching(/^[0-9a-f]{96}$/) },
  })
  expect(parse(written['release/initdata.toml'] ?? '')).toMatchObject({
    data: { 'eigenx.toml': eigenxToml, 'policy.rego': written['release/policy.rego'] },
  })
})

const annotation = () =>
  /cc_init_data: (\S+)/.exec(written['release/pod.yaml'] ?? '')?.[1] ?? 'no annotation'

test('policy explain accepts the prepared policy, initdata and annotation', async () => {
  const all = { ...written, 'release/annotation': annotation() }
  for (const name of ['policy.rego', 'initdata.toml', 'annotation']) {
    const { code, out } = await runCli(['policy', 'explain', `release/${name}`], all)
    expect(`${name} ${code} ${out.at(-1)}`).toContain(`${name} 0 ACCEPTABLE`)
  }
})

test('initdata with a forbidden file is reported as refused, pinned or not', async () => {
  const f = `${written['release/initdata.toml']}\n"apf.json" = "{}"\n`
  const { out } = await runCli(['policy', 'explain', 'f'], { f })
  expect(out.at(-1)).toBe('REFUSED for keys, pinned or not')
})

test('release prepare computes the same pin from existing initdata', async () => {
  const release: unknown = JSON.parse(written['release/release.json'] ?? '')
  const { code, out } = await runCli(['release', 'prepare', 'a', '--json'], { a: annotation() })
  expect(code).toBe(0)
  const { publicEnv } = JSON.parse(out[0] ?? '')
  expect(release).toMatchObject({ publicEnv })
})

test('release prepare distinguishes a manifest from initdata, however it is formatted', async () => {
  const json = JSON.stringify(parseYaml(files['pod.yaml']))
  const argv = ['release', 'prepare', 'p', '--config', 'eigenx.toml']
  expect(await runCli(argv, { ...files, p: json })).toMatchObject({ code: 0 })
  const { err } = await runCli(argv, { ...files, p: '' })
  expect(err.join('\n')).toContain('The file holds no pod and no workload')
  const document = `# ours\n\nversion = "0.1.0"\nalgorithm = "sha384"\n[data]\n"policy.rego" = '''\nkind: x'''\n`
  const forms = [
    document,
    document.replaceAll('\n', '\r\n'),
    document.replace('version', "'version'"),
  ]
  for (const p of forms)
    expect(await runCli(['release', 'prepare', 'p'], { p })).toMatchObject({ code: 1 })
})

test('an image without a digest is refused, with a hint', async () => {
  const { code, err } = await runCli(['release', 'prepare', 'p'], { p: pod('wallet:latest') })
  expect(code).toBe(2)
  expect(err.join('\n')).toContain('sha256')
})

test('an eigenx.toml that pods would refuse is refused, and a missing one explained', async () => {
  const argv = ['release', 'prepare', 'pod.yaml', '--config']
  const toml = eigenxToml.replace(/app_id.*/, '')
  const wrong = await runCli([...argv, 'eigenx.toml'], { ...files, 'eigenx.toml': toml })
  expect([wrong.code, wrong.err[0]]).toEqual([2, expect.stringContaining('release app-id')])
  const missing = await runCli([...argv, 'gone.toml'], files)
  expect([missing.code, missing.err[0]]).toEqual([2, expect.stringContaining('fill in')])
})

test('release prepare reports PIN_NOT_READ for operators without an EpochLog', async () => {
  const argv = ['release', 'prepare', 'pod.yaml', '--config', 'eigenx.toml', '--json']
  const codes = async (toml: string) => {
    const { out } = await runCli(argv, { ...files, 'eigenx.toml': toml })
    const { findings }: { findings: { code: string }[] } = JSON.parse(out.join('\n'))
    return findings.map(({ code }) => code)
  }
  expect(await codes(eigenxToml)).not.toContain('PIN_NOT_READ')
  const key = `master_public_key = "${'ab'.repeat(96)}"`
  expect(await codes(eigenxToml.replace(/epoch_log.*/, key))).toContain('PIN_NOT_READ')
})

test('the error for a helper image without a digest names --with-helper', async () => {
  const argv = ['release', 'prepare', 'pod.yaml', '--with-helper', 'eigenx-helper:latest']
  const { code, err } = await runCli([...argv, '--config', 'eigenx.toml'], files)
  expect([code, err[0]]).toEqual([2, expect.stringMatching(/^--with-helper: .*sha256/)])
})

test('a pod whose image configuration is unavailable is refused, with a hint at --image-config', async () => {
  const argv = ['release', 'prepare', 'pod.yaml', '--config', 'eigenx.toml']
  const { code, out, err } = await runCli(argv, files, { noRegistry: true })
  expect([code, out]).toEqual([1, []])
  expect(err.join('\n')).toContain('--image-config')
})

test('the configuration of an image fills in what the pod does not say', async () => {
  const image = `registry.example.com/wallet@${digest}`
  const yaml = pod(image).replace(/ {6}command.*\n/, '')
  const config = JSON.stringify({ config: { Entrypoint: ['/entry'], Cmd: ['run'] } })
  const { code, files: made } = await runCli(
    ['release', 'prepare', 'p', '--out', 'release', '--image-config', `${image}=config.json`],
    { p: yaml, 'config.json': config },
  )
  expect(code).toBe(0)
  expect(String(made.get('release/policy.rego'))).toMatch(/"args": ?\[\s*"\/entry",\s*"run"\s*\]/)
})

test('a policy that allows everything is refused with exit 1, also in initdata', async () => {
  const rego = 'package agent_policy\ndefault ExecProcessRequest := true\n'
  const document = `version = "0.1.0"\nalgorithm = "sha384"\n[data]\n"policy.rego" = '''\n${rego}'''\n`
  for (const text of [rego, document]) {
    const { code, out } = await runCli(['policy', 'explain', 'f', '--json'], { f: text })
    expect(code).toBe(1)
    expect(JSON.parse(out[0] ?? '')).toMatchObject({ accepted: false })
  }
})

test('initdata without a policy is refused: the agent then allows everything', async () => {
  const document = 'version = "0.1.0"\nalgorithm = "sha384"\n[data]\n"aa.toml" = ""\n'
  expect((await runCli(['release', 'prepare', 'f'], { f: document })).code).toBe(1)
  const { code, out } = await runCli(['policy', 'explain', 'f', '--json'], { f: document })
  expect(code).toBe(1)
  expect(JSON.parse(out[0] ?? '').findings).toMatchObject([
    { code: 'INITDATA_FILE_MISSING' },
    { code: 'POLICY_MISSING' },
  ])
})

test('initdata of an unsupported version is refused', async () => {
  const document =
    'version = "9.9.9"\nalgorithm = "sha256"\n[data]\n"policy.rego" = "package agent_policy"\n'
  const { code, err } = await runCli(['release', 'prepare', 'f'], { f: document })
  expect(code).toBe(1)
  expect(err[0]).toMatch(/^INITDATA_INVALID: .*version/)
})

test.each([
  ['nothing', ''],
  ['garbage', '\u0000\u0001'],
  ['a bomb of brackets', '['.repeat(100_000)],
])('%s instead of initdata is refused without a crash', async (_, text) => {
  const { code, err } = await runCli(['policy', 'explain', 'f'], { f: text })
  expect(code).toBe(1)
  expect(err[0]).toMatch(/^INITDATA_INVALID: /)
})

describe('release diff', () => {
  const document = (changes: [string, string][]) => {
    const text = written['release/initdata.toml'] ?? ''
    return changes.reduce((all, [from, to]) => all.replace(from, to), text)
  }
  const diff = async (...changes: [string, string][]) =>
    await runCli(['release', 'diff', 'a', 'b'], { a: document([]), b: document(changes) })

  test('release diff prints the path of each change, with the old value before the new', async () => {
    const { code, out } = await diff(
      ['--serve', '--debug'],
      ['CAP_KILL', 'CAP_SYS_ADMIN'],
      ['credentials = []', 'credentials = [1]'],
    )
    expect([code, out]).toEqual([
      0,
      [
        '- cdh.toml  credentials = []',
        '+ cdh.toml  credentials = [1]',
        '- policy.containers[wallet].args  ["/usr/bin/wallet","--serve"]',
        '+ policy.containers[wallet].args  ["/usr/bin/wallet","--debug"]',
        '- policy.containers[wallet].capabilities[]  "CAP_KILL"',
        '+ policy.containers[wallet].capabilities[]  "CAP_SYS_ADMIN"',
      ],
    ])
  })

  test('release diff reports equal initdata, and a changed rule set', async () => {
    expect((await diff()).out).toEqual(['Both let the pod do the same.'])
    const { out } = await diff(['default ', 'default  '])
    expect(out.map((line) => line.replace(/ \(.*/, ''))).toEqual([
      expect.stringMatching(/^- rules {2}eigenx/),
      '+ rules  unknown',
    ])
  })

  test('release diff refuses a file that is not initdata', async () => {
    const { code, err } = await runCli(['release', 'diff', 'a', 'a'], { a: 'apiVersion: v1' })
    expect([code, err[0]]).toEqual([1, expect.stringMatching(/^INITDATA_INVALID/)])
  })
})
