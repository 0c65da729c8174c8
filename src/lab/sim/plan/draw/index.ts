import { FAULT_CLASSES } from '../faults.js';
import type { Plan, SimulatedEngine } from '../plan.js';
import { withArchive } from './archive.js';
import { drawCalmPlan } from './calm.js';
import { withCrashesInCheckpoints } from './checkpoints.js';
import { withComparison } from './comparison.js';
import { withDeadReplicas } from './dead-replicas.js';
import { withDeclaration } from './declaration.js';
import { withDisasters } from './disasters.js';
import { drawLeaderlessPlan } from './leaderless.js';
import { withMemberChanges } from './members.js';
import { withMerging } from './merging.js';
import type { DrawOptions } from './options.js';
import { withMixedWorkload } from './mixed.js';
import { withPlacement } from './placed.js';
import { withRacks } from './racks.js';
import { drawRaftPlan } from './raft.js';
import { withNewAddresses } from './readdress.js';
import { asSmallCluster, withFewCopies, withFounding, withMissedMounts, withRepairs } from './repair.js';
import { drawSemisyncPlan } from './semisync.js';
import { withOtherTiming } from './timing.js';
import { createPrng } from '../../../../base/prng.js';

export type { DrawOptions } from './options.js';

export const DEFAULT_DRAW: DrawOptions = { faults: FAULT_CLASSES };

/** The plan generator of each engine. Each has its own PRNG fork, so adding an engine changes no other plans. */
const DRAWS: Readonly<Record<SimulatedEngine, (seed: number, options: DrawOptions) => Plan>> = {
  raft: drawRaftPlan,
  semisync: drawSemisyncPlan,
  lww: (seed, options) => drawLeaderlessPlan('lww', seed, options),
  causal: (seed, options) => drawLeaderlessPlan('causal', seed, options),
};

/** Draws the plan of a seed. The same seed and options always give the same plan. */
export function drawPlan(seed: number, options: DrawOptions = DEFAULT_DRAW): Plan {
  if (options.calm === true) return drawCalmPlan(seed, options);
  const additions = [
    withCrashesInCheckpoints,
    withDeadReplicas,
    withFounding,
    withOtherTiming,
    withNewAddresses,
    withMemberChanges,
    withDeclaration,
    withTunnels,
    withArchive,
    withDisasters,
    withRacks,
    withMissedMounts,
  ];
  const drawn = withMerging(drawWorld(seed, options), seed, options);
  return additions.reduce<Plan>((plan, add) => add(plan, seed), {
    ...drawn,
    knobs: { ...drawn.knobs, asServer: true },
  });
}

function drawWorld(seed: number, options: DrawOptions): Plan {
  const drawn = withPace(DRAWS[options.engine ?? 'raft'](seed, options), seed);
  if (options.mixed === true)
    return withComparison(withRepairs(withMixedWorkload(drawn, seed, options), seed, options), seed);
  const expiring = options.expiry === true ? withExpiry(drawn, seed) : drawn;
  const plan = options.transactions === true ? withTransactions(expiring, seed) : expiring;
  const { placed, regions, splits } = options;
  if (placed === true || splits === true) return withRepairs(withPlacement(plan, seed, options), seed, options);
  if (options.repair === true)
    return withFewCopies(withRepairs(asSmallCluster(plan, seed, options), seed, options), seed);
  return regions === undefined ? plan : { ...plan, knobs: { ...plan.knobs, regions } };
}

/** Sets the knob `paced` in a third of the plans of leader-based engines, from a separate PRNG fork. */
function withPace(plan: Plan, seed: number): Plan {
  const isPaced =
    (plan.engine === 'raft' || plan.engine === 'semisync') && createPrng(seed).fork('pace').between(1, 3) === 1;
  return isPaced ? { ...plan, knobs: { ...plan.knobs, paced: true } } : plan;
}

/** Sets the knob `tunnels` in half of the plans, from a separate PRNG fork. */
function withTunnels(plan: Plan, seed: number): Plan {
  const hasTunnels = createPrng(seed).fork('tunnels').between(1, 2) === 1;
  return hasTunnels ? { ...plan, knobs: { ...plan.knobs, tunnels: true } } : plan;
}

const EXPIRY_ROUNDS = 20;

/** Adds clients that write keys with a TTL. A separate PRNG fork leaves the rest of the plan unchanged. */
function withExpiry(plan: Plan, seed: number): Plan {
  const prng = createPrng(seed).fork('expiry');
  return { ...plan, expiring: { clients: prng.between(1, 4), rounds: EXPIRY_ROUNDS, seed: prng.uint32() } };
}

/** Transactions per client: about five seconds of work, so that they meet most faults of a plan. */
const TRANSACTION_ROUNDS = 100;

/** Adds transaction clients and watchers of their keys. A separate PRNG fork leaves the rest of the plan unchanged. */
function withTransactions(plan: Plan, seed: number): Plan {
  const prng = createPrng(seed).fork('transactions');
  const clients = prng.between(2, 5);
  const shape = { tags: prng.between(1, 2), keys: prng.between(2, 4), collections: true };
  return {
    ...plan,
    transacting: { clients, rounds: TRANSACTION_ROUNDS, ...shape, watchers: prng.between(1, 3), seed: prng.uint32() },
  };
}
