import type { ReplicaId } from '../../../base/brand.js';
import { afterSwitch } from '../../../config/conflicts.js';
import { loadTopology } from '../../../config/load.js';
import type { ReplicaConfig, Topology } from '../../../config/topology.js';
import type { MemberInfo } from '../../../engines/raft/membership.js';
import {
  MIXED_KEYSPACE,
  type Knobs,
  type LeaderlessOptions,
  type MixedKeyspace,
  type PlacedKnobs,
  type SemisyncKnobs,
} from './options.js';

const PEER_PORT = 7400;
const HTTP_PORT = 8100;
export const REDIS_PORT = 6379;

export function hostOf(id: ReplicaId): string {
  return `${id}.sim`;
}

function clientAddressesOf(id: ReplicaId): Pick<ReplicaConfig, 'http' | 'redis'> {
  const at = (port: number) => ({ listen: { host: hostOf(id), port }, advertise: { host: hostOf(id), port } });
  return { http: at(HTTP_PORT), redis: at(REDIS_PORT) };
}

/** Cache of parsed topologies, because parsing one takes longer than simulating a second. */
const loaded = new Map<string, Topology>();

function defaultsFor(ids: readonly ReplicaId[], group: GroupOptions, knobs: Knobs): Topology {
  const repairs = knobs.repairs === true;
  const { mixed, placed } = group;
  const text = JSON.stringify({
    cluster: 'sim',
    dataDir: '/sim',
    replicas: ids.map((id, at) => ({
      id,
      peer: `${hostOf(id)}:${PEER_PORT}`,
      ...(placed !== undefined && { region: `r${at % placed.regions}` }),
    })),
    keyspaces:
      mixed === undefined
        ? { default: onlyKeyspace(ids, group, writesAtQuorum(knobs)) }
        : mixedKeyspaces(mixed, repairs),
    repair: { auto: repairs },
    insecureAllowRemote: true,
  });
  const topology = loaded.get(text) ?? loadTopology({ text, workingDir: '/sim' }).topology;
  loaded.set(text, topology);
  return topology;
}

/** Whether leaderless writes must survive the loss of a disk. */
export function writesAtQuorum({ repairs, writesAlone }: Knobs): boolean {
  return repairs === true && writesAlone !== true;
}

/** Ids end in consecutive digits, so this is round-robin, and the same in every topology. */
function rackAmong(racks: number, id: ReplicaId): string {
  return `k${id.charCodeAt(id.length - 1) % racks}`;
}

function onlyKeyspace(
  ids: readonly ReplicaId[],
  { leaderless, placed, semisync }: GroupOptions,
  isAtQuorum: boolean,
): object {
  const engine = leaderless?.engine ?? (semisync === undefined ? 'raft' : 'semisync');
  const writes = isAtQuorum && leaderless !== undefined && { writes: 'quorum' };
  if (placed !== undefined) return { engine, ...placementOf(placed), ...writes };
  return engine === 'semisync' ? { engine, leader: ids[0], writeQuorum: 1 } : { engine, reads: leaderless?.reads };
}

/**
 * The mixed workload's keyspaces. The unused `default` is placed to force a system group, with one copy to save events
 * unless disks are lost or the world is calm. */
function mixedKeyspaces({ isCalm, isCreated, options }: MixedKeyspace, repairs: boolean): object {
  return {
    default: { engine: 'raft', replicationFactor: repairs || isCalm === true ? 3 : 1 },
    ...(!isCreated && { [MIXED_KEYSPACE]: options }),
  };
}

function placementOf({ copies, partitions, perRegion }: PlacedKnobs): Readonly<Record<string, number>> {
  return {
    partitions,
    ...(copies !== undefined && { [perRegion ? 'replicasPerRegion' : 'replicationFactor']: copies }),
  };
}

/** The group's engine and its non-default settings. */
export interface GroupOptions {
  readonly leaderless?: LeaderlessOptions | undefined;
  readonly semisync?: SemisyncKnobs | undefined;
  readonly placed?: PlacedKnobs | undefined;
  readonly mixed?: MixedKeyspace | undefined;
}

