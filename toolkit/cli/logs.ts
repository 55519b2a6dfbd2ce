/** `logs`: decrypts the output of a pod that was prepared with `--logs-to`. @module */
import { createReadStream } from 'node:fs'
import { setFlagsFromString } from 'node:v8'
import { printable } from '../../sdk/node/printable.ts'
import { type ExitCode, type Io, systemReason, UsageError } from '../io.ts'
import { decodeChunks } from '../logs/input.ts'
import { pipeLogs } from '../logs/pipe.ts'
import type { WalletCheck } from '../release/rollout/wallet.ts'
import { readDeveloperKey, SECRETS_KEY } from '../secrets/keys.ts'

type LogsOptions = { key?: string; release?: string; wallet?: boolean }

export async function decryptLogs(
  io: Io,
  file: string,
  { key: keyPath, release = 'release', wallet = false }: LogsOptions,
): Promise<ExitCode> {
  const key = await readDeveloperKey(io, keyPath)
  if (key === undefined)
    throw new UsageError(
      `${keyPath ?? SECRETS_KEY} does not exist; pass a secrets key or an age identity with --key`,
    )
  if (file === '-' && process.stdin.isTTY)
    throw new UsageError(
      'expected logs on standard input: kubectl logs POD --all-containers --prefix | eigenx-tee logs',
    )
  if (wallet) return printWallet(io, readChunks(file), key.identities, release)
  // The author of a log line must not control the reader's terminal, nor begin a line as our notices do.
  const show = (text: string): string => text.split('\t').map(printable).join('\t')
  // Buffers and OpenSSL objects are freed only when V8 collects its young generation, so that stays small.
  if (io.outLines) setFlagsFromString('--semi-space-growth-factor=1')
  const { decrypted, unreadable, plain } = await pipeLogs(readChunks(file), key.identities, {
    async write(lines) {
      const shown = process.stdout.isTTY
        ? lines.map((line) => show(line).replace(/^(?=\s*eigenx-tee:)/, '(log) '))
        : lines
      if (io.outLines) return io.outLines(shown)
      for (const line of shown) io.out(line)
      return true
    },
    notice: (text) => io.err(show(`eigenx-tee: ${text}`)),
    proof: createWalletNotice(io, release),
  })
  if (unreadable > 0) {
    const total = decrypted + unreadable
    io.err(
      `${unreadable} of ${total} encrypted lines are damaged, or are not encrypted to ${key.recipients.join(' or ')}.`,
    )
    return 1
  }
  if (decrypted > 0) return 0
  const { readEarlierInitdata } = await import('../release/prepare/output.ts')
  const { config } = await readEarlierInitdata(io, release)
  io.err(
    config?.containerGuard?.logsTo?.length
      ? 'The input has no encrypted line. The container may be starting or restarting: try again, with and without --previous.'
      : 'The input has no encrypted line. Was the release prepared with --logs-to?',
  )
  return plain > 0 ? 1 : 0
}

/** Prints nothing of the logs, in which the host could imitate the wallet's line. */
async function printWallet(
  io: Io,
  chunks: AsyncIterable<string>,
  identities: readonly string[],
  folder: string,
): Promise<ExitCode> {
  const { describeWallet, openWalletCheck } = await import('../release/rollout/wallet.ts')
  const { add, result } = await openWalletCheck(io, folder)
  const isVerified = (): boolean => result().kind === 'verified'
  await pipeLogs(chunks, identities, {
    write: async () => !isVerified(),
    notice() {},
    proof: async (hex) => add(hex),
  })
  const print = isVerified() ? io.out : io.err
  print(printable(describeWallet(result())))
  return isVerified() ? 0 : 1
}

function createWalletNotice(io: Io, folder: string): (proof: string) => Promise<void> {
  let check: WalletCheck | undefined
  let printed = ''
  return async (proof) => {
    const { describeWallet, openWalletCheck } = await import('../release/rollout/wallet.ts')
    check ??= await openWalletCheck(io, folder)
    check.add(proof)
    const text = printable(describeWallet(check.result()))
    if (text !== printed) io.err(`eigenx-tee: ${text}`)
    printed = text
  }
}

async function* readChunks(file: string): AsyncGenerator<string> {
  try {
    yield* decodeChunks(file === '-' ? process.stdin : createReadStream(file))
  } catch (cause) {
    const isOfZlib = String(Object(cause).code).startsWith('Z_')
    const reason = isOfZlib ? 'its gzip data is damaged or cut off' : systemReason(cause)
    throw new UsageError(`cannot read ${file === '-' ? 'standard input' : file}: ${reason}`)
  }
}
