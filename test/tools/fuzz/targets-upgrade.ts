/** Formats of earlier releases. */

import { parseDstackLog } from '../../../certs/deprecated/dstack-log.ts'
import { parseAgentLog } from '../../../certs/deprecated/event-logs.ts'
import { parseCertifiedV1 } from '../../../kms/epoch/genesis/codec-v1.ts'
import { openBackupV1 } from '../../../kms/upgrade/backup-v1.ts'
import { utf8ToBytes } from '../../../sdk/bytes.ts'
import { type Fixture, openFixture } from '../../kit/releases.ts'
import { JSON_TOKENS, ofText, type Target, total, verifier } from './kit.ts'

function fromFixture<T>(read: (fixture: Fixture) => T): T {
  const fixture = openFixture('6951a60')
  try {
    return read(fixture)
  } finally {
    fixture.remove()
  }
}

const backups = (): Uint8Array[] => [
  new Uint8Array(fromFixture(({ read }) => read('operator-1/backup'))),
]

export const UPGRADE_TARGETS: readonly Target[] = [
  {
    name: 'dstack-log',
    seeds: async () => [
      utf8ToBytes(
        '[{"imr":3,"event_type":134217729,"digest":"","event":"app-id","event_payload":"01"}]',
      ),
    ],
    prepare: () => total(ofText(parseDstackLog)),
    dictionary: JSON_TOKENS,
    cost: 2,
  },
  {
    name: 'agent-log',
    seeds: async () => [utf8ToBytes(`INIT sha384/${'0'.repeat(96)}\ndomain operation content\n`)],
    prepare: () => total(ofText(parseAgentLog)),
    dictionary: ['INIT ', '\n', '\r', ' '],
    cost: 2,
  },
  {
    name: 'certified-v1',
    seeds: async () => fromFixture(({ entries }) => entries.map(({ body }) => body)),
    prepare: () => total(parseCertifiedV1),
    dictionary: [],
    cost: 2,
  },
  {
    name: 'backup-v1',
    seeds: async () => backups(),
    prepare: () => {
      const key = Buffer.from(`${fromFixture(({ read }) => read('backup-key.hex'))}`, 'hex')
      return verifier(backups(), (file) => openBackupV1(file, { how: 'key', key }))
    },
    dictionary: [],
    cost: 20,
  },
]
