import { Buffer } from 'node:buffer';
import t from 'tap';
import { withTime } from '../../../../../src/kv/batch-time.js';
import { ByteWriter } from '../../../../../src/kv/byte-writer.js';
import type { Command } from '../../../../../src/kv/types.js';
import { withReceipt } from '../../../../../src/replica/groups/execution/receipt.js';
import {
  changeSetsIn,
  compareEffects,
  CURRENT,
  Leader,
  Member,
  multi,
  START_MS,
} from '../../../../fixtures/effects.js';
import { effort } from '../../../../fixtures/effort.js';
import { batchOf } from '../../../kv/support.js';

t.test('change sets give the states, revisions, changes and events of write commands', async (t) => {
  compareEffects(t, CURRENT, CURRENT, effort(8, 400));
});

t.test('write commands are logged where records would be much longer, or cannot say what happened', async (t) => {
  const leader = new Leader();
  const members = Array.from({ length: 500 }, (_, at) => [String(at), `member-${at}`]).flat();
  leader.execute([multi(['set', 'bits', 'x'.repeat(1000)]), multi(['zadd', 'z', ...members])]);
  const logged = (...commands: Command[]): boolean[] => changeSetsIn(leader.execute(commands));
  const count = multi(['incr', 'n']);
  t.strictSame(logged(count, multi(['setbit', 'bits', '0', '1']), count), [true, false, true]);
  t.strictSame(logged(multi(['zadd', 'z', '250.5', 'new'])), [false], 'it rewrites a tree node');
  const additions = Array.from({ length: 100 }, (_, at) => multi(['zadd', 'z', '250.5', `new-${at}`]));
  t.strictSame(new Set(logged(...additions)), new Set([true]), 'they share their nodes');
  t.strictSame(
    logged(multi(['mset', ...members, ...members.map((each) => `${each}+`), ...members.map((each) => `${each}-`)])),
    [false],
  );
  t.strictSame(logged(multi(['flushdb'], ['incr', 'n']), count), [false, true]);
});

t.test('a read between two commands sees the first and not the second', async (t) => {
  const count = multi(['incr', 'n']);
  const { kv } = new Member();
  const seen: string[] = [];
  const onResult = (): void => {
    const { end, source, start } = kv.reader.get('n')!;
    seen.push(Buffer.from(source.subarray(start, end)).toString());
  };
  kv.applyBatch(new Leader().execute([count, count, count, count, count], START_MS, [1, 3]), { onPut() {}, onResult });
  t.strictSame(seen, ['1', '3', '3', '5', '5']);
});

t.test('a short value in the history pins neither the records nor the replies of its entry', async (t) => {
  const pinnedBy = (entry: Uint8Array): number => {
    const { kv } = new Member();
    const history = kv.keepHistory();
    kv.applyBatch(entry, null);
    return history.at(history.first)[0]?.item?.source.buffer.byteLength ?? Number.NaN;
  };
  const write = multi(['set', 'k', 'short']);
  t.ok(pinnedBy(new Leader().execute([write, multi(['hset', 'h', 'f', 'x'.repeat(20_000)])])) < 100);
  const answers = [{ replies: [new Uint8Array(200_000)], published: [] }];
  const [entry] = withReceipt({ ticket: 1, answers }, batchOf(write), new ByteWriter());
  t.ok(entry !== undefined && pinnedBy(withTime(entry, START_MS)) < 100);
});

t.test('strings of every length keep their bytes, and a short one pins at most one block', async (t) => {
  const values = Array.from({ length: 300 }, (_, at) => String(at % 10).repeat((7 * at) % 200));
  const entry = new Leader().execute(values.map((value, at) => multi(['setnx', `k${at}`, value])));
  t.strictSame(new Set(changeSetsIn(entry)), new Set([true]));
  const { kv } = new Member();
  kv.applyBatch(entry, null);
  const items = values.map((_, at) => kv.reader.get(`k${at}`)!);
  t.strictSame(
    items.map(({ end, source, start }) => Buffer.from(source.subarray(start, end)).toString()),
    values,
  );
  t.equal(Math.max(...items.map(({ source }) => source.buffer.byteLength)), 1024);
});

const SAMPLE = [
  multi(['set', 'k', 'v', 'px', '1000'], ['rpush', 'list', 'a', 'b']),
  multi(['get', 'k'], ['llen', 'list']),
  multi(['del', 'k'], ['lpop', 'list'], ['append', 'raw', '\x1b']),
];

t.test('the format is pinned', async (t) => {
  const entry = new Leader().execute(SAMPLE);
  const pinned = [
    '1100505c18a30100000a89010a04080660036a8001010003016b00046c6973740a000100016c04000001620372617700076e',
    '036e6577240373657467066578706972656c057270757368670364656c6c046c706f702406617070656e640302003101e8a7',
    'f1c2b13401760114010300020005000001000200000103010003000001040203000100021101011b040400050100020602',
  ];
  t.equal(Buffer.from(entry).toString('hex'), pinned.join(''));
});
