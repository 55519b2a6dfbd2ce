/**
 * The boot test of one cloud: the podVM of the packed package, with every marker, runs a released pod.
 * The operators know only the computed PCRs. Needs `.ci/install-podvm`.
 * @module
 */
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { validateMnemonic } from 'bip39'
import { build } from 'esbuild'
import { mnemonicToAccount } from 'viem/accounts'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { analysePolicy } from '../../../policy/read/analyse.ts'
import type { Initdata } from '../../../policy/types.ts'
import { createCleanup } from '../../../sdk/node/cleanup.ts'
import { CLOUDS, type Cloud } from '../../../toolkit/image/podvm/clouds.ts'
import { ROOT } from '../../kit/child.ts'
import { provisionedFiles } from '../../kit/provisioned.ts'
import type { Files } from '../../toolkit/image/kit.ts'
import { bundleAccessProbe, expectedAccess } from '../access.ts'
import { INIT_COMMAND, quote } from '../container-agent.ts'
import { GATEWAY } from '../qemu.ts'
import { PASSWORD } from '../release.ts'
import { ONLY_THE_APP, START_SERVICES, visitServices } from '../services.ts'
import { script } from '../stand-ins.ts'
import { lacksParts, shell } from './base.ts'
import { bootPodVm, PODVM_MS, type RunningPodVm } from './machine.ts'
import { findEffects } from './markers.ts'
import { followGuide } from './release.ts'
import { startSigner } from './signer.ts'
import { UNUSED } from './stand-ins.ts'

const GET_MNEMONIC = String.raw`printf 'POST /GetMnemonic HTTP/1.0\r\nhost: localhost\r\neigenx-request: true\r\ncontent-length: 2\r\n\r\n{}' |
  socat -t 600 - UNIX-CONNECT:/run/eigenx/pod/eigenx.sock,shut-none | tail -1`

const RUN_POD = 'cd /run/eigenx-podvm; LD_LIBRARY_PATH=lib ./node /run/test/pod.mjs "$AGENT"'

