import { deepStrictEqual, match } from 'node:assert/strict';
import { Buffer } from 'node:buffer';
import t from 'tap';
import { createPrng } from '../../../src/base/prng.js';
import { RdbWriter } from '../../../src/commands/algorithms/rdb.js';
import { isList, untyped, type Reply } from '../../../src/lua/reply.js';
import { drawMutant, EXPIRING_SAMPLES, SAMPLES, sealed, STREAM_PARTS } from '../../fixtures/dump-payloads.js';
import { effort, FIRST_SEED } from '../../fixtures/effort.js';
import { FakeStore } from '../../fixtures/fake-store.js';

type Words = readonly (string | Uint8Array)[];

const BAD_FORMAT = 'ERR Bad data format';
const TOO_LONG = 'ERR string exceeds maximum allowed size (proto-max-bulk-len)';
const WRONG_FOOTER = 'ERR DUMP payload version or checksum are wrong';
const OVER_BUDGET = /^ERR Request too large: it needs more than the \d+ work units/;

function stringsOf(reply: Reply): readonly string[] {
  if (reply === null || typeof reply !== 'object') return [String(reply)];
  if (reply instanceof Uint8Array) return [Buffer.from(reply).toString('latin1')];
  if (isList(reply)) return reply.flatMap(stringsOf);
  if ('status' in reply) return [reply.status];
  return 'error' in reply ? [reply.error] : stringsOf(untyped(reply));
}

/** Runs logged calls on the key `k` of a state machine. */
class Key {
  readonly store = new FakeStore();
  readonly #limits: { readonly level: number; readonly valueBytes: number };

  constructor({ level = 2, valueBytes = 1024 * 1024 } = {}) {
    this.#limits = { level, valueBytes };
  }

