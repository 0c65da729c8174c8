import type { ReplicaId } from '../../../../base/brand.js';
import type { Prng } from '../../../../base/prng.js';
import type { Promotion } from '../../../../replica/router.js';
import { newestLeader } from '../../checks/semisync/convergence.js';
import { guarded } from '../../clients/client-network.js';
import { pick } from '../../plan/random.js';
import type { QuorumOperator, Stage } from '../../plan/nemesis/stage.js';
import type { CrashLoss, SimProcess } from '../../world/types.js';
import { DiskAtlas } from '../atlas.js';
import { FaultStage, IDLE_OPERATOR, type FaultStageOptions } from '../fault-stage.js';
import { Supervisor } from '../supervisor.js';

export interface SemisyncStageOptions extends FaultStageOptions {
  readonly prng: Prng;
  readonly onPromoted: (process: SimProcess, promotion: Promotion) => void;
}

/** The interval at which the operator checks for a leader. */
const WATCH_MS = 100;
/** The number of safe promotion attempts before the operator forces one, in runs that have used force before. */
const SAFE_PROMOTIONS_MAX = 4;

/**
 * The stage of a semisync group. The membership is fixed, so a member that loses its disk is gone for good. An operator
 * promotes a member when there is no leader and promotion is manual, or an earlier forced promotion left members whose
 * promises do not count.
 */
export class SemisyncStage extends FaultStage implements Stage {
  readonly atlas: DiskAtlas;
  readonly operator = IDLE_OPERATOR;
  readonly quorums: QuorumOperator;
  readonly supervisor: Supervisor;
  readonly #options: SemisyncStageOptions;
  /** The members that have been seen with a committed entry. */
  readonly #formed = new Set<ReplicaId>();
  readonly #smallestQuorum: number;
  #largestQuorum: number;
  #forced = false;
  #reach: readonly SimProcess[] | null = null;
  #leaderless = 0;
  #attempts = 0;
  /** Members with an unanswered promotion request, and the run of the process that received it. */
  readonly #asked = new Map<ReplicaId, object>();

