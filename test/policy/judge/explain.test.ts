import { expect, it } from 'vitest'
import { explainAnalysis, explainVerdict } from '../../../policy/judge/explain.ts'
import type { PolicyAnalysis, PolicyVerdict } from '../../../policy/types.ts'

const analysis: PolicyAnalysis = {
  rules: {
    sha256: 'ab',
    name: 'rules',
    version: '1',
    pinsImage: 'digest',
    pinsCommand: true,
    pinsEnv: true,
  },
  rulesSha256: 'ab',
  logsReadable: false,
  containers: [
    {
      path: 'c[0]',
      isSandbox: true,
      layerRoots: [],
      args: [],
      argsExact: true,
      env: [],
      execCommands: [],
    },
    {
      path: 'c[1]',
      isSandbox: false,
      image: { reference: 'app:1' },
      layerRoots: ['00', '11'],
      args: ['/app'],
      argsExact: true,
      env: ['A=1'],
      execCommands: ['sh'],
    },
    {
      path: 'c[2]',
      isSandbox: false,
      layerRoots: [],
      args: [],
      argsExact: true,
      env: [],
      execCommands: [],
    },
  ],
  findings: [],
}
const verdict: PolicyVerdict = {
  allowed: false,
  pinnedBy: undefined,
  analysis,
  findings: [
    { severity: 'info', code: 'ONE', path: 'a', message: 'One.' },
    { severity: 'warn', code: 'TWO', path: 'b', message: 'Two.' },
    { severity: 'refuse', code: 'THREE', path: 'c', message: 'Three.' },
  ],
}

it('a verdict prints its reasons first, then each container', () => {
  expect(explainVerdict(verdict)).toEqual([
    'refused: 1 reason(s)',
    'rules: rules 1, pins images (digest)',
    '  ✗ THREE  Three.',
    '      at c',
    '  ! TWO  Two.',
    '      at b',
    '  · ONE  One.',
    '      at a',
    '  container c[0]',
    '      sandbox (pause)',
    '  container c[1]',
    '      image   "app:1"',
    '      layers  2 dm-verity roots',
    '      command ["/app"]',
    '      env     1 variable(s)',
    '      exec    1 command(s)',
    '              sh',
    '  container c[2]',
    '      image   not named',
    '      command []',
    '      env     0 variable(s)',
    '  the host cannot read the output of the containers',
  ])
})

it('a verdict says what the release pins', () => {
  const head = (pinnedBy: PolicyVerdict['pinnedBy']) =>
    explainVerdict({ ...verdict, allowed: true, pinnedBy })[0]
  expect(head('initdata')).toBe('allowed: the release pins the whole initdata')
  expect(head('container-policy')).toBe(
    'allowed: the release pins images, commands and environments',
  )
})

it('rules are identified by name, by hash or as hand-written', () => {
  const rules = (changes: Partial<PolicyAnalysis>) =>
    explainAnalysis({ ...analysis, ...changes }, [])[0]
  expect(rules({ rules: undefined })).toBe('rules: unknown (sha256 ab)')
  expect(rules({ rules: undefined, rulesSha256: undefined })).toBe('rules: hand-written')
  const open = analysis.rules && { ...analysis.rules, pinsImage: false as const }
  expect(rules({ rules: open })).toBe('rules: rules 1, does not pin images')
  expect(explainAnalysis(undefined, [])).toEqual([])
})
