/**
 * `ReplicaNode.router`, as programs that embed a cluster see it. In the released API a keyspace also has the methods of
 * GroupAdmin; a proxy adds them here, so that the server's own `Keyspace` stays about data. Requests do not pass it.
 */
import { RuntimeKeyspaces } from '../replica/control/catalog/runtime-keyspaces.js';
import type { GroupAdmin, Keyspace, Partitions } from '../replica/router.js';
import { RemotePartition } from '../replica/routing/forwarding/index.js';
import {
  changeMembership,
  leaderlessControlOf,
  membershipsOf,
  statusOf,
  transferLeader,
} from '../replica/routing/keyspace-admin.js';
import { PartitionedKeyspace } from '../replica/routing/partitioned/keyspace.js';
import { RoutedKeyspace } from '../replica/routing/routed-keyspace.js';
import type { SystemControl } from '../replica/system-control.js';
import { NodeRouter } from './node-router.js';
import { GroupRoute } from '../replica/routing/route/group-route.js';

export interface EmbeddedKeyspace extends Omit<Keyspace, 'leaderless'>, GroupAdmin {
  readonly partitions?: (Omit<Partitions, 'groups'> & { readonly groups: readonly EmbeddedKeyspace[] }) | undefined;
}

interface EmbeddedSystem extends SystemControl {
  readonly group: EmbeddedKeyspace;
  create(...args: Parameters<SystemControl['create']>): Promise<EmbeddedKeyspace>;
  split(name: string): Promise<EmbeddedKeyspace>;
  setConflicts(name: string, conflicts: string): Promise<EmbeddedKeyspace>;
  setBound(...args: Parameters<SystemControl['setBound']>): Promise<EmbeddedKeyspace>;
  setMaxBytes(name: string, maxBytes: number): Promise<EmbeddedKeyspace>;
  cancelSplit(name: string): Promise<EmbeddedKeyspace>;
}

export interface EmbeddedRouter extends NodeRouter {
  readonly keyspaces: readonly EmbeddedKeyspace[];
  readonly databases: readonly (EmbeddedKeyspace | undefined)[];
  readonly groups: readonly EmbeddedKeyspace[];
  readonly defaultKeyspace: EmbeddedKeyspace;
  readonly system?: EmbeddedSystem;
  keyspace(name: string): EmbeddedKeyspace | undefined;
}

export function embeddedRouter(router: NodeRouter): EmbeddedRouter {
  return expose(router) as EmbeddedRouter;
}

type Added = Pick<EmbeddedKeyspace, keyof GroupAdmin | 'partitions'>;

const ADDED: { readonly [Name in keyof Added]-?: (keyspace: Keyspace) => unknown } = {
  status: (keyspace) => () => statusOf(keyspace),
  memberships: (keyspace) => () => membershipsOf(keyspace),
  changeMembership: (keyspace) => changeMembership.bind(null, keyspace),
  transferLeader: (keyspace) => transferLeader.bind(null, keyspace),
  copy: ({ admin }) => admin?.copy?.bind(admin),
  log: ({ admin }) => admin?.log,
  sendToAll: (keyspace) => () => keyspace.admin?.sendToAll?.(),
  followerIndexes: ({ admin }) => admin?.followerIndexes?.bind(admin),
  isDurable: ({ admin }) => admin?.isDurable?.bind(admin),
  leaderless: leaderlessControlOf,
  semisync: ({ admin }) => admin?.semisync ?? null,
  partitions: ({ partitions }) => partitions && { ...partitions, groups: expose(partitions.groups) },
};

/** Cache of proxies by target, so that identity comparisons keep working. */
const proxies = new WeakMap<object, object>();

/** The keyspace of a member is its own GroupAdmin, and needs no proxy. */
function lacksAdmin(value: unknown): value is Keyspace {
  return [RoutedKeyspace, PartitionedKeyspace, RemotePartition, GroupRoute].some((type) => value instanceof type);
}

/** Wraps keyspaces, and the objects through which they are reached, in proxies. Other values are returned unchanged. */
function expose(value: unknown): unknown {
  if (Array.isArray(value)) return value.some(lacksAdmin) ? value.map(expose) : value;
  if (value instanceof Promise) return value.then(expose);
  if (!(lacksAdmin(value) || value instanceof NodeRouter || value instanceof RuntimeKeyspaces)) return value;
  const proxy = proxies.get(value) ?? new Proxy(value, HANDLER);
  proxies.set(value, proxy).set(proxy, proxy);
  return proxy;
}

/** Proxy handler that calls methods on the target itself, since private fields cannot be reached through a proxy. */
const HANDLER: ProxyHandler<object> = {
  get: (target, name) => {
    if (lacksAdmin(target) && Object.hasOwn(ADDED, name)) return ADDED[name as keyof Added](target);
    const value: unknown = Reflect.get(target, name);
    if (typeof value !== 'function' || name === 'constructor') return expose(value);
    return (...args: unknown[]) => expose(Reflect.apply(value, target, args));
  },
  set: (target, name, value) => Reflect.set(target, name, value),
};
