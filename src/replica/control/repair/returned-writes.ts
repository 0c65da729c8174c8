/**
 * Gives back the leaderless writes that only a retired data directory had, as when its disk was merely unmounted.
 *
 * The peers may have retired its origin and collected tombstones beyond its counters, so its batches cannot rejoin the
 * group. The next directory therefore writes them again under its own origin, wherever they would have won.
 */
import { Buffer } from 'node:buffer';
import { parseGroupId, replicaOf, type GroupId, type OriginId, type ReplicaId } from '../../../base/brand.js';
import { covers, type Dot, type Vector } from '../../../base/dot.js';
import { LIMITS } from '../../../base/limits.js';
import type { Logger } from '../../../base/logger.js';
import type { OriginBatch } from '../../../engines/leaderless/types.js';
import { loggedBytesOf } from '../../../commands/removals.js';
import { decodeBatch } from '../../../kv/batch-reader.js';
import { isMergeBatch } from '../../../kv/merged/effects.js';
import type { KeyString, Operation, ValueRef } from '../../../kv/types.js';
import type { Storage } from '../../../storage/storage.js';
import { asReadError } from '../../damage-errors.js';
import { isLeaderless, type AnyMember } from '../../groups/any-member.js';
import type { LeaderlessMember } from '../../groups/leaderless/member.js';
import type { RaftMember } from '../../groups/raft/member.js';
import { restated, ReturnedMerges } from './returned-merges.js';
import { SalvagedBatches } from './salvaged-batches.js';

/** The bytes of the writes of one group that are in flight. */
const WINDOW_BYTES = 256 * 1024;

export interface ReturnedWritesOptions {
  readonly self: ReplicaId;
  readonly members: ReadonlyMap<GroupId, AnyMember>;
  readonly storage: Pick<Storage, 'log' | 'returned'>;
  readonly logger: Logger;
  /** Whether this directory is admitted, its copy of the group is sound, and the keyspace is not being split. */
  isSettled(group: GroupId, keyspace: string): boolean;
  system(): RaftMember;
  keepsSiblings(member: LeaderlessMember): boolean;
}

interface Write {
  readonly operation: Extract<Operation, { readonly op: 'put' | 'delete' }>;
  /** The Lamport counter that the retired directory gave it. */
  readonly counter: number;
  readonly dot: Dot;
}

interface Progress {
  /** The writes that are left, the next one last. */
  readonly left: Write[];
  /** The merge batches, which follow the plain writes. */
  readonly merges: ReturnedMerges;
  /** The origin and boot under which the writes were listed. */
  readonly run: string;
  inFlight: number;
  written: number;
}

export class ReturnedWrites {
  readonly #options: ReturnedWritesOptions;
  readonly #batches: SalvagedBatches;
  /** The groups whose batches an earlier directory has left; null until their writes are listed. */
  readonly #groups: Map<GroupId, Progress | null>;

  constructor(options: ReturnedWritesOptions) {
    const { log, returned } = options.storage;
    this.#options = options;
    this.#batches = new SalvagedBatches({ log, ...(returned && { salvage: returned }) }, options.logger);
    this.#groups = new Map(this.#batches.groups().map((group) => [group, null]));
  }

  get isBusy(): boolean {
    return this.#groups.size > 0;
  }

  /** Stores the local writes that peers may lack, before the directory records its retirement. */
  keep(): void {
    const { members, self } = this.#options;
    this.#groups.clear();
    for (const member of members.values()) {
      if (!isLeaderless(member)) continue;
      const own = member.core.unreplicated().filter(({ origin }) => replicaOf(origin) === self);
      if (own.length > 0) this.#batches.keep(member.group, restated(own, member.kv.vector));
    }
  }

  check(): void {
    for (const [group, known] of this.#groups) {
      if ((known?.inFlight ?? 0) > 0 || !this.#options.isSettled(group, parseGroupId(group).keyspace)) continue;
      const member = this.#options.members.get(group);
      if (member === undefined || !isLeaderless(member) || member.removed) {
        this.#warnOfRest(group, 'this replica no longer holds the partition');
        this.#end(group, 0);
        continue;
      }
      // An absent peer may have one of the batches, and a later write of its keys.
      if (member.unmatchedPeers.length > 0) continue;
      const progress = known ?? this.#list(member);
      this.#groups.set(group, progress);
      const { left, merges, run, written } = progress;
      if (left.length > 0) this.#write(member, progress);
      else if (merges.isDone) {
        if (merges.shortfall !== null) this.#warnOfRest(group, merges.shortfall);
        this.#end(group, written + merges.written);
      } else merges.advance(member, this.#options.system(), run);
    }
  }

  #list(member: LeaderlessMember): Progress {
    const { group, kv } = member;
    const stored = this.#batches.stored(group);
    const lacked = stored.filter((batch) => !covers(kv.vector, batch));
    const firsts = new Map(lacked.map(({ origin, seq }) => [origin, seq] as const).reverse());
    if ([...firsts].some(([origin, seq]) => seq > (kv.vector.get(origin) ?? 0) + 1))
      this.#warnOfRest(group, 'its log no longer had the oldest of them');
    const writes = this.#options.keepsSiblings(member) ? siblingWritesOf(stored, kv.vector) : lastWritesOf(lacked);
    const merges = new ReturnedMerges(lacked.filter(({ payload }) => isMergeBatch(payload)));
    const { boot, origin } = member.status();
    return { left: writes.reverse(), merges, run: `${origin} ${boot}`, inFlight: 0, written: 0 };
  }

  #write(member: LeaderlessMember, progress: Progress): void {
    for (let bytes = 0, write = progress.left.at(-1); write && bytes < WINDOW_BYTES; write = progress.left.at(-1)) {
      const writeBytes = loggedBytesOf({ operations: [write.operation] });
      const wins = this.#wins(member, write);
      if (wins === null || (wins && (member.disks?.admit('writeBytes', writeBytes) ?? null) !== null)) return;
      progress.left.pop();
      bytes += writeBytes;
      if (wins) submit(member, write, progress);
    }
  }

