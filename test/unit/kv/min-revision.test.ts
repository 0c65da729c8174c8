import t from 'tap';
import type { Revision } from '../../../src/base/brand.js';
import { BatchBuilder, decodeBatch, KvStateMachine, validateBatch } from '../../../src/state-machine/index.js';
import type { KvBase } from '../../../src/kv/records.js';
import type { Command } from '../../../src/kv/types.js';

const HIGH = (2 ** 40) as Revision;
const EMPTY: KvBase = { get: () => undefined, has: () => false, range: () => [] };

function batchOf(...commands: readonly Command[]): Uint8Array {
  const builder = new BatchBuilder();
  for (const command of commands) builder.addCommand(command);
  return builder.take();
}

const put = (key: string): Command => ({ operations: [{ op: 'put', key, value: Buffer.from('x') }] });
const raise = (minRevision: Revision): Command => ({ operations: [], minRevision });

for (const replays of [false, true]) {
  t.test(`a minimal revision raises the revision and changes no key${replays ? ', in a replay' : ''}`, async (t) => {
    const machine = KvStateMachine.open(EMPTY, null);
    const history = machine.keepHistory();
    if (replays) machine.defer();
    machine.applyBatch(batchOf(put('a'), put('b'), raise(HIGH), put('a'), put('c'), raise(7 as Revision)), null);
    t.strictSame([machine.reader.revision, machine.reader.size], [HIGH + 2, 3]);
    t.matchStrict(machine.reader.get('a'), { createRevision: 1, modRevision: HIGH + 1, version: 2 });
    t.equal(machine.reader.get('b')?.modRevision, 2);
    t.strictSame([history.first, history.last], [HIGH + 1, HIGH + 2], 'the history begins behind the gap');
    t.hasStrict(history.at(history.first), [{ key: 'a', item: { createRevision: 1, version: 2 } }]);
    t.hasStrict(history.at(history.last), [{ key: 'c', item: { createRevision: HIGH + 2 } }]);
    t.equal(KvStateMachine.open(EMPTY, machine.freeze().meta).reader.revision, HIGH + 2);
  });
}

t.test('a reader of the history gets the changes before a jump, and goes on behind it', async (t) => {
  const machine = KvStateMachine.open(EMPTY, null);
  const history = machine.keepHistory();
  const seen: number[] = [];
  history.onCrowded = () => seen.push(history.last);
  machine.applyBatch(batchOf(put('a'), put('b'), raise(HIGH), raise((2 * HIGH) as Revision), put('c')), null);
  t.strictSame(seen, [2, HIGH]);
  t.strictSame(
    [2, 3, HIGH + 1, 2 * HIGH + 2].map((next) => history.resumeAt(next)),
    [2, 2 * HIGH + 1, 2 * HIGH + 1, 2 * HIGH + 2],
  );
  t.equal(machine.usedRevisions, 3);
});

t.test('a checkpoint remembers a forced promotion until the revision has jumped', async (t) => {
  const forced = KvStateMachine.open(EMPTY, null);
  forced.applyBatch(batchOf(put('a')), null);
  forced.onForced();
  const machine = KvStateMachine.open(EMPTY, forced.freeze().meta);
  machine.applyBatch(batchOf(raise(1 as Revision)), null);
  t.equal(machine.awaitsFloor, true);
  machine.applyBatch(batchOf(raise(HIGH)), null);
  t.equal(KvStateMachine.open(EMPTY, machine.freeze().meta).awaitsFloor, false);
});

t.test('a minimal revision stands alone in its command, which earlier versions therefore refuse', async (t) => {
  const batch = batchOf(raise(5 as Revision));
  t.strictSame([...batch], [0x0a, 2, 0x50, 5]);
  t.strictSame(decodeBatch(batch), { ok: true, commands: [raise(5 as Revision)] });
  const [, length = 0, ...fields] = batchOf(put('a'));
  t.notOk(validateBatch(Uint8Array.of(0x0a, length + 2, ...fields, 0x50, 5)));
});
