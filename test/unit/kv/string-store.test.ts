/** The bytes that commands on large strings read and write, on a real run store. */
import assert from 'node:assert/strict';
import t from 'tap';
import type { GroupId, Revision } from '../../../src/base/brand.js';
import { valueOf } from '../../../src/commands/arguments.js';
import { Budget, BudgetExceeded, limitsOf, UNLIMITED } from '../../../src/commands/budget.js';
import { readCall } from '../../../src/commands/read.js';
import { callNamed, runCall } from '../../../src/commands/table.js';
import { StagedTransaction } from '../../../src/commands/transaction.js';
import { ChangeSetWriter } from '../../../src/kv/change-set-writer.js';
import { contained } from '../../../src/kv/containment.js';
import { PAGED_STRINGS_LEVEL } from '../../../src/kv/feature-level.js';
import { ChangeHistory, type Change } from '../../../src/kv/history.js';
import { encodeMeta, FRESH, PREFIX, PREFIX_END } from '../../../src/kv/records.js';
import { keysOfRecords, recordsOfPart } from '../../../src/kv/split.js';
import { KvState } from '../../../src/kv/state.js';
import { pageRecord, STORED_PAGE_BYTES } from '../../../src/kv/stored-string.js';
import { READ_ROOM_BYTES } from '../../../src/kv/string-store.js';
import type { Operation } from '../../../src/kv/types.js';
import type { ChangeFeed } from '../../../src/replica/change-feed.js';
import { GroupDisks } from '../../../src/replica/disks/group-disks.js';
import { copyOfOrdered } from '../../../src/replica/groups/common/state-copy.js';
import { admitStaged } from '../../../src/replica/groups/execution/disk-admission.js';
import { Projection } from '../../../src/replica/groups/execution/projection.js';
import { WatchHub } from '../../../src/replica/streams/watch/hub.js';
import { stageOperations } from '../../../src/state-machine/operations.js';
import { markAt } from '../../contract/storage-fixture.js';
import { DIR } from '../storage/runs/fixture.js';
import { names, noise, StoredState } from './stored-state.js';
import { bytes, MapBase, textOf } from './support.js';

const MIB = 1024 * 1024;
const VALUE = noise(MIB);
const SHORTER = VALUE.slice(0, 33_000);
/** A few blocks with heads and marks. */
const HEAD_BYTES = 3 * 4096;

async function stored(keys = ['k'], value = VALUE, level = PAGED_STRINGS_LEVEL): Promise<StoredState> {
  const made = new StoredState();
  made.state.raiseLevel(level);
  for (const key of keys) made.run('set', key, value);
  await made.checkpoint();
  made.state.has(''); // Loads the index.
  made.state.has(keys[0] ?? '');
  return made;
}

/** Counts the bytes that `act` reads, and those that the next checkpoint reads and writes. */
async function costOf(
  made: StoredState,
  act: () => unknown,
): Promise<Record<'read' | 'flushRead' | 'written', number>> {
  const [{ readBytes }, { bytes: storeBytes }] = [made.disk, made.store];
  act();
  const read = made.disk.readBytes - readBytes;
  await made.checkpoint();
  return { read, flushRead: made.disk.readBytes - readBytes - read, written: made.store.bytes - storeBytes };
}

function pagesIn({ store }: StoredState): number {
  return [...store.range(PREFIX.page, PREFIX_END.page), ...store.range(PREFIX.paged, PREFIX_END.paged)].length;
}

function operate({ state }: StoredState, operation: Operation): ReturnType<typeof stageOperations>['results'] {
  const { results, tx } = stageOperations(state, [operation], Infinity);
  if (tx.hasChanges) state.commit(tx);
  return results;
}

