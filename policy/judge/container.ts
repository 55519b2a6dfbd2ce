/**
 * Checks a container's command and environment against the release. See `judge.ts` for what the
 * fields mean.
 * @module
 */

import { createHash } from 'node:crypto'
import { utf8ToBytes } from '../../sdk/bytes.ts'
import { finding, quote, quoteList } from '../findings.ts'
import type { Finding, PolicyContainer, ReleaseDemand } from '../types.ts'
import { PIN_KEYS } from './release.ts'

type ContainerPolicy = ReleaseDemand['containerPolicy']

/** The value after `=` in EIGENX_TEE_IMAGES: SHA-256 of the command as compact JSON. */
export function hashArgs(args: readonly string[]): string {
  return createHash('sha256')
    .update(utf8ToBytes(JSON.stringify(args)))
    .digest('hex')
}

/** @param containers Those that run the release's image. */
export function checkContainerPolicy(
  containers: readonly PolicyContainer[],
  policy: ContainerPolicy,
): readonly Finding[] {
  const listed = (['env', 'envOverride'] as const).map((field) => ({
    field,
    variables: Object.entries(policy[field]).map(([name, value]) => ({
      name,
      item: `${name}=${value}`,
    })),
  }))
  return containers.flatMap((container) => [
    ...checkArgs(container, policy),
    ...checkListedEnv(container, listed),
  ])
}

function checkArgs(container: PolicyContainer, policy: ContainerPolicy): readonly Finding[] {
  const path = `${container.path}#args`
  if (policy.args.length === 0 && policy.cmdOverride.length === 0) return []
  const findings: Finding[] = []
  if (!container.argsExact) findings.push(finding('ARGS_NOT_EXACT', path))
  const whole = policy.args.length > 0 ? policy.args : policy.cmdOverride
  if (!equalLists(container.args, whole))
    findings.push(finding('ARGS_DIFFER', path, quoteList(container.args), quoteList(whole)))
  const tail = policy.cmdOverride
  if (policy.args.length > 0 && !equalLists(policy.args.slice(-tail.length || Infinity), tail))
    findings.push(finding('CMD_OVERRIDE_DIFFERS', 'release.containerPolicy.cmdOverride'))
  return findings
}

type ListedEnv = {
  field: 'env' | 'envOverride'
  variables: readonly { name: string; item: string }[]
}

function checkListedEnv(
  container: PolicyContainer,
  listed: readonly ListedEnv[],
): readonly Finding[] {
  const present = new Set(container.env)
  return listed.flatMap(({ field, variables }) => {
    const absent = variables.filter(({ item }) => !present.has(item))
    if (absent.length === 0) return []
    const names = quote(absent.map(({ name }) => name).join(', '))
    return [finding('ENV_DIFFERS', `${container.path}#env`, field, names)]
  })
}

/**
 * Variables that make a loader or interpreter run other code, which defeats a pinned command. The
 * list cannot be complete. It is a safety net for operators that allow digest-only releases; a
 * release that pins its environment does not depend on it.
 */
export const CODE_VARIABLES =
  /^(?:LD_|DYLD_|GCONV_PATH$|GLIBC_TUNABLES$|BASH_|ENV$|HOME$|XDG_|ZDOTDIR$|SHELLOPTS$|PROMPT_COMMAND$|IFS$|NODE_OPTIONS$|NODE_PATH$|NODE_EXTRA_CA_CERTS$|NPM_|npm_|YARN_(?!VERSION$)|COREPACK_|DENO_|BUN_|PYTHON|VIRTUAL_ENV$|PIP_|UV_|GUNICORN_|UWSGI_|FLASK_|DJANGO_|PERL|RUBY(?:OPT|LIB|SHELL)$|GEM_|BUNDLE_|JAVA_(?!VERSION$)|_JAVA_|JDK_JAVA_|CATALINA_|CLASSPATH$|DOTNET_|CORECLR_|COMPlus_|PHPRC$|PHP_INI_SCAN_DIR$|LUA_|ERL_|GODEBUG$|MALLOC_|OPENSSL_|SSL_CERT_|GIT_|HTTPS?_PROXY$|https?_proxy$|ALL_PROXY$|all_proxy$|EIGENX_|[A-Z0-9_]+_(?:OPTS|OPTIONS|ARGS)$)/

