import t from 'tap';
import { runPlan } from '../../src/lab/sim/run.js';
import { changing, CUT_OFF_LEAVER, LATE_JOINER, replacement, semisyncReading } from '../mutants/directed.js';

t.test('a leaving replica that is cut off hands over its writes when it returns', async (t) => {
  const { statistics, violation } = await runPlan(CUT_OFF_LEAVER);
  t.strictSame([violation, statistics.members.removed, statistics.members.givenUp], [null, 1, 0]);
});

t.test('a joining replica replays the memberships from before its addition', async (t) => {
  const { statistics, violation } = await runPlan(LATE_JOINER);
  t.strictSame([violation, statistics.members.added], [null, 1]);
});

t.test('a lost semisync leader is replaced', async (t) => {
  const { statistics, violation } = await runPlan(changing([replacement({ isDead: true })], semisyncReading('strong')));
  t.strictSame([violation, statistics.members.replaced], [null, 1]);
});

t.test('the replacement of a raft leader outlasts a power loss of all replicas', async (t) => {
  const outage = ['crash-in-change', { steps: 6, target: 'all', loss: 'unsynced', restartMs: 2 }] as const;
  const { statistics, violation } = await runPlan(changing([outage, replacement()], {}, 3));
  t.strictSame([violation, statistics.members.replaced, statistics.powerLosses], [null, 1, 4]);
});