t.test('a command reads and writes only the pages that it touches', async () => {
  const made = await stored();
  const rows: readonly (readonly [line: string, read: number, written: number])[] = [
    ['exists k', 0, 0],
    ['type k', 0, 0],
    ['strlen k', 0, 0],
    ['expire k 1000', 0, 0],
    ['ttl k', 0, 0],
    ['persist k', 0, 0],
    ['object encoding k', 0, 0],
    ['delex k ifeq other', 0, 0],
    ['getrange k 500000 500100', 1, 0],
    ['getrange k 16380 16390', 2, 0],
    ['getbit k 4000000', 1, 0],
    ['bitcount k 70000 70100', 1, 0],
    ['bitpos k 1 90000 90100', 1, 0],
    ['setbit k 4000000 1', 1, 1],
    ['setrange k 16380 0123456789', 2, 2],
    ['bitfield k incrby u8 800000 1', 1, 1],
    ['append k 01234567', 0, 1],
    ['append k 01234567', 1, 1],
    ['getex k ex 100', 65, 0],
    ['del k', 0, 0],
  ];
  for (const [line, pagesRead, pagesWritten] of rows) {
    const [name = '', ...words] = line.split(' ');
    const spec = callNamed(name);
    const act = (): unknown => (spec.writes ? made.run(name, words) : readCall(made.state, spec, words.map(bytes)));
    const { flushRead, read, written } = await costOf(made, act);
    // To estimate its garbage, a flush looks up a sample of the records that it replaces or deletes.
    assert.ok(
      name === 'del' || flushRead <= pagesWritten * STORED_PAGE_BYTES + 2 * HEAD_BYTES,
      `${line}: ${flushRead}`,
    );
    assert.ok(read <= pagesRead * STORED_PAGE_BYTES + HEAD_BYTES, `${line} has read ${read} bytes`);
    assert.ok(written <= pagesWritten * STORED_PAGE_BYTES + 1024, `${line} has written ${written} bytes`);
  }
});

t.test('the append of the HTTP API, a scan of keys and the census of a cache read no whole value', async () => {
  const made = await stored(names('k', 4));
  const { read, written } = await costOf(made, () => {
    operate(made, { op: 'append', key: 'k00001', value: bytes('end'), maxBytes: 2 * MIB });
    made.state.scan({ start: '', end: null, limit: 10, maxBytes: Infinity, keysOnly: true });
    made.state.trackUsage('allkeys-lru')?.count(Infinity);
  });
  assert.ok(read < 3 * STORED_PAGE_BYTES + HEAD_BYTES && written < 1024, `${read} and ${written} bytes`);
  assert.equal(Math.floor((made.state.usage?.bytes ?? 0) / MIB), 4);
  assert.equal(textOf(made.state.get('k00001')), `${VALUE}end`);
});

t.test('a flush of all keys lists them for the history without their values', async () => {
  const keys = names('k', 4);
  const made = await stored(keys);
  const history = (made.state.history = new ChangeHistory(made.state.revision));
  const clear = { changes: new Map(), clears: true, elementChanges: new Map(), expiredFields: 0, sizeDelta: 0 };
  const { read } = await costOf(made, () => made.state.commit(clear));
  assert.ok(read <= STORED_PAGE_BYTES + HEAD_BYTES, `${read} bytes`);
  assert.deepEqual(
    history.at(history.last).map(({ key }) => key),
    keys,
  );
});

t.test('a string that stays in memory is written whole only once', async () => {
  const made = await stored([]);
  made.run('set', 'k', VALUE);
  made.run('setrange', 'k', '0', 'a');
  const flushing = made.checkpoint();
  made.run('setrange', 'k', '500000', 'b');
  await flushing;
  const { written } = await costOf(made, () => undefined);
  assert.ok(written < STORED_PAGE_BYTES + 1024, `${written} bytes`);
  assert.equal(textOf(made.state.get('k')), `a${VALUE.slice(1, 500_000)}b${VALUE.slice(500_001)}`);
});

t.test('the memtable counts what is in memory, and a renamed string once', async () => {
  const made = await stored(['k', 'other']);
  made.run('expire', 'k', '1000');
  assert.equal(made.state.valueBytes, 0);
  made.state.get('other');
  made.state.scan({ start: '', end: null, limit: 2, maxBytes: Infinity });
  made.run('getbit', 'k', '0');
  assert.equal(made.state.valueBytes, STORED_PAGE_BYTES);
  await made.checkpoint();
  const { read, written } = await costOf(made, () => {
    for (let round = 0; round < 50; round++) made.run('renamenx', round % 2 === 0 ? ['k', 'moved'] : ['moved', 'k']);
    assert.equal(made.state.valueBytes, MIB);
  });
  assert.ok(read < 1.1 * MIB && written < 1.1 * MIB, `${read} and ${written} bytes`);
  assert.equal(textOf(made.state.get('k')), VALUE);
});

