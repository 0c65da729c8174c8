import { replicaId, type ReplicaId } from '../../../../base/brand.js';
import { toKvorumError, type KvorumError } from '../../../../base/errors/error.js';
import type { Prng } from '../../../../base/prng.js';
import { intentOf } from '../../../../replica/control/members/intents.js';
import { participantsOf, readDrained, SYSTEM_GROUP } from '../../../../replica/control/metadata/records.js';
import type { MemberRequest } from '../../../../replica/member-control.js';
import type { SystemControl } from '../../../../replica/system-control.js';
import type { MemberChecks } from '../../checks/placed/members.js';
import type { RecordChecks } from '../../checks/placed/records.js';
import { HEALED_DISK } from '../../plan/healed.js';
import { flushedCopiesOf } from '../../plan/mixed-clients.js';
import type { Steps } from '../../plan/nemesis/script.js';
import type { MemberOrder, Stage } from '../../plan/nemesis/stage.js';
import type { Plan } from '../../plan/plan.js';
import { pick } from '../../plan/random.js';
import { unlessDamaged } from '../../world/damaged-reads.js';
import { Violation, type SimProcess } from '../../world/types.js';
import type { Statistics } from '../statistics.js';
import type { Supervisor } from '../supervisor.js';
import type { KeyspaceView } from './view.js';

const POLL_MS = 5;
const RETRY_MS = 100;
/** The time after which the operator repeats a command, at any replica. */
const COMMAND_MS = 1000;
/** The fewest members, and copies, of which a majority survives a lost host or a wrong clock. */
const SURVIVING_MIN = 3;
const ADDITION: MemberOrder = { isDetached: false, withdrawsAfter: 0, joiner: { startMs: 0 } };

export interface MemberChangesOptions {
  readonly plan: Plan;
  readonly stage: Pick<Stage, 'crash' | 'losses' | 'members' | 'pick' | 'world'> & { readonly supervisor: Supervisor };
  readonly view: KeyspaceView;
  readonly records: RecordChecks;
  readonly members: MemberChecks;
  readonly statistics: Statistics;
}

/** Sends a request as `kvorum member` does, and rejects with the first error among its outcomes. */
export async function changeMembers(
  system: SystemControl,
  request: MemberRequest,
  timeoutMs: number | null,
): Promise<void> {
  const error = (await system.members.change(request, timeoutMs)).find(({ ok }) => !ok)?.error;
  if (error !== undefined) throw error;
}

/** The operator who adds, removes and replaces replicas. A change that has begun goes on after the faults have ended. */
export class MemberChanges {
  /** The host that is lost, and still a member. */
  dead: SimProcess | null = null;
  readonly #options: MemberChangesOptions;
  /** The replicas that a running change adds or removes. */
  readonly #subjects = new Set<ReplicaId>();
  #lastError: KvorumError | null = null;
  #added = 0;
  #isHealed = false;

  constructor(options: MemberChangesOptions) {
    this.#options = options;
  }

  /** A description of the unfinished changes; null if there are none. */
  get pending(): string | null {
    if (this.#subjects.size === 0) return null;
    return `the change of ${[...this.#subjects].join()} (last error: ${this.#lastError?.message}) does not end`;
  }

  begin(order: MemberOrder, prng: Prng): void {
    const steps = this.#change(order, prng);
    const advance = (isMet: () => boolean): void => {
      if (!isMet()) return void this.#options.stage.world.time.after(POLL_MS, () => advance(isMet));
      const step = steps.next();
      if (step.done !== true) advance(step.value);
    };
    advance(() => true);
  }

  /** A lost host stays away, unless a partition may have no majority without it, which takes `kvorum recover`. */
  heal(): void {
    const { plan, records, stage } = this.#options;
    this.#isHealed = true;
    this.#undrain();
    if (this.dead === null) return;
    const { id } = this.dead;
    const { clients = [], copies } = plan.mixed ?? {};
    const created = clients.some(({ kind }) => ['flush', 'cache', 'import', 'services'].includes(kind))
      ? flushedCopiesOf(plan)
      : Infinity;
    const isNeeded = records.records.some((record) =>
      record.assignment?.some(
        (holders, at) => holders.length < SURVIVING_MIN && participantsOf(record, at).includes(id),
      ),
    );
    // Without its second rack a write quorum needs an operator, as in a group of two.
    const needsRack = plan.knobs.racks !== undefined && plan.engine === 'semisync' && this.#leavesOneRack(this.dead);
    if (isNeeded || needsRack || (copies !== undefined && Math.min(copies, created) < SURVIVING_MIN)) this.#revive();
    else stage.world.removeProcess(id);
  }

  #leavesOneRack(process: SimProcess): boolean {
    const others = this.#options.stage.members().filter((each) => each !== process);
    return new Set(others.map(({ id }) => process.rackOf(id))).size < 2;
  }

