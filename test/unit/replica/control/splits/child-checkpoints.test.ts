import t from 'tap';
import { groupId, logIndex, term, type ReplicaId, type Revision } from '../../../../../src/base/brand.js';
import { systemScheduler } from '../../../../../src/base/scheduler.js';
import { partitionOf } from '../../../../../src/base/hash-slot.js';
import { votersOnly } from '../../../../../src/engines/raft/membership.js';
import { decodeMeta, encodeItem, encodeMeta, PREFIX, type KvChange } from '../../../../../src/kv/records.js';
import type { AnyMember } from '../../../../../src/replica/groups/any-member.js';
import type { CheckpointTask } from '../../../../../src/replica/groups/common/state-transfers.js';
import { precopyChildren, finishChildren } from '../../../../../src/replica/control/splits/child-checkpoints.js';
import { MemoryCheckpoint } from '../../../../../src/storage/memory/memory-checkpoint.js';
import { openMemoryStorage } from '../../../../../src/storage/memory/memory-storage.js';

const MEMBERSHIP = votersOnly(['a', 'b', 'c'] as ReplicaId[]);
const SESSION = `${PREFIX.session}client`;

function record(key: string, value: string): KvChange {
  const source = Buffer.from(value);
  const revision = 1 as Revision;
  const item = { source, start: 0, end: source.length, createRevision: revision, modRevision: revision, version: 1 };
  return [PREFIX.data + key, encodeItem(item)];
}

/** A group of one partition whose checkpoint changes as the test says. */
class Group {
  readonly store = new MemoryCheckpoint();
  readonly written: (ReadonlySet<string> | null)[] = [];
  readonly member = {
    engine: 'raft',
    withCheckpoint: (task: CheckpointTask) => task(this.store, this.written.shift() ?? null),
  } as unknown as AnyMember;
  #index = 0;

  async change(changes: readonly KvChange[], size: number): Promise<ReadonlySet<string>> {
    const meta = { revision: 9 as Revision, size, sessionClock: 1, evictions: 0, hasForgotten: false, timeMs: 0 };
    const mark = {
      index: logIndex(++this.#index),
      term: term(1),
      membership: { index: logIndex(0), membership: MEMBERSHIP },
    };
    await this.store.write({ ...mark, meta: encodeMeta({ ...meta, closed: 1 }) }, changes);
    return new Set(changes.map(([key]) => key));
  }
}

for (const isKnown of [true, false]) {
  t.test(
    `children have what was written while they were copied; what that was is ${isKnown ? '' : 'not '}known`,
    async (t) => {
      const group = new Group();
      const storage = await openMemoryStorage({ identity: { cluster: 'c', replica: 'a' as ReplicaId } });
      const groups = [groupId('k~0x2', 0), groupId('k~0x2', 1)];
      const options = { storage, scheduler: systemScheduler, groups, partitions: 2, first: 0 };
      const keys = Array.from({ length: 50 }, (_, at) => `k${at}`);
      await group.change([...keys.map((key) => record(key, 'old')), [SESSION, Buffer.from('s1')]], 50);
      group.written.push(null, new Set());
      await precopyChildren(group.member, options);

      const [first = '', second = '', ...others] = keys;
      const changes: KvChange[] = [
        [PREFIX.data + first, null],
        record(second, 'new'),
        record('k-new', 'new'),
        [SESSION, Buffer.from('s2')],
      ];
      const written = await group.change(changes, 50);
      group.written.push(isKnown ? written : null);
      await finishChildren(group.member, MEMBERSHIP, options);

      for (const [part, id] of groups.entries()) {
        const half = storage.checkpoint(id);
        const own = [second, 'k-new', ...others].filter((key) => partitionOf(key, 2) === part);
        t.ok(own.length > 0);
        const expected = [...own.map((key) => PREFIX.data + key), SESSION].sort();
        t.strictSame(
          [...half.range('', null)].map(([key]) => key),
          expected,
        );
        for (const key of expected) t.strictSame(half.get(key), group.store.get(key), key);
        t.hasStrict(half.mark, { index: 1, membership: { membership: MEMBERSHIP } });
        t.matchStrict(decodeMeta(half.mark?.meta ?? new Uint8Array()), { size: own.length, closed: 0, revision: 9 });
      }
    },
  );
}
