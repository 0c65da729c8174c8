/**
 * The route of this replica's requests to one group, for the life of the group. Requests go to the local member, and
 * are forwarded while there is none or it is under repair. A semisync member that does not lead keeps its local reads,
 * and only the requests that need the leader are forwarded.
 *
 * Whatever its cause, a switch holds new requests until those of the other path are done:
 *
 *   local ── the member has no unanswered request; writes that it has refused are forwarded first ──► forwarded
 *   local ◄── the forwarded requests are answered, and the member has what they have shown ────────── forwarded
 *
 * Invariants: writes keep their order, and a read shows no older state than the answers before its start (shown.ts).
 */
import type { GroupId, ReplicaId } from '../../../base/brand.js';
import type { KvorumError } from '../../../base/errors/error.js';
import type { Scheduler } from '../../../base/scheduler.js';
import type { KeyspaceConfig, Topology } from '../../../config/topology.js';
import { putOperation } from '../../../kv/batch-builder.js';
import type { CallWords, Command, KeyString, KvReader, PutValue, ValueRef } from '../../../kv/types.js';
import { isLeaderless, type AnyMember } from '../../groups/any-member.js';
import type { GroupKeyspace } from '../../groups/common/keyspace.js';
import { leaderWaitMsOf } from '../../groups/common/parked.js';
import { isStillAllowed } from '../../groups/common/session-waits.js';
import type { Drainer } from '../../groups/ordered/drainer.js';
import { UnderRepair } from '../../damage-errors.js';
import type { Consistency, Keyspace, ReadOptions, ReadWaiter, WriteOptions, WriteWaiter } from '../../router.js';
import type { RemotePartition } from '../forwarding/index.js';
import type { GroupKeyspaces } from '../group-keyspaces.js';
import { keptCommand } from '../kept-command.js';
import type { PartitionKeyspace } from '../partitioned/keyspace.js';
import type { ReplicaView } from '../replica-view.js';
import { localConsistency } from '../supply.js';
import type { Hold } from '../../held-requests.js';
import { after, shownByMember, shownByRead } from './shown.js';
import { resubmit, resubmitRequests } from './unwritten.js';

/** The refusals of a closed parent, and of a child that has yet to reach its other members. */
export const SPLIT_REFUSALS: ReadonlySet<KvorumError['code']> = new Set(['not_member', 'starting']);
/** The pause before a lagging member is compared with the floor again, in case a comparison fails without a wait. */
const COMPARE_AGAIN_MS = 2;
/** How long a peer may take to fetch the last writes of a leaderless member, before they count as lost. */
const LAST_WRITES_MS = 1000;
/** The consistencies of a Redis connection at which a member with a leader may lack acknowledged writes. */
const MAY_LAG: ReadonlySet<Consistency> = new Set(['stale', 'follower', 'leader']);

export interface GroupRouteOptions {
  readonly topology: Pick<Topology, 'timing'>;
  readonly replica: Pick<ReplicaView, 'heldRequests' | 'members' | 'repair' | 'self' | 'sleepGate'>;
  readonly groups: GroupKeyspaces;
  readonly scheduler: Pick<Scheduler, 'after'>;
  /** The holds of this replica's routes. */
  readonly switching: Set<Hold>;
  /** Called when the local member has begun or ceased to serve, and with it `feed` has changed. */
  onSwitched(): void;
}

interface Local {
  /** The group's id in this replica's storage. */
  readonly group: GroupId;
  readonly member: AnyMember;
  readonly drainer: Drainer | null;
  readonly keyspace: GroupKeyspace & Pick<Keyspace, 'call' | 'feed' | 'readRefusal'>;
}