/** Builds the topology of a simulated cluster from the product's defaults and the knobs. */
export function makeTopology(ids: readonly ReplicaId[], knobs: Knobs, group: GroupOptions): Topology {
  const { leaderless, semisync } = group;
  const defaults = defaultsFor(ids, group, knobs);
  const topology = withSemisync(leaderless === undefined ? defaults : withLeaderless(defaults, leaderless), semisync);
  const { tickMs, heartbeatMs, electionTimeoutMs, diskStallMs, requestTimeoutMs } = knobs;
  const {
    segmentBytes,
    checkpointBytes,
    retainBytes,
    cacheBytes = topology.storage.cacheBytes,
    leaseReads,
    regions,
  } = knobs;
  const { scrubRateBytes = knobs.repairs === true ? topology.repair.scrubRateBytes : 0 } = knobs;
  return {
    ...topology,
    replicas: topology.replicas.map((replica, at) => ({
      ...replica,
      ...(regions !== undefined && { region: `r${at % regions}` }),
      ...(knobs.racks !== undefined && { rack: rackAmong(knobs.racks, replica.id) }),
      ...(group.mixed?.isCalm === true && clientAddressesOf(replica.id)),
      joining: at > 0 && knobs.founding !== undefined,
    })),
    timing: { ...topology.timing, tickMs, heartbeatMs, electionTimeoutMs, diskStallMs, requestTimeoutMs },
    storage: { ...topology.storage, segmentBytes, checkpointBytes, retainBytes, cacheBytes },
    repair: { ...topology.repair, deadAfterMs: knobs.deadAfterMs ?? 0, scrubRateBytes },
    raft: { leaseReads, thrifty: knobs.thrifty === true },
  };
}

function withLeaderless(topology: Topology, { conflicts, gossipMs, sessionWaitMs }: LeaderlessOptions): Topology {
  return {
    ...topology,
    timing: { ...topology.timing, gossipMs },
    session: { ...topology.session, waitMs: sessionWaitMs },
    keyspaces: topology.keyspaces.map((keyspace) => ('conflicts' in keyspace ? { ...keyspace, conflicts } : keyspace)),
  };
}

/** Switches every leaderless keyspace to `conflicts: merge`. */
export function switchedToMerge(topology: Topology): Topology {
  return { ...topology, keyspaces: topology.keyspaces.map((each) => ('conflicts' in each ? afterSwitch(each) : each)) };
}

function withSemisync(topology: Topology, semisync: SemisyncKnobs | undefined): Topology {
  if (semisync === undefined) return topology;
  const { delayMs = null, sessionWaitMs, ...settings } = semisync;
  return {
    ...topology,
    replicas: topology.replicas.map((replica, at) => (at === 0 ? replica : { ...replica, delayMs })),
    session: { ...topology.session, waitMs: sessionWaitMs },
    keyspaces: topology.keyspaces.map((keyspace) =>
      keyspace.engine === 'semisync' ? { ...keyspace, ...settings } : keyspace,
    ),
  };
}

/** Adds a joining replica to a topology. */
export function withLater(topology: Topology, id: ReplicaId): Topology {
  if (topology.replicas.some((replica) => replica.id === id)) return topology;
  const model = topology.replicas[0] as ReplicaConfig;
  const address = { host: hostOf(id), port: PEER_PORT };
  const replica: ReplicaConfig = {
    ...model,
    ...(model.redis !== null && clientAddressesOf(id)),
    ...(model.rack !== undefined && { rack: rackAmong(new Set(topology.replicas.map(({ rack }) => rack)).size, id) }),
    id,
    joining: true,
    peer: { listen: address, advertise: address },
  };
  return { ...topology, replicas: [...topology.replicas, replica] };
}

/** Changes the peer port of a replica, if the topology lists it. */
export function withPeerPort(topology: Topology, id: ReplicaId, port: number): Topology {
  const address = { host: hostOf(id), port };
  const peer = { listen: address, advertise: address };
  return { ...topology, replicas: topology.replicas.map((each) => (each.id === id ? { ...each, peer } : each)) };
}

/** The description of a replica that is to be added to the group. */
export function infoOf(id: ReplicaId, hasClientPorts: boolean): MemberInfo {
  const [http, redis] = hasClientPorts
    ? [`http://${hostOf(id)}:${HTTP_PORT}`, `${hostOf(id)}:${REDIS_PORT}`]
    : [null, null];
  return { id, folder: null, peer: `${hostOf(id)}:${PEER_PORT}`, http, redis, region: null };
}
