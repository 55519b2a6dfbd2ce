/** Threshold and identity-based encryption: what one grant costs an operator and a pod. */
import type { Address } from '../sdk/chain/types.ts'
import {
  operatorX,
  partialSign,
  publicShareOf,
  randomScalar,
  thresholdOf,
} from '../sdk/crypto/bls.ts'
import { blsGroup } from '../sdk/crypto/group.ts'
import { decryptWithAppKey, encryptForApp } from '../sdk/crypto/ibe.ts'
import { recombine } from '../sdk/crypto/recombine.ts'
import { sharingOver } from '../sdk/crypto/shamir.ts'
import { bn254PublicKey, signBn254, verifyBn254 } from '../sdk/protocol/bn254.ts'
import { startBn254 } from '../sdk/protocol/bn254-mcl.ts'
import { BUDGETS } from './budgets.ts'
import type { Row } from './row.ts'
import { measureUnits } from './units.ts'

const { evaluatePolynomial, randomPolynomial } = sharingOver(blsGroup)

const APP_ID = '0x144c00000000000000000000000000000000099c'
const PAYLOAD_BYTES = 1024

export async function cryptoRows(): Promise<Row[]> {
  return [...[4, 30].flatMap(recombineRows), ...ibeRows(), ...partialRows(), await bn254Row()]
}

async function bn254Row(): Promise<Row> {
  const secret = new Uint8Array(32).fill(2)
  const digest = new Uint8Array(32).fill(3)
  const [key, signature] = [bn254PublicKey(secret), signBn254(secret, digest)]
  const verify = (): boolean => verifyBn254(key, digest, signature)
  const without = measureUnits(verify, { runs: 5, warmups: 3 })
  await startBn254()
  const note = `${without.toFixed(0)} without mcl`
  return { name: 'BN254 signature verification', value: measureUnits(verify), unit: 'units', note }
}

function partialRows(): Row[] {
  const share = randomScalar()
  let app = 0
  return [
    {
      name: 'partial key, app seen for the first time',
      value: measureUnits(() => partialSign(share, `app-${app++}`), { runs: 40, warmups: 20 }),
      unit: 'units',
      note: 'hash to G1, multiplication by the share',
    },
    {
      name: 'partial key, app seen before',
      value: measureUnits(() => partialSign(share, APP_ID), { runs: 40 }),
      unit: 'units',
    },
  ]
}

function recombineRows(n: number): Row[] {
  const threshold = thresholdOf(n)
  const secret = randomScalar()
  const polynomial = randomPolynomial(secret, threshold - 1)
  const holders = Array.from({ length: n }, (_, i) => {
    const operator: Address = `0x${(i + 1).toString(16).padStart(40, 'c')}`
    const share = evaluatePolynomial(polynomial, operatorX(operator))
    return { operator, publicShare: publicShareOf(share), partial: partialSign(share, APP_ID) }
  })
  const keyOnly = { appId: APP_ID, masterPublicKey: publicShareOf(secret), threshold }
  const input = {
    ...keyOnly,
    publicShares: new Map(holders.map(({ operator, publicShare }) => [operator, publicShare])),
  }
  const partials = holders.map(({ operator, partial }) => ({ operator, partial }))
  const lie = partialSign(randomScalar(), APP_ID)
  const bad = n - threshold
  const spoilt = partials.map((entry, i) => (i < bad ? { ...entry, partial: lie } : entry))
  const good = partials.slice(0, threshold)
  const checked = measureUnits(() => recombine({ ...input, partials: good }), { runs: 40 })
  return [
    {
      name: `recombination, n=${n}, ${threshold} good`,
      value: measureUnits(() => recombine({ ...keyOnly, partials: good }), {
        runs: 40,
        warmups: 40,
      }),
      unit: 'units',
      note: `master public key parsed before; with a check of each partial key ${checked.toFixed(1)}`,
    },
    {
      name: `recombination, n=${n}, ${bad} of ${n} bad`,
      value: measureUnits(() => recombine({ ...input, partials: spoilt }), { runs: 5, warmups: 1 }),
      unit: 'units',
      ...(n === 30 ? { budget: BUDGETS.byzantineRecombineUnits } : {}),
      note: `names all ${bad}; public shares parsed before`,
    },
  ]
}

function ibeRows(): Row[] {
  const secret = randomScalar()
  const masterPublicKey = publicShareOf(secret)
  const appKey = partialSign(secret, APP_ID)
  const plaintext = new Uint8Array(PAYLOAD_BYTES)
  const ciphertext = encryptForApp({ masterPublicKey, appId: APP_ID, plaintext })
  return [
    {
      name: 'IBE encrypt, 1 KiB',
      value: measureUnits(() => encryptForApp({ masterPublicKey, appId: APP_ID, plaintext })),
      unit: 'units',
    },
    {
      name: 'IBE decrypt, 1 KiB',
      value: measureUnits(() => decryptWithAppKey({ appKey, appId: APP_ID, ciphertext })),
      unit: 'units',
    },
  ]
}
