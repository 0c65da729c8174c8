import { createPrng, type Prng } from '../../../../base/prng.js';
import type { Knobs } from '../../world/options.js';
import { chance, pick, weighted } from '../random.js';
import { FAULT_CLASSES, LEADERLESS_FAULTS, PLACED_FAULTS, SEMISYNC_FAULTS, type FaultClass } from '../faults.js';
import {
  PLAN_VERSION,
  type ClientPlan,
  type NemesisAction,
  type OperationMix,
  type Plan,
  type ReadMix,
} from '../plan.js';
import { drawClientPlans, drawClientLinks, drawTwins } from './clients.js';
import { drawFaults, type Swarm } from './faults.js';
import { withIdleTimes } from './idle.js';
import { drawDisk, drawLinks, UNDER_WAY_MS } from './machines.js';
import { drawAction, drawNemeses, type Weights } from './nemeses.js';
import type { DrawOptions } from './options.js';
import { drawLogLimits, drawPace, drawTiming, electionSchedule } from './ordered.js';
import { assertDefined } from '../../../../base/assert.js';
import { NEMESES } from '../nemesis/index.js';

const LOST_SYNC = 'lost-sync';

/** The share of worlds with lying disks. It is higher if `--faults` restricts the classes, to aid a search for them. */
const LOST_SYNC_SHARE = 0.05;
const LOST_SYNC_SHARE_IF_RESTRICTED = 0.5;
const LOST_SYNC_ACTIONS_MAX = 4;

/** Sometimes adds disks that lie about fsync. A separate PRNG fork leaves the rest of the plan unchanged. */
function withLostSyncs(plan: Plan, seed: number, allowed: readonly FaultClass[]): Plan {
  const prng = createPrng(seed).fork('lies');
  const share = allowed.length === FAULT_CLASSES.length ? LOST_SYNC_SHARE : LOST_SYNC_SHARE_IF_RESTRICTED;
  if (!chance(prng, share) || !allowed.includes(LOST_SYNC)) return plan;
  const names = plan.faults.includes('partition') ? [LOST_SYNC, 'lie-in-quorum'] : [LOST_SYNC];
  const actions = Array.from({ length: prng.between(1, LOST_SYNC_ACTIONS_MAX) }, (): NemesisAction => {
    const nemesis = assertDefined(NEMESES.get(pick(prng, names)), 'the nemesis is defined');
    return drawAction(prng, nemesis, prng.between(0, plan.safetyMs - 1));
  });
  const nemeses = [...plan.nemeses, ...actions].toSorted((a, b) => a.atMs - b.atMs);
  return { ...plan, faults: [...plan.faults, LOST_SYNC], nemeses };
}

/** Raft's fault classes exclude those of other engines, and lying disks, which are drawn separately. */
const SWARM: Swarm = { without: [LOST_SYNC, ...LEADERLESS_FAULTS, ...SEMISYNC_FAULTS, ...PLACED_FAULTS] };

/** The fault classes that may add replicas. */
const REPLACING: readonly FaultClass[] = ['membership', 'rot', 'wipe'];
/** The number of spare replica ids, as many as a run is likely to add. */
const EXPECTED_REPLICAS = 8;

const WEIGHTS: Weights = {
  isolate: 8,
  'random-partition': 4,
  bridge: 2,
  'majorities-ring': 2,
  'swizzle-clog': 4,
  storm: 3,
  'late-answers': 4,
  reset: 2,
  'crash-leader': 6,
  crash: 4,
  'crash-loop': 2,
  usurper: 4,
  'forgetful-voters': 3,
  'power-leader': 5,
  power: 6,
  'power-in-sync-window': 6,
  'power-flicker': 3,
  'slow-disk': 5,
  'disk-error': 5,
  'disk-error-then-power': 3,
  rot: 4,
  wipe: 4,
  'wipe-while-leader-is-away': 4,
  pause: 6,
  'slow-process': 3,
  clock: 4,
  transfer: 4,
  'transfer-storm': 2,
  checkpoint: 4,
  grow: 6,
  remove: 4,
  replace: 4,
  'add-again': 2,
  'cut-change': 5,
  'crash-change': 4,
  'longest-log-returns': 14,
  'stale-answers': 5,
  'unnoticed-transfer': 3,
  'overslept-election': 3,
  'restart-in-lease': 3,
  'split-joint': 4,
  'overwritten-change': 4,
  'change-at-election': 4,
  'remove-and-add': 2,
  'wipe-joined-voter': 4,
  'checkpoint-before-sync': 4,
  'overwritten-in-sync': 4,
  'error-then-power': 3,
  'kill-then-power': 4,
  'power-after-install': 5,
};

/** Draws the Raft plan of a seed, sometimes with lying disks. */
export function drawRaftPlan(seed: number, options: DrawOptions): Plan {
  const plan = withLostSyncs(drawUsual(seed, options), seed, options.faults);
  return options.idle === true ? withIdleTimes(plan, seed, plan.knobs.electionTimeoutMs[1]) : plan;
}

