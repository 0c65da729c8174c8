/** A call that loads its result in blocks must leave the records that single writes leave, below RECORD_LOADS_LEVEL. */
import { deepStrictEqual } from 'node:assert/strict';
import { Buffer } from 'node:buffer';
import t from 'tap';
import type { Revision } from '../../../../src/base/brand.js';
import { DEFAULT_LIMITS } from '../../../../src/commands/budget.js';
import { stageCalls, type StagedCalls } from '../../../../src/commands/execute.js';
import { DirectWrites } from '../../../../src/kv/collections/direct-writes.js';
import { prefixOf, type ElementReader } from '../../../../src/kv/collections/elements.js';
import { collectionId } from '../../../../src/kv/collections/header.js';
import { RecordLoader, type RecordLoad } from '../../../../src/kv/collections/record-load.js';
import { allocateRecord, renewSlabs } from '../../../../src/kv/collections/record-slabs.js';
import { RECORD_LOADS_LEVEL } from '../../../../src/kv/feature-level.js';
import { KvState } from '../../../../src/kv/state.js';
import type { CallRequest, Calls } from '../../../../src/kv/types.js';
import { Projection } from '../../../../src/replica/groups/execution/projection.js';
import { BatchBuilder, KvStateMachine } from '../../../../src/state-machine/index.js';
import { MemoryCheckpoint } from '../../../../src/storage/memory/memory-checkpoint.js';
import { call, textOf } from '../../../fixtures/replica/scripts.js';
import { MapBase } from '../support.js';

const LENGTH = 2100;
const LONG = 'l'.repeat(70);
const HUGE = 'h'.repeat(9000);
/** Empty, short and long members, and one that no block holds. */
const ODD = ['', '-7', 'm'.repeat(64), 'm'.repeat(65), LONG, HUGE];

const numbers = (length = LENGTH): number[] => Array.from({ length }, (_, at) => at);
const members = (from: number): string[] => [...numbers().map((at) => `member ${from + at}`), ...ODD];
const scored = (from: number): string[] => members(from).flatMap((member, at) => [String((at % 50) - 9), member]);

const FILLING = [
  call('sadd', 'set', ...members(0)),
  call('sadd', 'set2', ...members(1050)),
  call('sadd', 'integers', ...numbers(5000).map(String)),
  call('sadd', 'few', '30', '10', '20'),
  call('zadd', 'zset', ...scored(0), '-0', 'zero'),
  call('zrem', 'zset', 'member 5', 'member 6'),
  call('zpopmin', 'zset', '3'),
  call('zadd', 'zset2', ...scored(1050)),
  call('hset', 'hash', ...members(0).flatMap((field, at) => [field, at % 9 === 0 ? '' : `value ${at}`])),
  call('hset', 'hash', 'wide', 'w'.repeat(2000), 'huge', HUGE),
  call('rpush', 'list', ...members(0), ...members(0), ...members(0), ...members(0)),
  call('lpop', 'list', '333'),
  call('lpush', 'list', 'first'),
  call('lrem', 'list', '0', 'member 1000'),
  call('rpush', 'shrunk', ...members(0)),
  call('ltrim', 'shrunk', '5', '6'),
  ...numbers(300).map((at) => call('xadd', 'stream', `${at + 1}-1`, 'field', LONG)),
  call('xdel', 'stream', '7-1'),
  call('xtrim', 'stream', 'maxlen', '200'),
  call('xgroup', 'create', 'stream', 'group', '0'),
  call('xreadgroup', 'group', 'group', 'reader', 'count', '20', 'streams', 'stream', '>'),
];

const STORES = `sunionstore out set set2; sinterstore out set set2; sdiffstore out set few; sunionstore out integers;
  sunionstore out few set; sunionstore out integers set; sunionstore set set set2; zunionstore out 2 zset zset2;
  zinterstore out 2 zset set2 weights -1 0; zdiffstore out 2 zset few; zrangestore out zset 0 -1; copy hash out;
  copy set out; copy zset out; copy list out; copy shrunk out; copy stream out`.split(/;\s+/);

