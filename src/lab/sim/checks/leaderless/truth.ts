import { crc32c } from '@node-rs/crc32';
import { BATCH_SIBLINGS_MAX } from '../../../../kv/dotted/merge.js';
import type { OriginId } from '../../../../base/brand.js';
import { compareTimestamps, covers, type Dot, type Timestamp, type Vector } from '../../../../base/dot.js';
import { decodeBatch as decodeOriginBatch } from '../../../../engines/leaderless/batch-codec.js';
import { effectsOf, isMergeBatch, levelOfBatch } from '../../../../kv/merged/effects.js';
import type { Command, Operation } from '../../../../kv/types.js';
import { decodeBatch as decodeCommands } from '../../../../state-machine/index.js';
import { Violation } from '../../world/types.js';

/** One write command, as the checkers record it. */
export interface KnownWrite extends Timestamp {
  readonly dot: Dot;
  readonly kind: 'put' | 'delete';
  readonly key: string;
  /** The written value; null for a delete. */
  readonly value: string | null;
  readonly expiresAtMs: number | null;
  /**
   * The siblings that the write replaces. If null, a put replaces none and a delete all that its origin had applied.
   */
  readonly context: readonly Dot[] | null;
}

/** The commands whose effects a batch of a merging keyspace carries. */
interface Executed {
  readonly commands: readonly Command[];
  readonly nowMs: number;
  /** The step of most clocks that a new time to live includes. */
  readonly stepMs?: number;
  /** The batches that the member had applied. */
  readonly seen: Vector;
}

/** Adds the two inputs that are local to the member, and that only the payload reveals. */
export interface Execution extends Executed {
  readonly level: number;
  /** The expired items from before a switch that the member had not collected. */
  readonly uncollected: readonly { readonly key: string; readonly deadlineMs: number }[];
}

/** One batch of an origin's log. */
export interface KnownBatch {
  readonly dot: Dot;
  readonly boot: number;
  readonly counter: number;
  readonly commands: number;
  readonly crc: number;
  readonly bytes: number;
  /**
   * The batch's causal past, excluding itself: the declared dependencies for `causal`, the origin's own log for `lww`.
   */
  readonly dependencies: Vector;
  /** The commands that are a single put or delete. Only a batch with an execution has others. */
  readonly writes: readonly KnownWrite[];
  readonly execution?: Execution | undefined;
}

/** Limit on a plausible Lamport counter. A higher one can only come from a forged message. */
const COUNTER_MAX = 2 ** 40;

/** Ground truth: every batch ever written, recorded when first seen on a disk or link. Reads are judged against it. */
export class GroundTruth {
  /** The number of batches seen so far. */
  count = 0;
  /** Called with every batch when it is first seen. */
  onNew: (batch: KnownBatch) => void = () => undefined;
  /** Called before a reused dot is reported as a violation; may throw Inconclusive. */
  onReused: (origin: OriginId) => void = () => undefined;
  readonly #batches = new Map<OriginId, Map<number, KnownBatch>>();
  readonly #byKey = new Map<string, KnownWrite[]>();
  /** Buffers already compared. Members relay the same buffers many times. */
  readonly #seen = new WeakSet<Uint8Array>();
  /** The dots lost with destroyed disks, and the batches that they named. */
  readonly #lost = new Map<string, KnownBatch | undefined>();
  readonly #executions = new Map<string, Executed>();

  readonly #belongs: (key: string) => boolean;

  /** `belongs` filters the group's keys, because a child partition inherits batches with its sibling's keys. */
  constructor(belongs: (key: string) => boolean = () => true) {
    this.#belongs = belongs;
  }

  get keys(): Iterable<string> {
    return this.#byKey.keys();
  }

  get origins(): Iterable<OriginId> {
    return this.#batches.keys();
  }

  batch({ origin, seq }: Dot): KnownBatch | undefined {
    return this.#batches.get(origin)?.get(seq);
  }

  /** Notes the commands of a batch that may become durable. After a crash, its dot goes to another batch. */
  onExecuted(dot: Dot, execution: Executed): void {
    this.#executions.set(nameOf(dot), execution);
  }

