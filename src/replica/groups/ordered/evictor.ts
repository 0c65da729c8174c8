import { indexAfter, type Revision } from '../../../base/brand.js';
import type { Bound } from '../../../base/eviction.js';
import { evictCommand } from '../../../commands/evict.js';
import type { KeyUses, PartitionSize } from '../../../engines/messages.js';
import { BatchBuilder } from '../../../kv/batch-builder.js';
import { appliedBytes } from '../../../kv/compressed-batch.js';
import type { Usage } from '../../../kv/eviction/usage.js';
import type { BoundStatus } from '../../group-admin.js';
import type { LeaderLog } from '../execution/executor.js';
import type { AppliedState } from './applied-state.js';
import { countReport, UseReports, type UseReportsOptions } from './use-reports.js';
import type { Victim } from '../../../kv/eviction/victims.js';
import type { PartitionAccount } from '../../accounts/account.js';

/** The bytes that the census reads per tick, in a few milliseconds. */
const CENSUS_TICK_BYTES = 128 * 1024;
/** The bytes that the census reads per byte written, so that a full cache grows by at most 5 % until it is counted. */
const CENSUS_PACE = 20;
/** The most bytes that the census reads in one turn. */
const CENSUS_TURN_BYTES = 16 * 1024 * 1024;
/** The share of the bound by which stored and unapplied bytes may exceed it before writes wait. */
const SLACK_SHARE = 0.05;
/** Eviction frees this much more than it must, so that one entry makes room for many writes. */
const HEADROOM = { share: 0.01, bytesMax: 1024 * 1024 } as const;
/** The part of a partition's even share from which a key counts as large. */
const LARGE_KEY_SHARE = 1 / 4;

export interface EvictorOptions extends UseReportsOptions {
  readonly account: PartitionAccount;
  readonly state: Pick<AppliedState, 'index' | 'kv'>;
  /** False while the size of the copy may be long outdated. */
  isCurrent(): boolean;
  /** The log, if this member leads and has applied all entries of its predecessors; otherwise null. */
  ledLog(): LeaderLog | null;
  /** False while no entry of the leader's own may be appended. */
  mayAppend(): boolean;
  /** Appends an entry, unless the engine refuses it. */
  append(payload: Uint8Array): void;
}

/** The request for a confirmed limit, which permits one eviction. */
interface Request {
  /** The applied revision before the round. A later write may follow a change that the round has missed. */
  readonly fence: Revision;
  /** Null until the round has ended. */
  limitBytes: (() => number) | null;
}

/** Keeps a group within the limit that its account gives: every member counts, and the leader logs evictions (kv/eviction/DESIGN.md). */
export class Evictor {
  readonly #options: EvictorOptions;
  readonly #reports: UseReports;
  /** The written bytes with which the census has kept pace. */
  #pacedBytes = 0;
  /** The index of this leader's last eviction. */
  #evictionIndex = 0;
  /** The bytes of its victims, until the ceiling has followed. */
  #freedBytes = 0;
  /** The stored and unapplied bytes above which writes wait. */
  #ceiling = Number.POSITIVE_INFINITY;
  #request: Request | null = null;
  /** The bytes by which the last confirmed limit exceeded the known one. No write waits for their eviction. */
  #unconfirmedBytes = 0;
  #builder: BatchBuilder | null = null;

  constructor(options: EvictorOptions) {
    this.#options = options;
    this.#reports = new UseReports(options);
  }

