import { type ReplicaId } from '../../../base/brand.js';
import { KvorumError } from '../../../base/errors/error.js';
import type { SemisyncStatus } from '../../../engines/semisync/semisync.js';
import type {
  Consistency,
  KeyspaceStatus,
  ReadOptions,
  ReadWaiter,
  RequestOptions,
  SemisyncConsistency,
  SemisyncControl,
  WriteWaiter,
} from '../../router.js';
import { OrderedKeyspace, type OrderedKeyspaceOptions } from '../ordered/keyspace.js';
import { MemberControl } from './control.js';
import type { SemisyncMember } from './member.js';
import { forcedEpoch } from './refusals.js';

export interface SemisyncKeyspaceOptions extends OrderedKeyspaceOptions {
  readonly member: SemisyncMember;
}

/** The keyspace of one semisync group. */
export class SemisyncKeyspace extends OrderedKeyspace {
  readonly engine = 'semisync';
  readonly semisync: SemisyncControl;
  readonly #options: SemisyncKeyspaceOptions;
  readonly #member: SemisyncMember;

  constructor(options: SemisyncKeyspaceOptions) {
    super(options, options.member);
    this.#options = options;
    this.#member = options.member;
    this.semisync = new MemberControl(options.member, () => this.refusal());
  }

  read(consistency: Consistency, waiter: ReadWaiter, token: number, options?: ReadOptions): void {
    const refusal = this.refusal();
    if (refusal !== null) waiter.onError(token, refusal);
    else if (!isOffered(consistency)) waiter.onError(token, noSuchConsistency(consistency));
    else if (!this.mustWait(options)) this.#readNow(consistency, waiter, token, options);
    else this.#readInSession(consistency, waiter, token, options);
  }

  /**
   * Rechecks the session token before the answer, because a forced promotion may roll back the writes that it has seen
   * while the read waits.
   */
  #readInSession(consistency: SemisyncConsistency, waiter: ReadWaiter, token: number, options?: ReadOptions): void {
    const checking: ReadWaiter = {
      onReadable: (_token, reader) => {
        const lost = this.#lost(options);
        if (lost === null) waiter.onReadable(token, reader);
        else waiter.onError(token, lost);
      },
      onError: (_token, error) => waiter.onError(token, error),
    };
    // A follower learns the commit index up to a heartbeat late, and would wait that long only to refuse the read.
    const isForLeader = (consistency === 'leader' || consistency === 'strong') && this.leader()?.isSelf === false;
    if (isForLeader && this.#lost(options) === null) return this.#readNow(consistency, checking, token, options);
    this.whenSeen(options, waiter, token, () => this.#readNow(consistency, checking, token, options));
  }

  /** `strong` reads are never interleaved: they need a majority, and a write quorum may be smaller. */
  protected readsInOrder(consistency: Consistency): boolean {
    return isOffered(consistency) && consistency !== 'strong';
  }

  protected mustWait(options: RequestOptions | undefined): boolean {
    return options?.seen?.revision !== undefined || options?.seen?.epoch !== undefined;
  }

  #readNow(consistency: SemisyncConsistency, waiter: ReadWaiter, token: number, options?: ReadOptions): void {
    const { core, reads } = this.#member;
    // Before the bootstrap the state is empty, which must not look like an absent key.
    if (core === null && (consistency === 'follower' || consistency === 'bounded')) {
      waiter.onError(token, new KvorumError('starting', 'The cluster is still bootstrapping'));
    } else if (consistency === 'follower') reads.follower(waiter, token);
    else if (consistency === 'bounded' && options?.here === true) reads.caughtUp(waiter, token);
    else if (consistency === 'bounded') reads.bounded(waiter, token, options?.maxStalenessMs ?? 0);
    else if (consistency === 'leader') reads.leader(waiter, token);
    else reads.strong(waiter, token);
  }

  /**
   * Waits until the writes that the session token has seen are applied here. A token of a rolled-back history gets 410.
   */
  protected whenSeen(
    options: RequestOptions | undefined,
    waiter: WriteWaiter | ReadWaiter,
    token: number,
    then: () => void,
  ): void {
    const lost = this.#lost(options);
    if (lost !== null) return waiter.onError(token, lost);
    const { appliedTerm: epoch, reads, revision, sessions } = this.#member;
    const serve = (): void => {
      const lostMeanwhile = this.#lost(options);
      if (lostMeanwhile === null) then();
      else waiter.onError(token, lostMeanwhile);
    };
    const waiting = sessions.whenApplied(options, { revision, epoch }, serve, (error) =>
      waiter.onError(token, this.#lost(options) ?? error),
    );
    if (waiting === null) return;
    const confirmed = (): void =>
      sessions.confirmed(waiting, { revision: this.#member.revision, epoch: this.#member.appliedTerm });
    reads.strong({ passesRewind: true, onReadable: confirmed, onError: () => undefined }, 0);
  }

  /**
   * The error for a session token from before a forced promotion, which may have rolled back the writes that it has
   * seen.
   */
  #lost(options: RequestOptions | undefined): KvorumError | null {
    const epoch = options?.seen?.epoch;
    const { forcedTerm } = this.#member;
    if (epoch === undefined || epoch >= forcedTerm) return null;
    return forcedEpoch(epoch, forcedTerm);
  }

  protected notMember(): KvorumError | null {
    const { core, membershipStatus } = this.#member;
    const { name, self } = this.#options;
    if (membershipStatus === 'removed') return new KvorumError('not_member', `${self} was removed from the cluster`);
    if (core === null) return this.unformed;
    if (membershipStatus === 'voter' || this.#member.isPlaced) return null;
    return new KvorumError(
      'not_member',
      `${self} is no member of ${name} yet: that takes a voter of the cluster with all data`,
    );
  }

  protected get leaderId(): ReplicaId | null {
    return this.#member.core?.leader ?? null;
  }

  status(): KeyspaceStatus {
    return this.statusWith(this.#member.core?.status() ?? NO_STATUS);
  }

  /** Semisync has no leadership transfer, so this succeeds only as a promotion of the local member. */
  transferLeader(target: ReplicaId | null): Promise<ReplicaId> {
    if (target === this.#options.self) return this.semisync.promote(false).then(({ leader }) => leader);
    const detail = `Ask the replica that is to lead: POST /admin/promote on ${target ?? 'a follower'}`;
    return Promise.reject(new KvorumError('unsupported_by_engine', detail));
  }
}

function isOffered(consistency: Consistency): consistency is SemisyncConsistency {
  return (
    consistency === 'leader' || consistency === 'strong' || consistency === 'follower' || consistency === 'bounded'
  );
}

function noSuchConsistency(consistency: Consistency): KvorumError {
  return new KvorumError(
    'unsupported_consistency',
    `semisync offers leader, strong, follower and bounded:<ms>, not ${consistency}`,
  );
}

/** The status of a replica that is not, or not yet, a member. */
const NO_STATUS: SemisyncStatus = {
  engine: 'semisync',
  role: 'follower',
  term: 0 as SemisyncStatus['term'],
  leader: null,
  commitIndex: 0 as SemisyncStatus['commitIndex'],
  appliedIndex: 0 as SemisyncStatus['commitIndex'],
  lastIndex: 0 as SemisyncStatus['commitIndex'],
  firstIndex: 0 as SemisyncStatus['commitIndex'],
  writeQuorum: 0,
  promises: 0,
  diverged: false,
  available: 0,
  followers: [],
};
