import type { ReplicaId } from '../../../../base/brand.js';
import { assertDefined } from '../../../../base/assert.js';
import type { Prng } from '../../../../base/prng.js';
import { stateOf } from '../../checks/leaderless/convergence.js';
import type { LeaderlessChecks } from '../../checks/leaderless/index.js';
import { nameOf } from '../../checks/leaderless/truth.js';
import type { LeaderlessAnswer } from '../../clients/leaderless/answer.js';
import { leaderlessKeysOf } from '../../clients/leaderless/intent.js';
import type { LeaderlessRequest, LeaderlessWire, SimLevel } from '../../clients/leaderless/wire.js';
import type { Workload } from '../../clients/workload.js';
import { chance, pick } from '../../plan/random.js';
import { HEALED_CLIENT_LINKS } from '../../plan/healed.js';
import { shuffled } from '../../plan/nemesis/stage.js';
import type { Plan } from '../../plan/plan.js';
import { Violation, type Observer, type SimProcess, type World } from '../../world/types.js';
import { abandon, healWorld, restoreMachine, resetLinks, startSoon, type Healing } from '../healing.js';
import { mustAnswer, mustServe, type RunUntil } from '../phases.js';
import { Probe, Service, type ProbeOptions, type ProbeRequests } from '../probe.js';
import type { Statistics } from '../statistics.js';
import type { LeaderlessStage } from './stage.js';

export interface LeaderlessLivenessOptions {
  readonly plan: Plan;
  readonly world: World;
  readonly stage: LeaderlessStage;
  readonly wire: LeaderlessWire;
  readonly workload: Pick<Workload, 'drain' | 'ended'>;
  readonly checks: LeaderlessChecks;
  readonly statistics: Statistics;
  readonly prng: Prng;
  readonly run: RunUntil;
}

/**
 * The liveness phase of a leaderless group. Any healed subset, even one replica, must serve and converge within a
 * bounded number of gossip rounds. With all members up, every tombstone must be collected.
 */
export class LeaderlessLiveness {
  readonly #options: LeaderlessLivenessOptions;
  #core: readonly SimProcess[] = [];
  #healing = false;
  #healedMs = 0;

  constructor(options: LeaderlessLivenessOptions) {
    this.#options = options;
  }

  /** The healed replicas, to which clients now send their requests. */
  get core(): readonly SimProcess[] {
    return this.#core;
  }

  /** Counts the bytes of batches sent after faults have ended. */
  get observer(): Observer {
    return {
      onMessage: (_process, _group, message) => {
        if (!this.#healing || message.type !== 'gossipDelta') return;
        for (const { encoded } of message.batches) {
          this.#options.statistics.leaderless.healedBytes += encoded.length;
        }
      },
    };
  }

  /** Heals the core and waits until it serves. Throws Violation. */
  async run(): Promise<void> {
    const { stage, wire, workload } = this.#options;
    this.#core = this.#chooseCore();
    stage.end();
    this.#heal();
    wire.links = HEALED_CLIENT_LINKS;
    workload.drain();
    const services = this.#core.map((process) => this.#serve(process));
    await mustServe(this.#options, 'healed replicas do', services);
  }

  /**
   * Chooses the replicas to heal. One must have kept its writer id, because new writer ids must reach it before
   * they write (rule G6). It must also serve reads, which a member with an empty disk refuses until it has caught up.
   */
  #chooseCore(): SimProcess[] {
    const { plan, prng, stage, world } = this.#options;
    const all = shuffled(prng, [...world.processes.values()]);
    if (plan.healAll) return all;
    const { facts } = this.#options.checks;
    const serves = ({ id, leaderless }: SimProcess): boolean =>
      leaderless?.unreadable === null && facts.of(id).image.seqOf(leaderless.core.origin) > 0;
    const whole = all.filter((process) => stage.isWhole(process));
    const first = whole.find(serves);
    if (first === undefined) return all;
    const others = whole.filter((process) => process !== first);
    const share = pick(prng, [0, 0.3, 0.7]);
    return [first, ...others.filter(() => chance(prng, share))];
  }

  #heal(): void {
    const healing: Healing = { ...this.#options, core: this.#core };
    const { stage, world } = this.#options;
    healWorld(healing, {
      allLinks: true,
      isHealed: (process) => this.#core.includes(process),
      revive: (process) => {
        stage.replaceDisk(process);
        restoreMachine(process);
        startSoon(world, process);
      },
      abandon: (process) => abandon(healing, process, 'dead'),
    });
    resetLinks(healing);
    this.#healing = true;
    this.#healedMs = world.time.nowMs;
    this.#countMissing();
  }

  /** Counts the bytes that core members lack from each other, a lower bound on what anti-entropy must send. */
  #countMissing(): void {
    const { facts } = this.#options.checks;
    const images = this.#core.map(({ id }) => facts.of(id).image);
    for (const origin of facts.truth.origins) {
      const newest = Math.max(0, ...images.map((image) => image.seqOf(origin)));
      for (const image of images) {
        for (let seq = image.seqOf(origin) + 1; seq <= newest; seq++) {
          this.#options.statistics.leaderless.missingBytes += facts.truth.batch({ origin, seq })?.bytes ?? 0;
        }
      }
    }
  }

