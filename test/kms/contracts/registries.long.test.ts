/** Both versions of the deployable registries on a real EVM. */
import fc from 'fast-check'
import {
  type Abi,
  decodeErrorResult,
  decodeFunctionResult,
  encodeFunctionData,
  keccak256,
  numberToHex,
  pad,
  toEventSelector,
  toFunctionSelector,
} from 'viem'
import { privateKeyToAccount } from 'viem/accounts'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import compiled from '../../../kms/contracts/registries.json' with { type: 'json' }
import { networkContracts } from '../../../kms/network/registries.ts'
import type { Hex } from '../../../sdk/bytes.ts'
import {
  APP_UPGRADED_V15_TOPIC,
  appControllerAbi,
  permissionsAbi,
} from '../../../sdk/chain/abi/app-controller.ts'
import {
  APP_REGISTRY_V2_ADDRESS,
  appRegistryAbi,
  appRegistryV2Abi,
  operatorRegistryAbi,
  operatorRegistryV2Abi,
  versionAbi,
} from '../../../sdk/chain/abi/registries.ts'
import { readOperatorSet, readOperatorSetAt } from '../../../sdk/chain/operators.ts'
import { formatPreviousPin, PREVIOUS_RELEASE } from '../../../sdk/chain/previous-release.ts'
import { unavailable } from '../../../sdk/chain/quorum.ts'
import { type ChainReader, createChainReader } from '../../../sdk/chain/reader.ts'
import { readAppDecision } from '../../../sdk/chain/release.ts'
import type { Address } from '../../../sdk/chain/types.ts'
import { addressTopic } from '../../../sdk/chain/wire.ts'
import {
  contracts,
  type Devnet,
  deployDevnet,
  devAddress,
  devKey,
  releaseStruct,
} from '../../../toolkit/sim/contracts/deploy.ts'
import { deployOwnContracts, registrationCalls } from '../../../toolkit/sim/contracts/own.ts'
import { type Anvil, callNode, inOneBlock, startAnvil } from '../../kit/anvil.ts'

const HOUR = 3600
const DAY = 24 * HOUR
const [REGISTRAR, OWNER, STRANGER, OPERATOR, OTHER] = [0, 1, 2, 3, 4].map(devAddress) as [
  Address,
  Address,
  Address,
  Address,
  Address,
]
const APPS = compiled.TimelockAppRegistryV2.abi as Abi
const OPERATORS = compiled.AllowlistOperatorRegistryV2.abi as Abi
const ABI = [...APPS, ...OPERATORS]

let anvil: Anvil
let devnets: Record<1 | 2, Devnet>
let devnet: Devnet
let reader: ChainReader
/** Of the next block. */
let clock = Math.floor(Date.now() / 1000) + DAY
beforeAll(async () => {
  anvil = await startAnvil()
  const standIns = await deployDevnet({ rpcUrl: anvil.url })
  devnets = {
    1: await deployOwnContracts(standIns, [OPERATOR, OTHER], 1),
    2: await deployOwnContracts(standIns, [OPERATOR, OTHER], 2),
  }
  reader = createChainReader({
    rpcUrls: [anvil.url],
    quorum: 1,
    chainId: 31337,
    finality: 'latest',
  })
  await callNode(anvil.url, 'anvil_autoImpersonateAccount', [true])
})
afterAll(async () => {
  reader.close()
  await anvil.stop()
})

const useVersion = (version: 1 | 2): void =>
  beforeAll(() => {
    devnet = devnets[version]
  })

function encode(functionName: string, args: readonly unknown[]): { to: Address; data: Hex } {
  const isOfApps = APPS.some((item) => 'name' in item && item.name === functionName)
  const data = encodeFunctionData({ abi: ABI, functionName, args })
  return { to: isOfApps ? devnet.appController : devnet.avs, data }
}

const broadcast = (from: Address, call: object): Promise<unknown> =>
  callNode(anvil.url, 'eth_sendTransaction', [{ from, ...call, gas: numberToHex(1_000_000) }])

async function outcomeOf(hash: unknown): Promise<string> {
  let receipt: unknown = null
  while (receipt === null) receipt = await callNode(anvil.url, 'eth_getTransactionReceipt', [hash])
  if (Object(receipt).status === '0x1') return 'ok'
  const trace = await callNode(anvil.url, 'debug_traceTransaction', [
    hash,
    { tracer: 'callTracer' },
  ])
  return decodeErrorResult({ abi: ABI, data: Object(trace).output }).errorName
}

