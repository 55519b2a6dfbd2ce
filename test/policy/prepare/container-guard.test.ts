import { generateIdentity, identityToRecipient } from 'age-encryption'
import { describe, expect, it } from 'vitest'
import { parseEigenxToml } from '../../../helper/config/eigenx-toml.ts'
import { judgePolicy } from '../../../policy/judge/judge.ts'
import { describeInitdata, type PrepareInput } from '../../../policy/prepare/prepare.ts'
import { listHostAccess } from '../../../toolkit/release/folder/host-access.ts'
import { APP_DIGEST } from '../rule-sets/agent-requests.ts'
import { demandOf, documentOf, initdataOf, ourPolicy, refusals } from '../samples.ts'
import { container, dataOf, type Manifest, podYaml, prepare } from './kit.ts'
import { CONFIG, claim, DATA, VOLUMES } from './volume-kit.ts'

const newRecipient = async () => identityToRecipient(await generateIdentity())
const [ALICE, BOB] = [await newRecipient(), await newRecipient()]
const PEER_POD = { runtimeClassName: 'kata-remote' }

function release(changes: Partial<PrepareInput> = {}) {
  const prepared = prepare({ files: { 'eigenx.toml': CONFIG }, ...changes })
  const { initdata, verdict } = describeInitdata(Buffer.from(prepared.initdataToml))
  return {
    prepared,
    verdict,
    toml: initdata.data['eigenx.toml'] ?? '',
    found: (prefix: string) => prepared.findings.filter(({ code }) => code.startsWith(prefix)),
  }
}

describe('without an option', () => {
  it('the pod has nothing that an earlier guest would refuse', () => {
    const { prepared, toml } = release()
    expect(toml).toBe(CONFIG)
    expect(prepared.podYaml).not.toContain('VISIBLE_CDI_DEVICES')
  })

  it.each([
    [{}, 'info'],
    [PEER_POD, 'warn'],
  ])('a pod with %j is told that it has no logs', (spec, severity) => {
    expect(release({ podYaml: podYaml(spec) }).found('LOG')).toMatchObject([
      { code: 'LOGS_DENIED', severity, message: expect.stringMatching(/block.*64 KiB/) },
    ])
  })
})

describe('a sealed variable', () => {
  const CHECK = 'case "$PASSWORD" in sealed.*) exit 1 ;; esac'
  const found = (changes: Manifest, input: Partial<PrepareInput> = {}, spec: Manifest = {}) => {
    const app = container({ env: [{ name: 'PASSWORD', value: 'sealed.a.b.c' }], ...changes })
    return release({ podYaml: podYaml(spec, [app]), ...input }).found('SEALED')
  }

  it('gets a warning that shows a shell check, and --require-guard', () => {
    const [[kata], [peer]] = [found({}), found({}, {}, PEER_POD)]
    for (const one of [kata, peer])
      expect(one).toMatchObject({ severity: 'warn', message: expect.stringContaining(CHECK) })
    expect(kata?.message).toContain('--require-guard')
    expect(peer?.message).toContain('--require-guard')
  })

  it('a sealed variable gets no warning if the command has the shell check', () => {
    for (const requireGuard of [false, true])
      expect(found({ command: ['sh', '-c', `${CHECK}; exec app`] }, { requireGuard })).toEqual([])
  })

  it('is told which guests --require-guard does not exclude', () => {
    const [one] = found({}, { requireGuard: true })
    expect(one?.message).toContain('agent.visible_cdi_devices=true')
    expect(one?.message).toContain(CHECK)
  })

  it.each([' ', '\n'])('is refused after %j, where it would stay sealed', (blank) => {
    const env = [{ name: 'PASSWORD', value: `${blank}sealed.eyJhIjoxfQ.eyJhIjoxfQ.c` }]
    expect(() => found({ env })).toThrow('would stay sealed')
  })

  it('is reported for exec probes, which the guard does not cover', () => {
    const probe = { livenessProbe: { exec: { command: ['/check'] } } }
    expect(found(probe, { requireGuard: true, allowExecProbes: true })).toMatchObject([
      { code: 'SEALED_UNGUARDED' },
      { code: 'SEALED_IN_PROBE', message: expect.stringContaining('PASSWORD') },
    ])
  })
})

