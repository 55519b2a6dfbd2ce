/** Formats of earlier releases. */
import { openBackupV1 } from '../../../kms/upgrade/backup-v1.ts'
import { parseCertifiedV1 } from '../../../kms/upgrade/codec-v1.ts'
import { type Fixture, openFixture } from '../../kit/releases.ts'
import { type Target, total, verifier } from './kit.ts'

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
