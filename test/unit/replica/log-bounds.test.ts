import t, { type Test } from 'tap';
import { groupId, type GroupId } from '../../../src/base/brand.js';
import { logBytesMax } from '../../../src/replica/groups/groups.js';
import type { Replica } from '../../../src/replica/loop/replica.js';
import type { WriteWaiter } from '../../../src/replica/router.js';
import { bytes, valueOf } from '../../fixtures/replica/caller.js';
import { VirtualCluster } from '../../fixtures/virtual-cluster.js';

const KIB = 1024;
const IDLE_RAFT = groupId('default', 0);
const IDLE_LWW = groupId('likes', 0);
const BUSY = groupId('views', 0);

/** The smallest files and checkpoints. */
const SMALL = { segmentBytes: 64 * KIB, checkpointBytes: 64 * KIB, retainBytes: 64 * KIB };

/** One replica of three keyspaces on disk. */
function start(t: Test, storage: object = SMALL, partitions = 1): Promise<VirtualCluster> {
  const topology = {
    replicas: 1,
    keyspaces: { default: { engine: 'raft' }, likes: { engine: 'lww' }, views: { engine: 'lww', partitions } },
    timing: { tickMs: 5, gossipMs: 50, startGraceMs: 50, heartbeatMs: 20, electionTimeoutMs: [100, 200] },
    storage: { compression: 'none', ...storage }, // The values repeat one letter.
  };
  return VirtualCluster.start(t, { topology, hasDisks: true });
}

function put(replica: Replica, group: GroupId, key: string, value: string): Promise<void> {
  return new Promise((resolve, reject) => {
    const waiter: WriteWaiter = {
      onPut: () => resolve(),
      onResult: () => resolve(),
      onError: (_token, error) => reject(error),
    };
    const member = replica.member(group);
    if (member.engine === 'raft') member.writes.put(bytes(key), bytes(value), waiter, 0);
    else member.writes.put(bytes(key), bytes(value), waiter, 0, 'one', 0);
  });
}

t.test('keyspaces that hardly write do not keep the log of one that does (rules S2, G5)', async (t) => {
  const cluster = await start(t);
  const { replica, storage } = cluster.node('n1');
  for (const group of [IDLE_RAFT, IDLE_LWW]) for (const key of ['a', 'b', 'c']) await put(replica, group, key, key);
  const value = 'v'.repeat(KIB);
  const writeMuch = async (): Promise<void> => {
    for (let round = 0; round < 40; round++) {
      await Promise.all(Array.from({ length: 64 }, (_, at) => put(replica, BUSY, `k${at}`, `${round} ${value}`)));
    }
  };
  const boundBytes = 1536 * KIB;
  await writeMuch();
  await cluster.until('that the log was cut', () => storage.log.bytes <= boundBytes);
  await put(replica, IDLE_RAFT, 'd', 'd');
  await put(replica, IDLE_LWW, 'd', 'd');
  await writeMuch();
  await cluster.until('that it was cut again', () => storage.log.bytes <= boundBytes);

  const again = await cluster.restart('n1');
  await put(again.replica, IDLE_RAFT, 'e', 'e');
  await put(again.replica, IDLE_LWW, 'e', 'e');
  for (const group of [IDLE_RAFT, IDLE_LWW]) {
    const { reader } = again.replica.member(group);
    for (const key of ['a', 'b', 'c', 'd', 'e']) t.equal(valueOf(reader, key), key, `${group} ${key}`);
  }
  t.matchStrict(valueOf(again.replica.member(BUSY).reader, 'k63'), /^39 v/);
  t.equal(again.replica.member(BUSY).reader.size, 64);
});

t.test('with the default options the log follows the data: little is kept for little', async (t) => {
  const cluster = await start(t, {});
  const { replica, storage } = cluster.node('n1');
  const MIB = KIB * KIB;
  for (const group of [IDLE_RAFT, IDLE_LWW]) await put(replica, group, 'a', 'a');
  const value = 'v'.repeat(512 * KIB);
  let highestBytes = 0;
  // 320 MiB of log for 2 MiB of data.
  for (let round = 0; round < 160; round++) {
    await Promise.all(Array.from({ length: 4 }, (_, at) => put(replica, BUSY, `k${at}`, `${round}${value}`)));
    await cluster.sleep(5); // A disk that writes 400 MiB per second; the simulated one takes no time.
    highestBytes = Math.max(highestBytes, storage.log.bytes);
  }
  t.ok(highestBytes < 160 * MIB, `${Math.round(highestBytes / MIB)} MiB at most`);
  await cluster.until('that idle groups have given way', () => storage.log.bytes < 100 * MIB);
  for (const group of [IDLE_RAFT, IDLE_LWW]) t.equal(valueOf(replica.member(group).reader, 'a'), 'a');
});

t.test(
  'many partitions that write share one bound of the log, and write their checkpoints one after the other',
  async (t) => {
    const partitions = 32;
    const cluster = await start(t, SMALL, partitions);
    const { replica, storage } = cluster.node('n1');
    const groups = Array.from({ length: partitions }, (_, partition) => groupId('views', partition));
    let running = 0;
    let most = 0;
    const seen = new Set<GroupId>();
    // Otherwise the log would be cut while the writes still go on.
    let endWrites = (): void => undefined;
    const written = new Promise<void>((resolve) => (endWrites = resolve));
    for (const group of groups) {
      const store = storage.checkpoint(group);
      const write = store.write.bind(store);
      store.write = async (mark, changes) => {
        seen.add(group);
        most = Math.max(most, ++running);
        await written;
        await write(mark, changes).finally(() => running--);
      };
    }
    const value = 'v'.repeat(KIB);
    // No partition writes enough for a checkpoint of its own.
    for (let round = 0; round < 48; round++) {
      await Promise.all(groups.map((group) => put(replica, group, 'k', `${round} ${value}`)));
    }
    const boundBytes = logBytesMax({ keyspaces: [{}, {}, {}], storage: SMALL }) + 2 * SMALL.segmentBytes;
    t.ok(storage.log.bytes > boundBytes, 'the log is too long by now');
    endWrites();
    await cluster.until('that it was cut', () => storage.log.bytes <= boundBytes);
    t.equal(seen.size, partitions);
    t.ok(most <= 4, `${most} at a time`);
    for (const group of groups) t.matchStrict(valueOf(replica.member(group).reader, 'k'), /^47 v/);
  },
);
