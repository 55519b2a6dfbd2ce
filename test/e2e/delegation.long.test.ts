/**
 * Follows the delegation guide from `init` to a decrypted value, with real operators, a helper and a
 * manager. No image is built, and kubectl replays a real cluster.
 */
import { execFile } from 'node:child_process'
import { appendFileSync, copyFileSync, existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, onTestFinished, test, vi } from 'vitest'
import { parse as parseYaml } from 'yaml'
import { keyQuery } from '../../kms/peer/transport.ts'
import { parseInitdata } from '../../policy/initdata/parse.ts'
import type { Hex } from '../../sdk/bytes.ts'
import { createDelegationKey, decryptDelegated, encryptForKey } from '../../sdk/delegation.ts'
import { type PublishedApp, waitForFinality } from '../../toolkit/sim/app.ts'
import { devKey, platformCall, send } from '../../toolkit/sim/contracts/deploy.ts'
import { type Devnet, startDevnet } from '../../toolkit/sim/devnet.ts'
import type { Operator } from '../../toolkit/sim/operators.ts'
import { type Program, startProgram } from '../../toolkit/sim/program.ts'
import { gateway, postRead, signRead } from '../helper/delegation/gateway.ts'
import { bootManager } from '../helper/delegation/program.ts'
import { DEVNET_START_MS } from '../kit/devnet.ts'
import { readSteps } from '../kit/walkthrough.ts'
import { createProject } from '../toolkit/release/rollout/stand-in.ts'
import nox from '../vectors/nox/delegate.json' with { type: 'json' }

const PAGE = new URL('../../docs/how-to/delegate-decryption.md', import.meta.url)
const BLOCKS = readSteps(readFileSync(PAGE, 'utf8')).map(({ text }) => text)
const PATIENCE = { timeout: 180_000, interval: 250 }

type User = Awaited<ReturnType<typeof createUser>>

