/** The setting `https` in `init`, `prepare`, the plan and the assessment. */
import { gzipSync } from 'node:zlib'
import { describe, expect, test } from 'vitest'
import { parseAllDocuments } from 'yaml'
import type { GuardedContainer } from '../../../policy/guard-table.ts'
import { readGuardTable } from '../../../policy/guard-table.ts'
import { parseInitdata } from '../../../policy/initdata/parse.ts'
import { readOpenPorts } from '../../../policy/open-ports.ts'
import { hashFile } from '../../../policy/prepare/pinned-files.ts'
import { applyGuard } from '../../../toolkit/assessment/guarded.ts'
import { Container } from '../../../toolkit/assessment/policy-data.ts'
import { toWorkload } from '../../../toolkit/assessment/workload.ts'
import { findSidecarVersion, SIDECAR_PATH } from '../../../toolkit/built/https-sidecar.ts'
import known from '../../../toolkit/built/https-sidecars.json' with { type: 'json' }
import { readHttpsSidecar } from '../../../toolkit/built/programs.ts'
import { missingFlags } from '../../../toolkit/chain/changes.ts'
import { discloseFiles } from '../../../toolkit/chain/disclosed-files.ts'
import { DISCLOSED_FILES } from '../../../toolkit/chain/release-info.ts'
import { historyRow } from '../../../toolkit/inspect/chain-rows.ts'
import { applyManifest } from '../../../toolkit/release/deploy/apply.ts'
import { parseHttpsFlag, planInitHttps } from '../../../toolkit/release/init/https.ts'
import { compareSidecars } from '../../../toolkit/release/plan/plan-https.ts'
import { explainPod } from '../../../toolkit/release/plan/plan-pod.ts'
import { formatDeployment } from '../../../toolkit/release/prepare/deployment.ts'
import { SIDECAR_IMAGE } from '../../../toolkit/release/prepare/https.ts'
import { appOf, type Env, envOf, says, setOf } from '../inspect/kit.ts'
import { checkout } from './kit.ts'

const IMAGE = `registry.example.com/web@sha256:${'ab'.repeat(32)}`
const DOMAIN = 'app.example.com'
const SETTINGS = `guarded_start = true\ndeclared_ports_only = true\nhttps = "${DOMAIN}"\n`
const PLAIN = formatDeployment(IMAGE, [], { ports: ['3000/tcp'] })
const withVolume = (more = {}) =>
  formatDeployment(IMAGE, [], {
    ports: ['3000/tcp'],
    volume: { path: '/data', isBlock: false, ...more },
  })
const withLines = (lines: string) =>
  PLAIN.replace(/ports: .*/, lines.replaceAll('\n', '\n          '))

async function prepare(yaml: string, settings = SETTINGS, runtimeClass = 'kata-remote') {
  const app = checkout({
    'pod.yaml': yaml,
    'image.json': '{"config":{"Entrypoint":["/app"]}}',
    'eigenx.release.toml': `disclose = true\n[prepare]\nruntime_class = "${runtimeClass}"\n${settings}`,
  })
  const pairs = [IMAGE, SIDECAR_IMAGE].map((image) => `${image}=image.json`).join(' ')
  const { code, text, said } = await app.prepare(`--image-config ${pairs}`)
  const [podYaml = '', initdataToml = ''] = ['pod.yaml', 'initdata.toml'].map((name) =>
    String(app.files[`release/${name}`] ?? ''),
  )
  const objects = parseAllDocuments(podYaml).map((one) => one.toJS())
  const all = (kind: string) => objects.filter((one) => one.kind === kind)
  return {
    ...{ code, said: `${text}\n${said}`, podYaml, initdataToml, all },
    settings: JSON.parse(String(app.files['release/sources.json'] ?? '{}')).settings,
    initdata: () => parseInitdata(Buffer.from(initdataToml)),
    containers: all('Deployment')[0]?.spec.template.spec.containers,
  }
}

const first = await prepare(PLAIN)
const HASH = hashFile(Buffer.from(await readHttpsSidecar()))
if (findSidecarVersion(HASH) === undefined)
  throw new Error('The HTTPS sidecar has changed. Run "npm run generate".')

