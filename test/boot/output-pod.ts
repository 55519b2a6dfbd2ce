/**
 * The containers of `output.long.test.ts`, as the stand-in agent runs them in the guest. It prints
 * `name=value` lines. Arguments: the scenario, and the path that the agent would execute again.
 * @module
 */
import { spawnSync } from 'node:child_process'
import { existsSync, readFileSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import { describeSpec, type ProcessRequest, quote, startProcess } from './container-agent.ts'

const [scenario, agent = ''] = process.argv.slice(2)
const pod: { env: string[]; mayRead: boolean; cdhSocket: string } = JSON.parse(
  readFileSync('/launch/pod.json', 'utf8'),
)
const EXTENSION = '/run/kata-extensions/coco/eigenx'
const report = (name: string, value: unknown): boolean => process.stdout.write(`${name}=${value}\n`)

const CRASH = `
await import('/launch/app.mjs')
const write = (stream, data) => new Promise((written) => stream.write(data, written))
const lines = Buffer.alloc(1 << 16, 'marker of the app\\n')
for (let count = 0; count < 1600; count++) await write(process.stdout, lines)
await write(process.stderr, '\\nthe last line\\n')
process.exit(7)`

const WAIT = `
process.on('SIGTERM', () => { console.log('SIGTERM as PID ' + process.pid); process.exit(0) })
;(await import('node:fs')).writeFileSync('/ready', '')
setInterval(() => {}, 1000)`

function create(id: string, env: string[], command: string, more: object = {}) {
  const bundle = `/run/kata-containers/${id}`
  const spec = describeSpec(bundle, env, more)
  const request: ProcessRequest = { agent, bundle, command, spec, mayRead: pod.mayRead }
  return startProcess(request)
}

/** In new namespaces, on an image that has Node.js, libraries and the app, but no shell. */
function runNode(id: string, env: string[], program: string) {
  const binds = ['/usr/lib', '/usr/lib64', '/launch', EXTENSION]
  const enter = `mkdir rootfs; cd rootfs; ln -s usr/lib usr/lib64 .
for path in ${binds.join(' ')}; do mkdir -p .$path; mount --bind $path .$path; done
exec env -i LD_LIBRARY_PATH=${EXTENSION}/lib ${env.map(quote).join(' ')} \
/usr/sbin/chroot . ${EXTENSION}/node --input-type=module -e ${quote(program)}`
  return create(id, env, `exec unshare --mount --pid --fork sh -ec ${quote(enter)}`)
}

/** As in the agent, a failure leaves the variable as it is. */
function unseal(timeoutSeconds: number): string[] {
  return pod.env.map((variable) => {
    const [name, input = ''] = variable.split(/=(.*)/s)
    if (!input.startsWith('sealed.')) return variable
    const args = ['-t', `${timeoutSeconds}`, '-', `UNIX-CONNECT:${pod.cdhSocket}`]
    return `${name}=${spawnSync('socat', args, { input, encoding: 'utf8' }).stdout || input}`
  })
}

function hasDevice(): boolean {
  const path = '/run/cdi/eigenx-guard.json'
  if (!existsSync(path)) return false
  const { kind, devices } = JSON.parse(readFileSync(path, 'utf8'))
  return pod.env.includes(`VISIBLE_CDI_DEVICES=${kind}=${devices[0].name}`)
}

/** The serial port is slow, so the host gets only both ends of the log. */
function reportLog(name: string, output: string): void {
  const lines = output.split('\n').slice(0, -1)
  report(`${name}Plain`, lines.filter((line) => !/^eigenx-log-v1:[\w+/=]+$/.test(line)).length)
  report(name, lines.filter((_, index) => index < 3 || index >= lines.length - 2).join(' '))
}

const refusal = (started: Promise<unknown>): Promise<string> =>
  started.then(
    () => 'started',
    ({ message }) => message,
  )

const annotations = { 'io.katacontainers.pkg.oci.container_type': 'pod_sandbox' }
const before = hasDevice()
report('pause', (await (await create('pause', [], 'echo a', { annotations })).wait()).output)

if (scenario === 'released') {
  report('unopened', await refusal(create('first', pod.env, 'true')))
  const flood = `head -c ${100 << 20} /dev/zero`
  report('status', (await (await create('second', [], flood)).wait()).status)
} else {
  report('device', `${before} ${hasDevice()}`)
  // The host still withholds the operators.
  report('unopened', await refusal(runNode('first', unseal(1), CRASH)))
  const ports = readFileSync('/launch/ports', 'utf8')
  spawnSync('sh', ['-c', ports], { stdio: 'ignore' })

  const env = unseal(600)
  const crashed = await (await runNode('second', env, CRASH)).wait()
  report('status', crashed.status)
  const restarted = await runNode('third', env, WAIT)
  while (!existsSync('/run/kata-containers/third/rootfs/ready')) await sleep(100)
  const children = `/proc/${restarted.pid}/task/${restarted.pid}/children`
  process.kill(Number(readFileSync(children, 'utf8')), 'SIGTERM')
  reportLog('previous', crashed.output)
  reportLog('current', (await restarted.wait()).output)
}
