import type { Addresses } from '../../../base/addresses.js';
import { parseGroupId, type ReplicaId } from '../../../base/brand.js';
import { KvorumError } from '../../../base/errors/error.js';
import type { MembershipPair } from '../../../engines/raft/membership.js';
import { copyOfValue } from '../../../kv/byte-writer.js';
import type { CallWords, Command, KvReader, PutValue, ValueRef } from '../../../kv/types.js';
import type { ChangeFeed } from '../../change-feed.js';
import type { GroupLog, StateCopy } from '../../group-admin.js';
import { httpUrlLike } from '../../member-url.js';
import { GroupKeyspace, type GroupKeyspaceOptions } from '../common/keyspace.js';
import type {
  Consistency,
  Keyspace,
  KeyspaceStatus,
  ReadWaiter,
  ReplicaInfo,
  RequestOptions,
  WriteOptions,
  WriteWaiter,
} from '../../router.js';
import type { Racks } from '../../../engines/racks.js';
import { isStillAllowed } from '../common/session-waits.js';
import type { GroupLevel } from './group-level.js';
import type { LogReader } from './log-reader.js';
import type { WriteLevels } from './write-levels.js';
import type { LightCall } from '../../../kv/batch-builder.js';
import type { GroupDisks } from '../../disks/group-disks.js';
import type { PartitionAccount } from '../../accounts/account.js';
import { mayGrow } from '../../../commands/removals.js';

export interface OrderedKeyspaceOptions extends GroupKeyspaceOptions {
  readonly self: ReplicaId;
  readonly replicas: readonly ReplicaInfo[];
  /** A member's current addresses and region, which override `replicas`. */
  readonly addressesOf?: (id: ReplicaId) => Addresses | undefined;
  readonly racks?: Racks;
  /** The error that explains why the bootstrap has been waiting for a while; null otherwise. */
  unformed?(): KvorumError | null;
}

/** The part of a raft or semisync member that its keyspace uses. */
interface KeyspaceMember extends Pick<KeyspaceStatus, 'checkpointIndex' | 'group' | 'revision'> {
  readonly dataBytes: number;
  readonly evictor: { readonly status: KeyspaceStatus['bound'] } | null;
  readonly writes: {
    put(key: ValueRef, value: PutValue, waiter: WriteWaiter, token: number): void;
    call(call: LightCall, waiter: WriteWaiter, token: number): void;
    submit(command: Command, waiter: WriteWaiter, token: number): void;
    read(waiter: ReadWaiter, token: number): boolean;
  };
  readonly memberships: MembershipPair;
  readonly reader: KvReader;
  readonly levels: Pick<WriteLevels, 'begin'>;
  readonly feed: ChangeFeed;
  readonly disks: GroupDisks | null;
  readonly groupLevel: Pick<GroupLevel, 'current' | 'stamp'>;
  readonly account: PartitionAccount | null;
  readonly logReader: LogReader;
  copy(): Promise<StateCopy>;
}

