import t from 'tap';
import { retryUntil, until } from '../fixtures/until.js';
import { TestCluster } from './test-cluster.js';
import { Writer } from './writers.js';

const WRITERS = 8;
/** Acknowledged writes of each writer before the kill, and again after it. */
const WRITES = 20;

t.test('three processes lose their leader under load, and no acknowledged write', async (t) => {
  const cluster = await TestCluster.start(t);
  const leader = await cluster.agreedLeader();
  const urls = cluster.ids.map((id) => cluster.url(id));
  // Each write has its own key, so that no later write can hide its loss.
  const writers = Array.from({ length: WRITERS }, (_, at) => new Writer(`w${at}`, urls, Infinity));
  const stop = (): Promise<unknown> => Promise.all(writers.map((writer) => writer.stop()));
  t.teardown(async () => {
    await stop();
    for (const writer of writers) writer.close();
  });
  const moreWrites = (what: string): Promise<boolean> => {
    const goals = writers.map(({ count }) => count + WRITES);
    return until(what, () => writers.every(({ count }, at) => count >= (goals[at] ?? 0)));
  };

  for (const writer of writers) writer.start();
  await moreWrites('writes before the kill');
  await cluster.kill(leader);
  await moreWrites('writes after the kill');
  await stop();

  const acknowledged = writers.flatMap((writer) => [...writer.acknowledged]);
  t.ok(acknowledged.length >= 2 * WRITERS * WRITES, `${acknowledged.length} acknowledged writes`);
  for (const id of cluster.ids.filter((each) => each !== leader)) {
    const client = cluster.client(id);
    const lost: string[] = [];
    for (let at = 0; at < acknowledged.length; at += 100) {
      const batch = acknowledged.slice(at, at + 100);
      const items = await retryUntil(`a read at ${id}`, () => client.mget(batch.map(([key]) => key)));
      lost.push(...batch.filter(([, value], index) => items[index]?.value !== value).map(([key]) => key));
    }
    t.strictSame(lost, [], `${id} has them all`);
  }
});
