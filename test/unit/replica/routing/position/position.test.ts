import t from 'tap';
import { originId, revision, term } from '../../../../../src/base/brand.js';
import { locate } from '../../../../../src/replica/routing/position/position.js';
import { frameText, markText, parseId } from '../../../../../src/replica/routing/position/text.js';
import type { Lineage, Position, Seen } from '../../../../../src/replica/router.js';
import type { KeyspaceRecord } from '../../../../../src/replica/control/metadata/records.js';
import { splitDone } from '../../../../../src/replica/control/splits/split.js';
import { positionIn } from '../../../../../src/replica/routing/session/scope.js';

const HISTORY = { cluster: 'aa', created: 7 };
const FOUR: Lineage = { history: HISTORY, partitions: 4, isSplit: true };

function at(value: number, epoch?: number): Seen {
  return { revision: revision(value), ...(epoch !== undefined && { epoch: term(epoch) }) };
}

function position(
  partitions: number | null,
  marks: Record<number, Seen>,
  history: Position['history'] = HISTORY,
): Position {
  return { history, partitions, marks: new Map(Object.entries(marks).map(([key, mark]) => [Number(key), mark])) };
}

function outcome(asked: Position, lineage = FOUR): unknown {
  const located = locate(asked, lineage, 'k');
  return located.kind === 'here' ? Object.fromEntries(located.marks) : `${located.kind} ${located.error.code}`;
}

t.test('a split gives both children the mark of their parent, without its epoch', async (t) => {
  t.strictSame(outcome(position(4, { 3: at(9, 130) })), { 3: at(9, 130) });
  t.strictSame(outcome(position(2, { 1: at(9, 130) })), { 2: at(9), 3: at(9) });
  const dots = { dots: [{ origin: originId('n1~a'), seq: 3 }], counter: 5 };
  t.strictSame(outcome(position(1, { 0: dots })), { 0: dots, 1: dots, 2: dots, 3: dots });
});

t.test('a later layout or creation is waited for, another history is refused', async (t) => {
  const marks = { 0: at(1) };
  t.equal(outcome(position(8, marks)), 'ahead dependencies_not_satisfied');
  t.equal(outcome(position(4, marks, { cluster: 'aa', created: 8 })), 'ahead dependencies_not_satisfied');
  t.equal(outcome(position(8, marks, { cluster: 'aa', created: 6 })), 'lost causal_history_lost');
  t.equal(outcome(position(4, marks, { cluster: 'bb', created: 8 })), 'lost causal_history_lost');
  const unidentified = { ...FOUR, history: { cluster: null, created: 7 } };
  t.equal(outcome(position(4, marks), unidentified), 'ahead dependencies_not_satisfied');
  t.strictSame(outcome(position(4, marks, { cluster: null, created: 7 })), marks);
  t.strictSame(outcome(position(4, marks, null)), marks, 'a position of an older version names no history');
});

t.test('a position from before a promotion by force is refused after splits as well', async (t) => {
  const reports = { memberships: { 0: {}, 1: { forcedEpoch: 130 } } };
  const record = { config: { partitions: 2 }, splitting: { reports } } as unknown as KeyspaceRecord;
  const { forcedEpochs } = splitDone(splitDone(record));
  const lineage = { ...FOUR, partitions: 8, forcedEpochs };
  t.equal(outcome(position(2, { 1: at(9, 64) }), lineage), 'lost causal_history_lost');
  t.hasStrict(outcome(position(2, { 0: at(3, 64), 1: at(9, 130) }), lineage), { 0: at(3), 7: at(9) });
});

t.test('the entries of a token, also those of older versions, are one position', async (t) => {
  const of = (entries: Record<string, Seen>): unknown => positionIn(new Map(Object.entries(entries)), 'k', FOUR);
  t.strictSame(of({ k: at(5), kk: at(6), 'kk/1': at(7) }), position(1, { 0: at(5) }, null));
  t.strictSame(of({ 'k/1': at(5) }), position(null, { 1: at(5) }, null));
  t.strictSame(of({ 'k/1': at(5), 'k/3x4': at(6) }), position(4, { 3: at(6) }, null));
  const joined = { 'k@aa.7.2': {}, 'k/1': at(5, 130), 'k@aa.7.x4': {}, 'k/3x4': at(6, 64) };
  t.strictSame(of(joined), position(4, { 2: at(5), 3: at(6, 64) }));
  t.matchStrict(of({ 'k@aa.7.1': {}, 'k@aa.2.1': {}, k: at(5) }), { history: { created: 2 } });
  t.equal(of({ 'k@aa.2.1': {}, k: at(0) }), null, 'a client that has seen nothing loses nothing');
});

t.test('ids', async (t) => {
  for (const text of [
    '7',
    '7-64,9-65',
    '7@aa.0.1',
    '7,9@.3.2',
    '7@aa.3.4.k2',
    '7,9@aa.3.4.p2',
    '7@aa.0.1~',
    '7@aa.0.1~_w',
  ]) {
    const id = parseId(text);
    const frame = id === null || id.frame === null ? '' : frameText(id.frame, id.marks.length);
    t.equal(`${id?.marks.map(markText).join(',')}${frame}`, text);
  }
  for (const text of [
    '',
    '7,',
    '1,2,3',
    '7@',
    '7@aa.0.3',
    '7@aa.0.0',
    '7@aa.0.8192',
    '7,9@aa.0.1',
    '7@aa.0.2.k2',
    '7@aa.0.1@aa.0.1',
  ]) {
    t.equal(parseId(text), null, text);
  }
});
