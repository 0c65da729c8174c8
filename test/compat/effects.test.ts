/** Leaders and followers of 0.4 and of this build agree at feature level 3. Only 0.4 logs change sets and lookup hints. */
import { deepStrictEqual, ok } from 'node:assert';
import { Buffer } from 'node:buffer';
import { join } from 'node:path';
import t from 'tap';
import type { Revision } from '../../src/base/brand.js';
import { createPrng, type Prng } from '../../src/base/prng.js';
import { commandsOf } from '../../src/cli/commands/stored-text.js';
import { DEFAULT_LIMITS } from '../../src/commands/budget.js';
import { countCommands } from '../../src/kv/batch-reader.js';
import { withTime } from '../../src/kv/batch-time.js';
import { ByteWriter } from '../../src/kv/byte-writer.js';
import { hasHints } from '../../src/kv/legacy/lookup-hints.js';
import type { CallRequest, Command } from '../../src/kv/types.js';
import { Projection } from '../../src/replica/groups/execution/projection.js';
import { withReceipt } from '../../src/replica/groups/execution/receipt.js';
import { decodeRequest, encodeRequest } from '../../src/replica/groups/execution/request.js';
import { Slice } from '../../src/replica/groups/execution/slice.js';
import { KvStateMachine, type FrozenState } from '../../src/state-machine/index.js';
import { drawCommands, FAMILIES, pick, type Words } from '../fixtures/call-commands.js';
import { effort } from '../fixtures/effort.js';
import { call, calls as currentCalls, script } from '../fixtures/replica/scripts.js';
import { applyAll, batchOf, MapBase, put } from '../unit/kv/support.js';
import { requireReleased } from './build.js';

t.setTimeout(900_000);

const START_MS = 1_800_000_000_000;

const CURRENT = { ByteWriter, decodeRequest, DEFAULT_LIMITS, KvStateMachine, Projection, Slice };
type Build = typeof CURRENT;

async function load(folder: string): Promise<Build> {
  const execution = ['projection', 'request', 'slice'].map((name) => `replica/groups/execution/${name}`);
  const paths = ['commands/budget', 'kv/byte-writer', 'state-machine/index', ...execution];
  const modules = await Promise.all(paths.map((path) => import(join(folder, 'dist/src', `${path}.js`))));
  return Object.assign({}, ...modules) as Build;
}

const RELEASED = await load(requireReleased('c9509517'));

const calls = (...list: readonly CallRequest[]): Command => ({
  operations: [],
  calls: { ...currentCalls(...list).calls!, keyBytes: 1024, level: 3 },
});
const multi = (...list: readonly Words[]): Command =>
  calls(...list.map(([name = '', ...args]) => call(name.toLowerCase(), ...args)));
const set = (key: string, value = '1'): Command => ({ operations: [put(key, value)] });
const changeSetsIn = (entry: Uint8Array): boolean[] =>
  (commandsOf(entry, false) ?? []).map(({ changes }) => changes !== undefined);

class Member {
  readonly #base = new MapBase();
  readonly #build: Build;
  kv: KvStateMachine;
  #frozen: FrozenState | null = null;

  constructor(build = CURRENT) {
    this.#build = build;
    this.kv = build.KvStateMachine.open(this.#base, null);
  }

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
    this.kv = this.#build.KvStateMachine.open(this.#base, frozen.meta);
    this.kv.defer();
  }
}

/** A leader that applies its entries late. */
class Leader {
  readonly member: Member;
  readonly #build: Build;
  readonly #projection: Projection;
  readonly #unapplied: Uint8Array[] = [];
  #index = 0;

  constructor(build: Build) {
    this.#build = build;
    this.member = new Member(build);
    this.#projection = new build.Projection(this.member.kv.projectionBase, () => undefined);
  }