function callOf(line: string): CallRequest {
  const [name = '', ...args] = line.split(' ');
  return call(name, ...args);
}

function callsAt(level: number, list: readonly CallRequest[]): Calls {
  return { list, keyBytes: 100, valueBytes: 1 << 20, level };
}

function recordsOf(elements: ElementReader, id?: number): string[] {
  const range = id === undefined ? { start: '', end: null } : { start: prefixOf(id), end: prefixOf(id + 1) };
  const records = elements.scan({ ...range, limit: Infinity });
  return records.map(([key, value]) => `${key} ${Buffer.from(value).toString('latin1')}`);
}

class Replica {
  readonly base = new MapBase();
  readonly state = new KvState(this.base, { revision: 0 as Revision, size: 0 });
  readonly level: number;

  constructor(level: number) {
    this.level = level;
    this.run(...FILLING);
  }

  run(...list: readonly CallRequest[]): StagedCalls {
    const direct = new DirectWrites(this.state.elements);
    const staged = stageCalls(this.state, callsAt(this.level, list), { wantsReplies: true, direct });
    direct.commit();
    if (staged.tx.hasChanges) this.state.commit(staged.tx);
    this.state.elements.detach();
    return staged;
  }

  flush(): void {
    this.base.flush(this.state.freeze());
    this.state.thaw();
  }
}

const pair = (): Replica[] => [new Replica(RECORD_LOADS_LEVEL), new Replica(RECORD_LOADS_LEVEL - 1)];

/** Asserts that `act` gives equal results and checkpoints with and without loads. */
function compare(replicas: readonly Replica[], act: (replica: Replica) => unknown): void {
  const [loading, plain] = replicas.map((replica) => {
    const result = act(replica);
    replica.flush();
    return { result, records: replica.base.records };
  });
  deepStrictEqual(loading, plain);
}

const repliesOf = (replica: Replica, ...lines: readonly string[]): string =>
  textOf(replica.run(...lines.map(callOf)).replies);

t.test('each stored result is loaded, and has the records of single writes', async (t) => {
  const replicas = pair();
  const restores = ['hash', 'set', 'zset', 'integers'].map((key): CallRequest => {
    const { args, name } = call('restore', 'out', '0');
    return { name, args: [...args, replicas[0]?.run(call('dump', key)).replies[0] as Uint8Array] };
  });
  for (const [at, store] of [...STORES.map(callOf), ...restores].entries()) {
    const loads: number[] = [];
    const act = (replica: Replica): string => {
      const { replies, tx } = replica.run(call('del', 'out'), store);
      loads.push(tx.elementLoads.length);
      return textOf(replies);
    };
    t.doesNotThrow(() => compare(replicas, act), STORES[at] ?? 'restore');
    t.strictSame(loads, [1, 0]);
  }
});

const SEQUELS = [
  ['sunionstore out set set2', 'sadd out new', 'srem out -7', 'sismember out -7', 'sscan out 0 count 50', 'copy out b'],
  ['zunionstore out 1 zset', 'zadd out 3 new 99 zero', 'zrem out -7', 'zrange out 0 9', 'zscan out 0', 'rename out b'],
  ['copy zset out', 'zadd zset 5 edited', 'zincrby out 1 zero', 'zpopmin out 70', 'zrank out zero'],
  ['copy list out', 'lpush list new', 'lset list 700 x', 'lpush out new', 'rpop out 100', 'copy out b', 'lindex b 500'],
  ['copy hash out', 'hdel out wide', 'copy set out replace', 'del out'],
  ['copy hash out', 'flushall', 'sadd out a'],
];

t.test('later calls see a load, in its transaction and after its commit', async (t) => {
  for (const lines of SEQUELS) {
    const replicas = pair();
    t.doesNotThrow(
      () => compare(replicas, (replica) => lines.map((line) => repliesOf(replica, line))),
      String(lines[0]),
    );
    t.doesNotThrow(() => compare(pair(), (replica) => repliesOf(replica, ...lines)), `${lines[0]} in one transaction`);
  }
});

