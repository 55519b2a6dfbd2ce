/** Secrets of a platform's data: what one costs an operator and a manager, alone and in a batch. */
import type { Address } from '../sdk/chain/types.ts'
import { randomScalar } from '../sdk/crypto/bls.ts'
import { combineDelegated, delegate, verifyDelegated } from '../sdk/crypto/delegation.ts'
import { startSecp256k1 } from '../sdk/crypto/secp256k1-mcl.ts'
import type { Domain } from '../sdk/protocol/types.ts'
import { DOMAIN } from '../test/kms/epoch/kit.ts'
import { BUDGETS } from './budgets.ts'
import { MAINNET_SECONDS, measure } from './epoch.ts'
import type { Row } from './row.ts'
import { median } from './statistics.ts'
import { measureUnits } from './units.ts'

/** Of four operators. */
const THRESHOLD = 3
const BATCH = 16
const EPOCH_RUNS = 3
const DAY_SECONDS = 86_400

export async function delegationRows(): Promise<Row[]> {
  const pointOf = (scalar: bigint) => delegate(scalar, [GENERATOR]).partials[0] ?? GENERATOR
  const points = Array.from({ length: BATCH }, () => pointOf(randomScalar()))
  const [point = GENERATOR] = points
  const holders = Array.from({ length: THRESHOLD }, (_, i) => {
    const share = randomScalar()
    const operator: Address = `0x${(i + 1).toString(16).padStart(40, 'c')}`
    return { operator, publicShare: pointOf(share), answer: (of = points) => delegate(share, of) }
  })
  const [single, batch] = [[point], points].map((of) =>
    holders.map(({ operator, publicShare, answer }) => ({
      operator,
      publicShare,
      of,
      answer: answer(of),
    })),
  )
  const put = (answers: typeof single = []) => {
    for (const { publicShare, of, answer } of answers)
      if (!verifyDelegated(publicShare, of, answer)) throw new Error('a good answer is refused')
    for (const i of answers[0]?.of.keys() ?? [])
      combineDelegated(
        answers.map(({ operator, answer }) => ({ operator, partial: answer.partials[i] ?? point })),
      )
  }
  const share = randomScalar()
  await startSecp256k1()
  const [check, one, many] = [
    () =>
      holders[0] &&
      single?.[0] &&
      verifyDelegated(holders[0].publicShare, [point], single[0].answer),
    () => put(single),
    () => put(batch),
  ].map((run) => measureUnits(run, { runs: 40, warmups: 20 })) as [number, number, number]
  const publicShare = pointOf(share)
  const partial = measureUnits(() => delegate(share, [point], publicShare), {
    runs: 40,
    warmups: 20,
  })
  const epochOf = async (domain?: Domain) => {
    const runs: number[] = []
    while (runs.length < EPOCH_RUNS) runs.push((await measure(4, { domain })).reshare.units)
    return median(runs)
  }
  await measure(2)
  const appsEpoch = await epochOf()
  const epoch = await epochOf({ ...DOMAIN, delegation: { chainId: 1, contract: DOMAIN.avs } })
  return [
    { name: 'part of a secret with its proof', value: partial, unit: 'units' },
    { name: 'manager of 4 operators, one secret', value: one, unit: 'units' },
    { name: 'the same over one check of a proof', value: one / check, unit: 'times' },
    { name: `a batch of ${BATCH} over one secret`, value: many / one, unit: 'times' },
    {
      name: 'reshare of a platform’s key, n = 4: all operators together',
      value: epoch,
      unit: 'units',
    },
    {
      name: 'a platform’s daily reshare, over those of the apps’ key on mainnet',
      value: (100 * epoch * MAINNET_SECONDS) / appsEpoch / DAY_SECONDS,
      unit: '%',
      budget: BUDGETS.tenantResharePercent,
    },
  ]
}

const GENERATOR = Uint8Array.from(
  Buffer.from('0279be667ef9dcbbac55a06295ce870b07029bfcdb2dce28d959f2815b16f81798', 'hex'),
)
