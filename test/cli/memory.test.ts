import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import t from 'tap';
import { portsBelowEphemeral } from '../cluster/ports.js';
import { testDirectory } from '../fixtures/test-directory.js';
import { retryUntil } from '../fixtures/until.js';
import { Server } from './program.js';

/** Of this heap, the changes of some hundred thousand keys would fill all. */
const NODE_OPTIONS = '--max-old-space-size=90';
const BATCH = 5000;
const BATCHES = 60;

async function post(url: string, body: object): Promise<{ status: number; code?: string }> {
  const headers = { 'Content-Type': 'application/json' };
  const answer = await fetch(url, { method: 'POST', headers, body: JSON.stringify(body) });
  return { ...((await answer.json()) as object), status: answer.status };
}

t.test('a replica takes many more keys than its heap has room for', async (t) => {
  const folder = testDirectory(t);
  const [peer, http] = await portsBelowEphemeral(2);
  const file = join(folder, 'one.yaml');
  const replicas = [{ id: 'n1', peer: `127.0.0.1:${peer}`, http: `127.0.0.1:${http}` }];
  const keyspaces = { default: { engine: 'raft' } };
  writeFileSync(file, JSON.stringify({ cluster: 'c', dataDir: join(folder, 'data'), replicas, keyspaces }));
  const server = await new Server([file], { NODE_OPTIONS }).ready();
  t.teardown(() => server.kill());
  const url = `http://127.0.0.1:${http}`;

  for (let batch = 0; batch < BATCHES; batch++) {
    const entries = Array.from({ length: BATCH }, (_, at) => ({ key: `key ${batch} ${at}`, value: '1' }));
    // Refused while a checkpoint is written, if at all.
    await retryUntil('the keys are taken', async () => {
      const { code, status } = await post(`${url}/kv/mput`, { entries });
      t.ok(status === 200 || code === 'memory_full', `${status} ${code}`);
      return status === 200;
    });
  }
  const metrics = await (await fetch(`${url}/metrics`)).text();
  t.matchStrict(metrics, new RegExp(`^kvorum_keys\\{keyspace="default".*\\} ${BATCH * BATCHES}$`, 'm'));
  t.equal((await fetch(`${url}/kv/${encodeURIComponent('key 0 7')}`)).status, 200);
  t.notMatch(server.stderr, /replica_crashed|replica_exited/);
  server.signal('SIGTERM');
  t.equal(await server.ended(), 0);
});
