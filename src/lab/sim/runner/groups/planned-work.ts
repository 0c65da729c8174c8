import { assertDefined, unreachable } from '../../../../base/assert.js';
import { replicaId, type ReplicaId } from '../../../../base/brand.js';
import { toKvorumError } from '../../../../base/errors/error.js';
import type { Prng } from '../../../../base/prng.js';
import type { SystemControl } from '../../../../replica/system-control.js';
import type { PlannedOrder, Stage } from '../../plan/nemesis/stage.js';
import type { Plan } from '../../plan/plan.js';
import { pick } from '../../plan/random.js';
import { isReady } from '../../world/served.js';
import { withPeerPort } from '../../world/topology.js';
import { Violation, type SimProcess } from '../../world/types.js';
import type { Statistics } from '../statistics.js';
import type { Supervisor } from '../supervisor.js';
import { changeMembers } from './member-changes.js';
import type { KeyspaceView } from './view.js';

const POLL_MS = 20;
const RETRY_MS = 300;
/** The time after which the operator repeats a membership change, at any replica. */
const COMMAND_MS = 2000;
/** The timeout of `kvorum member remove` and `replace`. A short one would cut the leaver's wait for its clients. */
const REMOVAL_MS = 60_000;
/** The fewest replicas of which a majority runs during a restart. */
const STAYING_MIN = 3;
/** A removed replica runs on for this many times the order's `waitMs`, which can outlast the patience of a subscriber. */
const LINGERING = 3;

export interface PlannedWorkOptions {
  readonly plan: Plan;
  readonly stage: Pick<Stage, 'members' | 'pick' | 'world'> & { readonly supervisor: Supervisor };
  readonly view: KeyspaceView;
  readonly statistics: Statistics;
}

interface Operation extends PlannedOrder {
  readonly prng: Prng;
  /** The current step and its last refusal, for the report of an operation that does not end. */
  step: string;
}

/**
 * The operator of a calm world, who follows the manual: one replica is down at a time, no replica is the subject of two
 * operations, and three replicas stay. All else overlaps. Each operation must end within the plan's `livenessMs`.
 */
export class PlannedWork {
  readonly #options: PlannedWorkOptions;
  readonly #running = new Set<Operation>();
  /** The replicas that are joining, leaving or drained. */
  readonly #changing = new Set<ReplicaId>();
  #restarting: SimProcess | null = null;
  #added = 0;

  constructor(options: PlannedWorkOptions) {
    this.#options = options;
  }

  get isDone(): boolean {
    return this.#running.size === 0;
  }

  begin(order: PlannedOrder, prng: Prng): void {
    const { plan, stage, statistics } = this.#options;
    const { time } = stage.world;
    const operation = { ...order, prng, step: 'begins' };
    if (!this.isDone) statistics.calm.overlaps++;
    this.#running.add(operation);
    const cancel = time.after(plan.livenessMs, () => {
      const steps = [...this.#running].map((each) => `${each.operation} ${each.step}`).join('; ');
      time.violate(new Violation('operation-ends', `after ${plan.livenessMs} ms, ${steps}`));
    });
    const onEnd = (): void => {
      cancel();
      this.#running.delete(operation);
      statistics.calm.operations[order.operation]++;
    };
    this.#perform(operation).then(onEnd, (error: unknown) =>
      time.violate(new Violation('internal-error', `${order.operation}: ${(error as Error).stack}`)),
    );
  }