  /** Probes a replica with a write at a random level that the core can meet, then a read that must return it. */
  #serve(process: SimProcess): Service<LeaderlessRequest, LeaderlessAnswer> {
    const { plan, prng } = this.#options;
    const members = plan.replicas;
    const levels: SimLevel[] = ['one'];
    if (2 * this.#core.length > members) levels.push('quorum');
    if (this.#core.length === members) levels.push('all');
    return new Service(probeOptionsOf(this.#options), process, probeRequestsOf(pick(prng, levels)));
  }

  /** Waits until every core member has all writes and the same state. Throws Violation. */
  async converge(): Promise<void> {
    const { plan, statistics, world } = this.#options;
    const { gossipMs } = assertDefined(plan.leaderless, 'the plan has leaderless settings');
    const beganMs = world.time.nowMs;
    // A member that lacks writes held only by dead members never becomes ready.
    const isReady = (member: SimProcess['leaderless']): boolean =>
      this.#core.length < plan.replicas || member?.core.ready === true;
    const members = (): (string | null)[] =>
      this.#core.map(({ leaderless }) =>
        isReady(leaderless) && leaderless !== null ? vectorOf(stateOf(leaderless)) : null,
      );
    let countFromMs = beganMs;
    const isOne = (): boolean => {
      if (!this.#core.every((process) => this.#exchanges(process))) countFromMs = world.time.nowMs;
      const [first = null, ...others] = members();
      return first !== null && others.every((state) => state === first);
    };
    await this.#options.run(beganMs + plan.livenessMs, isOne);
    if (!isOne()) {
      const said = members().map((state, at) => `${this.#core[at]?.id ?? ''} ${state ?? 'is not ready'}`);
      throw new Violation('convergence', `no convergence within ${plan.livenessMs} ms: ${said.join('; ')}`);
    }
    const rounds = (world.time.nowMs - countFromMs) / gossipMs;
    statistics.leaderless.convergedRounds += rounds;
    const noticed = this.#core.length < plan.replicas ? ROUNDS_TO_NOTICE : 0;
    if (rounds > roundsMax(this.#core.length) + noticed) {
      throw new Violation(
        'convergence-rounds',
        `${this.#core.length} replicas needed ${rounds.toFixed(1)} gossip intervals to converge`,
      );
    }
    this.#checkBytes();
    this.#checkPresent();
    if (this.#core.length === plan.replicas) await this.#collect(beganMs);
  }

  /**
   * True if the member can gossip: it is running, and not waiting for a slow disk operation that began before healing.
   */
  #exchanges({ disk, leaderless }: SimProcess): boolean {
    return leaderless !== null && (disk.busySinceMs ?? this.#healedMs) >= this.#healedMs;
  }

  #checkBytes(): void {
    const { plan, statistics } = this.#options;
    const { healedBytes, missingBytes } = statistics.leaderless;
    if (plan.faults.includes('hostile')) return; // Forged digests cause futile requests.
    if (healedBytes <= BYTES_FACTOR * missingBytes + BYTES_SLACK) return;
    throw new Violation(
      'bytes-by-difference',
      `${healedBytes} bytes of batches were sent; ${missingBytes} were missing`,
    );
  }

  /** Checks that every acknowledged write is present, except those on lost disks or only on dead members. */
  #checkPresent(): void {
    const { checks } = this.#options;
    const vector = this.#core[0]?.leaderless?.kv.vector;
    const holders = new Set<ReplicaId>(this.#core.map(({ id }) => id));
    for (const dot of checks.guarantees.acknowledged()) {
      if ((vector?.get(dot.origin) ?? 0) >= dot.seq) continue;
      const held = checks.facts.holders(dot);
      if (this.#core.length < this.#options.plan.replicas && !held.some((id) => holders.has(id))) continue;
      throw new Violation(
        'acknowledged-present',
        `${nameOf(dot)} was acknowledged, is on the disks of ${held.join(', ') || 'no member'}, and is missing at the end`,
      );
    }
  }

  /** Checks that, with all members up, every delete becomes stable and its tombstone is collected (rule G6). */
  async #collect(beganMs: number): Promise<void> {
    const { plan, world } = this.#options;
    const left = (): number[] => this.#core.map(({ leaderless }) => leaderless?.kv.tombstones.count ?? -1);
    const isClean = (): boolean => left().every((count) => count === 0);
    await this.#options.run(Math.max(world.time.nowMs, beganMs) + 2 * plan.livenessMs, isClean);
    if (isClean()) return;
    const blocked = this.#core.map(({ id, leaderless }, at) => {
      const status = leaderless?.status();
      return `${id} has ${left()[at]}, stable to ${status?.stable}, blocked by ${status?.stableBlockedBy.join(' ')}`;
    });
    throw new Violation('tombstones-collected', `tombstones are left: ${blocked.join('; ')}`);
  }

  /** Reads every key on every core replica. The wire checks each result. */
  async readBack(): Promise<void> {
    const probeOptions = probeOptionsOf(this.#options);
    const probes = this.#core.flatMap((process) =>
      leaderlessKeysOf(this.#options.plan.clients).map((key) => {
        return new Probe(
          probeOptions,
          () => process,
          { type: 'read', key, level: 'one', seen: null },
          () => undefined,
        );
      }),
    );
    await mustAnswer(this.#options, 'replicas that served do', probes);
    const roots = new Set(this.#core.map(({ leaderless }) => leaderless?.kv.root().hash));
    if (roots.size > 1 && new Set(this.#core.map(({ leaderless }) => leaderless && stateOf(leaderless))).size === 1) {
      throw new Violation('convergence', 'members with equal version vectors have different states');
    }
  }
}

/** The limit on gossip rounds until running members converge: logarithmic, plus a constant (rule G4). */
function roundsMax(members: number): number {
  return ROUNDS_BASE + ROUNDS_PER_DOUBLING * Math.ceil(Math.log2(Math.max(1, members)));
}
const ROUNDS_BASE = 8;
const ROUNDS_PER_DOUBLING = 4;
/** Extra rounds to detect a dead member behind a live link (phi 8 of an exponential distribution). */
const ROUNDS_TO_NOTICE = 19;
/** The allowed ratio of bytes sent to bytes missing. Several members may send a batch, and clients still write. */
const BYTES_FACTOR = 8;
const BYTES_SLACK = 32_768;

function vectorOf(state: string): string {
  return state.split(' collected ')[0] ?? '';
}

type Asked = Pick<LeaderlessLivenessOptions, 'world' | 'wire' | 'plan'>;

/** The allowance for network delay on top of a replica's own request timeout. */
const ON_THE_WAY_MS = 200;

function probeOptionsOf({ plan, wire, world }: Asked): ProbeOptions<LeaderlessRequest, LeaderlessAnswer> {
  return {
    time: world.time,
    wire,
    timeoutMs: plan.knobs.requestTimeoutMs + ON_THE_WAY_MS,
    timedOut: { type: 'timeout' },
    isFinal: ({ type }) => type === 'written' || type === 'read',
  };
}

function probeRequestsOf(level: SimLevel): ProbeRequests<LeaderlessRequest, LeaderlessAnswer> {
  return {
    write: (key, value) => ({ type: 'write', key, level, seen: null, value, ttlMs: null, context: [] }),
    read: (key) => ({ type: 'read', key, level: 'one', seen: null }),
    shows: (answer, value) => answer.type === 'read' && answer.shown.values.some((shown) => shown.value === value),
    describe: (answer) => ({ ...answer, vector: undefined }),
    status: ({ leaderless, state }) => (leaderless === null ? state : leaderless.status().state),
  };
}