  call(name: string, ...words: Words): Reply {
    const list = [{ name, args: ['k', ...words].map((word) => Buffer.from(word)) }];
    const { replies } = this.store.apply({ operations: [], calls: { list, keyBytes: 100, ...this.#limits } });
    return replies?.[0] ?? null;
  }

  text(name: string, ...words: Words): string {
    return stringsOf(this.call(name, ...words)).join(' ');
  }

  restore(payload: Uint8Array): string {
    return this.text('restore', '0', payload, 'REPLACE');
  }

  content(): string {
    const type = this.text('type');
    const elements: Record<string, () => string> = {
      list: () => this.text('lrange', '0', '-1'),
      set: () => stringsOf(this.call('smembers')).toSorted().join(' '),
      hash: () => this.text('hgetall'),
      zset: () => this.text('zrange', '0', '-1', 'WITHSCORES'),
      stream: () => `${this.text('xrange', '-', '+')} ${stringsOf(this.call('xpending', 'g')).slice(3).join(' ')}`,
    };
    return `${type} ${elements[type]?.() ?? this.text('get')}`;
  }
}

t.test('every encoding is restored, and its dump again', async (t) => {
  for (const [name, { body, content, version }] of Object.entries(SAMPLES)) {
    const [first, second] = [new Key(), new Key()];
    t.strictSame([first.restore(sealed(body, version)), first.content()], ['OK', content], name);
    t.strictSame(
      [second.restore(first.call('dump') as Uint8Array), second.content()],
      ['OK', content],
      `${name}, dumped`,
    );
  }
});

t.test('from level 3, hashes with expiring fields are restored, and dumped as Redis 7.4 does', async (t) => {
  for (const [name, { body, version }] of Object.entries(EXPIRING_SAMPLES)) {
    const key = new Key({ level: 3 });
    t.strictSame([key.restore(sealed(body, version)), key.content()], ['OK', 'hash a 1 b 2'], name);
    t.strictSame(Buffer.from(key.call('dump') as Uint8Array), sealed(EXPIRING_SAMPLES['Redis 7.4']?.body ?? '', 12));
    t.equal(new Key().restore(sealed(body, version)), BAD_FORMAT);
  }
  const key = new Key({ level: 3 });
  const [expired, permanent] = ['0161 c001 0100000000000000', '0162 c002 ffffffffffffffff'];
  t.strictSame([key.restore(sealed(`16 02 ${expired} ${permanent}`, 80)), key.content()], ['OK', 'hash b 2']);
  t.strictSame([key.restore(sealed(`16 01 ${expired}`, 80)), key.store.size], ['OK', 0], 'no field is left');
  t.equal(key.restore(sealed(`16 02 ${permanent} ${permanent}`, 80)), BAD_FORMAT);
  t.equal(key.restore(sealed('16 01 0161 c001 feffffffffffffff', 80)), BAD_FORMAT, 'a negative time');
});

function streamWith(parts: Partial<Record<keyof typeof STREAM_PARTS, string>>): string {
  return Object.values({ ...STREAM_PARTS, ...parts }).join('');
}

const { consumers, entries, group, pending } = STREAM_PARTS;
const TIME = '0000000000000000';

const INVALID: Readonly<Record<string, string>> = {
  'no type': '',
  'a type of a module': '07 00',
  'an empty list': '01 00',
  'a list of empty nodes': '12 01 02 07 07000000 0000 ff',
  'an unknown kind of node': '12 01 03 0161',
  'an empty set': '02 00',
  'an empty intset': '0b 08 02000000 00000000',
  'an empty hash': '04 00',
  'an empty sorted set': '05 00',
  'a repeated member': '02 02 0137 c007',
  'a repeated field': '04 02 0161 0178 0161 0179',
  'a repeated member with two scores': '03 02 0161 0131 0161 0132',
  'a descending intset': '0b 0c 02000000 02000000 0200 0100',
  'a NaN score': '05 01 0161 000000000000f87f',
  'a NaN score as text': '03 01 0161 fd',
  'a NaN score in a listpack': '11 0f 0f000000 0200 816102 836e616e04 ff',
  'a field without a value': '10 0a 0a000000 0100 816102 ff',
  'a wrong count in a listpack': '14 0a 0a000000 0200 816102 ff',
  'a wrong backward length': '14 0a 0a000000 0100 816103 ff',
  'a count beyond the payload': '01 81 7fffffffffffffff 0161',
  'a size that LZF cannot reach': '10 c3 02 81 7fffffffffffffff 0061',
  'descending ids': streamWith({ entries: entries.replace('0001 0101 dfff02', '0001 0001 dfff02') }),
  'a last id below an entry': streamWith({ entries: entries.replace('ff 02 0600', 'ff 02 0509') }),
  'a wrong stream length': streamWith({ entries: entries.replace('ff 02 0600', 'ff 03 0600') }),
  'more entries than were added': streamWith({ counters: '0501 0502 01' }),
  'a repeated group': streamWith({ group: `02 0167 0600 03 00 00 ${group.slice(2)}` }),
  'a repeated consumer': streamWith({ consumers: `02 0163 ${TIME} 00 ${consumers.slice(2)}` }),
  'a pending entry without an owner': streamWith({ consumers: `01 0163 ${TIME} 00` }),
  'a pending entry with two owners': streamWith({ consumers: `02 ${consumers.slice(2)} 0164 ${consumers.slice(7)}` }),
  'an owner without the pending entry': streamWith({ pending: '00' }),
  'a negative delivery time': streamWith({ pending: pending.replace('a2010000', 'a2010080') }),
};

t.test('an invalid collection is refused, and the key keeps its value', async (t) => {
  const key = new Key();
  key.call('rpush', 'kept');
  const { revision } = key.store;
  for (const [name, body] of Object.entries(INVALID)) t.equal(key.restore(sealed(body)), BAD_FORMAT, name);
  t.equal(key.restore(sealed('01 01 0161', 13)), WRONG_FOOTER, 'an unknown version');
  t.strictSame([key.content(), key.store.revision], ['list kept', revision]);
});

t.test('limits.valueBytes bounds each element, and not the payload', async (t) => {
  const { body = '' } = SAMPLES['list of compressed listpacks'] ?? {};
  t.equal(new Key({ valueBytes: 40 }).restore(sealed(body)), 'OK');
  t.equal(new Key({ valueBytes: 39 }).restore(sealed(body)), TOO_LONG);
  t.equal(new Key({ valueBytes: 2 }).restore(sealed('04 01 0161 03616263')), TOO_LONG);
  t.equal(new Key({ valueBytes: 0 }).restore(sealed(streamWith({}))), TOO_LONG);
});

t.test('entries below feature level 2 refuse collections and later versions, as they did', async (t) => {
  for (const level of [0, 1]) {
    const key = new Key({ level });
    t.equal(key.restore(sealed('01 01 0161')), BAD_FORMAT);
    t.equal(key.restore(sealed('00 0161', 11)), WRONG_FOOTER);
    t.equal(key.store.size, 0);
  }
  t.equal(new Key().restore(sealed('00 0161', 11)), 'OK');
});

t.test('RESTORE reads both forms of a backward length of 16,383 from feature level 3 on', async (t) => {
  const member = Buffer.alloc(16_378, 'v');
  const setWith = (backward: readonly number[]): Buffer => {
    const listpack = new RdbWriter();
    listpack.littleEndian(6 + 5 + member.length + backward.length + 1, 4);
    listpack.raw(Uint8Array.of(1, 0, 0xf0));
    listpack.littleEndian(member.length, 4);
    listpack.raw(Buffer.concat([member, Uint8Array.of(...backward, 0xff)]));
    const payload = new RdbWriter();
    payload.byte(20);
    payload.string(listpack.take());
    return sealed(payload.take());
  };
  const [long, short] = [setWith([0, 0xff, 0xff]), setWith([0x7f, 0xff])];
  const key = new Key({ level: 3 });
  for (const payload of [long, short]) t.strictSame([key.restore(payload), key.text('sismember', member)], ['OK', '1']);
  t.equal(key.restore(setWith([0x7e, 0xff])), BAD_FORMAT);
  t.strictSame([new Key().restore(long), new Key().restore(short)], ['OK', BAD_FORMAT]);
});

t.test('RESTORE sets the expiry, and one that has passed deletes the key', async (t) => {
  const key = new Key();
  const payload = sealed('01 01 0161');
  key.call('restore', '4102444800000', payload, 'ABSTTL');
  t.equal(key.call('pexpiretime'), 4_102_444_800_000);
  t.matchStrict(key.text('restore', '0', payload), /^BUSYKEY/);
  key.restore(payload);
  t.equal(key.call('pexpiretime'), -1);
  t.equal(key.text('restore', '1', payload, 'ABSTTL', 'REPLACE'), 'OK');
  t.equal(key.store.size, 0);
});

t.test('the budget ends a payload that would expand beyond it, before it is decompressed', async (t) => {
  const references = 200_000;
  const compressed = Buffer.concat([Buffer.of(0, 0), Buffer.alloc(3 * references, Buffer.of(0xe0, 0xff, 0))]);
  const writer = new RdbWriter();
  writer.raw(Buffer.of(0x10, 0xc3));
  writer.integer(compressed.length);
  writer.integer(1 + 264 * references);
  writer.raw(compressed);
  t.matchStrict(new Key().restore(sealed(writer.take())), OVER_BUDGET);
});

t.test('the budget ends the dump of a collection that is too large', async (t) => {
  const key = new Key();
  const element = Buffer.alloc(1024 * 1024);
  for (let pushes = 0; pushes < 4; pushes++) key.call('rpush', ...Array.from({ length: 10 }, () => element));
  t.matchStrict(key.text('dump'), OVER_BUDGET);
});

t.test('a mutated payload is refused without a change, or restored as a collection that can be dumped', async (t) => {
  const prng = createPrng(FIRST_SEED);
  const [key, copy] = [new Key(), new Key()];
  let restored = 0;
  const rounds = effort(2000, 20_000);
  for (let round = 0; round < rounds; round++) {
    const payload = drawMutant(prng);
    const shown = payload.toString('hex');
    const { revision } = key.store;
    const reply = key.restore(payload);
    if (reply === 'OK') {
      restored++;
      const dumped = key.call('dump') as Uint8Array;
      deepStrictEqual([copy.restore(dumped), copy.content(), copy.call('dump')], ['OK', key.content(), dumped], shown);
    } else {
      match(reply, /^ERR (Bad data format|string exceeds|Request too large)/, `${reply}: ${shown}`);
      deepStrictEqual(key.store.revision, revision, shown);
    }
  }
  t.ok(restored > rounds / 20 && restored < rounds / 2, `${restored} of ${rounds} were restored`);
});
