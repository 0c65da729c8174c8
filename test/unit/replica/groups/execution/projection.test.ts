import { deepStrictEqual, ok } from 'node:assert/strict';
import { Buffer } from 'node:buffer';
import t from 'tap';
import type { Revision } from '../../../../../src/base/brand.js';
import { createPrng, type Prng } from '../../../../../src/base/prng.js';
import { withTime } from '../../../../../src/kv/batch-time.js';
import { ByteWriter } from '../../../../../src/kv/byte-writer.js';
import { LEASES_LEVEL } from '../../../../../src/kv/feature-level.js';
import { Overlay } from '../../../../../src/kv/overlay.js';
import type { CallRequest, Command, Condition, Item, Operation } from '../../../../../src/kv/types.js';
import { Projection } from '../../../../../src/replica/groups/execution/projection.js';
import { decodeRequest, encodeRequest } from '../../../../../src/replica/groups/execution/request.js';
import { Slice } from '../../../../../src/replica/groups/execution/slice.js';
import { DEFAULT_LIMITS } from '../../../../../src/commands/budget.js';
import { BatchBuilder, KvStateMachine } from '../../../../../src/state-machine/index.js';
import { MemoryCheckpoint } from '../../../../../src/storage/memory/memory-checkpoint.js';
import { effort } from '../../../../fixtures/effort.js';
import { call, calls, script } from '../../../../fixtures/replica/scripts.js';

const KEYS = ['a', 'b', 'c', 'd', 'e'];
const ALL = { start: '', end: null, limit: 100, maxBytes: 1e6 };

function pick<T>(prng: Prng, choices: readonly T[]): T {
  return choices[prng.between(0, choices.length - 1)] as T;
}

function some<T>(prng: Prng, draw: () => T): T[] {
  return Array.from({ length: prng.between(1, 3) }, draw);
}

function drawCondition(prng: Prng, revision: number): Condition {
  return pick<Condition>(prng, [
    { kind: 'absent' },
    { kind: 'present' },
    { kind: 'value', value: Buffer.from('1') },
    { kind: 'revision', revision: Math.max(0, revision - prng.between(0, 6)) as Revision },
  ]);
}

function drawOperation(prng: Prng, revision: number): Operation {
  const key = pick(prng, KEYS);
  const value = Buffer.from(pick(prng, ['1', '2', 'x']));
  return pick<Operation>(prng, [
    { op: 'put', key, value },
    { op: 'put', key, value },
    { op: 'put', key, value, ttlMs: prng.between(1, 30) },
    { op: 'put', key, value, keepsExpiry: true },
    { op: 'put', key, value, condition: drawCondition(prng, revision) },
    { op: 'delete', key },
    { op: 'increment', key, delta: 1n },
    { op: 'append', key, value, maxBytes: 4 },
  ]);
}

function drawWords(prng: Prng): readonly [string, ...string[]] {
  const key = pick(prng, KEYS);
  if (prng.between(0, 30) === 0) return ['flushdb'];
  return pick<readonly [string, ...string[]]>(prng, [
    ['set', key, '5', 'px', String(prng.between(1, 30))],
    ['set', key, '1', 'nx'],
    ['incr', key],
    ['del', key],
    ['persist', key],
    ['pexpire', key, String(prng.between(0, 30))],
    ['setbit', key, '7', '1'],
    ['rename', key, pick(prng, KEYS)],
  ]);
}

function drawCall(prng: Prng, needsLeader: boolean): CallRequest {
  const words = drawWords(prng);
  if (!needsLeader) return call(...words);
  return pick(prng, [
    call(...words),
    script('return redis.pcall(unpack(ARGV))', ...words),
    script("redis.pcall(unpack(ARGV)) error('after a write')", ...words),
    script("return redis.call('SET', 'e', math.random(9) .. #redis.call('KEYS', '*'))"),
  ]);
}

function drawCommand(prng: Prng, revision: number, needsLeader: boolean): Command {
  const operations = (): Operation[] => some(prng, () => drawOperation(prng, revision));
  const command =
    prng.between(0, 1) === 0 ? { operations: operations() } : calls(...some(prng, () => drawCall(prng, needsLeader)));
  if (prng.between(0, 4) > 0) return command;
  return {
    ...command,
    guards: [{ key: pick(prng, KEYS), condition: drawCondition(prng, revision) }],
    otherwise: operations(),
  };
}

