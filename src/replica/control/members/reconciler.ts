/** Runs the pure rules of this directory on one replica: it observes the local groups, and takes the steps that fall to it. */
import { parseGroupId, type GroupId, type LogIndex, type ReplicaId } from '../../../base/brand.js';
import type { Clock } from '../../../base/clock.js';
import type { Logger } from '../../../base/logger.js';
import type { Candidate } from '../../../cluster/planner/types.js';
import { UNKNOWN_MEMBERSHIP, type Membership } from '../../../engines/raft/membership.js';
import type { PeerLinkStatus } from '../../../transport/transport.js';
import { ENGINE_CAPABILITIES } from '../../capabilities.js';
import type { Departure, Removals } from '../../departure.js';
import type { DiskRooms } from '../../disks/disk-rooms.js';
import { isLeaderless, type AnyMember, type OrderedGroupMember } from '../../groups/any-member.js';
import type { RaftMember } from '../../groups/raft/member.js';
import type { MembershipRequest } from '../../router.js';
import type { Leadership } from '../leaders/leadership.js';
import { readReplacements } from '../repair/incarnations.js';
import { readDead } from '../placement/absences.js';
import { Handover } from '../placement/handover.js';
import { submitTo, type RecordStore } from '../metadata/record-store.js';
import { readDrained, replacement, type PlacedRecord } from '../metadata/records.js';
import { cancellation } from '../splits/split.js';
import { Steps } from '../metadata/steps.js';
import { lateGroups, nextStep, possibleSteps, subjectOf, successorIn } from './group-steps.js';
import {
  departing,
  intentOf,
  intentsPut,
  isFenced,
  readIntents,
  withIntent,
  type Intent,
  type Intents,
} from './intents.js';
import { joinMemberships, type GroupState, type Situation } from './situation.js';
import { isQueued, verdictOn, type Advance } from './stages.js';

/** The timeout of one change, after which the group tries another unless this one progresses. A semisync addition includes the catch-up. */
const CHANGE_MS = { raft: 2000, semisync: 10_000 } as const;

/** A change of one replica's role, with the index that the replica had stored when it began. */
interface Attempt {
  readonly id: ReplicaId;
  readonly op: MembershipRequest['op'];
  readonly index: LogIndex;
}

export interface ReconcilerOptions {
  readonly self: ReplicaId;
  readonly system: RaftMember;
  readonly store: Pick<RecordStore, 'persist'>;
  readonly members: ReadonlyMap<GroupId, AnyMember>;
  readonly clock: Pick<Clock, 'monotonicMs'>;
  readonly logger: Logger;
  readonly leadership: Leadership;
  readonly departure: Pick<Departure, 'isFenced'>;
  readonly isUp: Situation['isUp'];
  readonly links: () => readonly PeerLinkStatus[];
  readonly disks?: Pick<DiskRooms, 'bytesOf'> | undefined;
  /** The committed membership of the group that older releases change first (../legacy/first-keyspace.ts). */
  readonly firstKeyspace: () => Membership | null;
  records(): readonly PlacedRecord[];
  candidates(): readonly Candidate[];
  isPlaced(group: GroupId): boolean;
  /** Whether only this replica's topology knows the group. */
  isUnrecorded(group: GroupId): boolean;
  /** Whether a write of this replica's clients awaits a peer's answer, which the removal would cut off. */
  isForwardingWrites(): boolean;
  /** False for a member under repair. */
  serves?(group: GroupId): boolean;
}

export class Reconciler {
  /** The intents, of the same revision as the keyspace records. */
  intents: Intents;
  /** Whether this replica is departing, and led a group at the last check. */
  isLeading = false;
  /** As `Removals.isQueued`, at the last check. */
  isQueued = false;
  readonly #options: ReconcilerOptions;
  readonly #steps: Steps;
  /** The change that each group has tried last, until it succeeds. */
  readonly #attempts = new WeakMap<AnyMember, Attempt>();
  #handovers = new WeakMap<AnyMember, Handover>();
  /** A withdrawn addition restarts the count, because a removal gives up writes only after an absence of its own. */
  #absences = new Map<ReplicaId, { readonly state: Intent['state']; readonly sinceMs: number }>();

  constructor(options: ReconcilerOptions) {
    this.#options = options;
    this.#steps = new Steps(options.logger, 'member_step_failed');
    this.intents = readIntents(options.system.reader);
  }

