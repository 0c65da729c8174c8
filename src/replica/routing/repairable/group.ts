/**
 * The path of a request to a group that this replica holds. The local member serves it, except during a repair, when it
 * is forwarded. Each switch holds new requests until those of the other path are done:
 *
 *   local ── the member has no unanswered write; those that it has refused are forwarded first ──► forwarded
 *   local ◄── the forwarded requests are answered, and the member has what they have shown ─────── forwarded
 *
 * Invariants: writes keep their order, and no read shows an older state than an earlier answer (shown.ts).
 */
import type { GroupId, ReplicaId } from '../../../base/brand.js';
import { KvorumError } from '../../../base/errors/error.js';
import { LIMITS } from '../../../base/limits.js';
import type { Scheduler } from '../../../base/scheduler.js';
import type { KeyspaceConfig } from '../../../config/topology.js';
import { putOperation } from '../../../kv/batch-builder.js';
import type { CallWords, Command, KeyString, KvReader, PutValue, ValueRef } from '../../../kv/types.js';
import { isLeaderless, type AnyMember } from '../../groups/any-member.js';
import type { GroupKeyspace } from '../../groups/common/keyspace.js';
import { isStillAllowed } from '../../groups/common/session-waits.js';
import { UnderRepair } from '../../damage-errors.js';
import type { Consistency, Keyspace, ReadOptions, ReadWaiter, Seen, WriteOptions, WriteWaiter } from '../../router.js';
import type { RemotePartition } from '../forwarding/index.js';
import type { GroupKeyspaces } from '../group-keyspaces.js';
import { keptCommand } from '../kept-command.js';
import type { PartitionKeyspace } from '../partitioned/keyspace.js';
import { mergeSeen } from '../position/position.js';
import type { ReplicaView } from '../replica-view.js';
import { localConsistency } from '../supply.js';
import { after, shownByMember, shownByRead, shownByWrite } from './shown.js';
import { resubmit, resubmitRequests } from './unwritten.js';

/** The interval for polling whether the requests of the previous path are done. */
const DONE_POLL_MS = 2;
/** How long a peer may take to fetch the last writes of a leaderless member, before they count as lost. */
const LAST_WRITES_MS = 1000;

export interface RepairableGroupOptions {
  readonly replica: Pick<ReplicaView, 'members' | 'repair' | 'self'>;
  readonly groups: GroupKeyspaces;
  readonly scheduler: Pick<Scheduler, 'every'>;
  /** Called when the local member has begun or ceased to serve, and with it `feed` has changed. */
  onSwitched(): void;
}

export class RepairableGroup implements PartitionKeyspace {
  readonly name: string;
  readonly scope: string;
  readonly engine: Keyspace['engine'];
  readonly can: Keyspace['can'];
  readonly limits: Keyspace['limits'];
  /** The group's id in this replica's storage. */
  readonly group: GroupId;
  defaultConsistency: Consistency;
  readonly #options: RepairableGroupOptions;
  readonly #config: KeyspaceConfig;
  readonly #remote: RemotePartition;
  #member: AnyMember | undefined;
  #local: GroupKeyspace & Pick<Keyspace, 'call'>;
  /** Whether requests go straight to the local member: they are neither forwarded nor held. */
  #isDirect: boolean;
  /** Whether requests are forwarded, or were before the switch in progress. */
  #isForwarding: boolean;
  /** The requests that wait for the end of a switch; null if none is in progress. */
  #held: (() => void)[] | null = null;
  /** The number of unanswered forwarded requests, without the reads that their receivers hold. */
  #forwarded = 0;
  #shown: Seen = {};

