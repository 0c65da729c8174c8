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
/** Only a lock client: other writes would lift the new keyspace's revisions above the former tokens even without a floor. */
export const RECREATED = world([CHECKPOINT, ['recreate', { absentMs: 50 }]], [], {
  isCreated: true,
  clients: [{ kind: 'lock', seed: 1, fromMs: 0, thinkMeanMs: 20 }],
});

/** The moved replica stays down for most of the run, so that its peers first see the new address in the aftermath. */
const READDRESS: Action = ['readdress', { target: 'any', restartMs: 4000, otherDownMs: 0 }];

function promotedOfFour(seed: number, ...later: readonly Action[]): Plan {
  const keyspace = { isCreated: later.length > 0, disasters: [{ kind: 'promotion', isInSplit: false, seed }] } as const;
  return world([CHECKPOINT, READDRESS, ...later], [], keyspace, { ...semisyncReading('strong'), replicas: 4 });
}

const RECREATE: Action = ['recreate', { absentMs: 50 }];

/** The forced replica refuses the new address of its only follower. */
export const PROMOTED_WITH_MOVED_FOLLOWER = promotedOfFour(1, RECREATE);
/** The only follower refuses the new address of the forced replica. */
export const PROMOTED_AT_NEW_ADDRESS = promotedOfFour(2, RECREATE);
/** The forced replica has missed an election, and takes a lower epoch than its only follower has. */
export const PROMOTED_BELOW_FOLLOWER = promotedOfFour(6);