describe('prepare', () => {
  test('opens only the sidecar’s ports, and adds a Service, a claim and the program', async () => {
    expect(first.code, first.said).toBe(0)
    expect(readOpenPorts(first.initdata().data)).toEqual(['28443/tcp', '28880/tcp'])
    expect(first.all('Service')[0].spec).toMatchObject({
      selector: { app: 'web' },
      ports: [
        { port: 443, targetPort: 28443 },
        { port: 80, targetPort: 28880 },
      ],
    })
    expect(first.all('PersistentVolumeClaim')).toMatchObject([{ metadata: { name: 'web-https' } }])
    const program = Buffer.from(first.all('ConfigMap')[0].binaryData['sidecar.cjs'], 'base64')
    expect(hashFile(program)).toBe(HASH)
    expect(first.containers[1]).toMatchObject({
      image: expect.stringMatching(/^docker.io\/library\/node@sha256:/),
      env: expect.arrayContaining([{ name: 'APP_PORT', value: '3000' }]),
      securityContext: { runAsUser: 65532 },
    })
  })

  test('leaves out what would open the app’s port, and keeps the other ports', async () => {
    const { said, initdata } = await prepare(
      withLines(`ports: [{ name: web, containerPort: 3000 }, { containerPort: 9090 }]
readinessProbe: { httpGet: { port: web } }
startupProbe: { tcpSocket: { port: 3000 } }
livenessProbe: { tcpSocket: { port: 9090 } }
lifecycle: { preStop: { httpGet: { port: 3000 } } }`),
      `${SETTINGS}https_port = 3000`,
    )
    expect(readOpenPorts(initdata().data)).toEqual(['9090/tcp', '28443/tcp', '28880/tcp'])
    expect(said.match(/Left out/g)).toHaveLength(3)
  })

  test('uses a folder of the app’s volume, and warns if the app sees that folder', async () => {
    const [apart, whole] = [
      await prepare(withVolume().replace('"/data"', '/data, subPath: app')),
      await prepare(withVolume()),
    ]
    expect(apart.all('PersistentVolumeClaim')).toHaveLength(1)
    expect(apart.initdataToml).toContain('.eigenx-https')
    expect(apart.said).not.toContain('VOLUME_NOT_EMPTY')
    expect(whole.said).toContain('VOLUME_NOT_EMPTY')
    expect(whole.containers[1].securityContext.capabilities.add).toEqual(['DAC_OVERRIDE'])
  })

  test('keeps the user’s own Service, and gives the sidecar a block claim on own hosts', async () => {
    const service = '---\n{ apiVersion: v1, kind: Service, metadata: { name: web-https } }'
    const { all, said } = await prepare(PLAIN + service, SETTINGS, 'kata-qemu-snp')
    expect(all('Service'), said).toHaveLength(1)
    expect(all('PersistentVolumeClaim')[0].spec.volumeMode).toBe('Block')
  })

  test.each([
    ['no port', withLines(''), SETTINGS, 'no TCP port, so name .*https_port = 3000'],
    [
      'two ports',
      withLines('ports: [{ containerPort: 1 }, { containerPort: 2 }]'),
      SETTINGS,
      '1, 2',
    ],
    ['a port of the guest', PLAIN, `${SETTINGS}https_port = 8010`, 'publish the app’s keys'],
    ['a port of the sidecar', PLAIN, `${SETTINGS}https_port = 28880`, 'needs port 28880'],
    ['replicas', PLAIN.replace('replicas: 1', 'replicas: 2'), SETTINGS, 'replicas .* bucket'],
    ['no packet filter', PLAIN, SETTINGS.replace('only = true', 'only = false'), 'without TLS'],
    ['a wildcard', PLAIN, SETTINGS.replace('app.', '*.'), 'expected a domain'],
    ['a port without a domain', PLAIN, 'https_port = 1', 'need the domain'],
    ['a container named https', PLAIN.replace('name: app', 'name: https'), SETTINGS, 'rename'],
  ])('refuses %s', async (_, yaml, settings, reason) => {
    expect((await prepare(yaml, settings)).said).toMatch(new RegExp(reason))
  })

  test('names the bucket for a volume on own hosts', async () => {
    const { said } = await prepare(withVolume({ isBlock: true }), SETTINGS, 'kata-qemu-snp')
    expect(said).toMatch(/only one container can mount the volume.*bucket/)
  })
})

