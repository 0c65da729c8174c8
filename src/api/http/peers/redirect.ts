import { KvorumError } from '../../../base/errors/error.js';
import type { Keyspace, ReplicaInfo } from '../../../replica/router.js';
import { nearestFirst } from '../../slot-ranges.js';
import type { Exchange } from '../exchange.js';
import { baseUrl } from './peer-requests.js';

/**
 * Redirects a client that declined forwarding (`?forward=false` or `X-Kvorum-Forward: false`) to the leader, and
 * returns true if it did. Status 307 keeps the method and body and, unlike 308, is not cached: leaders change.
 */
export function redirectedToLeader(exchange: Exchange, keyspace: Keyspace): boolean {
  if (!forwardingDeclined(exchange)) return false;
  if (sentToHolder(exchange, keyspace)) return true;
  if (!keyspace.can.order) return false;
  const leader = keyspace.leader() ?? leaderOfKey(exchange, keyspace);
  if (leader === null && keyspace.partitions !== undefined) return false; // The partitions have different leaders, so the request is served from here.
  if (leader === null) throw new KvorumError('no_leader');
  if (leader.isSelf) return false;
  const base = baseUrl(leader.http);
  if (base === null) {
    const detail = `The leader is ${leader.id}, which does not serve HTTP`;
    throw new KvorumError('not_leader', detail, { extra: { leader: leader.id } });
  }
  const location = `${base}${exchange.url}`;
  const headers = ['location', location, 'x-kvorum-leader', headerSafe(leader.id)];
  exchange.json(307, { leader: leader.id, location }, headers);
  return true;
}

/** Returns the leader of the partition that holds the path's key, for semisync keyspaces only. */
function leaderOfKey(exchange: Exchange, { can, partitions }: Keyspace): ReturnType<Keyspace['leader']> {
  const key = exchange.parameter('key');
  if (!can.writeQuorum || partitions === undefined || key === undefined) return null;
  return partitions.groups[partitions.of(key)]?.leader() ?? null;
}

/** Redirects the client to a holder if the path's key is in a remote partition. Returns true if it did. */
function sentToHolder(exchange: Exchange, { partitions }: Keyspace): boolean {
  const key = exchange.parameter('key');
  if (partitions === undefined || key === undefined) return false;
  const partition = partitions.of(key);
  const group = partitions.groups[partition];
  if (group === undefined || partitions.isHere(partition)) return false;
  const holder = holderOf(exchange, group);
  if (holder === undefined) return false;
  const location = `${baseUrl(holder.http)}${exchange.url}`;
  exchange.json(307, { replica: holder.id, location }, ['location', location]);
  return true;
}

function holderOf({ router }: Exchange, group: Keyspace): ReplicaInfo | undefined {
  const holders = nearestFirst(router, group).flatMap((id) => router.replicas.find((each) => each.id === id) ?? []);
  const serving = holders.filter(({ http }) => http !== null);
  const connected = new Set(router.links().flatMap((link) => (link.connected ? [link.peer] : [])));
  return serving.find(({ id }) => connected.has(id)) ?? serving[0];
}

/** Returns the request's URL at a replica that holds the partition; null if none is known. */
export function holderLocation(exchange: Exchange, group: Keyspace): string | null {
  const base = baseUrl(holderOf(exchange, group)?.http ?? null);
  return base === null ? null : `${base}${exchange.url}`;
}

export function forwardingDeclined(exchange: Exchange): boolean {
  const wanted = exchange.query.get('forward') ?? exchange.header('x-kvorum-forward');
  if (wanted === undefined || wanted === 'true') return false;
  if (wanted === 'false') return true;
  throw new KvorumError('bad_request', 'forward takes true or false');
}

function headerSafe(id: string): string {
  return id.replace(/[^\x21-\x7e]/g, '?');
}
