import { readFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import { checkVcpus } from '../../../toolkit/release/folder/vcpus.ts'
import { checkout, podOf } from './kit.ts'

const CLASS = 'kata-qemu-snp-runtime-rs'
const limit = (cpu: string | number, more = {}) => ({ resources: { limits: { cpu } }, ...more })

test.each([
  [1, { containers: [{}] }],
  [1, { containers: [limit('600m')] }],
  [2, { containers: [limit('601m')] }],
  [3, { containers: [limit(2)] }],
  [2, { containers: [limit('0.8'), limit('800m'), {}] }],
  [5, { initContainers: [limit(4)], containers: [limit(1)] }],
  [4, { initContainers: [limit(2, { restartPolicy: 'Always' })], containers: [limit(1)] }],
  [9, limit(8, { containers: [limit(1)] })],
])('the guest has %i vCPUs for %j', (count, pod) => {
  expect(checkVcpus(pod, CLASS, false)).toMatchObject([
    { severity: 'info', message: expect.stringContaining(`--vcpus ${count}"`) },
  ])
})

test('warns only if a pinned release has more than one vCPU, and knows only one class', () => {
  const severity = (cpu: number, name = CLASS) =>
    checkVcpus({ containers: [limit(cpu)] }, name, true)[0]?.severity
  expect([severity(1), severity(0.5), severity(1, 'kata-remote')]).toEqual([
    'warn',
    'info',
    undefined,
  ])
})

test.each([
  'examples/postgres/postgres.yaml',
  'how-to/guarded-start.md',
  'how-to/helm-and-kustomize.md',
  'how-to/seal-secrets.md',
  'how-to/use-a-persistent-volume.md',
])('%s uses the RuntimeClass that the production guide sets up', (page) => {
  const read = (path: string) =>
    readFileSync(new URL(`../../../docs/${path}`, import.meta.url), 'utf8')
  const [, shim] = /shims\.([\w-]+)\.dropIn/.exec(read('how-to/your-own-hosts.md')) ?? []
  expect(new Set(read(page).match(/kata-qemu[\w-]*/g))).toEqual(new Set([`kata-${shim}`]))
})

test.each([
  [CLASS, 'config.hypervisor.default_vcpus', true],
  [CLASS, 'config.hypervisor.kernel_verity_params', true],
  [CLASS, 'config.hypervisor.of_a_later_release', true],
  [CLASS, 'config.agent.container_pipe_size', true],
  [CLASS, 'config_path', true],
  [CLASS, 'config.hypervisor.default_memory', false],
  ['kata-qemu-tdx', 'config.hypervisor.default_memory', true],
  ['kata-remote', 'config.hypervisor.image', true],
  ['kata-remote', 'config.hypervisor.machine_type', false],
])('under %s, prepare warns of the annotation %s: %s', async (runtimeClass, name, warns) => {
  const { code, text } = await checkout({
    'pod.yaml': podOf(0).replace('app }', `app, annotations: { io.katacontainers.${name}: "4" } }`),
    'eigenx.release.toml': `[prepare]\nvcpus = [1]\nruntime_class = "${runtimeClass}"\n`,
  }).prepare()
  expect([code, text.includes(name)]).toEqual([0, warns])
  expect(text.includes('Its measurement is pinned')).toBe(runtimeClass === CLASS && !warns)
})
