import { spawnSync } from 'node:child_process'
import { expect, it } from 'vitest'
import { MAX_YAML_TOKENS, readYaml } from '../../../policy/yaml/pod-yaml.ts'
import { ROOT } from '../../kit/child.ts'

it('refuses YAML of too many tokens, over all its documents', () => {
  const half = `a:${'\n'.repeat(MAX_YAML_TOKENS / 2)}`
  expect(() => readYaml(`${half}---\n${half}`, (why) => new Error(why))).toThrow(
    expect.objectContaining({ code: 'INPUT_TOO_LARGE' }),
  )
})

it('a manifest that a small heap cannot hold is refused instead of ending the process', () => {
  const script = `import { parsePod } from './policy/prepare/pod.ts'
    try { parsePod('[' + '[[]],'.repeat(200_000) + ']') } catch (error) { console.log(error.message) }`
  const flags = ['--max-old-space-size=96', '--import=tsx', '--input-type=module']
  const { stdout } = spawnSync(process.execPath, [...flags, '-e', script], { cwd: ROOT })
  expect(String(stdout)).toContain('the limit for this size of heap')
})
