import { randomBytes } from 'node:crypto';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import t from 'tap';
import { PATIENCE_MS } from '../../compat/hosts.js';
import { SmallDisk } from '../../fixtures/small-disk.js';
import { retryUntil } from '../../fixtures/until.js';
import { TestCluster } from '../test-cluster.js';

const VALUE = randomBytes(64 * 1024).toString('hex');
const storage = { checkpointBytes: 4_194_304, segmentBytes: 1_048_576, retainBytes: 0 };

const skip = SmallDisk.missing() ?? false;

t.setTimeout(300_000);

/** Scattered keys make the runs overlap, so that compaction has to rewrite them. */
function keyAt(number: number): string {
  return `k${(number * 7919) % 2003}`;
}

function isKept(number: number): boolean {
  return number % 32 === 0;
}

t.test('deletes get a replica out of a disk that its own data has filled', { skip, timeout: 300_000 }, async (t) => {
  const folder = mkdtempSync(join(tmpdir(), 'kvorum-')); // A killed test leaves no mount in the repository.
  const cluster = await TestCluster.create(folder, { replicas: 1, settings: { storage } });
  const disk = new SmallDisk(join(folder, 'data'), 128);
  t.teardown(async () => {
    await cluster.stopAll('kill');
    disk.unmount();
    rmSync(folder, { recursive: true });
    if (!t.passing()) t.comment(cluster.stderr);
  });
  await cluster.startAll();
  const request = async (method: string, key: string): Promise<{ readonly ok: boolean; readonly text: string }> => {
    const headers = { accept: method === 'GET' ? 'application/octet-stream' : 'application/json' };
    const answer = await fetch(`${cluster.url('n1')}/kv/${key}`, {
      method,
      headers,
      body: method === 'PUT' ? VALUE : null,
    });
    return { ok: answer.ok, text: await answer.text() };
  };
  const accepted = (method: string, key: string): Promise<true> =>
    retryUntil(`${method} ${key} is accepted`, async () => (await request(method, key)).ok, { timeoutMs: PATIENCE_MS });
  const written: number[] = [];
  let answer = await request('PUT', keyAt(0));
  while (answer.ok) answer = await request('PUT', keyAt(written.push(written.length)));
  t.hasStrict(JSON.parse(answer.text), { code: 'disk_full', accepts_deletes: true });
  for (const number of written) if (!isKept(number)) await accepted('DELETE', keyAt(number));
  for (let number = 0; number < written.length / 4; number++) await accepted('PUT', `new${number}`);
  const wrong: number[] = [];
  for (const number of written) {
    if (((await request('GET', keyAt(number))).text === VALUE) !== isKept(number)) wrong.push(number);
  }
  t.strictSame(wrong, [], `of ${written.length} keys, the deleted ones are gone and the others whole`);
});