  get #bound(): Bound | null {
    return this.#options.account.keyspace.bound;
  }

  /** False for a group that is no cache, and has nothing to do here. */
  get isActive(): boolean {
    return this.#bound !== null || this.#options.state.kv.usage !== null;
  }

  /** False while the census, a report or an eviction needs ticks. */
  get isIdle(): boolean {
    if (!this.isActive) return true;
    const { usage } = this.#options.state.kv;
    if (usage?.isCounted !== true || usage.policy !== this.#bound?.policy || !this.#reports.isEmpty) return false;
    return !this.#canEvict(usage) || usage.bytes <= this.#options.account.limitBytes();
  }

  /** True if a round has ended, so that `run` is due. */
  get hasAnswer(): boolean {
    return this.#request !== null && this.#request.limitBytes !== null;
  }

  get status(): BoundStatus | undefined {
    const { usage } = this.#options.state.kv;
    if (this.#bound === null || usage === null) return undefined;
    const maxBytes = Math.ceil(this.#bound.maxBytes / this.#options.account.partitions);
    return { ...this.#bound, maxBytes, storedBytes: usage.bytes, isCounted: usage.isCounted };
  }

  /** True while the leader holds writes back for evictions to catch up. */
  get holdsWrites(): boolean {
    const log = this.#ceiling === Number.POSITIVE_INFINITY ? null : this.#options.ledLog();
    if (log === null) return false;
    const { state } = this.#options;
    let bytes = state.kv.usage?.bytes ?? 0;
    for (let index = indexAfter(state.index); index <= log.lastIndex; index = indexAfter(index)) {
      if (index !== this.#evictionIndex) bytes += appliedBytes(log.entryAt(index));
    }
    return bytes > this.#ceiling;
  }

  onReport(message: KeyUses): void {
    const uses = this.#options.state.kv.usage?.victims?.uses ?? null;
    if (uses !== null) countReport(message, uses);
  }

  /** Forgets the last eviction after a leader change, which may have dropped its entry. */
  forget(): void {
    this.#evictionIndex = this.#freedBytes = this.#unconfirmedBytes = 0;
    this.#request = null;
    this.#ceiling = Number.POSITIVE_INFINITY;
  }

  /** Runs at each tick, and after entries are applied. Throws `checkpoint_corrupt`. */
  run(isTick: boolean): void {
    const answered = this.hasAnswer ? this.#request : null;
    if (answered !== null) this.#request = null;
    if (isTick) this.#reports.flush();
    const usage = this.#followBound();
    if (usage === null || this.#bound === null) return;
    const { account } = this.#options;
    if (!usage.isCounted) this.#count(usage, isTick);
    const shareBytes = this.#bound.maxBytes / account.partitions;
    const size = this.#sizeOf(usage, shareBytes);
    const log = this.#options.ledLog();
    usage.victims?.uses?.reserve(size.keyCount);
    account.count(log !== null || this.#options.isCurrent() ? size : null);
    if (log !== null && this.#canEvict(usage)) this.#enforce(usage, shareBytes, log, answered);
    else this.#ceiling = Number.POSITIVE_INFINITY;
  }

  #sizeOf(usage: Usage, shareBytes: number): PartitionSize {
    const { account, state } = this.#options;
    const { reader } = state.kv;
    const { bytes, isCounted, victims } = usage;
    return {
      partition: account.partition,
      bytes,
      largeBytes: usage.bytesFrom(LARGE_KEY_SHARE * shareBytes),
      keyCount: reader.isSettled === true ? reader.size : 0,
      isCounted,
      isExhausted: isCounted && victims?.evictable === 0,
      isImporting: this.#isImported,
    };
  }

  /** Begins a census for a new policy, and for a state that a snapshot has replaced. */
  #followBound(): Usage | null {
    const { kv } = this.#options.state;
    const policy = this.#bound?.policy ?? null;
    if (policy === (kv.usage?.policy ?? null)) return kv.usage;
    const { keyspace, partitions } = this.#options.account;
    const usage = kv.trackUsage(policy, { recency: keyspace.recency, partitions });
    if (usage !== null) usage.onRead = this.#reports.add;
    this.#pacedBytes = 0;
    this.#ceiling = Number.POSITIVE_INFINITY;
    return usage;
  }

  #count(usage: Usage, isTick: boolean): void {
    const dueBytes = Math.min(CENSUS_TURN_BYTES, CENSUS_PACE * (usage.writtenBytes - this.#pacedBytes));
    this.#pacedBytes += dueBytes / CENSUS_PACE;
    const bytes = (this.#bound?.isSoft === true ? 0 : dueBytes) + (isTick ? CENSUS_TICK_BYTES : 0);
    if (bytes > 0) usage.count(bytes);
  }

  get #isImported(): boolean {
    const { reader, usage } = this.#options.state.kv;
    return reader.isImporting === true || (usage?.followMarkers ?? 0) > 0;
  }

  /** A blind put lacks its version, and a group that a split has closed applies no command. */
  #canEvict({ isCounted, victims }: Usage): boolean {
    // The source of import --follow evicts instead: its next HSET or INCR would recreate a victim with a wrong value.
    if (this.#isImported) return false;
    const { closed, isSettled } = this.#options.state.kv.reader;
    return isCounted && (victims?.evictable ?? 0) > 0 && isSettled === true && closed === 0;
  }

  #enforce(usage: Usage, shareBytes: number, log: LeaderLog, answered: Request | null): void {
    const { account, state } = this.#options;
    if (state.index < this.#evictionIndex) return;
    const knownBytes = account.limitBytes();
    const isOver = usage.bytes > knownBytes;
    if (!isOver) this.#unconfirmedBytes = 0;
    else if (answered?.limitBytes) this.#unconfirmedBytes = answered.limitBytes() - knownBytes;
    const maxBytes = knownBytes + this.#unconfirmedBytes;
    this.#lowerCeiling(usage.bytes, maxBytes, SLACK_SHARE * Math.max(maxBytes, shareBytes));
    if (answered !== null) this.#evict(usage, maxBytes, answered.fence, log);
    else if (isOver && this.#request === null) this.#ask();
  }

  #ask(): void {
    const options = this.#options;
    const request: Request = { fence: options.state.kv.reader.revision, limitBytes: null };
    this.#request = request;
    options.account.confirm((limitBytes) => {
      request.limitBytes = limitBytes;
      options.wake();
    });
  }

  #evict(usage: Usage, maxBytes: number, fence: Revision, log: LeaderLog): void {
    const options = this.#options;
    const { bytes, victims } = usage;
    if (victims === null || bytes <= maxBytes || !options.mayAppend()) return;
    const wantedBytes = bytes - maxBytes + Math.min(HEADROOM.share * maxBytes, HEADROOM.bytesMax);
    const choose = (): Victim[] => victims.choose(wantedBytes, (key, item) => usage.bytesOf(key, item), fence);
    let chosen = choose();
    if (chosen.length === 0) chosen = choose(); // The hand has wrapped around, or has skipped warm keys.
    // Writes may be waiting, so a fence that hides all cold keys is moved without a tick.
    if (chosen.length === 0) return fence < options.state.kv.reader.revision ? this.#ask() : undefined;
    const builder = (this.#builder ??= new BatchBuilder(true));
    builder.addCommand(evictCommand(chosen, victims.isVolatile, fence));
    const before = log.lastIndex;
    options.append(builder.take());
    if (log.lastIndex === before) return;
    this.#evictionIndex = log.lastIndex;
    this.#freedBytes = chosen.reduce((sum, victim) => sum + victim.bytes, 0);
  }

  /** Far above the bound, as after lowering it, writes get half of the freed bytes instead of waiting for the end. */
  #lowerCeiling(bytes: number, maxBytes: number, slack: number): void {
    const granted = bytes > maxBytes ? this.#freedBytes / 2 : 0;
    this.#ceiling = Math.max(maxBytes + slack, Math.min(this.#ceiling - granted, bytes + slack + granted));
    this.#freedBytes = 0;
  }
}
