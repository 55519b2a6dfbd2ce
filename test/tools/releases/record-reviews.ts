/**
 * Records the `--accept` hashes of this checkout as known answers, for histories that have every
 * label of a review: `npx tsx test/tools/releases/record-reviews.ts COMMIT`.
 * @module
 */
import { gzipSync } from 'node:zlib'
import { generateIdentity, identityToRecipient } from 'age-encryption'
import { placeholderOf } from '../../../policy/placeholders.ts'
import type { PrepareInput } from '../../../policy/prepare/prepare.ts'
import { DISCLOSED_FILES } from '../../../toolkit/chain/release-info.ts'
import { claim, DATA, VOLUMES } from '../../policy/prepare/volume-kit.ts'
import {
  CONFIG,
  commitOf,
  postgresOf,
  releaseOf,
  releaseOfPod,
  SEALED,
  variables,
} from '../../toolkit/inspect/apps.ts'
import { editFiles, editPolicy, withRuleSet } from '../../toolkit/inspect/edit.ts'
import { type Env, envOf } from '../../toolkit/inspect/kit.ts'
import { type Input, writeAnswers } from '../../toolkit/inspect/known-answers.ts'
import { FEATURES, IMAGE, imageOf, workloadOf } from '../../toolkit/inspect/workloads.ts'

const [, , version] = process.argv
if (version === undefined) throw new Error('usage: record-reviews.ts COMMIT')

const HEAD = { apiVersion: 'v1', metadata: { name: 'app' } }
const FILE = 'listen 80\nname é\n'
const guardedStart = true

const of = (...history: Env[]): Input => ({ history, image: IMAGE })
const withSecrets = (...history: Env[]): Input => ({ ...of(...history), encryptedEnv: 'ab' })
const config = (text: string): Partial<PrepareInput> => ({ files: { 'eigenx.toml': text } })
const withConfig = (text: string): Env => releaseOf([{}], {}, config(text))
const withPort = (PORT: string, image = 1): Env =>
  releaseOf([{ image: imageOf(image), ...variables({ PORT }) }])
const withWallet = (MNEMONIC: string): Env =>
  releaseOf([variables({ MNEMONIC })], {}, { guardedStart })
const mount = (mountPath: string, more = {}): object => ({ name: 'v', mountPath, ...more })

function reference(provider: string, name: string): string {
  const payload = {
    version: '0.1.0',
    type: 'vault',
    provider,
    name,
    provider_settings: {},
    annotations: {},
  }
  return `sealed.eyJ.${Buffer.from(JSON.stringify(payload)).toString('base64url')}.signature`
}

function withDocument(
  volumeMounts: object[],
  volumes: object[],
  document: string,
  { runtimeClassName, ...options }: Record<string, unknown> = {},
): Env {
  const containers = [{ name: 'app', image: imageOf(1), volumeMounts }]
  const spec = { runtimeClassName, volumes, containers }
  const podYaml = `${JSON.stringify({ ...HEAD, kind: 'Pod', spec }, null, 1)}\n${document}`
  return releaseOfPod({}, { podYaml, ...options })
}

const pinned = withDocument(
  [mount('/conf')],
  [{ name: 'v', configMap: { name: 'app' } }],
  `---\n${JSON.stringify({ ...HEAD, kind: 'ConfigMap', data: { site: FILE, seed: 'sealed.MNEMONIC', token: 'sealed.TOKEN' } })}`,
  { guardedStart },
)
const filled = withDocument(
  [mount('/conf')],
  [{ name: 'v', configMap: { name: 'app' } }],
  `---\n${JSON.stringify({ ...HEAD, kind: 'ConfigMap', data: { site: `token ${placeholderOf('TOKEN')}` } })}`,
  { guardedStart },
)
const unguarded = releaseOf(
  [
    {
      command: ['node', 'main.mjs', '$(IP)', '/etc/hostname'],
      workingDir: '/srv/',
      env: [
        ...variables({ PORT: '81', PAYLOAD: SEALED, GIT_SHA: commitOf(1) }).env,
        { name: 'IP', valueFrom: { fieldRef: { fieldPath: 'status.podIP' } } },
      ],
      volumeMounts: [
        mount('/srv/lib'),
        mount('/up', { readOnly: true }),
        mount('/conf', { name: 'f', subPath: 'a' }),
      ],
      lifecycle: { preStop: { exec: { command: ['stop'] } } },
      securityContext: {
        ...{
          runAsUser: 5,
          runAsGroup: 6,
          readOnlyRootFilesystem: true,
          allowPrivilegeEscalation: false,
        },
        capabilities: { add: ['SYS_PTRACE'], drop: ['KILL'] },
      },
    },
  ],
  {
    initContainers: [
      { name: 'first', image: imageOf(1), securityContext: { capabilities: { drop: ['ALL'] } } },
    ],
    securityContext: { sysctls: [{ name: 'net.core.somaxconn', value: '1024' }] },
    volumes: [
      { name: 'v', emptyDir: { medium: 'Memory' } },
      { name: 'f', configMap: { name: 'f' } },
    ],
  },
  { allowLogs: true },
)
const logsTo = [await identityToRecipient(await generateIdentity())]
const closed = config(`allow_socket_get = false\n${CONFIG}`)
const [plain, own, wallet] = [
  releaseOf([{}]),
  withWallet('sealed.SEED'),
  withWallet('sealed.MNEMONIC'),
]
const sources = CONFIG.replace(
  /master_public_key.*\nbootstrap_urls.*/,
  ['allocation_manager', 'key_registrar', 'epoch_log']
    .map((key) => `${key} = "0x${'0a'.repeat(20)}"`)
    .join('\n'),
).replace('[chain]', '[chain]\nrpc_urls = ["https://rpc.example"]')