describe('the assessment', () => {
  const entry = readGuardTable(first.initdata().data)?.get('https') ?? expect.unreachable()
  const [mount = expect.unreachable()] = entry.mounts
  const other = { path: '', mode: 0o644, sha256: 'f'.repeat(64) }
  function isKnown(change: Partial<GuardedContainer>, mounts: object[] = []): boolean {
    const { guarded: _, ...fields } = toWorkload(first.initdata()).containers[1] ?? {}
    const container = Container.parse({
      ...fields,
      mounts: [{ kind: 'files', destination: mount.destination, read_only: true }, ...mounts],
    })
    const [result] = applyGuard(
      [container],
      new Map([['https', { ...entry, ...change }]]),
      new Map(),
    )
    const isNamed = result?.guarded?.lines.some(([label]) => label === 'known file')
    expect(result?.guarded?.hiddenFiles.length === 0).toBe(isNamed)
    return isNamed === true
  }

  test('knows the program without a disclosure, and keeps the container in the review', () => {
    expect(discloseFiles(first.initdata().data, first.podYaml, undefined)).toEqual({})
    const { problem, reviews } = toWorkload(first.initdata())
    expect(problem).toBeUndefined()
    const version = known.find(({ sha256 }) => sha256 === HASH)?.version
    expect(reviews.flatMap(({ lines }) => lines)).toEqual(
      expect.arrayContaining([
        ['command', expect.stringContaining(SIDECAR_PATH)],
        ['pinned file', `${SIDECAR_PATH} (mode 644, SHA-256 ${HASH})`],
        ['known file', `${SIDECAR_PATH} (the HTTPS sidecar of eigenx-tee ${version})`],
      ]),
    )
  })

  const newer = first.initdataToml.replace(HASH, other.sha256)
  const releaseOf = (toml: string, pins = {}) => envOf(parseInitdata(Buffer.from(toml)), pins)
  const historyOf = (...releases: Env[]) => historyRow(appOf(releases), setOf(), [0])

  test('fails an unknown program, and advises a newer verifier instead of a rotation', () => {
    const history = historyOf(releaseOf(newer))
    expect(history).toMatchObject(says('failed', /does not disclose. A newer eigenx-tee/))
    expect(history.reason).not.toContain('rotates')
  })

  describe('an unknown program beside a pinned script', async () => {
    const mounted = withLines(
      'ports: [{ containerPort: 3000 }]\ncommand: [sh, /conf/a]\nvolumeMounts: [{ name: v, mountPath: /conf }]',
    ).replace(/^( +)containers:/m, '$1volumes: [{ name: v, configMap: { name: v } }]\n$&')
    const { initdataToml } = await prepare(
      `${mounted}---\n{ apiVersion: v1, kind: ConfigMap, metadata: { name: v }, data: { a: script } }`,
    )
    const toml = initdataToml.replace(HASH, other.sha256)
    const disclosing = (files: string[], text = toml) =>
      historyOf(
        releaseOf(text, { [DISCLOSED_FILES]: gzipSync(JSON.stringify(files)).toString('base64') }),
      )

    test('fails with the advice of a newer verifier, even if no command names the program', () => {
      for (const text of [toml, toml.replace(SIDECAR_PATH, '/other.cjs')])
        expect(disclosing(['script'], text)).toMatchObject(
          says('failed', /A newer eigenx-tee.*then\.$/),
        )
    })

    test.each([[[]], [['other']], [['script', 'other']]])(
      'does not excuse the files %j',
      (files) => {
        expect(disclosing(files)).toMatchObject(says('failed', /discloses other files.*rotates/))
      },
    )
  })

  test('an unknown program hides no other exposure of the key', () => {
    const exposed = releaseOf(newer, { EIGENX_TEE_METHODS: 'ecdsa' })
    expect(historyOf(...Array(3).fill(releaseOf(newer)), exposed).reason).toMatch(/ecdsa.*rotates/)
    const sealed = newer.replace('APP_PORT=3000', 'NODE_OPTIONS=sealed.x')
    expect(historyOf(releaseOf(sealed)).reason).toMatch(/NODE_OPTIONS.*rotates/)
  })

  test.each(known)('knows the sidecar of version $version', ({ sha256 }) => {
    const files = [{ ...other, path: 'sidecar.cjs', sha256 }]
    expect(isKnown({ mounts: [{ ...mount, files }] })).toBe(true)
  })

  test('does not know a program that is moved, covered or filled', () => {
    expect(isKnown({ mounts: [{ ...mount, destination: '/eigenx-https ' }] })).toBe(false)
    const cover = { destination: '/eigenx-https/./sidecar.cjs', group: 0, files: [other] }
    expect(isKnown({ mounts: [mount, cover] })).toBe(false)
    expect(isKnown({}, [{ kind: 'file', destination: SIDECAR_PATH, read_only: true }])).toBe(false)
    expect(isKnown({ filled: [{ file: SIDECAR_PATH, secrets: ['A'] }] })).toBe(false)
  })
})

test('the plan names a changed sidecar, and needs a flag to replace one that it does not know', () => {
  const own = first.initdata()
  const newer = parseInitdata(Buffer.from(first.initdataToml.replace(HASH, 'f'.repeat(64))))
  expect(compareSidecars(own, own)).toEqual([])
  expect(compareSidecars(undefined, own)).toMatchObject([{ action: 'add', name: 'HTTPS sidecar' }])
  expect(missingFlags(compareSidecars(own, newer), {})).toEqual([])
  const downgrade = compareSidecars(newer, own)
  expect(downgrade[0]?.detail).toContain('update eigenx-tee')
  expect(missingFlags(downgrade, {})).toEqual(['--allow-stale'])
})

