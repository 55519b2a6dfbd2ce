/** A release's requirements of a pod, and the refusal for each. */
import { describe, expect, it } from 'vitest'
import {
  enforceBinding,
  enforceRegistry,
  enforceVerdict,
  type ReleaseVerdict,
  recordRelease,
  selectRelease,
} from '../../../kms/authorize/release.ts'
import { settleRefused } from '../../../kms/authorize/token.ts'
import { startTrail } from '../../../kms/authorize/trail.ts'
import { releaseDemand } from '../../../policy/judge/release.ts'
import type { Finding, PolicyVerdict } from '../../../policy/types.ts'
import type { Release } from '../../../sdk/chain/types.ts'
import { EigenxError } from '../../../sdk/errors.ts'
import { refusalOf } from '../../kit/errors.ts'
import { APP, IMAGE, makeRelease, REPOSITORY } from '../kit.ts'

describe('the binding of the initdata', () => {
  const [launch, self, image] = ['launch', 'self', 'image'] as const
  it.each<
    [Parameters<typeof enforceBinding>[1], Parameters<typeof enforceBinding>[2], boolean, boolean]
  >([
    [undefined, launch, true, true],
    [undefined, image, true, true],
    [undefined, self, false, true],
    [undefined, self, true, false],
    ['report_data', self, true, true],
    [launch, launch, true, true],
    [launch, image, false, false],
    [launch, self, false, false],
  ])('release %s, anchored by %s, opt-in needed: %s -> %s', (minimum, by, needed, allowed) => {
    const trail = startTrail()
    const refusal = refusalOf(() => enforceBinding(trail, minimum, by, needed))
    expect(refusal).toEqual(
      allowed
        ? 'accepted'
        : {
            code: 'BINDING_TOO_WEAK',
            details: { binding: by === self ? 'self-asserted' : 'report_data', required: launch },
          },
    )
    expect(trail.checks.map(({ result }) => result)).toEqual([allowed ? 'passed' : 'failed'])
  })
})

describe('a verdict about the policy', () => {
  const finding = (code: string, severity: Finding['severity'] = 'refuse'): Finding => {
    return { code, severity, path: 'p', message: 'm' }
  }
  const texts = { rules: '', source: '', excess: 'too much', hint: '' }
  const demand = releaseDemand(makeRelease())
  const judge = (verdict: ReleaseVerdict) => {
    const trail = startTrail()
    const refusal = refusalOf(() => enforceVerdict(trail, verdict, demand, texts))
    expect(trail.findings).toEqual(verdict.findings)
    return { refusal, marks: trail.marks }
  }

  it('a release that is pinned only by its image digest gets the digest-only mark', () => {
    const pinned = (pinnedBy: ReleaseVerdict['pinnedBy']) =>
      judge({ allowed: true, pinnedBy, findings: [finding('NOTED', 'warn')] })
    expect(pinned('digest-only')).toEqual({ refusal: 'accepted', marks: ['digest-only'] })
    expect(pinned('initdata')).toEqual({ refusal: 'accepted', marks: [] })
  })

  it.each([
    ['IMAGE_NOT_IN_RELEASE', 'RELEASE_MISMATCH'],
    ['LAYERS_NOT_IN_RELEASE', 'RELEASE_MISMATCH'],
    ['INITDATA_NOT_PINNED', 'RELEASE_MISMATCH'],
    ['EXEC_ALLOWED', 'POLICY_TOO_PERMISSIVE'],
  ])('%s is refused as %s', (code, expected) => {
    const findings = [finding('IMAGE_NOT_IN_RELEASE', 'warn'), finding('OTHER'), finding(code)]
    const { refusal } = judge({ allowed: false, pinnedBy: undefined, findings })
    expect(refusal).toMatchObject({ code: expected })
    if (expected === 'POLICY_TOO_PERMISSIVE')
      expect(refusal).toHaveProperty('details.findings.length', 2)
  })
})

