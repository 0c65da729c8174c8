import { assert } from '../../../base/assert.js';
import type { ReplicaId, Term } from '../../../base/brand.js';
import { KvorumError } from '../../../base/errors/error.js';
import type { MembershipPair } from '../../../engines/raft/membership.js';
import type { Command, KvReader, ValueRef } from '../../../kv/types.js';
import { acceptsDeletes } from '../../../storage/disk-space.js';
import { ENGINE_CAPABILITIES } from '../../capabilities.js';
import type {
  Capabilities,
  Consistency,
  GroupAdmin,
  Keyspace,
  KeyspaceStatus,
  LeaderlessControl,
  ReadOptions,
  ReadWaiter,
  SemisyncControl,
  WriteOptions,
  WriteWaiter,
} from '../../router.js';
import { loggedBytesOf, onlyRemoves, plainlyAdds } from '../../../commands/removals.js';
import { diskBytesOf } from '../../disks/disk-rooms.js';
import type { GroupDisks } from '../../disks/group-disks.js';

export interface GroupKeyspaceOptions {
  readonly name: string;
  /** The keyspace's identity for session tokens (Keyspace.scope); defaults to its name. */
  readonly scope?: string;
  readonly limits: Keyspace['limits'];
  readonly consistency: Consistency;
  /** True while the replica drains, and so takes no new requests. */
  draining(): boolean;
  failure(): KvorumError | null;
  /** The error for writes while the replica's disk or heap is full; reads go on. */
  full?(): KvorumError | null;
}

/** A keyspace that consists of one group. This base class holds the refusals that all engines share. */
export abstract class GroupKeyspace implements Keyspace, GroupAdmin {
  abstract readonly engine: Keyspace['engine'];
  abstract readonly leaderless: LeaderlessControl | null;
  abstract readonly semisync: SemisyncControl | null;
  readonly admin: GroupAdmin = this;
  readonly name: string;
  readonly scope: string;
  readonly limits: Keyspace['limits'];
  defaultConsistency: Consistency;
  readonly #options: GroupKeyspaceOptions;
  /** The cached capabilities, which each request reads several times. */
  #can: Capabilities | undefined;

  protected constructor(options: GroupKeyspaceOptions) {
    this.#options = options;
    this.name = options.name;
    this.scope = options.scope ?? options.name;
    this.limits = options.limits;
    this.defaultConsistency = options.consistency;
  }

  get can(): Capabilities {
    return (this.#can ??= ENGINE_CAPABILITIES[this.engine]);
  }

  get epoch(): Term | undefined {
    return this.semisync?.epoch;
  }

  abstract put(key: ValueRef, value: ValueRef, waiter: WriteWaiter, token: number, options?: WriteOptions): void;
  abstract submit(command: Command, waiter: WriteWaiter, token: number, options?: WriteOptions): void;
  abstract read(consistency: Consistency, waiter: ReadWaiter, token: number, options?: ReadOptions): void;
  abstract readInOrder(consistency: Consistency, waiter: ReadWaiter, token: number): boolean;
  abstract leader(): ReturnType<Keyspace['leader']>;
  /** The applied state, valid only within the current turn. */
  abstract readonly reader: KvReader;
  abstract status(): KeyspaceStatus;
  abstract transferLeader(target: ReplicaId | null): Promise<ReplicaId>;
  abstract memberships(): MembershipPair;
  /** The error for a replica that is not, or not yet, a member of the group; null for a member. */
  protected abstract notMember(): KvorumError | null;

  /** The error that every request gets now; null if the replica serves requests. */
  refusal(): KvorumError | null {
    const failure = this.#options.failure();
    if (failure !== null) return failure;
    return this.#options.draining() ? new KvorumError('draining') : this.notMember();
  }

  /** The room on the disks that must store a write; null if it is not monitored, or this member takes no writes. */
  protected abstract get disks(): GroupDisks | null;

  /** Admits a put, or returns its error if the heap or a disk has no room for it. */
  protected admitPut(key: ValueRef, value: ValueRef): KvorumError | null {
    return this.#options.full?.() ?? this.#admitBytes(key.end - key.start + value.end - value.start);
  }

  /** Admits a command, or returns its error. A disk that refuses other writes still accepts those that remove. */
  protected admit(command: Command): KvorumError | null {
    const refusal = this.#options.full?.() ?? null;
    if (refusal !== null && !acceptsDeletes(refusal)) return refusal;
    const { disks } = this;
    if (refusal === null && (disks === null || disks.rooms.areAmple)) return null;
    if (onlyRemoves(command)) return disks?.laggingRefusal ?? disks?.refusal('deleteBytes', 0) ?? null;
    const { calls } = command;
    if (calls === undefined || disks === null) {
      return refusal ?? this.#admitBytes(loggedBytesOf(command));
    }
    // The leader judges calls by what they stage (execution/disk-admission.ts). Those that cannot pass are spared the trip.
    if (!plainlyAdds(calls)) return disks.laggingRefusal;
    return refusal ?? disks.laggingRefusal ?? disks.refusal('writeBytes', loggedBytesOf(command));
  }

  /** True if every write is admitted, whatever its size. */
  protected get hasAmpleRoom(): boolean {
    return (this.#options.full?.() ?? null) === null && this.disks?.rooms.areAmple !== false;
  }

  #admitBytes(loggedBytes: number): KvorumError | null {
    const { disks } = this;
    if (disks === null || disks.rooms.areAmple) return null;
    return disks.laggingRefusal ?? disks.admit('writeBytes', diskBytesOf(loggedBytes));
  }

  protected checkSizes(key: ValueRef, value: ValueRef): void {
    const keyBytes = key.end - key.start;
    assert(keyBytes > 0 && keyBytes <= this.limits.keyBytes, 'the caller has checked the length of the key');
    assert(value.end - value.start <= this.limits.valueBytes, 'the caller has checked the length of the value');
  }
}
