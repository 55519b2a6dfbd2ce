/** An app and its database for the boot tests of the packet filter, as shell commands. Both listen on 0.0.0.0. @module */

export const [APP_PORT, DATABASE_PORT] = [3000, 5432]

/** The app responds with what it reads from the database. */
export const START_SERVICES = `\
socat -U TCP4-LISTEN:${DATABASE_PORT},fork 'SYSTEM:echo row' >/dev/null 2>&1 &
socat -U TCP4-LISTEN:${APP_PORT},fork TCP4:localhost:${DATABASE_PORT} >/dev/null 2>&1 &
until socat -u TCP4:127.0.0.1:${APP_PORT} - 2>/dev/null | grep -q row; do sleep 0.2; done`

/**
 * Connects to both ports from outside the pod, and to the database again without the filter.
 * @param enterPod - Precedes a command that runs in the pod's network namespace.
 */
export const visitServices = (address: string, enterPod = ''): string => `\
visit() { timeout $2 socat -u TCP4:${address}:$1 - 2>/dev/null | grep . || echo closed; }
app=$(visit ${APP_PORT} 120) database=$(visit ${DATABASE_PORT} 3)
printf '*filter\\n:INPUT ACCEPT\\nCOMMIT\\n' | ${enterPod} iptables-restore
echo "app $app, database $database, control $(visit ${DATABASE_PORT} 120)"`

export const ONLY_THE_APP = 'app row, database closed, control row'
