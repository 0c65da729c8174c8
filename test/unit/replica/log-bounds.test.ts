import { join } from 'node:path';
import t from 'tap';
import { groupId, replicaId, type GroupId } from '../../../src/base/brand.js';
import { silentLogger } from '../../../src/base/logger.js';
import { createPrng } from '../../../src/base/prng.js';
import { loadTopology } from '../../../src/config/load.js';
import { logBytesMax } from '../../../src/replica/groups/groups.js';
import { Replica } from '../../../src/replica/loop/replica.js';
import type { WriteWaiter } from '../../../src/replica/router.js';
import { openStorage } from '../../../src/storage/index.js';
import type { Storage } from '../../../src/storage/storage.js';
import { MemoryNetwork } from '../../fixtures/memory-network.js';
import { bytes, valueOf } from '../../fixtures/replica/caller.js';
import { until } from '../../fixtures/replica/local-cluster.js';
import { testDirectory } from '../../fixtures/test-directory.js';

const KIB = 1024;
const SELF = replicaId('n1');
const IDLE_RAFT = groupId('default', 0);
const IDLE_LWW = groupId('likes', 0);
const BUSY = groupId('views', 0);

/** The smallest files and checkpoints. */
const SMALL = { segmentBytes: 64 * KIB, checkpointBytes: 64 * KIB, retainBytes: 64 * KIB };

/** One replica of three keyspaces on disk. */
async function start(
  dir: string,
  options: object = SMALL,
  partitions = 1,
): Promise<{ readonly replica: Replica; readonly storage: Storage }> {
  const { topology } = loadTopology({
    text: JSON.stringify({
      cluster: 'local',
      dataDir: dir,
      replicas: [{ id: SELF, peer: '127.0.0.1:1' }],
      keyspaces: { default: { engine: 'raft' }, likes: { engine: 'lww' }, views: { engine: 'lww', partitions } },
      timing: { tickMs: 5, gossipMs: 50, startGraceMs: 50, heartbeatMs: 20, electionTimeoutMs: [100, 200] },
      storage: { compression: 'none', ...options }, // The values repeat one letter.
    }),
  });
  const identity = { cluster: topology.cluster, replica: SELF };
  const { segmentBytes } = topology.storage;
  const storage = await openStorage({ dir: join(dir, SELF), identity, segmentBytes, fsync: false });
  const replica = new Replica({
    topology,
    self: SELF,
    storage,
    transport: new MemoryNetwork().transport(SELF, [SELF], storage.folder),
    prng: createPrng(1),
    logger: silentLogger,
    onFailed: (error) => t.fail(error.message),
    onChanged: () => undefined,
  });
  await replica.start();
  return { replica, storage };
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
  const dir = testDirectory(t);
  const { replica, storage } = await start(dir);
  for (const group of [IDLE_RAFT, IDLE_LWW]) for (const key of ['a', 'b', 'c']) await put(replica, group, key, key);
  const value = 'v'.repeat(KIB);
  const writeMuch = async (): Promise<void> => {
    for (let round = 0; round < 40; round++) {
      await Promise.all(Array.from({ length: 64 }, (_, at) => put(replica, BUSY, `k${at}`, `${round} ${value}`)));
    }
  };
  const boundBytes = 1536 * KIB;
  await writeMuch();
  await until('that the log was cut', () => (storage.log.bytes <= boundBytes ? true : undefined));
  await put(replica, IDLE_RAFT, 'd', 'd');
  await put(replica, IDLE_LWW, 'd', 'd');
  await writeMuch();
  await until('that it was cut again', () => (storage.log.bytes <= boundBytes ? true : undefined));
  await replica.close();

  const again = await start(dir);
  await put(again.replica, IDLE_RAFT, 'e', 'e');
  await put(again.replica, IDLE_LWW, 'e', 'e');
  for (const group of [IDLE_RAFT, IDLE_LWW]) {
    const { reader } = again.replica.member(group);
    for (const key of ['a', 'b', 'c', 'd', 'e']) t.equal(valueOf(reader, key), key, `${group} ${key}`);
  }
  t.matchStrict(valueOf(again.replica.member(BUSY).reader, 'k63'), /^39 v/);
  t.equal(again.replica.member(BUSY).reader.size, 64);
  await again.replica.close();
});

t.test('with the default options the log follows the data: little is kept for little', async (t) => {
  const { replica, storage } = await start(testDirectory(t), {});
  const MIB = KIB * KIB;
  for (const group of [IDLE_RAFT, IDLE_LWW]) await put(replica, group, 'a', 'a');
  const value = 'v'.repeat(512 * KIB);
  let highestBytes = 0;
  // 320 MiB of log for 2 MiB of data.
  for (let round = 0; round < 160; round++) {
    await Promise.all(Array.from({ length: 4 }, (_, at) => put(replica, BUSY, `k${at}`, `${round}${value}`)));
    highestBytes = Math.max(highestBytes, storage.log.bytes);
  }
  t.ok(highestBytes < 160 * MIB, `${Math.round(highestBytes / MIB)} MiB at most`);
  await until('that idle groups have given way', () => (storage.log.bytes < 100 * MIB ? true : undefined));
  for (const group of [IDLE_RAFT, IDLE_LWW]) t.equal(valueOf(replica.member(group).reader, 'a'), 'a');
  await replica.close();
});

t.test(
  'many partitions that write share one bound of the log, and write their checkpoints one after the other',
  async (t) => {
    const partitions = 32;
    const { replica, storage } = await start(testDirectory(t), SMALL, partitions);
    const groups = Array.from({ length: partitions }, (_, partition) => groupId('views', partition));
    let running = 0;
    let most = 0;
    const seen = new Set<GroupId>();
    // On a slow machine the log would be cut while the writes still go on.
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
    await until('that it was cut', () => (storage.log.bytes <= boundBytes ? true : undefined));
    t.equal(seen.size, partitions);
    t.ok(most <= 4, `${most} at a time`);
    for (const group of groups) t.matchStrict(valueOf(replica.member(group).reader, 'k'), /^47 v/);
    await replica.close();
  },
);