/** Mines it at `clock`. @returns `ok`, or the name of the error. */
async function mine(from: Address, call: object): Promise<string> {
  await callNode(anvil.url, 'evm_setNextBlockTimestamp', [clock++])
  return outcomeOf(await broadcast(from, call))
}

const act = (from: Address, name: string, ...args: unknown[]): Promise<string> =>
  mine(from, encode(name, args))

async function read(functionName: string, ...args: unknown[]): Promise<unknown> {
  const data = (await callNode(anvil.url, 'eth_call', [
    encode(functionName, args),
    'latest',
  ])) as Hex
  const value: unknown = decodeFunctionResult({ abi: ABI, functionName, data })
  return typeof value === 'string' ? value.toLowerCase() : value
}

const release = (id: number): unknown =>
  releaseStruct({ imageDigest: `sha256:${String(id).padStart(64, '0')}` })

async function createApp(delay: number): Promise<Address> {
  const salt = pad(numberToHex(clock))
  expect(await act(OWNER, 'createAppWithDelay', salt, release(0), delay)).toBe('ok')
  return (await read('calculateAppId', OWNER, salt)) as Address
}

/** As operators decide. */
const served = (app: Address): Promise<unknown> =>
  readAppDecision(reader, devnet, app).then(
    (decision) => Number(decision.release.imageDigest.slice(7)),
    (error) => error.code,
  )

describe('the interface', () => {
  it('has every function that commands and operators call, and the events of AppController', () => {
    const functions = (abi: Abi) =>
      abi.flatMap((item) => (item.type === 'function' ? toFunctionSelector(item) : []))
    const events = (abi: Abi) =>
      abi.flatMap((item) => (item.type === 'event' ? toEventSelector(item) : []))
    expect(functions(APPS)).toEqual(
      expect.arrayContaining(
        functions([
          ...appControllerAbi,
          ...permissionsAbi,
          ...appRegistryAbi,
          ...appRegistryV2Abi,
          ...versionAbi,
        ]),
      ),
    )
    expect(functions(OPERATORS)).toEqual(
      expect.arrayContaining(
        functions([...operatorRegistryAbi, ...operatorRegistryV2Abi, ...versionAbi]),
      ),
    )
    expect(
      events(APPS).filter((topic) => events(contracts.AppRegistry.abi).includes(topic)),
    ).toHaveLength(5)
  })

  it('each version 2 contract has the functions and events of version 1', () => {
    const { EpochLog, EpochLogV2 } = contracts
    for (const [first, second] of [
      [compiled.TimelockAppRegistry.abi, APPS],
      [compiled.AllowlistOperatorRegistry.abi, OPERATORS],
      [EpochLog.abi, EpochLogV2.abi],
    ] as Abi[][]) {
      const names = (abi: Abi = []) => [
        ...abi.flatMap((item) => (item.type === 'function' ? toFunctionSelector(item) : [])),
        ...abi.flatMap((item) => (item.type === 'event' ? toEventSelector(item) : [])),
      ]
      expect(names(second)).toEqual(expect.arrayContaining(names(first)))
    }
  })

  // Keys depend on the log's address, app ids on the app registry's, and a repeated `network create`
  // on the operator registry's.
  it('the contracts keep their recorded deployment addresses', () => {
    const addresses = (version: 1 | 2) =>
      Object.values(
        networkContracts({ owner: REGISTRAR, operators: [], name: 'default' }, version),
      ).map(({ address }) => address)
    expect(addresses(1)).toEqual([
      '0xff0db5d019479cbb5d82760d627df7f0ad4a9be2',
      '0xf71570cac57793da38edd275d515cdfc2fed9e18',
      '0x4a302fcd30f1d6899f384debb202c1b57876b32e',
    ])
    expect(addresses(2)).toEqual([
      '0x124723db4ba3306086615dc23636225d6bd4a70d',
      '0x32905f37013735c3af972b2f4b971f23ce42ec6d',
      '0x844d0e1cfe27ea8a8b295a6701ee4ceb633a9ecc',
    ])
    expect(addresses(2)[1]).toBe(APP_REGISTRY_V2_ADDRESS)
  })
})

