import { Buffer } from 'node:buffer';
import { logIndex, parseGroupId, revision, type ReplicaId } from '../../../base/brand.js';
import type { Dot, Vector } from '../../../base/dot.js';
import { KvorumError } from '../../../base/errors/error.js';
import { LIMITS } from '../../../base/limits.js';
import type { MembershipPair } from '../../../engines/raft/membership.js';
import { votersOnly } from '../../../engines/raft/membership.js';
import { copyOfValue } from '../../../kv/byte-writer.js';
import { unmet } from '../../../kv/dotted/merge.js';
import type { Command, CommandResult, KeyString, KvReader, ValueRef } from '../../../kv/types.js';
import { ADVICE } from '../../capabilities.js';
import type { ChangeFeed } from '../../change-feed.js';
import type { GroupLog, StateCopy } from '../../group-admin.js';
import { GroupKeyspace, type GroupKeyspaceOptions } from '../common/keyspace.js';
import type {
  Consistency,
  KeyspaceStatus,
  LeaderlessControl,
  Level,
  ReadOptions,
  ReadWaiter,
  RequestOptions,
  WriteOptions,
  WriteWaiter,
} from '../../router.js';
import { answerRead } from '../common/reads.js';
import { isStillAllowed } from '../common/session-waits.js';
import { LEVELS } from '../../router.js';
import { acknowledgedBy, countOf, isLocal, requirementOf, shortageOf, type Use } from '../common/levels.js';
import type { LeaderlessMember } from './member.js';
import { SplitDeletes } from './split-deletes.js';
import type { GroupDisks } from '../../disks/group-disks.js';
import { asReadError } from '../../damage-errors.js';
import { storableKeys } from '../../../commands/table.js';
import { keysOfCommand } from '../../../commands/command-keys.js';
import { MergeRequest } from './merge-queue.js';
import { bytesOfKeys } from './quorum-reads.js';
import { withDeadlines } from './deadlines.js';

/** Passes a write that has met a damaged block to another replica; returns false if the write is to fail. */
export type DivertWrite = (command: Command, waiter: WriteWaiter, token: number, options: WriteOptions) => boolean;

export interface LeaderlessKeyspaceOptions extends GroupKeyspaceOptions {
  readonly divert?: DivertWrite | undefined;
  readonly member: LeaderlessMember;
  /** The default consistency level of writes. */
  readonly writes: Level;
  readonly conflicts: LeaderlessControl['conflicts'];
  /** The names of keyspaces with a total order of writes, suggested in errors for commands that need one. */
  readonly ordered: readonly string[];
  readonly forwardTo?: ReplicaId | null;
  /** The reason why this replica takes no part in the keyspace; null if it does. */
  refusal?(): KvorumError | null;
}

const NOTHING_SEEN: Vector = new Map();
const NO_KEYS: readonly KeyString[] = [];
const ABSENT: CommandResult['operations'] = [
  { status: 'absent', previous: null, integer: null, revision: revision(0) },
];

/** The keyspace of an `lww` or `causal` group, in which every replica accepts reads and writes. */
export class LeaderlessKeyspace extends GroupKeyspace {
  readonly leaderless: LeaderlessControl;
  readonly semisync = null;
  readonly #options: LeaderlessKeyspaceOptions;
  readonly #member: LeaderlessMember;

  constructor(options: LeaderlessKeyspaceOptions) {
    super(options);
    this.#options = options;
    this.#member = options.member;
    const { conflicts, member } = options;
    this.leaderless = {
      get conflicts() {
        return member.merges ? 'merge' : conflicts;
      },
      forwardTo: options.forwardTo ?? null,
      overwritten: (limit) => member.kv.overwritten(limit),
      gossipNow: () => member.gossipNow(),
      scrub: () => member.scrub(),
      roundTripMs: (id) => member.bounded.freshness.roundTripMs(id),
      expiryMs: (ttlMs) => member.time.expiryMs(ttlMs),
      awaitsClocks: () => member.time.awaitsPeers,
      clocksAheadMs: () => member.time.ahead(),
      get tombstones() {
        return member.kv.tombstones;
      },
    };
  }

  get engine(): LeaderlessMember['engine'] {
    return this.#member.engine;
  }

  get feed(): ChangeFeed {
    return this.#member.feed;
  }

  protected get disks(): GroupDisks | null {
    return this.#member.disks;
  }

