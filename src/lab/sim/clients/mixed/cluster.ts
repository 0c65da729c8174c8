import type { GroupId, ReplicaId } from '../../../../base/brand.js';
import { KvorumError } from '../../../../base/errors/error.js';
import type { Prng } from '../../../../base/prng.js';
import { isLeaderless } from '../../../../replica/groups/any-member.js';
import { SUPPORTED_LEVEL } from '../../../../state-machine/supported-level.js';
import { ClockLimits, RIGHT_MS } from '../../checks/mixed/clocks.js';
import type { ExpiryRules } from '../../checks/mixed/expiry.js';
import { Ledger, type HistoryId } from '../../checks/mixed/ledger.js';
import { LockCheck } from '../../checks/mixed/lock.js';
import { LostWrites } from '../../checks/mixed/lost-writes.js';
import { QueueCheck } from '../../checks/mixed/queue.js';
import { RecreatedTokensCheck } from '../../checks/mixed/recreated-tokens.js';
import type { MixedPlan, Plan } from '../../plan/plan.js';
import type { Statistics } from '../../runner/statistics.js';
import { exponential } from '../../world/chance.js';
import { forwardTo } from '../../world/forward.js';
import { MIXED_KEYSPACE } from '../../world/options.js';
import type { Served } from '../../world/served.js';
import { Violation, type Observer, type SimProcess, type World } from '../../world/types.js';
import { ClientNetwork, type NoAnswer } from '../client-network.js';
import { ApiFrontend } from './front.js';
import type { Done, Failed, MixedRequest, WatchMessage, WatchRequest } from './messages.js';
import type { WriteStream } from '../../checks/mixed/stream.js';

/** An upper bound on nearly all message delays between replicas. */
const LINK_DELAY_MS = 100;
const BAD_LINK_DELAY_MS = 250;

export interface ClusterOptions {
  readonly plan: Plan;
  readonly mixed: MixedPlan;
  readonly world: World;
  readonly prng: Prng;
  readonly statistics: Statistics;
  /** The replicas that were removed without a handover. */
  readonly givenUp: ReadonlySet<ReplicaId>;
  /** Whether the system group has committed the drop of `history`. */
  readonly isDropped: (history: HistoryId) => boolean;
  /** Whether a split is in progress, so that clients can aim requests at it. */
  readonly isSplitting: () => boolean;
  /** As `isSplitting`, for the move of a partition. */
  readonly isMoving: () => boolean;
  /** The group of which every copy was damaged, so that a request may fail with the damage; null if none. */
  readonly beyondRepair: () => GroupId | null;
  /** Called when a request reaches a replica. The returned function sees the response as the replica sends it. */
  readonly onRequest?: (at: SimProcess, request: MixedRequest) => (answer: Done | Failed) => void;
  readonly trace: ((client: string, line: string) => void) | undefined;
}

/** The context shared by the mixed workload's clients: virtual time, links to the replicas, and cross-client checks. */
export class Cluster {
  readonly isOrdered: boolean;
  readonly ledger: Ledger;
  readonly locks = new LockCheck();
  readonly recreatedTokens = new RecreatedTokensCheck();
  readonly lostWrites: LostWrites;
  /** The job queues, which the first split puts into different partitions. */
  readonly queues = [new QueueCheck('{b}jobs', false), new QueueCheck('{d}jobs', true)];
  readonly expiryRules: ExpiryRules;
  readonly clientNetwork: ClientNetwork;
  readonly statistics: Statistics;
  readonly isDropped: ClusterOptions['isDropped'];
  readonly isSplitting: ClusterOptions['isSplitting'];
  readonly isMoving: ClusterOptions['isMoving'];
  /** The streams that are being written. */
  readonly streams = new Set<WriteStream>();
  readonly trace: ClusterOptions['trace'];
  /** True until the fault phase begins. */
  isSettingUp = true;
  /** True once faults have ended. Clients then start no long operations. */
  isDraining = false;
  readonly #options: ClusterOptions;
  readonly #clocks: ClockLimits;
  #upgradedAtMs = Number.POSITIVE_INFINITY;
  /** The time since which no running replica awaits the switch to `conflicts: merge`. */
  #mergesSinceMs = Number.NEGATIVE_INFINITY;

