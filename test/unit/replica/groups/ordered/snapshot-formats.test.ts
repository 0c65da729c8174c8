import t from 'tap';
import { logIndex, replicaId, term } from '../../../../../src/base/brand.js';
import { silentLogger } from '../../../../../src/base/logger.js';
import type { SnapshotChunk } from '../../../../../src/engines/raft/messages.js';
import { createMemberStats } from '../../../../../src/replica/groups/common/stats.js';
import { SnapshotReceiver } from '../../../../../src/replica/groups/ordered/snapshot-receiver.js';
import { SnapshotSender } from '../../../../../src/replica/groups/ordered/snapshot-sender.js';
import { MemoryCheckpoint } from '../../../../../src/storage/memory/memory-checkpoint.js';
import { SimulatedFileSystem } from '../../../../../src/storage/memory/simulated-file-system.js';
import type { CheckpointStore } from '../../../../../src/storage/storage.js';
import { markAt, put, thousandPairs } from '../../../../contract/storage-fixture.js';
import { contentOf, openStore } from '../../../storage/runs/fixture.js';

function runStore(): CheckpointStore {
  return openStore(new SimulatedFileSystem(), { tuning: { embeddedBytes: 100 } }).store;
}

/** Streams snapshots until one is installed. Returns the kind of the second chunk of each attempt. */
async function transfer(from: CheckpointStore, to: CheckpointStore): Promise<number[]> {
  const [leader, follower] = [replicaId('n1'), replicaId('n2')];
  const common = { stats: createMemberStats(), logger: silentLogger };
  const chunks: SnapshotChunk[] = [];
  const kinds: number[] = [];
  let nowMs = 0;
  const sender = new SnapshotSender({
    ...common,
    self: leader,
    store: from,
    send: (chunk) => chunks.push(chunk),
    onSent: () => undefined,
    nowMs: () => nowMs,
    compresses: true,
  });
  const receiver = new SnapshotReceiver({
    ...common,
    self: follower,
    store: to,
    clock: { monotonicMs: () => nowMs, wallMs: () => 0 },
    send: (response) => sender.onResponse(response),
    tryLock: () => true,
    unlock: () => undefined,
    appliedIndex: () => logIndex(0),
    onInstalled: () => undefined,
    onAborted: () => undefined,
    onFailed: (error) => t.error(error),
  });
  for (; to.mark === null && kinds.length < 3; nowMs += 60_000) {
    sender.start(follower, term(2), {});
    for (let chunk = chunks.shift(); chunk !== undefined; chunk = chunks.shift()) {
      if (chunk.sequence === 1) kinds.push(chunk.data[8] as number);
      receiver.onChunk(chunk);
    }
    await receiver.close();
  }
  return kinds;
}

t.test('a snapshot is sent as runs only where the store allows it', async (t) => {
  const [packedPairs, manifest] = [3, 4];
  const from = runStore();
  await from.write(markAt(1), thousandPairs(30));
  await from.write(markAt(2), [put('new', 'value')], [['k0100', 'k0200']]);
  const cases = [
    ['both keep runs', runStore(), [manifest]],
    ['another store', new MemoryCheckpoint(), [manifest, packedPairs]],
  ] as const;
  for (const [name, to, kinds] of cases) {
    t.strictSame(await transfer(from, to), kinds, name);
    t.equal(contentOf(to), contentOf(from));
  }
});
