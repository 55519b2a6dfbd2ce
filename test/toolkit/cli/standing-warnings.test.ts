/** At a terminal, a warning is shown in full once. */
import { expect, test } from 'vitest'
import { runCli } from '../../kit/cli.ts'
import { checkout, podOf } from '../release/kit.ts'

const WITHOUT_CLASS = podOf(0).replace(/ +runtimeClassName.*\n/, '')
const IN_FULL = /^warn +RUNTIME_CLASS_MISSING/m
const IN_SUMMARY = /^Still applies: .*RUNTIME_CLASS_MISSING.*--verbose/m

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
  expect(second).toMatch(/^warn +YAML_KEY_TWICE/m)
})

test('--verbose and a CI log show every warning in full, and use up none', async () => {
  const { prepare } = open()
  const shown = [await prepare(false), await prepare(), await prepare(true, '--verbose')]
  for (const text of [...shown, await prepare(false)]) expect(text).toMatch(IN_FULL)
})

test('a warning that ends and returns is new again', async () => {
  const { files, prepare } = open()
  for (const yaml of [WITHOUT_CLASS, podOf(0), WITHOUT_CLASS]) {
    files['pod.yaml'] = yaml
    expect(IN_FULL.test(await prepare())).toBe(yaml === WITHOUT_CLASS)
  }
})