describe.each([1, 2] as const)('an app of version %i', (version) => {
  useVersion(version)

  it('without a delay is upgraded at once, but not twice in a block', async () => {
    const app = await createApp(0)
    const hashes: unknown[] = []
    await callNode(anvil.url, 'evm_setNextBlockTimestamp', [clock++])
    await inOneBlock(anvil.url, async () => {
      for (const id of [1, 2])
        hashes.push(await broadcast(OWNER, encode('upgradeApp', [app, release(id)])))
    })
    expect(await Promise.all(hashes.map(outcomeOf))).toEqual(['ok', 'OneReleasePerBlock'])
    expect(await served(app)).toBe(1)
  })

  it('can be stopped at once with its owner’s key, but serves new code only after the delay', async () => {
    const app = await createApp(2 * DAY)
    await act(OWNER, 'upgradeApp', app, release(1))
    await act(OWNER, 'stopApp', app)
    expect(await served(app)).toBe('APP_NOT_RUNNING')
    await act(OWNER, 'startApp', app)
    await act(OWNER, 'transferApp', app, STRANGER)
    const isTaken = (await act(STRANGER, 'acceptApp', app)) === 'ok'
    expect(isTaken).toBe(version === 1)
    const owner = isTaken ? STRANGER : OWNER
    expect(await act(owner, 'raiseDelay', app, 0)).toBe('InvalidDelay')
    expect(await act(owner, 'confirmUpgrade', app)).toBe('UpgradeNotReady')
    expect(await served(app)).toBe(0)
    clock += 2 * DAY
    await act(STRANGER, 'acceptAdmin', app)
    expect(await act(STRANGER, 'confirmUpgrade', app)).toBe('ok')
    expect(await served(app)).toBe(1)
  })

  it('neither the registrar nor an unrelated account can change an app', async () => {
    const app = await createApp(HOUR)
    await act(OWNER, 'upgradeApp', app, release(1))
    clock += HOUR
    for (const from of [STRANGER, REGISTRAR])
      for (const [name, ...args] of [
        ['upgradeApp', release(2)],
        ['confirmUpgrade'],
        ['stopApp'],
        ['startApp'],
        ['raiseDelay', DAY],
        ['transferApp', from],
        ['acceptApp'],
        ['acceptAdmin'],
      ] as const)
        expect(await act(from, name, app, ...args), name).toBe('InvalidPermissions')
    clock += 3650 * DAY
    await act(STRANGER, 'confirmUpgrade', app)
    expect(await served(app)).toBe(0)
  })

  it.each([
    [HOUR - 1, 'UpgradeNotReady'],
    [HOUR, 'ok'],
    [HOUR + 14 * DAY, 'ok'],
    [HOUR + 14 * DAY + 1, 'UpgradeExpired'],
  ])(
    'confirming an upgrade %i s after publication, with a delay of an hour, yields %s',
    async (after, outcome) => {
      const app = await createApp(HOUR)
      const publishedAt = clock
      await act(OWNER, 'upgradeApp', app, release(1))
      clock = publishedAt + after
      expect(await act(OWNER, 'confirmUpgrade', app)).toBe(outcome)
    },
  )

  it('replacing the pending release restarts the delay', async () => {
    const app = await createApp(HOUR)
    await act(OWNER, 'upgradeApp', app, release(1))
    clock += HOUR - 10
    const swappedAt = clock
    await act(OWNER, 'upgradeApp', app, release(2))
    expect(await read('getAppDelay', app)).toEqual([HOUR, BigInt(swappedAt + HOUR)])
    clock += 20
    expect(await act(OWNER, 'confirmUpgrade', app)).toBe('UpgradeNotReady')
  })

  it('restarts the wait of a pending release when its delay is raised', async () => {
    const app = await createApp(HOUR)
    await act(OWNER, 'upgradeApp', app, release(1))
    clock += HOUR
    const raisedAt = clock
    await act(OWNER, 'raiseDelay', app, DAY)
    expect(await read('getAppDelay', app)).toEqual([DAY, BigInt(raisedAt + DAY)])
    clock = raisedAt + DAY - 1
    expect(await act(OWNER, 'confirmUpgrade', app)).toBe('UpgradeNotReady')
    expect(await act(OWNER, 'confirmUpgrade', app)).toBe('ok')
  })

  it('limits the delay to 30 days, and supports the acceptAdmin call of earlier tools', async () => {
    const app = await createApp(30 * DAY)
    expect(await act(OWNER, 'raiseDelay', app, 30 * DAY + 1)).toBe('InvalidDelay')
    expect(await act(OWNER, 'acceptAdmin', app)).toBe('ok')
  })

  it('never gets a release before its delay has passed, whatever is called', async () => {
    const names = [
      'upgradeApp',
      'confirmUpgrade',
      'upgradeApp',
      'confirmUpgrade',
      'confirmUpgrade',
      'raiseDelay',
      'transferApp',
      'acceptApp',
      'stopApp',
      'startApp',
      ...(version === 2
        ? ['cancelUpgrade', 'cancelTransfer', 'upgradeApp', 'confirmUpgrade', 'confirmUpgrade']
        : []),
    ]
    const call = fc.record({
      name: fc.constantFrom(...names),
      byOwner: fc.constantFrom(true, true, true, false),
      hours: fc.integer({ min: 0, max: 4 }),
      pause: fc.constantFrom(0, HOUR - 2, HOUR, 2 * HOUR - 2, 15 * DAY),
    })
    let confirmations = 0
    const property = fc.asyncProperty(
      fc.nat(2),
      fc.array(call, { minLength: 12, maxLength: 12 }),
      async (first, calls) => {
        let [delay, owner, other, current] = [first * HOUR, OWNER, STRANGER, 0]
        const app = await createApp(delay)
        let offeredAt = Number.NaN
        const publishedAt = new Map<unknown, number>()
        for (const [index, { name, byOwner, hours, pause }] of calls.entries()) {
          clock += pause
          const now = clock
          const from = byOwner === (name !== 'acceptApp') ? owner : other
          const argument = {
            upgradeApp: [release(index + 1)],
            raiseDelay: [hours * HOUR],
            transferApp: [other],
          }[name]
          if ((await act(from, name, app, ...(argument ?? []))) !== 'ok') continue
          if (name === 'acceptApp') [owner, other] = [other, owner]
          expect(from).toBe(owner)
          if (name === 'transferApp') offeredAt = now
          if (name === 'cancelTransfer') offeredAt = Number.NaN
          if (name === 'cancelUpgrade') publishedAt.clear()
          if (name === 'acceptApp' && version === 2)
            expect(now - offeredAt).toBeGreaterThanOrEqual(delay)
          if (name === 'upgradeApp') publishedAt.set(index + 1, now)
          if (name === 'raiseDelay') delay = Math.max(delay, hours * HOUR)
          const { release: found } = await readAppDecision(reader, devnet, app, {
            serveStopped: true,
          })
          const id = Number(found.imageDigest.slice(7))
          if (id === current) continue
          expect(now - (publishedAt.get(id) ?? Number.NaN)).toBeGreaterThanOrEqual(delay)
          if (delay > 0) confirmations++
          current = id
        }
      },
    )
    await fc.assert(property, { seed: 33, numRuns: 30 })
    expect(confirmations).toBeGreaterThan(5)
  }, 120_000)
})

