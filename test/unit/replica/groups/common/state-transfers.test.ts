import t from 'tap';
import { logIndex, term } from '../../../../../src/base/brand.js';
import { KvorumError } from '../../../../../src/base/errors/error.js';
import { Checkpointer } from '../../../../../src/replica/groups/common/checkpointer.js';
import { StateTransfers } from '../../../../../src/replica/groups/common/state-transfers.js';
import { createMemberStats } from '../../../../../src/replica/groups/common/stats.js';
import type { KeyRange } from '../../../../../src/storage/storage.js';
import { formedBy } from '../../../../fixtures/membership.js';
import { exactly } from '../../../../fixtures/patterns.js';
import { memberOptions } from '../../../../fixtures/replica/member-options.js';

/** A member that has applied entries up to `applied`. */
function stage() {
  const member = memberOptions();
  const { store } = member;
  const state = { applied: 1, dropped: [] as KeyRange[] };
  const changes = () => [[`d${state.applied}`, new Uint8Array(1)] as const];
  const checkpointer = new Checkpointer({
    member,
    stats: createMemberStats(),
    appliesAhead: false,
    pinnedBytesMax: 0,
    kv: () => ({
      changes: 1,
      heapBytes: 0,
      flushBytes: 0,
      hasDeletes: false,
      freeze: () => ({ dropped: state.dropped, changes, meta: new Uint8Array(1), revision: 0 as never }),
      thaw: () => undefined,
      abandonFreeze: () => undefined,
    }),
    positions: () => new Map(),
    mark: () => {
      const isNew = state.applied > (store.mark?.index ?? 0);
      return isNew ? { index: logIndex(state.applied), term: term(1), membership: formedBy('n1') } : null;
    },
    termOf: () => term(1),
    pinned: () => null,
    onCheckpointed: () => undefined,
  });
  class Transfers extends StateTransfers {
    protected readonly checkpointer = checkpointer;
    protected readonly sender = { close: () => undefined };
    protected readonly receiver = { close: () => Promise.resolve() };
  }
  /** The next checkpoint finds no room. */
  const fillDisk = (): void => {
    const write = store.write.bind(store);
    store.write = () => {
      store.write = write;
      return Promise.reject(new KvorumError('disk_full'));
    };
  };
  return { checkpointer, fillDisk, state, store, transfers: new Transfers() };
}

t.test('a task that needs the checkpoint of all that is applied is given no older one', async (t) => {
  const { checkpointer, fillDisk, state, store, transfers } = stage();
  const seen: unknown[] = [];
  const look = (): Promise<void> =>
    transfers.withCheckpoint(store, (given, written) => {
      seen.push([given.mark?.index, written && [...written]]);
      return Promise.resolve();
    });
  await look();
  state.applied = 2;
  fillDisk();
  await t.rejects(look(), { code: exactly('disk_full') });
  t.equal(store.mark?.index, 1);
  await look();
  t.strictSame(seen, [
    [1, null],
    [2, ['d2']],
  ]);
  state.applied = 3;
  checkpointer.cancel();
  await t.rejects(look(), { code: exactly('draining') });
  t.equal(seen.length, 2);
});

t.test('nor is one that copies the state', async (t) => {
  const { fillDisk, state, store, transfers } = stage();
  await transfers.checkpointNow();
  state.applied = 2;
  fillDisk();
  await t.rejects(transfers.copy(store), { code: exactly('disk_full') });
  const copy = await transfers.copy(store);
  t.equal(copy?.mark.index, 2);
  copy?.close();
});

t.test('which records have changed is not known after a task that failed', async (t) => {
  const { state, store, transfers } = stage();
  await transfers.withCheckpoint(store, () => Promise.resolve());
  state.applied = 2;
  await t.rejects(transfers.withCheckpoint(store, () => Promise.reject(new Error('a half was not written'))));
  await transfers.withCheckpoint(store, (_store, written) => {
    t.equal(written, null);
    return Promise.resolve();
  });
});

t.test('the records of a dropped range count as written', async (t) => {
  const { state, store, transfers } = stage();
  await transfers.withCheckpoint(store, () => Promise.resolve());
  Object.assign(state, { applied: 2, dropped: [['d', 'e']] });
  await transfers.withCheckpoint(store, async (_store, written) => void t.strictSame(written, new Set(['d1', 'd2'])));
  t.strictSame([store.has('d1'), store.has('d2')], [false, true]);
});
