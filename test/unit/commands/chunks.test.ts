import t from 'tap';
import { ChunkCutter } from '../../../src/transfer/backup/format/chunks.js';
import { HASH_SLOTS, partitionOf } from '../../../src/base/hash-slot.js';
import { abandoning, loadCall, STAGING_MS, type LoadTarget } from '../../../src/commands/chunks.js';
import { readCollection } from '../../../src/commands/read.js';
import { withTime } from '../../../src/kv/batch-time.js';
import { chunksOf } from '../../../src/kv/collections/chunk-copy.js';
import { ChunkBuilder, elementsOf, type CollectionChunk, type Element } from '../../../src/kv/collections/chunk.js';
import type { Collection } from '../../../src/kv/collections/collection.js';
import { MIN_ID } from '../../../src/kv/collections/stream-id.js';
import { DecodeError } from '../../../src/kv/decode-error.js';
import { COLLECTION_TYPES, type CallRequest, type CollectionType } from '../../../src/kv/types.js';
import { stagingKey } from '../../../src/replica/routing/collection-load.js';
import { BatchBuilder, KvStateMachine } from '../../../src/state-machine/index.js';
import { createPrng } from '../../../src/base/prng.js';

const TARGET: LoadTarget = { key: 'k', staging: 'staging', id: 77, replaces: true };

/** A state machine with a clock that the test sets. */
class Group {
  nowMs = 1_800_000_000_000;
  readonly machine = KvStateMachine.open({ get: () => undefined, has: () => false, range: () => [] }, null);

  /** Returns the status or the error of the reply. */
  call(call: CallRequest, level = 2): unknown {
    const builder = new BatchBuilder(true);
    builder.addCommand({ operations: [], calls: { list: [call], keyBytes: 1024, valueBytes: 1000, level } });
    let reply: unknown;
    this.machine.applyBatch(withTime(builder.take(), this.nowMs), {
      onPut: () => undefined,
      onResult: (_position, { replies }) => ([reply] = Object.values(replies?.[0] ?? {})),
    });
    return reply;
  }

  run(name: string, ...words: readonly string[]): void {
    this.call({ name, args: words.map((word) => Buffer.from(word)) });
  }

  load(chunk: CollectionChunk | undefined, target = TARGET): unknown {
    return this.call(loadCall(target, chunk as CollectionChunk));
  }

  /** The encoded elements of a key. */
  content(key = 'k'): Buffer | null {
    const open = (): Collection | null => readCollection(this.machine.reader, key);
    return open() === null ? null : joined([...chunksOf(open as () => Collection, null)]);
  }
}

function joined(chunks: readonly CollectionChunk[]): Buffer {
  return Buffer.concat(chunks.map(({ elements }) => elements));
}

function cut(type: CollectionType, elements: readonly Element[], expiresAtMs: number | null = null): CollectionChunk[] {
  const cutter = new ChunkCutter('k', type);
  return [...cutter.add(elements), cutter.end(expiresAtMs)].flatMap(({ chunk }) => chunk ?? []);
}

function values(count: number): Element[] {
  return Array.from({ length: count }, (_, at) => ({ kind: 'value', value: Buffer.from(`v${at % 10}`) }));
}

function entry(ms: number): Element {
  return { kind: 'entry', id: { ms, seq: 0 }, fields: [Buffer.from('f'), Buffer.from('v')] };
}

