/** `release rehearse` with the sources of an app on a public chain, which it never contacts. */
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { locateCli } from '../../scripts/checkout/programs.ts'
import { findFreePorts } from '../../toolkit/sim/operators.ts'
import { startChild } from '../kit/child.ts'
import { claim } from '../policy/prepare/volume-kit.ts'
import { APP, configOf } from '../toolkit/release/kit.ts'

const MEASUREMENT = '5d'.repeat(48)
const networkOf = (image: string): string => `[network]
version = 1
[chain]
chain_id = 1
[contracts]
${['allocation_manager', 'key_registrar', 'app_controller', 'epoch_log', 'avs'].map((key) => `${key} = "${APP}"`).join('\n')}
operator_set_id = 0
[[attestation.measurements]]
${image}
`

const home = mkdtempSync(join(tmpdir(), 'rehearsal-'))
let cli = ''

async function run(line: string) {
  const script = `cd '${home}'; eigenx-tee() { '${process.execPath}' '${cli}' "$@"; }; ${line}`
  const child = startChild('bash', ['-ec', script], { env: { HOME: home } })
  const result = { code: await child.ended, output: child.output() }
  child.remove()
  return result
}
const readFiles = () =>
  readdirSync(home, { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile())
    .map((entry) => [entry.name, readFileSync(join(entry.parentPath, entry.name), 'utf8')])

beforeAll(async () => {
  cli = await locateCli()
  const [closed] = await findFreePorts(1)
  const files = {
    'eigenx.toml': `mnemonic = "derived"\nkey_generations = [2]\n${configOf(APP).replace('31337', '1')}`,
    'eigenx.release.toml': `[prepare]
resolve_tags = true
[pins]
methods = ["eigenx-snp"]
min_binding = "launch"
measurements = ["${MEASUREMENT}"]
machines = ["${'ab'.repeat(64)}"]
[public_env]
GREETING = "hello"
`,
    'pod.yaml': `kind: Pod
metadata: { name: app }
spec:
  runtimeClassName: kata-qemu-snp
  containers:
    - name: app
      image: 127.0.0.1:${closed}/app:1
      env: [{ name: TOKEN, value: sealed.TOKEN }, { name: LOG, value: /data/log }]
      volumeMounts: [{ name: data, mountPath: /data }]
  volumes: [{ name: data, persistentVolumeClaim: { claimName: db } }]
${claim()}`,
    'network.toml': networkOf(`value = "${MEASUREMENT}"\nenforces_initdata = true`),
    'stock.toml': networkOf(`value = "${MEASUREMENT}"`),
    'other.toml': networkOf(`value = "${'00'.repeat(48)}"`).replace('chain_id = 1', 'chain_id = 5'),
  }
  for (const [name, text] of Object.entries(files)) writeFileSync(join(home, name), text)
  expect((await run('printf hunter2 | eigenx-tee secrets set TOKEN')).code).toBe(0)
})
afterAll(() => {
  rmSync(home, { recursive: true })
})

const rehearse = (rest: string) => run(`eigenx-tee release rehearse pod.yaml ${rest}`)

test('boots the pod with its secrets, names what it replaced, and changes none of the sources', async () => {
  const before = readFiles()
  const ask = `curl -s --unix-socket $EIGENX_SIMULATOR_ENDPOINT -H eigenx-request:true http://pod/`
  const app = `echo written >$LOG; echo token $TOKEN; ${ask}GetMnemonic -d ""; ${ask}GetSecret -d "{\\"name\\":\\"GREETING\\"}"`
  const { code, output } = await rehearse(`--network network.toml -- sh -c '${app}'`)
  expect(code, output).toBe(0)
  expect(output).toMatch(/token hunter2\n.*"mnemonic":"(\w+ ){23}\w+".*"generation":2.*"hello"/)
  const replaced = [...output.matchAll(/^ {2}(?:\S+\.(?:toml|yaml)|release) +(\S+)/gm)]
  expect(replaced.map(([, name]) => name)).toEqual([
    ...['image', 'volume'],
    ...['app_id', 'chain.chain_id', 'operators.avs_address', 'operators.app_controller'],
    ...['operators.master_public_key', 'operators.bootstrap_urls', 'attestation.aa_url'],
    ...['EIGENX_TEE_INITDATA_SHA384', 'EIGENX_TEE_MEASUREMENTS', 'EIGENX_TEE_MACHINES'],
    'encryptedEnv.hex',
  ])
  expect(output).toMatch(/The volume data is the folder .*it is not encrypted/)
  const state = join(home, '.eigenx-sim')
  expect(readFileSync(join(state, 'rehearsal-volumes/data/log'), 'utf8')).toBe('written\n')
  rmSync(state, { recursive: true })
  expect(readFiles()).toEqual(before)
}, 300_000)

test('reports the refusal of operators who do not trust the guest image with initdata', async () => {
  expect(await rehearse('--resolve-tags --network stock.toml')).toEqual({
    code: 1,
    output: expect.stringMatching(/The pod would not work[\s\S]*BINDING_TOO_WEAK/),
  })
}, 300_000)

test('compares the values that it replaces with the network file', async () => {
  expect(await rehearse('--resolve-tags --network other.toml')).toEqual({
    code: 1,
    output: expect.stringMatching(/would refuse[\s\S]*chain\.chain_id[\s\S]*lists no guest image/),
  })
})

test('stops where release prepare would', async () => {
  expect(await rehearse('--no-resolve-tags')).toEqual({
    code: 2,
    output: expect.stringContaining('mutable tag'),
  })
})

test('with guarded start, every kind of secret and the wallet reach both a variable and the SDK', async () => {
  const names = ['PLAIN', 'KBS', 'PLUGIN', 'MNEMONIC']
  const env = names.map((name) => `{ name: ${name}, value: sealed.${name} }`).join(', ')
  const app = `ask() { curl -s --unix-socket $EIGENX_SIMULATOR_ENDPOINT -H eigenx-request:true http://pod/$1 -d "$2"; }
echo "variables $PLAIN $KBS $PLUGIN $OF_KBS $OF_PLUGIN"
for name in PLAIN KBS PLUGIN; do ask GetSecret '{"name":"'$name'"}'; done
ask GetMnemonic '' | grep -c '"mnemonic":"'"$MNEMONIC"'"'`
  writeFileSync(join(home, 'app.sh'), app)
  const { code, output } = await run(`mkdir guarded; cp eigenx.toml guarded; cd guarded
printf '[prepare]\\nguarded_start = true\\nresolve_tags = true\\n' > eigenx.release.toml
printf ' one ' | eigenx-tee secrets set PLAIN
reference() { printf $2 | eigenx-tee secrets set $1 --provider $3 --json | grep -o 'sealed[^"]*'; }
references="{ name: OF_KBS, value: $(reference KBS two kbs) }, { name: OF_PLUGIN, value: $(reference PLUGIN three eigenx) }"
sed "s/env: .*/env: [${env}, $references]/" ../pod.yaml > pod.yaml
eigenx-tee release rehearse pod.yaml -- sh ../app.sh`)
  expect(code, output).toBe(0)
  expect(output).toMatch(/variables one two three two three\n.*" one ".*"two".*"three".*\}1$/m)
}, 300_000)
