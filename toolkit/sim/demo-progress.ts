/** The first chapters of the demonstration, which follow the start of its devnet. @module */
import { bytesToHex } from '../../sdk/bytes.ts'
import { shorten } from '../terminal.ts'
import { DEMO_SECRET, type PublishedApp } from './app.ts'
import type { DevnetProgress } from './devnet.ts'
import type { Genesis } from './genesis.ts'
import type { Story } from './story.ts'

/** Chapters 1 to 3: the parts of a devnet, printed as they start. */
export function showProgress(story: Story, progress: DevnetProgress): void {
  switch (progress.step) {
    case 'chain':
      story.chapter('A chain, the registries and the operators')
      story.facts([['EVM node', `anvil, ${progress.url}, process ${progress.pid}`]])
      return
    case 'contracts': {
      const { appController, keyRegistrar, epochLog } = progress.contracts
      story.facts([
        ['app registry', appController],
        ['operator registry', keyRegistrar],
        ['EpochLog', epochLog],
      ])
      return
    }
    case 'operators':
      story.facts(
        progress.operators.map((operator) => [
          `operator ${operator.index + 1}`,
          operator.address,
          operator.url,
          `process ${operator.program().pid}`,
        ]),
      )
      return
    case 'posted':
      // The posted key may not be the one that counts, so only 'genesis' prints a key.
      return
    case 'genesis':
      showGenesis(story, progress.genesis)
      return
    case 'app':
      showRelease(story, progress.app)
  }
}

function showGenesis(story: Story, genesis: Genesis): void {
  const listShort = (addresses: readonly string[]): string =>
    addresses.map((address) => shorten(address, 6)).join(', ')

  story.chapter('Distributed key generation (DKG): no operator ever holds the master key')
  story.facts([
    [
      'dealers',
      `${genesis.dealers.length} of ${genesis.members.length}: ${listShort(genesis.dealers)}`,
    ],
    ['certified by', `${genesis.signers.length}: ${listShort(genesis.signers)}`],
    [
      'threshold',
      `any ${genesis.threshold} of ${genesis.members.length} operators can serve a pod; fewer learn nothing`,
    ],
    ['master public key', shorten(bytesToHex(genesis.masterPublicKey), 20)],
    [
      'epoch',
      `${genesis.epoch}, active since ${new Date(genesis.activateAt * 1000).toISOString()}`,
    ],
  ])
}

function showRelease(story: Story, app: PublishedApp): void {
  story.chapter('A developer releases an app on chain')
  story.facts([
    ['app id', app.appId],
    ['image', app.imageDigest],
    ...Object.entries(app.prepared.pins).map(([name, value]) => [name, shorten(value, 24)]),
    ['initdata', Object.keys(app.initdata.data).join(', ')],
    ['sealed secret', `${DEMO_SECRET.name}, encrypted to the app, in the release`],
  ])
  story.say(
    story.paint(
      'dim',
      'the Kata agent policy pins image, command and environment; exec, logs and policy changes are denied',
    ),
  )
}