test('the settings record protects the newer sidecar of a release that is not disclosed', () => {
  const own = first.initdata()
  const publicEnv = { EIGENX_TEE_INITDATA_SHA384: Buffer.from(own.sha384).toString('hex') }
  const content = { publicEnv, registry: '', imageDigest: '' } as never
  const changes = [{ subject: 'pin', action: 'change' }] as never
  const flagsAfter = (recorded: Record<string, string>) => {
    const current = { publicEnv: {} } as never
    const plan = explainPod({ content, changes }, current, [{ initdata: own }], recorded)
    return missingFlags(plan.changes, {})
  }
  expect(first.settings['HTTPS sidecar']).toBe(HASH.slice(0, 12))
  expect(flagsAfter(first.settings)).toEqual([])
  expect(flagsAfter({ 'HTTPS sidecar': 'f'.repeat(12) })).toEqual(['--allow-stale'])
})

describe('init', () => {
  const io = { err: () => {} } as never
  const plan = (flag: string, draft: string) =>
    planInitHttps(io, parseHttpsFlag(flag, true) ?? expect.unreachable(), {
      ...{ folder: '.', draft, runtimeClass: 'kata-remote' },
    })
  test('writes the domain and the port', async () => {
    const { settings } = await plan('App.Example.com.', PLAIN)
    expect(settings).toEqual({ https: DOMAIN, https_port: 3000 })
  })

  test('takes a published port for the port behind it, unless the pod declares both', async () => {
    const service = '---\nkind: Service\nspec: { ports: [{ port: 80, targetPort: 3000 }] }\n'
    expect(await plan(`${DOMAIN}=80`, PLAIN + service)).toMatchObject({
      settings: { https: DOMAIN, https_port: 3000 },
    })
    const both = withLines('ports: [{ containerPort: 80 }, { containerPort: 3000 }]')
    expect((await plan(`${DOMAIN}=80`, both + service)).settings.https_port).toBe(80)
  })

  test('writes a public Service, which an existing app does not get', async () => {
    const { all, said } = await prepare(PLAIN + (await plan(DOMAIN, PLAIN)).service)
    const [{ metadata, spec }] = first.all('Service')
    const annotations = { 'service.beta.kubernetes.io/aws-load-balancer-scheme': 'internet-facing' }
    expect(metadata).toEqual({ name: 'web-https' })
    expect(all('Service').filter((one) => one.spec.type === 'LoadBalancer')).toMatchObject([
      { metadata: { ...metadata, annotations }, spec },
    ])
    expect(said).not.toContain('PORT_')
  })

  test('says how to name a port that is not obvious', async () => {
    await expect(plan(DOMAIN, withLines(''))).rejects.toThrow(`--https ${DOMAIN}=3000`)
  })

  test.each(['https://a.example', 'a.example:443', '*.a.example', '192.0.2.1', 'a', 'a.example=0'])(
    'refuses --https %s',
    (value) => expect(() => parseHttpsFlag(value, true)).toThrow('expected one domain'),
  )
})

test('the plan warns that HSTS covers the other open TCP ports', async () => {
  const planOf = (initdata: ReturnType<typeof first.initdata>) => {
    const publicEnv = { EIGENX_TEE_INITDATA_SHA384: Buffer.from(initdata.sha384).toString('hex') }
    const plan = { content: { publicEnv }, changes: [{ subject: 'pin', action: 'add' }] } as never
    return JSON.stringify(explainPod(plan, undefined, [{ initdata }]).changes)
  }
  const yaml = withLines('ports: [{ containerPort: 9090 }, { containerPort: 53, protocol: UDP }]')
  const open = await prepare(yaml, `${SETTINGS}https_port = 3000`)
  expect(planOf(open.initdata())).toMatch(/TLS: 9090\/tcp\. .*HSTS/)
  expect(planOf(first.initdata())).not.toContain('HSTS')
})

test('deploy applies the program on the server’s side, also if the rest needs the client’s', async () => {
  const applied: boolean[][] = []
  const run = async (args: readonly string[], yaml = '') => {
    const isServerSide = args.includes('--server-side')
    const isOk = !(isServerSide && yaml.includes('kind: Deployment'))
    if (isOk) applied.push([isServerSide, yaml.includes('sidecar.cjs:')])
    return { isOk, out: '', err: isOk ? '' : 'duplicate entries for key' }
  }
  expect((await applyManifest(run, first.podYaml, [], 'apply')).isOk).toBe(true)
  expect(applied).toEqual([
    [false, false],
    [true, true],
  ])
})
