import { assertDefined } from '../../../base/assert.js';
import type { Scheduler } from '../../../base/scheduler.js';
import type { Topology } from '../../../config/topology.js';
import type { Replica } from '../../../replica/loop/replica.js';
import type { Keyspace, ReplicaInfo } from '../../../replica/router.js';
import { ReplicaKeyspaces } from '../../../replica/routing/replica-keyspaces.js';
import { BlockedCalls } from '../../../replica/streams/blocking/blocked-calls.js';
import type { Storage } from '../../../storage/storage.js';
import type { Transport } from '../../../transport/transport.js';
import type { ProcessRun, ProcessRunOptions } from './process-run.js';

/** The parts of a running replica that a client protocol uses. */
export interface Served {
  readonly scheduler: Scheduler;
  readonly time: Replica['time'];
  readonly level: Replica['level'];
  readonly blockedCalls: BlockedCalls;
  keyspace(name: string): Keyspace | undefined;
  /** The system group revision that created the keyspace, as known to this replica; null if it has no record. */
  createdAt(name: string): number | null;
}

/** Assembles the keyspaces of a replica that has a system group, as src/host does. */
export function placedKeyspaces(
  { machine, runId, self, topology }: ProcessRunOptions,
  replica: Replica,
  storage: Storage,
  transport: Transport,
): Pick<ProcessRun, 'keyspace' | 'system' | 'served'> {
  let sessions = 0;
  const keyspaces = new ReplicaKeyspaces({
    topology,
    replica,
    storage,
    transport,
    replicas: replicasOf(topology),
    clock: machine.clock,
    scheduler: machine.schedulerOf(runId),
    mintClientId: () => `${self} ${runId} ${++sessions}`,
    draining: () => false,
    full: () => null,
  });
  const keyspace = assertDefined(keyspaces.keyspace(topology.defaultKeyspace), 'the topology has the keyspace');
  const served: Served = {
    scheduler: machine.schedulerOf(runId),
    time: replica.time,
    level: replica.level,
    blockedCalls: new BlockedCalls({ clock: machine.clock, scheduler: machine.schedulerOf(runId) }),
    keyspace: (name) => keyspaces.keyspace(name),
    createdAt: (name) => replica.system?.records.find(({ config }) => config.name === name)?.created ?? null,
  };
  return { keyspace, system: keyspaces.system ?? null, served };
}

export function replicasOf({ replicas }: Topology): readonly ReplicaInfo[] {
  return replicas.map(({ id, region }) => ({ id, region, peer: '', http: null, redis: null }));
}
