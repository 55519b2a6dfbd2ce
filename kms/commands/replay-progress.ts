/** Replays the EpochLog for a command, and reports how far it has come. @module */
import { type FollowedLog, type FollowInput, followLog } from '../../sdk/chain/follow-log.ts'
import { readLogHead } from '../../sdk/chain/log-pages.ts'
import type { ChainReader } from '../../sdk/chain/reader.ts'
import { epochSetId } from '../../sdk/protocol/digest.ts'

const REPORT_MS = 5_000

/** @param report - Called every five seconds, so not at all for a short log or a checkpoint. */
export async function followWithProgress(
  input: FollowInput,
  report: (line: string) => void,
): Promise<FollowedLog> {
  const { reader, domain, operatorSet, memory } = input
  const source = { epochLog: domain.epochLog, set: epochSetId(domain) }
  const { count } = await readLogHead({ reader, source }, operatorSet.block)
  const downloaded = { posts: 0n }
  const logs: ChainReader['logs'] = async (filter) => {
    const found = await reader.logs(filter)
    downloaded.posts += BigInt(found.length)
    return found
  }
  const timer = setInterval(() => {
    // Some pages are downloaded twice.
    const posts = downloaded.posts < count ? downloaded.posts : count
    const epochs = memory.known?.log.nextEpoch ?? 0
    report(
      `Replaying the EpochLog: ${posts} of ${count} posts downloaded, ${epochs} epochs verified.`,
    )
  }, REPORT_MS)
  try {
    return await followLog({ ...input, reader: { ...reader, logs } })
  } finally {
    clearInterval(timer)
  }
}
