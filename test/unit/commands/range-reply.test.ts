import assert from 'node:assert/strict';
import { mock } from 'node:test';
import t from 'tap';
import { ReplyWriter, writeReply } from '../../../src/api/resp/reply-writer.js';
import { Budget, BudgetExceeded } from '../../../src/commands/budget.js';
import { RangeReply } from '../../../src/commands/range-reply.js';
import { limitsOfReads, readCall, readForEncoding, ReadTransaction } from '../../../src/commands/read.js';
import { encodeReplies } from '../../../src/commands/reply-codec.js';
import { REPLY_TOO_LARGE } from '../../../src/commands/reply-limit.js';
import { callNamed, CALLS } from '../../../src/commands/table.js';
import type { Reply } from '../../../src/commands/types.js';
import { withTime } from '../../../src/kv/batch-time.js';
import { CacheBudget } from '../../../src/kv/cache.js';
import { KvStateMachine } from '../../../src/state-machine/index.js';
import { SUPPORTED_LEVEL } from '../../../src/state-machine/supported-level.js';
import { batchOf, bytes, MapBase } from '../kv/support.js';

const READS =
  `hgetall h; hkeys h; hvals h; hgetall expiring; hkeys expiring; smembers s; smembers integers; lrange l 0 -1;
  lrange l 3 -4; lrange l 5 2; lrange l x 1; lrange l; zrange z 0 -1 withscores; zrange z 5 2 withscores; zrange z 1 2 x;
  zrange z 9 -9 byscore rev limit 2 70; zrevrange z 1 -2 withscores; zrangebyscore z (0 inf withscores;
  zrevrangebyscore z inf -inf; zrangebylex z - +; zrevrangebylex z + - limit 1 5; hgetall l; smembers z; lrange h 0 1;
  xrange x - +; xrevrange x + -; xrange x 3 300 count 150; xrevrange x 390 (2-1 count 7; xrange x - + count 0; xrange x 9 2;
  xrange x a +; xrange l - +; xrange none - +; hgetall none; smembers none; lrange none 0 1; zrange none 0 1 withscores`.split(
    /;\s+/,
  );

function callOf(line: string) {
  const [name = '', ...args] = line.split(' ');
  return { name, args: args.map(bytes) };
}

function openStore() {
  const base = new MapBase();
  const kv = KvStateMachine.open(base, null, undefined, new CacheBudget(8 << 20));
  let nowMs = 1_800_000_000_000;
  return {
    base,
    kv,
    write: (...lines: string[]): void => {
      const calls = { list: lines.map(callOf), keyBytes: 100, valueBytes: 1 << 20, level: SUPPORTED_LEVEL };
      kv.applyBatch(
        withTime(batchOf({ operations: [], calls: { ...calls, isEffects: true } }), (nowMs += 10), 0),
        null,
      );
    },
    read: (line: string, form = readForEncoding) => form(kv.reader, callNamed(callOf(line).name), callOf(line).args),
    checkpoint: (): void => {
      base.flush(kv.freeze());
      kv.thaw();
    },
  };
}

/** A reply in RESP2, in RESP3 and between replicas. */
function encodings(reply: Reply | RangeReply): string {
  const out = new ReplyWriter();
  writeReply(out, reply);
  out.version = 3;
  writeReply(out, reply);
  out.raw(encodeReplies([reply]));
  return out.take().toString('latin1');
}

const words = (length: number, of: (at: number) => string): string =>
  Array.from({ length }, (_, at) => of(at)).join(' ');
const member = (at: number): string =>
  at === 2 ? '' : `m\xff${at}`.padEnd({ 20: 97, 21: 1024, 22: 1025, 23: 9000 }[at] ?? [70, 64][at % 9] ?? 0, 'x');
const score = (at: number): string => ['-0', '0', 'inf', '-inf', '1e30'][at % 17] ?? String((at % 50) / 4 - 5);

