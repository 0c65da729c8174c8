import { setImmediate } from 'node:timers/promises';
import t, { type Test } from 'tap';
import { groupId, replicaId, type GroupId } from '../../../../../src/base/brand.js';
import { votersOnly } from '../../../../../src/engines/raft/membership.js';
import type { KeyspaceRecord } from '../../../../../src/replica/control/metadata/records.js';
import { splitDone } from '../../../../../src/replica/control/splits/split.js';
import { SystemGroup, type SystemGroupOptions } from '../../../../../src/replica/control/metadata/system-group.js';

const membership = votersOnly(['n1', 'n2'].map(replicaId));
const config = { name: 'likes', engine: 'lww', partitions: 1 };
const HELD = { config, database: 99, membership, splitting: { isHeld: true } } as unknown as KeyspaceRecord;

/** The system group of n1, during the write hold of a split. Each copy into the children lasts until the test ends it. */
function holding(t: Test) {
  const items = new Map<string, object>();
  const copies: (() => void)[] = [];
  const opened: GroupId[] = [];
  const system = {
    group: groupId('~system', 0),
    revision: 0,
    checkpointNow: () => Promise.resolve(),
    memberships: { committed: { index: 0, membership }, latest: { index: 0, membership } },
    raft: { role: 'follower', leader: null },
    reader: {
      get: () => undefined,
      has: () => false,
      scan: ({ start }: { start: string }) => ({
        items: [...items].filter(([key]) => key.startsWith(start)),
        next: null,
      }),
    },
  };
  const withCheckpoint = () => new Promise<void>((resolve) => copies.push(resolve));
  const closing = {
    cancelMaintenance: () => undefined,
    stop: () => undefined,
    close: () => new Promise(() => undefined),
  };
  const group = new SystemGroup({
    declared: { adopted: new Map(), check: () => false, follow: () => 0, isUnrecorded: () => false },
    floors: { follow: () => undefined },
    racks: { follow: () => undefined },
    regionOf: () => null,
    system,
    self: 'n1',
    members: new Map(),
    clock: { monotonicMs: () => 1000, wallMs: () => 0 },
    scheduler: { after: () => undefined },
    create: (created: GroupId) => {
      opened.push(created);
      return { group: created, engine: 'lww', writes: { pendingWrites: 0 }, withCheckpoint, ...closing };
    },
    closed: () => undefined,
    connected: () => undefined,
    storage: { groups: () => [], checkpoint: () => ({ mark: null }) },
    logger: { warn: () => undefined },
    onFailed: (error: unknown) => void t.fail(String(error)),
    clusterMembership: () => membership,
    isUp: () => true,
    forwarded: () => 0,
    topology: { memory: false, replicas: [], timing: { electionTimeoutMs: [150, 300] } },
  } as unknown as SystemGroupOptions);
  const put = (key: string, value: object): void => {
    const source = Buffer.from(JSON.stringify(value));
    items.set(key, { source, start: 0, end: source.length, createRevision: 1, modRevision: ++system.revision });
  };
  const settle = (by: string): void => put(`split/1x1/settled/0/${by}`, { kind: 'settled', partition: 0, by });
  const tick = async (): Promise<void> => {
    await setImmediate();
    group.tick();
    await setImmediate(); // The steps of a split begin asynchronously.
  };
  put('keyspace/likes', HELD);
  for (const by of membership.voters) put(`split/1x1/holding/0/${by}`, { kind: 'holding', by });
  settle('n1');
  return { copies, opened, put, settle, tick };
}

t.test('a leaderless member writes its children only when it has the writes of all members', async (t) => {
  const { copies, settle, tick } = holding(t);
  await tick();
  t.equal(copies.length, 0, 'n2 may have writes that n1 lacks');
  settle('n2');
  await tick();
  t.equal(copies.length, 1);
});

t.test('the members of the children start only when their checkpoints are written', async (t) => {
  const { copies, opened, put, settle, tick } = holding(t);
  settle('n2');
  await tick();
  put('keyspace/likes', splitDone(HELD));
  await tick();
  t.equal(opened.length, 1, 'the split has ended without this replica, which has opened only the parent');
  for (const end of copies) end();
  await tick();
  t.equal(opened.length, 3);
});
