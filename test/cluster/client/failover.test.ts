import t from 'tap';
import { TestCluster } from '../test-cluster.js';
import { ENGINES, runKills, settingsOf } from './kills.js';

/** Slower than by default: a busy machine causes no election. */
const QUICK = { electionTimeoutMs: [300, 600] };

for (const engine of ENGINES) {
  t.test(`${engine}: whichever replica is killed, a client notices a pause and no error`, async (t) => {
    const cluster = await TestCluster.start(t, { settings: settingsOf(engine, QUICK) });
    for (const victim of ['leader', 'own', 'other'] as const) {
      const { errors, pausesMs } = await runKills(cluster, engine, victim, 1);
      t.strictSame(errors, [], `${victim}, ${pausesMs.join(' ')} ms`);
    }
  });
}
