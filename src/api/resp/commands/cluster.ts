import { createHash } from 'node:crypto';
import type { ReplicaId } from '../../../base/brand.js';
import { HASH_SLOTS, hashSlot } from '../../../base/hash-slot.js';
import { string } from '../../../commands/syntax.js';
import type { Router } from '../../../replica/router.js';
import { keyspaceOf, type Client } from '../client.js';
import { redisAddress } from '../redis-address.js';
import type { ReplyWriter } from '../reply-writer.js';
import { isOffered, shardsOf, type Shard } from '../shards.js';
import type { LocalCommand, RespCommand } from './command.js';
import { container, type Subcommand } from './subcommands.js';

/** A replica as a node of Redis Cluster. */
interface Node {
  readonly id: string;
  readonly host: string;
  readonly port: number;
  readonly isSelf: boolean;
  readonly isUp: boolean;
  /** The id of the node's master, or null if it is a master. */
  readonly master: string | null;
}

/** The offset of the Redis cluster bus port. It is only displayed: nothing listens there. */
const BUS_PORT_OFFSET = 10_000;

/** The node id of Redis Cluster: 40 hexadecimal digits. */
export function nodeId({ cluster }: Router, id: ReplicaId): string {
  return createHash('sha1').update(`${cluster}/${id}`).digest('hex');
}

/** The shards of the selected keyspace, each with its master as the first node. */
function describeShards(
  client: Client,
): readonly { readonly ranges: Shard['ranges']; readonly nodes: readonly Node[] }[] {
  const { server } = client;
  const { router } = server;
  return shardsOf(server, keyspaceOf(client)).map(({ master, ranges, slaves }) => ({
    ranges,
    nodes: [master, ...slaves].map((replica) => {
      const { host, port } = redisAddress(router, replica) ?? server;
      return {
        id: nodeId(router, replica),
        host,
        port: Number(port),
        isSelf: replica === router.self,
        isUp: replica === master || isOffered(router, replica),
        master: replica === master ? null : nodeId(router, master),
      };
    }),
  }));
}

/** CLUSTER SLOTS, which omits nodes that are down, as Redis does. */
function slots(client: Client, out: ReplyWriter): void {
  const ranges = describeShards(client)
    .flatMap((shard) =>
      shard.ranges.map(([first, last]) => ({ first, last, up: shard.nodes.filter((node) => node.isUp) })),
    )
    .sort((one, other) => one.first - other.first);
  out.array(ranges.length);
  for (const { first, last, up } of ranges) {
    out.array(2 + up.length);
    out.integer(first);
    out.integer(last);
    for (const { host, id, port } of up) {
      out.array(4);
      out.text(host);
      out.integer(port);
      out.text(id);
      out.map(0);
    }
  }
}

function shards(client: Client, out: ReplyWriter): void {
  const all = describeShards(client);
  out.array(all.length);
  for (const shard of all) {
    out.map(2);
    out.text('slots');
    out.array(2 * shard.ranges.length);
    for (const slot of shard.ranges.flat()) out.integer(slot);
    out.text('nodes');
    out.array(shard.nodes.length);
    for (const node of shard.nodes) {
      const { host, id, master, port } = node;
      const fields = { id, port, ip: host, endpoint: host, role: master === null ? 'master' : 'replica' };
      out.map(7);
      for (const [name, value] of Object.entries({
        ...fields,
        'replication-offset': 0,
        health: node.isUp ? 'online' : 'fail',
      })) {
        out.text(name);
        if (typeof value === 'number') out.integer(value);
        else out.text(value);
      }
    }
  }
}

