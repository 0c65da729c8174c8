import { createPrng, type Prng } from '../../../../base/prng.js';
import type { PlacedKnobs } from '../../world/options.js';
import { chance, pick } from '../random.js';
import { FAULT_CLASSES, type FaultClass } from '../faults.js';
import { LOST_MS } from '../nemesis/split.js';
import type { ClientPlan, Plan } from '../plan.js';
import { drawFaults } from './faults.js';
import { drawSplits, INHERITED, Script, WEIGHTS, withGroups } from './groups.js';
import { drawNemeses } from './nemeses.js';
import type { DrawOptions } from './options.js';
import { electionSchedule } from './ordered.js';

/** The fault classes of placed worlds; `membership` moves partitions. `repair` is drawn separately. */
const FAULTS: readonly FaultClass[] = [
  ...INHERITED,
  'partition',
  'crash',
  'power',
  'pause',
  'checkpoint',
  'region',
  'membership',
];

const REPLICAS_MIN = 4;
const REPLICAS_MAX = 7;
/** Extra time in the fault phase, so that a late split can finish within it. */
const SPLIT_MS = 1500;

/** Adds placed partitions, regions that fail as a whole and, if asked for, splits; drawn from a separate PRNG fork. */
export function withPlacement(plan: Plan, seed: number, options: DrawOptions): Plan {
  const prng = createPrng(seed).fork('placed');
  // Splits multiply the groups, so their worlds begin small.
  const splits = options.splits === true;
  const replicas = Math.max(REPLICAS_MIN, options.replicas ?? prng.between(REPLICAS_MIN, splits ? 5 : REPLICAS_MAX));
  const placed = drawPlacement(prng, replicas, splits ? [1, 1, 2] : [2, 4]);
  const without = FAULT_CLASSES.filter((each) => !FAULTS.includes(each));
  const drawn = drawFaults(prng.fork('faults'), options.faults, { without });
  const faults = [...new Set([...drawn, ...INHERITED.filter((each) => plan.faults.includes(each))])];
  const weights = { ...WEIGHTS, drain: 20, 'lose-region': 10, 'cut-region': 10 };
  const script = new Script(faults, drawNemeses(prng.fork('nemeses'), weights, faults, electionSchedule(plan.knobs)));
  if (splits) drawSplits(prng.fork('splits'), script);
  const isLost = script.actions.some(({ nemesis }) => nemesis === 'lose-in-split');
  return {
    ...withGroups(plan, replicas, script, (splits ? SPLIT_MS : 0) + (isLost ? LOST_MS : 0)),
    placed,
    clients: plan.clients.map((client) => inPartitions(client, plan)),
  };
}

function drawPlacement(prng: Prng, replicas: number, partitions: readonly number[]): PlacedKnobs {
  const regions = pick(prng, [2, 3, 3]);
  const perRegion = chance(prng, 0.6);
  const smallest = Math.floor(replicas / regions);
  const copies = perRegion ? prng.between(1, Math.min(2, smallest)) : pick(prng, [2, 3, 3]);
  return { regions, partitions: pick(prng, partitions), copies, perRegion };
}

/** Adapts a client to a partitioned keyspace, where all engines get the same requests. */
export function inPartitions(client: ClientPlan, { engine }: Plan): ClientPlan {
  const { leaderless: _leaderless, semisync: _semisync, ...plain } = client;
  const isOrdered = engine === 'raft' || engine === 'semisync';
  return {
    ...plain,
    keys: 2 * client.keys + 2,
    session: client.session && isOrdered,
    hedge: isOrdered ? client.hedge : 0,
    reads: engine === 'raft' ? client.reads : { linearizable: 3, lease: 0, stale: 1 },
  };
}
