/** Checks that the operators can serve a release, before it is published. @module */

import * as z from 'zod'
import type { EigenxConfig } from '../../helper/config/eigenx-toml.ts'
import { withBootstrapViews } from '../../helper/quorum/bootstrap.ts'
import { createQuorumViewer } from '../../helper/quorum/read-chain.ts'
import type { OperatorEndpoint, QuorumView } from '../../helper/quorum/types.ts'
import { PIN_KEYS } from '../../policy/judge/release.ts'
import { HARDENED_BOOT_FEATURE, PCR_PINS_FEATURE } from '../../policy/types.ts'
import { tryJson } from '../../sdk/bytes.ts'
import { GENERATIONS_FEATURE } from '../../sdk/crypto/generation.ts'
import { EigenxError, refusalAsNothing } from '../../sdk/errors.ts'
import { requestBytes } from '../../sdk/http/node-http.ts'
import { isSecureUrl } from '../../sdk/loopback.ts'
import { type ChainOptions, withProviders } from '../chain/app-chain.ts'
import { pinItems, refusesUnhardenedBoot } from '../chain/pins.ts'

const TIMEOUT_MS = 10_000
const MAX_INFO_BYTES = 64 * 1024
const Info = z.object({ features: z.array(z.string()).default([]) })

/**
 * Older operators refuse a release with the pin of key generations.
 * @throws EigenxError QUORUM_NOT_REACHED if fewer than t announce the feature
 */
export async function checkGenerationsServed(
  config: EigenxConfig,
  options: ChainOptions,
): Promise<void> {
  if (config.keyGenerations === undefined) return
  await withView(config, options, (view) => requireFeature(config, view))
}

type PublicEnv = Readonly<Record<string, string>>

/** The pins that older operators refuse, the newest first: its feature implies the others. */
const NEWER_PINS = [
  {
    feature: PCR_PINS_FEATURE,
    name: 'a measurement of 64 digits',
    setting: 'measurements',
    isUsed: (env: PublicEnv) =>
      pinItems(env[PIN_KEYS.measurements]).some(({ length }) => length === 64),
  },
  {
    feature: HARDENED_BOOT_FEATURE,
    name: 'the mark unhardened-boot',
    setting: 'refuse_marks',
    isUsed: refusesUnhardenedBoot,
  },
]

export const findNewerPin = (publicEnv: PublicEnv): (typeof NEWER_PINS)[number] | undefined =>
  NEWER_PINS.find(({ isUsed }) => isUsed(publicEnv))

/**
 * Older operators also refuse a release whose pin has a value that they do not know. `init` writes
 * such pins by default, so only operators that are known to be too old stop the publication.
 * @throws EigenxError QUORUM_NOT_REACHED
 */
export async function checkPinsKnown(
  config: EigenxConfig,
  publicEnv: PublicEnv,
  options: ChainOptions,
): Promise<void> {
  const pin = findNewerPin(publicEnv)
  if (pin === undefined) return
  const view = await withView(config, options, async (found) => found).catch(refusalAsNothing())
  if (view === undefined) return
  const { operators, threshold: needed } = view
  const features = await Promise.all(operators.map((one) => readFeatures(one, config.isTest)))
  const outdated = operators
    .filter((_, index) => features[index]?.includes(pin.feature) === false)
    .map(({ address }) => address)
  const got = operators.length - outdated.length
  if (got >= needed) return
  const message = `does not know ${pin.name}`
  throw new EigenxError(
    'QUORUM_NOT_REACHED',
    `at most ${got} of ${needed} needed operators know ${pin.name}, so no pod of this release would get its key`,
    {
      needed,
      got,
      refusals: outdated.map((operator) => ({ operator, code: 'OPERATOR_PROTOCOL', message })),
    },
    {
      hint: `Remove it from ${pin.setting} until these operators upgrade: ${outdated.join(', ')}.`,
    },
  )
}

/** From the chain where possible, because one bootstrap server could respond in the name of every operator. */
export async function withView<T>(
  config: EigenxConfig,
  options: ChainOptions,
  use: (view: QuorumView) => Promise<T>,
): Promise<T> {
  const { allocationManager, keyRegistrar, bootstrapUrls } = config.operators
  const operators = { ...config.operators, appController: undefined, bootstrapUrls: undefined }
  const readChain = async (): Promise<QuorumView> =>
    createQuorumViewer({ ...withProviders(config, options), operators })()
  if (bootstrapUrls === undefined) return use(await readChain())
  const view = allocationManager && keyRegistrar && (await readChain().catch(() => undefined))
  return view ? use(view) : withBootstrapViews({ exchange: requestBytes }, config, use)
}

async function requireFeature(config: EigenxConfig, view: QuorumView): Promise<void> {
  const { operators, threshold: needed } = view
  const announced = await Promise.all(operators.map((one) => announces(one, config.isTest)))
  const lacking = operators.filter((_, index) => !announced[index]).map(({ address }) => address)
  const got = operators.length - lacking.length
  if (got >= needed) return
  const message = 'is unreachable, or does not announce key generations'
  throw new EigenxError(
    'QUORUM_NOT_REACHED',
    `${got} of ${needed} needed operators support key generations, so no pod of this release would get its key`,
    {
      needed,
      got,
      refusals: lacking.map((operator) => ({ operator, code: 'OPERATOR_PROTOCOL', message })),
    },
    { hint: `These operators are unreachable or need an upgrade: ${lacking.join(', ')}.` },
  )
}

type Endpoint = Pick<OperatorEndpoint, 'address' | 'url'>

async function announces(operator: Endpoint, isTest: boolean): Promise<boolean> {
  return (await readFeatures(operator, isTest))?.includes(GENERATIONS_FEATURE) === true
}

/** @returns `undefined` if the operator is unreachable, or is a Go operator. */
export async function readFeatures(
  { address, url }: Endpoint,
  isTest: boolean,
): Promise<readonly string[] | undefined> {
  if (!isTest && !isSecureUrl(url)) return undefined
  const response = await requestBytes({
    method: 'GET',
    url: `${url}/v2/info`,
    timeoutMs: TIMEOUT_MS,
    maxBytes: MAX_INFO_BYTES,
    peer: `operator ${address}`,
  }).catch(refusalAsNothing())
  return response?.status === 200
    ? Info.safeParse(tryJson(response.body)).data?.features
    : undefined
}
