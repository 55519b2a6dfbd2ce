import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { parse } from 'smol-toml'
import { expect, onTestFinished, test } from 'vitest'
import { CLOUD_NAMES, CLOUDS } from '../../../toolkit/image/podvm/clouds.ts'
import { runImagePodVm } from '../../../toolkit/image/podvm/run.ts'
import type { Io } from '../../../toolkit/io.ts'
import { SIMULATED_INSTANCE } from '../../../toolkit/sim/aws.ts'
import { SIMULATED_ID_KEY } from '../../../toolkit/sim/azure.ts'
import { SIMULATED_GCE } from '../../../toolkit/sim/gcp.ts'
import { selectVariants } from '../../kit/variants.ts'
import { makeElf, writeFiles } from './kit.ts'
import { makeDisk, makeEsp, makeUki } from './podvm-kit.ts'
import { runPreflight } from './podvm-preflight.ts'

test.each(selectVariants(CLOUD_NAMES, (cloud) => cloud === 'aws'))(
  'the preflight for %s passes, and names a paravisor, only with the computed PCRs',
  async (cloud) => {
    const out = mkdtempSync(join(tmpdir(), 'eigenx-preflight-'))
    onTestFinished(() => rmSync(out, { recursive: true }))
    writeFiles(out, { base: makeDisk(makeEsp(makeUki())), program: makeElf() })
    const { hasNitroTpm, hasParavisor } = CLOUDS[cloud]
    const program = join(out, 'program')
    const readImage = async () => ({
      digest: `sha256:${'b'.repeat(64)}`,
      config: { env: [], entrypoint: [], cmd: [] },
    })
    await runImagePodVm(
      { out: () => undefined, err: () => undefined, readImage } as unknown as Io,
      join(out, 'base'),
      {
        cloud,
        out,
        node: program,
        attestationAgent: program,
        preflight: 'registry.example.com/busybox:1',
        ...(hasNitroTpm && { nitroTpmAttest: program }),
      },
      async () => Buffer.from('helper'),
    )
    const { status, stdout } = await runPreflight(cloud, out)
    expect(status, stdout).toBe(0)
    // The simulated Azure has Genoa, and the command's default is Milan.
    expect(stdout.includes('WARN  a new network refuses this host')).toBe(cloud === 'azure')
    for (const id of [SIMULATED_INSTANCE, ...Object.values(SIMULATED_GCE)])
      expect(stdout).not.toContain(id)
    if (cloud === 'gcp')
      expect(await runPreflight(cloud, out, 0)).toMatchObject({
        status: 1,
        stdout: expect.stringMatching(/bad appraisal.*PCR 0/),
      })
    const { attestation } = parse(readFileSync(join(out, 'measurements.toml'), 'utf8') + stdout)
    expect(Object(attestation).azure?.id_key_digests).toEqual(
      hasParavisor ? [SIMULATED_ID_KEY] : undefined,
    )

    expect(stdout).toContain('ok    the cluster DNS resolves')
    expect(await runPreflight(cloud, out, 'dns')).toMatchObject({
      status: 0,
      stdout: expect.stringContaining('WARN  the cluster DNS does not resolve'),
    })

    const refused = await runPreflight(cloud, out, 'roots')
    expect([refused.status, refused.stdout.match(/FAIL.*/g)]).toEqual([
      1,
      ['FAIL  the evidence passes the default policy of operators'],
    ])
    expect(refused.stdout).toMatch(/bad evidence[^$]*nothing else was checked.\n$/)

    for (const index of [4, 8, 13]) {
      const failed = await runPreflight(cloud, out, index)
      expect([failed.status, parse(failed.stdout)]).toEqual([1, {}])
      expect(failed.stdout).toContain(
        index === 8 ? 'FAIL  the hardware binds' : `FAIL  the value of PCR ${index} `,
      )
    }
  },
  300_000,
)
