/** Small calm worlds, each with the few operations that one mutant needs. */
import { calmKnobs } from '../../src/lab/sim/plan/draw/calm.js';
import { HEALED_LINKS } from '../../src/lab/sim/plan/healed.js';
import type { CalmClientKind } from '../../src/lab/sim/plan/mixed-clients.js';
import type { PlannedOrder } from '../../src/lab/sim/plan/nemesis/stage.js';
import type { MixedPlan, Plan } from '../../src/lab/sim/plan/plan.js';
import { directed, semisyncReading, type Action, type Setting } from './directed.js';

function planned(operation: PlannedOrder['operation'], waitMs = 0, target = 'leader'): Action {
  return ['planned', { operation, target, waitMs }];
}

function calm(
  actions: readonly Action[],
  kinds: readonly CalmClientKind[],
  setting: Setting,
  keyspace: Partial<MixedPlan> = {},
): Plan {
  const clients = kinds.map((kind, seed) => ({ kind, seed, fromMs: 0, thinkMeanMs: kind === 'ballast' ? 1000 : 10 }));
  const mixed = {
    isCreated: false,
    partitions: 1,
    clocksAheadMs: [],
    calm: { ballastBytes: 0 },
    setupMs: 20_000,
    clients,
    ...keyspace,
  };
  const defaults = {
    everyMs: 100,
    faults: [],
    knobs: calmKnobs(2, true),
    network: { ...HEALED_LINKS, delayMinMs: 15 },
  };
  return directed(actions, { ...defaults, ...setting, expected: 0, clients: 0, mixed });
}

const SEMISYNC = semisyncReading('strong');

export const REMOVED_MASTER = calm([planned('remove', 200)], ['ioredis', 'redis-py'], { replicas: 4 });

export const SLOW_DISK = calm([], ['slow-disk'], { livenessMs: 160_000 }, { partitions: 2 });

/** A snapshot advances by 1 KiB per round trip, so that each copy takes over 20 s. */
export const SLOW_COPIES = calm(
  [planned('add'), planned('add')],
  ['ballast'],
  { ...SEMISYNC, knobs: calmKnobs(8, true), network: { ...HEALED_LINKS, delayMinMs: 150 }, livenessMs: 130_000 },
  { calm: { ballastBytes: 128 * 1024 } },
);

/** The clients of the two replicas without a copy have their writes forwarded. */
export const RESTARTED_HOLDERS = calm(
  [planned('restart'), planned('restart'), planned('restart')],
  ['balanced', 'balanced', 'balanced', 'balanced'],
  { ...SEMISYNC, replicas: 5 },
  { copies: 3 },
);
