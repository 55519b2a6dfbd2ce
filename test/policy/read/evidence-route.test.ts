import { expect, test } from 'vitest'
import { opensEvidenceRoute, REST_SERVER_FILES } from '../../../policy/read/evidence-route.ts'

const unit = (command: string) =>
  `[Unit]\nAfter=network.target\n\n[Service]\nNetworkNamespacePath=/run/netns/podns\nExecStart=${command}\nRestart=always\n`

test.each([
  ['a podVM of cloud-api-adaptor', unit('/usr/local/bin/api-server-rest --features all'), true],
  ['one with another spelling', unit('/usr/local/bin/api-server-rest -f=attestation'), true],
  ['one without evidence', unit('/usr/local/bin/api-server-rest --features resource'), false],
  ['one with the defaults', unit('/usr/local/bin/api-server-rest'), false],
  ['Kata with the parameter', 'quiet agent.guest_components_rest_api=all cgroup=x\n', true],
  [
    'Kata with a later one',
    'agent.guest_components_rest_api=all agent.guest_components_rest_api=resource',
    false,
  ],
  ['Kata with the defaults', 'tsc=reliable no_timer_check agent.log=debug', false],
  ['a parameter of somebody else', 'not.agent.guest_components_rest_api=all', false],
])('opensEvidenceRoute for %s is %s', (_, text, opens) => {
  expect(opensEvidenceRoute(text)).toBe(opens)
})

test('REST_SERVER_FILES lists the systemd unit, our drop-ins and the kernel command line', () => {
  const unit = '/etc/systemd/system/api-server-rest.service'
  expect(REST_SERVER_FILES).toEqual([
    unit,
    `${unit}.d/eigenx-helper.conf`,
    '/run/systemd/system.control/api-server-rest.service.d/eigenx-helper.conf',
    '/proc/cmdline',
  ])
})
