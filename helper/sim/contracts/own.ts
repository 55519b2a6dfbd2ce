/** A devnet on the contracts that `network create` deploys. Development account 0 owns them. @module */
import { encodeAbiParameters, encodeFunctionData } from 'viem'
import { privateKeyToAccount } from 'viem/accounts'
import { registrationStatement } from '../../../kms/membership/registration-key.ts'
import { APP_REGISTRY, operatorRegistry } from '../../../kms/network/registries.ts'
import { type Hex, lowerHex, parseHex, toHex } from '../../../sdk/bytes.ts'
import {
  keyRegistrationAbi,
  setRegistrationAbi,
} from '../../../sdk/chain/abi/operator-registration.ts'
import type { Address } from '../../../sdk/chain/types.ts'
import { signStatement } from '../../../sdk/protocol/digest.ts'
import { DEPLOY_GAS, type Devnet, type DevnetCall, devAddress, send, setOf } from './deploy.ts'

/** @returns The devnet with these registries in place of its stand-ins. */
export async function deployOwnContracts(
  devnet: Devnet,
  operators: readonly Address[],
): Promise<Devnet> {
  const registry = operatorRegistry({ owner: devAddress(0), operators, name: 'default' })
  const calls = [APP_REGISTRY, registry].map(({ transaction }) => ({
    ...transaction,
    gas: DEPLOY_GAS,
  }))
  await send(devnet.rpcUrl, devnet.deployerKey, calls)
  const { address: avs } = registry
  return {
    ...devnet,
    avs,
    allocationManager: avs,
    keyRegistrar: avs,
    appController: APP_REGISTRY.address,
  }
}

/** What `kms register` sends for an operator whose account is its signing key. */
export function registrationCalls(
  devnet: Devnet,
  key: Hex,
  socket: string,
): [DevnetCall, DevnetCall] {
  const { avs } = devnet
  const address = lowerHex(privateKeyToAccount(key).address)
  const { statement, keyData } = registrationStatement(devnet, address, { curve: 'ecdsa', address })
  const proof = toHex(signStatement(parseHex(key, 32) ?? new Uint8Array(), statement))
  const data = encodeAbiParameters([{ type: 'string' }], [socket])
  return [
    {
      to: avs,
      data: encodeFunctionData({
        abi: keyRegistrationAbi,
        functionName: 'registerKey',
        args: [address, setOf(devnet), keyData, proof],
      }),
    },
    {
      to: avs,
      data: encodeFunctionData({
        abi: setRegistrationAbi,
        functionName: 'registerForOperatorSets',
        args: [address, { avs, operatorSetIds: [0], data }],
      }),
    },
  ]
}
