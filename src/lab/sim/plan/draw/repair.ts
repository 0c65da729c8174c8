import { createPrng } from '../../../../base/prng.js';
import { AGREE_MS } from '../../../../replica/groups/common/agreed-time.js';
import type { PlacedKnobs } from '../../world/options.js';
import { FAULT_CLASSES, type FaultClass } from '../faults.js';
import type { Plan } from '../plan.js';
import { chance, pick, weighted } from '../random.js';
import { drawFaults } from './faults.js';
import { INHERITED, Script, WEIGHTS, withGroups } from './groups.js';
import { drawNemeses } from './nemeses.js';
import type { DrawOptions } from './options.js';
import { inPartitions } from './placed.js';

/** The share of placed and mixed worlds whose disks are lost and damaged. */
const SHARE = 1 / 3;
/** The fewest copies of which a majority survives a lost disk. */
const COPIES_MIN = 3;
/** The share of the worlds of `--repair` whose partitions have two copies, and so no majority without the lost one. */
const PAIR_SHARE = 1 / 5;
/** The share of these worlds whose partitions have one copy, so that a wiped disk must come back. */
const SINGLE_SHARE = 1 / 8;
/** The share of worlds with self-repair whose cluster is built by membership changes. */
const FOUNDING_SHARE = 1 / 3;
/** The share of worlds with self-repair in which a replica starts once without its disk. */
const MISSED_MOUNT_SHARE = 1 / 3;
const FAULTS: readonly FaultClass[] = ['partition', 'crash', 'power', 'pause', 'checkpoint'];
/** The time from the last action to the end of the fault phase, so that other faults meet the last rebuild. */
const AFTERMATH_MS = 500;

/** Values of this size do not fit into a manifest, so that there are tables to damage. */
const PADDING_BYTES = 200;

const REPAIR_WEIGHTS = [
  ['lose-disk', 5],
  ['lose-disks-in-turn', 3],
  ['lose-disk-beside-laggard', 3],
  ['return-directory', 4],
  ['crash-in-rebuild', 5],
  ['elect-in-rebuild', 4],
  ['lose-voter', 3],
  ['lose-counted-vote', 3],
  ['lose-majority', 2],
  ['damage', 12],
  ['damage-groups', 2],
  ['damage-two-copies', 2],
  ['damage-beside-laggard', 2],
  ['damage-all-copies', 1],
] as const;

/** The world of `--repair`: few replicas and groups, and a short fault phase. Drawn from a separate PRNG fork. */
export function asSmallCluster(plan: Plan, seed: number, options: DrawOptions): Plan {
  const prng = createPrng(seed).fork('small cluster');
  const replicas = Math.max(COPIES_MIN, options.replicas ?? pick(prng, [3, 3, 3, 3, 4, 5, 5]));
  // A leaderless cluster has a system group only if it places partitions.
  const isPlaced = chance(prng, plan.leaderless === undefined ? 0.15 : 0.5);
  const placed: PlacedKnobs = {
    regions: 1,
    partitions: pick(prng, [1, 1, 2]),
    perRegion: false,
    ...(isPlaced && { copies: prng.between(COPIES_MIN, replicas) }),
  };
  const without = FAULT_CLASSES.filter((each) => !FAULTS.includes(each));
  const drawn = drawFaults(prng.fork('faults'), options.faults, { without });
  const faults = [...drawn, ...INHERITED.filter((each) => plan.faults.includes(each))];
  const schedule = { bursts: [2, 3], calmMs: plan.knobs.electionTimeoutMs[1], calms: [0, 1] };
  const script = new Script(faults, drawNemeses(prng.fork('nemeses'), WEIGHTS, faults, schedule));
  const { semisync, ...grouped } = withGroups(plan, replicas, script, 0);
  // A rebuild needs no operator even if promotion is manual, or the write quorum needs the lost follower.
  const promotion = pick(prng, ['auto', 'auto', 'manual'] as const);
  const settings = !isPlaced && { promotion, writeQuorum: pick(prng, [1, 1, 2, replicas - 1]) };
  return {
    ...grouped,
    // Without a cache, writes meet damaged tables.
    knobs: { ...grouped.knobs, ...(chance(prng, 0.5) && { cacheBytes: 0 }) },
    ...(semisync !== undefined && { semisync: { ...semisync, ...settings } }),
    placed,
    // Few requests keep a run cheap, and the pauses between them make them last through the rebuilds.
    clients: plan.clients.slice(0, 3).map((client) => ({
      ...inPartitions(client, plan),
      operations: 100,
      paddingBytes: Math.max(client.paddingBytes, PADDING_BYTES),
      thinkMeanMs: script.untilMs / 60,
    })),
  };
}

