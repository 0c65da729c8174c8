import { assertDefined } from '../../../../base/assert.js';
import { replicaId } from '../../../../base/brand.js';
import type { Topology } from '../../../../config/topology.js';
import type { MemberRequest } from '../../../../replica/member-control.js';
import { HEALED_DISK, HEALED_LINKS } from '../../plan/healed.js';
import type { Knobs } from '../../world/options.js';
import { withLater } from '../../world/topology.js';
import { Violation, type SimProcess, type World } from '../../world/types.js';
import type { RunUntil } from '../phases.js';
import { changeMembers } from './member-changes.js';

/** The first members that a `replaced` cluster has beside n1. */
const FORMER = ['f1', 'f2'].map(replicaId);
const ASK_MS = 100;
const STEP_MS_MAX = 20_000;

export interface FoundingOptions {
  readonly world: World;
  readonly run: RunUntil;
}

/** Builds a cluster as an operator does, by membership changes, before any fault strikes. Throws Violation. */
export async function found(options: FoundingOptions, how: NonNullable<Knobs['founding']>): Promise<void> {
  const { world } = options;
  const { faults } = world.network;
  world.network.faults = { ...HEALED_LINKS, capacityBytes: faults.capacityBytes };
  const [first] = [...world.processes.values()] as [SimProcess, ...SimProcess[]];
  const disk = first.disk.faults;
  const former = how === 'replaced' ? FORMER.map((id) => world.addProcess(id)) : [];
  for (const process of world.processes.values()) {
    if (former.length > 0) process.configure(withFormerMembers);
    process.disk.faults = HEALED_DISK;
    process.start();
  }
  for (const { id, region } of world.topology.replicas.slice(1))
    await change(options, first, { op: 'add', id, member: { ...world.infoOf(id), region }, promote: true });
  for (const { id } of former) {
    await change(options, first, { op: 'remove', id });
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

/** Repeats a request until the replica reports it as complete. */
async function change({ run, world }: FoundingOptions, at: SimProcess, request: MemberRequest): Promise<void> {
  const { time } = world;
  const last: { outcome?: 'ok' | Error } = {};
  for (const untilMs = time.nowMs + STEP_MS_MAX; time.nowMs < untilMs;) {
    at.request(() => {
      time.settle();
      changeMembers(assertDefined(at.system, 'the cluster has a system group'), request, ASK_MS).then(
        () => (last.outcome = 'ok'),
        (error: Error) => last.outcome === 'ok' || (last.outcome = error),
      );
    });
    await run(time.nowMs + ASK_MS, () => last.outcome === 'ok');
    if (last.outcome === 'ok') return;
  }
  throw new Violation(
    'liveness',
    `${request.op} ${request.id} does not complete without faults: ${String(last.outcome)}`,
  );
}
