import t, { type Test } from 'tap';
import { assertDefined } from '../../../../src/base/assert.js';
import { KvorumError } from '../../../../src/base/errors/error.js';
import type { KeyspaceConfig } from '../../../../src/config/topology.js';
import type { CallRequest, Command } from '../../../../src/kv/types.js';
import { LoadedScripts } from '../../../../src/replica/control/catalog/loaded-scripts.js';
import { diskBytesOf } from '../../../../src/replica/disks/disk-rooms.js';
import { acceptsDeletes } from '../../../../src/storage/disk-space.js';
import { effort, IS_LONG } from '../../../fixtures/effort.js';
import { exactly } from '../../../fixtures/patterns.js';
import { call, calls, run, script, submit } from '../../../fixtures/replica/scripts.js';
import { MIB, startOnSmallDisks } from '../../../fixtures/replica/small-disks.js';
import type { VirtualCluster } from '../../../fixtures/virtual-cluster.js';

const KIB = 1024;
/** A disk of 16 MiB holds about 6 MiB of data, besides its reserve file, reserve and headroom. */
const DISK_MIB = 16;
/** The reserve file and a short WAL. */
const EMPTY_MIB = 5;
const VALUE = 'v'.repeat(128 * KIB);
/** More than a small disk takes. */
const WRITES_MAX = 1000;

const ENGINES = IS_LONG ? (['raft', 'semisync', 'lww', 'causal'] as const) : (['semisync'] as const);

t.setTimeout(300_000);

function start(t: Test, engine: KeyspaceConfig['engine'], ...disksMib: number[]): Promise<VirtualCluster> {
  return startOnSmallDisks(t, engine, disksMib);
}

/** n1 goes on leading with a full disk, as after a failed handover, so that n2 stays a follower. */
async function startLedByFirst(t: Test, ...disksMib: number[]): Promise<VirtualCluster> {
  const cluster = await start(t, 'raft', ...disksMib);
  cluster.node('n1').space?.onHandOver(() => undefined);
  return cluster;
}

async function restartAll(cluster: VirtualCluster): Promise<void> {
  await cluster.stopAll();
  await cluster.startAll();
  // The replicas are not ready, because their disks are full.
  await cluster.until('all have caught up', () =>
    cluster.running.every(({ replica }) => [...replica.members.values()].every(({ caughtUp }) => caughtUp)),
  );
}

function usedMib(cluster: VirtualCluster, id: string): number {
  const { capacityBytes, freeBytes } = cluster.diskOf(id);
  return (capacityBytes - freeBytes) / MIB;
}

function put(key: string, value = VALUE): Command {
  return { operations: [{ op: 'put', key, value: Buffer.from(value) }] };
}

function remove(key: string): Command {
  return { operations: [{ op: 'delete', key }] };
}

/** Writes until a refusal outlasts the reclaiming, and returns the number of accepted writes. */
async function fill(t: Test, cluster: VirtualCluster, at: string, write: (n: number) => Command): Promise<number> {
  for (let count = 0, refusals = 0; count < WRITES_MAX;) {
    const outcome = await submit(cluster.node(at).keyspace, write(count));
    if (!(outcome instanceof KvorumError)) [count, refusals] = [count + 1, 0];
    else if (++refusals === 1) await cluster.sleep(2500);
    else {
      t.strictSame([outcome.code, acceptsDeletes(outcome)], ['disk_full', true], outcome.message);
      return count;
    }
  }
  throw new Error(`${at} has taken ${WRITES_MAX} writes`);
}

/** The error codes of commands that are sent one by one. */
async function errorsOf(
  cluster: VirtualCluster,
  at: string,
  count: number,
  nth: (n: number) => Command,
): Promise<string[]> {
  const codes = new Set<string>();
  for (let n = 0; n < count; n++) {
    const outcome = await submit(cluster.node(at).keyspace, nth(n));
    if (outcome instanceof KvorumError) codes.add(outcome.code);
  }
  return [...codes];
}

