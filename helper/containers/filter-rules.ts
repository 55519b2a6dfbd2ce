/** The packet filter's rules, which docs/explanation/packet-filter.md explains. Pure. @module */

/** Where the guard looks for nsenter and the programs below. */
export const FILTER_FOLDERS: readonly string[] = ['/usr/sbin', '/usr/bin', '/sbin', '/bin']

/** Protocols are numbers, because a guest may lack /etc/protocols. */
export const IP_VERSIONS = [
  { program: 'iptables-restore', loopback: '127.0.0.0/8', icmp: 1 },
  // A dual-stack socket shows a sender in the IPv4-mapped range as an IPv4 address, such as 127.0.0.1.
  { program: 'ip6tables-restore', loopback: '::1,::ffff:0:0/96', icmp: 58 },
] as const

/**
 * A shell script. conntrack forgets an idle TCP connection after five days, but a half-closed one after
 * a minute, and the rules would then drop the rest of it. A full table still evicts half-closed entries.
 */
export const KEEP_HALF_CLOSED = `cd /proc/sys/net/netfilter
for state in fin_wait close_wait; do echo 432000 > nf_conntrack_tcp_timeout_$state; done`

/**
 * @param ports - As `readOpenPorts` returns them.
 * @param closed - TCP ports that not even the pod's containers may reach.
 * @returns The input of the version's program.
 */
export function formatRules(
  ports: readonly string[],
  { loopback, icmp }: (typeof IP_VERSIONS)[number],
  closed: readonly number[] = [],
): string {
  const open = (end: 'sport' | 'dport'): string[] =>
    ports.map((port) => port.split('/')).map(([number, name]) => `-p ${name} --${end} ${number}`)
  return [
    // Otherwise a packet to an open port would create an entry whose "reply" has any port.
    '*raw',
    ...['-i lo', ...open('dport')].map((match) => `-A PREROUTING ${match} -j CT --notrack`),
    ...['-o lo', ...open('sport')].map((match) => `-A OUTPUT ${match} -j CT --notrack`),
    'COMMIT',
    '*filter',
    ':INPUT DROP',
    ':FORWARD DROP',
    ...closed.map((port) => `-A INPUT -i lo -p tcp --dport ${port} -j DROP`),
    '-A INPUT -i lo -j ACCEPT',
    `-A INPUT -s ${loopback} -j DROP`,
    `-A INPUT -d ${loopback} -j DROP`,
    ...[`-p ${icmp}`, ...open('dport')].map((match) => `-A INPUT ${match} -j ACCEPT`),
    // conntrack takes a SYN for a reply in a simultaneous open.
    '-A INPUT -p tcp --tcp-flags SYN,ACK SYN -j DROP',
    '-A INPUT -m conntrack --ctstate ESTABLISHED --ctdir REPLY -j ACCEPT',
    `-A OUTPUT ! -o lo -d ${loopback} -j DROP`,
    // A connection between containers would leave the pod if the host took its address away.
    // Its segments are NEW, or INVALID if they have FIN or RST.
    '-A OUTPUT -p tcp ! --syn -m conntrack --ctstate NEW,INVALID -j DROP',
    'COMMIT\n',
  ].join('\n')
}
