import t from 'tap';
import { testDirectory } from '../../fixtures/test-directory.js';
import { ENGINES, KilledCluster } from './kills.js';

/** Slower than by default: a busy machine causes no election. */
const CALM = { electionTimeoutMs: [300, 600] };

for (const engine of ENGINES) {
  t.test(`${engine}: whichever replica is killed, a client notices a pause and no error`, async (t) => {
    const cluster = await KilledCluster.start(testDirectory(t), engine, CALM);
    t.teardown(() => cluster.close());
    for (const victim of ['leader', 'own', 'other'] as const) {
      const { errors, pausesMs } = await cluster.run(victim, 1);
      t.same(errors, [], `${victim}, ${pausesMs.join(' ')} ms`);
    }
  });
}
