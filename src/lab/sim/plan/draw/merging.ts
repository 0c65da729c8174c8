import { createPrng, type Prng } from '../../../../base/prng.js';
import { TYPES } from '../../checks/merging/updates.js';
import type { FaultClass } from '../faults.js';
import { HEALED_DISK, HEALED_LINKS } from '../healed.js';
import { shuffled } from '../nemesis/stage.js';
import type { ClientPlan, MergingMix, Plan } from '../plan.js';
import { chance, pick } from '../random.js';
import { Script } from './groups.js';
import type { DrawOptions } from './options.js';

/** The operations of all clients of a single group. A write costs an fsync at each replica, so larger groups get fewer. */
const OPERATIONS_TIMES_REPLICAS = 450;
const MIXED_CLIENTS = 3;
/** About the time in which a group with fast gossip retires and settles the origin of a lost disk. */
const SETTLING_MS = 900;
const SETTLING_FAULTS: readonly FaultClass[] = ['wipe', 'rollback', 'partition'];

/** Makes the keyspace of a leaderless plan merge, from the start or after a switch. */
export function withMerging(given: Plan, seed: number, options: DrawOptions): Plan {
  if (options.merge !== true) return given;
  const plan = given.mixed === undefined ? withSettling(given, seed, options) : given;
  const prng = createPrng(seed).fork('merging');
  const { leaderless, mixed, safetyMs } = plan;
  if (leaderless === undefined) return plan;
  const thinkMeanMs = chance(prng, 0.5) ? 80 : 40;
  const isSwitched = chance(prng, 0.25) || mixed?.releases !== undefined;
  const script = new Script(plan.faults, plan);
  if (isSwitched) {
    const atMs = prng.between(0, Math.floor(safetyMs / 2));
    script.add(prng, 'switch-to-merge', atMs);
    // A member switches at its first merge batch, so only a cut-off one goes on writing plain batches.
    const apart = createPrng(seed).fork('switch');
    if (mixed === undefined && chance(apart, 0.5)) script.add(apart, 'compact-apart', atMs);
  }
  if (mixed === undefined && chance(prng, 0.5))
    script.add(prng, 'compact-apart', prng.between(0, Math.floor(safetyMs / 2)));
  const added = Array.from({ length: MIXED_CLIENTS }, () => ({ seed: prng.uint32(), fromMs: 0, thinkMeanMs }));
  return {
    ...plan,
    leaderless: { ...leaderless, conflicts: isSwitched ? leaderless.conflicts : 'merge' },
    merging: drawMix(prng),
    nemeses: script.actions.toSorted((one, other) => one.atMs - other.atMs),
    clients: drawClients(prng, plan),
    ...(mixed !== undefined && {
      mixed: { ...mixed, clients: [...mixed.clients, ...added.map((each) => ({ kind: 'merging' as const, ...each }))] },
    }),
  };
}

/** Gives some worlds fast gossip and single faults, so that writes, lost disks and full syncs meet settled metadata. */
function withSettling(plan: Plan, seed: number, { faults: allowed }: DrawOptions): Plan {
  const prng = createPrng(seed).fork('settling');
  const { leaderless } = plan;
  if (leaderless === undefined || !chance(prng, 0.25)) return plan;
  const faults = allowed.filter((each) => plan.faults.includes(each) || SETTLING_FAULTS.includes(each));
  const safetyMs = 5 * SETTLING_MS;
  const script = new Script(faults, { nemeses: [], safetyMs });
  for (let atMs = 300; atMs < safetyMs - SETTLING_MS; atMs += SETTLING_MS)
    script.add(prng, pick(prng, ['wipe', 'wipe', 'wipe', 'roll-back', 'roll-back', 'compact-apart']), atMs);
  const healthy = { network: HEALED_LINKS, disk: HEALED_DISK };
  return {
    ...plan,
    ...healthy,
    faults,
    safetyMs,
    nemeses: script.actions,
    leaderless: { ...leaderless, gossipMs: 60 },
  };
}

export function drawMix(prng: Prng): MergingMix {
  return {
    types: shuffled(prng, TYPES).slice(0, pick(prng, [1, 2, 2, 3, 5])),
    removals: pick(prng, [0.05, 0.25, 0.5]),
    expiry: pick(prng, [0, 0.1, 0.3]),
    otherTypes: pick(prng, [0, 0, 0.1, 0.4]),
    large: pick(prng, [0, 0, 0.05]),
  };
}

function drawClients(prng: Prng, { clients, replicas, safetyMs }: Plan): ClientPlan[] {
  const operations = Math.ceil(OPERATIONS_TIMES_REPLICAS / Math.max(3, replicas) / clients.length);
  const thinkMeanMs = Math.ceil((safetyMs / operations) * pick(prng, [0.2, 0.6, 0.9]));
  return clients.map((client) => ({ ...client, operations, thinkMeanMs }));
}