describe('a pod of the previous release', () => {
  const [current, before] = [
    makeRelease(),
    makeRelease({ imageDigest: `sha256:${'22'.repeat(32)}` }),
  ]
  const { block } = current
  const decision = {
    creator: APP,
    status: 'STARTED',
    release: current,
    block,
    latest: block,
  } as const
  const choose = async (
    previous: (() => Promise<Release | undefined>) | undefined,
    ...fit: Release[]
  ) => {
    const trail = startTrail()
    const { release } = await selectRelease(
      { ...decision, ...(previous === undefined ? {} : { previous }) },
      trail,
      ({ imageDigest }) => fit.some((one) => one.imageDigest === imageDigest),
    )
    return [release === before ? 'before' : 'current', ...trail.marks]
  }

  it('is evaluated against that release, and marked, while it is still valid', async () => {
    const open = async () => before
    expect(await choose(open, before)).toEqual(['before', 'previous-release'])
    expect(await choose(open, before, current)).toEqual(['current'])
    expect(await choose(open)).toEqual(['current'])
    expect(await choose(async () => undefined, before)).toEqual(['current'])
    expect(await choose(undefined, before)).toEqual(['current'])
  })

  it('gets a transient error if that release cannot be read', async () => {
    const down = new EigenxError('CHAIN_UNAVAILABLE', '', { needed: 1, got: 0 })
    await expect(choose(() => Promise.reject(down), before)).rejects.toBe(down)
    expect(await choose(() => Promise.reject(down), current)).toEqual(['current'])
  })
})

it('the trail records the release’s image and the blocks that it was read from', () => {
  const trail = startTrail()
  const release = makeRelease()
  const block = { ...release.block, number: 9n, hash: `0x${'99'.repeat(32)}` } as const
  const decision = { creator: APP, status: 'STARTED', release, block, latest: block } as const
  expect(recordRelease(decision, trail)).toEqual(releaseDemand(release))
  expect(trail.release).toEqual({ image: IMAGE, block: '5' })
  expect(trail.checks).toMatchObject([
    {
      name: 'chain.app-release',
      result: 'passed',
      inputs: {
        status: 'STARTED',
        image: IMAGE,
        releaseBlock: '5',
        decisionBlock: '9',
        decisionBlockHash: block.hash,
      },
    },
  ])
})

describe('the registry', () => {
  const judge = (registry: string, ...images: [reference: string, digest?: string][]) => {
    const trail = startTrail()
    const containers = [
      {},
      ...images.map(([reference, digest = IMAGE]) => ({ image: { reference, digest } })),
    ]
    const block = makeRelease().block
    const release = makeRelease({ registry })
    const decision = {
      creator: release.app,
      status: 'STARTED' as const,
      release,
      block,
      latest: block,
    }
    const verdict = { analysis: { containers } } as unknown as PolicyVerdict
    const refusal = refusalOf(() => enforceRegistry(trail, decision, verdict))
    return [refusal === 'accepted', trail.checks[0]?.result]
  }
  const [own, foreign] = [`${REPOSITORY}:1`, 'example.org/other/app:1']
  it.each<[string, () => unknown[], unknown[]]>([
    ['is that of the release', () => judge(REPOSITORY, [own]), [true, 'passed']],
    ['is another', () => judge(REPOSITORY, [own], [foreign]), [false, 'failed']],
    [
      'of other images does not matter',
      () => judge(REPOSITORY, [own], [foreign, `sha256:${'22'.repeat(32)}`]),
      [true, 'passed'],
    ],
    ['is named by the release alone', () => judge(REPOSITORY, ['']), [true, 'not-applicable']],
    ['is named by the pod alone', () => judge('', [own]), [true, 'not-applicable']],
  ])('%s', (_name, given, expected) => {
    expect(given()).toEqual(expected)
  })
})

describe('a refusal', () => {
  const settle = async (error: EigenxError, commit = (): void => undefined) => {
    const told: string[] = []
    const trail = startTrail()
    trail.token = {
      commit: async () => {
        commit()
        told.push('spent')
      },
      release: () => void told.push('free'),
    }
    await settleRefused(trail, error)
    return told
  }
  const tooWeak = new EigenxError('BINDING_TOO_WEAK', '', { binding: '', required: '' })

  it('spends the token if the pod is at fault, and releases it otherwise', async () => {
    expect(await settle(tooWeak)).toEqual(['spent'])
    const late = new EigenxError('METHOD_NOT_READY', '', { method: '' })
    expect(await settle(late)).toEqual(['free'])
    const full = () => {
      throw new Error('disk full')
    }
    expect(await settle(tooWeak, full)).toEqual(['free'])
    await settleRefused(startTrail(), tooWeak)
  })
})
