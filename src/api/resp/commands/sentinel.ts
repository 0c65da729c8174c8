// SENTINEL: the discovery subcommands of Redis Sentinel, with the fields of redis-sentinel 7.0 in its order.

import type { Keyspace } from '../../../replica/router.js';
import { membershipsOf, statusOf } from '../../../replica/routing/keyspace-admin.js';
import type { Client } from '../client.js';
import type { ReplyWriter } from '../reply-writer.js';
import type { Request } from '../request.js';
import { writesOnlyAtLeader } from '../semisync.js';
import { isOffered, isUp } from '../shards.js';
import { nodeId } from './cluster.js';
import type { LocalCommand } from './command.js';
import type { Instance, Master } from '../sentinel-monitor.js';
import { container, type Subcommand } from './subcommands.js';

type Fields = Readonly<Record<string, string | number>>;

/** A master name with its keyspace and the keyspace's master. */
interface NamedMaster extends Master {
  readonly name: string;
  readonly keyspace: Keyspace;
}

/** An upper bound for keyspace names. Longer arguments are not looked up. */
const NAME_BYTES_MAX = 256;

function keyspaceNamed({ server }: Client, request: Request): Keyspace | undefined {
  if (request.count !== 3 || request.byteLength(2) > NAME_BYTES_MAX) return undefined;
  return server.sentinel.named().get(request.text(2));
}

function describe({ server }: Client, name: string, keyspace: Keyspace): NamedMaster {
  return { ...server.sentinel.masterOf(keyspace), name, keyspace };
}

function writeFields(out: ReplyWriter, fields: Fields): void {
  const entries = Object.entries(fields);
  out.map(entries.length);
  for (const [name, value] of entries) {
    out.text(name);
    out.text(String(value));
  }
}

function writeAll(out: ReplyWriter, all: readonly Fields[]): void {
  out.array(all.length);
  for (const fields of all) writeFields(out, fields);
}

/** The fields of masters, replicas and sentinels alike. The times of pings are 0, because peer links have their own. */
function instanceFields({ server }: Client, name: string, instance: Instance, role: string, isDown: boolean): Fields {
  return {
    name,
    ip: instance.host,
    port: instance.port,
    runid: nodeId(server.router, instance.id),
    flags: isDown ? `s_down,${role},disconnected` : role,
    'link-pending-commands': 0,
    'link-refcount': 1,
    'last-ping-sent': 0,
    'last-ok-ping-reply': 0,
    'last-ping-reply': 0,
    'down-after-milliseconds': server.sentinel.downAfterMs,
  };
}

function roleFields(role: string): Fields {
  return { 'info-refresh': 0, 'role-reported': role, 'role-reported-time': 0 };
}

/**
 * True if the followers act as Redis' slaves do: they report that role, and answer reads without READONLY.
 * Predis sends its reads to any listed slave, and fails unless both hold.
 */
function hasUsableSlaves({ server }: Client, keyspace: Keyspace): boolean {
  return !server.isCluster && writesOnlyAtLeader(keyspace) && keyspace.defaultConsistency === 'follower';
}

/** The members of the keyspace other than its master. Every replica serves a keyspace with partitions. */
function slavesOf(client: Client, { instance, keyspace }: NamedMaster): readonly Instance[] {
  const { isStandalone, sentinel } = client.server;
  if (isStandalone && !hasUsableSlaves(client, keyspace)) return [];
  const { learners, voters } = membershipsOf(keyspace).latest.membership;
  const serves = ({ id }: Instance): boolean =>
    keyspace.partitions !== undefined || voters.includes(id) || learners.includes(id);
  return sentinel.instances().filter((each) => each.id !== instance.id && serves(each));
}

function otherSentinels({ server }: Client): readonly Instance[] {
  return server.sentinel.instances().filter(({ id }) => id !== server.router.self);
}