async function checkEmptied(t: Test, cluster: VirtualCluster, smallIds: readonly string[]): Promise<void> {
  await cluster.until('all replicas take writes', () => cluster.running.every(({ space }) => space?.refusal === null));
  await cluster.until('the space is back', () => smallIds.every((id) => usedMib(cluster, id) < EMPTY_MIB));
  await cluster.until('all know of the room', () =>
    cluster.running.every(({ space }) => space?.rooms.allHave('writeBytes', diskBytesOf(VALUE.length))),
  );
  t.strictSame(await errorsOf(cluster, 'n1', 1, () => put('again')), []);
  await cluster.until('all have the write', () =>
    cluster.running.every(({ keyspace }) => keyspace.reader?.has('again')),
  );
  t.strictSame(
    [cluster.running.map(({ keyspace }) => keyspace.reader?.size), cluster.failures],
    [cluster.running.map(() => 1), []],
  );
}

for (const engine of ENGINES) {
  t.test(`${engine}: deletes empty full disks after a restart, though an idle group shares the WAL`, async (t) => {
    const cluster = await start(t, engine, DISK_MIB, DISK_MIB, DISK_MIB);
    const count = await fill(t, cluster, 'n1', (n) => put(`k${n}`));
    t.ok(count * VALUE.length > 3.5 * MIB, `the WAL leaves the disk to the data: ${count} values`);
    await restartAll(cluster);
    t.strictSame(await errorsOf(cluster, 'n1', count, (n) => remove(`k${n}`)), []);
    await checkEmptied(t, cluster, ['n1', 'n2', 'n3']);
  });
}

t.test('a merging keyspace on full disks refuses additions, and takes removals', async (t) => {
  const cluster = await startOnSmallDisks(t, 'lww', [DISK_MIB, DISK_MIB, DISK_MIB], { conflicts: 'merge' });
  const count = await fill(t, cluster, 'n1', (n) => calls(call('hset', `h${n % 2}`, `f${n}`, VALUE)));
  t.strictSame(await errorsOf(cluster, 'n1', 1, () => calls(call('copy', 'h0', 'copy'))), ['disk_full']);
  await restartAll(cluster);
  t.strictSame(await errorsOf(cluster, 'n1', count, (n) => calls(call('hdel', 'h0', `f${n}`))), []);
  t.strictSame(await errorsOf(cluster, 'n1', 1, () => calls(call('del', 'h1'))), []);
  await checkEmptied(t, cluster, ['n1', 'n2', 'n3']);
});

t.test('a sorted set, whose flush writes twice its log, is popped from a full disk through a follower', async (t) => {
  const cluster = await startLedByFirst(t, DISK_MIB, DISK_MIB, DISK_MIB);
  const count = await fill(t, cluster, 'n2', (n) => calls(call('zadd', 'z', String(n), `${n}${VALUE}`)));
  t.strictSame(await errorsOf(cluster, 'n2', count, () => calls(call('zpopmin', 'z'))), []);
  await checkEmptied(t, cluster, ['n1', 'n2', 'n3']);
});

t.test('writes stop when a majority is full, although the leader has room', async (t) => {
  const cluster = await start(t, 'raft', 1000, DISK_MIB, DISK_MIB);
  await fill(t, cluster, 'n1', (n) => calls(call('rpush', 'l', `${n}${VALUE}`)));
  t.equal(await run(cluster.node('n1').keyspace, call('flushall')), 'OK');
  await checkEmptied(t, cluster, ['n2', 'n3']);
});

for (const engine of IS_LONG ? (['raft', 'lww'] as const) : (['raft'] as const)) {
  t.test(`${engine}: a replica with a smaller disk falls behind, and returns once the data are deleted`, async (t) => {
    const cluster = await start(t, engine, 1000, 1000, DISK_MIB);
    const count = (DISK_MIB * MIB) / VALUE.length;
    t.strictSame(await errorsOf(cluster, 'n1', count, (n) => put(`k${n}`)), []);
    await cluster.sleep(2500);
    t.ok((cluster.node('n3').keyspace.reader?.size ?? count) < count);
    t.ok(cluster.diskOf('n3').freeBytes > 4 * MIB, 'it keeps its reserve');
    t.strictSame(await errorsOf(cluster, 'n1', count, (n) => remove(`k${n}`)), []);
    await checkEmptied(t, cluster, ['n3']);
  });
}

