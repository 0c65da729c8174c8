import type { OriginId, ReplicaId } from '../../../../base/brand.js';
import { compareTimestamps, covers, type Dot, type Timestamp, type Vector } from '../../../../base/dot.js';
import type { KvorumError } from '../../../../base/errors/error.js';
import type { Seen } from '../../../../replica/router.js';
import type { Shown } from '../../clients/leaderless/answer.js';
import { Violation, type SimProcess } from '../../world/types.js';
import { appliedBy, type LeaderlessFacts } from './facts.js';
import { nameOf, type KnownBatch, type KnownWrite } from './truth.js';

/** The parts of a client request that determine which responses are legal. */
export interface Asked {
  readonly key: string;
  readonly level: 'one' | 'quorum' | 'all';
  readonly seen: Seen | null;
  /** The versions that a write replaces, which the replica must also have applied. */
  readonly context?: readonly Dot[] | null;
}

type FloorWrite = Timestamp & Pick<KnownWrite, 'dot' | 'kind'>;

/** The oldest write that a quorum read may return, and the count of disk losses at which that was determined. */
export interface Floor {
  readonly write: FloorWrite | null;
  readonly damages: number;
}

export interface GuaranteeOptions {
  readonly engine: 'lww' | 'causal';
  readonly conflicts: 'lww' | 'siblings' | 'merge';
  readonly members: () => readonly ReplicaId[];
}

/** Checks the client-facing guarantees against ground truth at the moment a replica responds. */
export class GuaranteeChecks {
  readonly #facts: LeaderlessFacts;
  readonly #options: GuaranteeOptions;
  /** The session state of each write's client, keyed by the write's unique value. */
  readonly #expected = new Map<string, Seen>();
  /** Per key, the newest write acknowledged or read at a majority. */
  readonly #floors = new Map<string, FloorWrite>();
  #floorDamages = 0;
  readonly #acknowledged = new Map<OriginId, Set<number>>();

