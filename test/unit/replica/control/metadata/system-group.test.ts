import { Buffer } from 'node:buffer';
import t from 'tap';
import { groupId, replicaId, type GroupId } from '../../../../../src/base/brand.js';
import { votersOnly } from '../../../../../src/engines/raft/membership.js';
import type { KeyspaceRecord } from '../../../../../src/replica/control/metadata/records.js';
import { SystemGroup, type SystemGroupOptions } from '../../../../../src/replica/control/metadata/system-group.js';
import type { AnyMember } from '../../../../../src/replica/groups/any-member.js';

const SELF = replicaId('n1');
const GROUP = groupId('likes~1', 0);
const DROPPED = groupId('likes~0', 0);

t.test('a start deletes only what the newest records do not list', async (t) => {
  const membership = votersOnly([SELF]);
  const record = { config: { name: 'likes', engine: 'lww', partitions: 1 }, database: 99, membership };
  const source = Buffer.from(JSON.stringify(record as unknown as KeyspaceRecord));
  const item = { source, start: 0, end: source.length, createRevision: 1, modRevision: 1 };
  const system = {
    group: groupId('~system', 0),
    revision: 0,
    caughtUp: false,
    appliedIndex: 1,
    checkpointIndex: 1,
    checkpointNow: () => Promise.resolve(),
    memberships: { committed: { index: 0, membership }, latest: { index: 0, membership } },
    raft: { role: 'follower', leader: null },
    reader: {
      get: () => undefined,
      has: () => false,
      scan: ({ start }: { start: string }) => ({
        items: system.revision > 0 && start.startsWith('keyspace/') ? [['keyspace/likes', item]] : [],
        next: null,
      }),
    },
  };
  const forgotten: GroupId[] = [];
  const members = new Map<GroupId, AnyMember>();
  const group = new SystemGroup({
    declared: { adopted: new Map(), check: () => false, follow: () => 0, isUnrecorded: () => false },
    floors: { follow: () => undefined },
    racks: { follow: () => undefined },
    regionOf: () => null,
    system,
    self: SELF,
    members,
    clock: { monotonicMs: () => 1000, wallMs: () => 0 },
    scheduler: { after: () => undefined, nextTurn: () => undefined },
    create: (created: GroupId) => ({ group: created, engine: 'lww', onMembers: () => undefined }),
    closed: () => undefined,
    connected: () => undefined,
    storage: {
      groups: () => [GROUP, DROPPED],
      forget: (gone: GroupId) => Promise.resolve(void forgotten.push(gone)),
    },
    onFailed: (error: unknown) => void t.fail(String(error)),
    clusterMembership: () => membership,
    isUp: () => true,
    forwarded: () => 0,
    topology: { memory: false, replicas: [], timing: { electionTimeoutMs: [150, 300] } },
  } as unknown as SystemGroupOptions);
  // All that the group has agreed upon is applied between two ticks.
  system.revision = 1;
  system.caughtUp = true;
  group.tick();
  await new Promise((resolve) => setImmediate(resolve));
  t.strictSame([...members.keys()], [GROUP]);
  t.strictSame(forgotten, [DROPPED]);
});