t.test(
  'no request jumps over the headroom: large values, at once, and small commands with large effects',
  async (t) => {
    const cluster = await start(t, 'raft', 24);
    const { keyspace } = cluster.node('n1');
    const large = 'v'.repeat(4 * MIB);
    const outcomes = await Promise.all(['a', 'b', 'c', 'd', 'e', 'f'].map((key) => submit(keyspace, put(key, large))));
    t.strictSame(
      outcomes.map((outcome) => outcome instanceof KvorumError),
      [false, false, true, true, true, true],
    );
    await cluster.sleep(2500);
    const copies = Array.from({ length: 5 }, (_, n) => call('copy', 'a', `copy${n}`));
    const refusal = await submit(keyspace, calls(...copies));
    t.matchStrict(refusal, {
      code: exactly('disk_full'),
      message: /left for writes, and this request needs 20\.0 MiB/,
    });
    t.equal(await run(keyspace, call('setrange', 'wide', String(8 * MIB - 1), 'x')), 'disk_full');
    t.equal(await run(keyspace, call('dbsize')), '2');
    t.equal(await run(keyspace, call('del', 'a', 'b')), '2');
    await checkEmptied(t, cluster, ['n1']);
  },
);

t.test(
  'a replica that has no room for large values hands over to a larger disk, but not to an equal one',
  async (t) => {
    for (const otherMib of [1000, DISK_MIB]) {
      const cluster = await start(t, 'raft', DISK_MIB, otherMib);
      const space = assertDefined(cluster.node('n1').space, 'the disk is monitored');
      let handovers = 0;
      space.onHandOver(() => handovers++);
      await fill(t, cluster, 'n1', (n) => put(`k${n}`, 'v'.repeat(2 * MIB)));
      t.strictSame([space.refusal, handovers], [null, Number(otherMib > DISK_MIB)]);
    }
  },
);

const TAKE = "local id = redis.call('rpop', 'wait'); redis.call('hset', id, 'state', 'done'); return 1";
const ADD = "redis.call('hset', 'job', 'data', 'small'); return redis.call('lpush', 'wait', 'job')";

const PLACES = [
  ["the leader's disk", [DISK_MIB, 1000, 1000]],
  ["the follower's disk", [1000, DISK_MIB, 1000]],
  ['all disks', [DISK_MIB, DISK_MIB, DISK_MIB]],
] as const;

for (const [place, disksMib] of PLACES.slice(0, effort(2, 3))) {
  t.test(`with ${place} full, a follower's scripts and transactions are judged by what they change`, async (t) => {
    const cluster = await startLedByFirst(t, ...disksMib);
    const add = (n: number): Command => calls(call('hset', `j${n}`, 'data', VALUE), call('lpush', 'wait', `j${n}`));
    const count = await fill(t, cluster, 'n2', add);
    // Strings take the last of the room, which jobs are too large for.
    await fill(t, cluster, 'n2', (n) => put(`s${n}`, VALUE.slice(0, 16 * KIB)));
    const ask = (...list: readonly CallRequest[]): Promise<string> => run(cluster.node('n2').keyspace, ...list);
    t.equal(await ask(script(ADD)), 'disk_full', 'a producer');
    t.equal(await ask(call('rpop', 'wait'), call('set', 'result', VALUE)), 'disk_full', 'takes a little, adds much');
    t.equal(
      await ask(script("return {redis.call('llen', 'wait'), redis.call('exists', 'job', 'result')}")),
      `${count} 0`,
    );
    t.equal(await ask(script(TAKE)), '1', 'a worker');
    t.equal(await ask(call('rpoplpush', 'wait', 'active')), 'j1');
    t.equal(await ask(script("return redis.call('hset', 'j0', 'state', 'gone')")), '0', 'replaces a value');
    t.equal(await ask(call('set', 'note', 'j2 is gone'), call('del', 'j2')), 'OK 1', 'frees more than it writes');
  });
}

/** The writes of BullMQ's search for stalled jobs: the first run marks the active ones, the second puts them back. */
const RECOVER = `
  redis.call('set', 'stalled-check', '1', 'px', 30000)
  local stalled = redis.call('smembers', 'stalled')
  for _, id in ipairs(stalled) do
    redis.call('lrem', 'active', 1, id); redis.call('hincrby', id, 'stc', 1); redis.call('rpush', 'wait', id)
  end
  for _, id in ipairs(redis.call('lrange', 'active', 0, -1)) do redis.call('sadd', 'stalled', id) end
  return #stalled`;

