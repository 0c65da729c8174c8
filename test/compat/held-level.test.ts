/** A cluster of the last release, which an absent member holds below the lowest feature level, upgrades one replica at a time. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import t from 'tap';
import type { Status } from '../../src/client/status.js';
import { LOWEST_LEVEL } from '../../src/kv/feature-level.js';
import { SUPPORTED_LEVEL } from '../../src/state-machine/supported-level.js';
import { TestCluster } from '../cluster/test-cluster.js';
import { testDirectory } from '../fixtures/test-directory.js';
import { retryUntil } from '../fixtures/until.js';
import { CURRENT_CLI, LAST_RELEASE, releasedCli, requireReleased } from './build.js';
import { unpackArchive } from './pinned/archive.js';
import { headersOf, missingAt, type ClusterFacts } from './pinned/killed-cluster.js';

t.setTimeout(600_000);

/** The killed cluster of 0.3. The last release opens it at its own lowest level, which is one below that of this build. */
const RECORDING = { name: '01c1362b', level: LOWEST_LEVEL - 1 } as const;

t.test('the first upgraded replica takes its peers to the lowest level, and no write is lost', async (t) => {
  const folder = testDirectory(t);
  unpackArchive(`clusters/${RECORDING.name}`, folder);
  const facts = JSON.parse(readFileSync(join(folder, 'facts.json'), 'utf8')) as ClusterFacts;
  const { killed, replicas, settings } = facts;
  const cluster = await TestCluster.create(folder, { replicas, settings });
  t.teardown(() => cluster.close());
  const reaches = (id: string, level: number): Promise<boolean> =>
    retryUntil(`level ${level} at ${id}`, async () => {
      const { body } = await cluster.ask(id, 'GET', '/status', undefined, headersOf(facts.hasUser));
      return (body as Partial<Status>).ready === true && (body as Status).feature_level?.current === level;
    });
  const upgrade = async (id: string): Promise<void> => {
    await cluster.drain(id);
    await cluster.start(id, { cli: CURRENT_CLI });
  };

  const [absent = '', first = '', second = ''] = killed;
  const cli = releasedCli(requireReleased(LAST_RELEASE));
  await Promise.all([first, second].map((id) => cluster.start(id, { cli })));
  for (const id of [first, second]) await reaches(id, RECORDING.level);

  await upgrade(first);
  for (const id of [first, second]) await reaches(id, LOWEST_LEVEL);
  await cluster.start(absent, { cli: CURRENT_CLI });
  await reaches(absent, LOWEST_LEVEL);
  await upgrade(second);
  for (const id of killed) {
    await reaches(id, SUPPORTED_LEVEL);
    const isWhole = async (): Promise<boolean> => (await missingAt(cluster, id, facts, facts.writes)).length === 0;
    t.equal(await retryUntil(`all writes at ${id}`, isWhole), true);
  }
});