describe('an app of version 2', () => {
  useVersion(2)
  const height = async () => Number((await reader.latestBlock()).number)

  it('the owner can cancel an upgrade and a transfer that were started with a stolen key', async () => {
    const app = await createApp(DAY)
    await act(OWNER, 'upgradeApp', app, release(1))
    await act(OWNER, 'transferApp', app, STRANGER)
    clock += DAY - 10
    for (const name of ['cancelUpgrade', 'cancelTransfer']) {
      expect(await act(STRANGER, name, app)).toBe('InvalidPermissions')
      expect(await act(OWNER, name, app)).toBe('ok')
    }
    clock += 20
    expect(await act(OWNER, 'confirmUpgrade', app)).toBe('NoPendingUpgrade')
    expect(await act(STRANGER, 'acceptApp', app)).toBe('InvalidPermissions')
    expect(await act(OWNER, 'cancelUpgrade', app)).toBe('NoPendingUpgrade')
    expect(await act(OWNER, 'cancelTransfer', app)).toBe('NoPendingTransfer')
    expect([await read('getAppDelay', app), await served(app)]).toEqual([[DAY, 0n], 0])
  })

  it.each([
    [HOUR - 1, 'TransferNotReady'],
    [HOUR, 'ok'],
    [HOUR + 14 * DAY, 'ok'],
    [HOUR + 14 * DAY + 1, 'TransferExpired'],
  ])(
    'accepting a transfer %i s after the offer, with a delay of an hour, yields %s',
    async (after, outcome) => {
      for (const name of ['acceptApp', 'acceptAdmin']) {
        const app = await createApp(HOUR)
        const offeredAt = clock
        await act(OWNER, 'transferApp', app, STRANGER)
        clock = offeredAt + after
        expect(await act(STRANGER, name, app)).toBe(outcome)
      }
    },
  )

  it('restarts the wait of a transfer for a raised delay and for another recipient', async () => {
    const app = await createApp(0)
    await act(OWNER, 'transferApp', app, STRANGER)
    for (const [name, argument] of [
      ['raiseDelay', HOUR],
      ['transferApp', OTHER],
    ] as const) {
      clock += DAY
      const at = clock
      await act(OWNER, name, app, argument)
      expect(await read('getAppTransferReadyAt', app)).toBe(BigInt(at + HOUR))
    }
  })

  it('has the hash and the blocks of every release in state', async () => {
    const app = await createApp(HOUR)
    const blocks = [await height()]
    for (const [name, ...args] of [
      ['upgradeApp', release(1)],
      ['cancelUpgrade'],
      ['upgradeApp', release(2)],
      ['confirmUpgrade'],
    ] as const) {
      clock += HOUR
      await act(OWNER, name, app, ...args)
      blocks.push(await height())
    }
    const events = await reader.logs({
      address: devnet.appController,
      topics: [APP_UPGRADED_V15_TOPIC, addressTopic(app)],
      in: { fromBlock: 0n, toBlock: BigInt(await height()) },
    })
    const records = events.map(({ data, blockNumber }, id) => ({
      hash: keccak256(data),
      id: BigInt(id),
      publishedBlock: Number(blockNumber),
      confirmedBlock: [blocks[0], 0, blocks[4]][id],
    }))
    expect(await read('getAppReleaseCount', app)).toBe(3n)
    expect(await Promise.all([0, 1, 2].map((id) => read('getAppRelease', app, id)))).toEqual(
      records,
    )
    expect(await Promise.all(blocks.map((block) => read('getAppReleaseAt', app, block)))).toEqual(
      [0, 1, 1, 2, 2].map((id) => records[id]),
    )
    expect(await read('getAppReleaseAt', app, 0)).toMatchObject({ publishedBlock: 0 })
  })

  it('a previous release is valid only if it became current in the pinned block, and until the next is published', async () => {
    const app = await createApp(HOUR)
    const naming = (id: number, block: number) => {
      const pin = formatPreviousPin({ block: BigInt(block), until: clock + DAY })
      const imageDigest = `sha256:${String(id).padStart(64, '0')}`
      return releaseStruct({ imageDigest, publicEnv: { [PREVIOUS_RELEASE]: pin } })
    }
    const upgrade = async (id: number, block: number) => {
      await act(OWNER, 'upgradeApp', app, naming(id, block))
      clock += HOUR
      await act(OWNER, 'confirmUpgrade', app)
    }
    const previous = async () =>
      (await (await readAppDecision(reader, devnet, app)).previous?.())?.rmsReleaseId
    // Release 1 is confirmed in the block that publishes release 2, which is never confirmed.
    await act(OWNER, 'upgradeApp', app, release(1))
    const published = await height()
    clock += HOUR
    await callNode(anvil.url, 'evm_setNextBlockTimestamp', [clock++])
    await inOneBlock(anvil.url, async () => {
      await broadcast(OWNER, encode('confirmUpgrade', [app]))
      await broadcast(OWNER, encode('upgradeApp', [app, release(2)]))
    })
    const confirmed = await height()
    await upgrade(3, published)
    expect(await previous()).toBeUndefined()
    await upgrade(4, confirmed)
    expect(await previous()).toBe(1n)
    await act(OWNER, 'upgradeApp', app, release(5))
    await act(OWNER, 'cancelUpgrade', app)
    expect([await served(app), await previous()]).toEqual([4, undefined])
  })
})

