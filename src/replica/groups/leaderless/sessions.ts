import { replicaOf, type ReplicaId } from '../../../base/brand.js';
import type { Clock } from '../../../base/clock.js';
import type { Dot, Vector } from '../../../base/dot.js';
import { KvorumError } from '../../../base/errors/error.js';
import { unmet } from '../../../kv/dotted/merge.js';
import { SessionWaits, tooManyWait } from '../common/session-waits.js';
import type { RequestOptions, WriteOptions } from '../../router.js';
import type { WaitOutcome, ReplicationWaits } from './replication-waits.js';
import type { LeaderlessStats } from './stats.js';

const NOTHING: readonly Dot[] = [];

export interface SessionsOptions {
  readonly self: ReplicaId;
  readonly clock: Clock;
  readonly replicationWaits: ReplicationWaits;
  readonly stats: LeaderlessStats;
  /** The default and maximum wait of a request. */
  readonly waitMs: number;
  /** The version vector of the locally applied writes. */
  vector(): Vector;
  stopped(): KvorumError;
}

interface Waiter {
  readonly dots: readonly Dot[];
  readonly onCovered: () => void;
}

/**
 * Delays a request until this replica has fetched the writes that its client has seen elsewhere. Requests whose writes
 * are here run in their order of arrival, because two of them may belong to one pipeline.
 */
export class Sessions extends SessionWaits {
  readonly #options: SessionsOptions;
  readonly #waiters = new Set<Waiter>();

  constructor(options: SessionsOptions) {
    super(options.clock, options.waitMs);
    this.#options = options;
  }

  get waiting(): number {
    return this.#waiters.size;
  }

  /**
   * The writes that a request must wait for: those of its session that are not applied here, or all of them if it would
   * overtake a request that is about to run. Those of a causal context count too: a write must not replace values that
   * have not arrived yet.
   */
  awaited(options: Pick<WriteOptions, 'context' | 'seen'> | undefined): readonly Dot[] {
    const seen = options?.seen?.dots ?? NOTHING;
    const context = options?.context ?? NOTHING;
    if (seen.length === 0 && context.length === 0) return NOTHING;
    const missing = unmet([...seen, ...context], this.#options.vector());
    if (missing.length === 0) for (const { dots } of this.#waiters) if (this.#isHere(dots)) return seen;
    return missing;
  }

  /** Fetches `dots`, and calls exactly one of `onCovered` and `onError`. */
  wait(
    dots: readonly Dot[],
    request: RequestOptions | undefined,
    onCovered: () => void,
    onError: (error: KvorumError) => void,
  ): void {
    const { clock, replicationWaits, self, stats } = this.#options;
    const deadlineMs = this.deadlineOf(request, onError);
    if (deadlineMs === null) return;
    const startMs = clock.monotonicMs();
    const waiter = { dots, onCovered };
    this.#waiters.add(waiter);
    stats.dependencyWaits++;
    replicationWaits.start(dots, [{ members: [self], count: 1 }], deadlineMs, (end) => {
      stats.dependencyWaitMs += clock.monotonicMs() - startMs;
      if (!this.#waiters.has(waiter)) return;
      // A full sync that is not durable yet may have merged the writes; new requests are served from it too.
      const mayBeHere = end.result === 'timeout' || end.result === 'lost';
      if (end.result === 'covered' || (mayBeHere && this.#isHere(dots))) return this.#runUpTo(waiter);
      this.#waiters.delete(waiter);
      onError(this.#refusal(end, dots));
    });
  }

  /** Runs `last`, after the earlier requests whose writes are here but not yet reported by the engine. */
  #runUpTo(last: Waiter): void {
    for (const waiter of this.#waiters) {
      if (waiter !== last && !this.#isHere(waiter.dots)) continue;
      this.#waiters.delete(waiter);
      waiter.onCovered();
      if (waiter === last) return;
    }
  }

  #isHere(dots: readonly Dot[]): boolean {
    return unmet(dots, this.#options.vector()).length === 0;
  }

  #refusal({ result, missing }: WaitOutcome, dots: readonly Dot[]): KvorumError {
    const vector = this.#options.vector();
    const lacks = (missing.length > 0 ? missing : dots).map(({ origin, seq }) => ({
      replica: replicaOf(origin),
      have: vector.get(origin) ?? 0,
      need: seq,
    }));
    if (result === 'lost') return new KvorumError('causal_history_lost', undefined, { extra: { missing: lacks } });
    if (result === 'busy') return tooManyWait();
    if (result === 'stopped') return this.#options.stopped();
    this.#options.stats.dependencyTimeouts++;
    return new KvorumError('dependencies_not_satisfied', undefined, { extra: { missing: lacks } });
  }
}