  /** Records a batch seen at `who`. Throws Violation unless a dot always names the same bytes (rule G2). */
  see(encoded: Uint8Array, who: string): void {
    if (this.#seen.has(encoded)) return;
    const header = decodeOriginBatch(encoded);
    if (header === null) throw new Violation('batches-decode', `${who} has a batch that does not decode`);
    this.#seen.add(encoded);
    const { boot, commands, counter, origin, payload, seq } = header;
    const crc = crc32c(encoded);
    const log = this.#batches.get(origin) ?? new Map<number, KnownBatch>();
    const known = log.get(seq);
    if (known !== undefined) {
      if (known.crc === crc) return;
      this.onReused(origin);
      throw new Violation(
        'dot-names-one-batch',
        `${who} has a batch ${origin}:${seq} that differs from an earlier one with that dot`,
      );
    }
    const before = log.get(seq - 1);
    const dependencies = new Map(before?.dependencies);
    for (const dot of header.dependencies) dependencies.set(dot.origin, dot.seq);
    if (seq > 1) dependencies.set(origin, seq - 1);
    const batch: KnownBatch = {
      dot: { origin, seq },
      boot,
      counter,
      commands,
      crc,
      bytes: encoded.length,
      dependencies,
      ...contentOf({ origin, seq }, counter, payload, this.#executions.get(nameOf(header))),
    };
    checkClock(batch, before, log.get(seq + 1), who);
    this.#add(batch);
  }

  /** Adopts a batch of the parent partition after a split. Throws Violation if its dot was reused. */
  inherit(batch: KnownBatch): void {
    const { origin, seq } = batch.dot;
    const known = this.batch(batch.dot);
    if (known === undefined) this.#add(batch);
    else if (known.crc !== batch.crc) {
      throw new Violation('dot-names-one-batch', `${origin}:${seq} was reused by a child partition after a split`);
    }
  }

  #add(batch: KnownBatch): void {
    const { origin, seq } = batch.dot;
    const log = this.#batches.get(origin) ?? new Map<number, KnownBatch>();
    this.#batches.set(origin, log.set(seq, batch));
    this.count++;
    for (const write of batch.writes) this.#insert(write);
    this.onNew(batch);
  }

  #insert(write: KnownWrite): void {
    if (!this.#belongs(write.key)) return;
    const all = this.#byKey.get(write.key) ?? [];
    this.#byKey.set(write.key, all);
    let at = all.length;
    while (at > 0 && compareTimestamps(all[at - 1] as KnownWrite, write) > 0) at--;
    all.splice(at, 0, write);
  }

  /** Marks a dot as lost with the last disk that held it, so that no member is required to have it. */
  lose(dot: Dot): KnownBatch | undefined {
    const log = this.#batches.get(dot.origin);
    const batch = log?.get(dot.seq);
    this.#lost.set(nameOf(dot), batch);
    if (batch === undefined) return undefined;
    log?.delete(dot.seq);
    for (const { key } of batch.writes) {
      const left = (this.#byKey.get(key) ?? []).filter(({ dot: { origin, seq } }) => {
        return origin !== dot.origin || seq !== dot.seq;
      });
      this.#byKey.set(key, left);
    }
    return batch;
  }

  /** Revives a lost dot that a member still had in memory. Returns false if it was not lost or has been reused. */
  restore(dot: Dot): boolean {
    const batch = this.#lost.get(nameOf(dot));
    const log = this.#batches.get(dot.origin);
    if (batch === undefined || log === undefined || log.has(dot.seq)) return false;
    this.#lost.delete(nameOf(dot));
    log.set(dot.seq, batch);
    for (const write of batch.writes) this.#insert(write);
    return true;
  }

  /** Each origin's last batch with a counter up to `counter`. A member that holds it holds all earlier ones. */
  *upTo(counter: number): Generator<KnownBatch, void> {
    for (const log of this.#batches.values()) {
      let last: KnownBatch | null = null;
      for (const batch of log.values()) {
        if (batch.counter <= counter && (last === null || batch.dot.seq > last.dot.seq)) last = batch;
      }
      if (last !== null) yield last;
    }
  }

  /** True if the dot was lost and has not been reused. */
  isLost(dot: Dot): boolean {
    return this.wasLost(dot) && this.batch(dot) === undefined;
  }

  /** True if the dot was lost, whether or not it has been reused since. */
  wasLost(dot: Dot): boolean {
    return this.#lost.has(nameOf(dot));
  }