export class GroupRoute implements PartitionKeyspace {
  readonly name: string;
  readonly scope: string;
  readonly engine: Keyspace['engine'];
  readonly can: Keyspace['can'];
  readonly limits: Keyspace['limits'];
  /** The group as reached through other replicas. */
  readonly remote: RemotePartition;
  defaultConsistency: Consistency;
  readonly #options: GroupRouteOptions;
  #config: KeyspaceConfig;
  /** True for a semisync partition. The follower of an unpartitioned keyspace redirects its clients instead. */
  readonly #forwardsToLeader: boolean;
  /** Null while this replica does not hold the group. */
  #local: Local | null = null;
  /** Equals `#local` while the member serves this replica's clients; otherwise null. */
  #serving: Local | null = null;
  /** Equals `#serving` while the member also takes their writes; otherwise null. */
  #writer: Local | null = null;
  /** The member that has ceased to serve, until its requests are answered. */
  #leaving: AnyMember | null = null;
  /** True from a partition's arrival until its member serves, unless that takes a repair. */
  #isArriving = false;
  /** True while requests are forwarded because the member has failed to reach the floor. */
  #isBehind = false;
  /** True while a switch waits for the writes of a member that goes on serving reads. */
  #isDraining = false;
  /** The requests that wait for the end of a switch; null if none is in progress. */
  #held: Hold | null = null;
  /** The requests that wait for a new or reopened group. All are later than those of `#held`. */
  #opening: { readonly hold: Hold; stop(): void } | null = null;

  /** `group` is as in `place`. */
  constructor(options: GroupRouteOptions, config: KeyspaceConfig, group: GroupId | null, remote: RemotePartition) {
    this.#options = options;
    this.#config = config;
    this.remote = remote;
    this.name = remote.name;
    this.scope = remote.scope;
    this.engine = remote.engine;
    this.can = remote.can;
    this.limits = remote.limits;
    this.defaultConsistency = remote.defaultConsistency;
    this.#forwardsToLeader = this.can.writeQuorum && (config.partitions > 1 || config.placement !== undefined);
    this.#local = this.#open(group);
    this.#writer = this.#serving = this.#usable;
  }

