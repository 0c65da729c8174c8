/** Local reads, digests and abandoned freezes leave the replicated state and its bookkeeping as they were. */
import t from 'tap';
import { COMMANDS_LEVEL } from '../../../src/commands/table.js';
import { withTime } from '../../../src/kv/batch-time.js';
import type { Command, ResultSink } from '../../../src/kv/types.js';
import { Sessions, SESSION_BOUNDS } from '../../../src/state-machine/sessions.js';
import { digestSteps } from '../../../src/state-machine/state-digest.js';
import { CollectionState } from '../../fixtures/collection-state.js';
import { batchOf, bytes, fresh, textOf } from './support.js';

const NOW_MS = 1_800_000_000_000;
const KIB = 1024;

function call(line: string): Command {
  const [name = '', ...words] = line.split(' ');
  const list = [{ name, args: words.map(bytes) }];
  return { operations: [], calls: { list, keyBytes: KIB, valueBytes: KIB, level: COMMANDS_LEVEL } };
}

function withRecords(sizes: readonly number[]): CollectionState {
  const group = new CollectionState();
  group.transact((tx) => {
    const collection = tx.create('k', 'list');
    for (const [at, size] of sizes.entries()) collection.set(String(at).padStart(6), new Uint8Array(size));
    collection.length = sizes.length;
    tx.store(collection);
  });
  return group;
}

t.test('a read that hides expired keys in the middle of an entry changes no later command', async (t) => {
  const [leader, follower] = [fresh(), fresh()];
  // A blocked call reads as soon as it has its result, and a semisync leader may then hide keys by its own clock.
  const reading: ResultSink = { onPut: () => undefined, onResult: () => leader.hideUntil(NOW_MS + 1000) };
  const entries = [[call('set n 5 px 500')], [call('lpop none'), call('incr n')]];
  for (const commands of entries) {
    leader.applyBatch(withTime(batchOf(...commands), NOW_MS), reading);
    follower.applyBatch(withTime(batchOf(...commands), NOW_MS), null);
  }
  t.equal(leader.digest(), follower.digest());
  t.equal(textOf(leader.reader.get('n')), '6');
});

t.test('an abandoned freeze keeps the reasons for the next checkpoint', async (t) => {
  const group = withRecords([8 * KIB]);
  const { state } = group;
  group.transact((tx) => tx.put('large', new Uint8Array(2 * KIB), null));
  group.transact((tx) => tx.delete('k'));
  const { valueBytes } = state;
  t.ok(valueBytes >= 10 * KIB);
  state.freeze();
  state.abandonFreeze();
  t.strictSame([state.valueBytes, state.hasDeletes, state.elements.hasDeletes], [valueBytes, true, true]);
  state.freeze();
  state.thaw();
  t.strictSame([state.valueBytes, state.hasDeletes], [0, false]);
});

t.test('a step of a digest reads few bytes, also where large elements follow small ones', async (t) => {
  const { state } = withRecords([...Array<number>(1500).fill(1), ...Array<number>(40).fill(200 * KIB)]);
  const pages: number[] = [];
  let records = 0;
  const steps = digestSteps(
    {
      revision: state.revision,
      size: state.size,
      timeMs: state.timeMs,
      level: state.level,
      scan: (options) => state.scan(options),
      scanElements(range) {
        const page = state.elements.scan(range);
        records += page.length;
        pages.push(page.reduce((sum, [, value]) => sum + value.length, 0));
        return page;
      },
    },
    new Sessions(SESSION_BOUNDS),
  );
  while (steps.next().done !== true);
  t.equal(records, 1540 + 2, 'the elements, their owner and the counter of ids');
  t.ok(Math.max(...pages) < 512 * KIB);
});