describe('--require-guard', () => {
  it('pins the guard’s device for every container, beside a volume’s, and leaves output denied', () => {
    const spec = { volumes: VOLUMES, initContainers: [container({ name: 'init' })] }
    const yaml = podYaml(spec, [container({ volumeMounts: [DATA] })]) + claim()
    const { prepared, toml } = release({ podYaml: yaml, requireGuard: true })
    expect(prepared.policyRego.match(/(?<="VISIBLE_CDI_DEVICES=)[^"]*/g)?.sort()).toEqual([
      'eigenx.dev/guard=1',
      'eigenx.dev/volume=0:eigenx.dev/guard=1',
    ])
    expect(parseEigenxToml(toml)).toMatchObject({ volume: {}, containerGuard: { logsTo: [] } })
    expect(dataOf(prepared.policyRego)).toMatchObject({
      request_defaults: { ReadStreamRequest: false },
    })
  })

  it('a peer pod can require the guard and encrypt its logs', () => {
    const { toml, prepared } = release({ podYaml: podYaml(PEER_POD), logsTo: [ALICE] })
    expect(toml).toContain(`[container_guard]\nlogs_to = [\n  "${ALICE}"`)
    expect(prepared.policyRego).toContain('VISIBLE_CDI_DEVICES')
  })

  const variable = { name: 'VISIBLE_CDI_DEVICES', value: 'none' }
  const image = { [`ghcr.io/acme/app@${APP_DIGEST}`]: { env: ['VISIBLE_CDI_DEVICES=none'] } }
  it.each<[Partial<PrepareInput>, string]>([
    [{ helperImage: `ghcr.io/acme/helper@${APP_DIGEST}` }, 'need the container guard'],
    [{ podYaml: podYaml({}, [container({ env: [variable] })]) }, '"release prepare" sets it'],
    [{ imageConfigs: image }, 'The image sets VISIBLE_CDI_DEVICES'],
    [{ files: {} }, 'written into eigenx.toml'],
    [{ files: { 'eigenx.toml': `${CONFIG}[container_guard]\n` } }, 'has a [container_guard]'],
    [{ logsTo: [ALICE], allowLogs: true }, 'shows the output to the host'],
    [{ logsTo: ['age1"]'] }, 'X25519 age recipients'],
  ])('is refused, case %#', (changes, message) => {
    expect(() => release({ requireGuard: true, ...changes })).toThrow(message)
  })
})

describe('--logs-to', () => {
  it('requires the guard, and names each recipient in place of the host', () => {
    const { prepared, toml, verdict } = release({ logsTo: [BOB, ALICE, BOB] })
    const sorted = [ALICE, BOB].sort()
    expect(prepared.policyRego).toContain('"VISIBLE_CDI_DEVICES=eigenx.dev/guard=1"')
    expect(parseEigenxToml(toml).containerGuard).toEqual({ logsTo: sorted })
    expect(verdict.allowed).toBe(true)
    expect(listHostAccess(verdict).filter(({ id }) => id.startsWith('LOG'))).toMatchObject(
      sorted.map((recipient) => ({ text: expect.stringContaining(recipient) })),
    )
  })

  it('operators refuse a recipient in initdata that the release does not pin', () => {
    const { data } = initdataOf(ourPolicy())
    const judge = (table: string) =>
      judgePolicy({
        initdata: documentOf({ ...data, 'eigenx.toml': CONFIG + table }),
        demand: demandOf(),
        allowDigestOnly: false,
      })
    expect(judge('').allowed).toBe(true)
    expect(refusals(judge(`[container_guard]\nlogs_to = ["${ALICE}"]`))).toEqual(['LOG_RECIPIENT'])
  })
})
