/** Small mixed worlds with disasters, for test/sim/disasters.test.ts and the mutants of the revision floor. */
import type { DisasterPlan, MixedPlan, Plan } from '../../src/lab/sim/plan/plan.js';
import { directed, semisyncReading, type Action, type Setting } from './directed.js';

function world(
  actions: readonly Action[],
  kinds: readonly DisasterPlan['kind'][],
  keyspace: Partial<MixedPlan> = {},
  setting: Setting = {},
): Plan {
  const clients = (['session', 'lock'] as const).map((kind) => ({ kind, seed: 1, fromMs: 0, thinkMeanMs: 20 }));
  const disasters = kinds.map((kind, seed) => ({ kind, isInSplit: true, seed }));
  const mixed = { isCreated: false, partitions: 1, clocksAheadMs: [0, 0, 0], clients, disasters, ...keyspace };
  const knobs = { tickMs: 25, heartbeatMs: 50, electionTimeoutMs: [200, 400] as const, asServer: true };
  return directed(actions, { everyMs: 1200, knobs, ...setting, expected: 0, clients: 0, mixed });
}

const CHECKPOINT: Action = ['checkpoint', { target: 'all' }];

/** `kvorum recover` at four steps of a split. */
export const RECOVERED_SPLIT = world([CHECKPOINT, 'split'], ['majority', 'majority', 'majority', 'majority']);
export const RESTORED = world([CHECKPOINT], ['majority', 'restore'], { isCreated: true });
export const RECOVERED_PARTITION = world([CHECKPOINT], ['partition'], { copies: 3 }, { replicas: 5 });
export const EMPTIED_PARTITION = world([CHECKPOINT], ['partition']);
export const PROMOTED = world([CHECKPOINT], ['promotion'], {}, semisyncReading('strong'));
export const RECREATED = world([CHECKPOINT, ['recreate', { absentMs: 50 }]], [], { isCreated: true });
