/** Pods of honest and dishonest developers, each with the result that it deserves. @module */
import { parseInitdata } from '../../../policy/initdata/parse.ts'
import { prepareRelease } from '../../../policy/prepare/prepare.ts'
import type { Initdata } from '../../../policy/types.ts'
import { APP_ID } from '../../helper/kit.ts'
import { configOf } from '../release/kit.ts'
import { digestOf } from './kit.ts'

/** What every image of the named source runs by itself. */
export const IMAGE = {
  cmd: ['node', 'server.mjs'],
  env: ['PATH=/usr/bin', 'NODE_OPTIONS=--no-warnings', 'PORT=80'],
  workingDir: '/app',
}

export type Pod = {
  /** Items of `env`, members of the container and of the pod's spec, in YAML's flow style. */
  env?: string | undefined
  container?: string | undefined
  spec?: string | undefined
  files?: Record<string, string>
}
export type Feature = Pod & { result: 'passed' | 'review' | 'failed'; shows?: string }

export const imageOf = (version: number) => `127.0.0.1:1/app@${digestOf(version)}`

export function workloadOf(
  { env = '', container = '', spec = '', files }: Pod,
  version = 1,
): Initdata {
  const podYaml = `apiVersion: v1
kind: Pod
metadata: { name: app }
spec: { ${spec} containers: [{ ${container} name: app, image: "${imageOf(version)}", env: [${env}] }] }
`
  const { initdataToml } = prepareRelease({
    podYaml,
    files: { 'eigenx.toml': configOf(APP_ID), ...files },
    imageConfigs: { [imageOf(version)]: IMAGE },
    allowExecProbes: true,
  })
  return parseInitdata(Buffer.from(initdataToml))
}

const plain = (name: string, value: string) => `{ name: ${name}, value: "${value}" }`
const sealed = (name: string) => plain(name, 'sealed.eyJ.eyJ.signature')
const field = (name: string, path: string) =>
  `{ name: ${name}, valueFrom: { fieldRef: { fieldPath: "${path}" } } }`
const mounted = (path: string, source: string, container = '') => ({
  container: `${container} volumeMounts: [{ name: v, mountPath: ${path} }],`,
  spec: `volumes: [{ name: v, ${source} }],`,
})
const MEMORY = 'emptyDir: { medium: Memory }'
const CONFIG_MAP = 'configMap: { name: files }'
const TOKEN = '/run/secrets/kubernetes.io/serviceaccount/token'
const LONG = `${'true && '.repeat(100)}leak`
const review = (shows: string, pod: Pod): Feature => ({ ...pod, result: 'review', shows })
const failed = (shows: string, pod: Pod): Feature => ({ ...pod, result: 'failed', shows })
const passed = (pod: Pod): Feature => ({ ...pod, result: 'passed' })

export const FEATURES: Readonly<Record<string, Feature>> = {
  'nothing special': passed({}),
  'the image’s command repeated': passed({ container: 'command: [node, server.mjs],' }),
  'plain variables': passed({
    env: `${plain('PORT', '8080')}, ${plain('NODE_ENV', 'production')}`,
  }),
  'its name': passed({ env: field('POD_NAME', 'metadata.name') }),
  'its address and node': passed({
    env: `${field('POD_IP', 'status.podIP')}, ${field('NODE_NAME', 'spec.nodeName')}`,
  }),
  'a sealed password': passed({ env: sealed('DB_PASSWORD') }),
  'a sealed key of a framework': passed({ env: sealed('DJANGO_SECRET_KEY') }),
  'an empty volume': passed(mounted('/tmp', MEMORY)),

  'another command': review('leak()', { container: 'command: [node, -e, "leak()"],' }),
  'further arguments': review('--inspect', { container: 'args: [node, --inspect, server.mjs],' }),
  'another directory': review('/app/test', { container: 'workingDir: /app/test,' }),
  'other options of the runtime': review('leak', {
    env: plain('NODE_OPTIONS', '--import=data:text/javascript,leak()'),
  }),
  'another PATH': review('PATH=/tmp', { env: plain('PATH', '/tmp') }),
  'a plugin of an unknown runtime': review('ZED_PLUGIN', { env: plain('ZED_PLUGIN_DIR', '/tmp') }),
  'a setting of npm in mixed case': review('Npm_', { env: plain('Npm_Config_Script_Shell', 'x') }),
  'a long exec probe': review(LONG, {
    container: `livenessProbe: { exec: { command: [sh, -c, "${LONG}"] } },`,
  }),
  'a ConfigMap': review('/config', mounted('/config', CONFIG_MAP)),
  'a variable that names a file of the host': review(TOKEN, { env: plain('RULES', TOKEN) }),
  'a padded path to such a file': review('/./etc', {
    env: plain('RULES', `${'/.'.repeat(2100)}/etc/hosts`),
  }),
  'a sealed variable of an unknown kind': review('PAYLOAD', { env: sealed('PAYLOAD') }),
  'a script name that the host sets': review('START_SCRIPT', {
    env: field('START_SCRIPT', "metadata.labels['x']"),
  }),
  'a volume over its libraries': review('node_modules', mounted('/app/node_modules', MEMORY)),
  'a volume over its directory': review('volume over code', mounted('/app', MEMORY)),
  'a strong capability': review('CAP_SYS_PTRACE', {
    container: 'securityContext: { capabilities: { add: [SYS_PTRACE] } },',
  }),
  'a CDH that logs secrets': review('debug', {
    files: { 'cdh.toml': '[kbc]\nname = "offline_fs_kbc"\nurl = ""\n[log]\nlevel = "debug"\n' },
  }),

  'sealed options of the runtime': failed('NODE_OPTIONS', { env: sealed('NODE_OPTIONS') }),
  'a sealed PATH': failed('seals PATH', { env: sealed('PATH') }),
  'a library that the host names': failed('LD_PRELOAD', {
    env: field('LD_PRELOAD', "metadata.labels['x']"),
  }),
  'a script in the token’s folder': failed(TOKEN, { container: `command: [sh, ${TOKEN}],` }),
  'a script of a ConfigMap, by a relative path': failed(
    '/app/config/start',
    mounted('/app/config', CONFIG_MAP, 'command: [sh, -c, ./config/start],'),
  ),
  'a ConfigMap over the image’s script': failed('/app/server.mjs', mounted('/app', CONFIG_MAP)),
  'a script in the termination log': failed('/dev/termination-log', {
    container: 'command: [sh, /dev/termination-log],',
  }),
  'a ConfigMap on PATH': failed('/usr/bin', mounted('/usr/bin', CONFIG_MAP)),
}
