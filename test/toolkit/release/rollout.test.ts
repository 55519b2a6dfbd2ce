/** When `deploy` may apply a manifest. */
import { expect, test } from 'vitest'
import { findObstacle } from '../../../toolkit/release/deploy/deploy.ts'

test.each([
  ['final', 'ready', true, undefined],
  ['final', 'unconfirmed', true, 'operators-unready'],
  ['final', 'unconfirmed', false, undefined],
  ['final', 'refused', false, 'operators-unready'],
  ['inactive', 'ready', true, 'inactive'],
  ['timelocked', 'ready', true, 'timelocked'],
  ['unsigned', 'ready', true, 'unsigned'],
] as const)(
  'a %s release, service %s, probe %s: the obstacle is %s',
  (status, verdict, probe, expected) => {
    const service = { verdict, summary: '', warnings: [], obstacles: [] }
    expect(findObstacle({ status, service, app: '0x' }, { probe })?.status).toBe(expected)
  },
)
