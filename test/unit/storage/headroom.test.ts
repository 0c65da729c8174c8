import t from 'tap';
import { KvorumError } from '../../../src/base/errors/error.js';
import type { Command } from '../../../src/kv/types.js';
import { RaftKeyspace } from '../../../src/replica/groups/raft/keyspace.js';
import { SimulatedFileSystem } from '../../../src/storage/memory/simulated-file-system.js';
import { startRaft } from '../../fixtures/replica/engine-clusters.js';
import { markAt } from '../../contract/storage-fixture.js';
import { deletes, puts, stateAfter, stateOf } from '../../fixtures/data-directory.js';
import { script, submit } from '../../fixtures/replica/scripts.js';
import { openStore } from './runs/fixture.js';

const KIB = 1024;
const HEADROOM_BYTES = 128 * KIB;
/** The keys are written and deleted in parts, each of which spans the whole key range. */
const PARTS = 32;
const KEYS = 1024;

function partOf<T>(all: readonly T[], part: number): T[] {
  return all.filter((_, at) => at % PARTS === part);
}

t.test('merges leave the headroom to those that free space, so deletes get a store out of a full disk', async (t) => {
  const fs = new SimulatedFileSystem();
  fs.capacityBytes = 1024 * KIB;
  const freeBytes = (usesHeadroom: boolean): number => fs.freeBytes - (usesHeadroom ? 0 : HEADROOM_BYTES);
  const isShortOfSpace = (): boolean => freeBytes(false) < 0;
  const tuning = { embeddedBytes: KIB, tableBytesMin: 48 * KIB, runBytesMin: KIB, garbageBytesMin: KIB };
  const { failures, store } = openStore(fs, { tuning, freeBytes, isShortOfSpace });
  const [pairs, tombstones] = [puts(0, KEYS, 'value', 1000), deletes(0, KEYS)];
  const history: (typeof pairs)[] = [];
  const write = async (changes: typeof pairs): Promise<void> => {
    history.push(changes);
    await store.write(markAt(history.length), changes);
    await store.compacted();
  };
  while (!isShortOfSpace()) await write(partOf(pairs, history.length));
  const written = history.length;
  t.ok(fs.freeBytes > HEADROOM_BYTES - 40 * KIB, 'only the last flush reaches into the headroom');
  let deleted = 0;
  for (; isShortOfSpace() && deleted < written; deleted++) {
    const before = fs.freeBytes;
    await write(partOf(tombstones, deleted));
    t.ok(fs.freeBytes > before - 4 * KIB, 'no merge has stalled halfway');
  }
  t.ok(deleted < written, `there is room after deleting ${deleted} of ${written} parts`);
  t.strictSame([stateOf(store) === stateAfter(...history), failures], [true, []]);
});

t.test('a store with too many runs to merge at once merges the newest first', async (t) => {
  const fs = new SimulatedFileSystem();
  const freeBytes = (): number => fs.freeBytes;
  const tuning = { embeddedBytes: KIB, tableBytesMin: 16 * KIB, tableBytesMax: 16 * KIB, fanIn: 99, runsMax: 99 };
  const { failures, store } = openStore(fs, { tuning, freeBytes, isShortOfSpace: () => true });
  const history = Array.from({ length: PARTS }, (_, part) => partOf(puts(0, KEYS, 'value', 1000), part));
  for (const [at, changes] of history.entries()) await store.write(markAt(at + 1), changes);
  const before = store.bytes;
  fs.capacityBytes = before + 128 * KIB;
  history.push(deletes(0, KEYS).filter((_, at) => at % 3 === 0));
  await store.write(markAt(history.length), history.at(-1) ?? []);
  await store.compacted();
  t.ok(store.bytes < 0.75 * before, `${store.bytes} of ${before} bytes are left`);
  t.strictSame([stateOf(store) === stateAfter(...history), failures], [true, []]);
});

t.test('within the headroom a keyspace accepts the commands that only delete', async (t) => {
  const cluster = await startRaft(t);
  const { id, member } = await cluster.leader();
  let acceptsDeletes = true;
  const keyspace = new RaftKeyspace({
    name: 'default',
    self: id,
    member,
    limits: cluster.topology.limits,
    consistency: 'linearizable',
    replicas: [],
    scheduler: cluster.time.scheduler,
    transferTimeoutMs: 1000,
    draining: () => false,
    failure: () => null,
    full: () => new KvorumError('disk_full', 'full', { extra: { accepts_deletes: acceptsDeletes } }),
  });
  const codesOf = async (commands: readonly Command[]): Promise<readonly string[]> => {
    const results = await Promise.all(commands.map((command) => submit(keyspace, command)));
    return [...new Set(results.map((result) => (result instanceof Error ? result.code : 'ok')))];
  };
  const calling = (...list: NonNullable<Command['calls']>['list']): Command => {
    return { operations: [], calls: { list, keyBytes: 100, valueBytes: 100 } };
  };
  const key = Buffer.from('k');
  const [remove, put] = [{ op: 'delete', key: 'k' } as const, { op: 'put', key: 'k', value: key } as const];
  const deleting = [{ operations: [remove] }, calling({ name: 'del', args: [key] }, { name: 'flushdb', args: [] })];
  const removals = ['hdel', 'spop', 'brpop', 'ltrim', 'zpopmin', 'zremrangebyscore', 'xtrim', 'xack'];
  deleting.push(...removals.map((name) => calling({ name, args: [key] })));
  t.strictSame(await codesOf(deleting), ['ok']);
  const others = [
    { operations: [remove, put] },
    { operations: [remove], guards: [{ key: 'k', condition: { kind: 'present' } as const }], otherwise: [put] },
    calling({ name: 'del', args: [key] }, { name: 'set', args: [key, key] }),
    calling({ name: 'rpoplpush', args: [key, key] }),
    calling(script('return 1')),
  ];
  t.strictSame(await codesOf(others), ['disk_full']);
  acceptsDeletes = false;
  t.strictSame(await codesOf(deleting), ['disk_full']);
});
