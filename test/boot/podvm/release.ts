/** Follows a cloud's guide with the packed package: builds the podVM, lists it, and releases a pod. @module */

import { appendFile, readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { expect } from 'vitest'
import { parse, parseAllDocuments } from 'yaml'
import { parseInitdata } from '../../../policy/initdata/parse.ts'
import type { Cleanup } from '../../../sdk/node/cleanup.ts'
import { CLOUDS, type Cloud } from '../../../toolkit/image/podvm/clouds.ts'
import type { PublishedApp } from '../../../toolkit/sim/app.ts'
import { devKey } from '../../../toolkit/sim/contracts/deploy.ts'
import { SIMULATED_GCE } from '../../../toolkit/sim/gcp.ts'
import { installPacked } from '../../kit/installed.ts'
import { type Files, writeFiles } from '../../toolkit/image/kit.ts'
import { runPreflight } from '../../toolkit/image/podvm-preflight.ts'
import { startReferrersRegistry } from '../../toolkit/inspect/sigstore-kit.ts'
import { PASSWORD } from '../release.ts'
import { APP_PORT } from '../services.ts'
import { script } from '../stand-ins.ts'
import { assembleBase, copyRootfs, LIBRARIES, shell } from './base.ts'
import { commandsOf } from './guide.ts'
import { ATTESTATION_AGENT, NITRO_TPM_ATTEST, STAND_INS } from './stand-ins.ts'

const NO_POD = 'the test has not booted the podVM yet'
/** A cluster whose one pod is the test's podVM. */
const KUBECTL = script(`\
case "$1 $2" in
  'config current-context') echo test ;;
  'apply --server-side') case "$*" in *--dry-run*) exit ;; esac
    cat > applied.yaml; [ -e pods.json ] || { echo '${NO_POD}' >&2; exit 1; } ;;
  'get pods') cat pods.json ;;
  'get persistentvolumeclaims') cat claims.json ;;
  logs*) cat pod.log ;;
esac`)

/** An app in place of the guide's single image. */
export type GuideApp = {
  /** Writes the images' files into the base image of the podVM. */
  addImages(rootfs: string): Promise<void>
  /**
   * @param store - Puts an image with this `config` into the registry, and returns its name.
   * @returns The flags that replace `init`'s `--image`, the project's files, and lines to append to eigenx.release.toml.
   */
  describe(store: (config: object) => string): { source: string; files: Files; settings?: string }
}

export async function followGuide(cloud: Cloud, folder: string, cleanup: Cleanup, app?: GuideApp) {
  const project = join(folder, 'project')
  await installPacked(project, folder)
  const variables = [
    `HOME=${folder}`,
    `PATH=${project}/bin:${project}/node_modules/.bin:$PATH`,
    `METHOD=${CLOUDS[cloud].method}`,
    `PIN_PROJECT=${cloud === 'gcp' ? SIMULATED_GCE.project : ''}`,
  ]
  const type = (command: string): Promise<string> =>
    shell(`export ${variables.join(' ')}\n${command}`, project)
  const fromGuide = (name: string): string =>
    commandsOf(cloud).find((line) => line.startsWith(`eigenx-tee ${name}`)) ??
    expect.unreachable(name)

  const registry = await startReferrersRegistry()
  cleanup.add(registry.stop)
  const store = (config: object): string => {
    const digest = registry.store('blobs', { architecture: 'amd64', os: 'linux', config })
    return `${registry.name}@${registry.store('manifests', { config: { digest }, layers: [] })}`
  }
  const image = store({ Cmd: ['/run/test/bin/app'], ExposedPorts: { [APP_PORT]: {} } })
  const { source = `--image ${image}`, files = {}, settings = '' } = app?.describe(store) ?? {}
  writeFiles(project, {
    'attestation-agent': ATTESTATION_AGENT,
    'claims.json': JSON.stringify({ items: [] }),
    '/bin/kubectl': KUBECTL,
    'bin/nitro-tpm-attest': NITRO_TPM_ATTEST,
    'owner.key': devKey(0).slice(2),
    '../.config/eigenx-tee/owner.key': devKey(0).slice(2),
    '.env': `DB_PASSWORD="${PASSWORD}"\n`,
    ...files,
  })
  await type(
    'chmod 600 owner.key ~/.config/eigenx-tee/owner.key; tar -cJf attestation-agent.tar.xz attestation-agent',
  )
  const rootfs = await copyRootfs(folder, STAND_INS)
  await app?.addImages(rootfs)
  await type(
    fromGuide('image podvm')
      .replace('podvm.tar.xz', await assembleBase(folder))
      .replace('/opt/node/bin/node', process.execPath)
      .replace(/--library \S+/, LIBRARIES.map((path) => `--library ${path}`).join(' '))
      .replace(/--preflight \S+/, `--preflight ${image}`),
  )
  if (CLOUDS[cloud].hasParavisor) {
    writeFiles(project, { report: (await runPreflight(cloud, join(project, 'guest'))).stdout })
    await type('cat report >> guest/measurements.toml')
  }

  const { startDevnet }: typeof import('../../../toolkit/sim/devnet.ts') = await import(
    pathToFileURL(join(project, 'node_modules/eigenx-tee/dist/toolkit/sim/devnet.js')).href
  )
  const publish = async (): Promise<PublishedApp> => ({}) as PublishedApp
  const devnet = await startDevnet({ tee: cloud, operators: 2, ownContracts: true, publish })
  cleanup.add(devnet.stop)
  variables.push(`EIGENX_RPC_URLS=${devnet.chain.url}`)
  // The devnet's operators take the place of the guide's team, and replace their policy by the network's.
  const members = devnet.operators.map(({ address }) => `--operator ${address}`)
  await type(fromGuide('network create').replace(/--team .*/, members.join(' ')))
  const apply = async (): Promise<void> => {
    for (const operator of devnet.operators)
      await type(
        `eigenx-tee kms apply network.toml --config ${operator.folder}/operator.toml --yes --timeout 300`,
      )
  }
  await apply()

  const init = fromGuide('init').replace(/--image \S+/, source)
  await type(app ? init.replace('--helper-access app', '--helper-access none') : init)
  // For `access-pod.ts`. An app of the first release has no `allow_socket_get`.
  if (app === undefined)
    await type(`printf '        - %s\\n          %s\\n' 'name: unlisted' 'image: ${image}' >> pod.yaml
sed -i /^allow_socket_get/d eigenx.toml`)
  await appendFile(join(project, 'eigenx.release.toml'), settings)
  /** The guide's `deploy`, up to the manifest that it applies. */
  const publishRelease = async (): Promise<void> => {
    expect(await type(`${fromGuide('deploy')} 2>&1 || true`)).toContain(NO_POD)
    // Otherwise the next `deploy` would find that the cluster has lost the volume.
    const items = parseAllDocuments(await readFile(join(project, 'applied.yaml'), 'utf8'))
      .map((document) => document.toJSON())
      .filter((object) => object?.kind === 'PersistentVolumeClaim')
    writeFiles(project, { 'claims.json': JSON.stringify({ items }) })
  }
  await publishRelease()
  /** Repeats the guide's `deploy`, once the podVM runs the pod. */
  const deploy = async (): Promise<string> => {
    const { metadata, spec } = parse(await readFile(join(project, 'applied.yaml'), 'utf8')).spec
      .template
    const pod = {
      metadata: { ...metadata, name: 'app', creationTimestamp: new Date(0) },
      spec,
      status: { conditions: [{ type: 'Ready', status: 'True' }] },
    }
    writeFiles(project, { 'pods.json': JSON.stringify({ items: [pod] }) })
    return await type(fromGuide('deploy'))
  }
  const initdata = parseInitdata(await readFile(join(project, 'release/initdata.toml')))
  return { project, devnet, initdata, type, apply, deploy, publish: publishRelease }
}
