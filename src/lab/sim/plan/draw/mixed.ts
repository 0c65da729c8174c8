import { createPrng, type Prng } from '../../../../base/prng.js';
import { PREVIOUS_RELEASE } from '../../../../base/releases.js';
import { RIGHT_MS } from '../../checks/mixed/clocks.js';
import { chance, pick } from '../random.js';
import type { FaultClass } from '../faults.js';
import { HOUR_MS, WRONG_CLOCKS_MS } from '../nemesis/mixed.js';
import { shuffled } from '../nemesis/stage.js';
import type { MixedPlan, Plan } from '../plan.js';
import { drawSplits, INHERITED, Script, WEIGHTS, withGroups } from './groups.js';
import { drawMixedClients } from './mixed-clients.js';
import { drawNemeses, type BurstSchedule } from './nemeses.js';
import type { DrawOptions } from './options.js';

/** The chance of each fault class. None destroys data. `region` and `membership` together move partitions. */
const FAULTS: Readonly<Partial<Record<FaultClass, number>>> = {
  partition: 0.8,
  crash: 0.8,
  power: 0.3,
  pause: 0.7,
  clock: 0.7,
  checkpoint: 0.3,
  membership: 1,
  region: 1,
  transfer: 0.5,
};

/** Calm periods are long enough for a lock to expire and be acquired again. */
const BURST_SCHEDULE: BurstSchedule = { bursts: [2, 3], calmMs: 800, calms: [1, 2, 3] };
/** The time from the last action to the end of the fault phase, so that clients meet its consequences. */
const AFTERMATH_MS = 1500;
/** The worlds in a virtual machine, whose final reads wait until the time has followed the clocks. */
const WOKEN = { chance: 0.05, faultsMs: 3000, waitMs: 70_000 } as const;
/** Heaps so small that some dozens of changes fill them, and committed entries wait for flushes. */
const SMALL_HEAPS_BYTES = [16 * 1024, 64 * 1024];
/** An import takes some 20 round trips to begin, which faults rarely leave it. In the other worlds, faults meet that setup. */
const SETUP = { chance: 0.9, withinMs: 5000 } as const;
/** The smallest cluster in which one wrong clock is a minority. */
const REPLICAS_MIN = 3;

/** Replaces a plan's keyspace, clients and faults by those of the mixed workload, drawn from a separate PRNG fork. */
export function withMixedWorkload(plan: Plan, seed: number, options: DrawOptions): Plan {
  const prng = createPrng(seed).fork('mixed');
  const replicas = Math.max(REPLICAS_MIN, options.replicas ?? pick(prng, [3, 3, 3, 4, 5]));
  const faults = drawClasses(prng.fork('faults'), plan, options);
  const keyspace = drawKeyspace(prng.fork('keyspace'), replicas);
  const regions = pick(createPrng(seed).fork('regions'), [0, 0, 0, 2, 3]);
  const weights = regions === 0 ? WEIGHTS : { ...WEIGHTS, 'lose-region': 8, 'cut-region': 8 };
  const script = new Script(faults, drawNemeses(prng.fork('nemeses'), weights, faults, BURST_SCHEDULE));
  drawOperator(prng.fork('operator'), script, keyspace, regions > 0);
  const upgrades = drawUpgrades(createPrng(seed).fork('upgrades'), script, replicas);
  const { clocksAheadMs, timeFromMs } = drawClocks(prng.fork('clocks'), script, replicas);
  const step = prng.fork('step');
  // Step only synchronised clocks, because a step on top of their skew would make them count as wrong.
  const areInStep = clocksAheadMs.every((aheadMs) => aheadMs === 0 || Math.abs(aheadMs) > RIGHT_MS);
  const stepped = pick(step, ['step-clocks', 'step-in-outage']);
  if (areInStep && chance(step, 0.5)) script.add(step, stepped, timeFromMs + step.between(200, 1500));
  const heap = prng.fork('heap');
  const disks = prng.fork('disks');
  const fills = options.faults.includes('disk') ? pick(disks, [0, 0, 0, 0, 1, 2]) : 0;
  for (let fill = 0; fill < fills; fill++) script.add(disks, 'fill-disk', disks.between(0, script.untilMs));
  const handovers = prng.fork('handovers');
  for (let left = 2; left > 0; left--) script.add(handovers, 'transfer', handovers.between(0, script.untilMs));
  const sleep = createPrng(seed).fork('suspension');
  if (chance(sleep, 0.4)) script.add(sleep, 'suspend', sleep.between(0, script.untilMs));
  const uptime = createPrng(seed).fork('uptime');
  if (chance(uptime, 0.5)) script.add(uptime, 'uptime-jump', uptime.between(0, script.untilMs));
  const vm = createPrng(seed).fork('vm');
  if (options.faults.includes('clock') && chance(vm, WOKEN.chance)) return wokenWorld(plan, vm, replicas, keyspace);
  const mayImport = plan.leaderless === undefined && upgrades.releases === undefined;
  return {
    ...withGroups(plan, replicas, script, AFTERMATH_MS),
    knobs: {
      ...plan.knobs,
      ...(chance(heap, 1 / 3) && { heapBytes: pick(heap, SMALL_HEAPS_BYTES) }),
      ...(fills > 0 && { smallDisks: true }),
      ...(regions > 0 && { regions }),
    },
    clients: [],
    mixed: {
      ...keyspace,
      ...upgrades,
      ...(mayImport && chance(prng.fork('setup'), SETUP.chance) && { setupMs: SETUP.withinMs }),
      clocksAheadMs,
      clients: drawMixedClients(prng.fork('clients'), plan, timeFromMs).filter(
        ({ kind }) => (kind !== 'leaderboard' && kind !== 'large-string') || options.transactions === true,
      ),
    },
  };
}

