/** What `kms apply` does. It reads no key file. Loaded only when it runs. @module */
import { setTimeout as sleep } from 'node:timers/promises'
import { bytesToHex, tryJson } from '../../sdk/bytes.ts'
import { configInvalid, EigenxError, isEigenxError, refusalAsNothing } from '../../sdk/errors.ts'
import { readFileBounded, readTextFileBounded, rewriteFile } from '../../sdk/node/files.ts'
import { whyAllRequestsAreRefused } from '../config/guest-images.ts'
import { parseKmsConfigOf } from '../config/load.ts'
import { hashMemberList } from '../config/member-list.ts'
import { type KmsConfig, snakeCase } from '../config/operator-toml.ts'
import { hashPolicy, publishPolicy } from '../config/published-policy.ts'
import { reloadConfig } from '../config/reload.ts'
import { usage } from '../errors.ts'
import { checkNetwork, NETWORK_FILE, type Network, parseTable } from '../network/file.ts'
import { isProblem } from '../telemetry/dependencies.ts'
import { planChanges } from './apply-plan.ts'
import { readOperator } from './read-operator.ts'
import { fetchReport, statusUrl } from './status-actions.ts'

const POLL_MS = 250
const REQUEST_MS = 5_000

export type ApplyOptions = {
  config: string
  yes?: boolean
  dryRun?: boolean
  wait: boolean
  timeout: string
  url?: string
}

/**
 * @returns The last line for the user.
 * @throws EigenxError CONFIG_INVALID, before any write; KEY_NOT_READY if the node does not report the policy
 */
export async function applyNetwork(
  file: string,
  options: ApplyOptions,
  print: (line: string) => void,
): Promise<string> {
  const { config: path, timeout } = options
  if (!/^\d{1,7}$/.test(timeout)) throw usage('--timeout takes a number of seconds.', '--timeout')
  const network = checkNetwork(parseTable(await readText(file), file), file)
  const text = await readText(path)
  const before = parseKmsConfigOf(path, text)
  const url = options.wait || options.url !== undefined ? await statusUrl(options) : undefined
  requireSameSet(network, before, url && (await readServedKey(url, before)), file)
  const { rewritten, sections, needsConsent } = planChanges({ text, path, network, file }, print)
  const after = parseKmsConfigOf(path, rewritten)
  const refusal = whyAllRequestsAreRefused(after, Date.now() / 1000)
  if (refusal !== undefined) print(`warning: every pod will be refused, because ${refusal}`)
  if (sections.length === 0) print(`${path} already has the policy of ${file}.`)
  const { needRestart } = reloadConfig(before, after)
  const restart = `A change of ${needRestart.join(', ')} needs a restart of the operator.`
  const note = needRestart.length > 0 ? `${restart} ` : ''
  if (options.dryRun)
    return `${note}Dry run: nothing was changed.${needsConsent ? ' These changes need --yes.' : ''}`
  if (needsConsent !== undefined && options.yes !== true)
    throw configInvalid('--yes', `${file} ${needsConsent} ${path}, so nothing was changed`, {
      hint: 'A guest that you admit gets the keys of apps, and a member gets a share. Verify these changes, then repeat with --yes.',
    })
  if (sections.length > 0) {
    await saveConfig(path, rewritten)
    print(`Rewrote ${sections.join(' and ')} of ${path}.`)
  }
  const hash = hashPolicy(publishPolicy(after))
  if (url === undefined || !options.wait)
    return `${note}Not checked: whether the operator runs policy ${hash}.`
  if (needRestart.length > 0) throw notApplied(restart)
  await waitForPolicy(url, after, hash, Number(timeout))
  return `The operator runs policy ${hash}.`
}

async function saveConfig(path: string, text: string): Promise<void> {
  const hasCrlf = (await readFileBounded(path, NETWORK_FILE)).includes(0x0d)
  await rewriteFile(path, hasCrlf ? text.replaceAll('\n', '\r\n') : text).catch(
    (cause: unknown) => {
      throw configInvalid(path, `${path} cannot be replaced, so nothing was changed`, {
        hint: 'You need write access to the file and to its folder.',
        cause,
      })
    },
  )
}

const readText = (path: string): Promise<string> =>
  readTextFileBounded(path, { ...NETWORK_FILE, field: path }).catch((error: unknown) => {
    throw isEigenxError(error) ? error : usage(`Cannot read ${path}.`)
  })

/** A founder's operator.toml pins no key, so the running node is asked for it. */
async function readServedKey(url: string, config: KmsConfig): Promise<string | undefined> {
  const request = { url: `${url}/v2/info`, timeoutMs: REQUEST_MS, maxBytes: 65_536, peer: url }
  const response = await readOperator(request).catch(refusalAsNothing())
  const info = Object(response && tryJson(response.body))
  const key: unknown = info.operator === config.operator.address && info.key?.masterPublicKey
  return typeof key === 'string' ? bytesToHex(Buffer.from(key, 'base64')) : undefined
}

function requireSameSet(
  { config: shared, masterPublicKey }: Network,
  own: KmsConfig,
  servedKey: string | undefined,
  file: string,
): void {
  const key = masterPublicKey ?? shared.epoch.masterPublicKey
  const contracts: Readonly<Record<string, unknown>> = own.contracts
  const [other] = [
    ...(shared.chain.chainId === own.chain.chainId ? [] : ['chain.chain_id']),
    ...Object.entries(shared.contracts).flatMap(([name, value]) =>
      value === contracts[name] ? [] : `contracts.${snakeCase(name)}`,
    ),
    ...[own.epoch.masterPublicKey, servedKey].flatMap((known) =>
      key && known && known !== key ? 'network.master_public_key' : [],
    ),
  ]
  if (other !== undefined)
    throw configInvalid(other, `${file}: ${other} is not this operator's, so nothing was changed`, {
      hint: 'The file describes another network. Get the right one from its owner.',
    })
}

async function waitForPolicy(
  url: string,
  { operator: { address: operator }, epoch }: KmsConfig,
  hash: string,
  seconds: number,
): Promise<void> {
  for (const deadline = performance.now() + 1000 * seconds; ; await sleep(POLL_MS)) {
    const report = await fetchReport(url, REQUEST_MS).catch(refusalAsNothing())
    const hasList = report?.memberListHash === hashMemberList(epoch.exactMembers)
    if (report?.operator === operator && report.policyHash === hash && hasList) return
    if (performance.now() < deadline) continue
    if (report?.operator !== operator)
      throw notApplied(
        `It does not respond at ${url}. Name it with --url, or pass --no-wait if it runs from a copy of this file, as with Helm.`,
      )
    const problem = report.dependencies?.find(
      (one) => one.kind === 'configuration' && isProblem(one),
    )
    if (problem !== undefined) throw notApplied(`It reports: ${problem.summary}. ${problem.action}`)
    throw notApplied(
      report.policyHash === undefined
        ? 'It is older than 0.4.0: send it SIGHUP.'
        : 'It may read a copy of this file: see docs/how-to/change-the-guest.md.',
    )
  }
}

const notApplied = (hint: string): EigenxError =>
  new EigenxError('KEY_NOT_READY', 'the operator does not report the new policy', {}, { hint })
