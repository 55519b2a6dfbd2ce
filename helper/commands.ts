/**
 * `eigenx-tee helper serve`, `volume`, `guard`, `relay`, `logs`, `expand`, `roots`, `unseal` and `doctor`.
 *
 * Flags select only local paths and ports. The app, the operators and the chain come from the
 * attested initdata. Each command loads its own modules on demand.
 * @module
 */
import { once } from 'node:events'
import { type Command, InvalidArgumentError, Option } from '@commander-js/extra-typings'
import { readEnvironment } from '../sdk/environment.ts'
import { configInvalid, EigenxError } from '../sdk/errors.ts'
import { help, JSON_OPTION } from '../sdk/node/commands.ts'
import { CDH_SOCKET, CDI_FOLDER, GUARD_FOLDER } from './containers/paths.ts'

const INITDATA = ['--initdata <path...>', 'the pod’s initdata; the first file that exists'] as const
const FOLDER = ['--folder <path>', 'the container guard’s folder', GUARD_FOLDER] as const

export function registerHelperCommands(program: Command): void {
  const group = program
    .command('helper')
    .description('run inside a pod: attest, obtain the app key and serve it')

  group
    .command('serve')
    .description('obtain the app key from the operators and serve it on a Unix socket')
    .option('--socket <path>', 'Unix socket to listen on', '/run/eigenx/eigenx.sock')
    .option('--socket-mode <octal>', 'permission bits of the socket (default: 600)', parseMode)
    .option('--port <number>', 'also listen on this loopback port', parsePort)
    .option(
      '--kbs <port>',
      'serve a KBS for the CDH on this loopback port (default: the one in the initdata’s cdh.toml)',
      parsePort,
    )
    .option(
      '--volume-socket <path>',
      'if the pod has a volume, serve its key to "helper volume" on this Unix socket',
    )
    .option(
      '--guard-file <path>',
      'if the pod requires the container guard, wait for this file (default: the guard’s CDI file)',
    )
    .option('--aa-url <url>', 'for the simulator: use this in place of attestation.aa_url')
    .option(...INITDATA)
    .option('--wait-for-initdata', 'wait until the initdata exists (Kata’s agent writes it late)')
    .addOption(
      new Option('--config-sha256 <hex>', 'refuse an eigenx.toml with another SHA-256').env(
        'EIGENX_CONFIG_SHA256',
      ),
    )
    .addHelpText(
      'after',
      help(
        'The app, operator set and chain come from eigenx.toml in the initdata, never from flags: only the initdata is attested.',
        '$ eigenx-tee helper serve',
        `$ curl --unix-socket /run/eigenx/eigenx.sock -H 'eigenx-request: true' -d '{"count":2}' http://pod/GetAddresses`,
      ),
    )
    .action(async ({ socket, kbs, initdata, ...options }) => {
      const { startHelper } = await import('./socket/serve.ts')
      const helper = await startHelper({
        ...options,
        socketPath: socket,
        kbsPort: kbs,
        initdataPaths: initdata,
        // systemd opens this socket in the pod's network namespace.
        portSocket: socketOfSystemd(),
        version: program.version() ?? 'unknown',
        log: writeLog,
      })
      await Promise.race([once(process, 'SIGINT'), once(process, 'SIGTERM')])
      await helper.stop()
    })

  group
    .command('volume')
    .description('open the pod’s encrypted persistent volume, and offer it to its containers')
    .requiredOption('--socket <path>', 'the --volume-socket of "helper serve"')
    .addHelpText(
      'after',
      help(
        'Only for a Kata guest or a podVM, where the unit eigenx-volume.service runs it: it formats a blank disk that nothing uses.',
        '$ eigenx-tee helper volume --socket /run/eigenx/volume.sock',
      ),
    )
    .action(async ({ socket }) => (await import('./volume/run.ts')).runVolume(socket, writeLog))

  group
    .command('guard')
    .description(
      'refuse a container with a value that is still sealed, and choose where its output goes',
    )
    .requiredOption('--pid <number>', 'the process that holds kata-agent’s pipes', parseNumber)
    .requiredOption(
      '--reason-fd <number>',
      'kata-agent’s pipe for the reason of a refusal',
      parseNumber,
    )
    .option(...FOLDER)
    .option('--cdi-folder <path>', 'where kata-agent reads CDI devices', CDI_FOLDER)
    .option(...INITDATA)
    .addHelpText(
      'after',
      help(
        'Only for a Kata guest, which runs it in the bundle of each new container.',
        '$ eigenx-tee helper guard --pid $$ --reason-fd "$CWFD_FD"',
      ),
    )
    .action(async (options) => {
      const output = await (await import('./containers/guard.ts')).runGuard(options)
      if (output === undefined)
        throw new EigenxError('KEY_NOT_READY', 'the container is refused', {})
      process.stdout.write(`${output}\n`)
    })

  group
    .command('relay')
    .description('start a marked container with its secrets, its pinned files and its own image')
    .argument('<command...>', 'runs the genuine "kata-agent init"')
    .option(...FOLDER)
    .option('--socket <path>', 'the Unix socket of "helper serve"', '/run/eigenx/eigenx.sock')
    .option('--cdh-socket <path>', 'the CDH’s Unix socket', CDH_SOCKET)
    .option(...INITDATA)
    .addHelpText(
      'after',
      help(
        'Only for a guest, whose container guard runs it for each process of a pod with guarded start.',
        '$ eigenx-tee helper relay -- /run/eigenx-guard/kata-agent init',
      ),
    )
    .action(async (command, options) => {
      if (readEnvironment('CRFD_FD') === undefined)
        throw configInvalid('CRFD_FD', 'CRFD_FD is not set: only kata-agent runs this command')
      // The host may read standard error, and an error could quote a secret.
      process.on('uncaughtException', () => process.exit(1))
      const { runRelay } = await import('./containers/relay.ts')
      process.exitCode = (await runRelay(command, options).catch(() => false)) ? 0 : 1
    })

  group
    .command('logs')
    .description('encrypt the containers’ output to the recipients of "release prepare --logs-to"')
    .option(...FOLDER)
    .addHelpText(
      'after',
      help(
        'Only for a Kata guest, where the unit eigenx-logs.service runs it. To read logs, use "eigenx-tee logs".',
        '$ eigenx-tee helper logs',
      ),
    )
    .action(async ({ folder }) => {
      const { runLogUnit } = await import('./logs/unit.ts')
      const { readVolumeStatus } = await import('./volume/status.ts')
      await once(runLogUnit(folder, readVolumeStatus, socketOfSystemd()), 'close')
    })

  group
    .command('expand')
    .description('put the agent policy’s rules back into initdata that is in the short form')
    .addHelpText(
      'after',
      help(
        'Only for a podVM, which runs it before it measures the initdata.',
        '$ eigenx-tee helper expand',
      ),
    )
    .action(async () => (await import('./config/expand.ts')).expandInitdataFiles())

  group
    .command('roots')
    .description('print the root certificates with which the CDH verifies registries')
    .addHelpText(
      'after',
      help(
        'Only for a podVM, which runs it before the CDH starts.',
        '$ eigenx-tee helper roots > /run/eigenx-roots.pem',
      ),
    )
    .action(async () => {
      process.stdout.write((await import('./containers/registry-roots.ts')).listRegistryRoots('/'))
    })

  group
    .command('unseal')
    .description('serve one CDH plugin request: JSON on stdin, the value on stdout')
    .option('--cache-dir <path>', 'tmpfs folder for the decrypted environment', '/run/eigenx')
    .option('--no-cache', 'attest for every request')
    .option(...INITDATA)
    .addHelpText(
      'after',
      help(
        'Compatible with the helper of eigenx-kms-go. Request fields that name operators or a chain are ignored.',
        `$ echo '{"app_id":"0x…","key":"DB_PASSWORD"}' | eigenx-tee helper unseal`,
      ),
    )
    .action(async (options) => {
      process.stdout.write(await (await import('./unseal/run.ts')).runUnseal(options))
    })

  group
    .command('doctor')
    .description('diagnose this pod’s initdata, attestation and access to operators')
    .option(...INITDATA)
    .option(...JSON_OPTION)
    .addHelpText(
      'after',
      help(
        'Changes nothing and prints no secret. Exit code 1 if the pod cannot get its key. Whether a warning matters depends on what operators and the release allow.',
        '$ eigenx-tee helper doctor',
      ),
    )
    .action(async (options) => {
      const { text, healthy } = await (await import('./doctor/run.ts')).runDoctor(options)
      process.stdout.write(`${text}\n`)
      if (!healthy)
        throw new EigenxError(
          'KEY_NOT_READY',
          'This pod cannot obtain its key; see the findings.',
          {},
        )
    })
}

/** Writes one JSON object per line to stderr, for journald. */
function writeLog(
  level: string,
  event: string,
  fields: Readonly<Record<string, string | number>> = {},
): void {
  const line = JSON.stringify({ time: new Date().toISOString(), level, event, ...fields })
  process.stderr.write(`${line}\n`)
}

/** sd_listen_fds(3) */
const socketOfSystemd = (): number | undefined =>
  readEnvironment('LISTEN_PID') === String(process.pid) ? 3 : undefined

function parseNumber(text: string): number {
  if (!/^[0-9]{1,9}$/.test(text)) throw new InvalidArgumentError('expected a number')
  return Number(text)
}

function parseMode(text: string): number {
  if (!/^0?[0-7]{3}$/.test(text)) throw new InvalidArgumentError('expected three octal digits')
  return Number.parseInt(text, 8)
}

function parsePort(text: string): number {
  const port = Number(text)
  if (!/^[0-9]{1,5}$/.test(text) || port > 65_535)
    throw new InvalidArgumentError('expected a port number, 0 for a free one')
  return port
}