t.test('a full disk accepts whatever only removes, and the recovery of stalled jobs', async (t) => {
  const cluster = await startLedByFirst(t, DISK_MIB, DISK_MIB);
  const ask = (...list: readonly CallRequest[]): Promise<string> => run(cluster.node('n2').keyspace, ...list);
  await ask(call('mset', ...'a 1 b 1 c 1 d 1 e 1 f 1 g 1'.split(' ')), call('hset', 'h', 'f', '1', 'g', '1'));
  await ask(call('rpush', 'active', 'job'), call('hset', 'job', 'data', 'small'));
  await fill(t, cluster, 'n2', (n) => put(`k${n}`));
  await fill(t, cluster, 'n2', (n) => put(`s${n}`, VALUE.slice(0, 16 * KIB)));
  t.equal(await ask(call('expire', 'a', '0')), '1');
  t.equal(await ask(call('pexpireat', 'b', '1')), '1');
  t.equal(await ask(call('getex', 'c', 'pxat', '1')), '1');
  t.equal(await ask(call('sinterstore', 'd', 'absent')), '0');
  t.equal(await ask(call('hexpire', 'h', '0', 'fields', '1', 'f')), '2');
  t.equal(await ask(call('get', 'e'), call('expire', 'e', '-1')), '1 1');
  t.equal(await ask(call('get', 'f'), call('exists', 'a', 'b', 'c', 'd', 'e')), '1 0', 'a transaction that reads');
  const taken = await submit(cluster.node('n2').keyspace, {
    operations: [{ op: 'get', key: 'g' }, ...remove('g').operations],
  });
  t.notOk(taken instanceof KvorumError);
  t.strictSame(
    [await ask(script(RECOVER)), await ask(script(RECOVER)), await ask(call('rpop', 'wait'))],
    ['0', '1', 'job'],
  );
  const { keyspace: store } = cluster.node('n2');
  const scripts = { store, member: store, awaitPropagation: () => Promise.resolve() };
  await t.resolves(new LoadedScripts(scripts as never).flush());
  t.equal(await ask(call('append', 'f', 'more')), 'disk_full');
  t.equal(await ask(call('set', 'lock', '1', 'px', '1000'), call('append', 'f', 'more')), 'disk_full');
  t.equal(await ask(script("redis.call('set', 'session', '1', 'ex', 86400); return 1")), 'disk_full');
});

t.test('a quiet leaderless keyspace returns the space of deleted and expired keys on a disk with room', async (t) => {
  const cluster = await start(t, 'lww', 100_000);
  const { keyspace, replica } = cluster.node('n1');
  const member = replica.leaderlessMembers[0];
  const expiresAtMs = replica.time.nowMs() + 40_000;
  const expiring = (n: number): Command => ({
    operations: [{ op: 'put', key: `e${n}`, value: Buffer.from(VALUE), expiresAtMs }],
  });
  t.strictSame(await errorsOf(cluster, 'n1', 32, (n) => (n < 16 ? put(`k${n}`) : expiring(n))), []);
  await member?.checkpointNow();
  const walMib = usedMib(cluster, 'n1') - 4;
  t.strictSame(await errorsOf(cluster, 'n1', 16, (n) => remove(`k${n}`)), []);
  await cluster.until('deleted keys are dropped', () => usedMib(cluster, 'n1') < walMib + 2.5);
  await cluster.until('expired keys are dropped', () => usedMib(cluster, 'n1') < walMib + 0.5, { timeoutMs: 120_000 });
  t.equal(keyspace.reader?.size, 0);
});

t.test('set-aside files stay until writes need their room', async (t) => {
  const cluster = await start(t, 'raft', DISK_MIB);
  const disk = cluster.diskOf('n1');
  const file = '/data/set-aside/20200101T000000.000Z-all/log/segment';
  disk.replace(file, Buffer.alloc(4 * MIB));
  await cluster.sleep(5000);
  t.ok(disk.existsSync(file));
  const count = await fill(t, cluster, 'n1', (n) => put(`k${n}`));
  t.notOk(disk.existsSync(file));
  t.ok(count * VALUE.length > 4 * MIB, `${count} values`);
});