export function describeCloud(cloud: Cloud): void {
  describe.skipIf(lacksParts)(`a podVM for ${cloud}`, { timeout: PODVM_MS }, () => {
    const { bank, hasParavisor } = CLOUDS[cloud]
    const firmware = { isNewer: true }
    const cleanup = createCleanup()
    let team: Awaited<ReturnType<typeof followGuide>>
    let guest: RunningPodVm

    beforeAll(async () => {
      const folder = await mkdtemp(join(tmpdir(), 'eigenx-podvm-'))
      cleanup.add(() => rm(folder, { recursive: true, force: true }))
      team = await followGuide(cloud, folder, cleanup)
      const { chain, operators, vendor } = team.devnet
      const ports = [chain, ...operators].map(({ url }) => Number(new URL(url).port))
      const forwards = new Map([
        ...ports.map((port) => [port, `TCP:127.0.0.1:${port}`] as const),
        ...(await startSigner(vendor, folder, cleanup, firmware)),
      ])
      const disk = join(team.project, 'guest/podvm.raw')
      const userData = await userDataOf(team.initdata, team.project)
      guest = await bootPodVm(
        { folder, disk, bank, userData, forwards, google: vendor.google },
        cleanup,
      )
      if (vendor.google) {
        // OVMF is not Google's firmware, so the entry has to override PCR 0.
        const pcr0 = (await guest.agent('cat /sys/class/tpm/tpm0/pcr-sha256/0')).toLowerCase()
        await team.type(`echo 'pcr0 = "${pcr0}"' >> guest/measurements.toml
eigenx-tee network update --measurements guest/measurements.toml`)
        await team.apply()
      }
      for (const port of ports)
        await guest.agent(
          `socat TCP-LISTEN:${port},bind=127.0.0.1,fork TCP:${GATEWAY}:${port} >/dev/null 2>&1 &`,
        )
    }, 2 * PODVM_MS)
    afterAll(() => cleanup.run(), PODVM_MS)

    test('has the computed PCRs in its TPM', async () => {
      const { pcrs } = JSON.parse(await readFile(join(team.project, 'guest/recipe.json'), 'utf8'))
      const real = await guest.agent(`cd /sys/class/tpm/tpm0/pcr-${bank}; cat 2 4 11 12 13`)
      expect(real.toLowerCase().split('\n')).toEqual([
        ...Object.values(pcrs),
        expect.stringMatching(/^0+$/),
      ])
    })

    // Below a paravisor, the helper does not read the report.
    test.skipIf(hasParavisor)(
      'forwards a later SNP report, which the operators refuse by name',
      async () => {
        const refusal = {
          code: 'EVIDENCE_MALFORMED',
          message: expect.stringContaining('SNP report version 7 is newer than this verifier'),
        }
        await expect
          .poll(async () => JSON.parse(await guest.agent('/run/test/bin/get-mnemonic')), {
            timeout: PODVM_MS / 2,
            interval: 3000,
          })
          .toMatchObject({
            code: 'QUORUM_NOT_REACHED',
            details: { refusals: expect.arrayContaining([expect.objectContaining(refusal)]) },
          })
      },
    )

    test('lets no marker take effect', async () => {
      expect(await findEffects(guest)).toEqual([])
    })

    test('lets the forwarder reach kata-agent and configure the pod’s network', async () => {
      const rules =
        await guest.forwarder(`socat -u /dev/null UNIX-CONNECT:/run/kata-containers/agent.sock
nsenter --net=/run/netns/podns sh -ec 'ip address add 192.0.2.1/32 dev lo; iptables -w -t raw -N pod; iptables -t raw -S'`)
      expect(rules).toContain('-N pod')
    })

    test('gives its pod the sealed variable and the mnemonic, and only the team reads its log', async () => {
      firmware.isNewer = false
      await guest.agent(`tries=60
until /run/test/bin/get-mnemonic | grep -q '"mnemonic"'; do
  [ $((tries -= 1)) -gt 0 ] || { journalctl -u eigenx-helper -u attestation-agent -o cat | tail -30; exit 1; }
  sleep 3
done`)
      const log = await guest.agent(RUN_POD)
      await writeFile(join(team.project, 'pod.log'), log)
      const [password, response = ''] = (
        await team.type('eigenx-tee logs pod.log 2>/dev/null')
      ).split('\n')
      expect(password).toBe(PASSWORD)
      const { mnemonic } = JSON.parse(response)
      expect(validateMnemonic(mnemonic)).toBe(true)
      expect(await team.deploy()).toContain(mnemonicToAccount(mnemonic).address)
      for (const secret of [PASSWORD, mnemonic])
        expect(log + (await guest.console())).not.toContain(secret)
    })

    test('starts its units in order, and no unit has failed', async () => {
      expect(await guest.agent('systemctl is-system-running --wait || systemctl --failed')).toBe(
        'running',
      )
      // A unit that was restarted after a failure is no longer listed as failed.
      expect(
        await guest.agent(
          'journalctl -q -o cat _PID=1 | grep -E "Failed with result|ordering cycle" || true',
        ),
      ).toBe('')
      expect(await guest.agent('ls /run')).not.toContain('asked-before-network')
      expect(await guest.agent('cat /run/rest-options')).toBe('--features resource')
    })

    test('gives keys only to the container of helper_access, also after the helper has crashed', async () => {
      const { mnemonic } = JSON.parse(await guest.agent('/run/test/bin/get-mnemonic'))
      expect(JSON.parse(await guest.agent(`${RUN_POD} access`))).toEqual(expectedAccess(mnemonic))
    })

    test('starts the CDH with the helper’s roots, and with no folder of the base', async () => {
      const roots = await guest.agent(String.raw`
eval $(tr '\0' '\n' < /proc/$(systemctl show -P MainPID confidential-data-hub)/environ | grep ^SSL_CERT_)
grep -c BEGIN "$SSL_CERT_FILE"; ls -A "$SSL_CERT_DIR"`)
      expect(Number(roots)).toBeGreaterThan(100)
    })

    test('shows the forwarder only four paths of /run', async () => {
      expect((await guest.forwarder('find /run ! -type d | sort')).split('\n')).toEqual([
        '/run/kata-containers/agent.sock',
        '/run/netns/podns',
        '/run/peerpod/apf.json',
        '/run/systemd/notify',
      ])
    })

    test('lets the host reach the app through a tunnel, but not the app’s database', async () => {
      const inPod = 'nsenter --net=/run/netns/podns'
      // A further namespace stands in for the node.
      await guest.agent(`ip netns add node
ip link add uplink type veth peer name uplink netns node
ip address add 203.0.113.2/24 dev uplink; ip link set uplink up
ip link add tunnel type vxlan id 1 remote 203.0.113.1 dstport 4789; ip link set tunnel netns podns
${inPod} sh -ec 'ip address add 198.51.100.2/24 dev tunnel; ip link set tunnel up'
nsenter --net=/run/netns/node sh -ec 'ip address add 203.0.113.1/24 dev uplink; ip link set uplink up
ip link add tunnel type vxlan id 1 remote 203.0.113.2 dstport 4789
ip address add 198.51.100.1/24 dev tunnel; ip link set tunnel up'`)
      const visit = quote(visitServices('198.51.100.2', inPod))
      expect(await guest.agent(`nsenter --net=/run/netns/node sh -ec ${visit}`)).toBe(ONLY_THE_APP)
    })

    test('has dm-verity’s panic options, and stops at a block that was changed later', async () => {
      expect(await guest.agent('dmsetup table root')).toMatch(
        / 2 panic_on_corruption panic_on_error$/,
      )
      await shell(
        `at=$(grep -abom1 '${UNUSED}' podvm.raw | cut -d: -f1)\nprintf A | dd of=podvm.raw bs=1 seek=$at conv=notrunc`,
        join(team.project, 'guest'),
      )
      await expect(guest.agent('cat /unused > /dev/null')).rejects.toThrow(
        /Kernel panic.*dm-verity device corrupted/,
      )
    })
  })
}

/** What `process-user-data` writes, and the test's pod. */
async function userDataOf(initdata: Initdata, project: string): Promise<Files> {
  const { containers } = analysePolicy(initdata.data['policy.rego'] ?? '')
  const [listed, unlisted] = containers
    .filter(({ isSandbox }) => !isSandbox)
    .map(({ args, env }) => ({ args, env }))
  const { outputFiles } = await build({
    entryPoints: [join(ROOT, 'test/boot/podvm/pod.ts')],
    bundle: true,
    format: 'esm',
    platform: 'node',
    write: false,
  })
  return {
    ...provisionedFiles(initdata, '/peerpod/'),
    '/test/init': INIT_COMMAND,
    '/test/pod.mjs': outputFiles[0]?.text,
    '/test/processes.json': JSON.stringify({ listed, unlisted }),
    '/test/probe.mjs': await bundleAccessProbe(project),
    '/test/bin/get-mnemonic': script(GET_MNEMONIC),
    '/test/bin/app': script(`${START_SERVICES}\necho "$DB_PASSWORD"\n${GET_MNEMONIC}`),
  }
}
