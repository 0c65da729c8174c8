import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import t, { type Test } from 'tap';
import { SmallDisk } from '../fixtures/small-disk.js';
import { retryUntil } from '../fixtures/until.js';
import { TestCluster, type Replica } from './test-cluster.js';

const DISK_MIB = 128;
const VALUE = 'v'.repeat(64 * 1024);

const skip = SmallDisk.missing() ?? false;

/** `ok`, or the code of the error. */
async function put({ http }: Replica, key: string, value: string): Promise<string> {
  const answer = await fetch(`${http}/kv/${key}`, {
    method: 'PUT',
    body: value,
    headers: { 'content-type': 'text/plain' },
  });
  const { code = 'ok' } = (await answer.json()) as { code?: string };
  return code;
}

async function get({ http }: Replica, key: string): Promise<string | undefined> {
  const answer = await fetch(`${http}/kv/${key}`, { headers: { accept: 'application/octet-stream' } });
  const text = await answer.text();
  return answer.ok ? text : undefined;
}

async function readyz({ http }: Replica): Promise<string> {
  return (await fetch(`${http}/readyz`)).text();
}

/** A cluster in one process, with what was acknowledged to its clients. */
class Writes {
  readonly #acknowledged = new Map<string, string>();

  /** Writes to `replica` until it answers with `code`. */
  async until(code: string, replica: Replica): Promise<void> {
    await retryUntil(`a write is answered with ${code}`, async () => {
      const key = `k${this.#acknowledged.size}`;
      const value = `${key} ${VALUE}`;
      const answer = await put(replica, key, value);
      if (answer === 'ok') this.#acknowledged.set(key, value);
      return answer === code;
    });
  }

  async checkAt(t: Test, replica: Replica): Promise<void> {
    const wrong: string[] = [];
    for (const [key, value] of this.#acknowledged) {
      const found = await retryUntil(`a read of ${key} at ${replica.id}`, () => get(replica, key));
      if (found !== value) wrong.push(key);
    }
    t.strictSame(wrong, [], `${this.#acknowledged.size} acknowledged writes are whole at ${replica.id}`);
  }
}

async function start(
  t: Test,
  mountAt: (cluster: TestCluster) => string,
  settings: object = { storage: { compression: 'none' } }, // The values repeat one letter.
): Promise<{ cluster: TestCluster; disk: SmallDisk }> {
  const folder = mkdtempSync(join(tmpdir(), 'kvorum-')); // A killed test leaves no mount in the repository.
  const cluster = await TestCluster.create(folder, { hosts: 'one process', settings });
  const disk = new SmallDisk(mountAt(cluster), DISK_MIB);
  t.teardown(async () => {
    await cluster.close();
    disk.unmount();
    rmSync(folder, { recursive: true });
    if (!t.passing()) t.comment(cluster.stderr);
  });
  await cluster.startAll();
  return { cluster, disk };
}

t.test('three replicas of one process on a disk that is full', { skip }, async (t) => {
  const { cluster, disk } = await start(t, ({ dataDir }) => dataDir);
  const writes = new Writes();
  const [first] = cluster.replicas;
  if (first === undefined) return;
  await writes.until('ok', first);
  disk.fill(DISK_MIB - 20);
  await writes.until('disk_full', first);
  for (const replica of cluster.replicas) await writes.checkAt(t, replica);
  disk.fill();
  await writes.until('disk_full', first);
  for (const replica of cluster.replicas) await writes.checkAt(t, replica);
  disk.makeRoom();
  for (const replica of cluster.replicas) await writes.until('ok', replica);
  for (const replica of cluster.replicas) await writes.checkAt(t, replica);
  t.equal(await cluster.process('n1').drain(), 0);
});

t.test('one replica with a full disk beside two that have room', { skip }, async (t) => {
  const { cluster, disk } = await start(t, ({ dataDir }) => join(dataDir, 'n3'));
  const writes = new Writes();
  const [first, , last] = cluster.replicas;
  if (first === undefined || last === undefined) return;
  await writes.until('ok', first);
  disk.fill();
  await writes.until('disk_full', last);
  for (let round = 0; round < 20; round++) await writes.until('ok', first);
  await writes.checkAt(t, first);
  const reason = /^\[-\]writes failed: The disk of .* has .* left, and writes stop below/m;
  await retryUntil('n3 names its disk as the reason why it is not ready', async () => {
    return reason.test(await readyz(last));
  });
  t.equal(await readyz(first), 'ok');
  disk.makeRoom();
  await writes.until('ok', last);
  t.notMatch(await readyz(last), /writes failed/);
  await writes.checkAt(t, last);
  t.equal(await cluster.process('n1').drain(), 0);
});

/** Fewer crashes than the test waits for: what the machine refuses does not count as one. */
const OPTIONS = {
  storage: { segmentBytes: 65_536, compression: 'none' },
  supervisor: { backoffMaxMs: 500, crashLoopCount: 2 },
};

t.test('a replica whose disk became read-only is started until it may write', { skip }, async (t) => {
  const { cluster, disk } = await start(t, ({ dataDir }) => join(dataDir, 'n3'), OPTIONS);
  const writes = new Writes();
  const [first, , last] = cluster.replicas;
  if (first === undefined || last === undefined) return;
  await writes.until('ok', last);
  const allowWrites = disk.refuseWrites();
  const exits = (): number => cluster.process('n1').stderr.split('"reason":"data_dir_not_writable"').length - 1;
  while (exits() < 4) await writes.until('ok', first); // It ends when its log needs another file.
  allowWrites();
  await writes.until('ok', last);
  for (const replica of cluster.replicas) await writes.checkAt(t, replica);
  t.equal(await cluster.process('n1').drain(), 0);
});