t.test('repeated and delayed chunks add no element twice, and the last one replaces the key', async (t) => {
  const group = new Group();
  const chunks = cut('list', values(2500), 1_900_000_000_000);
  const [first, second, last] = chunks;
  group.run('set', 'k', 'old');
  t.strictSame(
    [first, first, second, first, second].map((chunk) => group.load(chunk)),
    Array.from({ length: 5 }, () => 'staged'),
  );
  t.equal(group.machine.reader.get('k')?.type, undefined, 'the old value stays meanwhile');
  t.strictSame(
    [last, last, first, second, last].map((chunk) => group.load(chunk)),
    Array.from({ length: 5 }, () => 'loaded'),
  );
  t.ok(group.content()?.equals(joined(chunks)));
  t.strictSame([group.machine.reader.size, group.machine.reader.get('k')?.expiresAtMs], [1, 1_900_000_000_000]);

  const again = cut('list', values(1500));
  t.strictSame(
    again.map((chunk) => group.load(chunk, { ...TARGET, id: 78 })),
    ['staged', 'loaded'],
  );
  t.ok(group.content()?.equals(joined(again)), 'another load replaces the first');
  t.equal(group.machine.reader.get('k')?.expiresAtMs, undefined, 'without the expiry of the staging key');
});

t.test('a load that lacks a chunk never reaches its key, and leaves nothing behind', async (t) => {
  const [first, second, last] = cut('list', values(2500));
  const group = new Group();
  t.strictSame([group.load(second), group.load(first), group.load(last)], ['lost', 'staged', 'lost']);
  group.nowMs += STAGING_MS;
  t.equal(group.load(second), 'lost', 'the staging key has expired');
  t.strictSame([group.content(), group.content('staging')], [null, null]);

  t.strictSame(
    [group.load(first), group.load(abandoning('list')), group.machine.reader.size],
    ['staged', 'expired', 0],
  );
  const keeping = { ...TARGET, replaces: false };
  t.equal(group.load(first, keeping), 'staged');
  group.run('set', 'k', 'meanwhile');
  t.strictSame([group.load(second, keeping), group.machine.reader.size, group.content()], ['exists', 1, null]);
  t.equal(group.load(cut('set', values(1), 5)[0]), 'expired');
  t.ok(group.machine.reader.has('k'), 'an expired collection deletes no key');
});

t.test('a chunk that cannot be stored changes nothing', async (t) => {
  const group = new Group();
  const [list] = cut('list', values(3));
  group.load(list);
  const name = Buffer.from('g');
  const refused: [CollectionChunk | undefined, RegExp][] = [
    [cut('stream', [entry(2), entry(2)])[0], /do not ascend/],
    [
      cut('stream', [entry(2), { kind: 'counters', lastId: MIN_ID, entriesAdded: 1, maxDeletedId: MIN_ID }])[0],
      /ascend/,
    ],
    [cut('stream', [entry(1), { kind: 'consumer', group: name, consumer: name, seenMs: 1 }])[0], /before its group/],
    [cut('set', [{ kind: 'value', value: Buffer.alloc(1001) }])[0], /1001 bytes, and the limit is 1000/],
    [cut('zset', [{ kind: 'scored', member: name, score: Number.NaN }])[0], /not a number/],
    [cut('hash', [])[0], /no elements/],
    [{ ...(list as CollectionChunk), elements: new Uint8Array(1025) }, /too many elements/],
  ];
  for (const [chunk, message] of refused) t.matchStrict(group.load(chunk), message);
  t.ok(group.content()?.equals(joined([list as CollectionChunk])));
  t.matchStrict(
    new Group().call(loadCall(TARGET, list as CollectionChunk), 1),
    /unknown command/,
    'below feature level 2',
  );
});

t.test('reading resumes within the groups, consumers and pending entries of a stream', async (t) => {
  const elements: Element[] = [
    entry(1),
    { kind: 'counters', lastId: { ms: 2n ** 63n, seq: 1 }, entriesAdded: 2n ** 60n, maxDeletedId: MIN_ID },
  ];
  const named = (at: number): Buffer => Buffer.from(String(at).padStart(5, '0'));
  for (let number = 0; number < 1100; number++) {
    const group = named(number);
    const count = number === 1 || number === 1099 ? 1100 : 0;
    elements.push({ kind: 'group', group, lastDeliveredId: MIN_ID, entriesRead: number % 2 === 0 ? null : number });
    for (let at = 0; at < count; at++) elements.push({ kind: 'consumer', group, consumer: named(at), seenMs: at });
    for (let at = 0; at < count; at++) {
      elements.push({
        kind: 'pending',
        group,
        consumer: named(at),
        id: { ms: at, seq: 1 },
        deliveredMs: at,
        deliveries: 3,
      });
    }
  }
  const group = new Group();
  const chunks = cut('stream', elements);
  t.equal(chunks.map((chunk) => group.load(chunk)).at(-1), 'loaded');
  t.ok(group.content()?.equals(joined(chunks)));
});

