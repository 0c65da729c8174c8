import { type LogIndex, type ReplicaId, type Revision } from '../../../base/brand.js';
import { KvorumError } from '../../../base/errors/error.js';
import type { Scheduler } from '../../../base/scheduler.js';
import type { KvReader } from '../../../kv/types.js';
import { answerRead } from '../common/reads.js';
import type { RaftMember } from './member.js';
import { membershipStatusOf } from './membership-effect.js';
import type {
  Consistency,
  KeyspaceStatus,
  OrderedConsistency,
  ReadOptions,
  ReadWaiter,
  RequestOptions,
  WriteWaiter,
} from '../../router.js';
import { OrderedKeyspace, type OrderedKeyspaceOptions } from '../ordered/keyspace.js';
import { historyLost } from '../ordered/revision-waits.js';

export interface KeyspaceOptions extends OrderedKeyspaceOptions {
  readonly member: RaftMember;
  readonly scheduler: Scheduler;
  readonly transferTimeoutMs: number;
  /** The error of a replica that joins an existing cluster; null for one that took part in the bootstrap. */
  notJoined?(): KvorumError | null;
}

/** The polling interval for the end of a leadership transfer. */
const TRANSFER_POLL_MS = 10;

const NOTHING_SEEN = 0 as Revision;

export class RaftKeyspace extends OrderedKeyspace {
  readonly engine = 'raft';
  readonly semisync = null;
  readonly #options: KeyspaceOptions;
  readonly #member: RaftMember;

  constructor(options: KeyspaceOptions) {
    super(options, options.member);
    this.#options = options;
    this.#member = options.member;
  }

  read(consistency: Consistency, waiter: ReadWaiter, token: number, options?: ReadOptions): void {
    const refusal = this.refusal();
    if (refusal !== null) waiter.onError(token, refusal);
    else if (!isOrdered(consistency)) waiter.onError(token, noSuchConsistency(consistency));
    else if (!this.mustWait(options)) this.#readNow(consistency, waiter, token, options);
    else if (consistency === 'stale' || consistency === 'bounded') {
      this.whenSeen(options, waiter, token, () => this.#readNow(consistency, waiter, token, options));
    } else this.#readNow(consistency, new SessionCheckedRead(waiter, options?.seen?.revision ?? NOTHING_SEEN), token);
  }

  /**
   * Reads of every raft consistency level may be interleaved: such a read is linearizable, and as fast as the writes
   * around it.
   */
  protected readsInOrder(consistency: Consistency): boolean {
    return isOrdered(consistency);
  }

  #readNow(consistency: OrderedConsistency, waiter: ReadWaiter, token: number, options?: ReadOptions): void {
    if (consistency === 'stale') this.#readStale(waiter, token);
    else if (consistency === 'bounded') this.#member.reads.bounded(waiter, token, options?.maxStalenessMs ?? 0);
    else this.#member.reads.read(waiter, token, consistency === 'lease');
  }

  /** True if the session token has seen more than this member has applied. */
  protected mustWait(options: RequestOptions | undefined): boolean {
    return (options?.seen?.revision ?? NOTHING_SEEN) > this.#member.revision;
  }