  constructor(options: SemisyncStageOptions) {
    super(options);
    this.#options = options;
    const { semisync } = options.plan;
    this.#smallestQuorum = semisync?.allowAsync === true ? 0 : 1;
    this.#largestQuorum = Math.max(1, semisync?.writeQuorum ?? 1);
    this.atlas = new DiskAtlas(options.statistics, () => this.#mayDamage());
    this.supervisor = new Supervisor(this.world, options.statistics, this.atlas.isDamaged);
    this.quorums = {
      setQuorum: (share) => this.#setQuorum(share),
      promote: (process, force) => this.#promote(process, force),
    };
  }

  /** True once a forced promotion was requested, after which some members' promises may not count. */
  get forced(): boolean {
    return this.#forced;
  }

  /** True while a requested promotion is in progress. */
  get promoting(): boolean {
    return this.members().some(({ id, keyspace }) => keyspace !== null && this.#asked.get(id) === keyspace);
  }

  /** True once all members have joined the group, as bootstrap requires (rule M5). */
  get formed(): boolean {
    return this.members().every(({ id }) => this.#formed.has(id));
  }

  /** The number of members that must run for promotions, and for the largest write quorum that may be in force. */
  get needed(): number {
    const size = this.members().length;
    return Math.max(Math.floor(size / 2) + 1, size - this.#smallestQuorum, this.#largestQuorum + 1);
  }

  /** The operator's loop, which promotes a member after a period without a leader. It runs until the world ends. */
  watch(): void {
    const { plan, prng } = this.#options;
    const [, electionMs] = plan.knobs.electionTimeoutMs;
    for (const process of this.members()) if (isFormed(process)) this.#formed.add(process.id);
    this.#leaderless = this.#leads() === null ? this.#leaderless + 1 : 0;
    if (this.#leaderless === 0) this.#attempts = 0;
    const pollsBeforePromotion = Math.ceil((4 * electionMs) / WATCH_MS) + 2;
    const mayAct = plan.semisync?.promotion === 'manual' || this.#forced;
    if (mayAct && this.#leaderless >= pollsBeforePromotion) {
      this.#leaderless = 1;
      this.#attempts++;
      const running = this.#reached().filter(({ state }) => state === 'running');
      if (running.length > 0) {
        const force = this.#forced && this.#attempts > SAFE_PROMOTIONS_MAX;
        this.#promote(force ? mostAdvanced(running) : pick(prng, running), force);
      }
    }
    this.world.time.after(WATCH_MS, () => this.watch());
  }

  /** Restricts the operator to the given replicas. */
  reach(processes: readonly SimProcess[]): void {
    this.#reach = processes;
  }

  #reached(): readonly SimProcess[] {
    return this.#reach ?? this.members();
  }

  #leads(): SimProcess | null {
    const running = this.#reached().filter(({ state }) => state === 'running');
    return newestLeader(running) ?? null;
  }

  leader(): SimProcess | null {
    const running = this.members().filter(({ state }) => state === 'running');
    return newestLeader(running) ?? null;
  }

  crash(process: SimProcess, loss: CrashLoss, restartMs: number): void {
    this.supervisor.crash(process, loss, restartMs);
    this.atlas.wipeIfBroken(process);
  }

  /** Does nothing: semisync messages carry no clocks, and a ballot names its owner. */
  forge(): void {}

  /**
   * Allows one damaged disk per run, after bootstrap, and only if the other members suffice both for promotions at the
   * smallest possible write quorum and for writes at the largest.
   */
  #mayDamage(): boolean {
    const members = this.members();
    if (this.atlas.count > 0 || members.some(({ disk }) => disk.lies)) return false;
    return members.every((each) => isFormed(each)) && members.length - 1 >= this.needed;
  }

  #setQuorum(share: number): void {
    const { statistics } = this.#options;
    const gone = this.atlas.count + this.members().filter(({ disk }) => disk.lies).length;
    const largest = Math.max(1, this.members().length - 1 - gone);
    const writeQuorum = Math.round(this.#smallestQuorum + share * (largest - this.#smallestQuorum));
    this.#largestQuorum = Math.max(this.#largestQuorum, writeQuorum);
    this.leader()?.request((keyspace) => {
      keyspace.admin?.semisync?.setWriteQuorum(writeQuorum).then(
        () => statistics.semisync.quorumChanges++,
        () => statistics.semisync.quorumRefusals++,
      );
    });
  }

  #promote(process: SimProcess, force: boolean): void {
    const { onPromoted, statistics } = this.#options;
    const asked = process.request((keyspace) => {
      const semisync = keyspace.admin?.semisync ?? null;
      if (semisync === null) return;
      this.#asked.set(process.id, keyspace);
      semisync.promote(force).then(
        (promotion) => {
          this.#asked.delete(process.id);
          statistics.semisync.promotions++;
          if (promotion.lossPossible) statistics.semisync.forced++;
          guarded(this.world, () => onPromoted(process, promotion));
          return null;
        },
        () => {
          this.#asked.delete(process.id);
          statistics.semisync.promotionsRefused++;
        },
      );
    });
    if (asked && force) this.#forced = true;
  }
}

/** True if the member has a committed entry. */
function isFormed({ semisync }: SimProcess): boolean {
  return (semisync?.core?.commitIndex ?? 0) > 0;
}

/** The operator's choice for a forced promotion: the eligible member with the most advanced log. */
function mostAdvanced(running: readonly SimProcess[]): SimProcess {
  const rank = ({ semisync }: SimProcess): readonly [number, number, number] => {
    const core = semisync?.core ?? null;
    if (core === null) return [-1, 0, 0];
    return [core.status().diverged ? 0 : 1, core.termOf(core.lastIndex) ?? 0, core.lastIndex];
  };
  return running.reduce((best, process) => {
    const [a, b] = [rank(best), rank(process)];
    const at = a.findIndex((value, index) => value !== b[index]);
    return at >= 0 && (b[at] ?? 0) > (a[at] ?? 0) ? process : best;
  });
}