await writeAnswers(version, {
  'an image that runs as built': of(plain),
  'an image that cannot be read': { history: [plain] },
  'a new cloud app with a database': withSecrets({
    ...releaseOf(
      [
        variables({
          MNEMONIC: 'sealed.MNEMONIC',
          SEED: 'sealed.MNEMONIC',
          OLD: 'sealed.MNEMONIC_1',
        }),
        { image: postgresOf(8), ...variables({ PASSWORD: 'sealed.DB', TOKEN: 'sealed.TOKEN' }) },
      ],
      {},
      { ...closed, guardedStart, logsTo },
    ),
    EIGENX_TEE_METHODS: 'gcp-snp-vtpm',
  }),
  'many settings without guarded start': withSecrets({
    ...unguarded,
    'A=B': 'c',
    SHA: commitOf(1).slice(0, 7),
  }),
  'a hand-written policy': of(
    editPolicy(plain, ({ first }) => {
      first.env = first.env.slice(1)
      first.open_env = ['ANY']
      first.mounts.push(
        { kind: 'image_volume', destination: '/undeclared', read_only: false },
        { kind: 'files', destination: '/many', read_only: true },
      )
    }),
  ),
  'sealed references': withSecrets(
    releaseOf([
      variables({
        A: reference('kbs', 'kbs:///eigenx/env/A'),
        B: reference('kbs', 'kbs:///eigenx/env/OTHER'),
        C: reference('eigenx', 'C'),
        D: reference('kbs', 'kbs+eigenx:///D'),
      }),
    ]),
  ),
  'disclosed files': withSecrets({
    ...pinned,
    [DISCLOSED_FILES]: gzipSync(JSON.stringify([Buffer.from(FILE).toString('latin1')])).toString(
      'base64',
    ),
  }),
  'a secret inside a file': withSecrets(filled),
  'a secret inside a variable': withSecrets(
    releaseOf([variables({ AUTH: `Bearer ${placeholderOf('TOKEN')}` })], {}, { guardedStart }),
  ),
  'undisclosed files': withSecrets(pinned),
  'a persistent volume': of(withDocument([DATA], VOLUMES, claim())),
  'folders of a volume on a disk server': of(
    withDocument([{ ...DATA, subPath: 'db' }], VOLUMES, claim({ volumeMode: 'Filesystem' }), {
      guardedStart,
      runtimeClassName: 'kata-remote',
      diskServer: { program: '', image: imageOf(2) },
    }),
  ),
  'settings of the CDH and the attestation agent': of(
    editFiles(envOf(workloadOf(FEATURES['a CDH that logs secrets'] ?? {})), (files) => {
      files['aa.toml'] += '\n[log]\nlevel = "debug"\n'
    }),
  ),
  'an imported mnemonic': withSecrets(withConfig(CONFIG.replace('derived', 'imported'))),
  'secrets that may hold a mnemonic': withSecrets(withConfig(CONFIG.replace(/.*\n/, ''))),
  'no master public key': of(withConfig(sources)),
  'deprecated requests that are turned off': of(
    withConfig(`allow_socket_get = true\n${CONFIG}`),
    releaseOf([variables({ A: 'b' })], {}, closed),
  ),
  'upgrades and a pending change': {
    ...of(withPort('81'), withPort('81', 2), withPort('82', 2)),
    pending: withPort('83', 3),
  },
  'open ports and pinned hosts': of(
    releaseOf([{ ports: [{ containerPort: 80 }] }], {}, { guardedStart, declaredPortsOnly: true }),
    releaseOf(
      [{ ports: [{ containerPort: 80 }, { containerPort: 53, protocol: 'UDP' }] }],
      {},
      { guardedStart, declaredPortsOnly: true, pinHosts: true },
    ),
  ),
  'a first setting': of(plain, withPort('81')),
  'a further container': of(withPort('81'), releaseOf([{}, {}])),
  'a key rotation': of(withPort('81'), { ...withPort('82'), EIGENX_TEE_KEY_GENERATIONS: '1' }),
  'a pending move to the wallet': { ...withSecrets(own), pending: wallet },
  'a move away from the wallet': withSecrets(wallet, own),
  'a rollback across a change': withSecrets(own, wallet, own),
  'the removal of every setting': of(withPort('81'), plain),
  'an older rule set': of(withRuleSet(withPort('81'), 3)),
  'deprecated requests that are turned on again': withSecrets(releaseOf([{}], {}, closed), plain),
})
