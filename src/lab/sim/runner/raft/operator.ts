import { replicaId, type ReplicaId } from '../../../../base/brand.js';
import type { Prng } from '../../../../base/prng.js';
import type { MembershipRequest } from '../../../../replica/router.js';
import { chance, pick } from '../../plan/random.js';
import type { Operator } from '../../plan/nemesis/stage.js';
import type { SimProcess, World } from '../../world/types.js';
import type { Statistics } from '../statistics.js';
import { lists, type View } from './view.js';

/** The id of the n-th added replica. */
export function addedReplica(number: number): ReplicaId {
  return replicaId(`a${number}`);
}

/** The operator's polling and retry interval. */
const ASK_MS = 150;
const ASK_TIMEOUT_MS = 1000;
/** The time after which the operator gives up on a change, which may still take effect. */
const CHANGE_TIMEOUT_MS = 6000;
/** How long a request may remain in flight after it was last sent. */
const LATE_MS = 2 * ASK_TIMEOUT_MS;
/** Limit on concurrent changes. Two let them collide (rule M1). */
const CHANGES_MAX = 2;

/** A membership change that the operator requests until it is committed. */
interface Goal {
  readonly request: MembershipRequest;
  readonly process: SimProcess;
  readonly isDone: () => boolean;
}

interface Asked {
  readonly request: MembershipRequest;
  readonly atMs: number;
}

export interface OperatorContext {
  readonly world: World;
  readonly view: View;
  readonly statistics: Statistics;
  readonly prng: Prng;
  /** True if the group would have enough intact disks without this voter (stage.ts). */
  mayRemove(process: SimProcess): boolean;
  /** Stops restarting a removed replica. */
  retire(process: SimProcess): void;
}

/** The operator of a Raft group, who sends membership requests to any replica and retries them. */
export class RaftOperator implements Operator {
  readonly #context: OperatorContext;
  #stopped = false;
  #running = 0;
  #asked: readonly Asked[] = [];
  #added = 0;
  readonly #removing = new Set<ReplicaId>();

  constructor(context: OperatorContext) {
    this.#context = context;
  }

  get changing(): boolean {
    return this.#running > 0 || this.pending.length > 0;
  }

  /** Requests that may still take effect, since they cannot be withdrawn. */
  get pending(): readonly MembershipRequest[] {
    return this.#recent.map(({ request }) => request);
  }

  get #recent(): readonly Asked[] {
    const { nowMs } = this.#context.world.time;
    return this.#asked.filter(({ atMs }) => nowMs - atMs < LATE_MS);
  }

  stop(): void {
    this.#stopped = true;
  }

  grow(): void {
    if (this.#running < CHANGES_MAX) this.#pursue(this.#goalsOfGrowing());
  }

  remove(process: SimProcess): void {
    if (this.#running < CHANGES_MAX && this.#mayRemove(process)) this.#pursue([this.#goalOfRemoving(process)]);
  }

  addAgain(prng: Prng): void {
    const { view, world } = this.#context;
    const removed = (view.committed()?.membership.removed ?? []).filter((id) => world.processes.has(id));
    if (removed.length > 0) this.#ask({ op: 'add', member: world.infoOf(pick(prng, removed)) });
  }

  replace(process: SimProcess): void {
    if (this.#running >= CHANGES_MAX || !this.#mayRemove(process)) return;
    const removing = this.#goalOfRemoving(process);
    // Add before removing, unless the voter is dead: removing it first restores fault tolerance.
    const isDead = process.state === 'down' || process.state === 'refused';
    this.#pursue(isDead ? [removing, ...this.#goalsOfGrowing()] : [...this.#goalsOfGrowing(), removing]);
  }

  transfer(target: SimProcess | null): void {
    this.#context.statistics.transfers++;
    this.#context.view.leader()?.request((keyspace) => {
      keyspace.admin?.transferLeader(target?.id ?? null).catch(() => undefined);
    });
  }

  #mayRemove(process: SimProcess): boolean {
    return !this.#removing.has(process.id) && this.#context.mayRemove(process);
  }

  #goalOfRemoving(process: SimProcess): Goal {
    const { view } = this.#context;
    this.#removing.add(process.id);
    return {
      request: { op: 'remove', replica: process.id },
      process,
      isDone: () => {
        const committed = view.committed()?.membership;
        if (committed === undefined || lists(committed, process.id)) return false;
        // A replica that is about to be added is unlisted too, and must keep running.
        if (committed.removed.includes(process.id)) this.#context.retire(process);
        return true;
      },
    };
  }

  #goalsOfGrowing(): Goal[] {
    const { view, world } = this.#context;
    this.#added++;
    const process = world.addProcess(addedReplica(this.#added));
    process.start();
    const committed = (): { voters: readonly ReplicaId[]; learners: readonly ReplicaId[] } =>
      view.committed()?.membership ?? { voters: [], learners: [] };
    return [
      {
        request: { op: 'add', member: world.infoOf(process.id) },
        process,
        isDone: () => committed().voters.includes(process.id) || committed().learners.includes(process.id),
      },
      {
        request: { op: 'promote', replica: process.id, untilCaughtUp: false },
        process,
        isDone: () => committed().voters.includes(process.id),
      },
    ];
  }

  #pursue(goals: readonly Goal[]): void {
    this.#running++;
    const [first, ...rest] = goals;
    if (first === undefined || this.#stopped) {
      this.#running--;
      return;
    }
    const untilMs = this.#context.world.time.nowMs + CHANGE_TIMEOUT_MS;
    const ask = (): void => {
      const isDone = first.isDone();
      if (isDone) this.#context.statistics.membershipChanges++;
      if (isDone || this.#stopped || this.#context.world.time.nowMs > untilMs) {
        this.#running--;
        if (isDone) this.#pursue(rest);
        return;
      }
      this.#ask(first.request);
      this.#context.world.time.after(ASK_MS, ask);
    };
    ask();
  }

  #ask(request: MembershipRequest): void {
    const { prng, view, world } = this.#context;
    const running = [...world.processes.values()].filter(({ state }) => state === 'running');
    if (running.length === 0) return;
    const asked = chance(prng, 0.7) ? (view.leader() ?? pick(prng, running)) : pick(prng, running);
    // The data directory of a new replica is known once it runs.
    const now = request.op === 'add' ? { ...request, member: world.infoOf(request.member.id) } : request;
    this.#asked = [...this.#recent, { request: now, atMs: world.time.nowMs }];
    asked.request((_keyspace, member) => {
      if (member.engine === 'raft') member.changeMembership(now, ASK_TIMEOUT_MS).catch(() => undefined);
    });
  }
}
