import type { ReplicaId } from '../../../base/brand.js';
import type { Clock } from '../../../base/clock.js';
import { covers, type Dot, type Vector } from '../../../base/dot.js';
import { KvorumError } from '../../../base/errors/error.js';
import { LIMITS } from '../../../base/limits.js';
import { firstRequestId } from '../../../base/request-id.js';
import type { Requirement } from '../../../engines/leaderless/events.js';
import type { Leaderless } from '../../../engines/leaderless/leaderless.js';
import type { LeaderlessMessage, VersionAnswer, VersionProbe } from '../../../engines/leaderless/messages.js';
import { unmet } from '../../../kv/dotted/merge.js';
import type { KeyString, KvReader } from '../../../kv/types.js';
import { Reads, tooManyReads, type ReadRequests } from '../common/reads.js';
import type { Level, ReadWaiter } from '../../router.js';
import type { WaitOutcome, ReplicationWaits } from './replication-waits.js';
import { countOf, isMet, membersOf } from '../common/levels.js';
import type { LeaderlessStats } from './stats.js';
import { asReadError, isDamage } from '../../damage-errors.js';

/** Interval at which unanswered probes are repeated, since messages lost with a link are not retransmitted. */
const PROBE_AGAIN_MS = 250;

export interface QuorumReadsOptions {
  readonly self: ReplicaId;
  readonly clock: Clock;
  readonly requestTimeoutMs: number;
  readonly stats: LeaderlessStats;
  readonly replicationWaits: ReplicationWaits;
  readonly core: Pick<Leaderless, 'run'>;
  wake(): void;
  send(message: LeaderlessMessage): void;
  requirement(level: Level, use: 'read'): Requirement;
  reader(): KvReader;
  vector(): Vector;
  /**
   * Whether this member counts towards read quorums. It does not while it may lack writes that it once confirmed: with
   * a new data directory, or during a full sync.
   */
  counts(): boolean;
}

/** The reads of one turn at one consistency level. */
interface ReadBatch extends ReadRequests {
  readonly level: Level;
  /** Whether only this member must get the versions, because writes wait for them. */
  readonly isFetch: boolean;
  readonly waiters: ReadWaiter[];
  readonly tokens: number[];
  readonly keys: KeyString[];
  keyBytes: number;
}

export function bytesOfKeys(keys: readonly KeyString[]): number {
  return keys.reduce((sum, { length }) => sum + length, 0);
}

/** A batch of reads that waits for the answers of members. */
interface Probe {
  readonly id: number;
  readonly batch: ReadBatch;
  readonly need: Requirement;
  readonly answers: Map<ReplicaId, readonly (readonly Dot[])[]>;
  /** Per origin, the position that all members which answered are known to have. */
  readonly repaired: Map<Dot['origin'], number>;
  readonly deadlineMs: number;
  askedMs: number;
}

/**
 * Reads at levels above `one`: probe which versions the members hold, wait until all respondents hold all of them, and
 * read locally. This is blocking read repair, by in-order ranges of the origin logs (rule G9 "client levels").
 * Invariant: quorum reads never go back in time.
 */
export class QuorumReads extends Reads {
  readonly #options: QuorumReadsOptions;
  readonly #open = new Map<Level | `fetch ${Level}`, ReadBatch>();
  readonly #probes = new Map<number, Probe>();
  #nextId: number;

  constructor(options: QuorumReadsOptions) {
    super(options.stats);
    this.#options = options;
    this.#nextId = firstRequestId(options.core.run);
  }

  read(level: Level, keys: readonly KeyString[], waiter: ReadWaiter, token: number): void {
    this.#add(level, false, keys, waiter, token);
  }

  /** Like `read`, but repairs only this member, and only once, so that writes to a hot key cannot prolong the wait. */
  fetch(level: Level, keys: readonly KeyString[], waiter: ReadWaiter): void {
    this.#add(level, true, keys, waiter, 0);
  }

