/**
 * Follows docs/how-to/production.md in a real cluster, hands over a seat, and restores the team after
 * the loss of its namespace. runc stands in for Kata, whose files are made up. The firmware is made up too, unless `.ci/install-firmware` has run.
 */
import { readFileSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { generateIdentity, identityToRecipient } from 'age-encryption'
import { afterAll, beforeAll, beforeEach, describe, expect, test } from 'vitest'
import { parseAllDocuments, parseDocument } from 'yaml'
import { INITDATA_ANNOTATION, parseInitdata } from '../../policy/initdata/parse.ts'
import { locateCli, locateGuestBundle } from '../../scripts/checkout/programs.ts'
import { utf8ToBytes } from '../../sdk/bytes.ts'
import { startAttestationAgent } from '../../toolkit/sim/aa.ts'
import { SIMULATED_MEASUREMENT } from '../../toolkit/sim/amd.ts'
import { createCleanup } from '../../toolkit/sim/cleanup.ts'
import { devKey } from '../../toolkit/sim/contracts/deploy.ts'
import { createVendor } from '../../toolkit/sim/vendor.ts'
import { FIRMWARE, hasFirmware } from '../boot/measured-boot.ts'
import { ROOT } from '../kit/child.ts'
import { patternOf, readSteps, type Step } from '../kit/walkthrough.ts'
import { COCO, kataRelease } from '../toolkit/image/extension-kit.ts'
import { makeElf, writeFiles } from '../toolkit/image/kit.ts'
import { type Cluster, startCluster, waitFor } from './cluster.ts'
import { NODE_ADDRESS } from './components.ts'
import { type Files, makeLayer, shellImage, WAIT } from './images.ts'
import { PROGRAMS, runsCluster } from './namespaces.ts'
import {
  addVolume,
  CLIENT_VARIABLES,
  getFrom,
  operatorImage,
  QUICK_EPOCHS,
  serveChain,
  serveService,
  serveTls,
} from './operator-set.ts'
import { REGISTRY } from './registry.ts'
import { isReady, RUNC_AS_KATA } from './released.ts'
import { type Bucket, prepareMnemonicPod, serveBucket } from './team-loss.ts'

const TIMEOUT_MS = 600_000
const readPage = (name: string) => readFileSync(join(ROOT, 'docs/how-to', name), 'utf8')
const PAGE = readPage('production.md')
const STEPS = readSteps(PAGE)
const HANDOVER = readSteps(readPage('independent-operators.md'))
const DEPLOY = readSteps(readPage('deploy-an-operator.md'))
const NAMESPACE = 'team'
const TEAM = [1, 2, 3, 4]
const portOf = (n: number): number => 8440 + n
const CA_FLAGS = `--set-json 'extraEnv=[{"name":"NODE_EXTRA_CA_CERTS","value":"/etc/eigenx-tee/ca.crt"}]'`

test('the page has eight distinct commands and no file, and marks what is not run', () => {
  const blocks = [...PAGE.matchAll(/([\s\S]*?)```(\w*)\n([\s\S]*?)```/g)]
  const inLanguages = (...names: string[]) =>
    blocks.filter(([, , name = '']) => names.includes(name))
  const commands = inLanguages('sh', 'bash')
    .flatMap(([, , , text = '']) => text.replaceAll('\\\n', ' ').trim().split('\n'))
    .filter((line) => !line.startsWith('export '))
    .map((line) => /^\S+( [a-z][a-z-]*){0,2}/.exec(line)?.[0])
  expect(new Set(commands).size).toBe(8)
  expect(inLanguages('yaml', 'toml')).toEqual([])
  for (const [, before] of inLanguages('bash')) expect(before).toContain('(**untested**)')
})

describe.runIf(runsCluster)('the production guide', { timeout: TIMEOUT_MS }, () => {
  const cleanup = createCleanup()
  afterAll(() => cleanup.run())
  let cluster: Cluster
  let variables: string
  let bucket: Bucket
  const forgetServices: (() => void)[] = []
  const unused = new Set(STEPS.filter(({ kind }) => kind === 'type').slice(1))
  const read = (name: string) => readFileSync(join(cluster.folder, name), 'utf8')
  const shell = (commands: string) =>
    cluster.runClient(['bash', '-ec', `exec 2>&1; export ${variables}\n${commands}`])

  /** Runs the first block that has this text, and expects the output that the page shows after it. */
  async function follow(
    text: string,
    fill = (commands: string) => commands,
    steps: Step[] = STEPS,
  ) {
    const index = steps.findIndex((step) => step.kind === 'type' && step.text.includes(text))
    const [step = expect.fail(`the page has no ${text}`), next] = steps.slice(
      index < 0 ? steps.length : index,
    )
    unused.delete(step)
    const commands = step.text
      .replaceAll('/opt/', `${cluster.folder}/opt/`)
      .replace(/ghcr\.io\S+/, `${REGISTRY}/coco:latest`)
      .replace(/docker\.io\S+/, `${REGISTRY}/busybox:latest`)
    const output = await shell(fill(commands.trim()))
    if (steps === STEPS && next?.kind === 'read')
      expect(output).toMatch(RegExp(patternOf(next.text.trim())))
    return output
  }

  async function createNamespace(): Promise<void> {
    await shell(`kubectl create namespace ${NAMESPACE}
      kubectl config set-context --current --namespace ${NAMESPACE}
      kubectl create secret generic eigenx-tee-keys --from-file=ca.crt=tls.crt`)
    for (const n of TEAM) await addVolume(cluster, `kms-${n}`, 'ReadWriteOncePod', NAMESPACE)
  }

  beforeAll(async () => {
    const runtimes = { 'kata-qemu-snp-runtime-rs': RUNC_AS_KATA['kata-remote'] ?? {} }
    cluster = await startCluster({ runtimes })
    cleanup.add(cluster.stop)
    const { folder } = cluster
    const [cli] = await Promise.all([
      locateCli(),
      locateGuestBundle(),
      serveChain(cluster, cleanup),
    ])
    writeFiles(folder, {
      ...kataRelease(),
      '/opt/node/bin/node': makeElf(),
      '/opt/eigenx/dmsetup': makeElf(),
      ...(hasFirmware() && { '/opt/eigenx/eigenx-snp.fd': readFileSync(FIRMWARE) }),
      // In place of the first block. test/package.long.test.ts installs the package.
      '/bin/eigenx-tee': `#!/bin/sh\nexec ${process.execPath} ${cli} "$@"\n`,
      '/bin/npm': `#!/bin/sh\necho ${folder}/global\n`,
      '/global/eigenx-tee/package.json': '{}',
    })
    symlinkSync(ROOT, join(folder, 'global/eigenx-tee/dist'))
    writeFileSync(join(folder, 'owner.key'), devKey(0), { mode: 0o600 })
    cluster.push('coco', { config: {}, layers: [await makeLayer(COCO as Files)] })
    cluster.push('busybox', await shellImage({}))
    cluster.push('wallet', await shellImage({ Cmd: ['sh', '-c', WAIT] }))
    const identity = await generateIdentity()
    writeFileSync(join(folder, 'identity.txt'), identity, { mode: 0o600 })
    bucket = await serveBucket(cluster, cleanup)
    variables = [
      ...CLIENT_VARIABLES.map((one) => one.replace('=tls.crt', `=${folder}/tls.crt`)),
      `PATH=${folder}/bin:$PATH`,
      `IMAGE=${cluster.push('operator', await operatorImage(folder))}`,
      `BACKUPS=${await identityToRecipient(identity)} OFFSITE=${bucket.to}`,
      `EIGENX_SECRETS_KEY=${await generateIdentity()}`,
      /KATA=\S+/.exec(STEPS[0]?.text ?? '')?.[0],
    ].join(' ')
    for (const n of TEAM) forgetServices.push(await serveService(cluster, `kms-${n}`, portOf(n)))
    await createNamespace()
  }, TIMEOUT_MS)
  beforeEach(({ onTestFailed }) => onTestFailed(cluster.report))

  test('builds and measures a guest, and its preflight fails on a node that does not boot it', async () => {
    await follow('image extension', (text) =>
      hasFirmware() ? text : text.replace(/--firmware \S+/, ''),
    )
    expect(/^hardened_boot = true/m.test(read('guest/measurements.toml'))).toBe(hasFirmware())
    await expect(follow('guest/preflight')).rejects.toThrow(/FAIL {2}the helper runs/)
  })

  test('the preflight passes only if the helper’s evidence has the computed values', async () => {
    const pod = parseAllDocuments(read('guest/preflight/templates/pods.yaml'))[0]?.toJSON()
    const annotation = pod.metadata.annotations[INITDATA_ANNOTATION]
    writeFileSync(join(cluster.folder, 'initdata'), annotation)
    const genuine = { digest: parseInitdata(utf8ToBytes(annotation)).digest, debug: false }
    let launch = genuine
    // Like most hosts, this one provides no VCEK.
    const vendor = await createVendor('snp', 'kds')
    const agent = await startAttestationAgent({
      getEvidence: (data) => vendor.attest(launch, data),
    })
    cleanup.add(agent.stop)
    await cluster.network.forward(Number(new URL(agent.url).port), 8006)
    const helper = `${process.execPath} ${await locateGuestBundle()} serve --initdata initdata --socket $PWD/helper.sock --port 8010`
    const computed = {
      CMDLINE: readFileSync('/proc/cmdline', 'utf8').trimEnd(),
      MEASUREMENT: SIMULATED_MEASUREMENT,
      OTHER_MEASUREMENT: '5d',
      OTHER_FEATURES: '0x21',
    }
    writeFiles(
      join(cluster.folder, 'busybox'),
      Object.fromEntries(
        ['sh', 'wget', 'sed', 'grep', 'cat'].map((name) => [
          `/${name}`,
          { link: `${PROGRAMS}/bin/busybox` },
        ]),
      ),
    )
    const preflight = async (changes: object = {}) => {
      const pid = await shell(`${helper} > helper.log 2>&1 & echo $!`)
      await waitFor('the helper', async () =>
        (await cluster.network.connect('127.0.0.1', 8010)).destroy(),
      )
      const env = Object.entries({
        ...computed,
        ...changes,
        PATH: join(cluster.folder, 'busybox'),
      }).map((pair) => pair.join('='))
      const report = await cluster
        .runClient(['env', ...env, ...pod.spec.containers[0].command])
        .then(
          (text) => `${text}PASSED`,
          (error) => error.message.slice(error.message.lastIndexOf('preflight for')),
        )
      await shell(`kill ${pid.trim()}; while [ -S helper.sock ]; do sleep 0.1; done`)
      return {
        report,
        failed: report.match(/(?<=^FAIL {2}).*/gm),
        hasPassed: report.endsWith('PASSED'),
      }
    }

    const { report, ...verdict } = await preflight()
    expect(verdict, report).toEqual({ failed: null, hasPassed: true })
    expect(report).toMatch(/AMD SEV-SNP \(Milan\), TCB/)
    expect(report, 'the chip id').not.toMatch(/[0-9a-f]{128}/)
    expect(
      await preflight({
        CMDLINE: 'agent.https_proxy=http://user:password@proxy quiet',
        MEASUREMENT: '5d',
        OTHER_MEASUREMENT: computed.MEASUREMENT,
      }),
    ).toEqual({
      report: expect.stringMatching(/https_proxy=HIDDEN quiet[\s\S]*again with --features 0x21/),
      failed: [
        'the kernel command line is the computed one',
        'the measurement is the computed one',
      ],
      hasPassed: false,
    })
    launch = { digest: new Uint8Array(), debug: true }
    expect(await preflight()).toMatchObject({
      failed: [
        'the evidence passes the default policy of operators',
        'the hardware binds the initdata',
      ],
      hasPassed: false,
    })
  })

  const found = (text: string) =>
    `${text.replace('kms-{n}.example.com', `${NODE_ADDRESS}:844{n}`).replace('0.05', '1')} ${QUICK_EPOCHS} --set routes.app_sign=true`
  const withImages = (text: string) =>
    text.replace('$IMAGE', () => `$IMAGE --set offsite.image=${bucket.image} ${CA_FLAGS}`)
  const runOperators = () => follow('team/values.yaml', withImages)
  const applyToTeam = async () => {
    await follow('kms apply', undefined, DEPLOY)
    // Any change of a pod makes the kubelet update its volumes at once.
    await shell(
      'kubectl annotate pods -l app.kubernetes.io/part-of=kms --overwrite synced=$(date +%s%N)',
    )
  }
  const servedKey = async (n: number) =>
    JSON.parse(await getFrom(cluster, portOf(n), '/pubkey')).masterPublicKey

  test('creates four operators, releases the pod with team logs, and adds a timelock', async () => {
    await follow('network create', found)
    await runOperators()
    await follow('eigenx-tee init', (text) =>
      text.replace(/registry.example.com\S+/, `${REGISTRY}/wallet:latest`),
    )
    await follow('kubectl apply')
    const wallets = async () =>
      JSON.parse(await cluster.kubectl('get', 'pods', '-A', '-l', 'app=wallet', '-o', 'json')).items
    // runc has no container guard, so the pod starts only once this test removes the marker.
    await waitFor('the refusal of the marker', async () =>
      JSON.stringify((await wallets())[0].status).includes('/proc/eigenx-guard/'),
    )
    const unmark = [{ op: 'remove', path: '/spec/template/spec/containers/0/command/0' }]
    await shell(`kubectl patch deployment wallet --type json --patch '${JSON.stringify(unmark)}'`)
    await waitFor('the wallet', async () => (await wallets()).some(isReady))
    await follow('--delay')
    expect([...unused]).toEqual([])

    const { publicEnv } = JSON.parse(read('release/release.json'))
    expect(new Set(publicEnv.EIGENX_TEE_MEASUREMENTS.split(','))).toEqual(
      new Set(read('guest/measurements.toml').match(/[0-9a-f]{96}/g)),
    )
    expect(read('eigenx.release.toml')).toMatch(
      /runtime_class = "kata-qemu-snp-runtime-rs"[\s\S]*vcpus = \[\s*1,\s*2,\s*3,\s*5,\s*9/,
    )
    expect(read('release/initdata.toml')).toContain(
      (await shell('eigenx-tee secrets public-key')).trim(),
    )
    expect(await shell('eigenx-tee network status --min-tolerance 1')).toContain('4 of 4')
    await waitFor('a backup in the bucket', async () => (await bucket.list()).length > 0)
  })

  test('gives the running operators a second guest, without a restart', async () => {
    const pods = () =>
      cluster.kubectl(
        'get',
        'pods',
        '-l',
        'app.kubernetes.io/part-of=kms',
        '-o',
        'jsonpath={.items[*].metadata.uid} {.items[*].status.containerStatuses[*].restartCount}',
      )
    const before = await pods()
    expect(before).toMatch(/^([\w-]{36} ){4}(\d+ ){7}\d+$/)
    writeFileSync(
      join(cluster.folder, 'b.toml'),
      `[[attestation.measurements]]\nvalue = "${'b0'.repeat(48)}"\nhardened_boot = true\n`,
    )
    await shell('eigenx-tee network update --measurements b.toml')
    await applyToTeam()
    await waitFor('guest B', () =>
      shell('eigenx-tee network status --guest b.toml --min-tolerance 1'),
    )
    expect(await pods()).toBe(before)
  })

  test('replaces a founding operator with an independent one, and keeps the key', async () => {
    const key = await servedKey(1)
    await serveTls(cluster, portOf(5), () => cluster.network.connect('127.0.0.1', 8000))
    const onPage = (text: string, fill?: (commands: string) => string) =>
      follow(text, fill, HANDOVER)
    const printed = await onPage('kms init', (text) =>
      text.replace('kms.example', `${NODE_ADDRESS}:${portOf(5)}`),
    )
    const [newcomer = ''] = /0x\w{40}/.exec(printed) ?? []
    expect(
      await onPage('network allow', (text) =>
        text.replaceAll('0x…', newcomer).replace('0.05', '1'),
      ),
    ).toMatch(/tolerance is ZERO.*\nsent /s)
    await applyToTeam()
    await onPage('kms apply')
    await onPage('kms serve', (text) => `${text} > operator.log 2>&1 &`)
    await shell('eigenx-tee kms doctor --config operator/operator.toml --timeout 240')
    const values = parseDocument(read('team/values.yaml'))
    const founder = String(values.getIn(['operators', '4', 'address']))
    await onPage('members --remove', (text) => text.replace('0x…', founder))
    await applyToTeam()
    expect(await onPage('kms apply', (text) => text.replace(' --no-wait', ''))).toMatch(
      /4 of 5 -> 3 of 4.*The operator runs/s,
    )
    await onPage('kms leave', (text) => text.replace('0x…', founder))

    await expect(follow('network create', found)).rejects.toThrow(
      `has the operator ${newcomer.toLowerCase()}`,
    )
    values.deleteIn(['operators', '4'])
    writeFileSync(join(cluster.folder, 'team/values.yaml'), String(values))
    await runOperators()
    expect(await cluster.kubectl('get', 'statefulsets', '-o', 'name')).toMatch(
      /^(\S+kms-[123]\n){3}$/,
    )
    const status = await waitFor('the new set', () =>
      shell('eigenx-tee network status --min-tolerance 1'),
    )
    expect(status).toContain(newcomer.toLowerCase())
    expect(status).not.toContain(founder)
    expect(await servedKey(5)).toEqual(key)
    expect(await cluster.kubectl('get', 'secrets', '-o', 'name')).toContain('secret/kms-4')
  })

  test('restores a deleted namespace from the bucket, reshares, and serves the same mnemonic', async () => {
    const runPod = await prepareMnemonicPod(cluster)
    const before = await runPod()
    expect(before.mnemonic.split(' ')).toHaveLength(24)
    const reportOf = async (n: number) =>
      JSON.parse(await getFrom(cluster, portOf(n), '/health/ready'))
    const waitForCopies = (epoch: number) =>
      waitFor(`the copies of epoch ${epoch}`, async () => {
        const names = (await bucket.list()).filter((name) =>
          name.includes(`-${String(epoch).padStart(10, '0')}-`),
        )
        return [1, 2, 3].every((n) => names.some((name) => name.startsWith(`kms/kms-${n}/`)))
      })
    const { epoch, dependencies } = await reportOf(1)
    expect(dependencies).toContainEqual(expect.objectContaining({ kind: 'offsite', state: 'ok' }))
    await waitForCopies(epoch)

    // One share remains, that of the independent operator.
    await shell(`kubectl delete namespace ${NAMESPACE}; kubectl delete persistentvolumes --all`)
    await cluster.runOnNode(['rm', '-r', ...TEAM.map((n) => `/var/volumes/kms-${n}`)])
    for (const forget of forgetServices) forget()
    await createNamespace()

    const restored = await follow('kms restore', withImages, DEPLOY)
    expect(restored.match(/is the latest final one/g), restored).toHaveLength(3)
    await follow('maintenance=false', undefined, DEPLOY)
    // A restored operator announces a new encryption key, which starts a reshare.
    const reshared = await waitFor('a reshare', async () => {
      const epochs = (await Promise.all([1, 2, 3, 5].map(reportOf))).map((one) => one.epoch)
      return Math.min(...epochs) > epoch && Math.min(...epochs)
    })
    await waitFor('all four', () => shell('eigenx-tee network status --min-tolerance 1'))
    const after = await runPod()
    expect(after.mnemonic).toBe(before.mnemonic)
    expect(after.version).toBeGreaterThan(before.version)
    await waitForCopies(reshared)
  })
})