  /** Reloads the intents; returns whether they have changed. */
  follow(): boolean {
    const { revision } = this.intents;
    this.intents = readIntents(this.#options.system.reader);
    if (this.intents.revision === revision) return false;
    this.#handovers = new WeakMap();
    return true;
  }

  /** The replicas that are handing over their work before their removal. */
  get departing(): readonly ReplicaId[] {
    return departing(this.intents);
  }

  get fence(): Removals['fence'] {
    const own = intentOf(this.intents, this.#options.self);
    if (!isFenced(own)) return 'none';
    return own?.stage === 'fenced' ? 'due' : 'binding';
  }

  get graceMs(): Removals['graceMs'] {
    const own = intentOf(this.intents, this.#options.self);
    return own?.state === 'leaving' ? own.graceMs : undefined;
  }

  /** The joining replicas as learners, so that their links are admitted before any group lists them. */
  get awaited(): Membership {
    const members = this.intents.list.flatMap((intent) =>
      intent.state === 'joining' ? { ...intent.member, folder: intent.folder ?? null } : [],
    );
    return { ...UNKNOWN_MEMBERSHIP, learners: members.map(({ id }) => id), members };
  }

  get cluster(): Membership {
    const { membership } = this.#options.system.memberships.committed;
    return joinMemberships(membership, this.#options.firstKeyspace() ?? membership);
  }

  /** The groups whose members differ from the cluster's. */
  get late(): readonly GroupId[] {
    const situation = this.observe();
    const { learners, removed, voters } = situation.cluster;
    return [
      ...new Set(
        [...voters, ...learners, ...removed].flatMap((id) => lateGroups(situation, id).map(({ group }) => group)),
      ),
    ];
  }

  observe(): Situation {
    const options = this.#options;
    const { isUp, members, self, system } = options;
    const records = options.records();
    const drained = readDrained(system.reader);
    const leaderless = new Set(
      records.flatMap(({ config }) => (ENGINE_CAPABILITIES[config.engine].order ? [] : config.name)),
    );
    const groups: GroupState[] = [];
    for (const member of members.values()) {
      if (options.isUnrecorded(member.group)) continue;
      if (isLeaderless(member)) leaderless.add(parseGroupId(member.group).keyspace);
      else if (!member.isPlaced && member.membershipStatus !== 'removed') groups.push(stateOf(member));
    }
    return {
      self,
      intents: this.intents,
      cluster: this.cluster,
      groups,
      records,
      leaderless: [...leaderless],
      candidates: options.candidates().filter(({ id }) => !drained.includes(id)),
      dead: readDead(system.reader),
      rebuilding: readReplacements(system.reader).rebuilding,
      isUp,
      tunnelledThrough: (id) =>
        options
          .links()
          .flatMap(({ isCarried, peer, via }) => (via === id || (id === self && isCarried === true) ? peer : [])),
      isFull: (id) => (options.disks?.bytesOf(id, 'deleteBytes') ?? Infinity) <= 0,
      absentMs: this.absentMs,
    };
  }

  readonly absentMs: Situation['absentMs'] = (id) =>
    this.#options.clock.monotonicMs() - (this.#absences.get(id)?.sinceMs ?? Infinity);

  check(nowMs: number): void {
    const { isUp, members, system } = this.#options;
    // A replica that is cut off itself cannot tell who is absent.
    const absent = system.caughtUp ? this.intents.list.filter(({ id }) => !isUp(id)) : [];
    this.#absences = new Map(
      absent.map(({ id, state }) => {
        const known = this.#absences.get(id);
        return [id, known?.state === state ? known : { state, sinceMs: nowMs }];
      }),
    );
    const situation = this.observe();
    this.isQueued = isQueued(situation);
    this.isLeading = situation.groups.some(
      (state) => state.leader === situation.self && successorIn(situation, state) !== null,
    );
    for (const state of situation.groups) {
      if (this.#options.serves?.(state.group) === false) continue;
      const member = members.get(state.group) as OrderedGroupMember;
      this.#wishSuccessor(situation, state, member);
      this.#steps.run(state.group, () => this.#change(situation, state, member));
    }
    if (system.caughtUp) this.#steps.run('intents', () => this.#report(situation) ?? this.#coordinate(situation));
  }

  #change(situation: Situation, state: GroupState, member: OrderedGroupMember): Promise<unknown> | null {
    if (!member.isLeader) return null;
    const last = this.#attempts.get(member);
    // A semisync group has one learner, so a turn to another change would restart the learner's copy.
    const isProgressing =
      last?.op === 'add' && member.engine === 'semisync' && member.isCatchingUp(last.id, last.index);
    const step = nextStep(possibleSteps(situation, state), last?.id ?? null, isProgressing);
    if (step === undefined) return null;
    const id = subjectOf(step);
    this.#attempts.set(member, {
      id,
      op: step.op,
      index: (member.engine === 'semisync' ? member.core?.matchOf(id) : null) ?? (0 as LogIndex),
    });
    return member.changeMembership(step, CHANGE_MS[member.engine]).then(() => this.#attempts.delete(member));
  }

  /** Wishes the leadership of a group off a departing replica. */
  #wishSuccessor(situation: Situation, state: GroupState, member: OrderedGroupMember): void {
    const successor = successorIn(situation, state);
    if (successor === null || state.leader === null) return;
    // An outdated replica may show a removal that was withdrawn.
    if (this.#options.system.caughtUp || situation.cluster.removed.includes(state.leader))
      this.#options.leadership.wish(member, 'departure', successor);
  }

  #coordinate(situation: Situation): Promise<unknown> | null {
    if (this.#options.system.leader !== this.#options.self) return null;
    for (const intent of situation.intents.list) {
      const verdict = verdictOn(situation, intent);
      if ('next' in verdict) return this.#store(situation, intent, verdict);
    }
    return null;
  }

  /** Records the stages that only the joining or leaving replica can judge. */
  #report(situation: Situation): Promise<unknown> | null {
    const own = intentOf(situation.intents, situation.self);
    if (own?.stage === 'learner' && own.votes && this.#hasCaughtUp())
      return this.#store(situation, own, { next: { ...own, stage: 'caughtUp' } });
    if (own?.stage !== 'fenced' || !this.#options.departure.isFenced || !this.#hasHandedOver(situation)) return null;
    // The fence must outlast a restart, which knows only the checkpoint until it hears from a leader.
    return this.#options.store
      .persist()
      .then(() => this.#store(situation, own, { next: { ...own, stage: 'handedOver' } }));
  }

  /** A raft group without a leader, which may be unknown to the cluster, delays only its own promotion. */
  #hasCaughtUp(): boolean {
    const { members, self } = this.#options;
    if (this.#options.firstKeyspace()?.members.some(({ id }) => id === self) === false) return false;
    return [...members.values()].every((member) =>
      isLeaderless(member)
        ? member.isServing
        : member.engine === 'semisync' || member.caughtUp || member.leader === null,
    );
  }

  /** Whether no write is in flight here, and all connected members, a majority of those that stay, have the leaderless ones. */
  #hasHandedOver({ cluster, isUp, rebuilding, self }: Situation): boolean {
    const staying = cluster.voters.filter((id) => id !== self && intentOf(this.intents, id)?.stage !== 'removed');
    if (2 * staying.filter((id) => isUp(id) && id !== rebuilding).length <= staying.length) return false;
    const done = [...this.#options.members.values()].map((member) => {
      if (member === this.#options.system || this.#options.isPlaced(member.group)) return true;
      if (member.writes.pendingWrites > 0 || member.writes.pendingBatches > 0) return false;
      if (!isLeaderless(member)) return true;
      if (member.sessions.waiting > 0 || this.#options.serves?.(member.group) === false) return false;
      const handover = this.#handovers.get(member) ?? new Handover(member);
      this.#handovers.set(member, handover);
      return handover.advance(member.core.members.filter((id) => !isUp(id) || !staying.includes(id)));
    });
    return done.every(Boolean) && !this.#options.isForwardingWrites();
  }

  async #store(
    { intents }: Situation,
    { id, state }: Intent,
    { cancels = [], next, records = [] }: Advance,
  ): Promise<void> {
    const { logger, system } = this.#options;
    const changes = [
      intentsPut(withIntent(intents, id, next)),
      ...records.flatMap((record) => replacement(record, record)),
      ...cancels.flatMap((record) => cancellation(record, `${id} is unreachable, and is being removed`)),
    ];
    const { operations } = await submitTo(system, { operations: changes });
    if (operations[0]?.status === 'replaced')
      logger.info('member_changed', { member: id, state, stage: next?.stage ?? 'done' });
  }
}

function stateOf(member: OrderedGroupMember): GroupState {
  const { committedMembership: membership, engine, group, lastLeader: leader, writeQuorum } = member;
  const {
    committed: { index },
    latest,
  } = member.memberships;
  const isSettled = index === latest.index && membership.outgoing.length === 0;
  return { group, keyspace: parseGroupId(group).keyspace, engine, index, isSettled, membership, leader, writeQuorum };
}
