import t from 'tap';
import { Buffer } from 'node:buffer';
import type { OriginId } from '../../../../src/base/brand.js';
import { encodeBatch } from '../../../../src/engines/leaderless/batch-codec.js';
import { isLeaderless } from '../../../../src/replica/groups/any-member.js';
import { cursorAt, deltasAfter } from '../../../../src/replica/groups/leaderless/delta-order.js';
import { recordsOf } from '../../../../src/transfer/archive/contents.js';
import { partsOf } from '../../../../src/base/author.js';
import { deletionsOf, restorableSpans } from '../../../../src/transfer/archive/coverage.js';
import { Archived } from './archived-redis.js';

t.setTimeout(120_000);

const MERGING = { engine: 'lww', conflicts: 'merge' };

t.test('a merging keyspace is restored at any time, and its writes have their authors', async (t) => {
  const archived = await Archived.start(t, MERGING);
  await archived.ask('n1', 'ann', 'INCRBY post 1', 'SADD fans x');
  const first = await archived.between();
  await archived.ask('n2', 'bob', 'INCRBY post 999', 'MSET a 1 b 2', 'SREM fans x', 'SET brief 1 PX 500');
  const second = await archived.between();
  await archived.cluster.sleep(600);
  const third = await archived.between();
  await archived.ask('n3', 'cy', 'MULTI', 'FLUSHDB', 'EXEC');
  t.strictSame(await archived.valuesAt(first), ['post=1']);
  t.strictSame(await archived.valuesAt(second), ['a=1', 'b=2', 'brief=1', 'post=1000']);
  t.strictSame(await archived.valuesAt(third), ['a=1', 'b=2', 'post=1000']);
  t.strictSame(await archived.valuesAt(Infinity), []);
  t.strictSame(await archived.writes(), [
    'ann at n1: create post',
    'ann at n1: create fans',
    'bob at n2: update post',
    'bob at n2: create a, create b',
    'bob at n2: delete fans (gone)',
    'bob at n2: create brief',
    'cy at n3: delete a (gone), delete b (gone), delete post (gone)',
  ]);
  const deletions = deletionsOf(await archived.caughtUp());
  t.strictSame(
    deletions.map(({ action, keyspaces }) => `${action} ${keyspaces.join()}`),
    ['flush likes'],
  );
});

t.test('the plain writes of a keyspace with siblings have their authors', async (t) => {
  const archived = await Archived.start(t, { engine: 'causal', conflicts: 'siblings' });
  await archived.ask('n1', 'ann', 'SET a 1', 'SET b 1');
  await archived.between();
  await archived.ask('n2', 'bob', 'SET a 2', 'DEL a b');
  t.strictSame(await archived.writes(), [
    'ann at n1: create a',
    'ann at n1: create b',
    'bob at n2: update a',
    'bob at n2: delete a (gone)',
    'bob at n2: delete b (gone)',
  ]);
});

t.test('a FLUSHALL is one row, and the time before it has every key of a placed keyspace', async (t) => {
  const archived = await Archived.start(t, { ...MERGING, partitions: 4, replicationFactor: 2 });
  const keys = Array.from({ length: 2500 }, (_, at) => `k${at}`);
  await archived.ask('n1', 'ann', ...keys.map((key) => `SET ${key} v`), 'SELECT 0', 'SET a v');
  await archived.between();
  t.strictSame(await archived.ask('n2', 'bob', 'FLUSHALL', 'SET newer v'), ['+OK', '+OK']);
  const deletions = deletionsOf(await archived.caughtUp());
  t.strictSame(
    deletions.map(({ action, keyspaces }) => `${action} ${keyspaces.join()}`),
    ['flush default,likes'],
  );
  t.equal((await archived.valuesAt(deletions[0]!.beforeMs)).length, keys.length);
  t.strictSame(await archived.valuesAt(Infinity), ['newer=v']);
});

t.test('the flushes of two authors never share a row, however near they are', async (t) => {
  const archived = await Archived.start(t, MERGING);
  await archived.ask('n1', 'ann', 'SET a v', 'SELECT 0', 'SET a v');
  await archived.between();
  await archived.ask('n1', 'ann', 'SELECT 0', 'FLUSHDB');
  await archived.between();
  await archived.ask('n2', 'bob', 'SET between v', 'FLUSHDB');
  const deletions = deletionsOf(await archived.caughtUp());
  t.strictSame(
    deletions.map(({ author = null, keyspaces }) => `${partsOf(author).client} ${keyspaces.join()}`),
    ['ann default', 'bob likes'],
  );
  t.strictSame(await archived.valuesAt(deletions.at(-1)!.beforeMs), ['a=v', 'between=v']);
});