/** As containerd sets it when the image has none. */
const DEFAULT_PATH = 'PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin'
/** The pod's name; genpolicy writes a macro for it. */
const HOSTNAME = /^HOSTNAME=(?:(?!sealed\.)[A-Za-z0-9_.-]{0,253}|\$\(host-name\))$/
/** The guest replaces such a value by the secret that it names (kata-agent, `unseal_env`). */
const SEALED = /^[^=]*=sealed\./

/**
 * Variables that the release does not pin, and that the pod's deployer therefore chose. They
 * control a pinned command as much as its arguments do: which files it loads, where it sends data.
 */
function unlistedItems(
  container: PolicyContainer,
  required: ReleaseDemand,
  listed: ReadonlySet<string>,
): readonly string[] {
  const isApp = container.image?.digest === required.imageDigest
  return container.env
    .filter((item) => !(isApp && listed.has(item)))
    .filter((item) => item !== DEFAULT_PATH && !HOSTNAME.test(item))
}

const nameOf = (item: string) => item.slice(0, Math.max(0, item.indexOf('=')))

/** The app's variables that the release pins, as `NAME=value`. */
function listedItems({ env, envOverride }: ContainerPolicy): ReadonlySet<string> {
  const own = [...Object.entries(env), ...Object.entries(envOverride)]
  return new Set(own.map(([name, value]) => `${name}=${value}`))
}

/**
 * Unlisted variables that no operator can allow: they load code, or make the guest unseal a secret.
 */
export function checkCodeVariables(
  containers: readonly PolicyContainer[],
  required: ReleaseDemand,
): readonly Finding[] {
  const listed = listedItems(required.containerPolicy)
  return containers.flatMap((container) => {
    const unlisted = unlistedItems(container, required, listed)
    const kinds = [
      ['ENV_RUNS_CODE', unlisted.filter((item) => runsCode(container, item))],
      ['ENV_OPENS_SECRET', unlisted.filter((item) => SEALED.test(item))],
    ] as const
    return kinds.flatMap(([code, items]) =>
      items.length === 0
        ? []
        : [finding(code, `${container.path}#env`, quote(items.map(nameOf).join(', ')))],
    )
  })
}

/** A relative command is looked up on PATH: then PATH is part of the command. */
function runsCode(container: PolicyContainer, item: string): boolean {
  const name = nameOf(item)
  const looksUp = !(container.args[0] ?? '').startsWith('/')
  return CODE_VARIABLES.test(name) || (name === 'PATH' && looksUp)
}

/**
 * All other unlisted variables; empty when the release pins the whole environment of each
 * container.
 */
export function checkEnvironment(
  containers: readonly PolicyContainer[],
  required: ReleaseDemand,
): readonly Finding[] {
  const listed = listedItems(required.containerPolicy)
  return containers.flatMap((container) => {
    const items = unlistedItems(container, required, listed)
    const unlisted = items.filter((item) => !runsCode(container, item)).map(nameOf)
    if (unlisted.length === 0) return []
    return [finding('ENV_NOT_IN_RELEASE', `${container.path}#env`, quote(unlisted.join(', ')))]
  })
}

/**
 * Whether this is a sandbox that only runs `/pause`. The deployer could label an approved image as
 * the sandbox, so a sandbox with another command is checked like any container.
 */
export function isPause({ isSandbox, args }: PolicyContainer): boolean {
  return isSandbox && equalLists(args, ['/pause'])
}

/** Containers whose command nothing in the release pins; empty when every one is pinned. */
export function checkCommands(
  containers: readonly PolicyContainer[],
  required: ReleaseDemand,
): readonly Finding[] {
  const { args, cmdOverride } = required.containerPolicy
  return containers.flatMap((container) => {
    const digest = container.image?.digest
    if (digest === required.imageDigest && !container.isSandbox) {
      if (args.length > 0 || cmdOverride.length > 0) return []
      return [commandUnpinned(container, `set ContainerPolicy.args or ${PIN_KEYS.initdata}`)]
    }
    const pins = digest === undefined ? undefined : required.additionalArgs?.[digest]
    if (container.argsExact && pins?.includes(hashArgs(container.args)) === true) return []
    const item = `${digest ?? 'sha256:…'}=${hashArgs(container.args)}`
    return [commandUnpinned(container, `list it as ${item} in ${PIN_KEYS.images}`)]
  })
}

function commandUnpinned(container: PolicyContainer, remedy: string): Finding {
  return finding('COMMAND_NOT_PINNED', `${container.path}#args`, remedy)
}

export function equalLists(a: readonly string[], b: readonly string[]): boolean {
  return a.length === b.length && a.every((item, index) => item === b[index])
}