  get #staying(): readonly SimProcess[] {
    return this.#options.stage.members().filter(({ id }) => !this.#changing.has(id));
  }

  async #perform(operation: Operation): Promise<void> {
    switch (operation.operation) {
      case 'restart':
      case 'readdress':
        return this.#restart(operation);
      case 'add':
        return this.#add(operation);
      case 'remove': {
        const old = await this.#takeSpare(operation);
        await this.#insist(operation, `removes ${old.id}`, (system) =>
          changeMembers(system, { op: 'remove', id: old.id }, REMOVAL_MS),
        );
        return this.#retire(operation, old);
      }
      case 'replace': {
        while (this.#staying.length < STAYING_MIN) await this.#sleep(POLL_MS);
        const old = this.#choose(operation);
        this.#changing.add(old.id);
        await this.#add(operation, old.id);
        return this.#retire(operation, old);
      }
      case 'split':
        return this.#split(operation);
      case 'move':
        return this.#move(operation);
      case 'transfer':
        return this.#transfer(operation);
      default:
        return unreachable(operation.operation);
    }
  }

  #choose({ prng, target }: Operation): SimProcess {
    const { stage } = this.#options;
    const isIdle = (each: SimProcess): boolean => each !== this.#restarting && !this.#changing.has(each.id);
    return assertDefined([...stage.pick(prng, target), ...stage.pick(prng, 'all')].find(isIdle), 'a replica is idle');
  }

  /** Chooses a replica that the cluster can do without. A cluster that has none grows first. */
  async #takeSpare(operation: Operation): Promise<SimProcess> {
    while (this.#staying.length <= STAYING_MIN)
      await (this.#changing.size > 0 ? this.#sleep(POLL_MS) : this.#add(operation));
    const spare = this.#choose(operation);
    this.#changing.add(spare.id);
    return spare;
  }

  async #restart(operation: Operation): Promise<void> {
    const { supervisor } = this.#options.stage;
    while (this.#restarting !== null || !this.#staying.every(isReady)) await this.#sleep(POLL_MS);
    const process = (this.#restarting = this.#choose(operation));
    await this.#stop(operation, process);
    if (operation.operation === 'readdress')
      process.configure((topology) => withPeerPort(topology, process.id, process.address.port + 1));
    await this.#sleep(operation.waitMs);
    process.start();
    supervisor.release(process);
    await this.#untilReady(operation, process);
    this.#restarting = null;
  }

  /** The request precedes the start of the new host by `waitMs`. */
  async #add(operation: Operation, replaces?: ReplicaId): Promise<void> {
    const { world } = this.#options.stage;
    const id = replicaId(`a${++this.#added}`);
    this.#changing.add(id);
    const request = { op: 'add', id, member: world.infoOf(id), promote: true, replaces } as const;
    const [process] = await Promise.all([
      this.#sleep(operation.waitMs).then(() => this.#startHost(id)),
      this.#insist(operation, `adds ${id}`, (system) =>
        changeMembers(system, request, request.replaces === undefined ? COMMAND_MS : REMOVAL_MS),
      ),
    ]);
    await this.#untilReady(operation, process);
    this.#changing.delete(id);
  }

  #startHost(id: ReplicaId): SimProcess {
    const { stage } = this.#options;
    const others = stage.members();
    const process = stage.world.addProcess(id);
    for (const other of others) process.configure((topology) => withPeerPort(topology, other.id, other.address.port));
    process.setClock(1, (others[0]?.wallMs ?? 0) - process.wallMs);
    process.start();
    return process;
  }

  async #retire(operation: Operation, process: SimProcess): Promise<void> {
    await this.#sleep(LINGERING * operation.waitMs);
    await this.#stop(operation, process);
    this.#options.stage.world.removeProcess(process.id);
    this.#changing.delete(process.id);
  }

  async #stop(operation: Operation, process: SimProcess): Promise<void> {
    operation.step = `stops ${process.id}`;
    this.#options.stage.supervisor.hold(process);
    process.shutDown();
    await this.#until(() => process.state === 'down');
  }

  async #split(operation: Operation): Promise<void> {
    const { view } = this.#options;
    const partitions = view.groups.length;
    const isDue = (): boolean => view.groups.length === partitions && !view.splitting;
    while (view.groups.length === partitions) {
      await this.#insist(operation, 'splits', async (system) => isDue() && (await system.split(view.keyspace)));
      await this.#until(() => !view.splitting);
    }
  }

  /** Drains a replica of its partitions, and lets them return. */
  async #move(operation: Operation): Promise<void> {
    const { id } = await this.#takeSpare(operation);
    for (const step of ['drain', 'undrain']) {
      const request = { drain: [], undrain: [], [step]: [id], dryRun: false };
      await this.#insist(operation, `${step}s ${id}`, ({ placement }) => placement.rebalance(request));
      await this.#until(() => !this.#options.view.moving);
    }
    this.#changing.delete(id);
  }

  /** Hands one partition to a follower: by a transfer in raft, and by a promotion in semisync. */
  async #transfer(operation: Operation): Promise<void> {
    const { plan, view } = this.#options;
    for (; ; await this.#sleep(RETRY_MS)) {
      const group = pick(operation.prng, view.groups);
      const leader = view.leader(group);
      const able = view
        .holders(group)
        .filter((each) => each !== leader && this.#staying.includes(each) && isReady(each));
      if (leader === null || able.length === 0) continue;
      const to = pick(operation.prng, able);
      const at = plan.engine === 'semisync' ? to : leader;
      const keyspace = at.served?.keyspace(view.keyspace);
      const admin = (keyspace?.partitions?.groups[view.groups.indexOf(group)] ?? keyspace)?.admin;
      if (admin && (await this.#ask(operation, `to ${to.id}`, at, () => admin.transferLeader(to.id)))) return;
    }
  }

  /** Repeats a command at random replicas until it succeeds. One operation may refuse another, as a move does a split. */
  async #insist(
    operation: Operation,
    step: string,
    command: (system: SystemControl) => Promise<unknown>,
  ): Promise<void> {
    while (!(await this.#ask(operation, step, pick(operation.prng, this.#staying), command)))
      await this.#sleep(RETRY_MS);
  }

  async #ask(
    operation: Operation,
    step: string,
    at: SimProcess,
    command: (system: SystemControl) => Promise<unknown>,
  ): Promise<boolean> {
    const { served, system } = at;
    if (system === null || served?.takesClients !== true) return false;
    if (!operation.step.startsWith(step)) operation.step = step;
    const outcomes: PromiseSettledResult<unknown>[] = [];
    at.request(() => void Promise.allSettled([command(system)]).then((settled) => outcomes.push(...settled)));
    await this.#until(() => outcomes.length > 0 || at.served !== served);
    const [outcome] = outcomes;
    if (outcome?.status !== 'rejected') return outcome !== undefined;
    const error = toKvorumError(outcome.reason);
    if (error.code === 'internal') throw outcome.reason;
    operation.step = `${step} (${at.id}: ${error.message})`;
    return false;
  }

  #untilReady(operation: Operation, process: SimProcess): Promise<void> {
    return this.#until(() => {
      operation.step = `awaits ${process.id} (${process.served?.router.readiness().find(({ ok }) => !ok)?.detail})`;
      return isReady(process);
    });
  }

  async #until(isMet: () => boolean): Promise<void> {
    do await this.#sleep(POLL_MS);
    while (!isMet());
  }

  #sleep(delayMs: number): Promise<void> {
    const { time } = this.#options.stage.world;
    return new Promise((resolve) =>
      time.after(delayMs, () => {
        time.settle();
        resolve();
      }),
    );
  }
}
