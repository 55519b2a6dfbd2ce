import {
  closeSync,
  mkdirSync,
  mkdtempSync,
  openSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, describe, expect, it, vi } from 'vitest'
import { parsePod } from '../../../helper/config/initdata-file.ts'
import { runGuard } from '../../../helper/containers/guard.ts'
import { readOutputMode } from '../../../helper/containers/output-mode.ts'
import { findSealedFiles, findSealedVariables } from '../../../helper/containers/sealed.ts'
import { createAttempts } from '../../../helper/identity/attempts.ts'
import { createQuorumCache } from '../../../helper/quorum/round.ts'
import { joinPolicy } from '../../../policy/read/rego.ts'
import { EIGENX_RULES } from '../../../policy/rule-sets/eigenx/rules.ts'
import { describeSpec } from '../../boot/container-agent.ts'
import { prepare } from '../../policy/prepare/kit.ts'
import { CONFIG } from '../../policy/prepare/volume-kit.ts'

vi.mock('node:timers/promises', () => ({ setTimeout: async () => undefined }))
vi.mock('../../../helper/identity/request-key.ts', () => ({ createRequestKey: async () => ({}) }))
vi.mock('../../../helper/identity/obtain.ts', () => ({ obtainIdentity: async () => 'requested' }))

const SEALED = 'sealed.eyJhbGciOiJFUzI1NiJ9.eyJuYW1lIjoiYSJ9.c2lnbmF0dXJl'
const folder = mkdtempSync(join(tmpdir(), 'decisions-'))
afterAll(() => rmSync(folder, { recursive: true }))

it.each<[string, string[]]>([
  [`A=${SEALED}`, ['A']],
  ['A=sealed.fakejwsheader.ewogICJ2ZXJzaW9u.fakesignature', ['A']],
  ['LISTED=sealed.other', ['LISTED']],
  ...[' ', '\n', '\u0085', '\ufeff'].map((blank): [string, string[]] => [
    `A=${blank}${SEALED}`,
    ['A'],
  ]),
  ...['{ "a":1}', '{\r\n"a":1}', '{\t"a":1}'].map((json): [string, string[]] => [
    `A=sealed.h.${btoa(json)}.s`,
    ['A'],
  ]),
  ['A=sealed.with.a.kiss', []],
  [`A=not ${SEALED}`, []],
  ['A', []],
])('the variable %s leaves %j sealed', (variable, names) => {
  expect(findSealedVariables([variable], '["LISTED=sealed.other"]')).toEqual(names)
})

it('a sealed file of the host is found alone and in a folder, but not among the app’s data', () => {
  for (const name of ['secret/..data', 'rootfs/local/data']) {
    mkdirSync(join(folder, name), { recursive: true })
    writeFileSync(join(folder, name, 'key'), SEALED)
  }
  symlinkSync('..data/key', join(folder, 'secret/key'))
  symlinkSync('..data/missing', join(folder, 'secret/dangling'))
  writeFileSync(join(folder, 'secret/opened'), 'opened')
  const mount = (destination: string, source: string, option = 'ro') => ({
    destination,
    source: join(folder, source),
    options: ['rbind', option],
  })
  const mounts = [
    mount('/folder', 'secret'),
    mount('/file', 'secret/..data/key'),
    mount('/writable', 'secret', 'rw'),
    mount('/shared', 'rootfs/local/data'),
  ]
  expect(findSealedFiles(mounts, folder)).toEqual(['/folder/key', '/file'])
  expect(findSealedFiles(mounts)).toEqual([])
})

it('a container with a NUL byte in an opened value is refused, by the variable’s name alone', async () => {
  const spec = describeSpec(folder, ['A=b', 'KEY=opened\0secret'])
  writeFileSync(join(folder, 'config.json'), JSON.stringify(spec))
  const cwd = vi.spyOn(process, 'cwd').mockReturnValue(folder)
  const reasonFd = openSync(join(folder, 'reason'), 'w')
  const output = await runGuard({ pid: 0, reasonFd, folder, cdiFolder: folder, initdata: [] })
  cwd.mockRestore()
  closeSync(reasonFd)
  expect(output).toBeUndefined()
  expect(readFileSync(join(folder, 'reason'), 'utf8').slice(4)).toBe(
    'eigenx-tee: the container does not start, because there is a NUL byte in "KEY"',
  )
})

describe('the output of containers', () => {
  const DEFAULT = 'default ReadStreamRequest := false\n'
  const GENPOLICY = `${DEFAULT}ReadStreamRequest if {\n    policy_data.request_defaults.ReadStreamRequest == true\n}`
  const policy = (rules: string, ReadStreamRequest: boolean) =>
    joinPolicy(rules, { request_defaults: { ReadStreamRequest } })

  it.each([
    ['our rules deny it', 'discard', policy(EIGENX_RULES, false)],
    ['our rules allow it', 'plain', policy(EIGENX_RULES, true)],
    ['genpolicy denies it', 'discard', policy(GENPOLICY, false)],
    ['genpolicy allows it', 'plain', policy(GENPOLICY, true)],
    ['an edited default allows it', 'plain', policy(GENPOLICY.replace('false', 'true'), false)],
    ['a further rule may allow it', 'plain', policy(`${GENPOLICY}\nReadStreamRequest if x`, false)],
    ['a policy without data denies it', 'discard', DEFAULT],
  ])('where %s is %s', (_, kind, rego) => {
    expect(readOutputMode({ 'policy.rego': rego })).toEqual({ kind, isRequired: false })
  })

  it.each(['logs_to = ["age1"]', 'logs_to = "age1"', 'log_to = []'])(
    'is never plain after %s',
    (line) => {
      expect(() => readOutputMode({ 'eigenx.toml': `[container_guard]\n${line}` })).toThrow()
    },
  )
})

it('a pod that requires the guard requests no key before the guard has run', async () => {
  const proof = join(folder, 'proof')
  const attempt = (requireGuard: boolean) => {
    const { initdataToml } = prepare({ files: { 'eigenx.toml': CONFIG }, requireGuard })
    const pod = parsePod([{ path: 'initdata', bytes: Buffer.from(initdataToml) }])
    return createAttempts(pod, createQuorumCache(), proof)(new AbortController().signal)
  }
  expect(await attempt(false)).toBe('requested')
  await expect(attempt(true)).rejects.toThrow('requires the container guard')
  writeFileSync(proof, '')
  expect(await attempt(true)).toBe('requested')
})