  /** The winning write of `key` in the state of `vector`: the one with the greatest timestamp. */
  winner(key: string, vector: Vector): KnownWrite | null {
    return this.#byKey.get(key)?.findLast(({ dot }) => covers(vector, dot)) ?? null;
  }

  /** The siblings of `key` in the state of `vector`, newest first and without deletes. */
  siblings(key: string, vector: Vector): KnownWrite[] {
    const applied = (this.#byKey.get(key) ?? []).filter(({ dot }) => covers(vector, dot));
    const isReplaced = (write: KnownWrite): boolean => applied.some((other) => this.#replaces(other, write));
    return applied.filter((write) => write.kind === 'put' && !isReplaced(write)).toReversed();
  }

  /** True if later writes of the same batch pushed this sibling over the per-batch limit. */
  isCrowdedOut({ counter, dot, key }: KnownWrite): boolean {
    const later = (this.batch(dot)?.writes ?? []).filter((write) => write.key === key && write.counter > counter);
    return later.length >= BATCH_SIBLINGS_MAX;
  }

  #replaces(other: KnownWrite, write: KnownWrite): boolean {
    if (other.context !== null)
      return other.context.some((dot) => dot.origin === write.origin && dot.seq >= write.dot.seq);
    if (other.kind === 'put') return false;
    if (other.origin === write.origin) return other.counter > write.counter;
    return covers(this.batch(other.dot)?.dependencies ?? new Map(), write.dot);
  }
}

export function nameOf({ origin, seq }: Dot): string {
  return `${origin}:${seq}`;
}

function checkClock(
  batch: KnownBatch,
  before: KnownBatch | undefined,
  after: KnownBatch | undefined,
  who: string,
): void {
  const { boot, commands, counter, dot } = batch;
  const name = nameOf(dot);
  if (counter > COUNTER_MAX) {
    throw new Violation('clock-admitted', `${who} has ${name} with counter ${counter}, which no replica has reached`);
  }
  if (before !== undefined && (counter < before.counter + before.commands || boot < before.boot)) {
    throw new Violation(
      'timestamps-rise',
      `${name} has counter ${counter} of boot ${boot}, after ${before.counter} of boot ${before.boot} (${before.commands} commands)`,
    );
  }
  if (after !== undefined && after.counter < counter + commands) {
    throw new Violation('timestamps-rise', `${name} has counter ${counter}, before ${after.counter}`);
  }
}

export function executionOf(executed: Executed, payload: Uint8Array): Execution {
  const uncollected = effectsOf(payload)
    .flat()
    .flatMap((each) =>
      each.kind === 'adopt' && each.deadlineMs > 0 && each.deadlineMs <= executed.nowMs
        ? { key: each.key, deadlineMs: each.deadlineMs }
        : [],
    );
  return { ...executed, level: levelOfBatch(payload), uncollected };
}

function contentOf(
  dot: Dot,
  counter: number,
  payload: Uint8Array,
  execution: Executed | undefined,
): Pick<KnownBatch, 'execution' | 'writes'> {
  const writesOf = (commands: readonly Pick<Command, 'operations'>[]): KnownWrite[] =>
    commands.flatMap(({ operations }, at) => writeOf(dot, counter + at, operations) ?? []);
  if (isMergeBatch(payload) && execution !== undefined)
    return { execution: executionOf(execution, payload), writes: writesOf(execution.commands) };
  const decoded = decodeCommands(payload);
  if (!decoded.ok) throw new Violation('batches-decode', `${nameOf(dot)}: ${decoded.reason}`);
  const writes = writesOf(decoded.commands);
  if (writes.length === decoded.commands.length) return { writes };
  throw new Violation('batches-decode', `${nameOf(dot)} has a command that needs a total order of writes`);
}

function writeOf(dot: Dot, counter: number, [operation, ...others]: readonly Operation[]): KnownWrite | null {
  if (others.length > 0 || (operation?.op !== 'put' && operation?.op !== 'delete')) return null;
  const isPut = operation.op === 'put';
  return {
    dot,
    origin: dot.origin,
    counter,
    kind: operation.op,
    key: operation.key,
    value: isPut ? Buffer.from(operation.value).toString('latin1') : null,
    expiresAtMs: isPut ? (operation.expiresAtMs ?? null) : null,
    context: operation.context ?? null,
  };
}
