/** `installFilter` with a stand-in for nsenter. `filter.long.test.ts` loads the rules into a kernel. */
import { spawnSync } from 'node:child_process'
import { expect, test, vi } from 'vitest'
import { installFilter } from '../../../helper/containers/filter.ts'

vi.mock('node:child_process', async (original) => ({ ...(await original()), spawnSync: vi.fn() }))

/** @returns Each program's input. */
function install(failing?: string) {
  const inputs = new Map<string, string>()
  vi.mocked(spawnSync).mockImplementation((_, args, options) => {
    const [, program = ''] = args as string[]
    inputs.set(program, String(options?.input))
    return Object({ status: program === failing ? 1 : 0, stderr: '' })
  })
  installFilter('/guard', ['8080/tcp'])
  return inputs
}

test.each([
  ['iptables-restore', 1],
  ['ip6tables-restore', 58],
])('%s admits only loopback, ICMP, the open ports and replies', (program, icmp) => {
  const rules = install().get(program)?.split('\n') ?? []
  expect(rules.filter((rule) => rule.startsWith(':'))).toEqual([':INPUT DROP', ':FORWARD DROP'])
  expect(rules.filter((rule) => rule.endsWith('ACCEPT'))).toEqual([
    '-A INPUT -i lo -j ACCEPT',
    `-A INPUT -p ${icmp} -j ACCEPT`,
    '-A INPUT -p tcp --dport 8080 -j ACCEPT',
    '-A INPUT -m conntrack --ctstate ESTABLISHED --ctdir REPLY -j ACCEPT',
  ])
})

test.each(['iptables-restore', 'ip6tables-restore', 'sh'])(
  'the guard refuses the container if %s fails',
  (program) => {
    expect(() => install(program)).toThrow('cannot install its packet filter')
  },
)
