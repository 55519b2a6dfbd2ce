/** `decideRelease` as the rules of the search, for an app with one image, one variable, one option and no secrets. @module */
import { parseEigenxToml } from '../../../helper/config/eigenx-toml.ts'
import { parseInitdata } from '../../../policy/initdata/parse.ts'
import { PIN_KEYS } from '../../../policy/judge/release.ts'
import { utf8ToBytes } from '../../../sdk/bytes.ts'
import type { AppReleases, ReleaseContent } from '../../../sdk/chain/app-releases.ts'
import { EMPTY_POLICY } from '../../../sdk/chain/release-event.ts'
import type { Release } from '../../../sdk/chain/types.ts'
import { applyStrictness, type Change, missingFlags } from '../../../toolkit/chain/changes.ts'
import { DISCLOSURE } from '../../../toolkit/chain/release-info.ts'
import type { MergeBase } from '../../../toolkit/release/folder/base.ts'
import type { ReleaseFolder } from '../../../toolkit/release/folder/folder.ts'
import { decideRelease, type Facts, newestRecord } from '../../../toolkit/release/plan/decide.ts'
import { APP, configOf } from '../../toolkit/release/kit.ts'
import type { Command, OnChain, Result, Rules, Values } from './model.ts'

const EMPTY_BASE: MergeBase = { app: APP, recordKey: '00'.repeat(32) }
const config = parseEigenxToml(configOf(APP))
/** No release pins it, which spares each plan the analysis of a pod. */
const initdata = parseInitdata(
  utf8ToBytes('version = "0.1.0"\nalgorithm = "sha384"\n[data]\npod = ""\n'),
)

function memoize<A extends unknown[], R>(work: (...args: A) => R): (...args: A) => R {
  const results = new Map<string, R>()
  return (...args) => {
    const key = JSON.stringify(args)
    if (!results.has(key)) results.set(key, work(...args))
    return results.get(key) as R
  }
}

function folderOf({ level, image, disclose, option }: Values, strict: string): ReleaseFolder {
  const imageDigest = `sha256:${String(image).padStart(64, '0')}`
  const publicEnv = {
    [PIN_KEYS.initdata]: `${level}a${image}a${Number(option)}`.padStart(96, 'f'),
    LEVEL: String(level),
    OPTION: String(option),
  }
  const registry = 'registry.example.com/app'
  return {
    config,
    label: {},
    home: '',
    content: { imageDigest, registry, publicEnv, encryptedEnv: '', containerPolicy: EMPTY_POLICY },
    initdata,
    secrets: { encryptedEnv: '' },
    images: [imageDigest],
    imageNames: ['app'],
    settings: {
      'app.image': String(image),
      'public LEVEL': String(level),
      ...(option && { 'option acme_directory': 'staging' }),
    },
    overridden: [],
    workload: 'Deployment/app',
    hostAccess: [],
    permissions: [],
    allowHost: [],
    strict,
    sameAppIdAs: [],
    disclose,
  }
}

export function createRules(strict: string, decide = decideRelease): Rules {
  const stored: unknown[] = []
  const store = memoize((value: ReleaseContent | MergeBase) => String(stored.push(value) - 1))
  const baseAt = (name: string): MergeBase => stored[Number(name)] as MergeBase
  const releaseAt = (name: string): Release =>
    Object({ ...(stored[Number(name)] as object), rmsReleaseId: 0n, block: { timestamp: 0 } })
  const folders = memoize(folderOf)
  const factsOf = (chain: OnChain | undefined, base: MergeBase): Facts => {
    const [current, pending, cancelled] = [chain?.current, chain?.pending, chain?.cancelled].map(
      (name) => (name === undefined ? undefined : releaseAt(name)),
    )
    const releases = { status: chain ? 'STARTED' : 'NONE', current, pending } as AppReleases
    return { releases, cancelled, base }
  }
  const commitsOf = memoize((chain: OnChain | undefined) => {
    const record = newestRecord(factsOf(chain, EMPTY_BASE))
    return [record, ...Object.values(record?.changes ?? {})].map((one) => one?.commit ?? '')
  })
  const needsFlag = (changes: readonly Change[]): boolean =>
    missingFlags(applyStrictness(changes, { strict, optIns: ['deploy'] }, {}).changes, {}).includes(
      '--allow-stale',
    )

  const run = memoize(
    (
      chain: OnChain | undefined,
      base: string,
      intent: () => Parameters<typeof decide>[1],
      _key: unknown,
    ): Result => {
      const decision = decide(factsOf(chain, baseAt(base)), intent())
      const { imageDigest, registry, publicEnv, encryptedEnv, containerPolicy } = decision.content
      const values = {
        level: Number(publicEnv.LEVEL),
        image: Number(imageDigest.slice('sha256:'.length)),
        disclose: DISCLOSURE in publicEnv,
        option: publicEnv.OPTION === 'true',
      }
      const release = store({ imageDigest, registry, publicEnv, encryptedEnv, containerPolicy })
      const { proposed = baseAt(base), sent = baseAt(base) } = decision.base ?? {}
      return {
        isStale: needsFlag(decision.changes),
        sent: decision.mustSend ? { release, values } : undefined,
        base: { proposed: store(proposed), sent: store(sent) },
      }
    },
  )

  function deploy(chain: OnChain | undefined, base: string, command: Command): Result {
    const { values, hasImage, allowStale, git: history } = command
    const named = commitsOf(chain)
    const git = {
      commit: history.commit,
      hasBase: history.hasNotes === true,
      contained: named.filter((one) => history.ancestors.includes(one)),
      isOlder: history.descendants.includes(named[0] ?? ''),
    }
    const given = { kind: 'publish', git, allowStale, requested: hasImage ? ['app'] : [] } as const
    return run(chain, base, () => ({ ...given, folder: folders(values, strict) }), [given, values])
  }

  return {
    emptyBase: store(EMPTY_BASE),
    deploy,
    giveUp: (chain, base, to, isCancel) => {
      const kind = isCancel ? 'cancel' : 'rollback'
      return run(chain, base, () => ({ kind, to: releaseAt(to) }), [kind, to])
    },
  }
}