  /** Whether the write would have changed the key if it had arrived late; null while the key cannot be read. */
  #wins(member: LeaderlessMember, { counter, operation }: Write): boolean | null {
    try {
      const version = member.reader.version(operation.key);
      if (version === null) return operation.op === 'put';
      if (!this.#options.keepsSiblings(member)) return version.counter < counter;
      if (operation.op === 'delete') return true;
      // A sibling with the same value may stem from a run before a restart.
      const item = member.reader.get(operation.key);
      const isSame = ({ end, source, start }: ValueRef): boolean =>
        Buffer.compare(source.subarray(start, end), operation.value) === 0;
      return item === undefined || operation.context !== undefined || !(item.siblings ?? [item]).some(isSame);
    } catch (error) {
      asReadError(error);
      return null;
    }
  }

  #warnOfRest(group: GroupId, reason: string): void {
    const detail = `The returned data directory may hold writes that no other replica has, and ${reason}: \`kvorum export\` reads its entry in set-aside`;
    this.#options.logger.warn('writes_not_returned', { group, detail });
  }

  #end(group: GroupId, writes: number): void {
    this.#groups.delete(group);
    this.#batches.drop(group);
    if (writes > 0) this.#options.logger.warn('writes_returned', { group, writes });
  }
}

/** The new counter exceeds the old one, so that a repetition after a restart overwrites nothing. A failed write is retried. */
function submit(member: LeaderlessMember, write: Write, progress: Progress): void {
  const onWritten = (): void => {
    progress.inFlight--;
    progress.written++;
  };
  const onError = (): void => {
    progress.inFlight--;
    progress.left.push(write);
  };
  progress.inFlight++;
  const waiter = { onPut: onWritten, onResult: onWritten, onError };
  member.writes.submit({ operations: [write.operation] }, waiter, 0, 'one', write.counter);
}

function writesOf({ counter, origin, payload, seq }: OriginBatch): readonly Write[] {
  if (isMergeBatch(payload)) return [];
  const decoded = decodeBatch(payload);
  return (decoded.ok ? decoded.commands : []).flatMap(({ operations: [operation] }, position) =>
    operation?.op === 'put' || operation?.op === 'delete'
      ? { operation, counter: counter + position, dot: { origin, seq } }
      : [],
  );
}

function inOrder(batches: readonly OriginBatch[]): readonly OriginBatch[] {
  return batches.toSorted((one, other) => one.counter - other.counter);
}

/** The last write of each key. */
function lastWritesOf(batches: readonly OriginBatch[]): Write[] {
  const writes = inOrder(batches).flatMap(writesOf);
  return [...new Map(writes.map((write) => [write.operation.key, write])).values()];
}

/**
 * The writes beyond `vector` in a keyspace with siblings. Each replaces only what it had seen, and a put that a later one
 * of them replaces is reduced to a delete with its context.
 */
function siblingWritesOf(batches: readonly OriginBatch[], vector: Vector): Write[] {
  const byKey = new Map<KeyString, readonly Write[]>();
  const seen = new Map<OriginId, number>();
  for (const batch of inOrder(batches)) {
    for (const { origin, seq } of [...batch.dependencies, batch])
      seen.set(origin, Math.max(seq, seen.get(origin) ?? 0));
    for (const write of covers(vector, batch) ? [] : writesOf(batch)) {
      const { key, op } = write.operation;
      const context =
        write.operation.context ?? (op === 'put' ? [] : [...seen].map(([origin, seq]) => ({ origin, seq })));
      const replaced = new Map(context.map(({ origin, seq }) => [origin, seq]));
      const earlier = (byKey.get(key) ?? []).flatMap((each) =>
        covers(replaced, each.dot) ? restOf(each, replaced) : each,
      );
      // The dots beyond `vector` never arrive.
      const known = context
        .map(({ origin, seq }) => ({ origin, seq: Math.min(seq, vector.get(origin) ?? 0) }))
        .filter(({ seq }) => seq > 0)
        .slice(0, LIMITS.contextDots);
      const { context: _, ...bare } = write.operation;
      if (known.length > 0) byKey.set(key, [...earlier, { ...write, operation: { ...bare, context: known } }]);
      else byKey.set(key, op === 'put' ? [...earlier, { ...write, operation: bare }] : earlier);
    }
  }
  return [...byKey.values()].flat();
}

/** The remaining effect of a write that a later one with the context `replaced` has seen. */
function restOf(write: Write, replaced: Vector): readonly Write[] {
  const { context = [], key } = write.operation;
  return context.every((dot) => covers(replaced, dot)) ? [] : [{ ...write, operation: { op: 'delete', key, context } }];
}
