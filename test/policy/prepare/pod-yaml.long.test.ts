import { expect, it } from 'vitest'
import { MAX_YAML_TOKENS, readYaml } from '../../../policy/yaml/pod-yaml.ts'

it('refuses YAML of too many tokens, over all its documents', () => {
  const half = `a:${'\n'.repeat(MAX_YAML_TOKENS / 2)}`
  expect(() => readYaml(`${half}---\n${half}`, (why) => new Error(why))).toThrow(
    expect.objectContaining({ code: 'INPUT_TOO_LARGE' }),
  )
})