t.test('a range encodes like the reply of `run`, also after later writes', async (t) => {
  const ranged = new Set<string>();
  for (const size of [1, 12, 400, 4200]) {
    const { checkpoint, read, write } = openStore();
    const fields = words(size, (at) => `${member(at)} ${member(at + 1)}`);
    write(
      `hset h ${fields}`,
      `hset expiring ${fields}`,
      `hpexpire expiring 5 fields 2 ${member(1)} ${member(4)}`,
      `hpexpire expiring 9000 fields 2 ${member(0)} ${member(5)}`,
      `sadd s ${words(size, member)}`,
      `sadd integers ${words(size, (at) => String((at % 2 === 0 ? 1 : -1) * ((at * 7919) % 5003)))}`,
      `rpush l ${words(size, member)}`,
      `zadd z ${words(size, (at) => `${score(at)} ${member(at)}`)}`,
      ...Array.from({ length: Math.min(size, 400) }, (_, at) => {
        const pairs = at % 5 === 4 ? words(2 + 2 * (at % 7), member) : `name ${member(at)}`;
        return `xadd x ${at + 1}-${at === 9 ? 2n ** 64n - 1n : 1} ${pairs}`;
      }),
    );
    const change = (name: string): void => {
      write(`hdel h ${name}`, `hset h ${name} new`, `srem s ${name}`, `zincrby z 0.5 ${name}`, 'lpop l 2', 'rpop l');
      write('lpush l first', 'rpush l last', `zadd z 3 new${name}`, `xadd x * ${name} v`, 'xdel x 5-1');
    };
    change(member(6));
    for (const name of size > 400 ? [member(7)] : [member(7), member(8)]) {
      // The replies of `run` would mark the leaves as shared, so the ranges are first compared with themselves.
      for (const line of READS.slice(0, 5)) read(line); // Fills the cache of scans.
      const held = READS.map((line) => read(line));
      const before = held.map(encodings);
      change(name);
      for (const [at, line] of READS.entries()) {
        assert.ok(encodings(held[at] ?? null) === before[at], `${line} of ${size} has changed`);
        assert.ok(encodings(read(line)) === encodings(read(line, readCall)), `${line} of ${size}`);
        if (held[at] instanceof RangeReply) ranged.add(callOf(line).name);
      }
      checkpoint();
    }
  }
  const defined = [...CALLS.values()].filter(({ readRange }) => readRange !== undefined).map(({ name }) => name);
  t.strictSame([...ranged].sort(), defined.sort());
});

t.test('a range ends at the size limit of replies, and at the budget', async (t) => {
  const { kv, read, write } = openStore();
  for (let count = 0; count < 64; count++) write(`rpush large ${'v'.repeat(1 << 20)}`);
  t.ok(read('lrange large 0 62') instanceof RangeReply);
  t.strictSame([read('lrange large 0 63'), read('lrange large 0 63', readCall)], [REPLY_TOO_LARGE, REPLY_TOO_LARGE]);
  write(`rpush long ${words(1000, String)}`);
  const within = (line: string) =>
    callNamed('lrange').readRange?.(
      new ReadTransaction(kv.reader, { ...limitsOfReads(), work: 20_000 }),
      callOf(line).args,
    );
  t.ok(within('lrange long 0 9') instanceof RangeReply);
  t.throws(() => within('lrange long 0 -1'), BudgetExceeded);
});

t.test('strings that lie far apart in one block are encoded whole', async (t) => {
  const block = Uint8Array.from({ length: 50_000 }, (_, at) => at % 251);
  const range = new RangeReply('list', new Budget());
  const views = Array.from({ length: 300 }, (_, at) => {
    const start = (at * at * 37) % 48_000;
    range.bytes(block, start, start + 4 * at);
    return block.subarray(start, start + 4 * at);
  });
  t.ok(encodings(range) === encodings(views));
});

t.test('a large hash is read from the checkpoint twice, and then only after a write', async (t) => {
  const { base, checkpoint, read, write } = openStore();
  write(`hset h ${words(300, (at) => `field${at} value${at}`)}`);
  checkpoint();
  const scans = mock.method(base, 'range').mock;
  const countScans = (): number => {
    scans.resetCalls();
    for (let count = 0; count < 5; count++) read('hgetall h');
    return scans.callCount();
  };
  t.equal(countScans(), 2);
  write('hset h field7 changed');
  t.equal(countScans(), 2);
  t.ok(encodings(read('hgetall h')) === encodings(read('hgetall h', readCall)));
});
