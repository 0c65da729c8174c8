import { deepStrictEqual, ok } from 'node:assert';
import { Buffer } from 'node:buffer';
import t from 'tap';
import type { Revision } from '../../../../../src/base/brand.js';
import { createPrng, type Prng } from '../../../../../src/base/prng.js';
import { commandDocument, commandsOf, commandText } from '../../../../../src/cli/commands/stored-text.js';
import { DEFAULT_LIMITS } from '../../../../../src/commands/budget.js';
import { countCommands, decodeBatch, validateBatch } from '../../../../../src/kv/batch-reader.js';
import { withTime } from '../../../../../src/kv/batch-time.js';
import { ByteWriter } from '../../../../../src/kv/byte-writer.js';
import type { Command } from '../../../../../src/kv/types.js';
import { Projection } from '../../../../../src/replica/groups/execution/projection.js';
import { withReceipt } from '../../../../../src/replica/groups/execution/receipt.js';
import { decodeRequest, encodeRequest } from '../../../../../src/replica/groups/execution/request.js';
import { Slice } from '../../../../../src/replica/groups/execution/slice.js';
import { KvStateMachine, type FrozenState } from '../../../../../src/state-machine/index.js';
import { drawCommands, FAMILIES, pick, type Words } from '../../../../fixtures/call-commands.js';
import { effort } from '../../../../fixtures/effort.js';
import { call, calls, script } from '../../../../fixtures/replica/scripts.js';
import { applyAll, batchOf, MapBase, put } from '../../../kv/support.js';

const START_MS = 1_800_000_000_000;

const multi = (...list: readonly Words[]): Command =>
  calls(...list.map(([name = '', ...args]) => call(name.toLowerCase(), ...args)));
const set = (key: string, value = '1'): Command => ({ operations: [put(key, value)] });
const textOf = (entry: Uint8Array): string[] => (commandsOf(entry, false) ?? []).map(commandText);
const changeSetsIn = (entry: Uint8Array): boolean[] =>
  (commandsOf(entry, false) ?? []).map(({ changes }) => changes !== undefined);