  put(key: ValueRef, value: ValueRef, waiter: WriteWaiter, token: number, options?: WriteOptions): void {
    this.checkSizes(key, value);
    const level = options?.level ?? this.#options.writes;
    const refusal =
      this.refusal() ?? this.#rewindRefusal(options) ?? this.admitPut(key, value) ?? this.#shortage(level, 'write');
    if (refusal !== null) return waiter.onError(token, refusal);
    if (options?.reportsCreation === true || options?.askedAt !== undefined) {
      const damage = this.#damageAt([nameOf(key)]);
      if (damage !== null)
        return this.#divert({ operations: [putOf(key, value, options)] }, damage, waiter, token, { ...options, level });
    }
    const reporting = options?.onAcknowledged === undefined ? waiter : this.#reporting(waiter, level, options);
    this.#put(key, value, reporting, token, level, options);
  }

  #put(
    key: ValueRef,
    value: ValueRef,
    waiter: WriteWaiter,
    token: number,
    level: Level,
    options: WriteOptions | undefined,
  ): void {
    const isBlind = this.leaderless.conflicts === 'lww' && this.#member.writes.fetching.isEmpty;
    if (options === undefined && isBlind) {
      return this.#member.writes.put(key, value, waiter, token, level, 0);
    }
    const plain = options?.context === undefined && options?.expiresAtMs === undefined && isBlind;
    if (plain && this.#member.sessions.awaited(options).length === 0) {
      return this.#member.writes.put(key, value, waiter, token, level, options?.seen?.counter ?? 0);
    }
    this.#submit({ operations: [putOf(key, value, options ?? {})] }, waiter, token, level, options);
  }

  submit(command: Command, waiter: WriteWaiter, token: number, options?: WriteOptions): void {
    const level = options?.level ?? this.#options.writes;
    const deletes = command.session === undefined && !this.#member.merges ? SplitDeletes.of(command) : null;
    const refusal =
      this.refusal() ??
      this.#rewindRefusal(options) ??
      (deletes === null ? this.#unsupported(command) : null) ??
      this.admit(command) ??
      this.#shortage(level, 'write');
    if (refusal !== null) return waiter.onError(token, refusal);
    const damage = this.#damageAt(command.operations.flatMap((each) => ('key' in each ? each.key : [])));
    if (damage !== null) return this.#divert(command, damage, waiter, token, { ...options, level });
    const reporting = options?.onAcknowledged === undefined ? waiter : this.#reporting(waiter, level, options);
    if (deletes === null) {
      const timed = this.#member.merges ? command : withDeadlines(command, this.leaderless);
      return this.#submit(withOptions(timed, options), reporting, token, level, options);
    }
    deletes.run(reporting, token, (one, part, at) => this.#submit(one, part, at, level, options));
  }

  /** A closed keyspace takes only the writes of its rewind, and an open one none of those. */
  #rewindRefusal(options: WriteOptions | undefined): KvorumError | null {
    return (options?.rewindId ?? 0) === this.#member.rewindId ? null : new KvorumError('rewinding');
  }

  /** Looks keys up before they are written: once a write is logged, a damaged copy cannot tell whether its key existed. */
  #damageAt(keys: readonly KeyString[]): KvorumError | null {
    // A write that was held may arrive after the checkpoint has closed. The write path refuses it.
    if (this.#member.closed) return null;
    try {
      for (const key of keys) this.#member.reader.has(key);
      return null;
    } catch (error) {
      return asReadError(error);
    }
  }

  /** Passes a write that has met damage on to another replica, or refuses it. */
  #divert(command: Command, damage: KvorumError, waiter: WriteWaiter, token: number, options: WriteOptions): void {
    if (waiter.needsMember === true || this.#options.divert?.(command, waiter, token, options) !== true)
      waiter.onError(token, damage);
  }

  /** Wraps a waiter so that `onAcknowledged` reports the members that have the write before the result is delivered. */
  #reporting(waiter: WriteWaiter, level: Level, { onAcknowledged }: WriteOptions): WriteWaiter {
    const report = (dot: Dot | undefined): void => {
      if (dot === undefined) return; // Nothing was written.
      const { core, scope } = this.#member;
      const required = countOf(requirementOf(level, scope, 'write'), () => true).required;
      onAcknowledged?.(acknowledgedBy(core.coverage([dot]), Math.max(1, required), scope.regionOf));
    };
    return {
      author: waiter.author,
      needsMember: true,
      onPut: (token, created, at, dot) => {
        report(dot);
        waiter.onPut(token, created, at, dot);
      },
      onResult: (token, result) => {
        report(result.dot);
        waiter.onResult(token, result);
      },
      onError: (token, error) => waiter.onError(token, error),
    };
  }

  /** Submits a write once the session's writes are applied here: a write must not precede what its client has read. */
  #submit(command: Command, waiter: WriteWaiter, token: number, level: Level, options?: WriteOptions): void {
    const write = (): void => {
      if (isStillAllowed(options, waiter, token)) this.#fetchAndWrite(command, waiter, token, level, options);
    };
    this.#whenSeen(options, write, waiter, token);
  }

  #whenSeen(
    options: RequestOptions | undefined,
    then: () => void,
    waiter: WriteWaiter | ReadWaiter,
    token: number,
  ): void {
    const awaited = this.#member.sessions.awaited(options);
    if (awaited.length === 0) return then();
    this.#member.sessions.wait(awaited, options, then, (error) => waiter.onError(token, error));
  }

  /** Lets a write that depends on the state see what a read of its keys would show. */
  #fetchAndWrite(command: Command, waiter: WriteWaiter, token: number, level: Level, options?: WriteOptions): void {
    const { fetching } = this.#member.writes;
    const readLevel = this.#readLevelOf(command, level, options);
    const keys = isLocal(readLevel) ? NO_KEYS : storableKeys(keysOfCommand(command, options?.onProgress));
    if (keys.length === 0 && fetching.isEmpty) {
      const damage = this.#write(command, waiter, token, level, options);
      if (damage !== null) this.#divert(command, damage, waiter, token, { ...options, level });
      return;
    }
    fetching.add(new MergeRequest(command, waiter, token, level, 0), readLevel, keys, (copy) => {
      if (!isStillAllowed(options, waiter, token)) return;
      const damage = this.#write(copy, waiter, token, level, options);
      if (damage !== null) waiter.onError(token, damage); // The writes behind it would overtake a diverted one.
    });
  }

  /** The level at which a write fetches its keys: that of reads, or its own while too few members are alive for that. */
  #readLevelOf({ operations }: Command, level: Level, options: WriteOptions | undefined): Level {
    const reads = this.defaultConsistency;
    if (!isLevel(reads) || isLocal(reads)) return 'one';
    const { conflicts } = this.leaderless;
    const putDependsOnState = conflicts === 'merge' || (conflicts === 'siblings' && options?.replacesAll === true);
    if (operations[0]?.op === 'put' && !putDependsOnState) return 'one';
    return this.#member.canMeet(reads, 'read') ? reads : level;
  }

  /** Returns the error of a damaged block, in which case the write is neither made nor answered. */
  #write(
    command: Command,
    waiter: WriteWaiter,
    token: number,
    level: Level,
    options?: WriteOptions,
  ): KvorumError | null {
    const { reader, writes } = this.#member;
    // A rewind may have begun while the write has waited.
    const refusal = this.#rewindRefusal(options);
    if (refusal !== null) {
      waiter.onError(token, refusal);
      return null;
    }
    let prepared: Command | null;
    try {
      prepared = this.#isVoid(command) ? null : this.#withContext(command, options);
    } catch (error) {
      return asReadError(error);
    }
    if (prepared !== null) writes.submit(prepared, waiter, token, level, options?.seen?.counter ?? 0);
    else waiter.onResult(token, { revision: reader.revision, operations: ABSENT, error: null, duplicate: false });
    return null;
  }

  /** A key that is unknown here and in no pending write needs no tombstone, so nothing is written (rule G9). */
  #isVoid({ operations: [operation] }: Command): boolean {
    const member = this.#member;
    if (member.merges) return false;
    return operation?.op === 'delete' && member.writes.pendingWrites === 0 && !member.reader.has(operation.key);
  }

  /**
   * Gives a put without a causal context that of the local siblings, if it asks to replace all or the sibling limit is
   * reached.
   */
  #withContext(command: Command, options: WriteOptions | undefined): Command {
    const [put] = command.operations;
    if (this.leaderless.conflicts !== 'siblings' || put?.op !== 'put' || put.context !== undefined) return command;
    const dots = this.#member.reader.version(put.key)?.dots ?? [];
    const replacesAll = options?.replacesAll === true;
    if (!replacesAll && dots.length < LIMITS.siblings) return command;
    const own = replacesAll ? [this.#member.nextDot] : [];
    const context = unmet([...dots, ...own], NOTHING_SEEN).slice(0, LIMITS.contextDots); // The last dot of each origin.
    return { ...command, operations: [{ ...put, context }] };
  }

  get readRefusal(): KvorumError | undefined {
    return this.refusal() ?? this.#member.unreadable ?? undefined;
  }

  read(consistency: Consistency, waiter: ReadWaiter, token: number, options?: ReadOptions): void {
    const refusal = this.readRefusal;
    if (refusal !== undefined) return waiter.onError(token, refusal);
    if (isLevel(consistency) && isLocal(consistency)) {
      if (options === undefined || this.#member.sessions.awaited(options).length === 0) {
        this.#member.stats.readsServed++;
        return answerRead(waiter, token, this.#member.reader);
      }
      return this.#whenSeen(options, () => this.#serve(waiter, token), waiter, token);
    }
    if (consistency === 'bounded') {
      const read = (): void => this.#member.bounded.read(waiter, token, options?.maxStalenessMs ?? 0, options?.from);
      return this.#whenSeen(options, read, waiter, token);
    }
    if (!isLevel(consistency)) return waiter.onError(token, this.#noSuchConsistency(consistency));
    this.#readMany(consistency, waiter, token, options);
  }

  /** Orders a read among the pending writes; possible only at the levels that this member serves alone. */
  readInOrder(consistency: Consistency, waiter: ReadWaiter, token: number): boolean {
    if (!isLevel(consistency) || !isLocal(consistency) || this.readRefusal !== undefined) return false;
    return this.#member.writes.read(waiter, token);
  }

  #serve(waiter: ReadWaiter, token: number): void {
    this.#member.stats.readsServed++;
    answerRead(waiter, token, this.#member.reader);
  }

  #readMany(level: Level, waiter: ReadWaiter, token: number, options: ReadOptions | undefined): void {
    const keys = options?.keys;
    if (keys === undefined) return this.#readAll(level, waiter, token, options);
    if (keys.length > LIMITS.probeKeys) {
      const detail = `At level ${level} at most ${LIMITS.probeKeys} keys are read at a time`;
      return waiter.onError(token, new KvorumError('too_many_operations', detail));
    }
    const probed = storableKeys(keys);
    if (bytesOfKeys(probed) > LIMITS.probeBytes) {
      const detail = `At level ${level} the keys of one read have at most ${LIMITS.probeBytes} bytes`;
      return waiter.onError(token, new KvorumError('request_too_large', detail));
    }
    const shortage = this.#shortage(level, 'read');
    if (shortage !== null) return waiter.onError(token, shortage);
    this.#whenSeen(options, () => this.#member.reads.read(level, probed, waiter, token), waiter, token);
  }

  /** A read without keys cannot compare versions, so it fetches all writes of as many members as its level names. */
  #readAll(level: Level, waiter: ReadWaiter, token: number, options: ReadOptions | undefined): void {
    const shortage = this.#shortage(level, 'read');
    if (shortage !== null) return waiter.onError(token, shortage);
    const member = this.#member;
    const read = (): void => member.bounded.readAfter(requirementOf(level, member.scope, 'read'), waiter, token);
    this.#whenSeen(options, read, waiter, token);
  }

  #noSuchConsistency(consistency: Consistency): KvorumError {
    const detail = `${consistency} needs one order of all writes; the engine ${this.engine} offers ${LEVELS.join(', ')}`;
    return new KvorumError('unsupported_consistency', detail, { extra: { offered: LEVELS } });
  }

  protected notMember(): KvorumError | null {
    if (this.#member.removed) return new KvorumError('not_member', 'This replica was removed from the cluster');
    return this.#options.refusal?.() ?? null;
  }

  #unsupported(command: Command): KvorumError | null {
    const what = this.#member.merges ? unmergedFeatureOf(command) : orderedFeatureOf(command);
    if (what === null) return null;
    const { ordered } = this.#options;
    const advice = unmergedFeatureOf(command) === null ? ADVICE.calls : ADVICE.order;
    const where = ordered.length === 0 ? 'No keyspace here has one' : `Keyspaces that have one: ${ordered.join(', ')}`;
    const detail = `${what} needs one order of all writes, which the engine ${this.engine} of keyspace ${this.name} does not make. ${advice}. ${where}`;
    return new KvorumError('unsupported_by_engine', detail, {
      extra: { keyspace: this.name, engine: this.engine, ordered_keyspaces: ordered },
    });
  }

  /** The error that refuses a request up front if too few members are alive for its level (rule Q1); else null. */
  #shortage(level: Level, use: Use): KvorumError | null {
    if (this.#member.canMeet(level, use)) return null;
    return shortageOf(level, requirementOf(level, this.#member.scope, use), this.#member.core.aliveMembers());
  }

  /** The error for reads or writes at the default levels if too few members are alive; else null. */
  get defaultShortage(): KvorumError | null {
    const reads = this.defaultConsistency;
    return this.#shortage(this.#options.writes, 'write') ?? (isLevel(reads) ? this.#shortage(reads, 'read') : null);
  }

  async copy(): Promise<StateCopy> {
    const copy = await this.#member.copy();
    if (this.#member.rewindId === 0) return copy;
    copy.close();
    throw new KvorumError('rewinding');
  }

  get log(): GroupLog {
    return this.#member.logReader;
  }

  get reader(): KvReader {
    return this.#member.reader;
  }

  leader(): null {
    return null;
  }

  status(): KeyspaceStatus {
    const { reader } = this.#member;
    return {
      ...parseGroupId(this.#member.group),
      group: this.#member.group,
      engine: this.#member.status(),
      revision: reader.revision,
      keys: reader.size,
      checkpointIndex: this.#member.checkpoint.count,
      dataBytes: this.#member.checkpoint.dataBytes,
    };
  }

  transferLeader(): Promise<ReplicaId> {
    const detail = `Keyspace ${this.name} has no leader: every replica takes its writes`;
    return Promise.reject(new KvorumError('unsupported_by_engine', detail));
  }

  memberships(): MembershipPair {
    const placed = { index: logIndex(0), membership: votersOnly(this.#member.scope.members) };
    return { committed: placed, latest: placed };
  }
}

function isLevel(consistency: Consistency): consistency is Level {
  return (LEVELS as readonly string[]).includes(consistency);
}

/** Builds a put operation from copies of the key and value, since the caller may reuse its buffers. */
function nameOf({ end, source, start }: ValueRef): KeyString {
  return Buffer.from(source.buffer, source.byteOffset + start, end - start).toString('latin1');
}

function putOf(key: ValueRef, value: ValueRef, { context, expiresAtMs }: WriteOptions): Command['operations'][number] {
  return {
    op: 'put',
    key: nameOf(key),
    value: copyOfValue(value),
    ...(context === undefined ? {} : { context }),
    ...(expiresAtMs === undefined ? {} : { expiresAtMs }),
  };
}

/** Moves the context and expiry from the write options into the command's single operation. */
function withOptions(command: Command, options: WriteOptions | undefined): Command {
  const [operation] = command.operations;
  if (operation === undefined || (options?.context === undefined && options?.expiresAtMs === undefined)) return command;
  const { context, expiresAtMs } = options;
  if (operation.op === 'put') {
    const extra = { ...(context && { context }), ...(expiresAtMs !== undefined && { expiresAtMs }) };
    return { ...command, operations: [{ ...operation, ...extra }] };
  }
  if (operation.op !== 'delete' || context === undefined) return command;
  return { ...command, operations: [{ ...operation, context }] };
}

/**
 * Names the feature of a command that a leaderless keyspace does not support, as the start of a sentence; null if there
 * is none. The result of such an operation depends on the state, which differs between replicas (rule G9).
 */
function orderedFeatureOf({ calls, guards, operations, session }: Command): string | null {
  const [first] = operations;
  if (calls !== undefined || guards !== undefined) return 'A transaction';
  if (first === undefined || operations.length !== 1) return 'An atomic batch of several operations';
  if (session !== undefined) return 'A client id with a sequence number';
  if (first.op === 'increment') return 'An increment';
  if (first.op === 'append') return 'An append';
  if (first.op === 'get') return 'A read inside a write command';
  if (first.op === 'renew') return 'A lease';
  if (first.condition !== undefined) return 'A condition';
  return first.returnPrevious === true ? 'Returning the previous value' : null;
}

/** As `orderedFeatureOf`, for a merging keyspace. Calls are judged when they run. */
function unmergedFeatureOf({ guards, operations, session }: Command): string | null {
  if (guards !== undefined) return 'A transaction with conditions';
  if (session !== undefined) return 'A client id with a sequence number';
  for (const operation of operations) {
    const what =
      operation.op === 'increment' || operation.op === 'get' ? null : orderedFeatureOf({ operations: [operation] });
    if (what !== null) return what;
  }
  return null;
}
