import { inspect } from 'node:util';
import t from 'tap';
import { createPrng } from '../../../src/base/prng.js';
import { PAGED_STRINGS_LEVEL } from '../../../src/kv/feature-level.js';
import type { KvStateMachine } from '../../../src/state-machine/index.js';
import { withTime } from '../../../src/kv/batch-time.js';
import { applyAll, batchOf, bytes, fresh } from '../kv/support.js';
import { plain } from '../lua/support.js';

const MIB = 1024 * 1024;

/** Applies the lines as one transaction. */
function apply(machine: KvStateMachine, level: number, ...lines: readonly string[]): unknown {
  const list = lines.map((line) => line.split(' ')).map(([name = '', ...args]) => ({ name, args: args.map(bytes) }));
  const batch = batchOf({ operations: [], calls: { list, keyBytes: 8, valueBytes: 2 * MIB, level } });
  const [result] = applyAll(machine, withTime(batch, 1_800_000_000_000));
  return result !== undefined && 'operations' in result ? plain(result.replies ?? null) : null;
}

t.test('edits by pages give the replies, values and history of edits by whole copies', async (t) => {
  const random = createPrng(1);
  const [key, offset] = [() => `k${random.between(0, 1)}`, () => random.between(0, 9000)];
  const text = (): string => ''.padEnd(random.between(0, 1500), random.uint32().toString(36));
  const lines = [
    () => `setrange ${key()} ${offset()} ${text()}`,
    () => `append ${key()} ${text()}`,
    () => `setbit ${key()} ${8 * offset()} ${random.between(0, 1)}`,
    () => `bitfield ${key()} incrby i61 ${8 * offset() + 3} -77 get u9 ${8 * offset()}`,
    () => `getrange ${key()} ${offset()} ${offset()}`,
    () => `getbit ${key()} ${8 * offset()}`,
    () => `${['get', 'strlen', 'bitcount', 'persist', 'pttl', 'del', 'incr'][random.between(0, 6)]} ${key()}`,
    () => `expire ${key()} 100`,
    () => `copy ${key()} ${key()} replace`,
  ];
  const machines = [PAGED_STRINGS_LEVEL, PAGED_STRINGS_LEVEL - 1].map((level) => {
    const machine = fresh();
    return { level, machine, history: machine.keepHistory() };
  });
  const differing: string[][] = [];
  for (let step = 0; step < 400; step++) {
    const calls = Array.from(
      { length: random.between(1, 4) },
      () => lines[random.between(0, lines.length - 1)]?.() ?? '',
    );
    const [paged, whole] = machines.map(({ level, machine }) =>
      inspect(apply(machine, level, ...calls), { maxStringLength: null }),
    );
    if (paged !== whole) differing.push(calls);
  }
  t.strictSame(differing, []);
  const [paged, whole] = machines.map(({ history }) =>
    Array.from({ length: history.last }, (_, at) => history.at((at + 1) as typeof history.last))
      .flat()
      .map(
        ({ item }) =>
          item && `${item.expiresAtMs} ${Buffer.from(item.source).toString('base64', item.start, item.end)}`,
      ),
  );
  t.ok((paged?.length ?? 0) > 200);
  t.ok(String(paged) === String(whole), 'each revision keeps its value');
});

t.test('small edits and reads of a large string copy no more than their pages', async (t) => {
  const machine = fresh();
  machine.keepHistory();
  apply(machine, PAGED_STRINGS_LEVEL, `setrange k ${MIB} x`);
  const { flushBytes } = machine;
  t.equal(
    machine.reader.get('k')?.pages?.takeNewBytes(),
    MIB + 1 + 1024,
    'zeros count, since a checkpoint writes them',
  );
  const lines = 'setbit k 1 1;getbit k 1;append k y;strlen k;getrange k -2 -1;bitfield k set u8 8 1;expire k 9;ttl k';
  const replies = lines.split(';').map((line) => apply(machine, PAGED_STRINGS_LEVEL, line));
  t.equal(String(replies), `0,1,${MIB + 2},${MIB + 2},xy,0,1,9`);
  apply(machine, PAGED_STRINGS_LEVEL, 'object encoding k', 'object refcount k', 'incr k');
  machine.reader.scan({ start: '', end: null, limit: 9, maxBytes: 9 * MIB, keysOnly: true });
  t.equal(machine.reader.get('k')?.pages?.takeNewBytes(), 3 * 1024 + 1);
  t.ok(machine.flushBytes < flushBytes + 100, 'the memtable counts the string once');
});

t.test('the history is charged for the edited pages, whatever is read, and bounds the others', async (t) => {
  const machine = fresh();
  const history = machine.keepHistory();
  const edit = (line: string): void => {
    apply(machine, PAGED_STRINGS_LEVEL, line);
    history.trim(Infinity, MIB);
  };
  edit(`setrange k ${MIB} x`);
  const read = new Set<unknown>();
  for (let bit = 0; bit < 400; bit++) {
    edit(`setbit k ${8 * 2000 * bit} 1`);
    if (bit % 2 === 0) read.add(machine.reader.get('k')?.source[2000 * bit]);
  }
  t.strictSame([...read], [0x80]);
  const joined = (): Uint8Array | undefined => history.at(history.last)[0]?.item?.source;
  if (!t.equal(history.first, 1, 'all revisions are retained')) return;
  t.equal(joined() === joined(), false, 'a revision keeps no joined bytes');
  t.ok(Buffer.from(joined() ?? []).equals(machine.reader.get('k')?.source ?? bytes('')));
  for (let key = 0; key < 10; key++) {
    edit(`setrange k${key} ${MIB} x`);
    t.equal(machine.reader.get(`k${key}`)?.source.length, MIB + 1);
  }
  edit('setbit k9 0 1');
  t.equal(history.last - history.first, 4, 'the last four strings that a reader has joined');
});
