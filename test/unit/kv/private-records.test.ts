import t from 'tap';
import { Sweeper } from '../../../src/api/resp/across/sweeper.js';
import { ChunkCutter } from '../../../src/transfer/backup/format/chunks.js';
import { assertDefined } from '../../../src/base/assert.js';
import { partitionOf } from '../../../src/base/hash-slot.js';
import { abandoning, loadCall, STAGING_MS } from '../../../src/commands/chunks.js';
import { readCall } from '../../../src/commands/read.js';
import { callNamed } from '../../../src/commands/table.js';
import type { Reply } from '../../../src/commands/types.js';
import { withTime } from '../../../src/kv/batch-time.js';
import { NEXT_ID_KEY } from '../../../src/kv/collections/elements.js';
import { keysOfRecords, metasOfParts, recordsOfPart } from '../../../src/kv/split.js';
import type { CallRequest, Command } from '../../../src/kv/types.js';
import { shown } from '../../../src/lab/sim/clients/mixed/redis.js';
import { Projection } from '../../../src/replica/groups/execution/projection.js';
import { BatchBuilder, KvStateMachine } from '../../../src/state-machine/index.js';
import { openRespSession } from '../../fixtures/resp-session.js';
import { MapBase } from './support.js';

const LIMITS = { keyBytes: 1024, valueBytes: 100_000 } as const;
/** An element that unpacks its collection. */
const LARGE = 'v'.repeat(5000);
const TARGET = { key: 'k', staging: 'staging{k}', id: 7, replaces: true } as const;
const cutter = new ChunkCutter('k', 'list');
const CHUNKS = [
  ...cutter.add(Array.from({ length: 2500 }, () => ({ kind: 'value', value: Buffer.from('element') }) as const)),
  cutter.end(null),
].flatMap(({ chunk }) => (chunk === undefined ? [] : loadCall(TARGET, chunk)));

function callOf(line: string): CallRequest {
  const [name = '', ...words] = line.split(' ');
  return { name, args: words.map((word) => Buffer.from(word)) };
}

class Group {
  nowMs = 1_800_000_000_000;
  readonly base = new MapBase();
  machine = KvStateMachine.open(this.base, null);

  payloadOf(command: Command): Uint8Array {
    const builder = new BatchBuilder(true);
    builder.addCommand(command);
    return withTime(builder.take(), this.nowMs);
  }

  apply(list: readonly CallRequest[], level = 5): string {
    let all: readonly Reply[] = [];
    this.machine.applyBatch(this.payloadOf({ operations: [], calls: { list, ...LIMITS, level } }), {
      onPut: () => undefined,
      onResult: (_position, { replies = [] }) => (all = replies),
    });
    return shown(all);
  }

  run(...lines: readonly string[]): string {
    return this.apply(lines.map(callOf));
  }

  read(line: string): string {
    const { args, name } = callOf(line);
    return shown(readCall(this.machine.reader, callNamed(name), args));
  }

  /** The private records and the records of collections. */
  get records(): number {
    return this.machine.projectionBase.elements.scan({ start: `${NEXT_ID_KEY}\0`, end: null, limit: Infinity }).length;
  }

  restart(): Uint8Array {
    const frozen = this.machine.freeze();
    this.base.flush(frozen);
    this.machine = KvStateMachine.open(this.base, frozen.meta);
    return frozen.meta;
  }

  child(partition: number): Group {
    const steps = metasOfParts(this.base, this.restart(), 2, (key) => partitionOf(key, 2));
    const meta = assertDefined(steps.next().value?.[partition], 'a few keys take one step');
    const part = { keyOf: keysOfRecords(this.base), belongs: (key: string) => partitionOf(key, 2) === partition };
    const child = new Group();
    child.base.flush({ ...child.machine.freeze(), changes: () => recordsOfPart(this.base, part) });
    child.machine = KvStateMachine.open(child.base, meta);
    return child;
  }
}

t.test('a private record is no key and takes no revision, but counts in both digests', async (t) => {
  const group = new Group();
  group.run('private.set move:1 a');
  const history = group.machine.keepHistory();
  const [digest, page] = [group.machine.digest(), group.machine.digestPage('')?.digest];
  group.run('private.set move:1 b');
  t.not(group.machine.digest(), digest);
  t.not(group.machine.digestPage('')?.digest, page);
  t.strictSame([group.machine.reader.revision, history.last], [0, 0]);
  t.equal(group.run('dbsize', 'randomkey', 'get move:1', 'get \u0100move:1', 'get \0move:1'), '0 null null null null');
});

t.test('a request that begins with a check is all or nothing', async (t) => {
  const group = new Group();
  group.run('private.set import:a 1', 'hset h f v');
  t.matchStrict(group.run('private.check import:a 2', 'incr n'), /^UNMET .* null$/);
  t.matchStrict(group.run('private.check import:a 1', 'incr n', 'private.del import:a', 'incr h'), /WRONGTYPE/);
  t.equal(group.run('get n', 'private.get import:a'), 'null 1');
});