function masterFields(client: Client, master: NamedMaster): Fields {
  const { engine } = statusOf(master.keyspace);
  const { voters } = membershipsOf(master.keyspace).latest.membership;
  return {
    ...instanceFields(client, master.name, master.instance, 'master', master.downSinceMs !== null),
    ...roleFields('master'),
    'config-epoch': 'term' in engine ? engine.term : 0,
    'num-slaves': slavesOf(client, master).length,
    'num-other-sentinels': otherSentinels(client).length,
    quorum: Math.floor(voters.length / 2) + 1,
    'failover-timeout': client.server.sentinel.downAfterMs,
    'parallel-syncs': 1,
  };
}

function slaveFields(client: Client, master: NamedMaster, slave: Instance): Fields {
  const isDown = !isOffered(client.server.router, slave.id);
  return {
    ...instanceFields(client, `${slave.host}:${slave.port}`, slave, 'slave', isDown),
    ...roleFields('slave'),
    'master-link-down-time': 0,
    'master-link-status': isDown || master.downSinceMs !== null ? 'err' : 'ok',
    'master-host': master.instance.host,
    'master-port': master.instance.port,
    'slave-priority': 100,
    'slave-repl-offset': 0,
    'replica-announced': 1,
  };
}

function sentinelFields(client: Client, sentinel: Instance): Fields {
  const { router } = client.server;
  return {
    ...instanceFields(client, nodeId(router, sentinel.id), sentinel, 'sentinel', !isUp(router, sentinel.id)),
    'last-hello-message': 0,
    'voted-leader': '?',
    'voted-leader-epoch': 0,
  };
}

const FACTS = { flags: ['loading', 'stale'], since: '2.8.4' } as const;

/** A subcommand whose argument is a master name. */
function ofMaster(
  name: string,
  summary: string,
  run: (client: Client, master: NamedMaster, out: ReplyWriter) => void,
  unknown = (out: ReplyWriter): void => out.error('ERR No such master with that name'),
): Subcommand {
  return {
    ...FACTS,
    name: `sentinel|${name}`,
    arity: 3,
    summary,
    help: ['<master-name>', `${summary}.`],
    run: (client, request, out) => {
      const keyspace = keyspaceNamed(client, request);
      if (keyspace === undefined) unknown(out);
      else run(client, describe(client, request.text(2), keyspace), out);
    },
  };
}

/** RedisInsight takes a server that lists masters for a mere sentinel, and dials the master's address, which no tunnel reaches. */
function isDetectingServer({ name, server }: Client): boolean {
  return server.isStandalone && name.startsWith('redisinsight');
}

function allMasters(name: string, summary: string): Subcommand {
  return {
    ...FACTS,
    name: `sentinel|${name}`,
    arity: 2,
    summary,
    help: ['', `${summary}.`],
    run: (client, _request, out) => {
      if (isDetectingServer(client)) return out.error('ERR This replica is a standalone server: add it as a database');
      const masters = [...client.server.sentinel.named()].map((named) => describe(client, ...named));
      const all = masters.map((master) => masterFields(client, master));
      writeAll(out, all);
    },
  };
}

function address(client: Client, { downSinceMs, instance, keyspace }: NamedMaster, out: ReplyWriter): void {
  // Nil makes clients ask the next sentinel.
  if (downSinceMs !== null) return out.nilArray();
  const { host, port } = client.server.sentinel.addressFor(client, keyspace, instance);
  out.array(2);
  out.text(host);
  out.text(port);
}

function state(client: Client, master: NamedMaster, out: ReplyWriter): void {
  // node-redis asks the next sentinel only after an error. It would ask a replica that is cut off for ever.
  if (master.downSinceMs === null) writeFields(out, masterFields(client, master));
  else out.error(`MASTERDOWN This replica knows no leader of ${master.keyspace.name}: ask another one`);
}

function slaves(client: Client, master: NamedMaster, out: ReplyWriter): void {
  const all = slavesOf(client, master).map((slave) => slaveFields(client, master, slave));
  writeAll(out, all);
}

function sentinels(client: Client, _master: NamedMaster, out: ReplyWriter): void {
  const all = otherSentinels(client).map((sentinel) => sentinelFields(client, sentinel));
  writeAll(out, all);
}

function checkQuorum({ server }: Client, master: NamedMaster, out: ReplyWriter): void {
  const usable = `${server.sentinel.instances().filter(({ id }) => isUp(server.router, id)).length} usable Sentinels`;
  if (master.downSinceMs === null) out.simple(`OK ${usable}. Quorum and failover authorization can be reached`);
  else out.error(`NOQUORUM ${usable}. This replica knows no leader of ${master.keyspace.name}`);
}

