import { unreachable } from '../../../base/assert.js';
import type { GroupId, LogIndex, ReplicaId, Term } from '../../../base/brand.js';
import type { Clock } from '../../../base/clock.js';
import { KvorumError } from '../../../base/errors/error.js';
import type { Logger } from '../../../base/logger.js';
import { ownerOf } from '../../../engines/semisync/ballot.js';
import type { PromotionOutcome, QuorumOutcome, SemisyncEvent } from '../../../engines/semisync/events.js';
import type { Semisync } from '../../../engines/semisync/semisync.js';
import type { Promotion, QuorumChange } from '../../router.js';
import { notLeader } from '../ordered/not-leader.js';
import { refusalError } from './refusals.js';
import type { SemisyncStats } from './stats.js';

/** The number of operator requests of each kind that may be pending. */
const PENDING_MAX = 16;
/** The time that a rival candidate gets to take over after this member's promise. */
const RIVAL_MS = 500;
/** The time after which a promotion outbids its rivals, so that they cannot starve it. */
const YIELDING_MS = 3000;

export interface OperatorPathOptions {
  readonly group: GroupId;
  readonly self: ReplicaId;
  readonly logger: Logger;
  readonly clock: Clock;
  readonly requestTimeoutMs: number;
  readonly allowAsync: boolean;
  readonly stats: SemisyncStats;
  /** The size of the group: its followers plus the leader. */
  members(): number;
  core(): Omit<Semisync, 'step' | 'drain'> | null;
  step(event: SemisyncEvent): void;
  /** Logs the topology's write quorum if the log has none, so that it precedes the operator's first change. */
  ensureInitialQuorum(): void;
  /**
   * Calls `onEnd` when a reachable leader has answered its writes in flight. An earlier promotion would leave their
   * outcome unknown.
   */
  drainLeader(onEnd: () => void): void;
}

interface Waiting<T> {
  readonly resolve: (value: T) => void;
  readonly reject: (error: KvorumError) => void;
}

interface PendingChange extends Waiting<QuorumChange> {
  readonly writeQuorum: number;
  readonly deadlineMs: number;
  /** The position of the change's entry and the previous write quorum; null until it is appended. */
  readonly placed: { readonly index: LogIndex; readonly term: Term; readonly before: number } | null;
}

interface PendingPromotion extends Waiting<Promotion> {
  readonly request: Extract<SemisyncEvent, { readonly type: 'promote' }>;
  readonly givesUp: boolean;
  readonly yieldsUntilMs: number;
  /** `yielded` lasts until the next tick, which repeats the attempt. */
  stage: 'first' | 'yielded' | 'repeated';
}

/** Drives an operator's requests to one semisync member: write quorum changes and promotions. */
export class OperatorPath {
  readonly #options: OperatorPathOptions;
  readonly #changes = new Map<number, PendingChange>();
  readonly #promotions = new Map<number, PendingPromotion>();
  /** The last ballot of another candidate that a promotion has met, and when. */
  #rival: { readonly ballot: Term; readonly sinceMs: number } | null = null;
  #nextId = 1;
  #stopped: KvorumError | null = null;

  constructor(options: OperatorPathOptions) {
    this.#options = options;
  }

  setQuorum(writeQuorum: number): Promise<QuorumChange> {
    const refusal = this.#changeRefusal(writeQuorum);
    if (refusal !== null) return Promise.reject(refusal);
    const { clock, requestTimeoutMs } = this.#options;
    return new Promise((resolve, reject) => {
      const id = this.#nextId++;
      const deadlineMs = clock.monotonicMs() + requestTimeoutMs;
      this.#changes.set(id, { resolve, reject, writeQuorum, deadlineMs, placed: null });
      this.#options.ensureInitialQuorum();
      this.#options.step({ type: 'setQuorum', id, writeQuorum });
    });
  }

  #changeRefusal(writeQuorum: number): KvorumError | null {
    const { allowAsync, self } = this.#options;
    const core = this.#options.core();
    if (this.#stopped !== null) return this.#stopped;
    if (core === null || core.leader === null) return new KvorumError('no_leader');
    if (core.leader !== self) return notLeader(core.leader);
    const invalid = invalidQuorum(writeQuorum, core.status().followers.length, allowAsync);
    if (invalid !== null) return invalid;
    return this.#changes.size < PENDING_MAX ? null : new KvorumError('busy', 'Too many changes are under way');
  }

