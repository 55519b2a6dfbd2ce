/** What `init` says about each way in which the pod differs from the Compose file. @module */

import { type Notice, note, result, warning } from '../notices.ts'
import { MERGE_FIRST } from './yaml.ts'

const GUIDE = 'docs/how-to/port-an-app.md'
const COMPOSE_GUIDE = 'docs/how-to/compose.md'
const LIST_AS_SECRET = 'list it in the Compose file as "secrets: { NAME: { file: PATH } }"'
export const FILL_FILES =
  'To have placeholders in mounted files filled, write strict = "0.10" in eigenx.release.toml, and repeat "init".'
const RUN_ONCE =
  'To run a job once at the pod’s start, let another service depend on it with "condition: service_completed_successfully".'

export const describeUncopied = (paths: string): Notice =>
  warning(
    `the pod gets a folder of the volume, and none of the local files, for ${paths}. To give the pod the files, add :ro to every mount that overlaps that folder, and repeat "init". If the app must write there, see ${COMPOSE_GUIDE}#data-folders`,
  )

/** Each text gets the list of its cases. They are printed in this order, so warnings come last. */
const DIFFERENCES = {
  open: (ports) =>
    result(`Open ports, behind a load balancer: ${ports}. The host can read plain HTTP there.`),
  closed: () => result('No port is open, because the Compose file publishes none.'),
  udp: (ports) =>
    note(
      `UDP ports get a public load balancer with its own address, because EKS refuses TCP and UDP in one Service: ${ports}.`,
    ),
  loopback: (ports) => note(`ports on a loopback address stay closed: ${ports}.`),
  isolated: (ports) =>
    note(
      `as in Docker, ports stay closed if their service has no network, or only internal ones: ${ports}.`,
    ),
  'any-address': (ports) =>
    note(`the Service listens on its own address, not on the address of ${ports}.`),
  localhost: () =>
    note(
      'services reach each other by name, but connect from localhost. Check that your database asks localhost for a password, and that each server listens on 0.0.0.0 or 127.0.0.1.',
    ),
  networks: (names) =>
    note(
      `the pod has one network, with a way out, so these separate nothing and fix no address: ${names}.`,
    ),
  'lower-case': (names) =>
    note(`some images resolve these host names only in lower case: ${names}.`),
  'shared-settings': (keys) => note(`these apply to every container of the pod: ${keys}.`),
  hostname: (name) =>
    note(
      `every container has the host name ${name}, which resolves to 127.0.0.1. A server with a published port must listen on 0.0.0.0.`,
    ),
  renamed: (names) => note(`Kubernetes needs other names for these containers: ${names}.`),
  volume: (folders) => result(`Kept in one encrypted volume: ${folders}.`),
  nested: (paths) => note(`${paths} lasts as part of the folder around it, without a mount.`),
  'peer-only': (names) =>
    note(
      `this app needs a peer pod (AWS, Azure or Google Cloud), because your own hosts could not mount the volume in ${names}.`,
    ),
  pinned: (paths) => result(`Public, read-only files: ${paths}.`),
  'sealed-file': (paths) => result(`Sealed, read-only files: ${paths}.`),
  sealed: (names) =>
    result(`Sealed from other sources than .env, or under another name: ${names}.`),
  'sealed-whole': (places) =>
    note(
      `sealed as a whole, because a secret in it has characters that could change the text around it: ${places}. Users cannot review that text. If the value is public, write it into the Compose file.`,
    ),
  'placeholder-code': (places) =>
    note(`this names no secret and reads as program code, so it stays as it is: ${places}.`),
  'empty-secret': (places) => note(`empty in .env, and so left out: ${places}.`),
  shell: (names) => note(`the shell reads these from variables, and not as script text: ${names}.`),
  wallet: (names) =>
    result(
      `${names} gets the app’s own wallet. To import another: "eigenx-tee secrets set MNEMONIC FILE".`,
    ),
  order: (names) =>
    result(`Start order: ${names}, then the other services. The host can ignore that order.`),
  exec: (names) =>
    note(
      `allow_exec_probes lets the host run these commands at any time: ${names}. A health check runs only until it first passes.`,
    ),
  'no-health': (names) =>
    note(`nothing waits for the health check of ${names}, so the pod does not run it.`),
  restart: (names) =>
    note(`every service restarts when it exits, so ${names} must keep running. ${RUN_ONCE}`),
  profiles: (names) =>
    note(
      `left out, because COMPOSE_PROFILES in .env names no profile of theirs, or they have no replica: ${names}.`,
    ),
  ignored: (keys) => note(`not applied in a pod: ${keys}.`),
  'time-zone': (names) =>
    note(
      `left out the mount of the host’s time zone in ${names}. For a zone other than the image’s, set the variable TZ.`,
    ),
  build: (steps) => result(`Build and push these images first, for linux/amd64:\n  ${steps}`),
  public: (places) =>
    warning(`these values of .env must be public, and are in pod.yaml: ${places}.`),
  unset: (names) =>
    warning(
      `not in .env, and so empty, as in Compose: ${names}. Your shell’s variables are not read.`,
    ),
  dollar: (lines) =>
    warning(
      `as in Compose, a $NAME without a value is dropped from ${lines}. Put a password that has a $ into single quotes.`,
    ),
  'not-passed': (names) => warning(`not in .env, and so not set, as in Compose: ${names}.`),
  'to-set': (commands) => warning(`these secrets have no value yet. Run:\n  ${commands}`),
  'controls-app': (names) =>
    warning(`left out, because they control the app’s releases or secrets: ${names}.`),
  credential: (places) =>
    warning(
      `these look like credentials, and are public in pod.yaml: ${places}. "deploy" does not disclose them without a flag. Move each to .env, and write \${NAME} in its place in the Compose file.`,
    ),
  'command-credential': (places) =>
    warning(
      `these commands seem to hold credentials, and are public in pod.yaml: ${places}. Move each credential to .env, and let a shell read it: [sh, -c, 'exec PROGRAM "\${NAME}"'].`,
    ),
  'file-credential': (files) =>
    warning(
      `these public files seem to hold credentials: ${files}. Move each credential to .env, and write \${sealed.NAME} in the file; let a script read a variable instead. To seal a whole file, ${LIST_AS_SECRET}.`,
    ),
  'literal-file-credential': (files) =>
    warning(
      `these public files seem to hold credentials: ${files}. To seal a file, ${LIST_AS_SECRET}.`,
    ),
  'maybe-key': (lines) =>
    warning(
      `these lines may be the end of a key, and their text is now a public name: ${lines}. Write each value on one line after NAME=, and an empty value as NAME="".`,
    ),
  'runtime-setting': (names) =>
    warning(
      `${names} can make a runtime load code, so "inspect" fails a release that seals it. If the value is public, write it into the Compose file.`,
    ),
  trimmed: (names) => warning(`the container gets ${names} without the white space at its ends.`),
  'sealed-text': (places) =>
    warning(`${places} begins with "sealed.", so the container gets the secret of that name.`),
  'shared-port': (ports) =>
    warning(
      `the containers share one address, so only one can listen on ${ports}. Configure another port for the others.`,
    ),
  'job-restarts': (names) =>
    warning(
      `by its restart policy, ${names} may end. The pod would then restart it for ever, and never be ready. ${RUN_ONCE} For a service that keeps running, write "restart: always".`,
    ),
  'held-up': (waits) =>
    warning(
      `unlike in Compose, ${waits}. If a health check or job needs a waiting service, the pod never starts: name that service under depends_on.`,
    ),
  'image-health': (names) =>
    warning(
      `a pod ignores an image’s HEALTHCHECK, so nothing waits until ${names} is healthy. Add a startupProbe.`,
    ),
  'own-hosts': (names) =>
    warning(
      `your own hosts can mount the volume in one main container, and in no sidecar, so "deploy" refuses the mounts of ${names}. Make one service an app of its own, or use a peer pod.`,
    ),
  'not-copied': describeUncopied,
  'maybe-file': (paths) =>
    warning(`${paths} does not exist, so it becomes a folder, as in Docker.`),
  'image-volume': (paths) =>
    warning(
      `each restart loses the data in the image’s VOLUME ${paths}. To keep the data, mount a named volume there.`,
    ),
  'image-volume-unfit': (paths) =>
    warning(
      `each restart loses the unmounted data in the image’s VOLUME ${paths}, which has a mount inside or does not suit your hosts. See docs/how-to/compose.md#data-that-compose-keeps`,
    ),
  'hostname-not-strict': (names) =>
    warning(
      `the hostname of ${names} is not applied, so data under that name, such as RabbitMQ’s, is lost with each pod. Write strict = "0.10" in eigenx.release.toml.`,
    ),
  'hostname-unfit': (names) =>
    warning(
      `the hostname of ${names} is not applied, because a pod has one, of letters, digits and hyphens. Imported data under that name is not found.`,
    ),
  'hostname-lost': (names) =>
    warning(
      `the hostname of ${names} is not applied, so data under that name, such as RabbitMQ’s, is lost with each pod. Use one hostname for all services, of letters, digits and hyphens.`,
    ),
  'hostname-changed': (name) =>
    warning(
      `the pod’s host name is no longer ${name}, so a program such as RabbitMQ starts without its data. To undo that, give a service "hostname: ${name}".`,
    ),
  domainname: (names) =>
    warning(
      `the domainname of ${names} is not applied, so data under the full host name is not found. Set the node’s name in the program’s own settings.`,
    ),
  'stop-signal': (names) =>
    warning(
      `the stop_signal of ${names} is not applied, so a stop can lose unsaved data. Send that signal in a pre_stop command, or set the image’s STOPSIGNAL.`,
    ),
  'no-init': (names) =>
    warning(
      `"init: true" is not applied to ${names}. A program that ignores SIGTERM as process 1 is killed, and can lose unsaved data. If so, start it with tini.`,
    ),
  'oom-kill': (names) =>
    warning(
      `oom_kill_disable is not applied to ${names}, so a lack of memory can lose unsaved data. Give the pod enough memory.`,
    ),
  'log-driver': (names) =>
    warning(
      `the logging driver of ${names} is not applied, so the logs are lost with the pod. Collect them in the cluster: docs/how-to/read-logs.md`,
    ),
  external: (names) => warning(`the data of the external volume ${names} is not copied.`),
  replicas: (names) => warning(`${names} runs once, whatever its number of replicas.`),
  platform: (names) => warning(`the pod runs the linux/amd64 image of ${names}.`),
  'host-gateway': (names) => warning(`the pod cannot reach Docker’s host as ${names}.`),
  dstack: (names) =>
    warning(
      `left out the mount of dstack’s socket in ${names}. Replace the app’s calls of it, as the table in ${GUIDE}#from-dstack shows.`,
    ),
  rofl: (names) =>
    warning(
      `left out the mount of ROFL’s socket in ${names}. Replace the app’s calls of it: ${GUIDE}#from-rofl`,
    ),
  override: (file) => warning(`${file} was not read. ${MERGE_FIRST}`),
  'user-data': (parts) =>
    warning(
      `the pod may exceed the user data of AWS. Its largest parts are ${parts}. Move long commands and values into configs or the image.`,
    ),
  'docker-dns': (places) =>
    warning(
      `a pod has no DNS server at 127.0.0.11, Docker’s address in ${places}. In place of each service’s name, write 127.0.0.1 there.`,
    ),
  'sealed-config': (files) =>
    warning(
      `these files under "configs" are sealed, because they look like key files or were sealed before: ${files}. See ${COMPOSE_GUIDE}#change-an-answer`,
    ),
  'placeholder-unset': (places) =>
    warning(
      `"deploy" stops until the app has the secret of ${places}. Correct the name, or give it a value in .env. If that text is program code, put a space after its \${.`,
    ),
  'literal-placeholder': (places) =>
    warning(`the app gets the public text ${places}, and no secret. ${FILL_FILES}`),
  script: (faults) => warning(faults),
  tolerated: (faults) => warning(faults),
  unasked: (files) =>
    warning(
      `init could not ask, so these files become public: ${files}. To seal a file, ${LIST_AS_SECRET}, and repeat "init" before you commit or deploy.`,
    ),
} satisfies Record<string, (cases: string) => Notice>

export type Difference = keyof typeof DIFFERENCES

/** Their cases are commands or sentences, each on a line of its own. */
const AS_LINES: readonly string[] = [
  'build',
  'to-set',
  'script',
  'tolerated',
] satisfies Difference[]

/** Every import repeats these, until their cause is gone. */
export const LASTING: readonly Difference[] = [
  'pinned',
  'override',
  'dollar',
  'not-copied',
  'hostname-not-strict',
  'hostname-lost',
  'image-volume-unfit',
  'placeholder-unset',
  'literal-placeholder',
  'tolerated',
  'unasked',
]

export function describeDifferences(
  found: ReadonlyMap<string, ReadonlySet<string>>,
  kinds: readonly string[] = Object.keys(DIFFERENCES),
): Notice[] {
  return Object.entries(DIFFERENCES).flatMap(([kind, describe]) => {
    const cases = found.get(kind)
    return cases && kinds.includes(kind)
      ? describe([...cases].join(AS_LINES.includes(kind) ? '\n  ' : ', '))
      : []
  })
}