t.test('a load that is undone leaves nothing, and the next one takes its id', async (t) => {
  const act = (replica: Replica): string => {
    const budgeted = { wantsReplies: true, limits: DEFAULT_LIMITS };
    const { tx: staged } = stageCalls(replica.state, callsAt(replica.level, [callOf('copy set kept')]), budgeted);
    staged.save(false);
    staged.copy('hash', 'lost');
    staged.rollBack();
    staged.copy('zset', 'next');
    replica.state.commit(staged);
    return repliesOf(replica, 'exists lost', 'zcard next', 'scard kept');
  };
  t.doesNotThrow(() => compare(pair(), act));
});

t.test('a load replaces the tombstones that a failed light call has left under its id', async (t) => {
  const act = (replica: Replica): string => {
    const { elements } = replica.state;
    const direct = new DirectWrites(elements);
    const source = prefixOf(collectionId(replica.state.find('set')));
    for (const [key, value] of elements.scan({ start: source, end: null, limit: 50 }))
      direct.set(prefixOf(elements.nextId) + key.slice(source.length), value);
    direct.rollBack();
    return repliesOf(replica, 'copy set out');
  };
  t.doesNotThrow(() => compare(pair(), act));
});

t.test('a load counts as changes while it waits, and as none once it is released', async (t) => {
  const replica = new Replica(RECORD_LOADS_LEVEL);
  const { elements } = replica.state;
  replica.flush();
  const { tx } = replica.run(callOf('copy set out'));
  const changes = tx.elementChanges.size + (tx.elementLoads[0]?.length ?? 0);
  t.strictSame([elements.changes, elements.active.keys.size], [changes, tx.elementChanges.size]);
  const { flushBytes, valueBytes } = elements;
  replica.run(callOf('sismember out a'));
  t.strictSame(
    [elements.changes, elements.active.keys.size, elements.flushBytes, elements.valueBytes],
    [changes, changes, flushBytes, valueBytes],
  );
  replica.flush();
  replica.run(callOf('copy set b'));
  replica.run(callOf('del b'));
  t.equal(elements.changes, tx.elementChanges.size + 1);
});

t.test('a load survives an abandoned checkpoint, and is found by a scan of all records', async (t) => {
  const act = (replica: Replica): string[] => {
    repliesOf(replica, 'copy set out');
    replica.state.freeze();
    repliesOf(replica, 'copy hash b');
    replica.state.abandonFreeze();
    return recordsOf(replica.state.elements);
  };
  t.doesNotThrow(() => compare(pair(), act));
});

t.test('the projection shows the records of unapplied loads', async (t) => {
  const batchOf = (list: readonly CallRequest[]): Uint8Array => {
    const builder = new BatchBuilder(true);
    builder.addCommand({ operations: [], calls: callsAt(RECORD_LOADS_LEVEL, list) });
    return builder.take();
  };
  for (const lines of SEQUELS.slice(0, 4)) {
    const machine = KvStateMachine.open(new MemoryCheckpoint(), null);
    machine.applyBatch(batchOf(FILLING), null);
    const projection = new Projection(machine.projectionBase, () => undefined);
    const batches = lines.map((line) => batchOf([callOf(line)]));
    t.ok(batches.every((batch, at) => projection.addEntry(at + 1, batch)));
    const ids = ['out', 'b'].map((key) => collectionId(projection.find(key))).filter((id) => id > 0);
    const predicted = ids.map((id) => recordsOf(projection.elements, id));
    for (const batch of batches) machine.applyBatch(batch, null);
    t.ok(predicted.flat().length > 100);
    const applied = ids.map((id) => recordsOf(machine.projectionBase.elements, id));
    t.doesNotThrow(() => deepStrictEqual(predicted, applied), String(lines[0]));
  }
});

t.test('a load pins no slab', async (t) => {
  const loads: RecordLoad[] = [];
  const loader = new RecordLoader(1, { chargeLoaded: () => undefined, addLoad: (load) => void loads.push(load) });
  renewSlabs();
  loader.addStored('key', 0, allocateRecord(600));
  loader.end();
  t.strictSame(
    loads.flatMap(({ shared }) => shared.map(([, value]) => value.buffer.byteLength)),
    [600],
  );
});
