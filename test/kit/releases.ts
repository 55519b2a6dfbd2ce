/** What earlier releases wrote (`test/tools/releases/record.ts`), in a temporary folder. @module */
import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { openStore } from '../../kms/custody/open-store.ts'
import type { Store } from '../../kms/store/store.ts'
import type { Address } from '../../sdk/chain/types.ts'
import type { Domain, LogEntry } from '../../sdk/protocol/types.ts'
import type { Devnet } from '../../toolkit/sim/contracts/deploy.ts'
import type { OperatorSetup } from '../../toolkit/sim/operators.ts'
import { deserialize, unpack } from '../tools/releases/archive.ts'

export const RELEASES = [
  '6951a60',
  '30861f9',
  'e124e422',
  '445e1523',
  '0f117196',
  '2531a494',
  '7872362b',
  '3c7061ca',
  'b286ed7d',
  '4196458b',
  'e65680c7',
  '6726618d',
] as const
export type Release = (typeof RELEASES)[number]

type Keys = Record<'mnemonic' | 'storageKey' | 'ed25519', string>

export type Fixture = {
  folder: string
  /** As the release's own pod got them. Keys are hex. */
  expected: Keys & {
    masterPublicKey: string
    appId: string
    /** Of the app in the folder `rotated`, which has key generation 1. */
    rotated?: Keys
    /** The mnemonic of the simulator's pod. */
    simulator?: string
  }
  contracts: Devnet
  domain: Domain
  operators: readonly OperatorSetup[]
  entries: readonly LogEntry[]
  path(name: string): string
  read(name: string): Buffer
  /** @param number - 1 to 4. */
  owner(number: number): { operator: Address; domain: Domain }
  /** Opens an operator's store as its commands do, and closes it after `work`. */
  withStore<T>(number: number, work: (store: Store) => Promise<T>, domain?: Domain): Promise<T>
  /** Unpacks a state folder of `sim`. @returns Its path. */
  simulatorState(): string
  remove(): void
}

/** @param withChain - Also unpacks the EVM state, which is large. */
export function openFixture(release: Release, withChain = false): Fixture {
  const source = (name: string): Buffer =>
    readFileSync(new URL(`../fixtures/releases/${release}/${name}`, import.meta.url))
  const folder = mkdtempSync(join(tmpdir(), 'eigenx-fixture-'))
  unpack(source('files.json.br'), folder)
  if (withChain) unpack(source('chain.json.br'), folder)
  const path = (name: string): string => join(folder, name)
  const read = (name: string): Buffer => readFileSync(path(name))
  const { contracts, operators } = JSON.parse(read('devnet.json').toString())
  const { chainId, epochLog, avs, operatorSetId } = contracts
  const domain: Domain = { chainId, epochLog, avs, operatorSetId }
  const owner: Fixture['owner'] = (number) => ({ operator: operators[number - 1].address, domain })
  return {
    ...{ folder, contracts, domain, operators, path, read, owner },
    expected: JSON.parse(source('expected.json').toString()),
    entries: deserialize(read('log-entries.json').toString()),
    withStore: async (number, work, of = domain) => {
      const own = path(`operator-${number}`)
      const config = { store: { path: `${own}/store.db`, keyFile: `${own}/store-key.hex` } }
      const { store } = await openStore(config, { ...owner(number), domain: of })
      return work(store).finally(() => store.close())
    },
    simulatorState: () => {
      unpack(source('sim.json.br'), path('sim'))
      return path('sim')
    },
    remove: () => rmSync(folder, { recursive: true, force: true }),
  }
}