/** The keyspace of one leader-based group, whose log orders all writes. */
export abstract class OrderedKeyspace extends GroupKeyspace {
  readonly leaderless = null;
  readonly #options: OrderedKeyspaceOptions;
  readonly #member: KeyspaceMember;
  /** The cached description of the leader, because every request to a semisync keyspace asks for it. */
  #described: {
    readonly leader: NonNullable<ReturnType<Keyspace['leader']>>;
    readonly addresses: Addresses | undefined;
  } | null = null;

  protected constructor(options: OrderedKeyspaceOptions, member: KeyspaceMember) {
    super(options);
    this.#options = options;
    this.#member = member;
  }

  protected abstract get leaderId(): ReplicaId | null;
  /** True if reads at this consistency level may be interleaved with the writes of a batch. */
  protected abstract readsInOrder(consistency: Consistency): boolean;
  /** True if a request has to pass `whenSeen` because of its session token. */
  protected abstract mustWait(options: RequestOptions | undefined): boolean;
  /**
   * Runs `then` once this member has applied the writes that the session token has seen, or answers `waiter` with an
   * error.
   */
  protected abstract whenSeen(
    options: RequestOptions | undefined,
    waiter: WriteWaiter | ReadWaiter,
    token: number,
    then: () => void,
  ): void;

  protected get disks(): GroupDisks | null {
    // A semisync follower refuses every write with the name of its leader.
    return this.can.writeQuorum && this.leaderId !== this.#options.self ? null : this.#member.disks;
  }

  put(key: ValueRef, value: PutValue, waiter: WriteWaiter, token: number, options?: WriteOptions): void {
    this.checkSizes(key, value);
    const { writes } = this.#member;
    const refusal = this.refusal() ?? this.#overBound(options) ?? this.admitPut(key, value);
    const answered = refusal ?? this.#atLevel(waiter, options);
    if (answered instanceof KvorumError) waiter.onError(token, answered);
    else if (!this.mustWait(options)) writes.put(key, value, answered, token);
    else {
      const copies = [copyOf(key), { ...copyOf(value), ttlMs: value.ttlMs ?? 0 }] as const;
      this.whenSeen(options, answered, token, () => writes.put(...copies, answered, token));
    }
  }

  call(name: string, words: CallWords, waiter: WriteWaiter, token: number): boolean {
    const { groupLevel, writes } = this.#member;
    if (this.can.writeQuorum && this.leaderId !== this.#options.self) return false;
    if (this.refusal() !== null || !this.hasAmpleRoom || this.#overBound(undefined) !== null) return false;
    writes.call({ name, words, level: groupLevel.current, limits: this.limits }, waiter, token);
    return true;
  }

  submit(given: Command, waiter: WriteWaiter, token: number, options?: WriteOptions): void {
    const { writes } = this.#member;
    const command = this.#member.groupLevel.stamp(given);
    const refusal = this.refusal() ?? this.#overBound(options, command) ?? this.admit(command);
    const answered = refusal ?? this.#atLevel(waiter, options);
    if (answered instanceof KvorumError) waiter.onError(token, answered);
    else if (!this.mustWait(options)) writes.submit(command, answered, token);
    else {
      this.whenSeen(options, answered, token, () => {
        if (isStillAllowed(options, answered, token)) writes.submit(command, answered, token);
      });
    }
  }

  /** Refuses a put, or a command that adds data, in a keyspace which is over its bound and cannot evict. */
  #overBound(options: WriteOptions | undefined, command?: Command): KvorumError | null {
    const account = this.#member.account?.keyspace;
    // `maxmemory` without eviction binds only Redis clients, so their port enforces it (api/resp/max-memory.ts).
    const refusal = account === undefined || account.bound?.isSoft === true ? null : account.refusal;
    if (refusal === null || options?.ignoresBound === true) return null;
    return command === undefined || mayGrow(command) ? refusal : null;
  }

  /**
   * Wraps `waiter` so that it is answered at the write's consistency level, or returns the error if that level cannot
   * be met.
   */
  #atLevel(waiter: WriteWaiter, options: WriteOptions | undefined): WriteWaiter | KvorumError {
    if (options?.level === undefined) return waiter;
    const { racks, self } = this.#options;
    const { membership } = this.memberships().latest;
    const regionOf = (id: ReplicaId): string | null => this.#regionOf(id);
    const scope = { self: options.askedAt ?? self, members: membership.voters, regionOf, racks };
    return this.#member.levels.begin(options, scope, waiter);
  }

  #regionOf(id: ReplicaId): string | null {
    const { addressesOf, replicas } = this.#options;
    return (addressesOf?.(id) ?? replicas.find((replica) => replica.id === id))?.region ?? null;
  }

  readInOrder(consistency: Consistency, waiter: ReadWaiter, token: number): boolean {
    return this.readsInOrder(consistency) && this.refusal() === null && this.#member.writes.read(waiter, token);
  }

  copy(): Promise<StateCopy> {
    return this.#member.copy();
  }

  get log(): GroupLog {
    const { logReader } = this.#member;
    return {
      read: async (cursor) => {
        // The barrier of a semisync follower rests on clocks, and so proves no loss.
        const isCurrent = !this.can.writeQuorum || this.leaderId === this.#options.self;
        await this.#passBarrier();
        return logReader.read(cursor, isCurrent);
      },
      openSnapshot: async (prefersOrigin = false) => {
        await this.#passBarrier();
        return await logReader.openSnapshot(prefersOrigin);
      },
    };
  }

  /** Resolves when the member has applied every write that was acknowledged before the call. */
  #passBarrier(): Promise<void> {
    return new Promise((resolve, reject) => {
      const waiter: ReadWaiter = {
        passesRewind: true,
        onReadable: () => resolve(),
        onError: (_token, error) => reject(error),
      };
      if (this.can.writeQuorum) this.read('bounded', waiter, 0, { here: true });
      else this.read('linearizable', waiter, 0);
    });
  }

  get reader(): KvReader {
    return this.#member.reader;
  }

  protected statusWith(engine: KeyspaceStatus['engine']): KeyspaceStatus {
    const { checkpointIndex, dataBytes, evictor, group, reader, revision } = this.#member;
    return {
      ...parseGroupId(group),
      group,
      engine,
      revision,
      keys: reader.sizeEstimate ?? reader.size,
      ...(reader.isSettled === false && { isCounting: true }),
      featureLevel: reader.level,
      expiredKeys: reader.expiredKeys,
      expiredFields: reader.expiredFields,
      evictedKeys: reader.evictedKeys,
      bound: evictor?.status,
      checkpointIndex,
      dataBytes,
    };
  }

  get feed(): ChangeFeed {
    return this.#member.feed;
  }

  /** The error that explains a stalled bootstrap; null while it is expected to finish. */
  protected get unformed(): KvorumError | null {
    return this.#options.unformed?.() ?? null;
  }

  leader(): ReturnType<Keyspace['leader']> {
    const id = this.leaderId;
    if (id === null) return null;
    const addresses = this.#options.addressesOf?.(id);
    if (this.#described?.leader.id !== id || this.#described.addresses !== addresses) {
      const leader = { id, http: this.#httpOf(id, addresses), isSelf: id === this.#options.self };
      this.#described = { leader, addresses };
    }
    return this.#described.leader;
  }

  #httpOf(id: ReplicaId, addresses: Addresses | undefined): string | null {
    const { replicas } = this.#options;
    if (addresses === undefined) return replicas.find((replica) => replica.id === id)?.http ?? null;
    return addresses.http === null ? null : httpUrlLike(replicas, addresses.http);
  }

  memberships(): MembershipPair {
    return this.#member.memberships;
  }
}

/** Copies bytes that the caller lends only for the duration of the call. */
function copyOf(bytes: ValueRef): ValueRef {
  const source = copyOfValue(bytes);
  return { source, start: 0, end: source.length };
}
