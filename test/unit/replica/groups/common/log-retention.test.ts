import t from 'tap';
import { groupId, logIndex, term } from '../../../../../src/base/brand.js';
import { LogRetention } from '../../../../../src/replica/groups/common/log-retention.js';
import type { MemberOptions } from '../../../../../src/replica/groups/common/options.js';

const LOG = groupId('default', 0);

/** The cuts of a log that is checkpointed at 120 and fills the WAL up to `heldIndex`, after a snapshot at 109. */
function cutsFor(heldIndex: number): readonly number[] {
  const cuts: number[] = [];
  const log = {
    bytes: 2,
    heldBytes: () => 2,
    heldBefore: () => heldIndex,
    cut: (_log: string, index: number) => cuts.push(index),
  };
  const checkpointed = new Map([[LOG, { log: LOG, index: logIndex(120), term: term(3) }]]);
  new LogRetention({
    member: { log, logBytesMax: 1, store: { bytes: 0 } } as unknown as MemberOptions,
    pinnedBytesMax: 0,
    kv: () => ({ flushBytes: 0 }),
    positions: () => checkpointed,
    termOf: () => term(3),
    baseIndex: () => 109,
    pinned: () => null,
    onCheckpointed: () => undefined,
  }).compact(checkpointed, 0, null);
  return cuts;
}

t.test('a full WAL is never cut before a snapshot, whose earlier terms the engine has forgotten', (t) => {
  t.strictSame([0, 106, 115].map(cutsFor), [[], [109], [115]]);
  t.end();
});
