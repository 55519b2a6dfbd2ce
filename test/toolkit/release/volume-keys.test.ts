import { expect, test } from 'vitest'
import { formatDeployment } from '../../../toolkit/release/prepare/deployment.ts'
import { SIDECAR_IMAGE } from '../../../toolkit/release/prepare/https.ts'
import { checkout } from './kit.ts'

const IMAGE = `registry.example.com/web@sha256:${'ab'.repeat(32)}`
const ports = ['3000/tcp']
const MOUNTS = formatDeployment(IMAGE, [], { ports, volume: { path: '/data', isBlock: false } })
const GUARDED = 'guarded_start = true\ndeclared_ports_only = true\n'
const NONE = `${GUARDED}helper_access = []\n`
const LISTED = `${GUARDED}helper_access = ["app"]\n`
const HTTPS = 'https = "app.example.com"\n'
const withSeed = MOUNTS.replace(/env:.*/, 'env: [{ name: SEED, value: sealed.MNEMONIC }]')

test.each([
  ['MNEMONIC under any name', withSeed, NONE, 'remove MNEMONIC,'],
  ['listed access', MOUNTS, LISTED + HTTPS, 'set helper_access without app'],
  ['access by default', MOUNTS, '', 'has access to the helper'],
  ['a read-only mount', MOUNTS.replace('mountPath:', 'readOnly: true, $&'), LISTED, 'app mounts'],
  ['the sidecar’s name', MOUNTS.replace('- name: app', '- name: https'), GUARDED, 'https mounts'],
  ['no keys', MOUNTS, NONE + HTTPS, undefined],
  ['no mount', formatDeployment(IMAGE, [], { ports }), LISTED + HTTPS, undefined],
])('VOLUME_WITH_KEYS for a container with %s', async (_, yaml, settings, expected) => {
  const app = checkout({
    'pod.yaml': yaml,
    'image.json': '{"config":{"Entrypoint":["/app"]}}',
    'eigenx.release.toml': `[prepare]\nruntime_class = "kata-remote"\n${settings}`,
  })
  const pairs = [IMAGE, SIDECAR_IMAGE].map((image) => `${image}=image.json`).join(' ')
  const { code, text, said } = await app.prepare(`--json --image-config ${pairs}`)
  expect(code, text + said).toBe(0)
  const findings: { code: string }[] = JSON.parse(text).findings
  expect(findings.filter(({ code }) => code === 'VOLUME_WITH_KEYS')).toMatchObject(
    expected ? [{ severity: 'warn', message: expect.stringContaining(expected) }] : [],
  )
})