function drawUsual(seed: number, options: DrawOptions): Plan {
  const prng = createPrng(seed);
  const faults = drawFaults(prng.fork('faults'), options.faults, SWARM);
  const drawn = drawReplicas(prng.fork('replicas'));
  const network = drawLinks(prng.fork('links'), faults.includes('network'));
  const disk = drawDisk(prng.fork('disk'), faults.includes('disk'));
  const knobs = drawKnobs(prng.fork('knobs'), faults, 2 * (network.delayMeanMs + disk.syncMeanMs));
  const phases = prng.fork('phases');
  const { nemeses, safetyMs } = drawNemeses(prng.fork('nemeses'), WEIGHTS, faults, electionSchedule(knobs));
  return {
    version: PLAN_VERSION,
    seed: prng.fork('world').uint32(),
    engine: 'raft',
    replicas: options.replicas ?? drawn,
    expected: REPLACING.some((each) => faults.includes(each)) ? pick(phases, [0, EXPECTED_REPLICAS]) : 0,
    faults,
    knobs: { ...knobs, thrifty: chance(createPrng(seed).fork('thrifty'), 0.5) },
    network,
    disk,
    clientLinks: drawClientLinks(prng.fork('client links'), faults.includes('clients')),
    clients: drawClients(prng.fork('clients'), { faults: faults.includes('clients'), knobs, safetyMs }),
    nemeses,
    settled: chance(phases, 0.9),
    safetyMs,
    livenessMs: livenessMs(knobs),
    healAll: chance(phases, 0.5),
  };
}

/** The liveness deadline: time for several elections, restarts, and earlier requests to end. */
function livenessMs({ electionTimeoutMs, requestTimeoutMs }: Knobs): number {
  return 30 * electionTimeoutMs[1] + 2 * requestTimeoutMs + UNDER_WAY_MS;
}

function drawReplicas(prng: Prng): number {
  return weighted(prng, [
    [3, 60],
    [5, 24],
    [1, 4],
    [2, 5],
    [4, 7],
  ]);
}

/** Draws small sizes, so that in most worlds a segment or checkpoint fills after a few dozen operations. */
function drawKnobs(prng: Prng, faults: readonly FaultClass[], roundMs: number): Knobs {
  const pace = drawPace(prng, roundMs, [1.5, 3, 5]);
  const checkpointBytes = pick(prng, [4096, 16_384, 65_536, 1_048_576]);
  const engineLimits: Knobs['engineLimits'] = {
    ...drawLogLimits(prng),
    ...(chance(prng, 0.1) ? { forwardedProposals: pick(prng, [2, 4]) } : {}),
  };
  return {
    ...drawTiming(prng, pace),
    // Leases assume bounded clock drift, which the clock nemesis violates.
    leaseReads: chance(prng, 0.5) && !faults.includes('clock'),
    segmentBytes: pick(prng, [4096, 16_384, 65_536]),
    checkpointBytes,
    retainBytes: pick(prng, [0, 2048, checkpointBytes]),
    engineLimits,
  };
}

const MIXES: readonly OperationMix[] = [
  { put: 3, get: 4, append: 3, cas: 2, delete: 1, increment: 2 },
  // Without appends, increments and compare-and-set, a request that is applied twice goes unnoticed (rule T6).
  { put: 0, get: 3, append: 6, cas: 0, delete: 0, increment: 3 },
  { put: 2, get: 3, append: 0, cas: 6, delete: 1, increment: 0 },
  { put: 6, get: 4, append: 0, cas: 0, delete: 0, increment: 0 },
  { put: 2, get: 8, append: 2, cas: 1, delete: 0, increment: 1 },
];

const READS: readonly ReadMix[] = [
  { linearizable: 1, lease: 0, stale: 0 },
  { linearizable: 3, lease: 2, stale: 1 },
  { linearizable: 1, lease: 4, stale: 0 },
  { linearizable: 2, lease: 0, stale: 2 },
];

interface ClientDraw {
  readonly faults: boolean;
  readonly knobs: Knobs;
  readonly safetyMs: number;
}

function drawClients(prng: Prng, { faults, knobs, safetyMs }: ClientDraw): ClientPlan[] {
  const count = prng.between(2, 12);
  const behaviour = {
    keys: prng.between(1, 5),
    mix: pick(prng, MIXES),
    reads: pick(prng, READS),
    thinkMeanMs: pick(prng, [0, 5, 20, 60]),
    timeoutMs: pick(prng, [200, 400, knobs.requestTimeoutMs + 100]),
    paddingBytes: pick(prng, [0, 0, 200, 2000]),
    hedge: faults ? pick(prng, [0, 0.05, 0.4]) : 0,
    retry: pick(prng, [0.7, 0.7, 0.95, 0.2]),
    loyalty: pick(prng, [0.9, 0.5, 0]),
  };
  const twins = drawTwins(prng, faults, count);
  return drawClientPlans(prng, {
    count,
    twins,
    session: 0.85,
    safetyMs,
    operationMs: 20,
    operationsMax: 700,
    behaviour,
  });
}
