/** Stream behavior that the comparison with redis-server cannot show: times, limits, budgets, and the waits of blocked calls. */
import t from 'tap';
import { latin1ToBytes } from '../../../native-like/bytes/index.js';
import { LIMITS } from '../../../src/base/limits.js';
import { stringOf } from '../../../src/commands/arguments.js';
import { BUDGET } from '../../../src/commands/budget.js';
import { sizeOfReply } from '../../../src/commands/reply-limit.js';
import { callNamed, runCall } from '../../../src/commands/table.js';
import type { Reply, Transaction } from '../../../src/commands/types.js';
import type { Source, Wait } from '../../../src/commands/wait.js';
import { ENTRY_STRINGS_MAX, Stream } from '../../../src/kv/collections/stream.js';
import { encodeReply, MemoryCallState } from '../../fixtures/call-state.js';
import { CollectionState } from '../../fixtures/collection-state.js';
import { effort } from '../../fixtures/effort.js';

const MIB = 1024 * 1024;
const MAX = '18446744073709551615';

function call(tx: Transaction, line: string, ...more: readonly Uint8Array[]): Reply {
  const [name = '', ...args] = line.split(' ');
  return runCall(tx, callNamed(name.toLowerCase()), [...args.map(latin1ToBytes), ...more]);
}

/** The scalars of a call's reply, separated by spaces. */
function ask(tx: Transaction, line: string, ...more: readonly Uint8Array[]): string {
  const lines = encodeReply(call(tx, line, ...more)).split('\r\n');
  return lines.filter((each) => !/^([*$]\d+)?$/.test(each)).join(' ');
}

function waitOf(line: string): Wait | null {
  const [name = '', ...args] = line.split(' ');
  return callNamed(name.toLowerCase()).blocks?.(args.map(latin1ToBytes)) ?? null;
}

/** The entries of the first stream in a reply of XREADGROUP. */
function deliveredBy(tx: Transaction, line: string): readonly Reply[] {
  const { keyed } = call(tx, line) as Extract<Reply, { keyed: unknown }>;
  return keyed[0]?.[1] as readonly Reply[];
}

class ClockedState extends MemoryCallState {
  clockMs = 5000;

  override get nowMs(): number {
    return this.clockMs;
  }
}

t.test('generated ids follow the clock, and never go back with it', async (t) => {
  const tx = new ClockedState();
  t.strictSame([ask(tx, 'XADD s * f v'), ask(tx, 'XADD s * f v')], ['5000-0', '5000-1']);
  tx.clockMs = 4000;
  t.equal(ask(tx, 'XADD s * f v'), '5000-2');
  tx.clockMs = 6000;
  t.equal(ask(tx, 'XADD s * f v'), '6000-0');
  ask(tx, `XADD s 6000-${MAX} f v`);
  t.matchStrict(ask(tx, 'XADD s 6000-* f v'), /^-ERR The ID specified in XADD is equal or smaller/);
  t.equal(ask(tx, 'XADD s * f v'), '6001-0');
  ask(tx, `XADD s ${MAX}-${MAX} f v`);
  t.matchStrict(ask(tx, 'XADD s * f v'), /^-ERR The stream has exhausted the last possible ID/);
  t.equal(ask(tx, `XREAD STREAMS s ${MAX}-${MAX}`), '*-1');
});

t.test('deliveries and claims set the idle times of entries and consumers', async (t) => {
  const tx = new ClockedState();
  for (const line of ['XGROUP CREATE s g 0 MKSTREAM', 'XADD s 1 f v', 'XADD s 2 f v']) ask(tx, line);
  ask(tx, 'XREADGROUP GROUP g ann STREAMS s >');
  tx.clockMs += 100;
  t.equal(ask(tx, 'XCLAIM s g bob 101 1 JUSTID'), '');
  t.equal(ask(tx, 'XCLAIM s g bob 100 1 1 IDLE 30 JUSTID'), '1-0');
  t.equal(ask(tx, 'XPENDING s g - + 9'), '1-0 bob :30 :1 2-0 ann :100 :1');
  t.equal(ask(tx, 'XPENDING s g IDLE 31 - + 9'), '2-0 ann :100 :1');
  t.equal(
    ask(tx, 'XINFO CONSUMERS s g'),
    'name ann pending :1 idle :100 inactive :100 name bob pending :1 idle :0 inactive :0',
  );
  ask(tx, 'XREADGROUP GROUP g ann STREAMS s 0');
  tx.clockMs += 5;
  t.equal(ask(tx, 'XAUTOCLAIM s g cy 6 0'), '0-0 1-0 f v');
  t.equal(ask(tx, 'XPENDING s g - + 9'), '1-0 cy :0 :2 2-0 ann :5 :2');
});