  constructor(options: ClusterOptions) {
    const { mixed, plan, prng, world } = options;
    this.#options = options;
    this.isOrdered = plan.leaderless === undefined;
    this.ledger = new Ledger(this.isOrdered);
    const delayMs = plan.faults.includes('network') ? BAD_LINK_DELAY_MS : LINK_DELAY_MS;
    this.clientNetwork = new ClientNetwork(world, plan.clientLinks, prng.fork('courier'));
    this.lostWrites = new LostWrites(options.givenUp);
    this.#clocks = new ClockLimits(() => this.replicas);
    this.expiryRules = { isOrdered: this.isOrdered, skewMs: skewOf(plan, mixed), delayMs, clocks: this.#clocks };
    this.statistics = options.statistics;
    this.isDropped = options.isDropped;
    this.isSplitting = options.isSplitting;
    this.isMoving = options.isMoving;
    this.trace = options.trace;
  }

  get ballastBytes(): number {
    return this.#options.mixed.calm?.ballastBytes ?? 0;
  }

  get heapBytes(): number {
    return this.#options.plan.knobs.heapBytes ?? Number.POSITIVE_INFINITY;
  }

  /** Includes the replicas that are joining or leaving. */
  get replicas(): readonly SimProcess[] {
    return [...this.#options.world.processes.values()];
  }

  get network(): World['network'] {
    return this.#options.world.network;
  }

  get observer(): Observer {
    return forwardTo([
      this.clientNetwork.observer,
      this.#clocks,
      this.lostWrites,
      { onTurn: () => this.#clocks.note(this.nowMs, leads) },
      { onTurn: () => this.#noteMerging() },
    ]);
  }

  /** Whether a replica may have lacked a feature at `calledMs`: the level had not yet risen on all of them. */
  mayBeOldAt(calledMs: number): boolean {
    return calledMs <= this.#upgradedAtMs;
  }

  get isAmidFaults(): boolean {
    return !this.isSettingUp && !this.isDraining;
  }

  /** Names the group and the term in which a leader takes writes to a key; null without a leader, and in a write stall. */
  tenureOf(key: string): string | null {
    const tenures = this.replicas.flatMap(({ served }) => {
      const keyspace = served?.keyspace(MIXED_KEYSPACE);
      const partition = keyspace?.partitions?.groups[keyspace.partitions.of(key)] ?? keyspace;
      const group = partition?.leader()?.isSelf === true ? partition.admin?.status().group : undefined;
      const member = group === undefined ? undefined : served?.members.get(group);
      if (member === undefined || isLeaderless(member)) return [];
      return member.isStalled ? null : `${group} ${member.term}`;
    });
    return tenures.length === 0 || tenures.includes(null) ? null : tenures.join();
  }

  /** Whether an error message names a damaged block of the group that is beyond repair. */
  isLastingDamage(message: string): boolean {
    const group = this.#options.beyondRepair();
    return this.replicas.some(({ disk }) => disk.damageNamedBy(message)?.group === group);
  }

  /** The keyspace's history on a replica; null if the replica does not know the keyspace. */
  historyAt(served: Served): HistoryId | null {
    return this.#options.mixed.isCreated ? served.createdAt(MIXED_KEYSPACE) : 0;
  }

  /** How many partitions each creation of the keyspace begins with. */
  get firstPartitions(): number {
    return this.#options.mixed.partitions;
  }

  get engine(): Plan['engine'] {
    return this.#options.plan.engine;
  }

  get knobs(): Plan['knobs'] {
    return this.#options.plan.knobs;
  }

  get merging(): Plan['merging'] {
    return this.#options.plan.merging;
  }

  /** Whether the keyspace merges at some replica. */
  get merges(): boolean {
    return this.replicas.some(({ served }) => served?.keyspace(MIXED_KEYSPACE)?.leaderless?.conflicts === 'merge');
  }

  /** Whether a replica may have refused a request sent at `calledMs` because its keyspace did not merge yet. */
  mayAwaitMergeAt(calledMs: number): boolean {
    this.#noteMerging();
    return calledMs <= this.#mergesSinceMs;
  }

  #noteMerging(): void {
    if (this.merging === undefined || this.#options.plan.leaderless?.conflicts === 'merge') return;
    const isAwaited = this.replicas.some(({ served }) => served?.merges(MIXED_KEYSPACE) === false);
    this.#mergesSinceMs = isAwaited ? Number.POSITIVE_INFINITY : Math.min(this.#mergesSinceMs, this.nowMs);
  }

  get isPlaced(): boolean {
    return this.#options.mixed.copies !== undefined;
  }

  get nowMs(): number {
    return this.#options.world.time.nowMs;
  }

  /** The timeout of one attempt, slightly longer than a replica's request timeout. */
  get attemptMs(): number {
    return this.#options.plan.knobs.requestTimeoutMs + 100;
  }

  /** Sets a timer whose task may resolve promises, and returns a function that cancels it. */
  after(delayMs: number, task: () => void): () => void {
    const { time } = this.#options.world;
    return time.after(Math.max(0, delayMs), () => {
      time.settle();
      task();
    });
  }

  sleep(delayMs: number): Promise<void> {
    return new Promise((resolve) => this.after(delayMs, resolve));
  }

  /** Ends the run with an error, without throwing it through production code that might catch it. */
  fail(error: unknown): void {
    const detail = error instanceof Error ? (error.stack ?? error.message) : String(error);
    this.#options.world.time.violate(error instanceof Violation ? error : new Violation('checker-failed', detail));
  }

  /** Runs a check inside a callback of production code, and ends the run if it throws. */
  guard(check: () => void): void {
    try {
      check();
    } catch (error) {
      this.fail(error);
    }
  }

  /** Sends one attempt. Without a response within `timeoutMs` its outcome is unknown. */
  send(to: SimProcess, request: MixedRequest, token: string | null, timeoutMs: number): Promise<Done | Failed> {
    return new Promise((resolve) => {
      const end = (answer: Done | Failed | NoAnswer): void => {
        stop();
        cancel();
        this.#options.world.time.settle();
        resolve(answer.type === 'done' ? answer : failureOf(answer));
      };
      const enter = (reply: (answer: Done | Failed) => void): boolean =>
        this.#enter(to, request.keyspace, (front) => {
          const observe = this.#options.onRequest?.(to, request);
          const observed = (answer: Done | Failed): void => {
            this.guard(() => observe?.(answer));
            reply(answer);
          };
          front.serve(request, token, this.#checking(to, front, observed));
        });
      const stop = this.clientNetwork.send(to, enter, end);
      const cancel = this.after(timeoutMs, () => end({ type: 'lost' }));
    });
  }

  /** Opens a watch connection and returns a function that closes it. Messages arrive in order; `failed` is the last. */
  watch(to: SimProcess, request: WatchRequest, onMessage: (message: WatchMessage) => void): () => void {
    let isOpen = true;
    let arrivalMs = 0;
    let closeThere: (() => void) | null = null;
    const send = (message: WatchMessage): void => {
      const { delayMeanMs, delayMinMs } = this.clientNetwork.links;
      const delayMs = delayMinMs + delayMeanMs * exponential(this.#options.prng);
      arrivalMs = Math.max(arrivalMs + 0.002, this.nowMs + delayMs);
      this.after(arrivalMs - this.nowMs, () => {
        if (isOpen) this.guard(() => onMessage(message));
      });
    };
    const open = (front: ApiFrontend): void => {
      if (isOpen) closeThere = front.watch(request, this.#checking(to, front, send));
    };
    const stop = this.clientNetwork.send<never>(
      to,
      () => this.#enter(to, request.keyspace, open),
      (broken) => send(failureOf(broken)),
    );
    return () => {
      isOpen = false;
      stop();
      if (closeThere !== null) to.request(closeThere);
    };
  }

  #enter(process: SimProcess, named: string | undefined, use: (front: ApiFrontend) => void): boolean {
    if (
      this.nowMs < this.#upgradedAtMs &&
      this.replicas.every((each) => each.served?.level.current === SUPPORTED_LEVEL)
    )
      this.#upgradedAtMs = this.nowMs;
    const { served } = process;
    if (served?.takesClients !== true) return false;
    const { isCreated } = this.#options.mixed;
    const front = new ApiFrontend({
      served,
      isCreated,
      keyspace: named ?? MIXED_KEYSPACE,
      replicas: this.replicas.map(({ id }) => id),
    });
    return process.request(() => {
      this.#options.world.time.settle();
      use(front);
    });
  }

  /** Wraps `reply` to check that a replica never answers `unknown_keyspace` for a live keyspace that it has. */
  #checking<A extends Done | WatchMessage>({ id }: SimProcess, front: ApiFrontend, reply: (answer: A) => void) {
    const { history } = front;
    return (answer: A): void => {
      const isDenied = answer.type === 'failed' && answer.error.code === 'unknown_keyspace';
      if (isDenied && history !== null && history === front.history && !this.isDropped(history)) {
        this.fail(new Violation('true-refusal', `${id} has the keyspace, and answers: ${answer.error.message}`));
      }
      reply(answer);
    };
  }
}

/** The maximum offset between correct clocks, plus all their steps. */
function skewOf({ nemeses }: Plan, { clocksAheadMs }: MixedPlan): number {
  const right = clocksAheadMs.filter((aheadMs) => Math.abs(aheadMs) <= RIGHT_MS);
  const steps = nemeses.filter(({ nemesis }) => nemesis.startsWith('step-'));
  return steps.reduce(
    (sum, { options }) => sum + Number(options['jumpMs']),
    Math.max(0, ...right) - Math.min(0, ...right),
  );
}

function leads(served: Served): boolean {
  const keyspace = served.keyspace(MIXED_KEYSPACE);
  return (keyspace?.partitions?.groups ?? [keyspace]).some((group) => group?.leader()?.isSelf === true);
}

function failureOf(answer: Failed | NoAnswer): Failed {
  if (answer.type === 'failed') return answer;
  return { type: 'failed', error: new KvorumError(answer.type === 'refused' ? 'cannot_connect' : 'outcome_unknown') };
}
