import { describe, expect, it } from 'vitest'
import { parsePod } from '../../../policy/prepare/pod.ts'
import { type ImageUsers, resolveUser } from '../../../policy/prepare/user.ts'
import { refusalOf } from '../../kit/errors.ts'
import { APP_IMAGE } from '../rule-sets/agent-requests.ts'
import { container, type Manifest, podYaml, prepare } from './kit.ts'

const FILES: ImageUsers = {
  passwd: 'root:x:0:0::/:/bin/sh\nbroken\napp:x:7:9::/:/bin/sh\nweb:x:8:8::/:/bin/sh\n',
  group: 'root:x:0:\napp:x:9:app\nlogs:x:20:web,app\nweb:x:8:\nothers:x:21:web\n',
}
const resolve = (image: ImageUsers, own: Manifest = {}, ofPod: Manifest = {}) => {
  const { pod } = parsePod(
    podYaml({ securityContext: ofPod }, [container({ securityContext: own })]),
  )
  const [only] = pod.containers
  if (only === undefined) throw new Error('no container')
  return resolveUser(pod, only, image)
}

describe('the user of a container', () => {
  it.each<[string, ImageUsers, Manifest, Manifest, number, number, number[]]>([
    ['root where nobody is named', {}, {}, {}, 0, 0, [0]],
    ['root by name', { user: 'root' }, {}, {}, 0, 0, [0]],
    [
      'that of the image by name, with its groups',
      { ...FILES, user: 'app' },
      {},
      {},
      7,
      9,
      [9, 20],
    ],
    ['that of the image by number', { ...FILES, user: '8:1' }, {}, {}, 8, 8, [8, 20, 21]],
    ['one that its image does not know', { ...FILES, user: '5' }, {}, {}, 5, 0, [0]],
    ['that of the manifest', { ...FILES, user: 'app' }, { runAsUser: 8 }, {}, 8, 8, [8, 20, 21]],
    ['with another group', FILES, { runAsUser: 7, runAsGroup: 3 }, {}, 7, 3, [3, 20]],
    [
      'with the groups of the pod',
      {},
      { runAsUser: 1 },
      { runAsUser: 2, runAsGroup: 3, supplementalGroups: [5], fsGroup: 4 },
      1,
      3,
      [3, 4, 5],
    ],
    [
      'one that must not be root',
      { user: '7' },
      { runAsGroup: 1, runAsNonRoot: true },
      {},
      7,
      1,
      [1],
    ],
  ])('resolves the user to %s', (_, image, own, ofPod, uid, gid, groups) => {
    expect(resolve(image, own, ofPod)).toMatchObject({ uid, gid, groups })
  })

  it.each<[string, ImageUsers, Manifest, Manifest | undefined]>([
    ['root by default', FILES, {}, undefined],
    ['root by name', { ...FILES, user: 'root' }, {}, { runAsUser: 0, runAsGroup: 0 }],
    ['a number', { ...FILES, user: '7' }, {}, { runAsUser: 7, runAsGroup: 9 }],
    [
      'a name, which kubelet could not check',
      { ...FILES, user: 'app' },
      { runAsNonRoot: true },
      { runAsUser: 7, runAsGroup: 9 },
    ],
    ['a user of the manifest', FILES, { runAsUser: 8 }, { runAsGroup: 8 }],
  ])(
    'writes the user into the manifest where a node without the layers needs it: %s',
    (_, image, own, added) => {
      const { podYaml: written } = prepare({
        podYaml: podYaml({}, [container({ securityContext: own })]),
        imageConfigs: { [APP_IMAGE]: image },
      })
      expect(parsePod(written).pod.containers[0]?.securityContext).toEqual({ ...own, ...added })
    },
  )

  it('warns of groups that a node without the layers would leave out', () => {
    const warning = (supplementalGroups: number[]) =>
      prepare({
        podYaml: podYaml({ securityContext: { supplementalGroups } }, [
          container({ securityContext: {} }),
        ]),
        imageConfigs: { [APP_IMAGE]: { ...FILES, user: 'web' } },
      }).findings.find(({ code }) => code === 'GROUPS_NOT_IN_MANIFEST')?.message
    expect(warning([20])).toContain('groups 21,')
    expect(warning([20, 21])).toBeUndefined()
  })

  it.each<[string, ImageUsers, Manifest, boolean]>([
    ['in its files', FILES, { runAsUser: 7 }, true],
    ['nowhere where it has no such files', { passwd: '', group: '' }, { runAsUser: 5 }, true],
    ['not by its user', FILES, { runAsUser: 5, runAsGroup: 8 }, false],
    ['not by its group', FILES, { runAsUser: 7, runAsGroup: 5 }, false],
  ])('is named by the image %s', (_, image, own, listed) => {
    expect(resolve(image, own).listed).toBe(listed)
  })

  it.each<[string, ImageUsers, Manifest, string]>([
    ['a name that nobody knows', { user: 'app' }, {}, 'runAsUser'],
    ['a name that its image does not know', { ...FILES, user: 'x' }, {}, 'runAsUser'],
    ['root where it must not be', { user: '0' }, { runAsNonRoot: true }, 'runAsNonRoot'],
    ['a number whose group nobody knows', { user: '7' }, {}, 'runAsGroup'],
    ['a group alone', {}, { runAsGroup: 1 }, 'runAsGroup'],
  ])('is refused as %s', (_, image, own, field) => {
    expect(refusalOf(() => resolve(image, own))).toEqual({
      code: 'CONFIG_INVALID',
      details: { path: `app.securityContext.${field}` },
    })
  })
})
