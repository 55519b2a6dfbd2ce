import { decodeFunctionData, encodeFunctionResult } from 'viem'
import { expect, test } from 'vitest'
import { appControllerAbi, permissionsAbi } from '../../../sdk/chain/abi/app-controller.ts'
import type { ChainReader } from '../../../sdk/chain/reader.ts'
import { readUpgraders } from '../../../toolkit/inspect/admins.ts'
import { controlRow } from '../../../toolkit/inspect/chain-rows.ts'
import { appOf, envOf, initdataOf } from './kit.ts'

const address = (byte: string) => `0x${byte.repeat(20)}` as const
const [app, appController, admin, appointee] = ['ab', 'cc', '11', '22'].map(address)
const abi = [...appControllerAbi, ...permissionsAbi]

test('Control shows the admins and appointees of an EigenCompute app, not only its creator', async () => {
  const call: ChainReader['call'] = async ({ data }) => {
    const { functionName, args } = decodeFunctionData({ abi, data })
    const isOfApp = String(args).toLowerCase().startsWith(`${app},${appController}`)
    const result = Object({
      getAppCreator: address('33'),
      getAppStatus: 1,
      getAppLatestReleaseBlockNumber: 1,
      permissionController: address('dd'),
      getAdmins: [admin],
      getAppointees: isOfApp ? [appointee] : [],
    })[functionName]
    return { kind: 'value', value: encodeFunctionResult({ abi, functionName, result } as never) }
  }
  const block = { number: 1n, hash: '0x01', timestamp: 1 } as const
  const admins = await readUpgraders(Object({ reader: { call }, appController, app }), block)
  const { details } = controlRow({ ...appOf([envOf(initdataOf(1))]), admins }, undefined)
  expect(details.filter(([label]) => label === 'admin')).toEqual([
    ['admin', admin],
    ['admin', appointee],
  ])
})
