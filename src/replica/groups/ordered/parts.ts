import { indexAfter, sharedGroupId, type LogIndex, type ReplicaId, type Term } from '../../../base/brand.js';
import type { KvorumError } from '../../../base/errors/error.js';
import { DEFAULT_POLICY, limitsOf } from '../../../commands/budget.js';
import type { Entry } from '../../../engines/entry.js';
import type { MembershipPair } from '../../../engines/raft/membership.js';
import { BatchBuilder } from '../../../kv/batch-builder.js';
import { BatchCompressor } from '../../../kv/compressed-batch.js';
import type { Holder, PartitionAccount } from '../../accounts/account.js';
import { GroupDisks } from '../../disks/group-disks.js';
import type { ReadWaiter } from '../../router.js';
import { ownTime } from '../common/agreed-time.js';
import type { BatchPacer } from '../common/batch-pacer.js';
import type { MemberOptions } from '../common/options.js';
import { PARKED_MS_MAX } from '../common/parked.js';
import type { MemberStats } from '../common/stats.js';
import { Executor } from '../execution/executor.js';
import type { Rejoin } from '../groups.js';
import { AppliedState } from './applied-state.js';
import { CatchUp } from './catch-up.js';
import { AppliedChanges } from './changes.js';
import { Drainer } from './drainer.js';
import type { OrderedEffects, OrderedEngine, OrderedEvent } from './engine.js';
import { Evictor } from './evictor.js';
import { FloorGate } from './floor-gate.js';
import { atKnownLevel, GroupLevel } from './group-level.js';
import type { HaltableMember } from './ordered-writes.js';
import { LogCheck, type LogCheckOptions } from './log-check.js';
import { LogReader } from './log-reader.js';
import { Replays } from './replays.js';
import { RevisionWaits } from './revision-waits.js';
import { TimeEntries } from './time-entries.js';
import { Transfers, type TransfersOptions } from './transfers.js';
import { WriteLevels, type LogHolders } from './write-levels.js';
import { RisingClock } from '../../../base/rising-clock.js';
import { EntryPublisher } from '../execution/publisher.js';

/** The proposal id of entries that no client waits for. Client batches are numbered from 1. */
const OWN_PROPOSAL = 0;

export interface OrderedMemberOptions extends MemberOptions {
  /** The pacer of the replica's partitions; absent for an unpartitioned keyspace. */
  readonly pacer?: BatchPacer | undefined;
  /** See ExecutorOptions.expectsHandover. */
  readonly expectsHandover?: (damage: KvorumError) => boolean;
  /** See LogCheckOptions.compares; false if absent. */
  readonly comparesLogs?: boolean;
  /** Registers the member with the account of its keyspace; absent for the system group. */
  readonly openAccount?: ((holder: Holder) => PartitionAccount) | undefined;
  /** See FloorGateOptions.required; 0 if absent. */
  readonly requiredRevision?: (() => number | null) | undefined;
  /** Set for a member that is being rebuilt. */
  readonly rejoin?: Rejoin | undefined;
  /** Reports each applied entry to tests and to the simulator's checkers. */
  onApplied?(entry: Entry): void;
}

/** The public side of an OrderedMember that its parts use. */
interface Owner {
  readonly stats: MemberStats;
  readonly closed: boolean;
  readonly withholdsState: boolean;
  readonly memberships: MembershipPair;
  readonly writes: { readonly pendingBatches: number; readonly answeredIndex: LogIndex | null };
  readonly reads: { strong(waiter: ReadWaiter, token: number): void };
  step(event: OrderedEvent): void;
}