  onQuorumOutcomes(outcomes: readonly QuorumOutcome[]): void {
    for (const { accepted, before, id, refused } of outcomes) {
      const change = this.#changes.get(id);
      if (change === undefined) continue;
      if (accepted !== null) {
        this.#changes.set(id, { ...change, placed: { ...accepted, before } });
        continue;
      }
      this.#changes.delete(id);
      const { self } = this.#options;
      const leader = this.#options.core()?.leader ?? null;
      const elsewhere = refused?.reason === 'not_leader' && leader !== null && leader !== self;
      change.reject(elsewhere ? notLeader(leader) : refusalError(refused ?? { reason: 'not_leader' }));
    }
  }

  /** Answers the write quorum change at `index`, which has been applied. */
  onChanged(index: LogIndex): void {
    this.#options.stats.quorumChanges++;
    for (const [id, { placed, resolve, writeQuorum }] of this.#changes) {
      if (placed === null || placed.index !== index) continue;
      this.#changes.delete(id);
      const status = this.#options.core()?.status();
      const members = (status?.followers.length ?? 0) + 1;
      const failoverTolerance = members - (status?.promises ?? members);
      resolve({ before: placed.before, writeQuorum, effectiveIndex: index, failoverTolerance });
    }
  }

  /**
   * An unforced promotion yields to a faster candidate, and then starts over by draining the new leader: outbidding it
   * would leave its first writes with an unknown outcome. With `givesUp` the promotion fails instead of starting over.
   */
  promote(force: boolean, writeQuorum?: number, givesUp = false): Promise<Promotion> {
    const refusal = this.#promotionRefusal(force, writeQuorum);
    if (refusal !== null) return Promise.reject(refusal);
    return new Promise((resolve, reject) => {
      const id = this.#nextId++;
      const request = { type: 'promote', id, force, ...(writeQuorum !== undefined && { writeQuorum }) } as const;
      const yieldsUntilMs = this.#options.clock.monotonicMs() + YIELDING_MS;
      const promotion = { resolve, reject, request, givesUp, yieldsUntilMs, stage: 'first' as const };
      this.#promotions.set(id, promotion);
      if (force) this.#options.step(request);
      else this.#attempt(promotion);
    });
  }

  #attempt(promotion: PendingPromotion): void {
    const nowMs = this.#options.clock.monotonicMs();
    const yields = nowMs < promotion.yieldsUntilMs;
    if (promotion.stage === 'yielded') promotion.stage = 'repeated';
    if (yields && this.#hasRival(nowMs)) return this.#yield(promotion);
    const drainedTerm = this.#options.core()?.term;
    this.#options.drainLeader(() => {
      if (!this.#promotions.has(promotion.request.id)) return;
      if (yields && this.#options.core()?.term !== drainedTerm) this.#yield(promotion);
      else this.#options.step({ ...promotion.request, yields });
    });
  }

  /** True shortly after the member has promised to another candidate, which it does not follow yet and so cannot drain. */
  #hasRival(nowMs: number): boolean {
    const core = this.#options.core();
    if (core?.leader !== null || core.termOf(core.lastIndex) === core.term) return false;
    if (ownerOf(core.members().latest.members?.slots ?? [], core.term) === this.#options.self) return false;
    if (this.#rival?.ballot !== core.term) this.#rival = { ballot: core.term, sinceMs: nowMs };
    return nowMs - this.#rival.sinceMs < RIVAL_MS;
  }

  #yield(promotion: PendingPromotion): void {
    promotion.stage = 'yielded';
    if (!promotion.givesUp) return;
    this.#promotions.delete(promotion.request.id);
    promotion.reject(promotionError('yielded', [], 0));
  }

