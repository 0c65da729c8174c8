import { KvorumError } from '../../../base/errors/error.js';
import { LeaderlessKeyspace } from '../../../replica/groups/leaderless/keyspace.js';
import { RaftKeyspace } from '../../../replica/groups/raft/keyspace.js';
import { SemisyncKeyspace } from '../../../replica/groups/semisync/keyspace.js';
import type { Replica } from '../../../replica/loop/replica.js';
import type { Keyspace } from '../../../replica/router.js';
import type { Storage } from '../../../storage/storage.js';
import { ONLY_GROUP } from './group-names.js';
import type { ProcessRunOptions } from './process-run.js';

/**
 * The keyspace of a single group without the router, for saved plans that lack the knob `asServer`. The router refuses some
 * requests that this keyspace holds, for example before the bootstrap, so such a plan would replay differently through it.
 */
export function bareKeyspace(
  { leaderless, machine, runId, self, topology }: ProcessRunOptions,
  replica: Replica,
  storage: Storage,
): Keyspace {
  if (leaderless !== undefined) {
    return new LeaderlessKeyspace({
      name: 'default',
      member: replica.leaderlessMember(ONLY_GROUP),
      limits: topology.limits,
      consistency: leaderless.reads ?? 'one',
      writes: 'one',
      conflicts: leaderless.conflicts === 'merge' ? 'lww' : leaderless.conflicts,
      ordered: [],
      draining: () => false,
      failure: () => replica.failure,
    });
  }
  const replicas = topology.replicas.map(({ id, region }) => ({ id, region, peer: '', http: null, redis: null }));
  if (replica.member(ONLY_GROUP).engine === 'semisync') {
    return new SemisyncKeyspace({
      name: 'default',
      self,
      member: replica.semisyncMember(ONLY_GROUP),
      limits: topology.limits,
      consistency: 'leader',
      replicas,
      draining: () => false,
      failure: () => replica.failure,
    });
  }
  return new RaftKeyspace({
    name: 'default',
    self,
    member: replica.raftMember(ONLY_GROUP),
    limits: topology.limits,
    consistency: 'linearizable',
    replicas,
    scheduler: machine.schedulerOf(runId),
    transferTimeoutMs: 2 * topology.timing.electionTimeoutMs[1],
    notJoined: () =>
      storage.formation?.joining === true ? new KvorumError('not_member', 'The replica waits to be added') : null,
    draining: () => false,
    failure: () => replica.failure,
  });
}
