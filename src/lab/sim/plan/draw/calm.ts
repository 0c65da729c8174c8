import { createPrng, type Prng } from '../../../../base/prng.js';
import type { Knobs } from '../../world/options.js';
import { HEALED_CLIENT_LINKS, HEALED_LINKS } from '../healed.js';
import { LASTING_FAULTS, type MixedClientKind } from '../mixed-clients.js';
import { PLAN_VERSION, type MixedPlan, type Plan, type SimulatedEngine } from '../plan.js';
import { chance, pick } from '../random.js';
import { Script } from './groups.js';
import { drawDisk } from './machines.js';
import type { DrawOptions } from './options.js';

/** The fewest replicas, and copies, of which a majority runs during a restart. */
const COPIES = 3;
/** The time within which all operations begin, so that most overlap. */
const BEGIN_WITHIN_MS = 2000;
/** The long operations begin early, so that the short ones meet their stages. */
const LONG = ['add', 'add', 'remove', 'replace', 'move', 'move'];
const SHORT = ['restart', 'restart', 'readdress', 'transfer', 'transfer'];
const OPERATION_MS_MAX = 40_000;
/** One-way delays between replicas. Beyond NEAR_MS, all timeouts are stretched, as an operator would do. */
const DELAYS_MS = [2, 10, 20, 20, 40];
const NEAR_MS = 10;
const LASTING_FAULT_CHANCE = 0.25;
const LASTING_FAULT_MS_MAX = 80_000;

/** Draws a calm world: mostly with planned work, and otherwise with one lasting fault. */
export function drawCalmPlan(seed: number, options: DrawOptions): Plan {
  const plan = drawPlannedWork(seed, options);
  const prng = createPrng(seed).fork(`lasting ${plan.engine}`);
  if (!chance(prng, LASTING_FAULT_CHANCE)) return plan;
  const client = { kind: pick(prng, LASTING_FAULTS), seed: prng.uint32(), fromMs: 0, thinkMeanMs: 1000 };
  return {
    ...plan,
    mixed: { ...plan.mixed, partitions: pick(prng, [1, 2, 4]), calm: { ballastBytes: 0 }, clients: [client] },
    nemeses: [],
    livenessMs: (plan.livenessMs * LASTING_FAULT_MS_MAX) / OPERATION_MS_MAX,
  };
}

/** Draws a world without faults, in which an operator's planned operations overlap. */
function drawPlannedWork(seed: number, options: DrawOptions): Plan & { readonly mixed: MixedPlan } {
  const { engine = 'raft', merge } = options;
  const prng = createPrng(seed).fork(`calm ${engine}`);
  const replicas = Math.max(COPIES, options.replicas ?? pick(prng, [3, 3, 4, 4]));
  const delayMs = pick(prng, DELAYS_MS);
  const stretch = Math.max(1, delayMs / NEAR_MS);
  const mixed = drawMixed(prng, engine, stretch);
  const hasLeader = engine === 'raft' || engine === 'semisync';
  const coordinator = { kind: 'coordinator', seed, fromMs: 0, thinkMeanMs: 20 * stretch } as const;
  const script = new Script([], { nemeses: [], safetyMs: BEGIN_WITHIN_MS * stretch });
  const long = LONG.filter((each) => each !== 'move' || mixed.copies !== undefined);
  const short = SHORT.filter((each) => each !== 'transfer' || hasLeader);
  const add = (operation: string, untilMs: number): void =>
    script.add(prng, 'planned', prng.between(200, untilMs), { operation });
  for (let left = pick(prng, [1, 1, 2, 2, 3]); left > 0; left--) add(pick(prng, long), script.untilMs / 4);
  for (let left = prng.between(2, 4); left > 0; left--) add(pick(prng, short), script.untilMs - 1);
  if (chance(prng, 0.5)) {
    // A split holds writes for only some round trips, so two operations are aimed at that time.
    const atMs = prng.between(200, script.untilMs / 4);
    script.add(prng, 'planned', atMs, { operation: 'split' });
    for (let left = 2; left > 0; left--)
      script.add(prng, 'planned', atMs + prng.between(0, 400 * stretch), { operation: pick(prng, short) });
  }
  const sessionWaitMs = 1000 * stretch;
  return {
    version: PLAN_VERSION,
    seed,
    engine,
    replicas,
    expected: 0,
    faults: [],
    knobs: calmKnobs(stretch, chance(prng, 0.5)),
    ...(!hasLeader && {
      leaderless: { conflicts: merge === true ? 'merge' : 'lww', gossipMs: 200 * stretch, sessionWaitMs, limits: {} },
    }),
    ...(engine === 'semisync' && {
      semisync: { writeQuorum: 1, promotion: 'auto', allowAsync: false, maxLagMs: 10_000, sessionWaitMs },
    }),
    network: { ...HEALED_LINKS, delayMinMs: 0.75 * delayMs, delayMeanMs: 0.25 * delayMs },
    disk: drawDisk(prng, false),
    clientLinks: { ...HEALED_CLIENT_LINKS, delayMinMs: pick(prng, [0.2, 5]) },
    clients: [],
    mixed: hasLeader ? { ...mixed, clients: [...mixed.clients, coordinator] } : mixed,
    nemeses: script.actions.toSorted((one, other) => one.atMs - other.atMs),
    settled: true,
    safetyMs: script.untilMs,
    livenessMs: OPERATION_MS_MAX * stretch,
    healAll: true,
  };
}

/** The product's default timeouts, times `stretch`. Logs are short, so that new members need snapshots. */
export function calmKnobs(stretch: number, leaseReads: boolean): Knobs {
  return {
    tickMs: 25 * stretch,
    heartbeatMs: 50 * stretch,
    electionTimeoutMs: [150 * stretch, 300 * stretch],
    diskStallMs: 1000 * stretch,
    requestTimeoutMs: 5000 * stretch,
    leaseReads,
    segmentBytes: 16_384,
    checkpointBytes: 16_384,
    retainBytes: 8192,
    engineLimits: {},
    asServer: true,
    tunnels: true,
  };
}

function drawMixed(prng: Prng, engine: SimulatedEngine, stretch: number): MixedPlan {
  const partitions = pick(prng, [1, 1, 2]);
  const kinds: MixedClientKind[] = ['ballast', 'ioredis', 'redis-py'];
  // The followers of an unpartitioned semisync keyspace refuse writes, so its clients need Sentinel.
  kinds.push(engine === 'semisync' && partitions === 1 ? 'ioredis' : 'balanced');
  return {
    isCreated: chance(prng, 0.5),
    partitions,
    ...(chance(prng, 0.5) && { copies: COPIES }),
    clocksAheadMs: [],
    calm: { ballastBytes: pick(prng, [0, 0, 16_384]) },
    setupMs: OPERATION_MS_MAX,
    clients: kinds.map((kind) => ({
      kind,
      seed: prng.uint32(),
      fromMs: 0,
      thinkMeanMs: pick(prng, [10, 20]) * stretch,
    })),
  };
}