  protected whenSeen(
    options: RequestOptions | undefined,
    waiter: WriteWaiter | ReadWaiter,
    token: number,
    then: () => void,
  ): void {
    const { reads, sessions } = this.#member;
    const waiting = sessions.whenApplied(options, this.#member, then, (error) => waiter.onError(token, error));
    if (waiting === null) return;
    const confirmed = (): void => sessions.confirmed(waiting, this.#member);
    reads.read({ passesRewind: true, onReadable: confirmed, onError: () => undefined }, 0, false);
  }

  /** Serves a stale read. Before the bootstrap it fails, because the empty state must not look like an absent key. */
  #readStale(waiter: ReadWaiter, token: number): void {
    if (this.#member.membershipStatus === 'unknown')
      waiter.onError(token, new KvorumError('starting', 'The cluster is still bootstrapping'));
    else answerRead(waiter, token, this.#member.reader);
  }

  protected notMember(): KvorumError | null {
    const { self } = this.#options;
    const { membershipStatus: status } = this.#member;
    if (status === 'voter' || status === 'learner') return null;
    if (status === 'removed') return new KvorumError('not_member', `${self} was removed from the cluster`);
    return this.#options.notJoined?.() ?? this.unformed;
  }

  sendToAll(): void {
    this.#member.sendToAll();
    if (!this.#member.closed) this.#member.progress.ask();
  }

  followerIndexes(): readonly LogIndex[] {
    return this.#member.progress.matched;
  }

  isDurable(index: LogIndex): boolean {
    return this.#member.raft.persistedIndex >= index;
  }

  protected get leaderId(): ReplicaId | null {
    return this.#member.raft.leader;
  }

  status(): KeyspaceStatus {
    return this.statusWith(this.#member.raft.status());
  }

  transferLeader(target: ReplicaId | null): Promise<ReplicaId> {
    const { self } = this.#options;
    const refusal = this.#transferRefusal(target);
    if (refusal !== null) return Promise.reject(refusal);
    if (target === self) return Promise.resolve(self);
    this.#member.step({ type: 'transfer', target });
    return this.#transferred(target);
  }

  #transferRefusal(target: ReplicaId | null): KvorumError | null {
    const { self } = this.#options;
    const { membership } = this.#member.memberships.latest;
    const status = target === null ? null : membershipStatusOf(target, membership);
    if (status === 'unknown' || status === 'removed') {
      return new KvorumError('unknown_replica', `There is no member ${target}`);
    }
    if (status === 'learner') {
      return new KvorumError('transfer_failed', `${target} is a learner: promote it first`);
    }
    if (this.#member.raft.role !== 'leader') {
      return new KvorumError('not_leader', `The leader is ${this.#member.raft.leader ?? 'not known'}`);
    }
    const others = membership.voters.some((voter) => voter !== self);
    return others || target === self ? null : new KvorumError('transfer_failed', 'There is no other voter');
  }

  #transferred(target: ReplicaId | null): Promise<ReplicaId> {
    const { scheduler, self, transferTimeoutMs } = this.#options;
    return new Promise((resolve, reject) => {
      let waitedMs = 0;
      const stop = scheduler.every(TRANSFER_POLL_MS, () => {
        waitedMs += TRANSFER_POLL_MS;
        const leader = this.#member.raft.leader;
        if (leader !== null && leader !== self) {
          stop();
          if (target === null || leader === target) resolve(leader);
          else reject(new KvorumError('transfer_failed', `${leader} was elected instead`));
        } else if (waitedMs >= transferTimeoutMs) {
          stop();
          reject(new KvorumError('transfer_failed'));
        }
      });
    });
  }
}

function isOrdered(consistency: Consistency): consistency is OrderedConsistency {
  return (
    consistency === 'linearizable' || consistency === 'lease' || consistency === 'stale' || consistency === 'bounded'
  );
}

function noSuchConsistency(consistency: Consistency): KvorumError {
  return new KvorumError(
    'unsupported_consistency',
    `raft offers linearizable, lease, stale and bounded:<ms>, not ${consistency}`,
  );
}

/**
 * Checks a linearizable read against its session token. Such a read sees every acknowledged write, so a token that has
 * seen more belongs to a lost history, and waiting would not help.
 */
class SessionCheckedRead implements ReadWaiter {
  readonly #waiter: ReadWaiter;
  readonly #seen: Revision;

  constructor(waiter: ReadWaiter, seen: Revision) {
    this.#waiter = waiter;
    this.#seen = seen;
  }

  onReadable(token: number, reader: KvReader): void {
    if (reader.revision >= this.#seen) this.#waiter.onReadable(token, reader);
    else this.#waiter.onError(token, historyLost(this.#seen, reader.revision));
  }

  onError(token: number, error: KvorumError): void {
    this.#waiter.onError(token, error);
  }
}
