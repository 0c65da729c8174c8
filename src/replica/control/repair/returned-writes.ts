/**
 * Gives back the leaderless writes that only a retired data directory had, as when its disk was merely unmounted.
 *
 * The peers may have retired its origin and collected tombstones beyond its counters, so its batches cannot rejoin the
 * group. The next directory therefore writes them again under its own origin, wherever they would have won.
 */
import { parseGroupId, replicaOf, type GroupId, type ReplicaId } from '../../../base/brand.js';
import { covers, type Vector } from '../../../base/dot.js';
import type { Logger } from '../../../base/logger.js';
import type { OriginBatch } from '../../../engines/leaderless/types.js';
import { loggedBytesOf } from '../../../commands/removals.js';
import { decodeBatch } from '../../../kv/batch-reader.js';
import type { KeyString, Operation } from '../../../kv/types.js';
import type { Storage } from '../../../storage/storage.js';
import { asDamage } from '../../damage-errors.js';
import { isLeaderless, type AnyMember } from '../../groups/any-member.js';
import type { LeaderlessMember } from '../../groups/leaderless/member.js';
import { SalvagedBatches } from './salvaged-batches.js';

/** The bytes of the writes of one group that are in flight. */
const WINDOW_BYTES = 256 * 1024;

export interface ReturnedWritesOptions {
  readonly self: ReplicaId;
  readonly members: ReadonlyMap<GroupId, AnyMember>;
  readonly storage: Pick<Storage, 'log' | 'returned'>;
  readonly logger: Logger;
  /** Whether the group is rebuilt, and its keyspace is not being split. */
  isSettled(group: GroupId, keyspace: string): boolean;
  keepsSiblings(member: LeaderlessMember): boolean;
}

interface Write {
  readonly operation: Extract<Operation, { readonly op: 'put' | 'delete' }>;
  /** The Lamport counter that the retired directory gave it. */
  readonly counter: number;
}

interface Progress {
  /** The writes that are left, the next one last. */
  readonly left: Write[];
  inFlight: number;
  written: number;
  hasFailed: boolean;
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

  /** Stores the local writes that peers may lack, before the directory is set aside. */
  keep(): void {
    const { members, self } = this.#options;
    this.#groups.clear();
    for (const member of members.values()) {
      const batches = isLeaderless(member) ? member.core.unreplicated() : [];
      const own = batches.filter(({ origin }) => replicaOf(origin) === self);
      if (own.length > 0) this.#batches.keep(member.group, own);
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
      const progress = known === null || known.hasFailed ? this.#list(member) : known;
      this.#groups.set(group, progress);
      if (progress.left.length === 0) this.#end(group, progress.written);
      else this.#write(member, progress);
    }
  }

  #list(member: LeaderlessMember): Progress {
    const { group, kv } = member;
    const lacked = this.#batches.stored(group).filter((batch) => !covers(kv.vector, batch));
    const firsts = new Map(lacked.map(({ origin, seq }) => [origin, seq] as const).reverse());
    if (!this.#groups.get(group) && [...firsts].some(([origin, seq]) => seq > (kv.vector.get(origin) ?? 0) + 1))
      this.#warnOfRest(group, 'its log no longer had the oldest of them');
    const left = lastWritesOf(lacked, this.#options.keepsSiblings(member)).reverse();
    return { left, inFlight: 0, written: 0, hasFailed: false };
  }

  #write(member: LeaderlessMember, progress: Progress): void {
    const onWritten = (): void => {
      progress.inFlight--;
      progress.written++;
    };
    const onError = (): void => {
      progress.inFlight--;
      progress.hasFailed = true;
    };
    const waiter = { onPut: onWritten, onResult: onWritten, onError };
    for (let bytes = 0, write = progress.left.at(-1); write && bytes < WINDOW_BYTES; write = progress.left.at(-1)) {
      const command = { operations: [withKnownContext(write.operation, member.kv.vector)] };
      const wins = this.#wins(member, write);
      if (wins === null || (wins && (member.disks?.admit('writeBytes', loggedBytesOf(command)) ?? null) !== null))
        return;
      progress.left.pop();
      bytes += loggedBytesOf(command);
      if (!wins) continue;
      progress.inFlight++;
      member.writes.submit(command, waiter, 0);
    }
  }

  /** Whether the write would have changed the key if it had arrived late; null while the key cannot be read. */
  #wins(member: LeaderlessMember, { counter, operation }: Write): boolean | null {
    if (operation.op === 'put' && this.#options.keepsSiblings(member)) return true;
    try {
      const version = member.reader.version(operation.key);
      return version === null ? operation.op === 'put' : version.counter < counter;
    } catch (error) {
      asDamage(error);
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

/** The writes of the batches that no later one of them replaces. */
function lastWritesOf(batches: readonly OriginBatch[], keepsSiblings: boolean): Write[] {
  const byKey = new Map<KeyString, Write[]>();
  for (const batch of [...batches].sort((one, other) => one.counter - other.counter)) {
    const decoded = decodeBatch(batch.payload);
    for (const [position, { operations }] of (decoded.ok ? decoded.commands : []).entries()) {
      const [operation] = operations;
      if (operation?.op !== 'put' && operation?.op !== 'delete') continue;
      const isSibling = keepsSiblings && operation.op === 'put' && operation.context === undefined;
      const writes = (isSibling ? byKey.get(operation.key) : undefined) ?? [];
      writes.push({ operation, counter: batch.counter + position });
      byKey.set(operation.key, writes);
    }
  }
  return [...byKey.values()].flat();
}

/** Cuts the causal context down to the batches that the group has, since the others never arrive. */
function withKnownContext(operation: Write['operation'], vector: Vector): Operation {
  if (operation.context === undefined) return operation;
  const known = operation.context.map(({ origin, seq }) => ({ origin, seq: Math.min(seq, vector.get(origin) ?? 0) }));
  return { ...operation, context: known.filter(({ seq }) => seq > 0) };
}