  #add(level: Level, isFetch: boolean, keys: readonly KeyString[], waiter: ReadWaiter, token: number): void {
    if (!this.admit(waiter, token)) return;
    const kind = isFetch ? (`fetch ${level}` as const) : level;
    let open = this.#open.get(kind);
    const bytes = bytesOfKeys(keys);
    if (
      open !== undefined &&
      (open.keys.length + keys.length > LIMITS.probeKeys || open.keyBytes + bytes > LIMITS.probeBytes)
    ) {
      this.#open.delete(kind);
      this.#ask(open);
      open = this.#open.get(kind); // A waiter that was served at once may have read again.
    }
    if (open === undefined) {
      open = { level, isFetch, waiters: [], tokens: [], keys: [], keyBytes: 0 };
      this.#open.set(kind, open);
    }
    open.keyBytes += bytes;
    open.waiters.push(waiter);
    open.tokens.push(token);
    for (const key of keys) open.keys.push(key);
    this.#options.wake();
  }

  /** Sends the probes for all reads of this turn. */
  seal(): void {
    if (this.#open.size === 0) return;
    const batches = [...this.#open.values()];
    this.#open.clear();
    for (const batch of batches) this.#ask(batch);
  }

  #ask(batch: ReadBatch): void {
    const { clock, requestTimeoutMs } = this.#options;
    const nowMs = clock.monotonicMs();
    const probe: Probe = {
      id: this.#nextId++,
      batch,
      need: this.#options.requirement(batch.level, 'read'),
      answers: new Map(),
      repaired: new Map(),
      deadlineMs: nowMs + requestTimeoutMs,
      askedMs: nowMs,
    };
    this.#probes.set(probe.id, probe);
    this.#send(probe);
    this.#check(probe);
  }

  #send({ id, batch, need, answers }: Probe): void {
    const { self } = this.#options;
    for (const to of membersOf(need)) {
      if (to === self || answers.has(to)) continue;
      this.#options.send({ type: 'versionProbe', from: self, to, id, keys: batch.keys });
    }
  }

  /** Answers another member's probe with the applied versions, which are all durable here, unless it cannot read them. */
  onProbe({ from, id, keys }: VersionProbe): void {
    const { self } = this.#options;
    if (!this.#options.counts()) return; // The sender has asked other members too.
    const reader = this.#options.reader();
    try {
      const versions = keys.map((key) => reader.version?.(key)?.dots ?? []);
      this.#options.send({ type: 'versionAnswer', from: self, to: from, id, versions });
    } catch (error) {
      if (!isDamage(error)) throw error;
    }
  }

  onAnswer({ from, id, versions }: VersionAnswer): void {
    const probe = this.#probes.get(id);
    if (probe === undefined || !membersOf(probe.need).has(from)) return; // A late or unsolicited answer.
    if (versions.length !== probe.batch.keys.length) return;
    probe.answers.set(from, versions);
    this.#check(probe);
  }

  #check(probe: Probe): void {
    const { answers, need } = probe;
    if (!isMet(need, (member) => this.#has(member, answers))) return;
    this.#probes.delete(probe.id);
    this.#repair(probe);
  }

  /**
   * Repairs and then serves the reads. It repeats if newer versions arrive meanwhile: all respondents must have what is
   * shown.
   */
  #repair(probe: Probe): void {
    const { self } = this.#options;
    const { answers, batch, repaired } = probe;
    let dots: readonly Dot[];
    try {
      dots = this.#unevenDots(probe).filter(({ origin, seq }) => seq > (repaired.get(origin) ?? 0));
    } catch (error) {
      return this.fail(batch, asReadError(error));
    }
    if (dots.length === 0) return this.serve(batch, this.#options.reader());
    for (const { origin, seq } of dots) repaired.set(origin, seq);
    this.#options.stats.readRepairs++;
    const members = batch.isFetch ? [self] : [...answers.keys(), self];
    const all = [{ members, count: members.length }];
    this.#options.replicationWaits.start(dots, all, probe.deadlineMs, (end) => this.#onRepaired(probe, end));
  }

  #has(member: ReplicaId, answers: ReadonlyMap<ReplicaId, unknown>): boolean {
    return member === this.#options.self ? this.#options.counts() : answers.has(member);
  }

  /** The last dot per origin among the keys whose versions differ between the respondents; for a fetch, among those missing here. */
  #unevenDots({ answers, batch }: Probe): readonly Dot[] {
    if (batch.isFetch) return unmet([...answers.values()].flat(2), this.#options.vector());
    const reader = this.#options.reader();
    const last = new Map<Dot['origin'], Dot>();
    for (const [at, key] of batch.keys.entries()) {
      const own = reader.version?.(key)?.dots ?? [];
      const versions = [own, ...[...answers.values()].map((answer) => answer[at] ?? [])];
      if (versions.every((dots) => sameDots(dots, own))) continue;
      for (const dot of versions.flat()) if (dot.seq > (last.get(dot.origin)?.seq ?? 0)) last.set(dot.origin, dot);
    }
    return [...last.values()];
  }

  #onRepaired(probe: Probe, { result, missing }: WaitOutcome): void {
    const here = missing.every((dot) => covers(this.#options.vector(), dot));
    if (result === 'covered') this.#repair(probe);
    else if (result === 'busy') this.fail(probe.batch, tooManyReads());
    else if (result === 'stopped' && this.stopped !== null) this.fail(probe.batch, this.stopped);
    else {
      const what = here ? 'Some of the members asked have not confirmed' : 'This replica could not fetch';
      this.fail(probe.batch, new KvorumError('read_timeout', `${what} the versions that other members hold`));
    }
  }

  expire(nowMs: number): void {
    for (const [id, probe] of this.#probes) {
      if (probe.deadlineMs <= nowMs) {
        this.#probes.delete(id);
        this.fail(probe.batch, this.#tooFew(probe));
      } else if (nowMs - probe.askedMs >= PROBE_AGAIN_MS) {
        probe.askedMs = nowMs;
        this.#askAgain(probe);
      }
    }
  }

  /** Peers with a damaged block do not answer. If the local one is damaged too, waiting for them is pointless. */
  #askAgain(probe: Probe): void {
    try {
      this.#unevenDots(probe);
    } catch (error) {
      this.#probes.delete(probe.id);
      return this.fail(probe.batch, asReadError(error));
    }
    this.#send(probe);
  }

  #tooFew({ answers, batch, need }: Probe): KvorumError {
    const { have, required } = countOf(need, (member) => this.#has(member, answers));
    return new KvorumError('read_timeout', `${have} of ${required} replicas answered (level ${batch.level})`);
  }

  stop(error: KvorumError): void {
    this.stopped = error;
    const batches = [...this.#open.values(), ...[...this.#probes.values()].map(({ batch }) => batch)];
    this.#open.clear();
    this.#probes.clear();
    for (const batch of batches) this.fail(batch, error);
  }
}

function sameDots(one: readonly Dot[], other: readonly Dot[]): boolean {
  if (one.length !== other.length) return false;
  return one.every(({ origin, seq }) => other.some((dot) => dot.origin === origin && dot.seq === seq));
}
