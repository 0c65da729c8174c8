import { groupId, replicaId } from '../../../../../src/base/brand.js';
import { votersOnly, type Membership } from '../../../../../src/engines/raft/membership.js';
import { NO_INTENTS } from '../../../../../src/replica/control/members/intents.js';
import type { GroupState, Situation } from '../../../../../src/replica/control/members/situation.js';

export const ids = (digits: string) => Array.from(digits, (digit) => replicaId(`n${digit}`));
export const members = (voters: string, removed = ''): Membership => ({
  ...votersOnly(ids(voters)),
  removed: ids(removed),
});

export function group(keyspace: string, membership = members('123')): GroupState {
  const engine = keyspace === 'feed' ? 'semisync' : 'raft';
  return {
    group: groupId(keyspace, 0),
    keyspace,
    engine,
    membership,
    index: 1,
    isSettled: true,
    leader: replicaId('n1'),
    writeQuorum: 1,
  };
}

export function situation(cluster: Membership, groups: readonly GroupState[], down = ''): Situation {
  const list = cluster.removed.map((id) => ({ id, state: 'leaving', stage: 'removed' }) as const);
  const none = {
    records: [],
    leaderless: [],
    candidates: [],
    dead: [],
    rebuilding: null,
    tunnelledThrough: () => [],
    isFull: () => false,
    absentMs: () => 0,
  };
  return {
    ...none,
    self: replicaId('n1'),
    intents: { ...NO_INTENTS, list },
    cluster,
    groups,
    isUp: (id) => !ids(down).includes(id),
  };
}
