import { readFileSync } from 'node:fs'
import { toEventSelector, toFunctionSelector, toFunctionSignature } from 'viem'
import { describe, expect, it } from 'vitest'
import {
  APP_CREATED_TOPIC,
  APP_UPGRADED_V14_TOPIC,
  APP_UPGRADED_V15_TOPIC,
  appControllerAbi,
  appControllerV14Abi,
  appUpgradedV14,
  appUpgradedV15,
  permissionsAbi,
  UPGRADE_CONFIRMED_TOPIC,
} from '../../../sdk/chain/abi/app-controller.ts'
import {
  COMPLAINT_POSTED_TOPIC,
  ENTRY_POSTED_TOPIC,
  epochLogAbi,
} from '../../../sdk/chain/abi/epoch-log.ts'
import {
  allocationManagerAbi,
  keyRegistrarAbi,
  registrarAbi,
} from '../../../sdk/chain/abi/operator-set.ts'
import { contracts } from '../../../toolkit/sim/contracts/deploy.ts'

const vectors = new URL('../../vectors/chain/', import.meta.url)
const selectors: Record<string, Record<string, string>> = JSON.parse(
  readFileSync(new URL('selectors.json', vectors), 'utf8'),
)
const deployed = { ...selectors['eigenx-l1'], ...selectors['app-controller-v1_5-write'] }

describe('the ABIs that are read', () => {
  const functions = [
    ...appControllerAbi,
    ...allocationManagerAbi,
    ...keyRegistrarAbi,
    ...registrarAbi,
  ]
  it.each(functions.map((item) => [toFunctionSignature(item), toFunctionSelector(item)]))(
    '%s has the selector of the deployed contracts',
    (signature, selector) => {
      expect(deployed[signature]).toBe(selector)
    },
  )

  it.each(appControllerV14Abi.map((item) => [toFunctionSignature(item), toFunctionSelector(item)]))(
    '%s has the selector of AppController v1.4',
    (signature, selector) => {
      expect(selectors['app-controller-v1_4']?.[signature]).toBe(selector)
    },
  )

  it('name the events by the topics of the deployed contracts', () => {
    expect(toEventSelector(appUpgradedV15)).toBe(APP_UPGRADED_V15_TOPIC)
    expect(toEventSelector(appUpgradedV14)).toBe(APP_UPGRADED_V14_TOPIC)
    const topics = Object.values(deployed)
    const older = Object.values(selectors['app-controller-v1_4'] ?? {})
    expect(topics).toContain(APP_UPGRADED_V15_TOPIC)
    expect(older).toContain(APP_UPGRADED_V14_TOPIC)
    expect(deployed['event AppCreated(address,address,uint32)']).toBe(APP_CREATED_TOPIC)
    expect(deployed['event UpgradeConfirmed(address,uint32)']).toBe(UPGRADE_CONFIRMED_TOPIC)
  })

  it('the EpochLog ABI matches the compiled contract', () => {
    const read = epochLogAbi.flatMap((item) =>
      item.type === 'event' ? [toEventSelector(item)] : [],
    )
    expect(read).toEqual([ENTRY_POSTED_TOPIC, COMPLAINT_POSTED_TOPIC])
    const compiled = contracts.EpochLog.abi.flatMap((item) =>
      item.type === 'function' ? [toFunctionSignature(item)] : [],
    )
    for (const item of epochLogAbi)
      if (item.type === 'function') expect(compiled).toContain(toFunctionSignature(item))
    const events = contracts.EpochLog.abi.flatMap((item) =>
      item.type === 'event' ? [toEventSelector(item)] : [],
    )
    expect(events.sort()).toEqual([COMPLAINT_POSTED_TOPIC, ENTRY_POSTED_TOPIC].sort())
  })
})

describe('the devnet contracts', () => {
  const devnet = [...contracts.AppRegistry.abi, ...contracts.OperatorRegistry.abi].flatMap(
    (item) => (item.type === 'function' ? [toFunctionSelector(item)] : []),
  )
  const read = [
    ...appControllerAbi,
    ...permissionsAbi,
    ...allocationManagerAbi,
    ...keyRegistrarAbi,
    ...registrarAbi,
  ]
  it.each(read.map((item) => [item.name, toFunctionSelector(item)]))(
    'implement %s',
    (_name, selector) => {
      expect(devnet).toContain(selector)
    },
  )

  it('emit the deployed events', () => {
    const topics = contracts.AppRegistry.abi.flatMap((item) =>
      item.type === 'event' ? [toEventSelector(item)] : [],
    )
    for (const topic of topics) expect(Object.values(deployed)).toContain(topic)
  })
})
