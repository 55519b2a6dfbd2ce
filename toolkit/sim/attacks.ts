/**
 * The last chapter of the demo: attacks by a host or an unauthenticated client, and why each
 * operator refuses them.
 * @module
 */

import { createAaClient } from '../../certs/agent/rest.ts'
import { parseEigenxToml } from '../../helper/config/eigenx-toml.ts'
import { obtainAppKey } from '../../helper/identity/identity.ts'
import { createRequestKey } from '../../helper/identity/request-key.ts'
import { createQuorumViewer } from '../../helper/quorum/read-chain.ts'
import { parseInitdata, stringifyInitdata } from '../../policy/initdata/parse.ts'
import type { Initdata } from '../../policy/types.ts'
import { utf8ToBytes } from '../../sdk/bytes.ts'
import { createClient } from '../../sdk/client/client.ts'
import { isEigenxError, type OperatorRefusal } from '../../sdk/errors.ts'
import { requestBytes } from '../../sdk/http/node-http.ts'
import { changeApp } from './contracts/deploy.ts'
import type { Devnet } from './devnet.ts'
import type { LaunchOptions } from './machine.ts'
import type { Story } from './story.ts'

type Attack = {
  title: string
  launch: LaunchOptions
  /** The expected refusal codes. */
  refusedWith: readonly string[]
  /**
   * The pod's own helper detects the attack and sends no request, so the host sends one from a
   * modified helper.
   */
  helperRefuses?: true
  before?: () => Promise<void>
}

export async function runAttacks(story: Story, devnet: Devnet): Promise<void> {
  for (const attack of listAttacks(devnet)) {
    story.chapter(`Attack: ${attack.title}`)
    await attack.before?.()
    const refusals =
      attack.helperRefuses === true
        ? await sendRefused(story, devnet, attack)
        : await refusalsOf(requestInPod(devnet, attack.launch))
    if (refusals === undefined) {
      story.expect(false, 'no key is released')
      continue
    }
    story.facts(
      devnet.operators.map((operator) => {
        const refusal = refusals.find((entry) => entry.operator.toLowerCase() === operator.address)
        return [
          `operator ${operator.index + 1}`,
          refusal?.code ?? 'no response',
          refusal?.message ?? '',
        ]
      }),
    )
    const refused = refusals.filter((refusal) => attack.refusedWith.includes(refusal.code))
    story.expect(
      refused.length === devnet.operators.length,
      'every operator refused with the expected code',
    )
  }
}

function listAttacks({ app, contracts }: Devnet): Attack[] {
  const released = app.initdata
  const permissive = withFile(released, 'policy.rego', ALLOW_ALL)
  return [
    {
      title: 'the host boots the pod with an allow-all agent policy',
      launch: { initdata: permissive },
      refusedWith: ['RELEASE_MISMATCH', 'POLICY_TOO_PERMISSIVE'],
    },
    {
      title: 'the host launches its own initdata and presents the released one',
      launch: { initdata: released, launchedWith: permissive },
      refusedWith: ['INITDATA_MISMATCH'],
      helperRefuses: true,
    },
    {
      title: 'the host boots the released pod in debug mode, to read its memory',
      launch: { initdata: released, debug: true },
      refusedWith: ['EVIDENCE_NOT_ALLOWED'],
    },
    {
      title: 'the developer has stopped the app on chain, and the host boots it anyway',
      launch: { initdata: released },
      before: () => changeApp(contracts, app.appId, 'stopApp'),
      refusedWith: ['APP_NOT_RUNNING'],
    },
  ]
}

/** What an agent image without a policy of its own falls back to. */
const ALLOW_ALL = `package agent_policy

default CreateContainerRequest := true
default CreateSandboxRequest := true
default ExecProcessRequest := true
default ReadStreamRequest := true
default SetPolicyRequest := true
`

/** The initdata with one file replaced: a host can supply any initdata. */
function withFile(initdata: Initdata, name: string, content: string): Initdata {
  const { algorithm, data } = initdata
  const toml = stringifyInitdata({ algorithm, data: { ...data, [name]: content } })
  return parseInitdata(utf8ToBytes(toml))
}

/** @returns The operators' refusals, or `undefined` if a key was granted. */
async function refusalsOf(
  attempt: Promise<unknown>,
): Promise<readonly OperatorRefusal[] | undefined> {
  try {
    await attempt
    return undefined
  } catch (error) {
    if (isEigenxError(error, 'QUORUM_NOT_REACHED')) return error.details.refusals
    throw error
  }
}

async function requestInPod(devnet: Devnet, launch: LaunchOptions): Promise<unknown> {
  const pod = await devnet.machine.boot(launch)
  return createClient({ endpoint: pod.socketPath })
    .getMnemonic()
    .finally(() => pod.stop())
}

/** The refusals that the host gets with its own helper, which skips the checks of ours. */
async function sendRefused(
  story: Story,
  devnet: Devnet,
  { launch, refusedWith }: Attack,
): Promise<readonly OperatorRefusal[] | undefined> {
  const error = await requestInPod(devnet, launch).catch((reason: unknown) => reason)
  const stopped = isEigenxError(error) && refusedWith.includes(error.code)
  story.expect(stopped, 'the pod’s helper detects the mismatch and contacts no operator')
  story.say('the host runs a modified helper instead:')
  const { initdata } = launch
  const config = parseEigenxToml(initdata.data['eigenx.toml'] ?? '')
  const deps = {
    exchange: requestBytes,
    evidence: createAaClient({ exchange: requestBytes }, { url: devnet.machine.agent.url }),
    viewQuorum: createQuorumViewer(config),
    createKey: createRequestKey,
  }
  return refusalsOf(obtainAppKey(deps, { config, initdata }))
}
