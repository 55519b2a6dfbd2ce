/** Records the formats that came with the signed secrets file, for `record.ts`. @module */
import { mkdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { serialize } from './archive.ts'
import { IMAGE_CONFIG, type Recording } from './record-network.ts'

/** Imports a file of the release's checkout, whose types are unknown here. */
// biome-ignore lint/suspicious/noExplicitAny: the modules belong to another version
type Load = (path: string) => Promise<any>

/** The release folder of a guarded pod with encrypted logs, and two lines of such a log. */
export async function recordEncryptedLogs(
  { devnet, write, cli }: Recording,
  load: Load,
  recipient: string,
): Promise<void> {
  mkdirSync(join(devnet.folder, 'guarded'))
  for (const name of ['eigenx.toml', 'image.json'])
    write(`guarded/${name}`, readFileSync(join(devnet.folder, name)))
  const pod = readFileSync(join(devnet.folder, 'rotated/pod.yaml'), 'utf8')
  write('guarded/pod.yaml', pod.replace(/runtimeClassName: .*/, 'runtimeClassName: kata-qemu-snp'))
  await cli('secrets set TOKEN ../plaintext', 'guarded')
  const options = `--require-guard --logs-to ${recipient} ${IMAGE_CONFIG}`
  await cli(`release prepare pod.yaml --config eigenx.toml --out release ${options}`, 'guarded')

  const { encryptLine } = await load('helper/logs/line.ts')
  const recipients = [(await load('helper/logs/age.ts')).readRecipient(recipient)]
  const line = (offset: number, text: string): string =>
    encryptLine({ stream: '0123456789abcdef', offset, bytes: Buffer.from(text) }, recipients)
  write('guarded/container.log', line(0, 'first line\nsec') + line(14, 'ond line\n'))
}

/** The files of `network create --team`, for a network whose operators never start. */
export async function recordTeam({ devnet, cli }: Recording, recipient: string): Promise<void> {
  mkdirSync(join(devnet.folder, 'founders'))
  const chain = `--rpc-url ${devnet.chain.url} --key-file ../owner.key`
  const team = `--team https://kms-{n}.example --fund 0.05 --backup-to ${recipient}`
  await cli(`network create ${chain} --name team --measurements ../guest.txt ${team}`, 'founders')
}

/** EpochLog events: a first output, a forged successor, and the post that repudiates the forgery. */
export async function recordRepudiation({ write }: Recording, load: Load): Promise<void> {
  const kit = await load('test/sdk/protocol/kit.ts')
  const { applyEvent, EMPTY_LOG } = await load('sdk/protocol/log.ts')
  const { encodeRepudiation, voteContext } = await load('sdk/protocol/repudiation.ts')
  const { proveConstant } = await load('sdk/protocol/dealing.ts')
  const domain = kit.DOMAIN
  const group = (await load('sdk/crypto/group.ts')).groupOf(domain)
  const shares = [100n, 101n, 102n, 103n]
  const first = { ...kit.GENESIS, publicShares: shares.map((share) => group.publicShareOf(share)) }
  const configBlock = { number: 20n, hash: kit.hashOf('block 20'), timestamp: 1_020 }
  const shrunk = { ...configBlock, operators: kit.INFOS.slice(0, 1) }
  const sets = [...kit.SETS, [configBlock.hash, shrunk]]
  const forged = kit.successorOf(first, {
    configBlock,
    threshold: 1,
    members: first.members.slice(0, 1),
    publicShares: [first.mpk],
  })
  const posts = [first, forged].map((output, index) => {
    const body = kit.certify(output, kit.OPERATORS.slice(0, output.threshold))
    const entry = kit.entryOf(output, 1_050 + 950 * index, { body })
    return { at: entry, entry }
  })
  const log = posts.reduce(
    (state, post) => applyEvent(domain, state, post, new Map(sets)),
    EMPTY_LOG,
  )
  const [previous, successor] = log.winners
  const votes = [1, 2, 3].map((index) => {
    const claim = { operator: kit.OPERATORS[index].address, expiresAt: 2_500 }
    const context = voteContext(domain, { previous, successor }, claim)
    return { ...claim, proof: proveConstant(group, shares[index], context, 7n) }
  })
  const body = encodeRepudiation({ output: successor.hash, votes })
  const complaint = kit.entryOf(forged, 2_500, { body })
  const events = [...posts, { at: complaint, complaint }]
  write('repudiation.json', serialize({ domain, sets, events }))
}