const DISCOVERY: readonly Subcommand[] = [
  ofMaster('ckquorum', 'Check that the keyspace has a leader with a quorum', checkQuorum),
  ofMaster('get-master-addr-by-name', 'Return the address of a master', address, (out) => out.nilArray()),
  ofMaster('get-primary-addr-by-name', "Valkey's name of GET-MASTER-ADDR-BY-NAME", address, (out) => out.nilArray()),
  ofMaster('master', 'Return the state of a master', state),
  allMasters('masters', 'Return the state of all masters, one for each keyspace'),
  {
    ...FACTS,
    name: 'sentinel|myid',
    arity: 2,
    summary: 'Return the id of this replica',
    help: ['', 'Return the id of this replica.'],
    run: ({ server: { router } }, _request, out) => out.text(nodeId(router, router.self)),
  },
  allMasters('primaries', "Valkey's name of MASTERS"),
  ofMaster('primary', "Valkey's name of MASTER", state),
  ofMaster('replicas', 'Return the replicas of a master', slaves),
  ofMaster('sentinels', 'Return the other sentinels', sentinels),
  ofMaster('slaves', 'The same as REPLICAS', slaves),
];

const FROM_TOPOLOGY = 'every keyspace is monitored, and the topology has its options';
const BY_ENGINE = "the keyspace's engine elects its leader";

/** The subcommands that configure or coordinate sentinels, each with the way in which Kvorum does their work. */
const REFUSALS: Readonly<Record<string, string>> = {
  config: FROM_TOPOLOGY,
  debug: FROM_TOPOLOGY,
  failover: '`kvorum leader transfer` hands over a keyspace',
  flushconfig: FROM_TOPOLOGY,
  'info-cache': 'ask each replica for its INFO',
  'is-master-down-by-addr': BY_ENGINE,
  'is-primary-down-by-addr': BY_ENGINE,
  monitor: FROM_TOPOLOGY,
  'pending-scripts': BY_ENGINE,
  remove: FROM_TOPOLOGY,
  reset: FROM_TOPOLOGY,
  set: FROM_TOPOLOGY,
  'simulate-failure': '`kvorum lab` injects faults',
};

const REFUSED = Object.entries(REFUSALS).map(([name, reason]): Subcommand => ({
  ...FACTS,
  name: `sentinel|${name}`,
  arity: -2,
  flags: ['admin'],
  summary: 'Refused',
  help: ['', `Not offered: ${reason}.`],
  run: (client, _request, out) => {
    client.server.router.countRefused('resp', 'unsupported_operation');
    out.error(`ERR SENTINEL ${name.toUpperCase()} is not offered: ${reason}`);
  },
}));

const ASKING_FOR_MASTER = ['get-master-addr-by-name', 'get-primary-addr-by-name', 'master', 'primary'];

/**
 * Holds a request for a master during an election, because most clients fail a command when no sentinel names one. The
 * first reply also waits until the other replicas know that Sentinel is in use.
 */
function awaitMaster(client: Client, request: Request): Promise<void> | null {
  const { sentinel } = client.server;
  if (request.is(1, 'masters') && isDetectingServer(client)) return null;
  if (sentinel.onRequest()) client.announceSubscriptions();
  if (request.is(1, 'masters') || request.is(1, 'primaries')) return sentinel.elections(client.server.router.keyspaces);
  const asksForMaster = ASKING_FOR_MASTER.some((name) => request.is(1, name));
  const keyspace = asksForMaster ? keyspaceNamed(client, request) : undefined;
  return keyspace === undefined ? null : sentinel.elections([keyspace]);
}

/** SENTINEL is omitted from COMMAND, which describes a data server as redis-server does. */
export const SENTINEL: LocalCommand = container(
  {
    ...FACTS,
    name: 'sentinel',
    arity: -2,
    group: 'server',
    summary: 'A container for Redis Sentinel commands',
    before: awaitMaster,
  },
  [...DISCOVERY, ...REFUSED],
);
