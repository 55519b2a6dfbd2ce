/**
 * Which key generations a pod gets. The release and the attested initdata must list the same ones:
 * a running pod matches every later release that pins its initdata, so the release alone would hand
 * a new generation to a pod that is already compromised.
 * @module
 */
import {
  GENERATIONS_PIN,
  listedGenerations,
  pinnedGenerations,
} from '../../policy/judge/generations.ts'
import type { Initdata } from '../../policy/types.ts'
import { DEFAULT_GENERATIONS } from '../../sdk/crypto/generation.ts'
import { EigenxError, requestInvalid } from '../../sdk/errors.ts'
import { memoize } from '../../sdk/memoize.ts'
import type { SecretsRequest } from '../../sdk/wire/secrets.ts'
import type { DecisionTrail } from './trail.ts'
import type { ReleaseEnv, VerifiedPod } from './types.ts'

type Release = Pick<ReleaseEnv, 'publicEnv'>

const RULE = { name: 'release.key-generations', source: `${GENERATIONS_PIN} of the release` }

const listedIn = memoize((initdata: Initdata) => listedGenerations(initdata).join())
const pinnedIn = ({ publicEnv }: Release): string =>
  (pinnedGenerations(publicEnv) ?? DEFAULT_GENERATIONS).join()

export const matchesGenerations = (initdata: Initdata, release: Release): boolean =>
  listedIn(initdata) === pinnedIn(release)

/**
 * Sets `trail.generations` if the release pins them. Call it after the initdata pin was checked.
 * @throws EigenxError RELEASE_MISMATCH, BINDING_TOO_WEAK, REPORT_DATA_MISMATCH, REQUEST_INVALID
 */
export function enforceGenerations(
  trail: DecisionTrail,
  release: Release,
  { initdata, vouchedBy }: Pick<VerifiedPod, 'initdata' | 'vouchedBy'>,
  request: Pick<SecretsRequest, 'reportDataVersion' | 'stackId'>,
): void {
  const generations = pinnedGenerations(release.publicEnv)
  const [expected, actual] = [pinnedIn(release), listedIn(initdata.parse())]
  if (generations === undefined && expected === actual) return
  const refusal =
    expected === actual ? findWeakness(vouchedBy, request) : mismatch(expected, actual)
  const inputs = { release: expected, initdata: actual, vouchedBy }
  if (refusal !== undefined) trail.expect(RULE, false, inputs, () => refusal)
  trail.pass(RULE, inputs)
  trail.generations = generations
}

/** For methods without initdata: tokens and `ecdsa`. @throws EigenxError BINDING_TOO_WEAK */
export function requireNoGenerations(trail: DecisionTrail, release: Release, method: string): void {
  if (pinnedGenerations(release.publicEnv) === undefined) return
  trail.enter('binding')
  trail.expect(RULE, false, { release: pinnedIn(release), method }, () => tooWeak('none'))
}

function findWeakness(
  vouchedBy: VerifiedPod['vouchedBy'],
  { reportDataVersion, stackId }: Pick<SecretsRequest, 'reportDataVersion' | 'stackId'>,
): EigenxError | undefined {
  if (vouchedBy !== 'launch') return tooWeak(vouchedBy === 'self' ? 'self-asserted' : 'report_data')
  // Version 1 has no freshness block: evidence from before a firmware fix could be replayed.
  if (reportDataVersion !== 2)
    return new EigenxError(
      'REPORT_DATA_MISMATCH',
      'A release with key generations needs REPORT_DATA version 2.',
      { version: reportDataVersion },
    )
  return stackId === ''
    ? undefined
    : requestInvalid('stack_id', 'A release with key generations is not served to a stack.')
}

const tooWeak = (binding: string): EigenxError =>
  new EigenxError(
    'BINDING_TOO_WEAK',
    'A release with key generations is served only to pods whose launch anchors the initdata.',
    { binding, required: 'launch' },
    { hint: 'Boot a guest image that operators list with enforces_initdata.' },
  )

const mismatch = (expected: string, actual: string): EigenxError =>
  new EigenxError(
    'RELEASE_MISMATCH',
    'The pod’s eigenx.toml lists other key generations than the release.',
    { expected, actual },
    { hint: 'Deploy the manifest that "release prepare" wrote for this release.' },
  )
