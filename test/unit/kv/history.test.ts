import t from 'tap';
import type { Revision } from '../../../src/base/brand.js';
import { withTime } from '../../../src/kv/batch-time.js';
import { ChangeHistory } from '../../../src/kv/history.js';
import { COLLECTION_TYPES, type Item } from '../../../src/kv/types.js';
import type { Command, KeyString } from '../../../src/state-machine/index.js';
import { batchOf, bytes, fresh, put, textOf } from './support.js';
import * as fc from '../../fixtures/fast-check.js';

type Row = readonly [revision: number, key: string, value: string | null, created?: number, version?: number];

function read(history: ChangeHistory): Row[] {
  const rows: Row[] = [];
  for (let revision = history.first; revision <= history.last; revision++) {
    for (const { item, key, revision: at } of history.at(revision)) {
      rows.push(item === null ? [at, key, null] : [at, key, textOf(item), item.createRevision, item.version]);
    }
  }
  return rows;
}

t.test('each change of a command has its revision, and a command without effect has none', (t) => {
  const machine = fresh();
  const history = machine.keepHistory();
  machine.applyBatch(batchOf({ operations: [put('a', '1')] }, { operations: [put('a', '2')] }), null);
  machine.applyBatch(batchOf({ operations: [put('b', 'x'), { op: 'delete', key: 'a' }] }), null);
  machine.applyBatch(batchOf({ operations: [{ op: 'delete', key: 'a' }] }), null);
  machine.applyBatch(batchOf({ operations: [{ op: 'increment', key: 'n', delta: 7n }] }), null);
  t.strictSame(read(history), [
    [1, 'a', '1', 1, 1],
    [2, 'a', '2', 1, 2],
    [3, 'b', 'x', 3, 1],
    [3, 'a', null],
    [4, 'n', '7', 4, 1],
  ]);
  t.equal(machine.keepHistory(), history, 'there is one');
  t.end();
});

t.test('keys whose time is over', (t) => {
  const machine = fresh();
  const history = machine.keepHistory();
  const expiring = { ...put('a', '1'), ttlMs: 50 };
  machine.applyBatch(withTime(batchOf({ operations: [expiring] }, { operations: [put('b', '1')] }), 1000), null);
  machine.applyBatch(withTime(batchOf({ operations: [{ op: 'delete', key: 'b' }] }), 1050), null);
  t.strictSame(read(history), [
    [1, 'a', '1', 1, 1],
    [2, 'b', '1', 2, 1],
    [3, 'b', null],
    [4, 'a', null],
  ]);
  t.strictSame(
    [3, 4].map((revision) => history.at(revision as Revision)[0]?.hasExpired),
    [undefined, true],
  );
  t.end();
});

t.test('what happened before it was asked for is not held', (t) => {
  const machine = fresh();
  machine.applyBatch(batchOf({ operations: [put('a', '1')] }), null);
  const history = machine.keepHistory();
  t.strictSame([history.first, history.last], [2, 1]);
  machine.applyBatch(batchOf({ operations: [put('a', '2')] }), null);
  t.strictSame(read(history), [[2, 'a', '2', 1, 2]]);
  t.end();
});

const aKey = fc.constantFrom<KeyString[]>('a', 'b', 'c');
const aCommand: fc.Arbitrary<Command> = fc
  .array(
    fc.oneof(
      fc
        .record({ key: aKey, value: fc.string({ maxLength: 9, unit: 'grapheme-ascii' }) })
        .map(({ key, value }) => put(key, value)),
      aKey.map((key) => ({ op: 'delete' as const, key })),
      aKey.map((key) => ({ ...put(key, 'first'), condition: { kind: 'absent' as const } })),
    ),
    { minLength: 1, maxLength: 3 },
  )
  .map((operations) => ({ operations }));