  *#change(order: MemberOrder, prng: Prng): Steps {
    const { members, stage, statistics } = this.#options;
    const { isDetached, joiner, leaver, withdrawsAfter } = order;
    const isIdle = ({ id }: SimProcess): boolean => !this.#subjects.has(id);
    const isSmall = (): boolean => joiner === undefined && stage.members().filter(isIdle).length <= SURVIVING_MIN;
    if (isSmall()) yield () => !isSmall() || this.#subjects.size === 0;
    if (isSmall()) yield* this.#change(ADDITION, prng);
    if (this.#isHealed || isSmall()) return;

    const old = leaver && [...stage.pick(prng, leaver.target), ...stage.pick(prng, 'all')].find(isIdle);
    if (old !== undefined && leaver?.isDead === true) this.#kill(old, prng);
    const request = joiner ? this.#addition(joiner.startMs, old?.id) : old && ({ op: 'remove', id: old.id } as const);
    if (request === undefined) return;
    const ids = [...new Set([request.id, old?.id ?? request.id])];
    for (const id of ids) this.#subjects.add(id);
    const stages = (): number => ids.reduce((sum, id) => sum + members.stagesOf(id), 0);
    const withdrawsAt = stages() + withdrawsAfter;
    const isOver = (): boolean => ids.every((id) => intentOf(members.intents, id) === undefined);

    if (isDetached || withdrawsAfter > 0) yield* this.#insist(prng, (system) => changeMembers(system, request, null));
    if (withdrawsAfter > 0) yield () => stages() >= withdrawsAt || isOver() || this.#isHealed;
    if (withdrawsAfter > 0 && !isOver() && !this.#isHealed) {
      if (old === this.dead) this.#revive();
      yield* this.#withdraw(pick(prng, ids), prng);
      yield isOver;
      for (const id of ids) yield* this.#stopUnlisted(id);
    } else {
      yield* this.#insist(prng, (system) => changeMembers(system, request, COMMAND_MS));
      statistics.members[old === undefined ? 'added' : joiner === undefined ? 'removed' : 'replaced']++;
      if (!this.#isHealed) statistics.members.endedInFaults++;
      if (old !== undefined) this.#stop(old);
    }
    for (const id of ids) this.#subjects.delete(id);
  }

  /** Starts a new replica after `startMs`, and returns the request that adds it. */
  #addition(startMs: number, replaces: ReplicaId | undefined): MemberRequest {
    const { stage } = this.#options;
    const { world } = stage;
    const id = replicaId(`a${++this.#added}`);
    world.time.after(startMs, () => {
      const clocks = stage
        .members()
        .map(({ wallMs }) => wallMs)
        .toSorted((one, other) => one - other);
      const process = world.addProcess(id);
      process.setClock(1, (clocks[clocks.length >> 1] ?? 0) - process.wallMs);
      if (this.#isHealed) process.disk.faults = HEALED_DISK;
      process.start();
    });
    const member = { ...world.infoOf(id), region: world.topology.replicas[0]?.region ?? null };
    return { op: 'add', id, member, promote: true, replaces };
  }

  /** Loses a host, unless that would be a second loss. */
  #kill(process: SimProcess, prng: Prng): void {
    const { stage } = this.#options;
    if (this.dead !== null || stage.losses?.mayLose([process], null) === false) return;
    this.dead = process;
    stage.supervisor.hold(process);
    stage.crash(process, pick(prng, ['nothing', 'unsynced']), 0);
  }

  #revive(): void {
    if (this.dead !== null) this.#options.stage.supervisor.release(this.dead);
    this.dead = null;
  }

  #stop(process: SimProcess): void {
    const { members, stage, statistics } = this.#options;
    stage.supervisor.hold(process);
    stage.world.removeProcess(process.id);
    if (members.givenUp.has(process.id)) statistics.members.givenUp++;
    if (process !== this.dead) return;
    statistics.members.deadRemoved++;
    this.dead = null;
  }

  *#withdraw(id: ReplicaId, prng: Prng): Steps {
    yield* this.#insist(prng, async ({ members }) => {
      try {
        await members.cancel(id);
        this.#options.statistics.members.withdrawn++;
      } catch (error) {
        if (toKvorumError(error).code !== 'id_removed') throw error;
      }
    });
  }

  /** A withdrawal may come too late, so the list of members tells which replicas stay. */
  *#stopUnlisted(id: ReplicaId): Steps {
    const { members, stage } = this.#options;
    yield () => stage.world.processes.has(id);
    const process = stage.world.processes.get(id) as SimProcess;
    const current = () =>
      stage.members().find(({ member }) => (member?.revision ?? -1) >= (members.intents.revision ?? 0))?.member;
    yield () => current() !== undefined;
    if (current()?.memberships.committed.membership.voters.includes(id) !== true) this.#stop(process);
  }

  /** Repeats a command at random replicas until it succeeds. */
  *#insist(prng: Prng, command: (system: SystemControl) => Promise<void>): Steps {
    const { stage } = this.#options;
    const { time } = stage.world;
    for (;;) {
      const at = pick(prng, stage.members());
      const { served, system } = at;
      const call: { outcome?: 'ok' | 'failed' } = {};
      if (system !== null && served?.takesClients === true) {
        const onError = (cause: unknown): void => {
          const error = (this.#lastError = toKvorumError(cause));
          if (error.code === 'internal') time.violate(new Violation('internal-error', `${at.id}: ${error.stack}`));
          call.outcome = 'failed';
        };
        at.request(() => {
          time.settle();
          command(system).then(() => (call.outcome = 'ok'), onError);
        });
        yield () => call.outcome !== undefined || at.served !== served;
      }
      if (call.outcome === 'ok') return;
      const retryMs = time.nowMs + RETRY_MS;
      yield () => time.nowMs >= retryMs;
    }
  }

  /** Ends the drains that the faults have left, for which a removal may wait. Repeats while changes run. */
  #undrain(): void {
    const { stage, view } = this.#options;
    if (this.#subjects.size === 0) return;
    stage.world.time.after(COMMAND_MS, () => this.#undrain());
    const at = view.leader(SYSTEM_GROUP);
    at?.request(() => {
      const { disk, member, system } = at;
      const drained = (member && unlessDamaged(disk, () => readDrained(member.reader))) ?? [];
      const undrain = drained.filter((id) => stage.world.processes.has(id) && !this.#options.members.removed.has(id));
      if (undrain.length > 0) system?.placement.rebalance({ drain: [], undrain, dryRun: false }).catch(() => undefined);
    });
  }
}
