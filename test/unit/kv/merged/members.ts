/** Merged states that run commands, and exchange batches and full syncs when a test says so. */
import assert from 'node:assert/strict';
import { originOf, replicaId } from '../../../../src/base/brand.js';
import { covers } from '../../../../src/base/dot.js';
import { DEFAULT_LIMITS } from '../../../../src/commands/budget.js';
import { NO_LIBRARIES } from '../../../../src/commands/libraries.js';
import { readCall } from '../../../../src/commands/read.js';
import { callNamed } from '../../../../src/commands/table.js';
import { DottedKv, validateDottedBatch } from '../../../../src/kv/dotted/index.js';
import type { AppliedBatch, DottedOptions } from '../../../../src/kv/dotted/types.js';
import { FORMAT_LEVEL } from '../../../../src/kv/feature-level.js';
import { EffectWriter } from '../../../../src/kv/merged/effects.js';
import type { KvBase } from '../../../../src/kv/records.js';
import type { Operation } from '../../../../src/kv/types.js';
import { MergeExecutor, type MergeCommand } from '../../../../src/replica/groups/leaderless/merge-executor.js';
import { Restater } from '../../../../src/replica/groups/leaderless/restater.js';
import type { WriteWaiter } from '../../../../src/replica/router.js';
import { BatchBuilder } from '../../../../src/state-machine/index.js';
import { joinAll, sentBy } from '../../../fixtures/full-sync.js';

function callOf(line: string) {
  const [name = '', ...words] = line.split(' ');
  return { name, args: words.map((word) => new Uint8Array(Buffer.from(word, 'latin1'))) };
}

/** A reply as text, with the elements of a set or a map in order. */
function textOf(reply: unknown): string {
  if (reply instanceof Uint8Array) return Buffer.from(reply).toString('latin1');
  if (Array.isArray(reply)) return reply.map(textOf).join(' ');
  if (reply === null || typeof reply !== 'object') return String(reply);
  const [inner] = Object.values(reply);
  return 'set' in reply || 'map' in reply ? (inner as unknown[]).map(textOf).sort().join(' ') : textOf(inner);
}

export class Member {
  readonly origin;
  readonly records = new Map<string, Uint8Array>();
  kv: DottedKv;
  /** The feature level that the member knows of, and how far its clock is ahead. */
  level: number;
  aheadMs = 0;
  readonly #group: Group;
  #sorted: string[] = [];
  meta: Uint8Array = new Uint8Array(0);
  readonly base: KvBase = {
    get: (key) => this.records.get(key),
    has: (key) => this.records.has(key),
    range: (start, end, isReverse) => {
      const keys = this.#sorted.filter((key) => key >= start && (end === null || key < end));
      return (isReverse === true ? keys.reverse() : keys).map((key) => [key, this.records.get(key) as Uint8Array]);
    },
  };

  constructor(group: Group, name: string) {
    this.#group = group;
    this.level = group.level;
    this.origin = originOf(replicaId(name), '0'.repeat(16));
    this.kv = DottedKv.open(this.base, null, group.options);
  }

  get reader() {
    this.kv.reader.nowMs = this.#group.nowMs + this.aheadMs;
    return this.kv.reader;
  }

  /** Runs commands in one batch, and returns their replies. A line may have several calls, separated by `; `. */
  run(...commands: (string | MergeCommand)[]): string {
    const { kv, origin } = this;
    const writer = new EffectWriter();
    const fixed = {
      self: replicaId('n1'),
      disks: null,
      closedTo: () => kv.collectedTo,
      level: () => this.level,
      limits: () => this.#group.limits,
      libraries: () => NO_LIBRARIES,
    };
    const own = { state: () => kv.merged, origin: () => origin, reader: () => this.reader, keepAlive: () => undefined };
    const executor = new MergeExecutor({ ...fixed, ...own }, writer);
    const limits = { keyBytes: 1024, valueBytes: 1024 * 1024, level: FORMAT_LEVEL };
    const replies = commands.map((each) => {
      const outcome = executor.run(
        typeof each === 'string' ? { operations: [], calls: { list: each.split('; ').map(callOf), ...limits } } : each,
      );
      if (outcome instanceof Error) throw outcome;
      return textOf(outcome.replies ?? []);
    });
    this.append(writer.take(), commands.length);
    return replies.join(', ');
  }

  /** Writes by the rules from before a switch. */
  writePlain(operation: Operation): void {
    const builder = new BatchBuilder();
    builder.addCommand({ operations: [operation] });
    this.append(builder.take(), 1);
  }

