/** What a container of `access-pod.ts` runs. It prints lines of JSON. @module */
import { existsSync, readFileSync, statSync, writeFileSync } from 'node:fs'
import { connect } from 'node:net'
import { setTimeout as sleep } from 'node:timers/promises'

type Sdk = { createClient(): { getMnemonic(): Promise<string> } }

const SOCKET = '/run/eigenx/eigenx.sock'
const REQUESTS = [
  'POST /GetMnemonic',
  'GET /GetMnemonic',
  'POST /guard/wallet',
  'GET /kbs/v0/resource/eigenx/env/MNEMONIC',
  'GET /health',
]

const print = (value: object): boolean => process.stdout.write(`${JSON.stringify(value)}\n`)

/** @returns From each SDK, the mnemonic or the error's code. */
const requestMnemonics = (sdks: readonly Sdk[]): Promise<string[]> =>
  Promise.all(
    sdks.map((sdk) =>
      sdk
        .createClient()
        .getMnemonic()
        .catch(({ code }) => code),
    ),
  )

/** Under emulation, the helper can need longer for its key than an SDK waits. */
async function awaitMnemonics(sdks: readonly Sdk[]): Promise<string[]> {
  for (let attempt = 1; ; attempt++) {
    const results = await requestMnemonics(sdks)
    if (attempt === 20 || results.every((one) => one.includes(' '))) return results
    await sleep(3000)
  }
}

function tryWrite(path: string): string {
  try {
    writeFileSync(path, '')
    return 'written'
  } catch (error) {
    return Object(error).code
  }
}

export async function probeListed(sdks: readonly Sdk[]): Promise<void> {
  const writes = ['/file', '/run/eigenx/file'].map(tryWrite)
  const before = await awaitMnemonics(sdks)
  const createdAt = () => statSync(SOCKET, { throwIfNoEntry: false })?.ctimeMs
  const first = createdAt()
  print({ uid: process.getuid?.(), writes, before })
  while ([first, undefined].includes(createdAt())) await sleep(500)
  print({ after: await awaitMnemonics(sdks) })
}

/** The local ports in the state LISTEN, of proc_net(5). */
const listPorts = (): number[] =>
  ['/proc/net/tcp', '/proc/net/tcp6']
    .filter(existsSync)
    .flatMap((path) => [...readFileSync(path, 'utf8').matchAll(/:(\w{4}) \w+:0000 0A /g)])
    .map(([, port = '']) => Number.parseInt(port, 16))

function send(port: number, request: string): Promise<string> {
  const head = `host: 127.0.0.1:${port}\r\neigenx-request: true\r\ncontent-length: 2`
  return new Promise((resolve) => {
    let response = ''
    const socket = connect({ port, host: '127.0.0.1', timeout: 10_000 })
    socket
      .on('data', (chunk) => (response += chunk))
      .on('timeout', () => socket.destroy())
      .on('error', () => undefined)
      .on('close', () => resolve(response))
      .write(`${request} HTTP/1.0\r\n${head}\r\n\r\n{}`)
  })
}

export async function probeUnlisted(sdks: readonly Sdk[]): Promise<void> {
  const responses: Record<number, string[]> = {}
  for (const port of listPorts())
    responses[port] = await Promise.all(REQUESTS.map((request) => send(port, request)))
  print({ errors: await requestMnemonics(sdks), responses })
}