function drawLeaseCommand(prng: Prng, { reader }: KvStateMachine): Command {
  const [key, ttlMs, level] = [pick(prng, KEYS), prng.between(1, 30), LEASES_LEVEL];
  const revision = reader.get(key)?.modRevision ?? (1 as Revision);
  return pick<Command>(prng, [
    { operations: [{ op: 'put', key, value: Buffer.from('1'), ttlMs, isLock: true, lease: 'registered' }], level },
    { operations: [{ op: 'renew', key, revision, ttlMs }], level },
    { operations: [], downtimeMs: prng.between(1, 10), level },
  ]);
}

function shown(item: Item | null | undefined): unknown {
  return item ? [Buffer.from(item.source.subarray(item.start, item.end)).toString('latin1'), item.expiresAtMs] : null;
}

/** A log whose leader applies it late, beside a replica that applies each entry at once. */
class Log {
  readonly eager = KvStateMachine.open(new MemoryCheckpoint(), null);
  readonly #late = KvStateMachine.open(new MemoryCheckpoint(), null);
  readonly #entries: Uint8Array[] = [];
  #applied = 0;
  #projection = this.#newProjection();
  predicted = 0;

  #newProjection(): Projection {
    return new Projection(this.#late.projectionBase, () => undefined);
  }

  apply(count: number): void {
    for (const entry of this.#entries.slice(this.#applied, this.#applied + count)) {
      this.#late.applyBatch(entry, null);
      this.#projection.dropUpTo(++this.#applied);
    }
  }

  append(batch: Uint8Array, timeMs: number): void {
    const entry = withTime(batch, timeMs);
    this.#settle(entry, this.#projection.addEntry(this.#entries.length + 1, entry));
  }

  /** Appends the effects of as many commands as one slice takes. */
  execute(batch: Uint8Array, timeMs: number): void {
    const request = decodeRequest(encodeRequest(1, 0, batch));
    ok(request);
    const writer = new ByteWriter();
    this.#projection.begin(timeMs);
    const slice = new Slice(this.#projection, writer, { limits: DEFAULT_LIMITS, allowsChangeSets: true });
    for (const command of request.commands) if (!slice.add(command, request.source) || !slice.isPredicted) break;
    slice.end();
    this.#projection.end(this.#entries.length + 1);
    this.#settle(withTime(writer.take(), timeMs), slice.isPredicted);
  }

  #settle(entry: Uint8Array, isPredicted: boolean): void {
    this.#entries.push(entry);
    this.eager.applyBatch(entry, null);
    if (isPredicted) return this.#compare();
    this.apply(this.#entries.length);
    this.#projection = this.#newProjection();
  }

  #compare(): void {
    const projection = this.#projection;
    const { reader } = this.eager;
    deepStrictEqual(
      KEYS.map((key) => shown(projection.find(key))),
      KEYS.map((key) => shown(reader.get(key))),
    );
    const live = reader.scan(ALL).items.map(([key]) => key);
    deepStrictEqual(
      projection.scan(ALL, new Overlay()).items.map(([key]) => key),
      live,
    );
    ok(projection.size >= live.length, 'the size counts every live key');
    deepStrictEqual(projection.size, live.length + KEYS.filter((key) => projection.countsExpired(key)).length);
    if (reader.nowMs === null) deepStrictEqual(projection.size, live.length);
    this.predicted++;
  }
}

t.test('the projection of unapplied entries and effects equals the state after applying them', async (t) => {
  const steps = 60;
  for (let seed = 1; seed <= effort(80, 400); seed++) {
    const prng = createPrng(seed);
    const log = new Log();
    let timeMs = 1000;
    t.doesNotThrow(() => {
      for (let step = 0; step < steps; step++) {
        const needsLeader = prng.between(0, 2) === 0;
        const builder = new BatchBuilder(true);
        for (const command of some(prng, () => drawCommand(prng, log.eager.reader.revision, needsLeader)))
          builder.addCommand(command);
        timeMs += prng.between(0, 8);
        if (needsLeader) log.execute(builder.take(), timeMs);
        else log.append(builder.take(), timeMs);
        for (let leases = seed % 2 === 0 ? 3 : 0; leases > 0; leases--) {
          const command = drawLeaseCommand(prng, log.eager);
          if (command.downtimeMs !== undefined && !log.eager.countsDowntime) continue;
          builder.addCommand(command);
          log.append(builder.take(), (timeMs += prng.between(0, 4)));
          log.apply(pick(prng, [0, 0, 1, 3]));
        }
        log.apply(pick(prng, [0, 0, 0, 1, 3]));
      }
      ok(log.predicted > steps / 2, 'most entries are predicted');
    }, `seed ${seed}`);
  }
});