t.test('a private collection keeps its elements until it is deleted or flushed', async (t) => {
  for (const last of ['private.del value:l', 'private.store value:l v', 'flushdb']) {
    const group = new Group();
    group.run(`rpush l ${LARGE}`);
    group.run('private.take value:l l');
    group.restart();
    group.run('private.give value:l l');
    t.equal(group.read('lindex l 0'), LARGE);
    group.run('private.take value:l l');
    group.run(last);
    t.equal(group.records, last.includes('store') ? 1 : 0, last);
  }
});

t.test('a split gives each child the records of its slots, and those of the group', async (t) => {
  const parent = new Group();
  parent.run('import.begin {b} 0', 'private.set group:marker{b} m');
  const keys = ['b', 'a'];
  for (const key of keys) parent.run(`rpush ${key} ${LARGE}`, `private.take value:{${key}} ${key}`);
  for (const [partition, key] of keys.entries()) {
    const child = parent.child(partition);
    t.equal(child.machine.reader.isImporting, true);
    t.equal(
      child.run(`private.give value:{${key}} ${key}`, `lpop ${key}`, `private.get group:marker{${key}}`),
      `OK ${LARGE} m`,
    );
    t.equal(child.records, 2, 'only those of the group remain');
  }
});

t.test('import mode keeps true expiries, and applies them only at its end', async (t) => {
  const group = new Group();
  group.run('import.begin {0} 0');
  group.run('flushdb');
  group.run(
    'set n 1 px 500',
    'set past 1 pxat 9',
    'hset h f 1 g 1',
    'hpexpire h 500 fields 2 f g',
    'set kept 1',
    'pexpireat kept 9',
  );
  const put = { op: 'put', key: 'put', value: Buffer.from('1'), expiresAtMs: 9 } as const;
  group.machine.applyBatch(group.payloadOf({ operations: [put] }), null);
  t.strictSame([group.read('pttl n'), group.read('hpttl h fields 1 f')], ['500', '500']);
  group.restart();
  group.nowMs += 3_600_000;
  const replies = [
    'incr n',
    'incr past',
    'incr put',
    'hincrby h f 1',
    'persist kept',
    'hpersist h fields 1 g',
    'key.evict allkeys n 2',
  ];
  t.equal(replies.map((line) => group.run(line)).join(), '2,2,2,2,1,1,0');
  group.machine.hideUntil(group.nowMs + 1);
  t.strictSame([group.read('pttl n'), group.read('hlen h')], ['0', '2']);
  t.strictSame(
    [group.machine.nextExpiryMs, group.machine.hasExpired, group.machine.reclaimCommand()],
    [null, false, null],
  );

  const projection = new Projection(group.machine.projectionBase, () => undefined);
  const seen = ['get n', 'import.end {0}', 'get n'].map((line, at) => {
    projection.addEntry(
      at + 1,
      group.payloadOf({ operations: [], calls: { list: [callOf(line)], ...LIMITS, level: 5 } }),
    );
    return projection.find('n') !== null;
  });
  t.strictSame(seen, [true, false, false], 'the leader sees an end that is not applied yet');
  group.run('import.end {0}');
  t.equal(group.run('keys *', 'dbsize', 'hkeys h'), 'h kept 2 g');
});

t.test('import mode revives no expired key, and deletes a live one only on request', async (t) => {
  const group = new Group();
  group.run('set old 1 px 5');
  t.matchStrict(group.run('import.begin {0} 0'), /^NOTEMPTY/);
  group.nowMs += 10;
  t.strictSame([group.run('import.begin {0} 0'), group.read('dbsize')], ['OK', '0']);
});

t.test('a load continues on either side of the rise of the level', async (t) => {
  for (const levels of [
    [4, 5, 5],
    [5, 4, 5],
    [5, 5, 4],
    [5, 5, 5],
  ]) {
    const group = new Group();
    const steps = CHUNKS.map((call, at) => `${group.apply([call], levels[at])} ${group.read('dbsize')}`);
    const staged = `staged ${levels[0] === 4 ? 1 : 0}`;
    t.strictSame([...steps, group.run('llen k', 'del k'), group.records], [staged, staged, 'loaded 1', '2500 1', 0]);
  }
});

t.test('a load can be abandoned in import mode', async (t) => {
  const group = new Group();
  group.run('import.begin {0} 0');
  group.apply(CHUNKS.slice(0, 1));
  t.strictSame([group.apply([loadCall(TARGET, abandoning('list'))]), group.records], ['expired', 1]);
});

t.test('a sweep reclaims a load once no chunk has come for too long', async (t) => {
  const { router } = await openRespSession(t);
  const { store } = router.defaultKeyspace;
  const sweeper = new Sweeper(router, { every: () => () => undefined }, { warn: () => undefined });
  store.apply({ operations: [], calls: { list: CHUNKS.slice(0, 1), ...LIMITS, level: 5 } });
  for (const isLeft of [true, false]) {
    store.aheadMs += 0.6 * STAGING_MS;
    store.apply({ operations: [], calls: { list: [callOf('set a 1')], ...LIMITS, level: 5 } });
    await sweeper.sweep();
    await sweeper.sweep();
    t.equal(store.elementsOf('k')?.scan({ start: `${NEXT_ID_KEY}\0`, end: null, limit: 1 }).length, Number(isLeft));
  }
});
