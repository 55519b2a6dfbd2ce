/** What the registries of `kms/contracts` have beyond EigenLayer's interfaces. @module */
import { parseAbi } from 'viem'
import { RELEASE_V15 } from './app-controller.ts'

export const appRegistryAbi = parseAbi([
  'function createAppWithDelay(bytes32 salt, Release release, uint32 delay) returns (address)',
  'function confirmUpgrade(address app)',
  'function raiseDelay(address app, uint32 delay)',
  'function transferApp(address app, address next)',
  'function acceptApp(address app)',
  'function getAppDelay(address app) view returns (uint32 delay, uint64 readyAt)',
  'function getAppPendingOwner(address app) view returns (address)',
  ...RELEASE_V15,
])

export const operatorRegistryAbi = parseAbi([
  'constructor(address initialOwner, address[] operators)',
  'function allowOperator(address operator)',
  'function removeOperator(address operator)',
  'function transferOwnership(address newOwner)',
  'function acceptOwnership()',
  'function owner() view returns (address)',
  'function pendingOwner() view returns (address)',
])