async function createUser(devnet: Devnet) {
  const { chainId, platform, rpcUrl } = devnet.contracts
  const project = await createProject(devnet)
  project.write('app/.env', '')
  project.write(
    'eigenx-tee',
    `#!/bin/sh\nexec "${process.execPath}" -- "${devnet.cliPath}" "$@"\n`,
    0o700,
  )
  const env = {
    HOME: project.at(''),
    PATH: `${project.at('')}:/usr/bin:/bin`,
    EIGENX_RPC_URLS: rpcUrl,
    ECLOUD_PRIVATE_KEY: devKey(2),
  }

  /** The page's first code block that has this text, with the devnet's values. */
  function block(text: string): string {
    const found = BLOCKS.find((candidate) => candidate.includes(text))
    if (found === undefined) throw new Error(`the guide has no block with ${text}`)
    return found
      .replace(/(421614:|contract = ")0x…/, (_, before) => before + platform)
      .replace('421614', String(chainId))
      .replaceAll(', "https://…"', '')
      .replace('https://…', rpcUrl)
      .replace('registry.example.com', 'simulator.invalid')
  }

  const type = (commands: string, cwd = project.at('app')) =>
    new Promise<{ code: unknown; output: string }>((resolve) => {
      const shell = execFile('sh', ['-ec', commands], { cwd, env }, (error, out, err) =>
        resolve({ code: error ? error.code : 0, output: out + err }),
      )
      shell.stdin?.end()
    })

  async function follow(text: string, cwd?: string): Promise<string> {
    const { code, output } = await type(block(text), cwd)
    expect(code, `${block(text)}${output}`).toBe(0)
    return output
  }

  const programs = new Map<Operator, Program>()
  /** The devnet's own restart would overwrite operator.toml. */
  async function restart(operator: Operator, whileStopped: () => unknown): Promise<void> {
    await (programs.get(operator) ?? operator).stop()
    await whileStopped()

    const args = ['kms', 'serve', '--config', 'operator.toml']
    const program = startProgram({
      name: 'operator',
      command: project.at('eigenx-tee'),
      args,
      cwd: operator.folder,
    })
    programs.set(operator, program)
    onTestFinished(program.stop)
    await program.waitFor((line) => line.includes('listening') || undefined)
  }

  return { ...project, devnet, block, type, follow, restart }
}

async function createApp({ follow, block, read, write }: User): Promise<void> {
  await follow('eigenx-tee init')

  const containerLines = block('args:').replace(/^(?=.)/gm, ' '.repeat(10))
  write('app/pod.yaml', read('app/pod.yaml').replace('- name: app\n', `$&${containerLines}`))
  const config = read('app/eigenx.toml').replace(/^bootstrap_urls.*\n/m, '')
  write('app/eigenx.toml', config.replace('[chain]\n', `$&${block('rpc_urls')}`))

  await follow('release prepare')
}

async function configureOperators({ devnet, restart }: User, lines: string): Promise<void> {
  for (const operator of devnet.operators)
    await restart(operator, () =>
      appendFileSync(join(operator.folder, 'operator.toml'), `\n${lines}`),
    )
}

async function callTenant({ contracts }: Devnet, setter: string, value: string): Promise<void> {
  await send(contracts.rpcUrl, contracts.deployerKey, [platformCall(contracts, setter, [value])])
}

async function waitForKey({ contracts, operators }: Devnet): Promise<void> {
  const delegation = { chainId: contracts.chainId, contract: contracts.platform }
  const query = keyQuery({ ...contracts, delegation })
  for (const { url } of operators)
    await vi.waitUntil(async () => (await fetch(`${url}/v2/output${query}`)).ok, PATIENCE)
}

async function importKey({ devnet, follow, write, at, restart }: User): Promise<Hex> {
  const publicKey = nox.kmsPublicKeyCompressed as Hex
  await callTenant(devnet, 'setKmsPublicKey', publicKey)
  write('app/ecc_key', nox.eccPrivateKey)

  await follow('delegation split')
  for (const operator of devnet.operators)
    await restart(operator, async () => {
      copyFileSync(at('app/split.json'), join(operator.folder, 'split.json'))
      expect(await follow('kms import', operator.folder)).toContain(publicKey.slice(2))
    })

  await waitForKey(devnet)
  return publicKey
}

async function generateKey(user: User): Promise<Hex> {
  await configureOperators(user, 'genesis = true\n')
  await waitForKey(user.devnet)

  user.write('app/owner.key', user.devnet.contracts.deployerKey)
  return `0x${/key, 0x(\w{66})/.exec(await user.follow('delegation publish'))?.[1]}`
}

/** Plays the cluster while `deploy` runs. @returns The manager's URL. */
async function deployManager({ devnet, follow, at, read, reportPod }: User): Promise<string> {
  const startPod = async (): Promise<string> => {
    await vi.waitUntil(() => existsSync(at('cluster/applied.yaml')), PATIENCE)
    await waitForFinality(devnet.chain.url)
    const createdAt = new Date()
    const initdata = parseInitdata(Buffer.from(read('app/release/initdata.toml')))
    const [{ args }] = parseYaml(read('app/pod.yaml')).spec.template.spec.containers

    const { url, program } = await bootManager(devnet, initdata, args)
    onTestFinished(program.stop)
    reportPod(createdAt, new Date('2001-01-01'))
    return url
  }
  const [url] = await Promise.all([startPod(), follow('eigenx-tee deploy')])
  return url
}

test.each([
  ['an existing tenant imports its key', importKey],
  ['a new tenant generates its key', generateKey],
])(
  '%s, and a reader decrypts a value through the manager',
  async (_, obtainKey) => {
    const publish = async () => ({}) as PublishedApp
    const devnet = await startDevnet({ operators: 2, ownContracts: true, publish })
    onTestFinished(devnet.stop)
    const { chainId } = devnet.contracts
    const user = await createUser(devnet)
    await callTenant(devnet, 'setGateway', gateway.address)

    await createApp(user)
    const [, appId = ''] = /^app_id = "(\w+)"/m.exec(user.read('app/eigenx.toml')) ?? []
    await configureOperators(user, user.block('[[delegation]]').replace('0x…', appId))
    const publicKey = await obtainKey(user)
    const managerUrl = await deployManager(user)
    expect(await user.follow('delegation check')).toMatch(/^yes {2}the manager’s app/m)

    const stored = encryptForKey({ publicKey, data: 'amount: 42' })
    for (const sealed of [false, true]) {
      const { privateKey, encryptionPubKey } = await createDelegationKey({ sealed })
      const keys = { ephemeralPubKey: stored.ephemeralPubKey, targetPubKey: encryptionPubKey }
      const response = await postRead(managerUrl, chainId, await signRead(gateway, chainId, keys))
      const { encryptedSharedSecret, error } = await response.json()
      expect(error).toBeUndefined()
      const { data } = await decryptDelegated({ ...stored, privateKey, encryptedSharedSecret })
      expect(new TextDecoder().decode(data)).toBe('amount: 42')
    }

    expect(await user.type('eigenx-tee release stop')).toMatchObject({ code: 0 })
    expect(await user.type(user.block('delegation check'))).toEqual({
      code: 1,
      output: expect.stringMatching(/^NO .*STOPPED/m),
    })
  },
  DEVNET_START_MS,
)