describe.each([1, 2] as const)('the operator registry of version %i', (version) => {
  useVersion(version)
  const set = (): object => ({ avs: devnet.avs, id: 0 })
  const leaving = (operator: Address): object => ({
    operator,
    avs: devnet.avs,
    operatorSetIds: [0],
  })

  it('admits only listed operators, with a proof of possession, and only by their own call', async () => {
    const [key, join] = registrationCalls(devnet, devKey(3), 'https://kms.example')
    expect(await mine(STRANGER, registrationCalls(devnet, devKey(2), '')[0])).toBe(
      'OperatorNotInAllowlist',
    )
    expect(await act(STRANGER, 'allowOperator', STRANGER)).toBe('OwnableUnauthorizedAccount')
    expect(await mine(OPERATOR, join)).toBe('KeyNotRegistered')
    const foreignProof = await privateKeyToAccount(devKey(4)).signMessage({ message: 'other' })
    expect(await act(OPERATOR, 'registerKey', OPERATOR, set(), OTHER, foreignProof)).toBe(
      'InvalidSignature',
    )
    expect([await mine(REGISTRAR, key), await mine(OPERATOR, key)]).toEqual(['InvalidCaller', 'ok'])
    expect([await mine(REGISTRAR, join), await mine(OPERATOR, join)]).toEqual([
      'InvalidCaller',
      'ok',
    ])
    expect(await act(REGISTRAR, 'updateSocket', OPERATOR, 'https://other.example')).toBe(
      'InvalidCaller',
    )
    expect(await act(OPERATOR, 'updateSocket', OPERATOR, 'x'.repeat(513))).toBe('SocketTooLong')
    expect(await read('getOperatorSocket', OPERATOR)).toBe('https://kms.example')
    expect(await read('getMembers', { avs: devnet.avs, id: 1 })).toEqual([])
  })

  it('keeps a key for ever, and a removed operator out', async () => {
    const [key, join] = registrationCalls(devnet, devKey(4), 'https://kms.example')
    for (const call of [key, join]) await mine(OTHER, call)
    expect(await act(OTHER, 'deregisterFromOperatorSets', leaving(OTHER))).toBe('ok')
    expect([await mine(OTHER, key), await mine(OTHER, join)]).toEqual([
      'OperatorAlreadyRegistered',
      'ok',
    ])
    expect(await act(STRANGER, 'removeOperator', OTHER)).toBe('OwnableUnauthorizedAccount')
    expect(await act(REGISTRAR, 'removeOperator', OTHER)).toBe('ok')
    expect(String(await read('getMembers', set())).toLowerCase()).not.toContain(OTHER)
    expect(await mine(OTHER, join)).toBe('OperatorNotInAllowlist')
  })

  it.runIf(version === 2)('cannot be renounced', async () => {
    expect(await act(REGISTRAR, 'renounceOwnership')).toBe('OwnershipCannotBeRenounced')
    await act(REGISTRAR, 'transferOwnership', pad('0x', { size: 20 }))
    expect(await read('owner')).toBe(REGISTRAR)
  })

  it('gives the set of every past block without its state, in version 2 only', async () => {
    const join = registrationCalls(devnet, devKey(4), 'https://back.example/')[1]
    await act(REGISTRAR, 'allowOperator', OTHER)
    await act(OPERATOR, 'updateSocket', OPERATOR, 'not a URL')
    await mine(OTHER, join)
    await act(OPERATOR, 'deregisterFromOperatorSets', leaving(OPERATOR))
    await mine(OPERATOR, registrationCalls(devnet, devKey(3), 'https://again.example')[1])
    const latest = await reader.latestBlock()
    const pruned: ChainReader = {
      ...reader,
      call: async (call) => {
        if (call.block.hash !== latest.hash) throw unavailable('a call', 1, 0, ['refused'])
        return reader.call(call)
      },
    }
    const sizes = new Set<number>()
    for (let back = 1n; back < (version === 2 ? 30n : 2n); back++) {
      const block = (await reader.blockByNumber(latest.number - back)) ?? latest
      const expected = await readOperatorSet(reader, devnet, block).catch(() => undefined)
      const reading = readOperatorSetAt(pruned, devnet, block)
      if (version === 1) await expect(reading).rejects.toThrow('cannot be read')
      else expect(await reading).toEqual(expected)
      sizes.add(expected?.operators.length ?? 0)
    }
    expect([...sizes].sort()).toEqual(version === 2 ? [0, 1, 2] : [1])
  })

  it.runIf(version === 2)(
    'has 128 members at most',
    async () => {
      let outcome = 'ok'
      for (let index = 1; outcome === 'ok' && index <= 130; index++) {
        const key = pad(numberToHex(index))
        const { address } = privateKeyToAccount(key)
        await callNode(anvil.url, 'anvil_setBalance', [address, numberToHex(10n ** 18n)])
        await act(REGISTRAR, 'allowOperator', address)
        for (const call of registrationCalls(devnet, key, '')) outcome = await mine(address, call)
      }
      expect(outcome).toBe('OperatorSetFull')
      expect(await read('getMembers', set())).toHaveLength(128)
      expect(await read('getMembersAt', 2 ** 40)).toHaveLength(128)
    },
    120_000,
  )
})
