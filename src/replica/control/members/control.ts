import { parseGroupId, type GroupId, type ReplicaId } from '../../../base/brand.js';
import type { Clock } from '../../../base/clock.js';
import { KvorumError, toKvorumError } from '../../../base/errors/error.js';
import type { AnyMember } from '../../groups/any-member.js';
import {
  idRemoved,
  membershipStatusOf,
  notCaughtUp,
  type MembershipStatus,
} from '../../groups/raft/membership-effect.js';
import type { KeyspaceOutcome, MemberChange, MemberControl, MemberRequest, MemberStep } from '../../member-control.js';
import type { ClusterLevelView } from '../../router.js';
import { admittedPut } from '../admission/claims.js';
import type { Roster } from './roster.js';
import { submitTo } from '../metadata/record-store.js';
import { SYSTEM_GROUP } from '../metadata/records.js';
import type { SystemGroup } from '../metadata/system-group.js';
import { lateGroups } from './group-steps.js';
import { intentOf, intentsPut, withIntent, type Intent, type Intents } from './intents.js';
import { graceWithin, requested, withdrawn, withGrace } from './requests.js';
import { desiredRole, RANK, type Situation } from './situation.js';
import { verdictOn, type Wait } from './stages.js';

/** Maximum attempts at a compare-and-swap of the intents. */
const ATTEMPTS_MAX = 16;
const POLL_MS = 25;
/** The longest wait for a leader of the system group, after which the operator learns that the majority is lost. */
const FAILOVER_MS = 12_000;
/** The same for a request without a timeout, whose client waits for 10 s by default. */
const DETACHED_FAILOVER_MS = 8000;
/**
 * The grace of a removal that names no timeout: a notice of 3.8 s, and the dismissal. The manual's proxy needs up to 3 s.
 */
const UNSTATED_GRACE_MS = 4300;
/** The timeout of such a removal while it is blocked or finds no leader, below the client's default. */
const BLOCKED_MS = 8000;

export interface MemberRequestsOptions {
  readonly group: SystemGroup;
  readonly replica: {
    readonly self: ReplicaId;
    readonly cluster: Pick<Roster, 'voting'>;
    readonly level: Pick<ClusterLevelView, 'refusalOf'>;
  };
  readonly clock: Pick<Clock, 'monotonicMs'>;
  /** Catches up with the cluster metadata by a linearizable read. */
  catchUp(): Promise<void>;
  /** Waits for the condition, or until the timeout. */
  until(condition: () => boolean, timeoutMs?: number, pollMs?: number): Promise<void>;
}

/** Records operators' intents, and reports their progress. The reconciler carries them out. */
export class MemberRequests implements MemberControl {
  readonly #options: MemberRequestsOptions;

  constructor(options: MemberRequestsOptions) {
    this.#options = options;
  }