  constructor(facts: LeaderlessFacts, options: GuaranteeOptions) {
    this.#facts = facts;
    this.#options = options;
    facts.onNew((batch) => this.#onNew(batch));
    facts.whenLost(({ origin, seq }) => {
      this.#acknowledged.get(origin)?.delete(seq);
      this.#floors.clear();
    });
  }

  /** The acknowledged dots, except those lost with all disks that held them. */
  *acknowledged(): Generator<Dot, void> {
    for (const [origin, seqs] of this.#acknowledged) for (const seq of seqs) yield { origin, seq };
  }

  onSubmitted({ seen, value }: Asked & { readonly value: string | null }): void {
    if (seen !== null && value !== null) this.#expected.set(value, seen);
  }

  /** Checks that a write follows its client's session: in Lamport time and, for `causal`, in its dependencies. */
  #onNew(batch: KnownBatch): void {
    for (const write of batch.writes) {
      const seen = write.value === null ? undefined : this.#expected.get(write.value);
      if (seen !== undefined) this.#checkAfter(batch, write, seen);
    }
  }

  #checkAfter(batch: KnownBatch, write: KnownWrite, { counter, dots = [] }: Seen): void {
    if (counter !== undefined && write.counter <= counter) {
      throw new Violation(
        'above-what-was-seen',
        `${nameOf(batch.dot)} has counter ${write.counter}; its client had seen ${counter}`,
      );
    }
    if (this.#options.engine !== 'causal') return;
    const missing = dots.find((dot) => !covers(batch.dependencies, dot) && !this.#facts.truth.isLost(dot));
    if (missing === undefined) return;
    throw new Violation(
      'dependencies-complete',
      `${nameOf(batch.dot)} does not depend on ${nameOf(missing)}, which its client had seen`,
    );
  }

  onWritten(process: SimProcess, asked: Asked & { readonly value: string | null }, dot: Dot | null): void {
    this.checkSession(process, asked);
    if (dot === null) return this.#checkAbsent(process, asked);
    this.onAcknowledged(process, asked, dot);
    const batch = this.#facts.truth.batch(dot);
    const write = batch?.writes.findLast(({ key, value }) => key === asked.key && value === asked.value);
    if (batch === undefined || write === undefined) {
      if (this.#facts.truth.isLost(dot)) return;
      throw new Violation(
        'acknowledged-durable',
        `${process.id} acknowledges ${nameOf(dot)} for ${asked.key}, and another write has that position`,
      );
    }
    if (write.kind === 'delete' && asked.seen !== null) this.#checkAfter(batch, write, asked.seen);
    if (asked.level !== 'one') this.#raise(asked.key, write);
  }

  /** Checks that an acknowledged write is applied here, and as durable as its level requires. */
  onAcknowledged(process: SimProcess, asked: Asked, dot: Dot): void {
    const { id } = process;
    this.#facts.stats.acknowledged++;
    const name = nameOf(dot);
    if (!covers(appliedBy(process), dot))
      throw new Violation('acknowledged-applied', `${id} acknowledges ${name}, which it has not applied`);
    if (!this.#facts.everHeld(id, dot))
      throw new Violation('acknowledged-durable', `${id} acknowledges ${name}, which is not on its disk`);
    this.#checkLevel(`${id} acknowledges`, asked, dot);
    if (asked.level !== 'one') this.#checkRacks(process, dot);
    const seqs = this.#acknowledged.get(dot.origin) ?? new Set<number>();
    this.#acknowledged.set(dot.origin, seqs.add(dot.seq));
  }

  /** Checks a response without a dot, which is legal only for a delete of an absent key. */
  #checkAbsent(process: SimProcess, { key, value }: Asked & { readonly value: string | null }): void {
    if (value !== null)
      throw new Violation('acknowledged-durable', `${process.id} acknowledges a write of ${key} without its position`);
    this.#checkShown(process, key, { values: [] }, appliedBy(process));
  }

  #needed(level: Asked['level']): number {
    const members = this.#options.members().length;
    return level === 'all' ? members : level === 'quorum' ? Math.floor(members / 2) + 1 : 1;
  }

  /** Checks that a write is on the disks of as many distinct members as the level of a request requires. */
  #checkLevel(response: string, { level }: Asked, dot: Dot): void {
    const holding = this.#options.members().filter((member) => this.#facts.everHeld(member, dot));
    if (holding.length >= this.#needed(level)) return;
    throw new Violation(
      'level-before-reply',
      `${response} ${nameOf(dot)} at level ${level}; it is on the disks of ${holding.join(', ')}`,
    );
  }

  /** Checks that a write at a quorum is in two racks, if the members have two. */
  #checkRacks(process: SimProcess, dot: Dot): void {
    const members = this.#options.members();
    const racksOf = (ids: typeof members): number => new Set(ids.map((id) => process.rackOf(id))).size;
    const holding = members.filter((member) => this.#facts.everHeld(member, dot));
    if (racksOf(holding) >= Math.min(2, racksOf(members))) return;
    throw new Violation(
      'durable-racks',
      `${process.id} acknowledges ${nameOf(dot)}, which only the rack of ${holding.join(', ')} has`,
    );
  }

  #raise(key: string, write: FloorWrite): void {
    const before = this.#floors.get(key);
    if (before === undefined || compareTimestamps(before, write) < 0) this.#floors.set(key, write);
  }

  /** Taken when a read enters its replica: the read must reflect writes acknowledged before then (R + W > N). */
  floorOf(key: string, level: Asked['level']): Floor {
    const { damages } = this.#facts;
    // A lost disk may have been the intersection of two majorities.
    if (damages !== this.#floorDamages) this.#floors.clear();
    this.#floorDamages = damages;
    const write = level === 'one' ? null : (this.#floors.get(key) ?? null);
    return { write, damages };
  }

  onRead(process: SimProcess, asked: Asked, shown: Shown, floor: Floor): void {
    this.#facts.stats.reads++;
    this.checkSession(process, asked);
    const vector = appliedBy(process);
    this.#checkShown(process, asked.key, shown, vector);
    if (asked.level === 'one') return;
    const newest = this.#facts.truth.winner(asked.key, vector);
    const isUndamaged = floor.damages === this.#facts.damages;
    if (isUndamaged && floor.write !== null) this.#checkFresh(process, asked, newest, floor.write);
    if (newest === null) return;
    // Without read repair, a later read goes back only if all its respondents lack this write, which is rare.
    this.#checkLevel(`${process.id} reads ${asked.key} and shows`, asked, newest.dot);
    if (isUndamaged) this.#raise(asked.key, newest);
  }

  /** Checks that a read above level `one` shows its floor or a newer write. */
  #checkFresh(process: SimProcess, asked: Asked, newest: KnownWrite | null, floor: FloorWrite): void {
    // Once the queried members have collected a tombstone, the read correctly shows nothing.
    if (newest === null && floor.kind === 'delete') return;
    // With siblings, a newer write cannot stand in for the floor: a write that replaces it must depend on it.
    const isMissing = this.#options.conflicts === 'siblings' && !covers(appliedBy(process), floor.dot);
    if (newest !== null && compareTimestamps(newest, floor) >= 0 && !isMissing) return;
    throw new Violation(
      'quorum-read-freshness',
      `${process.id} reads ${asked.key} at level ${asked.level} and shows ${newest === null ? 'nothing' : nameOf(newest.dot)}; ` +
        `${nameOf(floor.dot)} was acknowledged before`,
    );
  }

  /** Checks that the replica has applied everything in the client's session (rule D4). */
  checkSession(process: SimProcess, { key, seen }: Asked): void {
    const vector = appliedBy(process);
    const missing = seen?.dots?.find((dot) => !covers(vector, dot) && !this.#facts.truth.isLost(dot));
    if (missing === undefined) return;
    throw new Violation(
      'session-honoured',
      `${process.id} serves ${key} to a client that has seen ${nameOf(missing)}; it has applied that origin only up to ${vector.get(missing.origin) ?? 0}`,
    );
  }

  /** Checks that a read returns exactly what the applied writes imply: no lost update and no resurrection. */
  #checkShown(process: SimProcess, key: string, shown: Pick<Shown, 'values'>, vector: Vector): void {
    const nowMs = process.leaderless?.reader.nowMs ?? 0;
    const { timeMaxMs, truth } = this.#facts;
    const siblings = this.#options.conflicts === 'siblings' && process.leaderless?.merges !== true;
    const winner = truth.winner(key, vector);
    const kept = siblings ? truth.siblings(key, vector) : winner === null ? [] : [winner];
    const may = kept.filter((write) => isVisible(write, nowMs)).map(named);
    // A value may be gone once cluster time has passed its expiry, even if that time is corrected later; a single fast
    // clock does not suffice. A batch also keeps only a limited number of siblings.
    const must = kept
      .filter((write) => isVisible(write, Math.max(nowMs, timeMaxMs)) && !truth.isCrowdedOut(write))
      .map(named);
    const is = shown.values.map(({ dot, value }) => `${nameOf(dot)} ${value}`);
    const isInOrder = is.every((text, at) => may.indexOf(text) > (at === 0 ? -1 : may.indexOf(is[at - 1] ?? '')));
    if (isInOrder && must.every((text) => is.includes(text))) return;
    throw new Violation(
      siblings ? 'siblings-kept' : 'read-shows-winner',
      `${process.id} shows ${is.map(short).join(', ') || 'nothing'} as ${key}; its applied writes require ` +
        `${must.map(short).join(', ') || 'nothing'}${winner === null ? '' : ` (newest: ${winner.kind} ${nameOf(winner.dot)})`}`,
    );
  }

  /** True if no member holds the write that a session with `counter` knows as `dot`. */
  #isGone(dot: Dot, counter = Infinity): boolean {
    const { truth } = this.#facts;
    // After a rollback, a batch that the session cannot have seen may reuse the dot while the request waits.
    if (truth.wasLost(dot) && (truth.batch(dot)?.counter ?? 0) > counter) return true;
    return truth.isLost(dot) || this.#facts.holders(dot).length === 0;
  }

  /** Checks that a refusal is justified: a dependency is missing here, or lost everywhere (rule D4). */
  onRefused(process: SimProcess, { context, seen }: Asked, { code }: KvorumError): void {
    if (code !== 'dependencies_not_satisfied' && code !== 'causal_history_lost') return;
    this.#facts.stats.refusals++;
    const vector = appliedBy(process);
    const missing = [...(seen?.dots ?? []), ...(context ?? [])].filter((dot) => !covers(vector, dot));
    if (missing.length === 0) {
      throw new Violation(
        'refused-with-reason',
        `${process.id} returns ${code}, although it has all writes of the client's session`,
      );
    }
    if (code === 'dependencies_not_satisfied') return;
    if (missing.some((dot) => this.#isGone(dot, seen?.counter))) return;
    throw new Violation(
      'refused-with-reason',
      `${process.id} says that ${missing.map(nameOf).join(', ')} is lost; it is on the disks of ` +
        missing.map((dot) => this.#facts.holders(dot).join(' and ')).join('; '),
    );
  }
}

const SHOWN = 40;

function short(text: string): string {
  return text.length > SHOWN ? `${text.slice(0, SHOWN)}…` : text;
}

function isVisible({ expiresAtMs, kind }: KnownWrite, nowMs: number): boolean {
  return kind === 'put' && (expiresAtMs === null || expiresAtMs > nowMs);
}

function named({ dot, value }: KnownWrite): string {
  return `${nameOf(dot)} ${value ?? ''}`;
}
