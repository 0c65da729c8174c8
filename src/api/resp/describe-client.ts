import { performance } from '../../base/timers.js';
import { trackerOf, type Client } from './client.js';

/** The flags of CLIENT LIST: one letter per property, or N for none. */
function flagsOf(client: Client): string {
  const tracker = trackerOf(client);
  const flags = [
    client.monitoring ? 'O' : '',
    client.subscriber.active ? 'P' : '',
    client.transaction === null ? '' : 'x',
    client.closing ? 'c' : '',
    client.blocked ? 'b' : '',
    tracker?.options ? 't' : '',
    tracker?.isRedirectBroken === true ? 'R' : '',
    tracker?.options?.mode === 'bcast' ? 'B' : '',
    client.readOnly ? 'r' : '',
    client.noEvict ? 'e' : '',
    client.noTouch ? 'T' : '',
  ].join('');
  return flags === '' ? 'N' : flags;
}

/**
 * One line of CLIENT LIST, with the fields of Redis 7.4 in their order, and the totals of Redis 8.
 * The memory of arguments and transactions is not reported.
 */
export function describeClient(client: Client): string {
  const nowMs = performance.now();
  const { fd, query, queryFree, received, reply, replyBuffer, sent, socket } = client.buffers();
  const fields = [
    ['id', client.id],
    ['addr', client.address],
    ['laddr', client.localAddress],
    ['fd', fd],
    ['name', client.name],
    ['age', Math.floor((nowMs - client.connectedAtMs) / 1000)],
    ['idle', Math.floor((nowMs - client.lastActiveMs) / 1000)],
    ['flags', flagsOf(client)],
    ['db', client.database],
    ['sub', client.subscriber.count('channel')],
    ['psub', client.subscriber.count('pattern')],
    ['ssub', client.subscriber.count('shard')],
    ['multi', client.transaction?.queued.length ?? -1],
    ['watch', client.watches.size],
    ['qbuf', query],
    ['qbuf-free', queryFree],
    ['argv-mem', 0],
    ['multi-mem', 0],
    ['rbs', replyBuffer],
    ['rbp', replyBuffer],
    ['obl', reply],
    ['oll', socket > 0 ? 1 : 0],
    ['omem', socket],
    ['tot-mem', query + queryFree + replyBuffer + socket],
    ['events', socket > 0 ? 'rw' : 'r'],
    ['cmd', client.lastCommand],
    ['user', client.principal.user ?? 'default'],
    ['redir', trackerOf(client)?.redirectId ?? -1],
    ['resp', client.version],
    ['lib-name', client.libName],
    ['lib-ver', client.libVersion],
    ['tot-net-in', received],
    ['tot-net-out', sent],
    ['tot-cmds', client.commandsProcessed],
  ];
  return fields.map(([name, value]) => `${name}=${value}`).join(' ');
}