t.test('a chain goes on at another member, and reads both sides of a network partition', async (t) => {
  const archived = await Archived.start(t, MERGING);
  const { cluster } = archived;
  cluster.isolate('n1');
  await cluster.sleep(3000);
  await archived.ask('n1', 'ann', 'INCRBY post 1');
  await archived.ask('n2', 'bob', 'INCRBY post 10');
  t.strictSame(await archived.valuesAt(await archived.between()), ['post=11']);

  archived.reached = ['n2', 'n3'];
  await archived.ask('n1', 'ann', 'INCRBY post 100');
  const unreached = await archived.between();
  await cluster.sleep(5000);
  cluster.isolate('n1', false);
  await cluster.until('the late write', async () => (await archived.ask('n2', 'bob', 'GET post'))[0] === '111');
  await cluster.stop('n2');
  await archived.ask('n3', 'cy', 'INCRBY post 1000');
  t.strictSame(await archived.valuesAt(await archived.between()), ['post=1111']);
  t.strictSame(await archived.valuesAt(unreached), ['post=11'], 'a late write counts from its arrival');
  const contents = await archived.caughtUp();
  t.strictSame([restorableSpans(contents).length, recordsOf(contents, 'chain').length], [1, 2]);
});

t.test('a chain ends if the cluster has lost a write that the archive has', async (t) => {
  const archived = await Archived.start(t, MERGING);
  const { cluster } = archived;
  cluster.isolate('n1');
  await archived.ask('n1', 'ann', 'SET lost v');
  const atMs = await archived.between();
  await archived.caughtUp();
  await cluster.wipe('n1');
  cluster.isolate('n1', false);
  await cluster.start('n1');
  await cluster.admit('n1');
  await cluster.ready();
  await cluster.sleep(3000);
  t.strictSame([await archived.valuesAt(atMs), await archived.valuesAt(Infinity)], [['lost=v'], []]);
});

t.test('an idle group stays quiescent while it is archived', async (t) => {
  const archived = await Archived.start(t, MERGING);
  const { cluster } = archived;
  await archived.ask('n1', 'ann', 'INCR post');
  await cluster.sleep(5000);
  const members = cluster.running.flatMap(({ replica }) => [...replica.members.values()].filter(isLeaderless));
  const rounds = (): readonly object[] => members.map((member) => member.status().counters);
  const before = structuredClone(rounds());
  await archived.caughtUp();
  t.strictSame([members.map(({ quiescent }) => quiescent), rounds()], [[true, true, true], before]);
});

t.test('batches are ordered by their timestamps, and never before their causes', (t) => {
  const batchOf = (name: string, counter: number, wallMs: number, after?: string) => {
    const dotOf = (dot: string) => ({ origin: `${dot[0]}~1` as OriginId, seq: Number(dot[1]) });
    const dependencies = after === undefined ? [] : [dotOf(after)];
    return encodeBatch({ ...dotOf(name), boot: 1, counter, commands: 1, dependencies, wallMs }, Buffer.from(name));
  };
  const all = [
    batchOf('a1', 1, 30),
    batchOf('a2', 2, 50),
    batchOf('b1', 7, 10),
    batchOf('b2', 8, 20, 'a1'),
    batchOf('b3', 9, 45, 'a2'),
  ];
  const logs = {
    vector: new Map(all.map(({ origin, seq }) => [origin, seq])),
    batchAt: (origin: OriginId, seq: number) => all.find((each) => each.origin === origin && each.seq === seq),
  };
  const orderOf = (heldMs: number): string | undefined =>
    deltasAfter(logs, cursorAt('g', []), { bytes: Infinity, isHeld: ({ wallMs }) => wallMs === heldMs })
      ?.entries.map(({ payload }) => Buffer.from(payload.subarray(-2)).toString())
      .join(' ');
  t.strictSame([orderOf(0), orderOf(50)], ['b1 a1 b2 a2 b3', 'b1 a1 b2']);
  t.equal(
    deltasAfter({ ...logs, batchAt: () => undefined }, cursorAt('g', []), { bytes: 1, isHeld: () => false }),
    null,
  );
  t.end();
});