  constructor(options: RepairableGroupOptions, config: KeyspaceConfig, group: GroupId, remote: RemotePartition) {
    this.#options = options;
    this.#config = config;
    this.#remote = remote;
    this.group = group;
    this.#member = options.replica.members.get(group);
    const local = (this.#local = this.#createLocal());
    this.name = local.name;
    this.scope = local.scope;
    this.engine = local.engine;
    this.can = local.can;
    this.limits = local.limits;
    this.defaultConsistency = local.defaultConsistency;
    this.#isDirect = this.#serves;
    this.#isForwarding = !this.#isDirect;
  }

  #createLocal(): GroupKeyspace {
    return this.#options.groups.create(this.#config, this.group, (command, waiter, token, options) => {
      if (!this.expectsHandover) return false;
      // A forwarded write could go round in a circle if it were passed on, so its sender routes it anew.
      if (options?.askedAt !== undefined) waiter.onError(token, new UnderRepair());
      else {
        if (this.#isDirect) this.#leave();
        this.submit(command, waiter, token, options);
      }
      return true;
    });
  }

  get #serves(): boolean {
    return this.#options.replica.repair.serves(this.group);
  }

  /** The keyspace of the local member, for the requests of peers; null while it does not serve. */
  get own(): Keyspace | null {
    return this.#serves ? this.#local : null;
  }

  /** Updates the path after the member was replaced, or has begun or ceased to serve. */
  follow(): void {
    const member = this.#options.replica.members.get(this.group);
    if (member === undefined) return; // The keyspace table drops this object.
    const isReplaced = member !== this.#member;
    if (this.#isDirect && (isReplaced || !this.#serves)) this.#leave();
    if (isReplaced) {
      this.#member = member;
      this.#local = this.#createLocal();
    }
    if (this.#held === null && this.#isForwarding && this.#serves) this.#return();
  }

  #leave(): void {
    const member = this.#member;
    if (member === undefined) return;
    const { sessions, writes } = member;
    this.#isDirect = false;
    this.#held = [];
    this.#remote.keys = this.#local.status().keys;
    this.#remote.epoch = this.#local.epoch;
    writes.keepRefused();
    this.#when(
      () => writes.pendingWrites === 0 && sessions.waiting === 0,
      () => {
        this.#shown = shownByMember(member);
        this.#whenPeerHasShown(() => {
          this.#isForwarding = true;
          const target = { can: this.can, submit: this.#forwardWrite.bind(this) };
          for (const batch of writes.takeRefused()) resubmit(batch, target);
          if (isLeaderless(member)) resubmitRequests(member.writes.takeQueued(), target);
          this.#runHeld();
          this.follow();
        });
      },
    );
    this.#options.onSwitched();
  }

  /** A leaderless member may have shown writes that no peer will ever get. Those must not block all later requests. */
  #whenPeerHasShown(then: () => void): void {
    if (this.can.order) return then();
    const onError = (_token: number, error: KvorumError): void => {
      this.#onForwardError(error);
      then();
    };
    this.#remote.read('one', { onReadable: then, onError }, 0, { seen: this.#shown, waitMs: LAST_WRITES_MS });
  }

  #return(): void {
    this.#held = [];
    this.#when(
      () => this.#forwarded === 0 && !this.#remote.holdsWrites,
      () => {
        const onError = (): void => this.#returnUnlessPeerHasShown();
        const waiter = { onReadable: () => this.#serveLocally(), onError };
        this.#local.read(this.#localConsistency, waiter, 0, { seen: this.#shown });
      },
    );
  }

  /** Goes on forwarding while the local member lacks writes that clients were shown, and a peer can still serve them. */
  #returnUnlessPeerHasShown(): void {
    const onReadable = (): void => {
      this.#runHeld();
      this.follow();
    };
    const waiter = { onReadable, onError: () => this.#serveLocally() };
    this.#remote.read(this.#localConsistency, waiter, 0, { seen: this.#shown });
  }

  #serveLocally(): void {
    // A semisync follower would refuse what is held. Later writes stay behind it (PartitionKeyspace.holdsWrites).
    if (this.can.writeQuorum && this.#local.leader()?.isSelf !== true) this.#runHeld();
    this.#isDirect = this.#serves;
    this.#isForwarding = !this.#isDirect;
    this.#runHeld();
    this.#options.onSwitched();
    this.follow();
  }

  get #localConsistency(): Consistency {
    return this.can.order ? localConsistency(this) : 'one';
  }

  #when(isDone: () => boolean, then: () => void): void {
    const stop = this.#options.scheduler.every(DONE_POLL_MS, () => {
      if (!isDone()) return;
      stop();
      then();
    });
  }

  /** Calls `then` once the local member has applied `seen`, or at the latest after session.waitMs. */
  #whenLocalHas(seen: Seen, then: () => void): void {
    this.#local.read(this.#localConsistency, { onReadable: then, onError: then }, 0, { seen });
  }

  #runHeld(): void {
    const held = this.#held ?? [];
    this.#held = null;
    for (const run of held) run();
  }

  #hold(held: (() => void)[], waiter: ReadWaiter | WriteWaiter, token: number, run: () => void): void {
    if (held.length < LIMITS.pendingReads) held.push(run);
    else waiter.onError(token, new KvorumError('busy', 'Too many requests wait for the repair'));
  }

  put(key: ValueRef, value: PutValue, waiter: WriteWaiter, token: number, options?: WriteOptions): void {
    if (this.#isDirect) this.#local.put(key, value, waiter, token, options);
    else this.submit({ operations: [putOperation(key, value)] }, waiter, token, options);
  }

  call(name: string, words: CallWords, waiter: WriteWaiter, token: number): boolean {
    return this.#isDirect && this.#local.call?.(name, words, waiter, token) === true;
  }

  submit(command: Command, waiter: WriteWaiter, token: number, options?: WriteOptions): void {
    if (this.#isDirect) this.#local.submit(command, waiter, token, options);
    else if (this.#held === null) this.#forwardWrite(command, waiter, token, options);
    else this.#holdWrite(this.#held, keptCommand(command, options?.onProgress), waiter, token, options);
  }

  #holdWrite(held: (() => void)[], kept: Command, waiter: WriteWaiter, token: number, options?: WriteOptions): void {
    this.#hold(held, waiter, token, () => {
      if (isStillAllowed(options, waiter, token)) this.submit(kept, waiter, token, options);
    });
  }

  #forwardWrite(command: Command, waiter: WriteWaiter, token: number, options?: WriteOptions): void {
    this.#forwarded++;
    const observing: WriteWaiter = {
      onPut: (_token, created, revision, dot) => {
        this.#onAnswered(1, shownByWrite(this, revision, dot));
        waiter.onPut(token, created, revision, dot);
      },
      onResult: (_token, result) => {
        this.#onAnswered(1, shownByWrite(this, result.revision, result.dot));
        waiter.onResult(token, result);
      },
      onError: (_token, error) => {
        this.#forwarded--;
        waiter.onError(token, this.#onForwardError(error));
      },
    };
    this.#remote.submit(command, observing, token, this.can.order ? options : after(this.#shown, options));
  }

  read(consistency: Consistency, waiter: ReadWaiter, token: number, options?: ReadOptions): void {
    if (this.#isDirect && options?.avoidsDamage !== true) this.#local.read(consistency, waiter, token, options);
    else this.#readIndirectly(consistency, waiter, token, options);
  }

  #readIndirectly(consistency: Consistency, waiter: ReadWaiter, token: number, options?: ReadOptions): void {
    const held = this.#held;
    if (held !== null) this.#hold(held, waiter, token, () => this.read(consistency, waiter, token, options));
    else if (this.#isForwarding) this.#forwardRead(consistency, waiter, token, options);
    else if (!this.#options.replica.repair.isDamaged(this.group) || this.holders.length === 0)
      this.#local.read(consistency, waiter, token, options);
    else this.#readAround(consistency, waiter, token, options);
  }

  #forwardRead(consistency: Consistency, waiter: ReadWaiter, token: number, options?: ReadOptions): void {
    const counted = Number(options?.holds !== true);
    this.#forwarded += counted;
    const observing: ReadWaiter = {
      onReadable: (_token, reader, reply) => {
        this.#onAnswered(counted, shownByRead(this, reader, options));
        waiter.onReadable(token, reader, reply);
      },
      onError: (_token, error) => {
        this.#forwarded -= counted;
        waiter.onError(token, this.#onForwardError(error));
      },
    };
    this.#remote.read(consistency, observing, token, after(this.#shown, options));
  }

  #onAnswered(counted: number, shown: Seen): void {
    this.#forwarded -= counted;
    this.#shown = mergeSeen(this.#shown, shown);
  }

  /** Returns the error for the client. */
  #onForwardError(error: KvorumError): KvorumError {
    const { code } = error;
    if (code === 'dependencies_not_satisfied' || code === 'causal_history_lost') this.#shown = {};
    return (code === 'not_member' ? this.#options.replica.repair.damageOfLastCopy(this.group) : null) ?? error;
  }

  /**
   * Reads at a peer, while the damaged member goes on serving. With a leader, the member itself establishes the
   * consistency, so that any peer can answer which is as far as it is.
   */
  #readAround(consistency: Consistency, waiter: ReadWaiter, token: number, options?: ReadOptions): void {
    const member = this.#member;
    const onError = (_token: number, error: KvorumError): void => waiter.onError(token, error);
    // Later reads are local again, and must not go back.
    const onReadable: ReadWaiter['onReadable'] = (_token, reader, reply) =>
      this.#whenLocalHas(shownByRead(this, reader, options), () => waiter.onReadable(token, reader, reply));
    const forward = (level: Consistency): void =>
      this.#remote.read(
        level,
        { onReadable, onError },
        token,
        member ? after(shownByMember(member), options) : options,
      );
    if (!this.can.order) return forward(consistency);
    this.#local.read(consistency, { onReadable: () => forward(localConsistency(this)), onError }, token, options);
  }

  /** Refuses at a damaged member: a read that stands between writes cannot be repeated at a peer. */
  readInOrder(consistency: Consistency, waiter: ReadWaiter, token: number, _keys?: readonly KeyString[]): boolean {
    if (!this.#isDirect || this.#options.replica.repair.isDamaged(this.group)) return false;
    return this.#local.readInOrder(consistency, waiter, token);
  }

  get isRemote(): true | undefined {
    return this.#isDirect ? undefined : true;
  }

  get isUnderRepair(): boolean {
    return !this.#isDirect;
  }

  get isClosed(): boolean {
    return this.#member?.closed === true;
  }

  get expectsHandover(): boolean {
    return this.#options.replica.repair.expectsHandover(this.group);
  }

  /** The other replicas that hold the group. */
  get holders(): readonly ReplicaId[] {
    return this.#remote.holders.filter((id) => id !== this.#options.replica.self);
  }

  /** The key count that the member had, or that a peer has reported since. */
  get lastKnownKeys(): number {
    return this.#remote.keys;
  }

  get reader(): KvReader | null {
    return this.#isDirect ? this.#local.reader : null;
  }

  get feed(): Keyspace['feed'] {
    return this.#isDirect ? (this.#local as Keyspace).feed : undefined;
  }

  get epoch(): Keyspace['epoch'] {
    return this.#isForwarding ? this.#remote.epoch : this.#local.epoch;
  }

  get leaderless(): Keyspace['leaderless'] {
    return this.#local.leaderless;
  }

  /** The local member, also while it is under repair. */
  get admin(): GroupKeyspace {
    return this.#local;
  }

  leader(): ReturnType<Keyspace['leader']> {
    if (this.#isDirect) return this.#local.leader();
    const known = this.#options.replica.repair.isStopped(this.group) ? null : this.#local.leader();
    const leader = known ?? this.#remote.leader();
    return leader?.id === this.#options.replica.self ? known : leader;
  }
}