  #observe(): Situation {
    return this.#options.group.reconciler.observe();
  }

  /** A removed replica receives no more entries, so its intents stay as they were. */
  get #isRemoved(): boolean {
    return this.#options.group.member.membershipStatus === 'removed';
  }

  get isCurrent(): boolean {
    const { group } = this.#options;
    return group.member.caughtUp && group.isFollowed && !this.#isRemoved;
  }

  get changes(): readonly MemberChange[] {
    const { member, reconciler } = this.#options.group;
    if (member.closed || this.#isRemoved || reconciler.intents.list.length === 0) return [];
    const situation = this.#observe();
    return situation.intents.list.map((intent) => {
      const { id, state } = intent;
      const { isBlocked = false, waitsFor } = this.#waitOf(situation, intent);
      const leaving = intent.state === 'leaving' ? intent : undefined;
      return {
        id,
        state,
        peer: intent.state === 'joining' ? intent.member.peer : null,
        replacedBy: leaving?.replacedBy ?? null,
        waitsFor,
        isBlocked,
        mayLose: leaving?.givesUpAfterMs === undefined ? [] : situation.leaderless,
      };
    });
  }

  #waitOf(situation: Situation, intent: Intent): Wait {
    const { group, replica } = this.#options;
    if (group.member.leader === null) {
      const { voters } = group.member.memberships.latest.membership;
      if (2 * voters.filter(situation.isUp).length > voters.length) return { waitsFor: 'the election of a leader' };
      return { waitsFor: `a majority of the voters, which ${replica.self} does not reach`, isBlocked: true };
    }
    const refusal = replica.level.refusalOf(intent.id);
    if (refusal !== null) return { waitsFor: `an upgrade: ${refusal}`, isBlocked: true };
    const verdict = verdictOn(situation, intent);
    return 'next' in verdict ? { waitsFor: 'its next step to be committed' } : verdict;
  }

  async change(request: MemberRequest, timeoutMs: number | null): Promise<readonly KeyspaceOutcome[]> {
    const { clock, replica } = this.#options;
    const startMs = clock.monotonicMs();
    const before = this.#observe();
    const leaver = request.op === 'remove' ? request.id : request.op === 'add' ? request.replaces : undefined;
    const hasLeft = (): boolean => leaver === replica.self && this.#isRemoved;
    try {
      if (!hasLeft() || request.op !== 'remove') await this.#record(request, timeoutMs);
      if (timeoutMs === null) return [];
      const ids = [...new Set([request.id, leaver ?? request.id])];
      const isOver = (): boolean => {
        const wait = this.#isRemoved ? null : this.#pending(ids);
        const endMs = startMs + (wait?.isBlocked === true ? blockedTimeoutOf(request, timeoutMs) : timeoutMs);
        // A keyspace without its write quorum needs an operator, who should not have to wait for the advice.
        return wait === null || clock.monotonicMs() >= endMs || wait.obstacle?.code === 'change_pending';
      };
      await this.#options.until(isOver, Infinity, POLL_MS);
      return this.#outcomes(before, request, hasLeft() ? null : this.#failure(request, ids, leaver));
    } catch (error) {
      if (this.#options.group.member.closed) throw error;
      return this.#outcomes(before, request, hasLeft() && request.op === 'remove' ? null : toKvorumError(error));
    }
  }

  async #record(request: MemberRequest, timeoutMs: number | null): Promise<void> {
    const endMs = this.#leaderDeadline(timeoutMs === null ? null : blockedTimeoutOf(request, timeoutMs));
    if (request.op !== 'promote' || request.wait) {
      const awaitsStart = timeoutMs === null || (request.op === 'add' && request.replaces !== undefined);
      const graceMs = timeoutMs === null ? null : isDefaulted(request) ? UNSTATED_GRACE_MS : graceWithin(timeoutMs);
      return await this.#update(
        (situation) => withGrace(situation.intents, requested(situation, request, awaitsStart), graceMs),
        endMs,
      );
    }
    // Only a leader can tell at once whether a learner lags, so the first promotion precedes the intent.
    const { id } = request;
    await this.#catchUp(endMs);
    const intent = intentOf(requested(this.#observe(), request, false), id);
    const promotion = { op: 'promote', replica: id, untilCaughtUp: false } as const;
    const { membership } = await this.#deciding.changeMembership(promotion, timeoutMs ?? undefined);
    const folder = membership.members.find((member) => member.id === id)?.folder ?? null;
    await this.#update((situation) => {
      const intents = requested(situation, request, false);
      return intent?.state === 'joining' ? withIntent(intents, id, { ...intent, stage: 'voter', folder }) : intents;
    }, endMs);
  }

  #leaderDeadline(timeoutMs: number | null): number {
    return this.#options.clock.monotonicMs() + Math.min(timeoutMs ?? DETACHED_FAILOVER_MS, FAILOVER_MS);
  }

  /** Repeats the read while another attempt would end by `endMs`: a removal often follows the loss of the leader. */
  async #catchUp(endMs: number): Promise<void> {
    const { clock } = this.#options;
    for (;;) {
      const startMs = clock.monotonicMs();
      try {
        return await this.#options.catchUp();
      } catch (error) {
        const attemptMs = clock.monotonicMs() - startMs + POLL_MS;
        const isFailover = ['no_leader', 'read_timeout'].includes(toKvorumError(error).code);
        if (!isFailover || clock.monotonicMs() + attemptMs > endMs) throw error;
      }
      await this.#options.until(() => false, POLL_MS, POLL_MS);
    }
  }

  get #deciding(): Extract<AnyMember, { engine: 'raft' }> {
    const { group, replica } = this.#options;
    return replica.cluster.voting.find((member) => member.engine === 'raft') ?? group.member;
  }

  cancel(id: ReplicaId): Promise<void> {
    return this.#update((situation) => withdrawn(situation, id));
  }

  async admit(id: ReplicaId, folder: string): Promise<void> {
    await this.#catchUp(this.#leaderDeadline(null));
    const situation = this.#observe();
    const role = desiredRole(situation, id);
    if (role === 'removed') throw idRemoved(id);
    if (role === 'unknown' && intentOf(situation.intents, id) === undefined)
      throw new KvorumError('unknown_member', `There is no member ${id}`);
    await submitTo(this.#options.group.member, { operations: [admittedPut(id, folder)] });
  }

  /** Stores what `edit` derives from the latest intents. It writes past the keyspace, which a full disk or the fence closes. */
  async #update(edit: (situation: Situation) => Intents, endMs = this.#leaderDeadline(null)): Promise<void> {
    const { group } = this.#options;
    let doubt: KvorumError | null = null;
    for (let attempt = 0; attempt < ATTEMPTS_MAX; attempt++) {
      try {
        await this.#catchUp(endMs);
      } catch (error) {
        throw doubt ?? error;
      }
      await this.#options.until(() => group.isFollowed);
      const situation = this.#observe();
      const next = edit(situation);
      if (JSON.stringify(next) === JSON.stringify(situation.intents)) return;
      try {
        const { operations } = await submitTo(group.member, { operations: [intentsPut(next)] });
        if (['created', 'replaced'].includes(operations[0]?.status ?? ''))
          return await this.#options.until(() => group.isFollowed);
      } catch (error) {
        if (toKvorumError(error).code === 'no_leader' && this.#options.clock.monotonicMs() < endMs) continue;
        if (toKvorumError(error).spec.retry !== 'outcome-unknown') throw doubt ?? error;
        doubt = toKvorumError(error);
      }
    }
    throw doubt ?? new KvorumError('busy', 'The members keep being changed concurrently: try again');
  }

  #pending(ids: readonly ReplicaId[]): (Wait & { readonly id: ReplicaId }) | null {
    const situation = this.#observe();
    for (const id of ids) {
      const intent = intentOf(situation.intents, id);
      if (intent !== undefined) return { id, ...this.#waitOf(situation, intent) };
      const [late] = lateGroups(situation, id);
      if (late !== undefined) return { id, waitsFor: `the members of keyspace ${late.keyspace} to change` };
    }
    return null;
  }

  /** The error for a request whose wait is over; null if its change is complete. */
  #failure(request: MemberRequest, ids: readonly ReplicaId[], leaver: ReplicaId | undefined): KvorumError | null {
    const situation = this.#observe();
    const { id } = request;
    if (this.#isRemoved) return new KvorumError('not_member', `${situation.self} was removed from the cluster`);
    const wait = this.#pending(ids);
    if (wait === null) {
      const isMember = (each: ReplicaId): boolean => ['learner', 'voter'].includes(desiredRole(situation, each));
      const isDone = ids.every((each) => isMember(each) === (each !== leaver));
      return isDone ? null : new KvorumError('unsupported_operation', `The change of ${id} was withdrawn meanwhile`);
    }
    const detail = `The change of ${wait.id} is recorded, and goes on by itself. It waits for ${wait.waitsFor}`;
    const intent = intentOf(situation.intents, id);
    if (intent?.state !== 'joining' || !intent.votes || situation.cluster.voters.includes(id))
      return new KvorumError('change_pending', detail);
    const { extra = {}, message } = notCaughtUp(id, this.#deciding.raft.status());
    return new KvorumError('not_caught_up', `${message}. ${detail}`, { extra });
  }

  /** One outcome per raft keyspace, and per semisync keyspace that has changed. */
  #outcomes(before: Situation, { id, op }: MemberRequest, error: KvorumError | null): readonly KeyspaceOutcome[] {
    const after = this.#observe();
    const isShown = (group: GroupId): boolean => group !== SYSTEM_GROUP || this.#deciding.group === SYSTEM_GROUP;
    const shown = [...before.groups, ...after.groups].filter(({ group }) => isShown(group));
    const byName = new Map(
      shown.toSorted((one, other) => one.engine.localeCompare(other.engine)).map((state) => [state.keyspace, state]),
    );
    const outcomes = [...byName.values()].flatMap(({ engine, index, keyspace }) => {
      const from = roleIn(before, keyspace, id) ?? 'unknown';
      const to = roleIn(after, keyspace, id) ?? (error !== null ? from : op === 'remove' ? 'removed' : 'voter');
      const done = stepsBetween(from, to).filter((step) => engine === 'raft' || step !== 'promoted');
      if (engine === 'semisync') return done.length === 0 ? [] : { keyspace, ok: true, done };
      return error === null ? { keyspace, ok: true, done, index } : { keyspace, ok: false, done, error };
    });
    if (outcomes.length > 0) return outcomes;
    if (error !== null) throw error;
    return [{ keyspace: parseGroupId(this.#deciding.group).keyspace, ok: true, done: [] }];
  }
}

function isDefaulted(request: MemberRequest): boolean {
  return request.op === 'remove' && request.hasDefaultTimeout === true;
}

function blockedTimeoutOf(request: MemberRequest, timeoutMs: number): number {
  return isDefaulted(request) ? Math.min(BLOCKED_MS, timeoutMs) : timeoutMs;
}

/** The lowest role of a replica in the partitions of a keyspace. */
function roleIn({ groups }: Situation, name: string, id: ReplicaId): MembershipStatus | undefined {
  const roles = groups.flatMap(({ keyspace, membership }) =>
    keyspace === name ? membershipStatusOf(id, membership) : [],
  );
  return roles.toSorted((one, other) => RANK[one] - RANK[other])[0];
}

function stepsBetween(from: MembershipStatus, to: MembershipStatus): readonly MemberStep[] {
  if (to === 'removed') return from === 'removed' ? [] : ['removed'];
  return (['added', 'promoted'] as const).slice(RANK[from], RANK[to]);
}