t.test('a call without a consumer that finds nothing to do writes nothing', async (t) => {
  const tx = new MemoryCallState();
  for (const line of ['XADD s 1 f v', 'XGROUP CREATE s g $']) ask(tx, line);
  const { writeCount } = tx;
  const lines = ['XACK s g 1', 'XDEL s 2', 'XACKDEL s g IDS 1 1', 'XDELEX s DELREF IDS 1 2', 'XTRIM s MINID 1 ACKED', 'XTRIM s MINID ~ 1', 'XADD s 1 f v']; // prettier-ignore
  for (const line of lines) ask(tx, line);
  t.equal(tx.writeCount, writeCount);
});

t.test('logged calls below feature level 5 know no reference policy', async (t) => {
  const tx = Object.assign(new MemoryCallState(), { level: 4 });
  t.matchStrict(ask(tx, 'XADD s KEEPREF 1 f v'), /^-ERR Invalid stream ID/);
  t.equal(ask(tx, 'XTRIM s MAXLEN 0 ACKED'), '-ERR syntax error');
});

t.test('entries and names above their limits are refused, and change nothing', async (t) => {
  const tx = new MemoryCallState({ valueBytes: 100 });
  const large = new Uint8Array(4 * MIB);
  t.matchStrict(ask(tx, 'XADD s *', large, large), /^-ERR Elements are too large to be stored/);
  const name = 'n'.repeat(101);
  const refusal = '-ERR The name has 101 bytes, the limit is 100 (limits.valueBytes)';
  t.equal(ask(tx, `XGROUP CREATE s ${name} 0 MKSTREAM`), refusal);
  t.equal(tx.size, 0);
  for (const line of ['XADD s 1 f v', 'XGROUP CREATE s g 0']) ask(tx, line);
  const lines = [`XGROUP CREATECONSUMER s g ${name}`, `XREADGROUP GROUP g ${name} STREAMS s >`, `XCLAIM s g ${name} 0 1 FORCE`, `XAUTOCLAIM s g ${name} 0 0`]; // prettier-ignore
  for (const line of lines) t.equal(ask(tx, line), refusal);
  t.equal(ask(tx, 'XINFO CONSUMERS s g'), '');
});

t.test('a consumer gets no more entries than its reply can hold', async (t) => {
  const tx = new MemoryCallState();
  ask(tx, 'XGROUP CREATE s g 0 MKSTREAM');
  for (let left = 10; left > 0; left--) call(tx, 'XADD s * f', new Uint8Array(7 * MIB));
  t.matchStrict(ask(tx, 'XRANGE s - +'), /^-ERR Reply too large/);
  for (const count of [3, 3, 3, 1]) t.equal(deliveredBy(tx, 'XREADGROUP GROUP g c STREAMS s >').length, count);
  t.equal(deliveredBy(tx, 'XREADGROUP GROUP g c STREAMS s 0').length, 3);
  const [cursor, claimed] = call(tx, 'XAUTOCLAIM s g other 0 0') as [Uint8Array, Reply[]];
  t.strictSame([stringOf(cursor), claimed.length], [`${tx.nowMs}-3`, 3]);
});

t.test('the largest entry is delivered in a reply of its own', async (t) => {
  const tx = new MemoryCallState();
  const xadd = (strings: number): Reply => {
    const fields = Array.from({ length: strings }, () => new Uint8Array(40));
    return runCall(tx, callNamed('xadd'), [...['s', '*'].map(latin1ToBytes), ...fields]);
  };
  ask(tx, 'XGROUP CREATE s g 0 MKSTREAM');
  t.matchStrict(xadd(ENTRY_STRINGS_MAX + 2), { error: /^ERR Elements are too large/ });
  for (const strings of [ENTRY_STRINGS_MAX / 2, ENTRY_STRINGS_MAX]) xadd(strings);
  for (let left = 2; left > 0; left--) {
    const delivered = deliveredBy(tx, 'XREADGROUP GROUP g c NOACK STREAMS s >');
    t.strictSame([delivered.length, sizeOfReply(delivered) < LIMITS.replyBytes], [1, true]);
  }
});

