import { Buffer } from 'node:buffer';
import t from 'tap';
import { ItemWriter } from '../../../../src/transfer/backup/format/items.js';
import { clusterClock } from '../../../../src/transfer/import/cluster-clock.js';
import type { Status } from '../../../../src/client/status.js';
import { createHttpApp } from '../../../fixtures/http-app.js';

const HOUR_MS = 3_600_000;
const app = await createHttpApp();
t.teardown(() => app.close());
/** This machine's clock is two hours fast. */
const clusterMs = Date.now() - 2 * HOUR_MS;
app.router.nowMs = () => clusterMs;

t.test("a restore leaves out the keys that have expired by the cluster's time", async (t) => {
  const items = new ItemWriter();
  for (const [key, expiresAtMs] of Object.entries({ alive: clusterMs + HOUR_MS, expired: clusterMs })) {
    items.add({ key, revision: 1, values: [{ source: Buffer.from('v'), start: 0, end: 1, expiresAtMs }] });
  }
  const request = { body: Buffer.from(items.take()), headers: { 'content-type': 'application/octet-stream' } };
  t.strictSame((await app.ask('POST', '/admin/restore?keyspace=default', request)).json, { keys: 1, expired: 1 });
});

t.test("an import counts times to live from the cluster's time", async (t) => {
  const nowMs = await clusterClock(
    { status: async () => (await app.ask('GET', '/status')).json as unknown as Status },
    undefined,
    async () => undefined,
  );
  t.ok(nowMs() >= clusterMs && nowMs() < clusterMs + HOUR_MS);
});
