import t, { type Test } from 'tap';
import { acknowledged, type Statistics } from '../../src/lab/sim/runner/statistics.js';
import { sweepOf } from './sweep.js';
import { effort, IS_LONG } from '../fixtures/effort.js';

t.test('seeds of raft with all faults violate no invariant (rule T1)', async (t) => {
  checkPower(t, await sweepOf(t, 'raft', effort(24, 200)));
});

/** Worlds in which nothing happens keep every promise, too (rule T6). */
function checkPower(t: Test, statistics: Statistics): void {
  const { clients, runs } = statistics;
  t.ok(acknowledged(statistics) > 100 * runs, 'operations are acknowledged');
  if (!IS_LONG) return; // Rare events need the seeds of a long run.
  t.ok(statistics.poorRuns < 0.1 * runs, `${statistics.poorRuns} worlds in which hardly anything was`);
  t.ok(clients.unknown > runs && clients.retries > runs, 'outcomes are unknown, requests are repeated');
  t.ok(statistics.elections > 2 * runs, 'leaders are elected');
  t.equal(statistics.undecidedKeys, 0, 'histories are small enough to be decided');
  for (const name of [
    'checkpoints',
    'snapshotsInstalled',
    'membershipChanges',
    'transfers',
    'crashes',
    'powerLosses',
    'pauses',
    'cuts',
    'selfStops',
    'damagedDisks',
  ] as const) {
    t.ok(statistics[name] >= 10, `${name}: ${statistics[name]}`);
  }
  t.ok(statistics.lostSyncs > 0 && statistics.lyingDisks > 0, `${statistics.lostSyncs} syncs were lost`);
}