t.test('a transaction stages no value for an expiry, unless it has to read the value whole', async () => {
  const keys = names('k', 6);
  const expireAll = ({ state }: StoredState): void => {
    const budget = new Budget({ ...limitsOf({ timeMs: 1000, heapBytes: 128 * MIB }), stagedBytes: 4 * MIB });
    const tx = new StagedTransaction(state, { level: PAGED_STRINGS_LEVEL, valueBytes: MIB, budget });
    for (const key of keys) assert.equal(runCall(tx, callNamed('expire'), [bytes(key), bytes('100')]), 1);
  };
  const made = await stored(keys);
  expireAll(made);
  for (const key of keys) made.run('set', key, VALUE);
  expireAll(made);
  const unpaged = await stored(keys, VALUE, PAGED_STRINGS_LEVEL - 1);
  assert.throws(() => expireAll(unpaged), BudgetExceeded);
});

t.test('readers leave a bounded number of bytes in written strings', async () => {
  const [keys, length] = [names('k', 6), 8 * MIB];
  const made = await stored(keys, 'a'.repeat(length));
  const { state } = made;
  const staged = (lines: readonly string[]): StagedTransaction => {
    const budget = new Budget(UNLIMITED);
    const tx = new StagedTransaction(state, { level: PAGED_STRINGS_LEVEL, valueBytes: length, budget });
    for (const key of keys) {
      for (const [name = '', ...words] of lines.map((line) => line.split(' '))) {
        const reply = runCall(tx, callNamed(name), [key, ...words].map(bytes));
        if (name === 'bitcount' && words.length === 0) assert.equal(reply, 3 * length);
      }
    }
    return tx;
  };
  const thirds = ['bitcount 0 2999999', 'bitcount 3000000 5999999', 'bitcount 6000000 -1'];
  for (const lines of [
    ['expire 100', 'bitcount'],
    ['bitcount', 'expire 100'],
    ['expire 100', ...thirds],
    ['getex ex 9'],
  ]) {
    let keptBytes = 0;
    for (const item of staged(lines).changes.values()) keptBytes += length - (item?.pages?.unreadBytes ?? 0);
    assert.equal(keptBytes, READ_ROOM_BYTES, lines.join());
    await made.checkpoint();
  }
  for (const key of keys) made.run('setrange', key, '20000', 'b');
  const items = keys.map((key) => state.get(key));
  assert.ok(state.valueBytes <= READ_ROOM_BYTES + keys.length * STORED_PAGE_BYTES, `${state.valueBytes} bytes`);
  // Without room, a change set must still free the predicted versions from the pages.
  const tx = staged(['expire 100']);
  new ChangeSetWriter().add(tx);
  made.run('del', keys);
  await made.checkpoint();
  const edited = Buffer.alloc(length, 'a').fill('b', 20_000, 20_001);
  for (const item of [...items, ...tx.changes.values()]) assert.ok(edited.equals(valueOf(item ?? null)));
});

t.test('a watcher ends if one revision has more unread values than a transaction may write', async () => {
  const keys = names('k', 17);
  const made = await stored([]);
  for (const key of keys) made.run('setrange', key, `${8 * MIB - 1}`, 'a');
  await made.checkpoint();
  const { state } = made;
  const history = (state.history = new ChangeHistory(state.revision));
  const budget = new Budget(UNLIMITED);
  const tx = new StagedTransaction(state, { level: PAGED_STRINGS_LEVEL, valueBytes: MIB, budget });
  for (const key of keys) runCall(tx, callNamed('expire'), [bytes(key), bytes('100')]);
  state.commit(tx);
  const hub = new WatchHub(Object.assign(history, { listen: () => () => undefined }), (task) => task());
  const seen: string[] = [];
  for (const filter of [{ prefix: 'k' }, { key: 'k00001' }]) {
    hub.watch(filter, history.last, {
      onChanges: (changes) => void seen.push(`${changes.length} change`),
      flush: () => true,
      onCompacted: ({ code }) => void seen.push(code),
    });
  }
  assert.deepEqual([seen, state.valueBytes], [['compacted', '1 change'], 8 * MIB]);
});