/** Turns on self-repair in some worlds with several groups, and adds its faults. Drawn from a separate PRNG fork. */
export function withRepairs(plan: Plan, seed: number, options: DrawOptions): Plan {
  const prng = createPrng(seed).fork('repair');
  if (!(chance(prng, SHARE) || options.repair === true) || !options.faults.includes('repair')) return plan;
  const script = new Script([...plan.faults, 'repair'], plan);
  for (let left = prng.between(2, 4); left > 0; left--) {
    // Half of them strike amid other faults, splits and moves.
    const near = plan.nemeses.length > 0 && chance(prng, 0.5) ? pick(prng, plan.nemeses).atMs : null;
    const atMs = near === null ? prng.between(0, plan.safetyMs) : Math.max(0, near + prng.between(-150, 50));
    script.add(prng, weighted(prng, REPAIR_WEIGHTS), atMs);
  }
  for (const { atMs, nemesis } of plan.nemeses)
    if (nemesis === 'split' && chance(prng, 0.5)) script.add(prng, 'lose-disks-in-split', atMs);
  const { mixed, placed } = plan;
  return {
    ...plan,
    faults: script.faults,
    nemeses: script.actions.toSorted((one, other) => one.atMs - other.atMs),
    safetyMs: plan.safetyMs + AFTERMATH_MS,
    knobs: { ...plan.knobs, repairs: true },
    ...(placed !== undefined && { placed: withEnoughCopies(placed) }),
    ...(mixed?.copies !== undefined && { mixed: { ...mixed, copies: COPIES_MIN } }),
  };
}

function withEnoughCopies(placed: PlacedKnobs): PlacedKnobs {
  const { copies = COPIES_MIN, perRegion, regions } = placed;
  return copies * (perRegion ? regions : 1) >= COPIES_MIN
    ? placed
    : { ...placed, copies: COPIES_MIN, perRegion: false };
}

/** Leaves one or two copies of each partition in some worlds of `--repair`. Drawn from a separate PRNG fork. */
export function withFewCopies(plan: Plan, seed: number): Plan {
  const { placed, semisync } = plan;
  const prng = createPrng(seed).fork('pairs');
  const isPair = chance(prng, PAIR_SHARE);
  // A write quorum needs a follower.
  if (placed === undefined || !(isPair || (semisync === undefined && chance(prng, SINGLE_SHARE)))) return plan;
  return {
    ...plan,
    placed: { ...placed, copies: isPair ? 2 : 1 },
    ...(semisync !== undefined && { semisync: { ...semisync, promotion: 'auto', writeQuorum: 1 } }),
  };
}

/** Builds the cluster of some worlds with self-repair by membership changes. Drawn from a separate PRNG fork. */
export function withFounding(plan: Plan, seed: number): Plan {
  const prng = createPrng(seed).fork('founding');
  if (plan.knobs.repairs !== true || !mayGrow(plan) || !chance(prng, FOUNDING_SHARE)) return plan;
  const script = new Script(plan.faults, plan);
  script.add(prng, 'lose-first-replica', prng.between(0, plan.safetyMs));
  const drawn = pick(prng, ['grown', 'grown', 'replaced'] as const);
  if (chance(prng, 1 / 2)) script.add(prng, 'lose-first-in-outage', prng.between(0, plan.safetyMs));
  // Expiry and locks need most clocks to be right, and the clock of a sole founder is all of them.
  const isFirstWrong = Math.abs(plan.mixed?.clocksAheadMs[0] ?? 0) > AGREE_MS;
  return {
    ...plan,
    knobs: { ...plan.knobs, founding: isFirstWrong ? 'replaced' : drawn },
    nemeses: script.actions.toSorted((one, other) => one.atMs - other.atMs),
  };
}

/**
 * Starts a replica without its disk in some worlds with self-repair and a system group. A leaderless keyspace then
 * acknowledges writes on one replica, so every disk returns. Drawn from a separate PRNG fork.
 */
export function withMissedMounts(plan: Plan, seed: number): Plan {
  const prng = createPrng(seed).fork('missed mounts');
  const { knobs, leaderless, mixed, placed } = plan;
  const hasSystemGroup = leaderless === undefined || (mixed ?? placed?.copies) !== undefined;
  if (knobs.repairs !== true || !hasSystemGroup || !chance(prng, MISSED_MOUNT_SHARE)) return plan;
  const script = new Script(plan.faults, plan);
  script.add(prng, 'miss-mount', prng.between(0, Math.floor(plan.safetyMs / 2)));
  return {
    ...plan,
    knobs: { ...knobs, ...(leaderless !== undefined && { writesAlone: true }) },
    nemeses: script.actions.toSorted((one, other) => one.atMs - other.atMs),
  };
}

/** Whether the world has a system group, and the checks of its keyspace can follow a change of the cluster's members. */
function mayGrow({ engine, mixed, placed }: Plan): boolean {
  if (mixed === undefined) return placed?.regions === 1 && (engine === 'raft' || placed.copies !== undefined);
  return mixed.releases === undefined && (engine === 'raft' || mixed.isCreated || mixed.copies !== undefined);
}