class Member {
  readonly #base = new MapBase();
  kv = KvStateMachine.open(this.#base, null);
  #frozen: FrozenState | null = null;

  /** Applies an entry. Returns what clients, watches and subscribers to keyspace events get from it. */
  apply(entry: Uint8Array): { effects: unknown; rawFlags: unknown[] } {
    const history = this.kv.keepHistory();
    history.keepsCauses = true;
    const { last } = history;
    const revisions = applyAll(this.kv, entry).map(({ revision }) => revision);
    const changes = [];
    const rawFlags: unknown[] = [];
    for (let at = Math.max(last + 1, history.first) as Revision; at <= history.last; at++) {
      const items = history.at(at).map(({ item, key }) => {
        if (item === null) return [key, null];
        const { end, isRaw, source, start, ...metadata } = item;
        rawFlags.push(isRaw);
        return [key, Buffer.from(source.subarray(start, end)), metadata];
      });
      const cause = history.causeOf(at);
      changes.push([at, items, cause !== null && 'events' in cause ? cause.events : null]);
    }
    return { effects: { revisions, changes }, rawFlags };
  }

  /** Begins a checkpoint, or ends the one that has begun. */
  advanceCheckpoint(reopens: boolean): void {
    this.kv.settle(Number.POSITIVE_INFINITY);
    const frozen = this.#frozen ?? this.kv.freeze();
    const ends = this.#frozen !== null;
    this.#frozen = ends || reopens ? null : frozen;
    if (this.#frozen !== null) return;
    this.#base.flush(frozen);
    if (ends) return this.kv.thaw();
    this.kv = KvStateMachine.open(this.#base, frozen.meta);
    this.kv.defer();
  }
}

/** A leader that applies its entries late. */
class Leader {
  readonly member = new Member();
  readonly #allowsChangeSets: boolean;
  readonly #projection = new Projection(this.member.kv.projectionBase, () => undefined);
  readonly #unapplied: Uint8Array[] = [];
  #index = 0;

  constructor(allowsChangeSets = true) {
    this.#allowsChangeSets = allowsChangeSets;
  }

  execute(commands: readonly Command[], timeMs = START_MS, readsAt: readonly number[] = []): Uint8Array {
    const request = decodeRequest(encodeRequest(1, 0, batchOf(...commands), readsAt));
    ok(request);
    const writer = new ByteWriter();
    this.#projection.begin(timeMs);
    const options = { limits: DEFAULT_LIMITS, allowsChangeSets: this.#allowsChangeSets };
    const slice = new Slice(this.#projection, writer, options);
    for (const command of request.commands) ok(slice.add(command, request.source) && slice.isPredicted);
    slice.end();
    this.#projection.end(++this.#index);
    const entry = withTime(writer.take(), timeMs);
    this.#unapplied.push(entry);
    return entry;
  }

  append(commands: readonly Command[], timeMs: number): Uint8Array {
    const entry = withTime(batchOf(...commands), timeMs);
    ok(this.#projection.addEntry(++this.#index, entry));
    this.#unapplied.push(entry);
    return entry;
  }

  apply(count = Number.POSITIVE_INFINITY): void {
    for (const entry of this.#unapplied.splice(0, count)) this.member.kv.applyBatch(entry, null);
    this.#projection.dropUpTo(this.#index - this.#unapplied.length);
  }
}

function drawWords(prng: Prng, nowMs: number): Words {
  if (prng.between(0, 3) === 0) return drawCommands(prng, pick(prng, Object.values(FAMILIES)), nowMs, 1)[0] ?? [];
  const any = (): string => pick(prng, ['h', 'l', 's', 'z', 'x', 'a', 'other']);
  const member = `m${prng.between(0, 9)}`;
  // The long values unpack their collections.
  const value = pick(prng, ['v', 'w', 'x'.repeat(900), 'y'.repeat(2500), 'z'.repeat(9000)]);
  return pick<Words>(prng, [
    ['hset', 'h', member, value],
    ['hset', 'h', member, value],
    ['hdel', 'h', member],
    ['hsetex', pick(prng, ['h', 'h', 'other']), 'px', String(prng.between(1, 20)), 'fields', '1', member, value],
    ['hpexpire', 'h', String(prng.between(1, 9)), 'fields', '3', member, 'm0', 'light'],
    ['rpush', 'l', value, member],
    ['lpop', 'l', '2'],
    ['lmove', 'l', 'other', 'left', 'right'],
    ['sadd', 's', member + value],
    ['srem', 's', member + value],
    ['zadd', 'z', String(prng.between(0, 9)), member + value],
    ['zpopmin', 'z'],
    ['xadd', 'x', 'maxlen', '5', '*', member, value],
    ['xgroup', 'create', 'x', 'g', '0', 'mkstream'],
    ['xreadgroup', 'group', 'g', member, 'count', '1', 'streams', 'x', '>'],
    ['rename', any(), any()],
    ['copy', any(), any(), 'replace'],
    ['del', any()],
    ['pexpire', any(), String(prng.between(1, 20))],
  ]);
}

function drawCommand(prng: Prng, nowMs: number): Command {
  const words = (): Words => drawWords(prng, nowMs);
  switch (prng.between(0, 9)) {
    case 0:
      return set(pick(prng, ['a', 'b', 'n', 'h', 'other']));
    case 1:
      return calls(script("redis.pcall(unpack(ARGV)) error('after a write')", ...words()));
    default:
      return multi(...Array.from({ length: prng.between(1, 4) }, words));
  }
}

t.test('change sets give the states, revisions, changes and events that the write commands give', async (t) => {
  const kinds = { sets: 0, others: 0 };
  for (let seed = 1; seed <= effort(25, 400); seed++) {
    const prng = createPrng(seed);
    const [leader, plainLeader] = [new Leader(), new Leader(false)];
    const [follower, flushing, plain, replaying] = [new Member(), new Member(), new Member(), new Member()];
    let timeMs = START_MS;
    t.doesNotThrow(() => {
      for (let step = 0; step < 40; step++, timeMs += prng.between(0, 6)) {
        const commands = Array.from({ length: prng.between(1, 8) }, () => drawCommand(prng, timeMs));
        const isPlain = step % 5 === 4;
        if (isPlain) commands.splice(0, 8, set('a'), set('n'), multi(['hset', 'h', 'light', 'v']));
        const reclaim = isPlain ? leader.member.kv.reclaimCommand() : null;
        if (reclaim !== null) commands.unshift(reclaim);
        // A run that only reads the time leaves it in the state after a change set, and not after write commands.
        if (step === 0) commands.unshift(multi(['set', 'clock', '1', 'px', '1']));
        const [entry, plainEntry] = [leader, plainLeader].map((each) =>
          each[isPlain ? 'append' : 'execute'](commands, timeMs),
        );
        ok(entry && plainEntry);
        ok(entry.length <= 2 * plainEntry.length + 16 * commands.length, 'the size of the entry is bounded');
        deepStrictEqual(countCommands(entry), commands.length);
        for (const isSet of changeSetsIn(entry)) kinds[isSet ? 'sets' : 'others']++;
        const expected = plain.apply(plainEntry);
        deepStrictEqual(follower.apply(entry), expected, `step ${step}`);
        // A checkpoint does not keep `isRaw`.
        deepStrictEqual(flushing.apply(entry).effects, expected.effects, `step ${step}`);
        for (const { kv } of [follower, flushing]) deepStrictEqual(kv.digest(), plain.kv.digest(), `step ${step}`);
        replaying.kv.applyBatch(entry, null);
        leader.apply(pick(prng, [0, 0, 1, 3]));
        plainLeader.apply();
        if (prng.between(0, 3) === 0) flushing.advanceCheckpoint(false);
        if (prng.between(0, 5) === 0) replaying.advanceCheckpoint(true);
      }
      leader.apply();
      for (const { kv } of [leader.member, replaying]) deepStrictEqual(kv.digest(), plain.kv.digest());
      const expiredIn = ({ kv: { reader } }: Member): unknown => [reader.expiredKeys, reader.expiredFields];
      for (const member of [follower, flushing]) deepStrictEqual(expiredIn(member), expiredIn(plain));
    }, `seed ${seed}`);
  }
  t.ok(kinds.sets > kinds.others, JSON.stringify(kinds));
});

t.test('a change set completes the blind puts of a replay', async (t) => {
  const [leader, replaying] = [new Leader(), new Member()];
  replaying.kv.applyBatch(leader.execute([set('a'), set('b')]), null);
  replaying.advanceCheckpoint(true);
  const entry = leader.execute([set('a'), set('b'), set('c'), multi(['incr', 'a'], ['del', 'b', 'c'])]);
  t.same(changeSetsIn(entry), [false, false, false, true]);
  replaying.kv.applyBatch(entry, null);
  leader.apply();
  t.ok(replaying.kv.isSettled);
  t.equal(replaying.kv.digest(), leader.member.kv.digest());
});

t.test('write commands are logged where records would be much longer, or cannot say what happened', async (t) => {
  const leader = new Leader();
  const members = Array.from({ length: 500 }, (_, at) => [String(at), `member-${at}`]).flat();
  leader.execute([multi(['set', 'bits', 'x'.repeat(1000)]), multi(['zadd', 'z', ...members])]);
  const logged = (...commands: Command[]): boolean[] => changeSetsIn(leader.execute(commands));
  const count = multi(['incr', 'n']);
  t.same(logged(count, multi(['setbit', 'bits', '0', '1']), count), [true, false, true]);
  t.same(logged(multi(['zadd', 'z', '250.5', 'new'])), [false], 'it rewrites a tree node');
  const additions = Array.from({ length: 100 }, (_, at) => multi(['zadd', 'z', '250.5', `new-${at}`]));
  t.strictSame(new Set(logged(...additions)), new Set([true]), 'they share their nodes');
  t.same(
    logged(multi(['mset', ...members, ...members.map((each) => `${each}+`), ...members.map((each) => `${each}-`)])),
    [false],
  );
  t.same(logged(multi(['flushdb'], ['incr', 'n']), count), [false, true]);
  const older = { operations: [], calls: { ...calls(script("redis.call('INCR', 'n')")).calls!, level: 2 } };
  t.same(logged(older), [false], 'feature level 2');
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
  t.same(seen, ['1', '3', '3', '5', '5']);
});

t.test('a short value in the history pins neither the records nor the replies of its entry', async (t) => {
  const pinnedBy = (entry: Uint8Array): number => {
    const { kv } = new Member();
    const history = kv.keepHistory();
    kv.applyBatch(entry, null);
    return history.at(history.first)[0]?.item?.source.buffer.byteLength ?? Number.NaN;
  };
  const write = multi(['set', 'k', 'short']);
  t.equal(pinnedBy(new Leader().execute([write, multi(['hset', 'h', 'f', 'x'.repeat(20_000)])])), 5);
  const answers = [{ replies: [new Uint8Array(200_000)], published: [] }];
  const [entry] = withReceipt({ ticket: 1, answers }, batchOf(write), new ByteWriter());
  t.ok(entry !== undefined && pinnedBy(withTime(entry, START_MS)) < 100);
});

const SAMPLE = [
  multi(['set', 'k', 'v', 'px', '1000'], ['rpush', 'list', 'a', 'b']),
  multi(['get', 'k'], ['llen', 'list']),
  multi(['del', 'k'], ['lpop', 'list'], ['append', 'raw', '\x1b']),
];

t.test('the format is pinned, and tools show the keys that each command has written', async (t) => {
  const entry = new Leader().execute(SAMPLE.map(({ calls }) => ({ operations: [], calls: { ...calls!, level: 3 } })));
  const pinned = [
    '1100505c18a30100000a89010a04080660036a8001010003016b00046c6973740a000100016c04000001620372617700076e',
    '036e6577240373657467066578706972656c057270757368670364656c6c046c706f702406617070656e640302003101e8a7',
    'f1c2b13401760114010300020005000001000200000103010003000001040203000100021101011b040400050100020602',
  ];
  t.equal(Buffer.from(entry).toString('hex'), pinned.join(''));
  t.same(textOf(entry), [
    'feature level 3, wrote "k"="v" until 2027-01-15T08:00:01.000Z, wrote "list"=list of 2',
    'feature level 3',
    'feature level 3, deleted "k", wrote "list"=list of 1, wrote "raw"="\\u001b"',
  ]);
  t.same(commandsOf(entry, false)?.map(commandDocument)[0]?.['changes'], [
    { key: 'k', type: 'string', value: 'v', expires_at_ms: START_MS + 1000 },
    { key: 'list', type: 'list', length: 2 },
  ]);
});

t.test('only the leader writes a change set: a proposal with one is malformed', async (t) => {
  const entry = new Leader().execute(SAMPLE);
  t.notOk(validateBatch(entry));
  t.equal(decodeRequest(encodeRequest(1, 0, entry)), null);
});

t.test('tools report a damaged change set, and do not throw', async (t) => {
  const entry = new Leader().execute(SAMPLE);
  const prng = createPrng(1);
  let refused = 0;
  for (let round = 0; round < effort(3000, 100_000); round++) {
    const damaged = entry.slice();
    for (let left = prng.between(1, 3); left > 0; left--)
      damaged[prng.between(0, entry.length - 1)] = prng.between(0, 255);
    countCommands(damaged);
    if (decodeBatch(damaged).ok) textOf(damaged);
    else refused++;
  }
  t.ok(refused > 1000, `${refused} are refused`);
});
