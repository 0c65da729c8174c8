import { replicaId, type ReplicaId } from '../../../../base/brand.js';
import type { Topology } from '../../../../config/topology.js';
import type { Membership } from '../../../../engines/raft/membership.js';
import { SYSTEM_GROUP } from '../../../../replica/control/system/records.js';
import type { MembershipRequest } from '../../../../replica/group-admin.js';
import type { Keyspace } from '../../../../replica/router.js';
import { changeMembership, membershipsOf } from '../../../../replica/routing/keyspace-admin.js';
import type { RecordChecks } from '../../checks/placed/records.js';
import { HEALED_DISK, HEALED_LINKS } from '../../plan/healed.js';
import type { Knobs } from '../../world/options.js';
import { withLater } from '../../world/topology.js';
import { Violation, type SimProcess, type World } from '../../world/types.js';
import type { RunUntil } from '../phases.js';

/** The first members that a `replaced` cluster has beside n1. */
const FORMER = ['f1', 'f2'].map(replicaId);
const ASK_MS = 100;
const STEP_MS_MAX = 10_000;

export interface FoundingOptions {
  readonly world: World;
  readonly records: RecordChecks;
  readonly run: RunUntil;
}

/** Builds a cluster as an operator does, by membership changes, before any fault strikes. Throws Violation. */
export async function found(options: FoundingOptions, how: NonNullable<Knobs['founding']>): Promise<void> {
  const { records, world } = options;
  const { faults } = world.network;
  world.network.faults = { ...HEALED_LINKS, capacityBytes: faults.capacityBytes };
  const [first, ...later] = [...world.processes.values()] as [SimProcess, ...SimProcess[]];
  const disk = first.disk.faults;
  const former = how === 'replaced' ? FORMER.map((id) => world.addProcess(id)) : [];
  for (const process of world.processes.values()) {
    if (former.length > 0) process.configure(withFormerMembers);
    process.disk.faults = HEALED_DISK;
    process.start();
  }
  const operator = new Founder(options, first);
  for (const { id } of later) {
    await operator.change({ op: 'add', member: world.infoOf(id) }, (it) => [...it.voters, ...it.learners].includes(id));
    await operator.change({ op: 'promote', replica: id, untilCaughtUp: false }, (it) => it.voters.includes(id));
  }
  const holds = (id: ReplicaId): boolean => records.records.some(({ assignment }) => assignment?.flat().includes(id));
  const drain = (): unknown =>
    records.moving || first.system?.placement.rebalance({ drain: FORMER, undrain: [], dryRun: false });
  // A keyspace with many copies is placed only once the cluster has grown, and may then still choose a former member.
  const placed = world.topology.keyspaces.filter(({ placement }) => placement !== undefined);
  const isDrained = (): boolean =>
    placed.every(({ name }) => records.records.some(({ config }) => config.name === name)) &&
    !records.moving &&
    !FORMER.some(holds);
  if (former.length > 0) await operator.insist('the drain', drain, isDrained);
  for (const { id } of former) {
    await operator.change({ op: 'remove', replica: id }, (it) => it.removed.includes(id));
    world.removeProcess(id);
  }
  for (const process of world.processes.values()) {
    process.configure(() => world.topology);
    process.disk.faults = disk;
  }
  world.network.faults = faults;
}

function withFormerMembers(topology: Topology): Topology {
  const { replicas } = FORMER.reduce(withLater, topology);
  return { ...topology, replicas: replicas.map((it) => (FORMER.includes(it.id) ? { ...it, joining: false } : it)) };
}

/** Sends an operator's requests to the first replica until they have taken effect there. */
class Founder {
  readonly #options: FoundingOptions;
  readonly #at: SimProcess;

  constructor(options: FoundingOptions, at: SimProcess) {
    this.#options = options;
    this.#at = at;
  }

  /** The keyspaces whose members the operator changes: those that every replica holds in raft, or else the system group. */
  get #deciding(): readonly Keyspace[] {
    const router = this.#at.served?.router;
    const { keyspaces } = this.#options.world.topology;
    const names = keyspaces.filter((it) => it.engine === 'raft' && it.placement === undefined).map(({ name }) => name);
    return names.length > 0
      ? names.flatMap((name) => router?.keyspace(name) ?? [])
      : [router?.system?.group ?? []].flat();
  }

  change(request: MembershipRequest, isDone: (membership: Membership) => boolean): Promise<void> {
    const ask = (): unknown => Promise.all(this.#deciding.map((it) => changeMembership(it, request, ASK_MS)));
    const isCommitted = (): boolean => {
      const system = this.#at.memberOf(SYSTEM_GROUP);
      const own = this.#deciding.flatMap((it) => it.partitions?.groups ?? it).map(membershipsOf);
      if (system?.engine !== 'raft') return false;
      return [system.memberships, ...own].every(
        ({ committed: { membership } }) => membership.outgoing.length === 0 && isDone(membership),
      );
    };
    return this.insist(JSON.stringify(request), ask, isCommitted);
  }

  async insist(what: string, ask: () => unknown, isDone: () => boolean): Promise<void> {
    const { run, world } = this.#options;
    for (const untilMs = world.time.nowMs + STEP_MS_MAX; ;) {
      this.#at.request(() => {
        world.time.settle();
        Promise.resolve(ask()).catch(() => undefined);
      });
      await run(world.time.nowMs + ASK_MS, isDone);
      if (isDone()) return;
      if (world.time.nowMs > untilMs) throw new Violation('liveness', `${what} does not complete without faults`);
    }
  }
}
