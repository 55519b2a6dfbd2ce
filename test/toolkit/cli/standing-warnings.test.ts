/** At a terminal, a warning is shown in full once. */
import { expect, onTestFinished, test, vi } from 'vitest'
import * as cluster from '../../../toolkit/release/deploy/cluster.ts'
import * as kubectl from '../../../toolkit/release/rollout/kubectl.ts'
import { runCli } from '../../kit/cli.ts'
import { fakeChain } from '../release/chain-kit.ts'
import { checkout, podOf } from '../release/kit.ts'

const WITHOUT_CLASS = podOf(0).replace(/ +runtimeClassName.*\n/, '')
const IN_FULL = /^warn +RUNTIME_CLASS_MISSING|^warning: .*\(RUNTIME_CLASS_MISSING\)$/m
const IN_SUMMARY = /^warning: still unresolved: .*RUNTIME_CLASS_MISSING.*--verbose/m

function open() {
  const { files } = checkout({ 'pod.yaml': WITHOUT_CLASS })
  async function prepare(isTerminal = true, ...flags: string[]) {
    const result = await runCli(['release', 'prepare', ...flags], files, { isTerminal })
    for (const [path, content] of result.files) files[path] = content
    return result.out.join('\n')
  }
  return { files, prepare }
}

test('a standing warning shrinks to one line, beside a new warning in full', async () => {
  const { files, prepare } = open()
  expect(await prepare()).toMatch(IN_FULL)
  files['pod.yaml'] = WITHOUT_CLASS.replace('command: [/app]', 'command: [/a]\n      command: [/b]')
  const second = await prepare()
  expect(second).toMatch(IN_SUMMARY)
  expect(second).not.toMatch(IN_FULL)
  expect(second).toMatch(/^warning: line \d+: .*\(YAML_KEY_TWICE\)$/m)
})

test('--verbose and a CI log show every warning in full, and use up none', async () => {
  const { prepare } = open()
  const shown = [await prepare(false), await prepare(), await prepare(true, '--verbose')]
  for (const text of [...shown, await prepare(false)]) expect(text).toMatch(IN_FULL)
})

test('deploy shows a warning in full until a deployment is accepted', async () => {
  onTestFinished(() => void vi.restoreAllMocks().unstubAllEnvs())
  fakeChain()
  const check = vi
    .fn(async (): Promise<string[]> => [])
    .mockResolvedValueOnce(['the cluster refuses'])
  const start = async () => ({ status: 'applied', reasons: [] })
  vi.spyOn(kubectl, 'openKubectl').mockResolvedValue(Object({}))
  vi.spyOn(cluster, 'openCluster').mockResolvedValue(
    Object({ name: { kind: 'cluster', context: 'test' }, check, start }),
  )
  const { files } = open()
  const runs = []
  for (let run = 0; run < 3; run++) {
    const argv = ['deploy', '--context', 'test', '--no-probe']
    const result = await runCli(argv, files, { isTerminal: true })
    for (const [path, content] of result.files) files[path] = content
    const said = result.err.join('\n')
    runs.push([result.code, IN_FULL.test(said), IN_SUMMARY.test(said)])
  }
  expect(runs).toEqual([
    [1, true, false],
    [0, true, false],
    [0, false, true],
  ])
})

test('a warning that ends and returns is new again', async () => {
  const { files, prepare } = open()
  for (const yaml of [WITHOUT_CLASS, podOf(0), WITHOUT_CLASS]) {
    files['pod.yaml'] = yaml
    expect(IN_FULL.test(await prepare())).toBe(yaml === WITHOUT_CLASS)
  }
})