  execute(commands: readonly Command[], timeMs = START_MS, readsAt: readonly number[] = []): Uint8Array {
    const build = this.#build;
    const request = build.decodeRequest(encodeRequest(1, 0, batchOf(...commands), readsAt));
    ok(request);
    const writer = new build.ByteWriter();
    this.#projection.begin(timeMs);
    const options = { limits: build.DEFAULT_LIMITS, allowsChangeSets: true };
    const slice: Slice & { end?(): void } = new build.Slice(this.#projection, writer, options);
    for (const command of request.commands) ok(slice.add(command, request.source) && slice.isPredicted);
    slice.end?.();
    this.#projection.end(++this.#index);
    const entry = withTime(writer.take(), timeMs);
    this.#unapplied.push(entry);
    return entry;
  }

  append(commands: readonly Command[], timeMs: number): Uint8Array {
    const kv: KvStateMachine & { withHints?(batch: Uint8Array): Uint8Array } = this.member.kv;
    const batch = withTime(batchOf(...commands), timeMs);
    const entry = kv.withHints?.(batch) ?? batch;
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

t.test(
  'the entries of either leader give the same states, revisions, changes and events in the other build',
  async (t) => {
    const kinds = { sets: 0, others: 0, hinted: 0 };
    for (let seed = 1; seed <= effort(15, 400); seed++) {
      const prng = createPrng(seed);
      const [leader, plainLeader] = [new Leader(RELEASED), new Leader(CURRENT)];
      const [follower, flushing, plain, replaying] = [new Member(), new Member(), new Member(), new Member()];
      const older = new Member(RELEASED);
      // Only a leader with a checkpoint adds hints.
      const leaderFlushes = seed % 3 === 0;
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
          if (hasHints(entry)) kinds.hinted++;
          deepStrictEqual(countCommands(entry), commands.length);
          for (const isSet of changeSetsIn(entry)) kinds[isSet ? 'sets' : 'others']++;
          const expected = plain.apply(plainEntry);
          deepStrictEqual(older.apply(plainEntry), expected, `step ${step}`);
          // A checkpoint does not keep `isRaw`.
          const applied = follower.apply(entry);
          deepStrictEqual(applied.effects, expected.effects, `step ${step}`);
          if (!leaderFlushes) deepStrictEqual(applied.rawFlags, expected.rawFlags, `step ${step}`);
          deepStrictEqual(flushing.apply(entry).effects, expected.effects, `step ${step}`);
          for (const { kv } of [follower, flushing, older])
            deepStrictEqual(kv.digest(), plain.kv.digest(), `step ${step}`);
          replaying.kv.applyBatch(entry, null);
          leader.apply(pick(prng, [0, 0, 1, 3]));
          plainLeader.apply(pick(prng, [0, 0, 1, 3]));
          if (leaderFlushes) leader.member.advanceCheckpoint(false);
          if (prng.between(0, 3) === 0) flushing.advanceCheckpoint(false);
          if (prng.between(0, 5) === 0) replaying.advanceCheckpoint(true);
        }
        leader.apply();
        for (const { kv } of [leader.member, replaying]) deepStrictEqual(kv.digest(), plain.kv.digest());
        const expiredIn = ({ kv: { reader } }: Member): unknown => [reader.expiredKeys, reader.expiredFields];
        for (const member of [follower, flushing, older]) deepStrictEqual(expiredIn(member), expiredIn(plain));
      }, `seed ${seed}`);
    }
    t.ok(kinds.sets > kinds.others && kinds.hinted > 0, JSON.stringify(kinds));
  },
);

t.test('a read between two commands sees the first and not the second', async (t) => {
  const count = multi(['incr', 'n']);
  const { kv } = new Member();
  const seen: string[] = [];
  const onResult = (): void => {
    const { end, source, start } = kv.reader.get('n')!;
    seen.push(Buffer.from(source.subarray(start, end)).toString());
  };
  kv.applyBatch(new Leader(RELEASED).execute([count, count, count, count, count], START_MS, [1, 3]), {
    onPut() {},
    onResult,
  });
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
  t.equal(pinnedBy(new Leader(RELEASED).execute([write, multi(['hset', 'h', 'f', 'x'.repeat(20_000)])])), 5);
  const answers = [{ replies: [new Uint8Array(200_000)], published: [] }];
  const [entry] = withReceipt({ ticket: 1, answers }, batchOf(write), new ByteWriter());
  t.ok(entry !== undefined && pinnedBy(withTime(entry, START_MS)) < 100);
});
