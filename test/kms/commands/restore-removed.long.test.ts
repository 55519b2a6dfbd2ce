/** `kms restore` at an operator that the registry's owner has removed. */
import { readdir, rm, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { generateX25519Identity, identityToRecipient } from 'age-encryption'
import { encodeFunctionData } from 'viem'
import { expect, it, onTestFinished, vi } from 'vitest'
import { restore } from '../../../kms/commands/restore-actions.ts'
import { fetchReport } from '../../../kms/commands/status-actions.ts'
import { operatorRegistryAbi } from '../../../sdk/chain/abi/registries.ts'
import { send } from '../../../toolkit/sim/contracts/deploy.ts'
import { startDevnet } from '../../../toolkit/sim/devnet.ts'
import type { Operator } from '../../../toolkit/sim/operators.ts'

it('a restore of a removed operator fails, and says that it will not serve', async () => {
  const identity = await generateX25519Identity()
  const backup = { path: 'backups', recipients: [await identityToRecipient(identity)] }
  const devnet = await startDevnet({ operators: 2, ownContracts: true, config: { backup } })
  onTestFinished(devnet.stop)
  const { address, folder, url, stop } = devnet.operators[0] as Operator
  const hasBackup = async (): Promise<boolean> =>
    (await fetchReport(url)).backup?.state === 'current'
  await vi.waitUntil(hasBackup, { timeout: 60_000, interval: 200 })
  await stop()
  const identityFile = join(folder, 'identity.txt')
  await writeFile(identityFile, identity, { mode: 0o600 })
  const restoreAnew = async (): Promise<string> => {
    for (const name of await readdir(folder))
      if (name.startsWith('store.db')) await rm(join(folder, name), { recursive: true })
    return restore({
      config: join(folder, 'operator.toml'),
      from: join(folder, 'backups'),
      identityFile,
    })
  }
  expect(await restoreAnew()).toContain('is the latest final one')

  const { rpcUrl, deployerKey, avs } = devnet.contracts
  const data = encodeFunctionData({
    abi: operatorRegistryAbi,
    functionName: 'removeOperator',
    args: [address],
  })
  await send(rpcUrl, deployerKey, [{ to: avs, data }])
  await expect(restoreAnew()).rejects.toThrow(
    /WILL NOT SERVE: This operator is not in the operator set/,
  )
}, 240_000)
