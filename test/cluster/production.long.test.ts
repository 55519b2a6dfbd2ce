/**
 * Follows docs/how-to/production.md in a real cluster, replaces and hands over a seat, and restores the team after
 * the loss of its namespace. runc stands in for Kata, whose files are made up. The firmware is made up too, unless `.ci/install-firmware` has run.
 */
import { existsSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { generateIdentity, identityToRecipient } from 'age-encryption'
import { afterAll, beforeAll, beforeEach, describe, expect, test } from 'vitest'
import { parseAllDocuments } from 'yaml'
import { INITDATA_ANNOTATION } from '../../policy/initdata/parse.ts'
import { parseAnnotation } from '../../policy/initdata/short-form.ts'
import { locateCli, locateGuestBundle } from '../../scripts/checkout/programs.ts'
import { utf8ToBytes } from '../../sdk/bytes.ts'
import { createCleanup } from '../../sdk/node/cleanup.ts'
import { startAttestationAgent } from '../../toolkit/sim/aa.ts'
import { SIMULATED_MEASUREMENT } from '../../toolkit/sim/amd.ts'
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
import { type Bucket, type PrintedMnemonic, prepareMnemonicPod, serveBucket } from './team-loss.ts'

const TIMEOUT_MS = 600_000
const readPage = (name: string) => readFileSync(join(ROOT, 'docs/how-to', name), 'utf8')
const PAGE = readPage('production.md') + readPage('your-own-hosts.md').split('\n## Set a TCB')[0]
const STEPS = readSteps(PAGE)
const HANDOVER = readSteps(readPage('independent-operators.md'))
const DEPLOY = readSteps(readPage('deploy-an-operator.md'))
const REPLACE = readSteps(readPage('replace-an-operator.md'))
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
  const forgetServices: ((successor?: string) => void)[] = []
  const unused = new Set(
    STEPS.filter(({ kind, text }) => kind === 'type' && !text.startsWith('export KATA')).slice(1),
  )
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
      .replaceAll('~/.config/eigenx-tee/', '')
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
      // In place of the default key file, which is in the home folder.
      `ECLOUD_PRIVATE_KEY=${devKey(0)}`,
      ...CLIENT_VARIABLES.map((one) => one.replace('=tls.crt', `=${folder}/tls.crt`)),
      `PATH=${folder}/bin:$PATH`,
      `IMAGE=${cluster.push('operator', await operatorImage(folder))}`,
      `BACKUPS=${await identityToRecipient(identity)} OFFSITE=${bucket.to}`,
      `EIGENX_SECRETS_KEY=${await generateIdentity()}`,
      /KATA=\S+/.exec(PAGE)?.[0],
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
    const genuine = { digest: parseAnnotation(utf8ToBytes(annotation)).digest, debug: false }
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
        failed: report.match(/(?<=^# FAIL {2}).*/gm),
        hasPassed: report.endsWith('PASSED'),
      }
    }

    const { report, ...verdict } = await preflight()
    expect(verdict, report).toEqual({ failed: null, hasPassed: true })
    expect(report).toMatch(/AMD SEV-SNP \(Milan\), TCB/)
    expect(report).toContain('\nminimum_tcb.Milan = { snp = 24, microcode = 219 }\n')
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
    `${text.replace('kms-{n}.example.com', `${NODE_ADDRESS}:844{n}`).replace('--fund 0.2', '--fund 1')} ${QUICK_EPOCHS} --set routes.app_sign=true`
  const withImages = (text: string) =>
    text.replace('$IMAGE', () => `$IMAGE --set offsite.image=${bucket.image} ${CA_FLAGS}`)
  /** Any change of a pod makes the kubelet update its volumes at once. kubectl fails if a pod ends meanwhile. */
  const syncVolumes = () =>
    waitFor('the pods’ annotation', () =>
      shell(
        'kubectl annotate pods -l app.kubernetes.io/part-of=kms --overwrite synced=$(date +%s%N)',
      ),
    )
  const reportOf = async (n: number) =>
    JSON.parse(await getFrom(cluster, portOf(n), '/health/ready'))
  const podIds = (...numbers: number[]) =>
    shell(
      `kubectl get pods ${numbers.map((n) => `kms-${n}-0`).join(' ')} -o 'jsonpath={.items[*].metadata.uid}'`,
    )
  const hasPlainKeys = () => existsSync(join(cluster.folder, 'team/values.yaml'))
  let runPod: () => Promise<PrintedMnemonic>
  const servedKey = async (n: number) =>
    JSON.parse(await getFrom(cluster, portOf(n), '/pubkey')).masterPublicKey

  test('creates four operators, releases the pod with team logs, and adds a timelock', async () => {
    await follow('network create', found)
    await follow('--values team/values.yaml', withImages)
    await follow('age -r')
    expect(hasPlainKeys()).toBe(false)
    expect(await follow('kms register', undefined, DEPLOY)).toContain('done  member of')
    const inCluster = await shell('helm get all kms')
    for (const n of TEAM) expect(inCluster).not.toContain(read(`accounts/kms-${n}.key`).trim())
    // No later step may need these keys.
    await shell('rm -r accounts')
    await follow('eigenx-tee init', (text) =>
      text.replace(/registry.example.com\S+/, `${REGISTRY}/wallet:latest`),
    )
    // A pod under runc gets no key. mnemonic.long.test.ts deploys one that does.
    await expect(follow('eigenx-tee deploy', (text) => `${text} --timeout 20`)).rejects.toThrow(
      'The release is on chain, but its pods are not ready.',
    )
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
    await follow('kms apply', undefined, DEPLOY)
    await syncVolumes()
    await waitFor('guest B', () =>
      shell('eigenx-tee network status --guest b.toml --min-tolerance 1'),
    )
    expect(await pods()).toBe(before)
  })

  test('upgrades one operator at a time, and stops at the first that fails', async () => {
    const others = await podIds(2, 3, 4)
    await expect(
      follow('upgrade-team', (text) => `IMAGE=${REGISTRY}/missing; TIMEOUT=20 ${text}`, DEPLOY),
    ).rejects.toThrow('kms-1 does not start')
    expect(await podIds(2, 3, 4)).toBe(others)

    await shell(`sed -i 's/^\\[epoch\\]/&\\ngrace_seconds = 601/' team/operator.toml`)
    let isDone = false
    const upgrade = follow('upgrade-team', undefined, DEPLOY).finally(() => (isDone = true))
    const serving = new Set<number>()
    while (!isDone) {
      const reports = await Promise.allSettled(TEAM.map(reportOf))
      serving.add(reports.filter(({ status }) => status === 'fulfilled').length)
      await Promise.race([upgrade, sleep(500)])
    }
    expect(Math.min(...serving), await upgrade).toBe(3)
    for (const id of (await podIds(2, 3, 4)).split(' ')) expect(others).not.toContain(id)
  })

  test('replaces a stolen seat, reshares without it, and serves the same mnemonic throughout', async () => {
    runPod = await prepareMnemonicPod(cluster)
    const before = await runPod()
    const { operator: stolen } = await reportOf(4)
    const others = await podIds(1, 2, 3)
    const onPage = (text: string) =>
      follow(
        text,
        (commands) =>
          `OLD=${stolen}\n${commands.replace('--fund 0.2', '--fund 1').replace('7200', '240')}`,
        REPLACE,
      )
    const expectSameMnemonic = async () => expect((await runPod()).mnemonic).toBe(before.mnemonic)

    await expect(
      shell(
        'kubectl exec kms-4-0 -- node /app/dist/helper/cli/main.js kms leave --config /etc/eigenx-tee/operator.toml --require-reshare',
      ),
    ).rejects.toThrow(/leave waits.*3 members would remain/)
    expect((await reportOf(1)).protocol.leaving).toEqual([])

    await addVolume(cluster, 'kms-5', 'ReadWriteOncePod', NAMESPACE)
    await onPage('helm get values')
    expect(await onPage('network replace')).toMatch(/sent {2}(0\.9|1\.0)\d+ ETH of 0x\w{40} back/)
    // The stolen operator still runs, and responds at the URL of its successor.
    await expectSameMnemonic()
    await onPage('kms apply')
    forgetServices[3]?.('kms-5')
    await syncVolumes()
    await expectSameMnemonic()
    await onPage('kms doctor')
    const { operator: successor, members } = await reportOf(4)
    expect(members).toHaveLength(4)
    expect(members).toContain(successor)
    expect(members).not.toContain(stolen)
    await onPage('kubectl delete')
    const after = await runPod()
    expect(after.mnemonic).toBe(before.mnemonic)
    expect(after.version).toBeGreaterThan(before.version)
    expect([await podIds(1, 2, 3), hasPlainKeys()]).toEqual([others, false])
  })

  test('hands the new seat to an independent operator, but no second seat in that week', async () => {
    const key = await servedKey(1)
    await serveTls(cluster, portOf(5), () => cluster.network.connect('127.0.0.1', 8000))
    const printed = await follow(
      'kms init',
      (text) => text.replace('kms.example', `${NODE_ADDRESS}:${portOf(5)}`),
      HANDOVER,
    )
    const [newcomer = '', payer] = printed.match(/0x\w{40}/g) ?? []
    await follow('kms serve', (text) => `${text} > operator.log 2>&1 &`, HANDOVER)
    const handOver = (old: string) =>
      follow('--with', (text) => `OLD=${old} NEW=${newcomer}\n${text}`, REPLACE)
    const [founder, recent] = await Promise.all([3, 4].map(reportOf))
    await follow('helm get values', undefined, REPLACE)
    await expect(handOver(founder.operator)).rejects.toThrow('members for seven days')
    await handOver(recent.operator)
    await follow('kms register', undefined, HANDOVER)
    await follow(
      'anvil_setBalance',
      (text) => `CURL_CA_BUNDLE=tls.crt ${text.replace('0x…', `${payer}`)}`,
      HANDOVER,
    )
    await shell(`eigenx-tee network members --add ${newcomer}`)
    await follow('kms apply', undefined, HANDOVER)
    await follow('kms apply', undefined, REPLACE)
    await syncVolumes()
    await shell('eigenx-tee kms doctor --config operator/operator.toml --timeout 240')

    expect(await cluster.kubectl('get', 'statefulsets', '-o', 'name')).toMatch(
      /^(\S+kms-[123]\n){3}$/,
    )
    const status = await waitFor('the new set', () =>
      shell('eigenx-tee network status --min-tolerance 1'),
    )
    expect(status).toContain(newcomer.toLowerCase())
    expect(status).not.toContain(recent.operator)
    expect(await servedKey(5)).toEqual(key)
    expect(await cluster.kubectl('get', 'secrets', '-o', 'name')).toContain('secret/kms-5')
  })

  test('restores a deleted namespace from the bucket, reshares, and serves the same mnemonic', async () => {
    const before = await runPod()
    expect(before.mnemonic.split(' ')).toHaveLength(24)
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

    await follow('helm get values', undefined, DEPLOY)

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
    expect(hasPlainKeys()).toBe(false)
  })
})