t.test('edits and renames take only their new bytes from the room on disk', async () => {
  const { state } = await stored();
  const taken: number[] = [];
  const rooms = { self: 'n1', allHave: () => true, admit: (count: number) => void taken.push(count) };
  const disks = new GroupDisks(rooms as unknown as GroupDisks['rooms'], null);
  const projection = new Projection(state, () => undefined);
  projection.begin(state.timeMs);
  for (const [name = '', ...words] of ['rename k j', 'rename j k', 'setbit k 0 1', 'expire k 9'].map((line) =>
    line.split(' '),
  )) {
    const { tx } = projection.stage({
      list: [{ name, args: words.map(bytes) }],
      keyBytes: 1,
      valueBytes: MIB,
      level: PAGED_STRINGS_LEVEL,
    });
    admitStaged(disks, projection, { tx, hasScripts: false, askedAt: disks.rooms.self, receiptBytes: 0 });
    projection.commit(tx);
  }
  // The first rename reads the value.
  assert.deepEqual(
    taken.map((count) => Math.floor(count / STORED_PAGE_BYTES)),
    [64, 1, 1, 1],
  );
});

t.test('pages are first written at their feature level, when a string next changes', async () => {
  const made = await stored(['j', 'k'], VALUE, PAGED_STRINGS_LEVEL - 1);
  assert.equal(pagesIn(made), 0);
  made.state.raiseLevel(PAGED_STRINGS_LEVEL);
  made.run('append', 'k', 'end');
  await made.checkpoint();
  assert.equal(pagesIn(made), 65 + 1);
  assert.deepEqual([textOf(made.state.get('j')), textOf(made.state.get('k'))], [VALUE, `${VALUE}end`]);
});

t.test('a lock and a string with a long key stay one record', async () => {
  const long = 'k'.repeat(1901);
  const made = await stored([long], SHORTER);
  operate(made, { op: 'put', key: 'lock', value: bytes(SHORTER), ttlMs: 1000, isLock: true });
  await made.checkpoint();
  assert.deepEqual([pagesIn(made), made.state.get('lock')?.isLock, textOf(made.state.get(long))], [0, true, SHORTER]);
});

const ENDS: Readonly<Record<string, (made: StoredState, keys: readonly string[]) => void>> = {
  del: (made, keys) => made.run('del', keys),
  set: (made, keys) => keys.forEach((key) => made.run('set', key, 'short')),
  collection: (made, keys) => keys.forEach((key) => [made.run('sadd', 's', 'm'), made.run('rename', 's', key)]),
  'dropped range': (made, keys) => {
    made.run('del', keys);
    made.state.scan({ start: keys[0] ?? '', end: null, limit: 1, maxBytes: Infinity });
    assert.equal(made.state.layers.active.dropped.all.length, 1);
  },
  expiry: (made, keys) => {
    for (const key of keys) made.run('expire', key, '100');
    made.state.begin(made.state.timeMs + 200_000);
    made.state.removeExpired(Infinity);
  },
};

t.test('the pages of a string go with it, among few marks and among many', async (t) => {
  for (const count of [50, 1100]) {
    const keys = names('k', count);
    const made = await stored(keys, 'x'.repeat(SHORTER.length));
    for (const [name, end] of Object.entries(ENDS)) {
      const before = pagesIn(made);
      const ended = keys.splice(name === 'dropped range' ? -40 : -2);
      end(made, ended);
      await made.checkpoint();
      t.equal(before - pagesIn(made), 4 * ended.length, name);
    }
  }
});

t.test('items that leave the state, and those of the history, outlive their pages', async () => {
  const made = await stored(['expired', 'found', 'previous', 'scanned']);
  const history = (made.state.history = new ChangeHistory(made.state.revision));
  made.run('expire', 'expired', '100');
  const items = [
    history.at(history.last)[0]?.item,
    made.state.get('found'),
    operate(made, { op: 'delete', key: 'previous', returnPrevious: true })[0]?.previous,
    made.state.scan({ start: 's', end: null, limit: 1, maxBytes: Infinity }).items[0]?.[1],
  ];
  await made.checkpoint();
  made.state.commit({ changes: new Map(), clears: true, elementChanges: new Map(), expiredFields: 0, sizeDelta: 0 });
  await made.checkpoint();
  assert.equal(pagesIn(made), 0);
  for (const item of items) assert.ok(textOf(item) === VALUE);
});