  #open(group: GroupId | null): Local | null {
    const member = group === null ? undefined : this.#options.replica.members.get(group);
    if (group === null || member === undefined) return null;
    const keyspace = this.#options.groups.create(this.#config, group, (command, waiter, token, options) => {
      if (!this.expectsHandover) return false;
      // A forwarded write could go round in a circle if it were passed on, so its sender routes it anew.
      if (options?.askedAt !== undefined) waiter.onError(token, new UnderRepair());
      else {
        this.#stopServing();
        this.#submit(command, waiter, token, options);
      }
      return true;
    });
    return { group, member, keyspace, drainer: isLeaderless(member) ? null : member.drainer };
  }

  /** The local member, unless it is under repair. */
  get #usable(): Local | null {
    const local = this.#local;
    return local !== null && this.#options.replica.repair.serves(local.group) ? local : null;
  }

  /** The keyspace of the local member, for the requests of peers; null while it cannot serve. */
  get own(): Keyspace | null {
    return this.#usable?.keyspace ?? null;
  }

  /** Whether the writes of peers must be refused, so that the local member can drain. */
  get refusesWrites(): boolean {
    return this.#isDraining || this.#local?.drainer?.isPaused === true;
  }

  get isRoutingWrites(): boolean {
    return this.remote.pendingWrites > 0 || (this.#held?.size ?? 0) > 0;
  }

  get isOpening(): boolean {
    return this.#opening !== null;
  }

  /**
   * Holds the requests for a new or reopened group until `isReady` holds. After a request timeout the group gets them
   * anyway, and gives its own reason for refusing them.
   */
  holdUntil(isReady: () => boolean): void {
    const { replica, scheduler, switching, topology } = this.#options;
    const { requestTimeoutMs } = topology.timing;
    this.#opening?.stop();
    const hold = this.#opening?.hold ?? replica.heldRequests.hold(requestTimeoutMs, `${this.name} to start`);
    const open = (): void => {
      stop();
      this.#opening = null;
      hold.release();
    };
    const stops = [
      scheduler.after(requestTimeoutMs, open),
      replica.heldRequests.when(() => this.#local?.member.closed === true || isReady(), open),
      () => void switching.delete(hold),
    ];
    const stop = (): void => stops.forEach((each) => each());
    switching.add(hold);
    this.#opening = { hold, stop };
  }

  /** Suspends `holdUntil` until it is called again, because no write may reach a group that a split is closing. */
  keepHolding(): void {
    this.#opening?.stop();
  }

  /** Follows a move. `group` is the id of the local member, or null if this replica does not hold the partition. */
  place(config: KeyspaceConfig, group: GroupId | null): void {
    this.#config = config;
    const local = this.#local;
    if (group === (local?.group ?? null)) return;
    if (local?.drainer) local.drainer.isUnrouted = true;
    this.#isArriving = true;
    this.#replace(this.#open(group));
  }

  /** Follows a repair, which replaces the member, or makes it begin or cease to serve. */
  follow(): void {
    const local = this.#local;
    const member = local && this.#options.replica.members.get(local.group);
    if (local === null || member === undefined) return; // The group has moved away, or was split or dropped.
    this.#replace(member === local.member ? local : this.#open(local.group));
  }

  #replace(local: Local | null): void {
    this.#local = local;
    if (this.#usable === null) this.#isArriving = false;
    if (this.#serving !== this.#usable) this.#stopServing();
    this.#switchIfDue();
  }

  #stopServing(): void {
    if (this.#serving === null) return;
    const { keyspace, member } = this.#serving;
    this.#serving = this.#writer = null;
    this.#leaving = member;
    if (this.#local !== null) this.remote.keys = keyspace.status().keys;
    this.remote.epoch = keyspace.epoch;
    member.writes.keepRefused();
    this.#switchIfDue();
    this.#options.onSwitched();
  }

  /** Begins the switch between the serving member and the other replicas, unless a switch is in progress. */
  #switchIfDue(): void {
    if (this.#held !== null) return;
    if (this.#leaving !== null) this.#switchToPeers(this.#leaving);
    else if (this.#serving === null && this.#usable !== null && !this.#isBehind) this.#switchToMember();
  }

  /** Holds new requests, and calls `then` once `isDone` holds. The switch lasts until `#endSwitch`. */
  #beginSwitch(isDone: () => boolean, then: () => void, awaitsLeader = false): void {
    const { replica, switching, topology } = this.#options;
    const leaderWaitMs = leaderWaitMsOf(topology.timing);
    this.#held = awaitsLeader
      ? replica.heldRequests.hold(Math.min(leaderWaitMs, topology.timing.requestTimeoutMs), 'a leader')
      : replica.heldRequests.hold(leaderWaitMs + 2 * topology.timing.requestTimeoutMs, 'a change of route');
    switching.add(this.#held);
    replica.heldRequests.when(isDone, then);
  }

  #endSwitch(): void {
    const held = this.#held;
    this.#held = null;
    if (held !== null) this.#options.switching.delete(held);
    if (this.#leaving !== null) this.#switchIfDue();
    held?.release();
    this.#switchIfDue();
  }

  #switchToPeers(member: AnyMember): void {
    const { reads, sessions, writes } = member;
    const forward = (): void => {
      this.#leaving = null;
      this.remote.writeAfterShown();
      const target = { can: this.can, submit: this.#forwardWrite.bind(this) };
      for (const batch of writes.takeRefused()) resubmit(batch, target);
      if (isLeaderless(member)) resubmitRequests(member.writes.takeQueued(), target);
      this.#endSwitch();
    };
    this.#beginSwitch(
      () => writes.pendingBatches === 0 && writes.pendingWrites === 0 && sessions.waiting === 0 && reads.pending === 0,
      () => {
        this.remote.succeed(shownByMember(member));
        if (this.can.order) return forward();
        // A leaderless member may have shown writes that no peer will ever get. Those must not block all later requests.
        const options = { seen: this.remote.shown, waitMs: LAST_WRITES_MS };
        const onError = (_token: number, error: KvorumError): void => {
          this.#onForwardError(error);
          forward();
        };
        this.remote.read('one', { onReadable: forward, onError }, 0, options);
      },
    );
  }

  #switchToMember(): void {
    const { remote } = this;
    const serve = (local: Local | null): void => {
      if (local !== null && local === this.#usable) {
        this.#writer = this.#serving = local;
        this.#isArriving = false;
        remote.outdate();
      }
      this.#endSwitch();
      this.#options.onSwitched();
    };
    if (!remote.isUsed) return serve(this.#usable);
    this.#beginSwitch(
      () => remote.pendingWrites + remote.pendingReads === 0,
      () => {
        const local = this.#usable;
        this.#compareWithFloor(local, (isBehind) => {
          if (!isBehind) return serve(local);
          this.#awaitCatchUp();
          this.#endSwitch();
        });
      },
    );
  }

  /** Reports whether the member, after a wait, still lacks writes that clients were shown and that a peer can serve. */
  #compareWithFloor(local: Local | null, report: (isBehind: boolean) => void): void {
    if (local === null) return report(false);
    const probe = (at: Keyspace, isBehind: boolean, onError: () => void): void =>
      at.read(localConsistency(this), { onReadable: () => report(isBehind), onError }, 0, { seen: this.remote.shown });
    probe(local.keyspace, false, () => probe(this.remote, true, () => report(false)));
  }

  /** Puts off the next switch, which would hold all requests again, until the member keeps up. */
  #awaitCatchUp(): void {
    this.#isBehind = true;
    this.#options.scheduler.after(COMPARE_AGAIN_MS, () =>
      this.#compareWithFloor(this.#usable, (isBehind) => {
        if (isBehind) return this.#awaitCatchUp();
        this.#isBehind = false;
        this.#switchIfDue();
      }),
    );
  }

  /** Where the leader of a semisync group is to be asked. */
  #leaderAt({ keyspace }: Local): 'member' | 'peer' | 'unknown' {
    if (!this.#forwardsToLeader) return 'member';
    const leader = keyspace.leader();
    if (leader === null) return keyspace.refusal() === null ? 'unknown' : 'member';
    return leader.isSelf ? 'member' : 'peer';
  }

  /** The keyspace of the local member, if it takes the next write. */
  #writing(): Local['keyspace'] | undefined {
    if (this.can.writeQuorum && this.#serving !== null && this.#held === null) this.#followLeader(this.#serving);
    return this.#writer?.keyspace;
  }

  /** Switches the writes of a semisync group after its leader has changed, or has paused for a promotion. */
  #followLeader(serving: Local): void {
    const { remote } = this;
    const { writes } = serving.member;
    const at = serving.drainer?.isPaused === true ? 'peer' : this.#leaderAt(serving);
    const end = (): void => {
      this.#isDraining = false;
      this.#endSwitch();
    };
    if (at === 'member') {
      if (remote.pendingWrites === 0) this.#writer = serving;
      else this.#beginSwitch(() => remote.pendingWrites === 0, end);
      return;
    }
    this.#isDraining = this.#writer !== null && writes.pendingBatches > 0;
    this.#writer = null;
    if (this.#isDraining) this.#beginSwitch(() => writes.pendingBatches === 0, end);
    else if (at === 'unknown') {
      const isOver = (): boolean => this.#serving !== serving || this.#held?.size === 0;
      this.#beginSwitch(() => isOver() || this.#leaderAt(serving) !== 'unknown', end, true);
    }
  }

  /** Whether a request must wait until the peers have decided on a sleep. A leader holds the writes of its group itself. */
  #awaitsTime(isRead: boolean): boolean {
    const needsTime = !this.can.order || (isRead && this.#serving?.member.waitsForTime === true);
    return this.#options.replica.sleepGate.holds(needsTime);
  }

  put(key: ValueRef, value: PutValue, waiter: WriteWaiter, token: number, options?: WriteOptions): void {
    if (this.#options.replica.sleepGate.holds(false))
      return this.submit({ operations: [putOperation(key, value)] }, waiter, token, options);
    const local = this.#opening === null ? this.#writing() : undefined;
    if (local !== undefined) local.put(key, value, waiter, token, options);
    else if (this.#opening === null && this.#held === null && !this.isUnderRepair)
      this.remote.put(key, value, waiter, token, options);
    else this.submit({ operations: [putOperation(key, value)] }, waiter, token, options);
  }

  call(name: string, words: CallWords, waiter: WriteWaiter, token: number): boolean {
    if (this.#awaitsTime(false)) return false;
    return this.#opening === null && this.#writing()?.call?.(name, words, waiter, token) === true;
  }

  submit(command: Command, waiter: WriteWaiter, token: number, options?: WriteOptions): void {
    if (this.#awaitsTime(false)) {
      const kept = keptCommand(command, options?.onProgress);
      this.#options.replica.sleepGate.add(() => {
        if (isStillAllowed(options, waiter, token)) this.submit(kept, waiter, token, options);
      });
    } else if (this.#opening === null) this.#submit(command, waiter, token, options);
    else this.#holdWrite(this.#opening.hold, keptCommand(command, options?.onProgress), waiter, token, options);
  }

  #submit(command: Command, waiter: WriteWaiter, token: number, options?: WriteOptions): void {
    const local = this.#writing();
    if (local !== undefined) local.submit(command, waiter, token, options);
    else if (this.#held === null) this.#forwardWrite(command, waiter, token, options);
    else this.#holdWrite(this.#held, keptCommand(command, options?.onProgress), waiter, token, options);
  }

  #holdWrite(held: Hold, kept: Command, waiter: WriteWaiter, token: number, options?: WriteOptions): void {
    const run = (): void => {
      if (isStillAllowed(options, waiter, token)) this.#submit(kept, waiter, token, options);
    };
    held.add(run, (error) => waiter.onError(token, error));
  }

  #forwardWrite(command: Command, waiter: WriteWaiter, token: number, options?: WriteOptions): void {
    if (!this.isUnderRepair) return this.remote.submit(command, waiter, token, options);
    const observing: WriteWaiter = {
      author: waiter.author,
      isWithdrawn: waiter.isWithdrawn,
      onPut: (...answer) => waiter.onPut(...answer),
      onResult: (...answer) => waiter.onResult(...answer),
      onError: (_token, error) => waiter.onError(token, this.#onForwardError(error)),
    };
    this.remote.submit(command, observing, token, this.can.order ? options : after(this.remote.shown, options));
  }

  read(consistency: Consistency, waiter: ReadWaiter, token: number, options?: ReadOptions): void {
    const serving = this.#serving;
    if (this.#awaitsTime(true))
      this.#options.replica.sleepGate.add(() => this.read(consistency, waiter, token, options));
    else if (this.#opening !== null) this.#readWhileOpening(consistency, waiter, token, options);
    else if (serving !== null && !this.#forwardsToLeader && options?.avoidsDamage !== true)
      serving.keyspace.read(consistency, waiter, token, options);
    else this.#routeRead(consistency, waiter, token, options);
  }

  /** Holds a read only if the group refuses it: a stale read needs no leader. */
  #readWhileOpening(consistency: Consistency, given: ReadWaiter, token: number, options?: ReadOptions): void {
    const again = (): void => this.read(consistency, given, token, options);
    const onError = (_token: number, error: KvorumError): void => {
      if (!SPLIT_REFUSALS.has(error.code)) given.onError(token, error);
      else if (this.#opening === null) again();
      else this.#opening.hold.add(again, (late) => given.onError(token, late));
    };
    this.#routeRead(consistency, { onReadable: (...answer) => given.onReadable(...answer), onError }, token, options);
  }

  #routeRead(consistency: Consistency, given: ReadWaiter, token: number, options?: ReadOptions): void {
    const serving = this.#serving;
    const again = (): void => this.read(consistency, given, token, options);
    if (serving === null && this.#held !== null) return this.#held.add(again, (error) => given.onError(token, error));
    const needsLeader = consistency === 'leader' || consistency === 'strong';
    if (serving === null) return this.#forwardRead(consistency, given, token, options);
    if (needsLeader && this.#leaderAt(serving) === 'peer') {
      // A leader may apply later than this member, which would not invalidate the replaced value a second time.
      const floored = this.remote.isObserved ? after(shownByMember(serving.member), options) : options;
      return this.#forwardRead(consistency, given, token, floored);
    }
    const waiter: ReadWaiter = {
      onReadable: (...answer) => given.onReadable(...answer),
      onError: (_token, error) =>
        error.code === 'not_leader' && this.#leaderAt(serving) === 'peer' ? again() : given.onError(token, error),
    };
    const isDamaged = options?.avoidsDamage === true && this.#options.replica.repair.isDamaged(serving.group);
    if (isDamaged && this.holders.length > 0) this.#readAround(serving, consistency, waiter, token, options);
    else serving.keyspace.read(consistency, waiter, token, options);
  }

  /**
   * Forwards a read, with the floor if its consistency allows a lagging holder to answer. In a placed leaderless
   * keyspace each connection brings its own floor, so that a lost holder affects only the clients that depend on it.
   */
  #forwardRead(consistency: Consistency, waiter: ReadWaiter, token: number, options?: ReadOptions): void {
    const needsFloor = options?.isMonotonic === true && MAY_LAG.has(consistency);
    if (!needsFloor && !this.isUnderRepair) return this.remote.read(consistency, waiter, token, options);
    const observing: ReadWaiter = {
      onReadable: (...answer) => waiter.onReadable(...answer),
      onError: (_token, error) => {
        const refusal = this.#onForwardError(error);
        // A forced promotion or a recovery has discarded the floor, and no later state will reach it.
        if (needsFloor && error.code === 'causal_history_lost') this.remote.read(consistency, waiter, token, options);
        else waiter.onError(token, refusal);
      },
    };
    const floor = consistency === 'follower' && !this.isUnderRepair ? this.remote.shownByFollowers : this.remote.shown;
    this.remote.read(consistency, observing, token, after(floor, options));
  }

  /** Drops a floor that no holder reaches, and returns the error for the client. */
  #onForwardError(error: KvorumError): KvorumError {
    const { code } = error;
    if (code === 'dependencies_not_satisfied' || code === 'causal_history_lost') this.remote.forgetShown();
    if (code !== 'not_member' || this.#local === null) return error;
    return this.#options.replica.repair.damageOfLastCopy(this.#local.group) ?? error;
  }

  /**
   * Reads at a peer, while the damaged member goes on serving. With a leader, the member itself establishes the
   * consistency, so that any peer can answer which is as far as it is.
   */
  #readAround(local: Local, consistency: Consistency, waiter: ReadWaiter, token: number, options?: ReadOptions): void {
    const { keyspace, member } = local;
    const onError = (_token: number, error: KvorumError): void => waiter.onError(token, error);
    // Later reads are local again and must not go back, so the answer waits for the member, at most for session.waitMs.
    const onReadable: ReadWaiter['onReadable'] = (_token, reader, reply) => {
      const answer = (): void => waiter.onReadable(token, reader, reply);
      const seen = shownByRead(this, reader, options);
      keyspace.read(localConsistency(this), { onReadable: answer, onError: answer }, 0, { seen });
    };
    const forward = (level: Consistency): void =>
      this.remote.read(level, { onReadable, onError }, token, after(shownByMember(member), options));
    if (!this.can.order) return forward(consistency);
    keyspace.read(consistency, { onReadable: () => forward(localConsistency(this)), onError }, token, options);
  }

  /** Refuses at a damaged member: a read that stands between writes cannot be repeated at a peer. */
  readInOrder(consistency: Consistency, waiter: ReadWaiter, token: number, _keys?: readonly KeyString[]): boolean {
    if (this.#opening !== null || this.#awaitsTime(false)) return false;
    const local = this.#writing();
    if (this.#writer === null || this.#options.replica.repair.isDamaged(this.#writer.group)) return false;
    return local?.readInOrder(consistency, waiter, token) === true;
  }

  get isRemote(): true | undefined {
    return this.#serving === null ? true : undefined;
  }

  get isUnderRepair(): boolean {
    return this.#serving === null && this.#local !== null && !this.#isArriving;
  }

  get readRefusal(): Keyspace['readRefusal'] {
    return this.#serving?.keyspace.readRefusal;
  }

  get expectsHandover(): boolean {
    return this.#local !== null && this.#options.replica.repair.expectsHandover(this.#local.group);
  }

  /** The other replicas that hold the group. */
  get holders(): readonly ReplicaId[] {
    return this.remote.holders.filter((id) => id !== this.#options.replica.self);
  }

  get reader(): KvReader | null {
    return this.#serving === null || this.#serving.member.closed ? null : this.#serving.keyspace.reader;
  }

  get feed(): Keyspace['feed'] {
    return this.#serving?.keyspace.feed;
  }

  /** Within a waiter's callback, the epoch of the replica that has answered. */
  get epoch(): Keyspace['epoch'] {
    if (this.remote.isAnswering) return this.remote.epoch;
    return this.#leaving?.engine === 'semisync'
      ? this.#leaving.appliedTerm
      : (this.#serving?.keyspace ?? this.remote).epoch;
  }

  get leaderless(): Keyspace['leaderless'] {
    return (this.#local?.keyspace ?? this.remote).leaderless;
  }

  /** The local member, also while it is under repair. */
  get admin(): GroupKeyspace | null {
    return this.#local?.keyspace ?? null;
  }

  leader(): ReturnType<Keyspace['leader']> {
    if (this.#serving !== null) return this.#serving.keyspace.leader();
    const local = this.#local;
    const known =
      local === null || this.#options.replica.repair.isStopped(local.group) ? null : local.keyspace.leader();
    const leader = known ?? this.remote.leader();
    return leader?.id === this.#options.replica.self ? known : leader;
  }
}
