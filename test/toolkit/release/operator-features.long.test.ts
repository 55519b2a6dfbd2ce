import { afterAll, expect, it } from 'vitest'
import { parseEigenxToml } from '../../../helper/config/eigenx-toml.ts'
import { encodeView } from '../../../sdk/wire/view.ts'
import {
  checkGenerationsServed,
  checkPinsKnown,
} from '../../../toolkit/network/operator-features.ts'
import { createAgedLog } from '../../kit/aged-log.ts'
import { startPodNetwork } from '../../kit/pod-network.ts'

const log = createAgedLog()
const network = await startPodNetwork(log, 3)
afterAll(network.stop)

/** So many of the four operators announce key generations. */
function check(upgraded: number, toml: string): Promise<void> {
  const announcing = log.members.slice(0, upgraded).map(({ address }) => `/${address}/v2/info`)
  network.tamper = (path, honest) =>
    path.endsWith('/v2/info')
      ? { body: JSON.stringify({ features: announcing.includes(path) ? ['key-generations'] : [] }) }
      : honest
  return checkGenerationsServed(parseEigenxToml(toml), {})
}

it.each([
  ['a bootstrap server', [`${network.url}/a`]],
  ['the chain', undefined],
])(
  'key generations are published only if t operators announce them, found by %s',
  async (_, urls) => {
    const toml = `key_generations = [1, 0]\n${network.toml(urls)}`
    await check(3, toml)
    await expect(check(2, toml)).rejects.toMatchObject({
      code: 'QUORUM_NOT_REACHED',
      details: { needed: 3, got: 2 },
    })
    await check(0, network.toml(urls))
  },
)

it('a release that refuses unhardened-boot is stopped only by operators known to be too old', async () => {
  const config = parseEigenxToml(network.toml([`${network.url}/a`]))
  const checkMarks = (outdated: number, marks = 'tcb-grace, unhardened-boot') => {
    const old = log.members.slice(0, outdated).map(({ address }) => `/${address}/v2/info`)
    network.tamper = (path, honest) => {
      if (!path.endsWith('/v2/info')) return honest
      return { body: old.includes(path) ? '{"features":["key-generations"]}' : 'unreadable' }
    }
    return checkPinsKnown(config, { EIGENX_TEE_REFUSE_MARKS: marks }, {})
  }
  await checkMarks(1)
  await checkMarks(4, 'tcb-grace')
  await expect(checkMarks(2)).rejects.toMatchObject({ details: { needed: 3, got: 2 } })
})

it('a release that pins a SHA-256 PCR is stopped by operators of 0.4.0', async () => {
  const config = parseEigenxToml(network.toml([`${network.url}/a`]))
  network.tamper = (path, honest) =>
    path.endsWith('/v2/info') ? { body: '{"features":["hardened-boot"]}' } : honest
  const checkPin = (digits: number) =>
    checkPinsKnown(config, { EIGENX_TEE_MEASUREMENTS: 'a'.repeat(digits) }, { rpcUrl: [] })
  await checkPin(96)
  await expect(checkPin(64)).rejects.toThrow(/64 digits/)
})

it('a bootstrap server does not decide who the operators are, if the chain can be read', async () => {
  const toml = `key_generations = [1, 0]\n${network.toml([`${network.url}/false`])}`
  const operators = log.members.map(({ address }) => ({ address, url: `${network.url}/false` }))
  network.tamper = (path, honest) => {
    if (path === '/false/v2/view') return { body: encodeView({ ...network.view, operators }) }
    const features = path === '/false/v2/info' ? ['key-generations'] : []
    return path.endsWith('/v2/info') ? { body: JSON.stringify({ features }) } : honest
  }
  await checkGenerationsServed(parseEigenxToml(toml), { rpcUrl: [] })
  await expect(
    checkGenerationsServed(parseEigenxToml(toml), { rpcUrl: [network.url] }),
  ).rejects.toMatchObject({ details: { needed: 3, got: 0 } })
})
