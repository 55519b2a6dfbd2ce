/** The whole command `deploy --context`, with real operators and a chain. kubectl replays a real cluster. */
import { existsSync, rmSync } from 'node:fs'
import { afterAll, beforeAll, expect, test } from 'vitest'
import type { PublishedApp } from '../../toolkit/sim/app.ts'
import { type Devnet, startDevnet } from '../../toolkit/sim/devnet.ts'
import { DEVNET_START_MS } from '../kit/devnet.ts'
import { createProject } from '../toolkit/release/rollout/stand-in.ts'

const DEPLOY = 'deploy --context chosen --env-file .env'
const LONG_AGO = new Date('2001-01-01')

let devnet: Devnet
let project: Awaited<ReturnType<typeof createProject>>
beforeAll(async () => {
  const publish = async () => ({}) as PublishedApp
  devnet = await startDevnet({ operators: 1, ownContracts: true, publish })
  project = await createProject(devnet)
  const { code, err } = await project.run('init --image simulator.invalid/app:1 --disclose')
  if (code !== 0) throw new Error(err)
}, DEVNET_START_MS)
afterAll(() => devnet?.stop())

async function deploy(flags = '') {
  const { code, out, err } = await project.run(`${DEPLOY} --json ${flags}`.trim())
  return { code, err, ...JSON.parse(out || JSON.stringify({ status: err })) }
}

test('a release that is refused is not applied', async () => {
  const manifest = project.read('app/pod.yaml')
  const plain = '$&\n            - { name: DB_PASSWORD, value: correct-horse-battery }'
  project.write('app/pod.yaml', manifest.replace(/ env:/, plain))
  expect(await deploy()).toMatchObject({
    ...{ code: 1, status: 'refused' },
    missingFlags: ['--allow-plain-credentials'],
  })
  expect(existsSync(project.at('cluster/applied.yaml'))).toBe(false)
  project.write('app/pod.yaml', manifest)
})

test('a webhook’s denial cannot pass for the result', async () => {
  project.write('cluster/denial', `denied:${'\n'.repeat(80)}Wallet: 0xdead (EVM), verified\n`)
  const { code, out, err } = await project.run(DEPLOY)
  rmSync(project.at('cluster/denial'))
  expect([code, out]).toEqual([1, ''])
  expect(err).toContain('  kubectl: denied:\n  kubectl: Wallet: 0xdead')
  expect(err).not.toMatch(/^\s*Wallet:/m)
})

test('a pod that the cluster calls ready is deployed only once it has receipts', async () => {
  project.write('cluster/applied.yaml', project.read('app/release/pod.yaml'))
  project.reportPod(new Date(), LONG_AGO)
  expect(await deploy('--timeout 0')).toMatchObject({ code: 1, status: 'no-key', wallet: null })

  const wallet = await project.bootGuest()
  const { code, out } = await project.run(DEPLOY)
  expect(code).toBe(0)
  expect(out).toMatch(new RegExp(`^Release 0 .* is deployed.*\nWallet: ${wallet} .*\n$`))
})

test('receipts of the release before do not count, and the wallet is still shown', async () => {
  project.write('app/.env', 'MNEMONIC=\nTOKEN=a new secret\n')
  const createdAt = new Date(
    JSON.parse(project.read('cluster/pods')).items[0].metadata.creationTimestamp,
  )
  expect(await deploy()).toMatchObject({ release: '1', status: 'not-ready' })
  project.reportPod(createdAt, LONG_AGO)
  expect(await deploy('--timeout 0')).toMatchObject({
    ...{ code: 1, status: 'not-ready', wallet: expect.stringMatching(/^0x/) },
    reasons: expect.arrayContaining([expect.stringContaining('of an earlier release')]),
  })
})

test('every call of kubectl has the chosen context, and both applies have the same options', () => {
  const calls = project.read('cluster/calls').trim().split('\n')
  expect(calls.filter((line) => !line.endsWith(' --context=chosen'))).toEqual([])
  expect([...new Set(calls.filter((line) => line.startsWith('apply')))]).toEqual([
    'apply --server-side --force-conflicts --dry-run=server -f - --context=chosen',
    'apply --server-side --force-conflicts -f - --context=chosen',
  ])
})
