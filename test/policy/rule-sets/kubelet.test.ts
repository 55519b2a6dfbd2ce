/** The requests of pods under a real kubelet and containerd (`test/fixtures/kubelet`). */
import { beforeAll, describe, expect, it } from 'vitest'
import { predictSpecs } from '../containerd-model.ts'
import { dataOf } from '../prepare/kit.ts'
import { asFromKata43, type Fields } from './agent-requests.ts'
import { creationsOf, imageOf, PODS, read, release, requestsOf } from './kubelet-pods.ts'
import { loadAgent } from './rules-engine.ts'

let boot: Awaited<ReturnType<typeof loadAgent>>
beforeAll(async () => {
  boot = await loadAgent()
})

describe.each([
  ['4.1', (request: Fields) => request],
  ['4.3', asFromKata43],
] as const)('as Kata %s sends them', (version, convert) => {
  it.each(PODS)('the requests of the pod %s get the right verdicts', (pod) => {
    const agent = boot(dataOf(release(pod).policyRego), version)
    const wrong = requestsOf(pod)
      .filter(({ kind, expected, request }) => agent.ask(kind, convert(request)) !== expected)
      .map(({ kind, request }) => `${kind} ${agent.reason(request)}`)
    expect(wrong).toEqual([])
  })
})

describe('a variable that the image also sets', () => {
  const [creation] = creationsOf('override')
  const verdict = (change: (env: string[]) => string[]) => {
    const request = structuredClone(creation?.request ?? {})
    const { Process } = Object(request.OCI)
    Process.Env = change(Process.Env)
    const agent = boot(dataOf(release('override').policyRego))
    return agent.reason(request).replace(/.*released: /, '')
  }

  it('may follow the value of the image, or stand alone as under CRI-O', () => {
    expect(verdict((env) => env)).toBe('')
    expect(verdict((env) => env.filter((item) => item !== 'SHOP_PORT=8080'))).toBe('')
  })

  it.each<[string, (env: string[]) => string[]]>([
    ['before the value of the image', (env) => [...env].reverse()],
    ['left out', (env) => env.filter((item) => item !== 'SHOP_PORT=9090')],
    ['after a value of the host', (env) => ['SHOP_PORT=sealed.a.b.c', ...env]],
  ])('is denied %s, by its name alone', (_, change) => {
    expect(verdict(change)).toMatch(/^environment, .*variable SHOP_PORT$/)
    expect(verdict(change)).not.toMatch(/8080|9090|sealed/)
  })
})

it.each([
  ['link-clash', /warn IMAGE_VARIABLE_RESTATED .*SHOP_PORT.*enableServiceLinks: false/],
  ['stop-signal', /warn STOP_SIGNAL_DENIED .*SIGUSR1/],
])('release prepare warns of what was denied in the pod %s', (pod, warning) => {
  const lines = release(pod).findings.map((one) => `${one.severity} ${one.code} ${one.message}`)
  expect(lines.join('\n')).toMatch(warning)
})

// The first has a container that its manifest lacks, and the second never reached a create.
it.each(PODS.filter((pod) => !['sidecar-helper', 'item-path'].includes(pod)))(
  'the model of kubelet and containerd predicts the specs of the pod %s',
  (pod) => {
    const yaml = read(`pods/${pod}.yaml`).toString()
    expect(creationsOf(pod)).not.toEqual([])
    for (const { container, OCI } of creationsOf(pod)) {
      const { Args, Env, Cwd, User, Capabilities } = OCI.Process
      const own = new Map<string, string>(Env.map((item: string) => item.split(/=(.*)/s, 2)))
      const cluster = {
        podName: own.get('HOSTNAME') ?? '',
        labels: { 'batch.kubernetes.io/job-completion-index': '0' },
        namespace: OCI.Annotations['io.kubernetes.cri.sandbox-namespace'],
        uid: OCI.Annotations['io.kubernetes.cri.sandbox-uid'],
        ...{ nodeName: '', podIP: '', hostIP: '', services: [] },
      }
      const specs = predictSpecs(yaml, (image) => imageOf(image).config, cluster)
      const spec = specs.find(({ name }) => name === container)
      // The recording does not have the Services and the addresses of its cluster.
      const names = (env: string[]) => env.map((item) => item.split('=')[0] ?? '')
      const isLink = (name: string) =>
        /_(SERVICE_|PORT_\d)/.test(name) || /^(tcp|udp):/.test(own.get(name) ?? '')
      const plain = (env: string[] = []) =>
        names(env)
          .filter((name) => !isLink(name))
          .sort()
      expect(plain(spec?.env)).toEqual(plain(Env))
      if (!yaml.includes('valueFrom') || pod === 'vars') {
        expect(Env).toEqual(expect.arrayContaining(spec?.env ?? []))
        expect(spec?.args).toEqual(Args)
      }
      expect([spec?.cwd, spec?.user.uid, spec?.user.gid]).toEqual([Cwd, User.UID, User.GID])
      expect(spec?.capabilities).toEqual(Capabilities.Bounding)
      const destinations = OCI.Mounts.map(({ destination }: Fields) => destination)
      for (const { destination } of spec?.mounts ?? [])
        expect(destinations).toContain(destination.replace(/\/$/, ''))
    }
  },
)