/** The protected side of an OrderedMember that its parts use. */
export interface MemberHooks {
  readonly core: () => OrderedEngine<never, OrderedEffects> | null;
  readonly holders: () => LogHolders | null;
  readonly committedAt: () => number;
  readonly peers: () => readonly ReplicaId[];
  readonly ledEpoch: () => Term | null;
  readonly logsChangeSets: () => boolean;
  /** True while the member seals its batches, after which it runs the execution queue. */
  readonly isSealing: () => boolean;
  /** True while a snapshot replaces the state or the log. */
  readonly isInstalling: () => boolean;
  readonly logCheck: Pick<LogCheckOptions, 'deliver' | 'forcedTerm' | 'onReplaced'>;
  readonly snapshots: Pick<
    TransfersOptions,
    'term' | 'inForceAt' | 'readyToInstall' | 'onCheckpointed' | 'onInstalled'
  >;
}

/**
 * Builds the parts of a leader-based member and connects them to each other. The member is still under construction, so
 * no part may call a hook from its own constructor.
 */
export class MemberParts<Extra extends object> {
  readonly applied: AppliedState;
  readonly catchUp = new CatchUp();
  readonly groupLevel: GroupLevel;
  readonly floor: FloorGate;
  readonly feed: AppliedChanges;
  readonly time: TimeEntries;
  readonly compressor: BatchCompressor;
  readonly disks: GroupDisks | null;
  readonly executor: Executor;
  readonly publisher: EntryPublisher | null;
  readonly account: PartitionAccount | null;
  readonly evictor: Evictor | null;
  readonly haltable: HaltableMember;
  readonly replays: Replays;
  readonly drainer: Drainer;
  readonly logCheck: LogCheck;
  readonly logReader: LogReader;
  readonly sessions: RevisionWaits;
  readonly levels: WriteLevels;
  readonly transfers: Transfers<Extra>;
  readonly #member: Owner;
  readonly #hooks: MemberHooks;

  constructor(options: OrderedMemberOptions, member: Owner, hooks: MemberHooks) {
    this.#member = member;
    this.#hooks = hooks;
    this.applied = atKnownLevel(options.group, () => new AppliedState(options.store, 0 as Term, options.cacheBudget));
    this.groupLevel = this.#createLevel(options);
    this.floor = this.#createFloor(options);
    this.feed = new AppliedChanges(this.applied, options);
    this.time = this.#createTime(options);
    this.compressor = new BatchCompressor(member.stats, options.compresses === true);
    this.disks = this.#createDisks(options);
    this.executor = this.#createExecutor(options);
    this.publisher = this.#createPublisher(options);
    this.account = this.#openAccount(options);
    this.evictor = this.account && this.#createEvictor(options, this.account);
    this.haltable = {
      state: this.applied,
      halts: (error) => options.halts?.(error) === true,
      peers: hooks.peers,
      send: (request) => options.send(request),
    };
    this.replays = new Replays({ member: options, log: () => (member.withholdsState ? null : hooks.core()) });
    this.drainer = this.#createDrainer(options);
    this.logCheck = this.#createLogCheck(options);
    this.logReader = new LogReader({
      member: options,
      state: this.applied,
      groupMs: () => this.time.nowMs(),
      log: () => (member.closed || member.withholdsState || hooks.isInstalling() ? null : hooks.core()),
      openCheckpoint: () => this.transfers.copy(options.store, 'runs'),
    });
    this.sessions = new RevisionWaits(options.clock, options.sessionWaitMs);
    this.levels = new WriteLevels({
      clock: options.clock,
      requestTimeoutMs: options.requestTimeoutMs,
      holders: hooks.holders,
      leader: () => hooks.core()?.leader ?? null,
      committedAt: hooks.committedAt,
      applying: () => member.writes.answeredIndex ?? indexAfter(this.applied.index),
    });
    this.transfers = new Transfers<Extra>({
      ...hooks.snapshots,
      member: options,
      stats: member.stats,
      state: this.applied,
      step: (event) => member.step(event),
      termOf: (index) => hooks.core()?.termOf(index) ?? null,
      baseIndex: () => (hooks.core()?.firstIndex ?? 1) - 1,
      isAwaited: (index) => this.#isAwaited(index),
      readerIndex: () => this.logReader.heldIndex,
    });
  }

