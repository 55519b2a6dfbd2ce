/** `release prepare` and `release rehearse`. @module */
import { type Command, InvalidArgumentError, Option } from '@commander-js/extra-typings'
import { help, JSON_OPTION } from '../../../sdk/node/commands.ts'
import type { ExitCode } from '../../io.ts'
import { type Context, VERBOSE_OPTION } from './context.ts'
import { SECRETS_KEY_OPTION } from './secrets.ts'

export const CHANGE_WALLET = [
  '--change-wallet',
  'accept another spelling of app_id, master public key or mnemonic, and so other keys',
] as const

export function addPrepareCommand(release: Command, { io, exit }: Context): void {
  addSourceOptions(release.command('prepare'))
    .description('generate the agent policy, initdata and on-chain pins of a pod')
    .argument(
      '[pod]',
      'Kubernetes manifests or finished initdata; - is standard input (default: pod.yaml)',
    )
    .option(
      '--config <file>',
      'eigenx.toml to put into the initdata (default: ./eigenx.toml, if it exists)',
    )
    .option(
      '--network <file>',
      'pin this network file’s unexpired guests and take its RuntimeClass; updates eigenx.release.toml',
    )
    .option(
      '--out <folder>',
      'write pod.yaml, policy.rego, initdata.toml and release.json there (default without a pod argument: release)',
    )
    .addOption(
      new Option(
        '--check <folder>',
        'write nothing, and fail unless the pod has the initdata of this prepared folder',
      ).conflicts('out'),
    )
    .option(...SECRETS_KEY_OPTION)
    .option(...CHANGE_WALLET)
    .option(...JSON_OPTION)
    .option(...VERBOSE_OPTION)
    .addHelpText(
      'after',
      help(
        'Further pins and public variables come from eigenx.release.toml beside eigenx.toml. Its table [prepare] keeps the options that shape the release, such as volume_create = false; flags override it. Deploy the generated manifest: it carries the initdata annotation. A variable with the value sealed.NAME gets the signed reference of that secret. With a pod argument and without --out, standard output is the manifest alone, with other resources unchanged, so the command works as a Helm post-renderer.',
        '$ eigenx-tee release prepare',
        '$ helm template app ./chart | eigenx-tee release prepare - --out release/',
      ),
    )
    .action(async (pod, options) =>
      exit(await (await import('../release.ts')).prepareReleaseFiles(io, { pod, ...options })),
    )
}

export function addRehearseCommand(release: Command, { io, exit }: Context): void {
  addSourceOptions(release.command('rehearse'))
    .description('boot a simulated pod from the files that go to production, on a local network')
    .argument('<pod>', 'Kubernetes manifests; - is standard input')
    .argument('[command...]', 'after --: run this with the first container’s variables and keys')
    .option('--config <file>', 'the app’s eigenx.toml', 'eigenx.toml')
    .option('--release <folder>', 'the release folder, with its secrets', 'release')
    .option('--network <file>', 'network file of the operators who will serve the app')
    .option('--state <folder>', 'keeps the data of a persistent volume, unencrypted', '.eigenx-sim')
    .option(...SECRETS_KEY_OPTION)
    .option(...CHANGE_WALLET)
    .addHelpText(
      'after',
      help(
        'It reads eigenx.release.toml and takes flags as "release prepare" does. It changes none of your files and sends nothing to your network. It lists every value that it replaces for the local network. Exit code 1 if the pod would get no key; with a command, that command’s exit code.',
        '$ eigenx-tee release rehearse pod.yaml --network network.toml',
        '$ eigenx-tee release rehearse pod.yaml --network network.toml -- node app.js',
      ),
    )
    .action(async (pod, command, options) => {
      const { rehearse } = await import('../../sim/rehearsal/rehearse.ts')
      const sources = { isFromStdin: pod === '-', ...options }
      exit((await rehearse(io, pod, command, sources)) as ExitCode)
    })
}

/** The options that decide what a manifest becomes. */
const addSourceOptions = (command: Command) =>
  command
    .option('--aa <file>', 'aa.toml of the Attestation Agent')
    .option('--cdh <file>', 'cdh.toml of the Confidential Data Hub')
    .option(
      '--image-config <image=file...>',
      'OCI image configuration, as `skopeo inspect --config` prints it',
    )
    .option('--app-container <name>', 'main container of the release (default: the first)')
    .option('--workload <name>', 'workload to use if the file has several')
    .option(
      '--runtime-class <name>',
      'set runtimeClassName, such as kata-qemu-snp-runtime-rs',
      runtimeClass,
    )
    .option('--resolve-tags', 'replace image tags by their digests (default for standard input)')
    .option('--no-resolve-tags', 'refuse an image without a digest (default for a file)')
    .option(
      '--allow-exec-probes',
      'let the host run the manifest’s exec probes and lifecycle hooks, and no other command',
    )
    .option(
      '--allow-image-swap',
      'start a pod with several images on Kata 4.3 and later, where the host can swap these images',
    )
    .option('--allow-logs', 'let the host read the containers’ output')
    .option(
      '--logs-to <recipient>',
      'encrypt the containers’ output to this age recipient (repeatable); implies --require-guard',
      (recipient: string, earlier: string[] | undefined) => [...(earlier ?? []), recipient],
    )
    .option('--strip-comments', 'leave the comments of eigenx.toml out of the initdata')
    .option(
      '--pin-hosts',
      'with --guarded-start: the release decides what localhost and hostAliases mean',
    )
    .option(
      '--guarded-start',
      'start containers only through the guard, which supplies sealed.NAME, pins ConfigMap files and keeps images apart',
    )
    .option(
      '--declared-ports-only',
      'close every port that no container declares and no probe uses; needs guarded start',
    )
    .option(
      '--require-guard',
      'request the key only in a guest that refuses containers whose variables are still sealed',
    )
    .option(
      '--convert-volumes',
      'for a pod with a new claim: set its volumeMode to Block, and move emptyDirs into memory',
    )
    .option(
      '--volume-create <boolean>',
      'whether the guest may format a blank disk as the persistent volume (default: true)',
      trueOrFalse,
    )
    .option(
      '--with-helper <image>',
      'add this helper image (with digest) as a sidecar, for guest images without the helper',
    )

function trueOrFalse(word: string): boolean {
  if (word === 'true' || word === 'false') return word === 'true'
  throw new InvalidArgumentError('Expected true or false.')
}

function runtimeClass(name: string): string {
  if (/^[a-z0-9](?:[-.a-z0-9]{0,251}[a-z0-9])?$/.test(name)) return name
  throw new InvalidArgumentError('Expected a name that `kubectl get runtimeclass` lists.')
}
