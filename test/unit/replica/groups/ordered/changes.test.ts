import t from 'tap';
import type { AppliedState } from '../../../../../src/replica/groups/ordered/applied-state.js';
import { AppliedChanges } from '../../../../../src/replica/groups/ordered/changes.js';
import { HeldReads } from '../../../../../src/replica/routing/forwarding/held-reads.js';
import { MemoryCheckpoint } from '../../../../../src/storage/memory/memory-checkpoint.js';

/** A feed at each of whose turns a snapshot has replaced the state. */
function replacedFeed(): AppliedChanges {
  const kv = { keepHistory: () => ({ first: 1, last: 0, trim: () => undefined }) };
  return new AppliedChanges({ kv } as unknown as AppliedState, { retainBytes: 0, store: new MemoryCheckpoint() });
}

t.test('a snapshot wakes a held read once, although the read is held again', async (t) => {
  const feed = replacedFeed();
  const held = new HeldReads({ after: () => () => undefined });
  let reads = 0;
  const hold = (): void => held.hold(feed, 'queue', 1000, () => ++reads < 100 && hold());
  hold();
  feed.onApplied();
  t.equal(reads, 1);
  feed.onApplied();
  t.equal(reads, 2);
});

t.test('a listener that another has removed in the same turn is not called', async (t) => {
  const feed = replacedFeed();
  let calls = 0;
  feed.listen(() => stop());
  const stop = feed.listen(() => calls++);
  feed.onApplied();
  t.equal(calls, 0);
});