t.test('a large sorted set keeps a negative zero', async (t) => {
  const scored = (at: number): Element => ({
    kind: 'scored',
    member: Buffer.from(`m${at}`),
    score: at === 0 ? -0 : at,
  });
  const chunks = cut(
    'zset',
    Array.from({ length: 200 }, (_, at) => scored(at)),
  );
  const group = new Group();
  group.load(chunks[0]);
  t.ok(group.content()?.equals(joined(chunks)));
});

t.test(
  'the encoding of elements is that of src/transfer/backup/FORMAT.md, and any other bytes are refused cleanly',
  async (t) => {
    const encoded = (element: Element): string => {
      const builder = new ChunkBuilder();
      builder.add(element);
      return Buffer.from(builder.take()).toString('hex');
    };
    const [a, b, id] = [Buffer.from('a'), Buffer.from('b'), { ms: 1, seq: 2 }];
    const [idHex, three] = ['01000000000000000200000000000000', '0300000000000000'];
    const golden: [Element, string][] = [
      [{ kind: 'field', field: a, value: b }, '01610162'],
      [{ kind: 'value', value: a }, '0161'],
      [{ kind: 'scored', member: a, score: 1 }, '0161000000000000f03f'],
      [{ kind: 'entry', id, fields: [a, b] }, `00${idHex}0201610162`],
      [{ kind: 'counters', lastId: id, entriesAdded: 3, maxDeletedId: id }, `01${idHex}${three}${idHex}`],
      [{ kind: 'group', group: a, lastDeliveredId: id, entriesRead: 3 }, `020161${idHex}01${three}`],
      [{ kind: 'consumer', group: a, consumer: b, seenMs: 5 }, '030161016205'],
      [{ kind: 'pending', group: a, consumer: b, id, deliveredMs: 5, deliveries: 3 }, `0401610162${idHex}05${three}`],
    ];
    for (const [element, hex] of golden) t.equal(encoded(element), hex, element.kind);

    const prng = createPrng(1);
    for (let round = 0; round < 2000; round++) {
      const elements = Uint8Array.from({ length: prng.between(1, 60) }, () =>
        prng.between(0, round % 2 === 0 ? 4 : 255),
      );
      try {
        elementsOf({ type: COLLECTION_TYPES[round % 5] ?? 'stream', elements });
      } catch (error) {
        if (!(error instanceof DecodeError)) throw error;
      }
    }
  },
);

t.test('a staging key is short and in the hash slot of its destination', async (t) => {
  for (const hashSeed of [undefined, 7]) {
    for (const key of ['plain', '{tag}x', 'a}b', '{}x', 'a{b', 'x'.repeat(1024), `{${'t'.repeat(100)}}`]) {
      const staging = stagingKey(key, 2 ** 47, hashSeed);
      t.equal(partitionOf(staging, HASH_SLOTS, hashSeed), partitionOf(key, HASH_SLOTS, hashSeed));
      t.ok(staging.length < 100);
    }
  }
});

t.test('a loaded field expires in a group that has never read the time', async (t) => {
  const group = new Group();
  const [field, value] = [Buffer.from('f'), Buffer.from('v')];
  const expiresAtMs = group.nowMs + 5;
  const elements: Element[] = [
    { kind: 'field', field, value, expiresAtMs },
    { kind: 'field', field: value, value },
  ];
  t.equal(group.call(loadCall(TARGET, cut('hash', elements)[0] as CollectionChunk), 3), 'loaded');
  t.strictSame([group.machine.timeMs, group.machine.nextExpiryMs], [group.nowMs, expiresAtMs]);
});