  #promotionRefusal(force: boolean, writeQuorum: number | undefined): KvorumError | null {
    if (this.#stopped !== null) return this.#stopped;
    if (this.#options.core() === null) return new KvorumError('starting', 'The cluster is still bootstrapping');
    if (writeQuorum !== undefined) {
      if (!force) return new KvorumError('bad_request', 'A promotion sets the write quorum by force only');
      const invalid = invalidQuorum(writeQuorum, this.#options.members() - 1, this.#options.allowAsync);
      if (invalid !== null) return invalid;
    }
    return this.#promotions.size < PENDING_MAX ? null : new KvorumError('busy');
  }

  onPromotions(outcomes: readonly PromotionOutcome[]): void {
    const { clock, group, logger, self, stats } = this.#options;
    for (const { accepted, id, lossPossible, promised, refused, required } of outcomes) {
      const waiting = this.#promotions.get(id);
      // A member that has yielded follows the new leader, and is busy while it installs that leader's snapshot.
      const isDelayed =
        refused === 'busy' && waiting?.stage === 'repeated' && clock.monotonicMs() < waiting.yieldsUntilMs;
      if (waiting !== undefined && (refused === 'yielded' || isDelayed)) {
        this.#yield(waiting);
        continue;
      }
      this.#promotions.delete(id);
      const epoch = accepted?.term ?? this.#options.core()?.term;
      if (epoch !== undefined && (refused === null || refused === 'already_leader')) {
        const writeQuorum = this.#options.core()?.status().writeQuorum ?? 0;
        const promotion = { leader: self, epoch, promised, required, lossPossible, writeQuorum };
        if (refused === null) {
          stats.promotionsDone++;
          logger[lossPossible ? 'warn' : 'info']('promoted', { group, ...promotion });
        }
        waiting?.resolve(promotion);
      } else {
        stats.promotionsFailed++;
        waiting?.reject(promotionError(refused, promised, required));
      }
    }
  }

  /** Fails the appended changes after a loss of leadership, because the next epoch may roll them back. */
  stopLeading(): void {
    this.#failChanges(
      ({ placed }) => placed !== null,
      new KvorumError('outcome_unknown', 'The replica stopped leading before the change was committed'),
    );
  }

  /** Repeats the promotions that have yielded, and fails the changes that are late. */
  check(nowMs: number): void {
    for (const promotion of this.#promotions.values()) if (promotion.stage === 'yielded') this.#attempt(promotion);
    if (this.#changes.size === 0) return;
    const late = ({ deadlineMs }: PendingChange): boolean => deadlineMs <= nowMs;
    this.#failChanges(late, new KvorumError('outcome_unknown', 'Too few followers have confirmed the change in time'));
  }

  #failChanges(condition: (change: PendingChange) => boolean, error: KvorumError): void {
    for (const [id, change] of this.#changes) {
      if (!condition(change)) continue;
      this.#changes.delete(id);
      change.reject(error);
    }
  }

  failAll(unknown: KvorumError, certain: KvorumError): void {
    this.#stopped = certain;
    this.#failChanges(() => true, unknown);
    this.failPromotions(unknown);
  }

  /** Promotions have no deadline: only the engine that began them answers them. */
  failPromotions(error: KvorumError): void {
    for (const { reject } of this.#promotions.values()) reject(error);
    this.#promotions.clear();
  }
}

function invalidQuorum(writeQuorum: number, followers: number, allowAsync: boolean): KvorumError | null {
  const min = allowAsync ? 0 : 1;
  if (Number.isInteger(writeQuorum) && writeQuorum >= min && writeQuorum <= followers) return null;
  const zero = writeQuorum === 0 && !allowAsync ? '; 0 requires allowAsync' : '';
  return new KvorumError('bad_request', `The write quorum is a whole number from ${min} to ${followers}${zero}`);
}

function promotionError(
  refused: PromotionOutcome['refused'],
  promised: readonly ReplicaId[],
  required: number,
): KvorumError {
  switch (refused) {
    case 'not_enough_promises':
      return new KvorumError('not_enough_promises', `${promised.length} of ${required} required members promise`, {
        extra: { promised, required },
      });
    case 'diverged':
      return new KvorumError('diverged');
    case 'replaced':
    case 'yielded':
      return new KvorumError('transfer_failed', 'Another promotion has overtaken this one');
    case 'invalid':
      return new KvorumError('bad_request', 'The keyspace cannot have such a write quorum');
    case 'not_member':
      return new KvorumError('not_member', 'The replica is no member of the group, or is being removed');
    case 'busy':
    case 'already_leader':
    case null:
      return new KvorumError(
        'busy',
        'The replica cannot be promoted now: a full sync or another promotion is running, or its disk is stalled',
      );
    default:
      return unreachable(refused);
  }
}
