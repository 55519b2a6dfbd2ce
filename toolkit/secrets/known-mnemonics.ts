/** Mnemonics that development tools and specifications publish. Anyone can spend from their wallets. @module */
import type { EigenxConfig } from '../../helper/config/eigenx-toml.ts'
import { fingerprint } from '../chain/release-info.ts'

const repeat = (word: string, count: number, last: string): string =>
  `${`${word} `.repeat(count)}${last}`

export const KNOWN_MNEMONICS: readonly string[] = [
  // Anvil and Hardhat
  repeat('test', 11, 'junk'),
  // Truffle, Ganache, Arbitrum's test node, Substrate, Trezor and Kurtosis
  'candy maple cake sugar pudding cream honey rich smooth crumble sweet treat',
  'myth like bonus scare over problem client lizard pioneer submit female collect',
  'indoor dish desk flag debris potato excuse depart ticket judge file exit',
  'bottom drive obey lake curtain smoke basket hold race lonely fit walk',
  repeat('all', 11, 'all'),
  'giant issue aisle success illegal bike spike question tent bar rely arctic volcano long crawl hungry vocal artwork sniff fantasy very lucky have athlete',
  // The test vectors of BIP-39
  repeat('abandon', 11, 'about'),
  repeat('abandon', 23, 'art'),
  repeat('zoo', 11, 'wrong'),
  repeat('zoo', 23, 'vote'),
  'legal winner thank year wave sausage worth useful legal winner thank yellow',
  'letter advice cage absurd amount doctor acoustic avoid letter advice cage above',
]

/** Of Anvil and Hardhat, and of Ganache and `geth --dev`. */
const DEVNET_CHAIN_IDS: readonly number[] = [31_337, 1337]

export const isDevnet = ({ chain, isTest }: EigenxConfig): boolean =>
  isTest || DEVNET_CHAIN_IDS.includes(chain?.chainId ?? 0)

/** Also true where half of the words are repeats, which no random phrase has. */
export function isKnownMnemonic(text: string): boolean {
  const words = text.trim().split(/\s+/)
  const isRepetitive = words.length >= 12 && new Set(words).size <= words.length / 2
  return isRepetitive || KNOWN_MNEMONICS.includes(words.join(' '))
}

/** @param print - As the summary of sealed secrets has it. */
export const isKnownFingerprint = (print: string | undefined): boolean =>
  KNOWN_MNEMONICS.some((words) => fingerprint(`eigenx-tee/mnemonic/v1 ${words}`) === print)
