import t from 'tap';
import { replicaId } from '../../../../../src/base/brand.js';
import { votersOnly } from '../../../../../src/engines/raft/membership.js';
import {
  PlacementControl,
  type PlacementControlOptions,
} from '../../../../../src/replica/control/placement/placement-control.js';
import { exactly } from '../../../../fixtures/patterns.js';

const IDS = ['n1', 'n2'].map(replicaId);
const config = { name: 'likes', engine: 'lww', partitions: 1, placement: { copies: 1, perRegion: false } };
const WHOLE = { config, created: 1, revision: 1, assignment: [['n1']] };
const SPLITTING = { ...WHOLE, splitting: { isHeld: false } };
const SPLIT = { ...WHOLE, config: { ...config, partitions: 2 }, assignment: [['n1'], ['n1']] };

/** Drains n1. The keyspace's record is `before` while the moves are planned, and `after` when they are recorded. */
function drain(before: object, after: object): Promise<unknown> {
  const group = {
    records: [before],
    drained: [],
    regionOf: () => null,
    reconciler: { intents: { list: [] } },
    statedRack: () => null,
  };
  const control = new PlacementControl({
    topology: { replicas: IDS.map((id) => ({ id })), network: { moveRateBytes: 1 } },
    replica: { cluster: { committed: { ...votersOnly(IDS), members: IDS.map((id) => ({ id })) } } },
    group,
    keyspace: () => undefined,
    submit: async () => {
      group.records = [after];
      return { operations: [{ status: 'replaced' }] };
    },
    until: async () => undefined,
  } as unknown as PlacementControlOptions);
  return control.rebalance({ drain: IDS.slice(0, 1), undrain: [], dryRun: false });
}

t.test('a rebalance is refused during a split, whose partitions its plan would not match', async (t) => {
  await t.resolves(drain(WHOLE, WHOLE));
  await t.rejects(drain(SPLITTING, WHOLE), { code: exactly('busy') }, 'the split began before');
  await t.rejects(drain(WHOLE, SPLITTING), { code: exactly('busy') }, 'it began meanwhile');
  await t.rejects(drain(WHOLE, SPLIT), { code: exactly('busy') }, 'it ended meanwhile');
});
