/** Which successors of an output can be skipped without the operator set of their own block. */
import { beforeAll, expect, it } from 'vitest'
import type { OperatorSet } from '../../../sdk/chain/types.ts'
import { thresholdOf } from '../../../sdk/crypto/bls.ts'
import { sortByAddress } from '../../../sdk/protocol/codec.ts'
import { signStatement } from '../../../sdk/protocol/digest.ts'
import { outputStatement } from '../../../sdk/protocol/messages.ts'
import { outputHash } from '../../../sdk/protocol/output.ts'
import { isForged } from '../../../sdk/protocol/signers.ts'
import { attemptIdOf } from '../../../sdk/protocol/terms.ts'
import { AGED_DOMAIN, type AgedLog, blockAt, createAgedLog } from '../../kit/aged-log.ts'

type Members = AgedLog['members']

let log: AgedLog
let strangers: Members
beforeAll(async () => {
  log = createAgedLog({ n: 7 })
  strangers = createAgedLog({ n: 3, signers: 2 }).members
})

const setOf = (members: Members): OperatorSet => ({
  ...AGED_DOMAIN,
  block: blockAt(1),
  operators: members.map(({ address }) => ({
    address,
    socket: '',
    signingKey: { curve: 'ecdsa', address },
  })),
})

// Of seven members two may be Byzantine. Strangers that are named as members always sign.
it.each([
  { kept: 7, joining: 0, signing: 2, registered: 7, forged: true },
  { kept: 7, joining: 3, signing: 2, registered: 7, forged: true },
  { kept: 3, joining: 1, signing: 2, registered: 7, forged: true },
  { kept: 1, joining: 0, signing: 1, registered: 1, forged: true },
  { kept: 3, joining: 1, signing: 1, registered: 3, forged: true },
  { kept: 4, joining: 0, signing: 2, registered: 4, forged: true },
  { kept: 3, joining: 1, signing: 2, registered: 3, forged: false },
  { kept: 4, joining: 0, signing: 3, registered: 7, forged: false },
  { kept: 7, joining: 0, signing: 5, registered: 0, forged: false },
])(
  '$kept members kept, $joining joining, $signing of the kept signing, $registered still registered: forged is $forged',
  ({ kept, joining, signing, registered, forged }) => {
    const newcomers = strangers.slice(0, joining)
    const members = sortByAddress(
      [...log.members.slice(0, kept), ...newcomers],
      (one) => one.address,
    )
    const previous = log.winner(1)
    const output = {
      ...previous.output,
      threshold: thresholdOf(members.length),
      members: members.map(({ address }) => ({ address, encryptionKey: new Uint8Array(32) })),
      publicShares: members.map(() => log.mpk),
    }
    const statement = outputStatement(
      AGED_DOMAIN,
      attemptIdOf(AGED_DOMAIN, output),
      outputHash(AGED_DOMAIN, output),
    )
    const signatures = [...log.members.slice(0, signing), ...newcomers].map(({ address, key }) => ({
      operator: address,
      signature: signStatement(key, statement),
    }))
    const operatorSet = setOf([...log.members.slice(0, registered), ...newcomers])
    const sets = { before: setOf(log.members), operatorSet }
    expect(isForged(AGED_DOMAIN, { output, certificate: { signatures } }, previous, sets)).toBe(
      forged,
    )
  },
)