/**
 * A virtual machine with all replicas wakes during planned work. Keys with a short TTL then outlast the minute until the
 * time follows, which would stall the clients of locks, so only those of expiring keys run.
 */
function wokenWorld(plan: Plan, prng: Prng, replicas: number, keyspace: MixedKeyspace): Plan {
  const script = new Script(['clock', 'transfer'], { nemeses: [], safetyMs: WOKEN.faultsMs });
  for (const name of ['wake-vm', 'transfer', 'transfer']) script.add(prng, name, prng.between(0, script.untilMs));
  const clients = [1, 2].map(() => ({ kind: 'expiry', seed: prng.uint32(), fromMs: 0, thinkMeanMs: 40 }) as const);
  return {
    ...withGroups(plan, replicas, script, AFTERMATH_MS),
    livenessMs: plan.livenessMs + WOKEN.waitMs,
    clients: [],
    mixed: { ...keyspace, clocksAheadMs: Array.from({ length: replicas }, () => 0), clients },
  };
}

function drawClasses(prng: Prng, plan: Plan, { faults: allowed }: DrawOptions): FaultClass[] {
  const drawn = (Object.keys(FAULTS) as FaultClass[]).filter((each) => chance(prng, FAULTS[each] ?? 0));
  return allowed.filter((each) => drawn.includes(each) || (INHERITED.includes(each) && plan.faults.includes(each)));
}

type MixedKeyspace = Pick<MixedPlan, 'isCreated' | 'partitions' | 'copies'>;

/** Draws the keyspace. With more than three replicas it usually has placed partitions, which can move. */
function drawKeyspace(prng: Prng, replicas: number): MixedKeyspace {
  const keyspace = { isCreated: chance(prng, 0.6), partitions: pick(prng, [1, 1, 2]) };
  const isPlaced = chance(prng, replicas > REPLICAS_MIN ? 0.85 : 0.2);
  return isPlaced ? { ...keyspace, copies: Math.min(3, replicas - 1) } : keyspace;
}

function drawOperator(prng: Prng, script: Script, { copies, isCreated }: MixedKeyspace, hasRegions: boolean): void {
  const anyTime = (): number => prng.between(0, script.untilMs);
  drawSplits(prng, script, hasRegions);
  if (copies !== undefined) script.add(prng, 'drain', anyTime());
  for (let drops = isCreated ? pick(prng, [0, 1, 1, 2]) : 0; drops > 0; drops--) {
    const atMs = anyTime();
    // A partitioned replica keeps serving the old keyspace.
    if (chance(prng, 0.4)) script.add(prng, 'isolate', atMs, { target: 'any', direction: 'both' });
    script.add(prng, 'recreate', atMs);
  }
}

/** Lets a third of the worlds begin with the previous release, and upgrades their replicas one by one. */
function drawUpgrades(prng: Prng, script: Script, replicas: number): Pick<MixedPlan, 'releases'> {
  if (!chance(prng, 1 / 3)) return {};
  const releases = Array.from({ length: replicas }, () => PREVIOUS_RELEASE.name);
  // Most upgrades end within the fault phase, so that faults also meet the rise of the feature level.
  const stepMs = Math.floor((1.5 * script.untilMs) / replicas);
  let atMs = 0;
  for (const replica of shuffled(prng, [...releases.keys()])) {
    script.add(prng, 'upgrade', (atMs += prng.between(0, stepMs)), { replica });
  }
  return { releases };
}

/** Draws the clock offsets; correct clocks differ by up to 2 s. `timeFromMs` is when the first TTL key is written. */
function drawClocks(
  prng: Prng,
  script: Script,
  replicas: number,
): Pick<MixedPlan, 'clocksAheadMs'> & { readonly timeFromMs: number } {
  const skewMs = pick(prng, [0, 0, 200, 1500]);
  const clocksAheadMs = Array.from({ length: replicas }, () => prng.between(0, skewMs));
  if (!script.faults.includes('clock')) return { clocksAheadMs, timeFromMs: 0 };
  const wrong = prng.between(0, replicas - 1);
  if (chance(prng, 0.55)) {
    if (chance(prng, 0.6)) clocksAheadMs[wrong] = pick(prng, WRONG_CLOCKS_MS);
    else {
      const name = pick(prng.fork('uptime'), ['wrong-clock', 'false-sleep']);
      script.add(prng, name, prng.between(0, script.untilMs), { replica: wrong });
    }
    return { clocksAheadMs, timeFromMs: 0 };
  }
  // A replica with a correct clock is down when the first TTL key is written.
  clocksAheadMs[wrong] = pick(prng, [-HOUR_MS, -HOUR_MS, -8000, HOUR_MS]);
  const atMs = prng.between(0, Math.floor(script.untilMs / 4));
  script.add(prng, 'lose-right-clock', atMs, { replica: (wrong + prng.between(1, replicas - 1)) % replicas });
  // The remaining replicas restart, and forget that one of their two clocks gave keys their expiry.
  if (chance(prng, 0.4)) script.add(prng, 'power', atMs + prng.between(500, 2000), { target: 'all' });
  return { clocksAheadMs, timeFromMs: atMs + 1 };
}
