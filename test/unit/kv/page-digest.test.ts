import t from 'tap';
import { assertDefined } from '../../../src/base/assert.js';
import { COMMANDS_LEVEL } from '../../../src/commands/table.js';
import { CacheBudget } from '../../../src/kv/cache.js';
import { PAGE_BYTES, type PageDigest } from '../../../src/kv/page-digest.js';
import type { Command, KvReader } from '../../../src/kv/types.js';
import { KvStateMachine } from '../../../src/state-machine/index.js';
import * as dotted from './dotted/support.js';
import { batchOf, bytes, fresh, MapBase, put } from './support.js';

function pagesOf(state: Pick<KvStateMachine, 'digestPage'>): PageDigest[] {
  const pages: PageDigest[] = [];
  for (let start: string | null = ''; start !== null;) {
    const page: PageDigest = assertDefined(state.digestPage(start), 'the state is ready');
    pages.push(page);
    start = page.next;
  }
  return pages;
}

function puts(count: number): Uint8Array {
  return batchOf(...Array.from({ length: count }, (_, at) => ({ operations: [put(`k${at}`, `value ${at}`)] })));
}

function call(name: string, ...args: string[]): Command {
  const list = [{ name, args: args.map(bytes) }];
  return { operations: [], calls: { list, keyBytes: 100, valueBytes: 1000, level: COMMANDS_LEVEL } };
}

function largeHash(): Uint8Array {
  return batchOf(call('hset', 'hash', ...Array.from({ length: 6000 }, (_, at) => `field or value ${at}`)));
}

function checkpoint(machine: KvStateMachine, base: MapBase): Uint8Array {
  const frozen = machine.freeze();
  base.flush(frozen);
  machine.thaw();
  return frozen.meta;
}

function flip(reader: KvReader, key: string): void {
  const { source, start } = assertDefined(reader.get(key), 'the key exists');
  source[start] = (source[start] as number) ^ 1;
}

t.test('pages are bounded, also within one collection, and independent of checkpoints', async (t) => {
  const base = new MapBase();
  const [inMemory, flushed] = [fresh(), KvStateMachine.open(base, null, undefined, new CacheBudget(1 << 24))];
  for (const machine of [inMemory, flushed])
    for (const batch of [puts(1500), largeHash()]) machine.applyBatch(batch, null);
  const reopened = KvStateMachine.open(base, checkpoint(flushed, base));
  for (const machine of [inMemory, flushed, reopened])
    machine.applyBatch(batchOf(call('del', 'k1'), call('hdel', 'hash', 'field or value 2')), null);
  const pages = pagesOf(inMemory);
  t.ok(pages.length >= 4);
  t.ok(pages.every(({ costBytes }) => costBytes < 1.1 * PAGE_BYTES));
  t.strictSame(pagesOf(flushed), pages);
  t.strictSame(pagesOf(reopened), pages);
  t.equal(base.openRanges, 0);
});

t.test('a changed bit changes its page: in a memtable, the read cache or an element', async (t) => {
  const base = new MapBase();
  const machine = KvStateMachine.open(base, null, undefined, new CacheBudget(1 << 24));
  for (const batch of [puts(1500), largeHash()]) machine.applyBatch(batch, null);
  const changedBy = (change: () => void): number => {
    const before = pagesOf(machine);
    change();
    return pagesOf(machine).filter(({ digest }, at) => digest !== before[at]?.digest).length;
  };
  const inMemtable = changedBy(() => flip(machine.reader, 'k999'));
  const reopened = KvStateMachine.open(base, checkpoint(machine, base));
  const inCache = changedBy(() => flip(machine.reader, 'k7'));
  t.strictSame([inMemtable, inCache], [1, 1]);
  const before = pagesOf(reopened).at(-1)?.digest;
  const [, record] =
    reopened.reader.elementsOf?.('hash')?.scan({ start: '', end: null, reverse: true, limit: 1 })[0] ?? [];
  record?.fill(7);
  t.not(pagesOf(reopened).at(-1)?.digest, before);
});

t.test('there is no page before blind puts are settled, or a large memtable is sorted', async (t) => {
  const base = new MapBase();
  const [replaying, other] = [KvStateMachine.open(base, null), fresh()];
  for (const machine of [replaying, other]) machine.applyBatch(largeHash(), null);
  checkpoint(replaying, base);
  replaying.defer();
  for (const machine of [replaying, other]) machine.applyBatch(batchOf({ operations: [put('hash', 'text')] }), null);
  t.equal(replaying.digestPage(''), null);
  replaying.settle(1);
  t.strictSame(pagesOf(replaying), pagesOf(other));

  const [large, scanned] = [fresh(), fresh()];
  for (const machine of [large, scanned]) machine.applyBatch(puts(20_000), null);
  scanned.reader.scan({ start: '', end: null, limit: 1, maxBytes: 1 });
  t.strictSame([large.digestPage(''), large.digestPage('')], [null, null]);
  t.strictSame(pagesOf(large), pagesOf(scanned));
});

t.test('a leaderless page lists the identity and contents of each value, siblings included', async (t) => {
  const [one, other] = [dotted.fresh(dotted.SIBLINGS), dotted.fresh(dotted.SIBLINGS)];
  const write = (from: string) =>
    dotted.batch({ from, seq: 1, counter: 1, operations: [dotted.put('k', from), dotted.del('gone')] });
  for (const from of ['a', 'b']) one.apply(write(from), null);
  for (const from of ['b', 'a']) other.apply(write(from), null);
  t.strictSame(pagesOf(one), pagesOf(other));
  flip(other.reader, 'k');
  const [ours, theirs] = [one, other].map((kv) => kv.digestPage('')?.versions);
  t.strictSame(
    ours?.map((hash, at) => hash === theirs?.[at]),
    [true, false, true, true],
  );
});