/** CLUSTER NODES, with one line per replica. */
function nodes(client: Client): string {
  const lines = describeShards(client).flatMap((shard) =>
    shard.nodes.map((node) => {
      const { host, id, isSelf, master, port } = node;
      const flags = `${isSelf ? 'myself,' : ''}${master === null ? 'master' : 'slave'}${node.isUp ? '' : ',fail'}`;
      const ranges = master === null ? shard.ranges : [];
      const held = ranges.map(([first, last]) => ` ${first === last ? first : `${first}-${last}`}`).join('');
      const link = node.isUp ? 'connected' : 'disconnected';
      return `${id} ${host}:${port}@${port + BUS_PORT_OFFSET} ${flags} ${master ?? '-'} 0 0 1 ${link}${held}\n`;
    }),
  );
  return lines.join('');
}

/** CLUSTER INFO. The state is always `ok`, because this replica can forward the requests for any slot. */
function info(client: Client): string {
  const all = describeShards(client);
  const fields = {
    cluster_state: 'ok',
    cluster_slots_assigned: HASH_SLOTS,
    cluster_slots_ok: HASH_SLOTS,
    cluster_slots_pfail: 0,
    cluster_slots_fail: 0,
    cluster_known_nodes: all.flatMap((shard) => shard.nodes).length,
    cluster_size: all.length,
    cluster_current_epoch: 1,
    cluster_my_epoch: 1,
  };
  return Object.entries(fields)
    .map(([name, value]) => `${name}:${value}\r\n`)
    .join('');
}

/** The error of a standalone Redis. Clients that detect their server by CLUSTER compare its text, so it names no option. */
const NO_CLUSTER = 'ERR This instance has cluster support disabled';

function subcommand(
  name: string,
  arity: number,
  since: string,
  summary: string,
  usage: string,
  run: Subcommand['run'],
): Subcommand {
  return {
    name: `cluster|${name}`,
    arity,
    flags: name === 'shards' || name === 'slots' ? ['loading', 'stale'] : ['stale'],
    since,
    summary,
    help: [usage, `${summary}.`],
    run: (client, request, out) => {
      const { isStandalone, redirects } = client.server;
      if (isStandalone && !redirects) out.error(NO_CLUSTER);
      else run(client, request, out);
    },
  };
}

const SUBCOMMANDS: readonly Subcommand[] = [
  subcommand('info', 2, '3.0.0', 'Return information about the cluster', '', (client, _request, out) =>
    out.verbatim(info(client)),
  ),
  {
    ...subcommand('keyslot', 3, '3.0.0', 'Return the hash slot of a key', '<key>', (_client, request, out) =>
      out.integer(hashSlot(request.byteString(2))),
    ),
    arguments: [string('key')],
  },
  subcommand('myid', 2, '3.0.0', 'Return the id of this replica', '', (client, _request, out) =>
    out.text(nodeId(client.server.router, client.server.router.self)),
  ),
  subcommand('nodes', 2, '3.0.0', 'Return the replicas and their hash slots', '', (client, _request, out) =>
    out.verbatim(nodes(client)),
  ),
  subcommand('shards', 2, '7.0.0', 'Return hash slots with their replicas', '', (client, _request, out) =>
    shards(client, out),
  ),
  subcommand('slots', 2, '3.0.0', 'Return hash slots with their replicas', '', (client, _request, out) =>
    slots(client, out),
  ),
];

/** CLUSTER, for clients that route requests by hash slot. */
export const CLUSTER: RespCommand = container(
  {
    name: 'cluster',
    arity: -2,
    flags: [],
    group: 'cluster',
    since: '3.0.0',
    summary: 'A container for Redis Cluster commands',
  },
  SUBCOMMANDS,
);

/** Sent by cluster clients before a request that follows -ASK, which this server never answers. */
export const ASKING: LocalCommand = {
  name: 'asking',
  kind: 'local',
  arity: 1,
  flags: ['fast'],
  keys: [0, 0, 0],
  group: 'cluster',
  categories: { add: ['connection'] },
  isCheap: true,
  since: '3.0.0',
  summary: 'Signals that a cluster client is following an -ASK redirect',
  run: (_client, _request, out) => out.ok(),
};