t.test('the last changes lead from one state to the next, however much was forgotten', (t) => {
  const steps = fc.array(
    fc.record({ commands: fc.array(aCommand, { minLength: 1, maxLength: 200 }), keep: fc.nat(300) }),
    {
      minLength: 1,
      maxLength: 8,
    },
  );
  fc.assert(
    fc.property(steps, (all) => {
      const machine = fresh();
      const history = machine.keepHistory();
      const seen = new Map<string, Row>();
      let next = 1;
      for (const { commands, keep } of all) {
        machine.applyBatch(batchOf(...commands), null);
        const rows = read(history).filter(([revision]) => revision >= next);
        for (const row of rows) seen.set(row[1], row);
        next = history.last + 1;
        history.trim(keep, Infinity);
        t.ok(history.last - history.first + 1 <= keep);
        t.equal(history.last, machine.reader.revision);
        for (const key of ['a', 'b', 'c']) {
          const item = machine.reader.get(key);
          const [, , value = null, created, version] = seen.get(key) ?? [];
          const now =
            item === undefined ? [null, undefined, undefined] : [textOf(item), item.createRevision, item.version];
          t.strictSame([value, created, version], now);
        }
      }
      history.trim(0, 0);
      t.equal(history.bytes, 0, 'all that was counted is given back');
    }),
    { seed: 15, numRuns: 60 },
  );
  t.end();
});

t.test('the payload of a lone put counts its objects too', (t) => {
  const machine = fresh();
  const history = machine.keepHistory();
  const payload = () => batchOf({ operations: [put('a', 'x')] });
  for (let count = 0; count < 1000; count++) machine.applyBatch(payload(), null);
  history.trim(Infinity, 100 * (128 + payload().length));
  t.strictSame([history.first, history.last], [901, 1000]);
  t.end();
});

t.test('bytes are bounded as well', (t) => {
  const machine = fresh();
  const history = machine.keepHistory();
  for (let count = 0; count < 1000; count++) {
    machine.applyBatch(batchOf({ operations: [put('a', 'x'.repeat(1000))] }), null);
  }
  history.trim(Infinity, 100_000);
  t.ok(history.bytes <= 100_000 && history.bytes > 98_000, 'payloads are counted once');
  t.equal(history.last, 1000);
  t.end();
});

const FIRST = 1 as Revision;

t.test('an item reads back as it was committed, a collection as its length', async (t) => {
  const history = new ChangeHistory(0 as Revision);
  const common = { createRevision: FIRST, modRevision: FIRST, version: 2 ** 40 };
  const text = { source: bytes('-abc-'), start: 1, end: 4, ...common };
  const header = { source: Uint8Array.of(9, 7, 0x80, 0x80, 1, 1, 5), start: 1, end: 7, ...common };
  const summary = { source: Uint8Array.of(0, 0x80, 0x80, 1, 0), start: 0, end: 5, ...common };
  const cases: readonly (readonly [given: Item | null, kept?: Item])[] = [
    [text],
    [{ ...text, isRaw: true }],
    [{ ...text, expiresAtMs: Number.MAX_SAFE_INTEGER }],
    [null],
    ...COLLECTION_TYPES.map(
      (type) =>
        [
          { ...header, type, expiresAtMs: 5 },
          { ...summary, type, expiresAtMs: 5 },
        ] as const,
    ),
  ];
  history.commit(new Map(cases.map(([given], at) => [String(at), given])));
  const expected = cases.map(([given, kept = given], at) => ({ key: String(at), revision: 1, item: kept }));
  t.strictSame(history.at(FIRST), expected);
  t.equal(history.bytes, cases.length * (128 + 1) + 3 * 3 + COLLECTION_TYPES.length * 5);
});

t.test('a revision is kept whole or not at all, with its cause', async (t) => {
  const history = new ChangeHistory(0 as Revision);
  const cause = { events: [] };
  history.keepsCauses = true;
  for (const count of [300, 0, 200, 1]) {
    history.commit(new Map(Array.from({ length: count }, (_, at) => [String(at), null])));
    if (count === 200) history.explain(cause);
  }
  history.trim(Infinity, history.bytes - 1);
  const revisions = [2, 3, 4] as Revision[];
  t.equal(history.first, 2);
  t.strictSame(
    revisions.map((revision) => history.at(revision).length),
    [0, 200, 1],
  );
  t.strictSame(
    revisions.map((revision) => history.causeOf(revision)),
    [null, cause, null],
  );
  history.trim(1, Infinity);
  t.strictSame([history.first, history.bytes], [4, 128 + 1]);
});