t.test('the work of a call does not grow with the stream, and one call can remove everything', async (t) => {
  const length = effort(20_000, 200_000);
  const state = new CollectionState();
  const workOf = (line: string): number =>
    state.transact((tx) => {
      t.notMatch(ask(tx, line), /^-/);
      return tx.budget.spent;
    }, BUDGET);
  state.transact((tx) => {
    const stream = new Stream(tx.create('s', 'stream'));
    const fields = ['event', 'completed'].map(latin1ToBytes);
    stream.append(Array.from({ length }, (_, at) => ({ id: { ms: at + 1, seq: 0 }, fields })));
    const group = stream.groups.create(latin1ToBytes('g'), { lastDeliveredId: stream.lastId, entriesRead: length });
    const { number: consumer } = group.seeConsumer(latin1ToBytes('c'), 0);
    group.setPending(
      Array.from({ length }, (_, at) => ({ id: { ms: at + 1, seq: 0 }, consumer, deliveredMs: 0, deliveries: 1 })),
    );
    tx.store(stream.collection);
    tx.copy('s', 'copy');
  });
  state.restart();
  const middle = length / 2;
  const lines = [`XADD s MAXLEN ~ ${length} * f v`, 'XREADGROUP GROUP g c STREAMS s >', `XACK s g ${middle}`, `XDEL s ${middle}`, `XRANGE s ${middle} + COUNT 1`, `XCLAIM s g d 0 ${middle + 1}`, 'XPENDING s g', 'XINFO STREAM s']; // prettier-ignore
  for (const line of lines) t.ok(workOf(line) < 3000, line);
  t.equal(
    state.transact((tx) => call(tx, 'XTRIM copy MAXLEN ~ 0')),
    10_000,
  );
  for (const line of ['XGROUP DELCONSUMER copy g c', 'XGROUP DESTROY s g', 'XTRIM s MAXLEN 0']) {
    t.ok(workOf(line) < (BUDGET.work / 1_000_000) * length, line);
  }
});

t.test('XREAD waits for an entry after the id that `$` was when it blocked', async (t) => {
  const tx = new MemoryCallState();
  for (const line of ['XREAD STREAMS s $', 'XREAD BLOCK -1 STREAMS s $', 'XREAD BLOCK 0 STREAMS s t $ >'])
    t.equal(waitOf(line), null);
  ask(tx, 'XADD s 5 f v');
  const wait = waitOf('XREAD BLOCK 0 STREAMS s t $ $');
  t.matchStrict(wait, { timeoutMs: Infinity, demand: 0 });
  const pinned = wait?.sources.map((source) => source.pin?.(tx).map(stringOf).join(' '));
  t.strictSame(pinned, ['COUNT 10000 BLOCK 0 STREAMS s 5-0', 'COUNT 10000 BLOCK 0 STREAMS t 0-0']);
  const source = waitOf(`XREAD ${pinned?.[0]}`)?.sources[0] as Source;
  const supplies = ['XLEN s', 'XADD s 6 f v', 'XDEL s 6', 'DEL s'].map((line) => (ask(tx, line), source.supply(tx)));
  t.strictSame(supplies, [0, 1, 0, 0]);
});

t.test('XREADGROUP waits for undelivered entries, as long as its group exists', async (t) => {
  const tx = new MemoryCallState();
  t.equal(waitOf('XREADGROUP GROUP g c BLOCK 5 STREAMS s t > 0'), null);
  const wait = waitOf('XREADGROUP GROUP g c NOACK COUNT 2 BLOCK 5 STREAMS s >');
  t.matchStrict(wait, { timeoutMs: 5, demand: 2 });
  const source = wait?.sources[0] as Source;
  const woken = `XREADGROUP ${source.args.map(stringOf).join(' ')}`;
  t.equal(woken, 'XREADGROUP GROUP g c COUNT 2 BLOCK 0 NOACK STREAMS s >');
  const lines = ['XGROUP CREATE s g $ MKSTREAM', 'XADD s * f v', 'XADD s * f v', 'XADD s * f v', woken, 'XGROUP DESTROY s g', 'SET s text']; // prettier-ignore
  t.strictSame(
    lines.map((line) => (ask(tx, line), source.supply(tx))),
    [
      0,
      1,
      2,
      3,
      1,
      { error: "NOGROUP No such key 's' or consumer group 'g' in XREADGROUP with GROUP option" },
      { error: 'WRONGTYPE Operation against a key holding the wrong kind of value' },
    ],
  );
});