  readonly #propose = (payload: Uint8Array): void => this.#member.step({ type: 'propose', id: OWN_PROPOSAL, payload });

  /** Calls back after a linearizable read at the leader, unless that fails. */
  readonly #confirm = (onReadable: () => void): void =>
    this.#member.reads.strong({ passesRewind: true, onReadable, onError: () => undefined }, 0);

  #isAwaited(index: LogIndex): boolean {
    const holders = this.#hooks.holders();
    const having = holders?.at(index) ?? [];
    return holders?.alive.some((id) => !having.includes(id) && this.disks?.rooms.isLagging(id) !== true) === true;
  }

  #createDisks({ disks }: OrderedMemberOptions): GroupDisks | null {
    if (disks === undefined) return null;
    return new GroupDisks(disks, () => ({
      leader: this.#hooks.core()?.leader ?? null,
      voters: this.#member.memberships.latest.membership.voters,
      count: this.#hooks.committedAt(),
    }));
  }

  #createExecutor(options: OrderedMemberOptions): Executor {
    const clock = new RisingClock(options.clock);
    this.applied.scriptClock = clock;
    return new Executor({
      context: { clock, replica: options.scriptReplica },
      logsMessages: options.backlog !== undefined,
      self: options.self,
      clock: options.clock,
      requestTimeoutMs: options.requestTimeoutMs,
      applied: this.applied,
      time: this.time,
      compressor: this.compressor,
      log: () => (this.#member.closed ? null : this.#hooks.core()),
      append: this.#propose,
      isStalled: () =>
        this.transfers.isStalled || this.disks?.isCongested === true || this.evictor?.holdsWrites === true,
      awaitsFloor: () => this.floor.holds(),
      account: () => this.account?.keyspace,
      disks: this.disks,
      expectsHandover: options.expectsHandover,
      isOutvoted: () => this.#member.withholdsState,
      logsChangeSets: this.#hooks.logsChangeSets,
      libraries: options.libraries,
      limits: () =>
        limitsOf({
          timeMs: options.commandTimeMs ?? DEFAULT_POLICY.timeMs,
          heapBytes: options.smallestHeapBytes?.() ?? DEFAULT_POLICY.heapBytes,
          clock: options.clock,
        }),
      keepAlive: () => options.keepAlive?.(),
      share: options.share,
      isRunDue: this.#hooks.isSealing,
      wake: () => options.wake(),
    });
  }

  #createPublisher({ agreedTime, backlog, clock, group }: OrderedMemberOptions): EntryPublisher | null {
    if (backlog === undefined) return null;
    return new EntryPublisher({
      group: sharedGroupId(group),
      backlog,
      time: this.time,
      agreed: agreedTime ?? ownTime(clock),
      feed: this.feed,
      isCaughtUp: () => this.catchUp.caughtUp,
      hasCaughtUp: () => this.catchUp.hasCaughtUp,
      leads: () => this.#hooks.core()?.role === 'leader',
      executedTerm: () => this.executor.executedTerm,
      term: () => this.#hooks.core()?.term ?? this.applied.term,
    });
  }

  #openAccount(options: OrderedMemberOptions): PartitionAccount | null {
    const holder: Holder = {
      leads: () => this.#leadsAppliedLog(),
      wake: () => options.wake(),
      confirm: this.#confirm,
    };
    return options.openAccount?.(holder) ?? null;
  }

  #createEvictor(options: OrderedMemberOptions, account: PartitionAccount): Evictor {
    return new Evictor({
      account,
      self: options.self,
      state: this.applied,
      isCurrent: () => this.catchUp.hasCaughtUp && !(this.catchUp.isOutdated && account.keyspace.evicts),
      ledLog: () => (this.#leadsAppliedLog() ? this.#hooks.core() : null),
      mayAppend: () => !this.executor.holdsEffects && !this.transfers.isStalled,
      append: (batch) => this.time.stamp(batch, this.#propose),
      peers: this.#hooks.peers,
      send: (message) => options.send(message),
      wake: () => options.wake(),
    });
  }

  #createLevel({ clusterLevel }: OrderedMemberOptions): GroupLevel {
    return new GroupLevel({
      cluster: clusterLevel,
      reader: () => this.applied.reader,
      leads: () => this.#leadsAppliedLog(),
      append: (payload) => {
        const before = this.#hooks.core()?.lastIndex;
        this.#propose(payload);
        return this.#hooks.core()?.lastIndex !== before;
      },
    });
  }

  #createFloor({ agreedTime, clock, requiredRevision = () => 0 }: OrderedMemberOptions): FloorGate {
    return new FloorGate({
      state: this.applied,
      required: requiredRevision,
      isForcing: () =>
        this.applied.term !== this.#hooks.core()?.term && this.#hooks.logCheck.forcedTerm() > this.applied.term,
      nowMs: () => (agreedTime ?? ownTime(clock)).nowMs(),
      ledIndex: () => (this.#leadsAppliedLog() ? (this.#hooks.core()?.lastIndex ?? null) : null),
      raise: (minRevision) => {
        const builder = new BatchBuilder(true);
        builder.addCommand({ operations: [], minRevision });
        const batch = builder.take(this.time.isWanted);
        if (this.time.canStamp(batch)) this.time.stamp(batch, this.#propose);
      },
    });
  }

  /** True for a leader that has applied all entries of its predecessors. */
  #leadsAppliedLog(): boolean {
    const core = this.#hooks.core();
    return core?.role === 'leader' && this.applied.term === core.termOf(core.lastIndex);
  }

  #createTime(options: OrderedMemberOptions): TimeEntries {
    const { agreedTime, backlog, clock, self } = options;
    const group = sharedGroupId(options.group);
    const time = new TimeEntries({
      hasListeners: () => backlog?.events.wants(group) === true,
      self,
      clock,
      agreed: agreedTime ?? ownTime(clock),
      state: this.applied,
      isArchived: options.isArchived,
      leads: () => this.#hooks.core()?.role === 'leader',
      append: (payload) => {
        if (!this.executor.holdsEffects) this.#propose(payload);
      },
      hasAppliedLog: () => this.#leadsAppliedLog(),
      isStalled: () => this.transfers.isStalled,
      refusesRenewals: () =>
        (this.#hooks.core()?.shortage?.() ?? null) !== null || this.disks?.fits('deleteBytes', 0) === false,
      tickGapMs: options.leaderWaitMs ?? PARKED_MS_MAX,
      lastIndex: () => this.#hooks.core()?.lastIndex ?? 0,
      peers: () => this.#member.memberships.latest.membership.voters,
      send: (message) => options.send(message),
    });
    this.applied.clock = () => time.nowMs();
    return time;
  }

  #createLogCheck(options: OrderedMemberOptions): LogCheck {
    return new LogCheck({
      group: options.group,
      self: options.self,
      logger: options.logger,
      log: () => (this.#member.closed ? null : this.#hooks.core()),
      compares: options.comparesLogs === true,
      isUp: (peer) => options.isUp(peer),
      send: (message) => options.send(message),
      confirm: this.#confirm,
      onFailed: (error) => options.onFailed(error),
      ...this.#hooks.logCheck,
    });
  }

  #createDrainer(options: OrderedMemberOptions): Drainer {
    return new Drainer({
      self: options.self,
      clock: options.clock,
      leaderWaitMs: options.leaderWaitMs ?? PARKED_MS_MAX,
      isUp: (peer) => options.isUp(peer),
      send: (message) => options.send(message),
      ledEpoch: this.#hooks.ledEpoch,
      isIdle: () => this.#member.writes.pendingBatches === 0,
      wake: () => options.wake(),
    });
  }
}
