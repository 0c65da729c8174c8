import type { GroupId, OriginId, ReplicaId } from '../../../../base/brand.js';
import { covers, type Dot, type Vector } from '../../../../base/dot.js';
import type { EngineMessage } from '../../../../engines/messages.js';
import type { OriginBatch } from '../../../../engines/leaderless/types.js';
import type { LeaderlessMember } from '../../../../replica/groups/leaderless/member.js';
import { Violation, type Observer, type SimProcess } from '../../world/types.js';
import { appliedBy, type LeaderlessFacts } from './facts.js';
import { nameOf } from './truth.js';

/** The writes that the current run of a process has received, by source. */
interface Run {
  /** The vector of the initial checkpoint, advanced by each batch applied since, including those of log replay. */
  readonly applied: Map<OriginId, number>;
  /** The join of the vectors of all full syncs sent to this run, any of which may have been merged. */
  readonly brought: Map<OriginId, number>;
}

/**
 * Checks causal delivery (rule D1): a batch is applied only when durable, exactly once, in its origin's order without
 * gaps, and after its dependencies. A member's vector must cover only applied batches and full syncs.
 */
export class DeliveryChecks implements Observer {
  readonly #facts: LeaderlessFacts;
  readonly #causal: boolean;
  readonly #runs = new Map<ReplicaId, Run>();

  constructor(facts: LeaderlessFacts, engine: 'lww' | 'causal') {
    this.#facts = facts;
    this.#causal = engine === 'causal';
  }

  /** Resets the tracking, because messages sent to the previous run of the process never reach this one. */
  onStarted({ id }: SimProcess): void {
    this.#runs.set(id, { applied: new Map(), brought: new Map() });
  }

  /** Seeds the applied vector from the checkpoint. The checkpoint is opened after `onStarted`. */
  onCheckpointFound({ id }: SimProcess): void {
    const applied = this.#runs.get(id)?.applied;
    for (const [origin, seq] of this.#facts.of(id).image.checkpoint) applied?.set(origin, seq);
  }

  onMessage(_process: SimProcess, _group: GroupId, message: EngineMessage): void {
    if (message.type !== 'fullSyncEnd') return;
    const brought = this.#runs.get(message.to)?.brought;
    for (const { origin, seq } of message.vector) brought?.set(origin, Math.max(brought.get(origin) ?? 0, seq));
  }

  onTurn(process: SimProcess): void {
    for (const [origin, seq] of appliedBy(process)) {
      const reach = this.#reachOf(process.id, origin);
      if (seq <= reach) continue;
      throw new Violation(
        'delivered-in-order',
        `the version vector of ${process.id} is at ${nameOf({ origin, seq })}; applied batches and full syncs end at ${reach}`,
      );
    }
  }

  /** The highest sequence number of `origin` that the process can hold without a gap. */
  #reachOf(id: ReplicaId, origin: OriginId): number {
    const run = this.#runs.get(id);
    return Math.max(run?.applied.get(origin) ?? 0, run?.brought.get(origin) ?? 0);
  }

  onDelivered(process: SimProcess, _group: GroupId, batch: OriginBatch): void {
    const { id, leaderless, state } = process;
    // A member replays its log before it is visible: at the start, or once the system group has placed it here again.
    if (leaderless === null && state !== 'starting' && state !== 'running') {
      throw new Violation('delivered-in-order', `${id} applies while it is down`);
    }
    const name = nameOf(batch);
    if (!this.#facts.of(id).image.covers(batch)) {
      throw new Violation('applied-durable', `${id} applies ${name}, which is not on its disk`);
    }
    this.#checkOrder(id, leaderless, batch);
    if (leaderless !== null) this.#checkDependencies(id, leaderless.kv.vector, batch);
  }

  #checkOrder(id: ReplicaId, member: LeaderlessMember | null, { origin, seq }: Dot): void {
    const applied = this.#runs.get(id)?.applied;
    const last = applied?.get(origin) ?? 0;
    const reach = this.#reachOf(id, origin);
    const stands = member?.kv.vector.get(origin) ?? seq;
    if (seq <= last || seq > reach + 1 || stands !== seq) {
      throw new Violation(
        'delivered-in-order',
        `${id} applies ${origin}:${seq} after ${last}, but full syncs reach ${reach} and its version vector is at ${stands}`,
      );
    }
    applied?.set(origin, seq);
  }

  #checkDependencies(id: ReplicaId, vector: Vector, batch: OriginBatch): void {
    const known = this.#facts.truth.batch(batch);
    const past = known?.execution?.seen ?? (this.#causal ? known?.dependencies : undefined);
    for (const [origin, seq] of past ?? []) {
      const dot = { origin, seq };
      if (covers(vector, dot) || this.#facts.truth.isLost(dot)) continue;
      throw new Violation(
        'dependencies-first',
        `${id} applies ${nameOf(batch)}, which depends on ${nameOf(dot)}; it has applied that origin only up to ${vector.get(origin) ?? 0}`,
      );
    }
  }
}
