import type { OriginId, ReplicaId } from '../../../base/brand.js';
import { covers, type Dot } from '../../../base/dot.js';
import type { Leaderless } from '../../../engines/leaderless/leaderless.js';
import type { GossipDigest } from '../../../engines/leaderless/messages.js';
import type { DottedView } from '../../../kv/dotted/index.js';
import type { Settled } from '../../../kv/merged/effects.js';
import type { CommandResult } from '../../../kv/types.js';
import type { ClusterTime } from './cluster-time.js';
import type { Upkeep } from './merge-executor.js';
import type { WritePath } from './write-path.js';

/** The least time between two barriers. */
const INTERVAL_MS = 500;

export interface SettlerOptions {
  readonly self: ReplicaId;
  readonly core: Pick<Leaderless, 'aliveMembers' | 'isRetired' | 'members' | 'origin' | 'ready' | 'retired'>;
  readonly kv: DottedView;
  readonly time: Pick<ClusterTime, 'deletable' | 'knows'>;
  readonly writes: Pick<WritePath, 'submit'>;
  mayWrite(): boolean;
}

interface Barrier {
  /** The stable counter, retired origins and expiry time from before the marker was written. */
  readonly settled: Settled;
  readonly expiring: NonNullable<Upkeep['expiring']>;
  readonly marker: Dot & { readonly counter: number };
  /** The first digest of each peer that covers the marker. */
  readonly reports: Map<ReplicaId, Pick<GossipDigest, 'origin' | 'vector'>>;
}

/**
 * Lets a merging group drop metadata and expired keys (kv/merged/DESIGN.md). A member's log is durable in order, so a digest
 * that covers the marker also covers all that this member had executed before the marker was written.
 */
export class Settler {
  readonly #options: SettlerOptions;
  #barrier: Barrier | null = null;
  #isWriting = false;
  #nextMs = 0;

  constructor(options: SettlerOptions) {
    this.#options = options;
  }

  /** True if the settler has work that no tombstone and no expiring key stands for. */
  get needsTicks(): boolean {
    return this.#options.kv.merged.isUsed && this.#unsettledOrigins.length > 0;
  }

  get #unsettledOrigins(): readonly OriginId[] {
    const { core, kv } = this.#options;
    return core.retired.filter((origin) => kv.vector.has(origin) && !kv.merged.settledOrigins.has(origin));
  }

  onDigest({ from, origin, vector }: GossipDigest): void {
    if (this.#barrier === null) return;
    const { marker, reports } = this.#barrier;
    const has = new Map(vector.map((dot) => [dot.origin, dot.seq]));
    const known = reports.get(from);
    // A peer that has lost data may have reported writes that never arrive.
    if (known?.origin === origin && known.vector.every((dot) => covers(has, dot))) return;
    if (covers(has, marker)) reports.set(from, { origin, vector });
    else reports.delete(from);
  }

  /** Takes the next step; called once per tick. Throws `checkpoint_corrupt`. */
  check(nowMs: number): void {
    const { core, self, time } = this.#options;
    if (this.#isWriting || !core.ready || core.members.some((id) => id < self) || !this.#options.mayWrite()) return;
    // An origin may have been reinstated since the barrier began.
    if (this.#barrier?.settled.origins.every((origin) => core.isRetired(origin)) === false) this.#barrier = null;
    if (this.#barrier !== null) {
      if (this.#isPassed(this.#barrier)) this.#settle(this.#barrier);
    } else if (nowMs >= this.#nextMs) {
      this.#nextMs = nowMs + INTERVAL_MS;
      // Until the other clocks have reported, the time is this member's own, which may be ahead.
      const knowsTime = core.members.every((id) => id === self || time.knows(id));
      if (knowsTime && core.aliveMembers().length === core.members.length) this.#begin();
    }
  }

  #begin(): void {
    const { collectedTo: counter, merged } = this.#options.kv;
    const expiring = this.#options.time.deletable();
    const origins = this.#unsettledOrigins;
    const hasExpired = merged.expiredKeys(expiring.fromMs, expiring.toMs, 1).length > 0;
    if (origins.length === 0 && !hasExpired && !merged.hasUnsettled(counter)) return;
    this.#write({ expired: [] }, ({ dot, revision }) => {
      const marker = { ...(dot as Dot), counter: revision };
      this.#barrier = { settled: { counter, origins }, expiring, marker, reports: new Map() };
    });
  }

  #isPassed({ marker, reports }: Barrier): boolean {
    const { core, kv, self } = this.#options;
    if (kv.collectedTo < marker.counter) return false;
    const writers = new Set<OriginId>([core.origin]);
    for (const peer of core.members.filter((id) => id !== self)) {
      const report = reports.get(peer);
      if (report?.vector.every((dot) => covers(kv.vector, dot) || core.isRetired(dot.origin)) !== true) return false;
      writers.add(report.origin);
    }
    // No member reports for an abandoned origin, whose last batches may still be in flight.
    return [...kv.vector].every(([origin, seq]) => seq === 0 || writers.has(origin) || core.isRetired(origin));
  }

  #settle({ expiring, settled }: Barrier): void {
    const upkeep: Upkeep = { settled, expiring, expired: [] };
    this.#write(upkeep, () => {
      if (upkeep.expired.length === 0) this.#barrier = null;
    });
  }

  /** A later check repeats a write that has failed. */
  #write(upkeep: Upkeep, then: (result: CommandResult) => void): void {
    const end = (): void => {
      this.#isWriting = false;
    };
    const onResult = (_token: number, result: CommandResult): void => {
      end();
      then(result);
    };
    this.#isWriting = true;
    this.#options.writes.submit(
      { operations: [], upkeep },
      { needsMember: true, onResult, onPut: end, onError: end },
      0,
    );
  }
}