t.test('a watcher may keep its changes, and ends if their values cannot be read', async () => {
  const made = await stored(['damaged', 'j', 'k']);
  await made.store.write(markAt(2), [[pageRecord('damaged', 0), null]]);
  const history = (made.state.history = new ChangeHistory(made.state.revision));
  let onChanged = (_isReplaced: boolean): void => undefined;
  const listen: ChangeFeed['listen'] = (listener) => ((onChanged = listener), () => undefined);
  const hub = new WatchHub(Object.assign(history, { listen }), (task) => task());
  const [kept, ended] = [[] as Change[], [] as string[]];
  const watch = (key: string, from: number): unknown =>
    hub.watch({ key }, from as Revision, {
      onChanges: (changes) => void kept.push(...changes),
      flush: () => true,
      onCompacted: () => void ended.push(key),
    });
  // The first round has current watchers, and the second one lagging ones.
  for (const lags of [false, true]) {
    const from = history.last + 1;
    if (!lags) for (const key of ['damaged', 'k']) watch(key, from);
    for (const key of ['damaged', lags ? 'j' : 'k']) made.run('expire', key, '100');
    onChanged(false);
    if (lags) for (const key of ['damaged', 'j']) watch(key, from);
  }
  history.trim(0, 0);
  made.run('del', 'j', 'k');
  await made.checkpoint();
  assert.deepEqual(
    [kept.slice(0, 2).map(({ item }) => textOf(item) === VALUE), ended],
    [
      [true, true],
      ['damaged', 'damaged'],
    ],
  );
});

t.test('a lazy item that is kept too long fails, and never has the bytes of a later value', async () => {
  const made = await stored();
  const item = made.state.get('k', true);
  made.run('setrange', 'k', '20000', 'later');
  await made.checkpoint();
  assert.throws(() => textOf(item), { code: 'checkpoint_corrupt', message: /page 1 is of a later revision/ });
});

t.test('a damaged or missing page is no reply of a command', async () => {
  const made = await stored();
  await made.store.write(markAt(2), [[pageRecord('k', 63), null]]);
  assert.throws(() => contained(() => made.run('getrange', 'k', '-1', '-1')), { code: 'checkpoint_corrupt' });
  const { disk } = made;
  const path =
    disk
      .listSync(DIR)
      .map((name) => `${DIR}/${name}`)
      .find((name) => disk.content(name).length > MIB) ?? '';
  disk
    .openSync(path, 'write')
    .writevSync([Buffer.from('\0\0')], Buffer.from(disk.content(path)).indexOf(VALUE.slice(0, 50)));
  assert.equal(made.run('strlen', 'k'), MIB);
  assert.throws(() => contained(() => made.run('setbit', 'k', '0', '1')), { code: 'checkpoint_corrupt' });
});

t.test('each child of a split gets the pages of its keys, and no others', async () => {
  const { state, store } = await stored(['a', 'b'], SHORTER);
  const child = new MapBase();
  child.write(recordsOfPart(store, { keyOf: keysOfRecords(store), belongs: (key) => key === 'b' }));
  assert.deepEqual([...child.records.keys()], ['db', 'lb', ...[0, 1, 2].map((page) => pageRecord('b', page))]);
  assert.equal(textOf(new KvState(child, { revision: state.revision, size: 1 }).get('b')), SHORTER);
});

t.test('a backup reads the strings of its snapshot, in parts of the size that it asks for', async () => {
  const made = await stored(names('k', 3));
  const meta = encodeMeta({ ...FRESH, revision: 3 as Revision, size: 3 });
  await made.store.write({ ...markAt(1), meta }, []);
  const copy = copyOfOrdered(made.store.openSnapshot(), 'default/0' as GroupId);
  made.run('del', names('k', 3));
  await made.checkpoint();
  const parts: boolean[][] = [];
  for (let part = copy.next(MIB / 2); part !== null; part = copy.next(MIB / 2))
    parts.push(part.map((key) => 'values' in key && Buffer.from(VALUE).equals(valueOf(key.values[0] ?? null))));
  copy.close();
  assert.deepEqual(
    parts.filter(({ length }) => length > 0),
    [[true], [true], [true]],
  );
});
