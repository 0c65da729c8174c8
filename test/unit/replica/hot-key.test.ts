import t from 'tap';
import { logIndex, term, type Revision } from '../../../src/base/brand.js';
import type { Entry } from '../../../src/engines/entry.js';
import { AppliedState } from '../../../src/replica/groups/ordered/applied-state.js';
import { AppliedChanges } from '../../../src/replica/groups/ordered/changes.js';
import type { MemberStats } from '../../../src/replica/groups/common/stats.js';
import type { CheckpointStore } from '../../../src/storage/storage.js';
import { call, transaction } from '../kv/hostile-input.js';
import { batchOf, MapBase } from '../kv/support.js';
import { MemoryCheckpoint } from '../../../src/storage/memory/memory-checkpoint.js';

const MIB = 1024 * 1024;
const WRITES = 100;
/** Each one copies a bitmap of 1 MiB. */
const COMMANDS = Array.from({ length: WRITES }, (_, at) =>
  transaction(call('setbit', 'seen', String(8 * MIB - 1 - at), '1')),
);

/** Applies the entries turn by turn, as a member does. */
function replay(payloads: readonly Uint8Array[]): { turns: number; heldBytesMax: number; seen: number[] } {
  const state = new AppliedState(new MapBase() as unknown as CheckpointStore, term(0));
  const feed = new AppliedChanges(state, { retainBytes: MIB, store: new MemoryCheckpoint() });
  const found = { turns: 0, heldBytesMax: 0, seen: [] as number[] };
  feed.listen(() => {
    found.heldBytesMax = Math.max(found.heldBytesMax, state.kv.keepHistory().bytes);
    while (found.seen.length < feed.last) {
      found.seen.push(...feed.at((found.seen.length + 1) as Revision).map(({ revision }) => revision));
    }
  });
  state.add(
    payloads.map((payload, at): Entry => ({ index: logIndex(at + 1), term: term(1), kind: 'commands', payload })),
  );
  for (; !state.isIdle; found.turns++) {
    state.run(
      { entriesApplied: 0, commandsApplied: 0 } as MemberStats,
      (entry) => {
        state.kv.applyBatch(entry.payload, null);
        state.reached(entry);
      },
      () => false,
    );
    feed.onApplied();
  }
  return found;
}

t.test('small writes to a large value keep few versions of it, and watchers see every one', async (t) => {
  const entries = replay(COMMANDS.map((command) => batchOf(command)));
  const pipeline = replay([batchOf(...COMMANDS)]);
  for (const { heldBytesMax, seen } of [entries, pipeline]) {
    t.ok(heldBytesMax < 20 * MIB, `${heldBytesMax} bytes`);
    t.strictSame(
      seen,
      Array.from({ length: WRITES }, (_, at) => at + 1),
    );
  }
  t.equal(entries.turns, Math.ceil(WRITES / 16), 'a turn ends after 16 MiB');
});
