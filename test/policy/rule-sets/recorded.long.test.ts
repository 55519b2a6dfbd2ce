/**
 * Whole lives of pods as a genuine kata-agent 4.1 put them to its policy, under both runtimes, and
 * the same as older agents show them. What is prepared from each pod's manifest has to admit them.
 * What the older agents show differently was read at the tags of kata-containers that the table
 * names, and what CRI-O makes of the same pods in its code.
 */
import { beforeAll, describe, expect, it } from 'vitest'
import * as z from 'zod'
import { asFromKata43, type Fields } from './agent-requests.ts'
import { RECORDED, recordedPolicyData } from './recorded-pods.ts'
import { loadAgent } from './rules-engine.ts'
import { underCrio } from './under-crio.ts'

const fields = z.record(z.string(), z.json())

/** A request without the fields that an older agent or runtime does not know. */
const without =
  (...names: readonly string[]) =>
  (request: Fields): Fields =>
    fields.parse(
      JSON.parse(
        JSON.stringify(request, (key, value) => (names.includes(key) ? undefined : value)),
      ),
    )

/** Before the policy got a form of its own: the message, with the target of a link as its bytes. */
function withBytes({ file_type: _, symlink_target: target, ...request }: Fields): Fields {
  return { ...request, data: [...Buffer.from(typeof target === 'string' ? target : 'x')] }
}

const TERMINATION = [
  'io.kubernetes.container.terminationMessagePath',
  'io.kubernetes.container.terminationMessagePolicy',
]

/**
 * By kind of request: what differs from the recording, and where that stands. Other messages are
 * the same in src/libs/protocols/protos/agent.proto at all tags.
 */
type Agent = {
  agent: string
  recordings: RegExp
  kata?: '4.3'
  differs: Readonly<Record<string, { source: string; shown?: (request: Fields) => Fields }>>
}

const AGENTS: readonly Agent[] = [
  { agent: 'Kata 4.3.0 to 4.4.0, both runtimes', recordings: /^/, kata: '4.3', differs: {} },
  { agent: 'Kata 4.0.0 to 4.1.0, Rust runtime', recordings: /^rs-/, differs: {} },
  { agent: 'Kata 3.29.0 to 4.1.0, Go runtime', recordings: /^go-/, differs: {} },
  {
    agent: 'Kata 3.28.0, Go runtime',
    recordings: /^go-/,
    differs: {
      CreateContainerRequest: {
        source: 'tools/packaging/kata-deploy at 3.28.0 passes on no annotations of containers',
        shown: without(...TERMINATION),
      },
      CopyFileRequest: { source: 'src/agent/src/rpc.rs:1522 at 3.28.0', shown: withBytes },
      GetDiagnosticDataRequest: { source: 'agent.proto has it since 3.29.0' },
    },
  },
  {
    agent: 'Kata 3.19.0 to 3.27.0, Go runtime',
    recordings: /^go-/,
    differs: {
      CreateSandboxRequest: {
        source: 'agent.proto has Storage.shared since 3.28.0',
        shown: without('shared'),
      },
      CreateContainerRequest: {
        source: 'as CreateSandboxRequest, and as at 3.28.0',
        shown: without('shared', ...TERMINATION),
      },
      CopyFileRequest: {
        source: 'src/agent/src/rpc.rs:1473 at 3.19.0, :1522 at 3.27.0',
        shown: withBytes,
      },
      GetDiagnosticDataRequest: { source: 'agent.proto has it since 3.29.0' },
    },
  },
]

/** The recordings are containerd's. What CRI-O says differently, it says to every agent. */
const ENGINES = [
  { engine: 'containerd', asked: (_: string, request: Fields) => request },
  { engine: 'CRI-O 1.28 to 1.36', asked: underCrio },
]

const TABLE = AGENTS.flatMap((agent) => ENGINES.map((engine) => ({ ...agent, ...engine })))

describe.each(TABLE)(
  'the policy of a prepared pod under $agent, $engine',
  ({ recordings, kata, differs, asked }) => {
    let boot: Awaited<ReturnType<typeof loadAgent>>
    beforeAll(async () => {
      boot = await loadAgent()
    })

    const names = [...new Set(RECORDED.map(({ recording }) => recording))]
    it.each(names.filter((name) => recordings.test(name)))(
      'gives the expected verdicts for the recorded requests of %s',
      (name) => {
        const lines = RECORDED.filter(({ recording }) => recording === name)
        const agent = boot(recordedPolicyData(lines[0]?.pod ?? ''), kata)
        const wrong = lines.flatMap(({ kind, expected, request }, index) => {
          const change = differs[kind]
          if (change !== undefined && change.shown === undefined) return []
          const sent = asked(kind, change?.shown?.(request) ?? request)
          const shown = kata === '4.3' ? asFromKata43(sent) : sent
          if (agent.ask(kind, shown) === expected) return []
          return [`${index} ${kind} ${expected ? agent.reason(shown) : ''}`]
        })
        expect(wrong).toEqual([])
      },
    )
  },
)
