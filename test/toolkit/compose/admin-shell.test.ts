/** The parts of docs/how-to/manage-an-apps-data.md that test/cluster/data.long.test.ts does not follow. */
import { execFileSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import { ROOT } from '../../kit/child.ts'
import { appOf, converted, IMPORT, PREPARE, SETTINGS } from './follow-kit.ts'

const page = readFileSync(`${ROOT}docs/how-to/manage-an-apps-data.md`, 'utf8')
const blockWith = (part: string) =>
  page.match(/(?<=```yaml\n)[^`]*/g)?.find((one) => one.includes(part)) ?? expect.unreachable(part)

test('a closed shell opens again with new keys', async () => {
  const start = 'volumes: { uploads: {} }\nservices:\n  app: { image: "app:1" }\n'
  const app = await converted({
    'compose.yaml': start,
    '.env': 'UNUSED=value\n',
    'eigenx.release.toml': SETTINGS.replace(/0\.\d+/, '0.10'),
  })
  for (const round of ['first', 'second']) {
    const keys = { host_key: `${round} private key\n`, 'login_key.pub': `${round} public key\n` }
    app.files['compose.yaml'] = blockWith('  admin:').replace('services:\n', start)
    for (const [name, text] of Object.entries(keys)) app.files[`admin-ssh/${name}`] = text
    await app.run(IMPORT)
    for (const [name, text] of Object.entries(keys))
      expect(app.pod().admin?.[`/admin/${name}`]).toBe(text)
    expect(app.committed()).not.toContain('private key')
    app.files['compose.yaml'] = start
    await app.run(IMPORT)
    expect(app.pod().admin).toBeUndefined()
  }
})

test('the shell of a manifest has a sealed key and a pinned one', async () => {
  const start = `apiVersion: apps/v1
kind: Deployment
metadata: { name: my-app }
spec:
  template:
    spec:
`
  const app = appOf({ 'pod.yaml': start + blockWith('ConfigMap'), key: 'a private key\n' })
  await app.run('secrets set HOST_KEY key')
  await app.run(PREPARE)
  const initdata = app.text('release/initdata.toml')
  expect(initdata).toMatch(/host_key.*HOST_KEY/)
  expect(initdata).toMatch(/login_key\.pub.*sha256/)
})

test('the load balancer’s address cannot add a line to the SSH configuration', () => {
  const kubectl = `kubectl() { printf 'lb.example\\nPort 1'; }`
  const script = `${kubectl}\ncat <<END\n${/^HostName .*/m.exec(page)}\nEND`
  expect(String(execFileSync('sh', ['-c', script]))).toBe('HostName lb.examplePort1\n')
})