  /** Runs the restater until it has no work. */
  restate(): void {
    const submit = (command: MergeCommand, waiter: WriteWaiter): void => {
      this.run(command);
      waiter.onPut(0, false, this.reader.revision);
    };
    const restater = new Restater({ kv: this.kv, writes: { submit }, mayWrite: () => true });
    while (restater.hasWork) restater.check();
  }

  append(payload: Uint8Array, commands: number): void {
    const { kv, origin } = this;
    assert(validateDottedBatch(payload, commands));
    const dependencies = [...kv.vector].map(([other, seq]) => ({ origin: other, seq }));
    const seq = (kv.vector.get(origin) ?? 0) + 1;
    const batch = {
      origin,
      seq,
      boot: 1,
      counter: kv.counter + 1,
      commands,
      wallMs: this.#group.nowMs + this.aheadMs,
      dependencies,
      payload,
    };
    this.#group.batches.push(batch);
    kv.apply(batch, null);
  }

  read(line: string): string {
    const { args, name } = callOf(line);
    return textOf(readCall(this.reader, callNamed(name), args));
  }

  /** Takes the smallest step for each key that is not arranged, and so leaves passes incomplete. */
  stepPasses(keys: Iterable<string>): void {
    const [{ merged }, { nowMs }] = [this.kv, this.reader];
    for (const key of keys) if (!merged.isArranged(key, nowMs)) merged.arrange(key, nowMs, 1);
  }

  /** Applies the batches that `selects` picks and whose dependencies are here. */
  receive(selects: (batch: AppliedBatch) => boolean = () => true): void {
    const { vector } = this.kv;
    for (const batch of this.#group.batches) {
      const isNext = !covers(vector, batch) && batch.dependencies.every((dot) => covers(vector, dot));
      if (isNext && selects(batch)) this.kv.apply(batch, null);
    }
  }

  /** Runs a full sync that flushes after some of its steps, and calls `meanwhile` between its transfer and its join. */
  syncFrom(other: Member, whole = false, meanwhile: () => void = () => undefined): void {
    const sent = sentBy(other.kv.openItems(whole ? new Map() : this.kv.vector), 1000);
    meanwhile();
    let [steps, flushAt] = [0, 1 + (this.kv.counter % 7)];
    joinAll(this.kv, sent.pieces, { ...sent, whole }, () => {
      if (++steps < flushAt) return;
      flushAt *= 2;
      this.flush();
    });
  }

  /** Opens the checkpoint that consists of `records` and `meta`. */
  open(meta = this.meta): void {
    this.meta = meta;
    this.#sorted = [...this.records.keys()].sort();
    this.kv = DottedKv.open(this.base, meta, this.#group.options);
  }

  /** Writes a checkpoint. */
  flush(): void {
    const { records } = this;
    const frozen = this.kv.freeze();
    for (const [start, end] of frozen.dropped)
      for (const key of this.#sorted) if (key >= start && (end === null || key < end)) records.delete(key);
    for (const [key, value] of frozen.changes()) {
      if (value === null) records.delete(key);
      else records.set(key, value.slice());
    }
    this.meta = frozen.meta;
    this.#sorted = [...records.keys()].sort();
    this.kv.thaw();
  }

  /** Writes a checkpoint and opens it. Returns the bytes of its records. */
  restart(): number {
    this.flush();
    this.open();
    return [...this.records].reduce((sum, [key, value]) => sum + key.length + value.length, 0);
  }
}

export class Group {
  nowMs = 1_000_000;
  limits = DEFAULT_LIMITS;
  readonly batches: AppliedBatch[] = [];
  readonly level: number;
  readonly options: DottedOptions;
  readonly members: readonly [Member, Member, Member];

  constructor(level = FORMAT_LEVEL, conflicts: DottedOptions['conflicts'] = 'lww') {
    this.options = { conflicts, conflictLog: 10 };
    this.level = level;
    this.members = [new Member(this, 'a'), new Member(this, 'b'), new Member(this, 'c')];
  }

  heal(): void {
    for (const member of this.members) member.receive();
  }

  /** Does the work of the settler and of the collectors. */
  settle(retired: readonly Member[] = []): void {
    const [first] = this.members;
    this.heal();
    const settled = { counter: first.kv.counter, origins: retired.map(({ origin }) => origin) };
    first.run({ operations: [], upkeep: { settled, expiring: { fromMs: 0, toMs: this.nowMs }, expired: [] } });
    this.heal();
    for (const { kv } of this.members) kv.collect(settled.counter, this.nowMs, Infinity);
  }
}
