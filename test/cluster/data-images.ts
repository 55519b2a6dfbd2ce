/** The images of docs/how-to/manage-an-apps-data.md, from the programs of `.ci/install-admin-tools`. @module */
import { readdirSync, readFileSync } from 'node:fs'
import { basename } from 'node:path'
import { rootCertificates } from 'node:tls'
import {
  type Files,
  makeLayer,
  nodeImage,
  readFolder,
  readLibraries,
  shellImage,
  WAIT,
} from './images.ts'
import type { Image } from './registry.ts'

export const ADMIN_TOOLS = '/opt/eigenx-tee/admin-tools'
const PGDATA = '/var/lib/postgresql/data'
const PASSWD = `root:*:0:0::/:/bin/sh
sshd:*:100:65534::/run/sshd:/bin/false
postgres:*:999:999::/:/bin/sh
`
/** Like the official image's, it starts as root, and trusts 127.0.0.1. */
const POSTGRES = `#!/bin/sh -e
chown postgres ${PGDATA} && busybox chmod 700 ${PGDATA}
as='setpriv --reuid 999 --regid 999 --clear-groups'
test -e ${PGDATA}/PG_VERSION || /usr/bin/$as initdb --no-sync ${PGDATA}
exec /usr/bin/$as postgres -D ${PGDATA} -k '' -h 0.0.0.0 -c jit=off
`
const APP = `#!/bin/sh -e
if [ "$1" = reset-password ]; then exec psql -U postgres -c "update users set password = '$3' where name = '$2'"; fi
psql -U postgres -c 'create table if not exists users (id serial primary key, name text, password text)'
${WAIT}
`

/** Programs of this machine with their libraries. Those of `ADMIN_TOOLS` get the paths of their package. */
function readPrograms(paths: readonly string[]): Files {
  const programs = paths.map((path) => [path.replace(ADMIN_TOOLS, ''), readFileSync(path)])
  return { ...readLibraries(paths), ...Object.fromEntries(programs) }
}

/** @param sshd - The script of the page's `ENTRYPOINT`. @returns The images by name. */
export async function makeImages(sshd: string): Promise<Record<string, Image>> {
  const [version] = readdirSync(`${ADMIN_TOOLS}/usr/lib/postgresql`)
  const [lib, share] = [`/usr/lib/postgresql/${version}`, `/usr/share/postgresql/${version}`]
  const postgres = (...names: string[]): Files => {
    const paths = names.map((name) => `${lib}/bin/${name}`)
    return {
      ...readPrograms(paths.map((path) => ADMIN_TOOLS + path)),
      ...Object.fromEntries(paths.map((link) => [`/usr/bin/${basename(link)}`, { link }])),
    }
  }
  const clients = await makeLayer({
    ...postgres('psql', 'pg_dump', 'pg_restore', 'pg_isready'),
    ...readPrograms(['/usr/bin/tar', '/usr/bin/dash', '/usr/bin/sleep']),
  })
  const image = async (config: Image['config'], files: Files): Promise<Image> => {
    const shell = { '/bin/sh': { link: '/usr/bin/dash' }, '/etc/passwd': PASSWD }
    const own = await shellImage(config, { ...shell, ...files })
    return { ...own, layers: [clients, ...own.layers] }
  }
  const modules = ['plpgsql', 'dict_snowball'].map((name) => `${ADMIN_TOOLS}${lib}/lib/${name}.so`)
  const server = { Volumes: { [PGDATA]: {} }, ExposedPorts: { '5432/tcp': {} } }
  return {
    'my-app': await image({ Cmd: ['my-app'] }, { '/usr/bin/my-app': APP }),
    postgres: await image(
      { ...server, Cmd: ['/start'], StopSignal: 'SIGINT' },
      {
        ...postgres('postgres', 'initdb'),
        ...readPrograms(['/usr/bin/setpriv', ...modules]),
        ...readFolder(ADMIN_TOOLS + share, share),
        '/usr/share/zoneinfo/.keep': '',
        '/start': POSTGRES,
      },
    ),
    admin: await image(
      { Entrypoint: ['/bin/sh', '-c', sshd] },
      { ...readPrograms([`${ADMIN_TOOLS}/usr/sbin/sshd`]), '/run/sshd/.keep': '' },
    ),
    foundry: await image(
      {},
      {
        ...readPrograms([`${ADMIN_TOOLS}/usr/bin/cast`]),
        '/etc/ssl/certs/ca-certificates.crt': rootCertificates.join('\n'),
      },
    ),
    node: await nodeImage({}, readPrograms(['/usr/bin/flock', '/usr/bin/fallocate'])),
  }
}
